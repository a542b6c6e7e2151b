// Salvage reports and copies unreadable bytes even if nothing proves that they were durable.
#include <algorithm>
#include <cstddef>
#include <string>

#include "support/log_tools.hpp"
#include "support/lost_manifest.hpp"
#include "support/storage_files.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

TEST_CASE("salvage: bytes that it cannot account for are reported and kept", "[recovery]") {
  const std::size_t segments = GENERATE(1U, 3U);
  const bool first_frame = GENERATE(true, false);
  CAPTURE(segments, first_frame);
  const auto original = make_memory_storage();
  Options options = small_log();
  options.first_offset = {5000};
  Log log = open_log(original, options);
  if (segments > 1) fill_segments(log, segments, 10);
  REQUIRE(append_text(log, "a", {.ack = Ack::disk}));
  const std::size_t second_frame = log.segments().back().bytes;
  REQUIRE(append_text(log, "b", {.ack = Ack::disk}));
  const SegmentInfo last = log.segments().back();
  REQUIRE(log.close());

  Files files = copy_files(*original);
  lose_manifest(files);
  auto& damaged = files.at(last.file);
  const auto from = static_cast<std::ptrdiff_t>(first_frame ? 4096 : second_frame);
  std::fill_n(damaged.begin() + from, 1024, std::byte{'y'});
  const auto storage = make_memory_storage();
  write_files(*storage, files);

  const SalvageReport report = salvage(*storage).value();
  CHECK(std::any_of(report.lost.begin(), report.lost.end(), [&](const Damage& one) {
    return one.file == last.file && one.end - one.begin >= 1024;
  }));
  const std::string copy = last.file + ".salvaged-1";
  CHECK(std::count(report.copies.begin(), report.copies.end(), copy) == 1);

  Log salvaged = open_log(storage);
  CHECK(append_text(salvaged, "c").value() >= last.offsets.begin);  // earlier ones are not reused
  REQUIRE(salvaged.truncate_prefix(salvaged.end_offset()));
  REQUIRE(salvaged.close());
  CHECK(copy_files(*storage)[copy] == damaged);
}

}  // namespace
}  // namespace varve::test
