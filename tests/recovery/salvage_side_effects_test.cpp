// What salvage leaves alone, how it fails, and what else is true of a log afterwards.
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "support/catch.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lost_manifest.hpp"
#include "support/plain_manifest.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/log.hpp"
#include "varve/salvage.hpp"

namespace varve {
namespace {

using namespace test;

constexpr LogPlan untouched{.durable = 400, .per_flush = 10};
constexpr LogPlan untouched_unrecorded{.durable = 400, .per_flush = 10, .tick = false};

TEST_CASE("salvage: an intact log is left alone", "[recovery][salvage]") {
  for (const Files& files : {make_closed_log(untouched), make_crashed_log(untouched).files,
                             make_crashed_log(untouched_unrecorded).files,
                             make_crashed_log({.durable = 30, .more = 7}).files}) {
    const auto storage = memory_with(files);
    const auto report = salvage(*storage);
    REQUIRE(report);
    CHECK(!report->needed);
    CHECK(copy_files(*storage) == files);
  }
}

TEST_CASE("salvage: a torn tail is recovery's to drop", "[recovery][salvage]") {
  auto crashed = make_crashed_log({.durable = 30, .more = 9, .tick = false});
  auto& bytes = crashed.files.at(detail::segment_name({0}));
  const auto frames = record_frames_of(bytes);
  flip_bit(bytes, (frames.back().position.value + 60) * 8);
  const auto storage = memory_with(crashed.files);
  const auto report = salvage(*storage);
  REQUIRE(report);
  CHECK(!report->needed);
  CHECK(copy_files(*storage) == crashed.files);
}

TEST_CASE("salvage: it takes the lock, and needs a log", "[recovery][salvage]") {
  const auto storage = memory_with(make_closed_log(untouched));
  {
    const Log log = open_log(storage, small_options());
    const auto refused = salvage(*storage);
    REQUIRE(!refused);
    CHECK(refused.error() == Errc::locked);
  }
  REQUIRE(salvage(*storage));
  const auto empty = make_memory_storage();
  const auto nothing = salvage(*empty);
  REQUIRE(!nothing);
  CHECK(nothing.error() == Errc::not_a_log);
}

TEST_CASE("salvage: leaves nothing where there is no log", "[recovery][salvage]") {
  const TempDir directory;
  write_file(directory.path() / "precious", "not ours");
  CHECK(fails_with(salvage(directory.path()), Errc::not_a_log, {"precious"}));
  CHECK(state_of(directory.path()).size() == 1);
}

TEST_CASE("salvage: what stood in a file's place is no matter once it was moved aside",
          "[recovery][salvage]") {
  const TempDir directory;
  {
    Log log = open_log(directory.path());
    fill_segments(log, 4);
  }
  const auto name = detail::segment_name({0});
  std::filesystem::remove(directory.path() / name);
  std::filesystem::create_directory(directory.path() / name);
  CHECK(fails_with(Log::open(directory.path(), small_log()), Errc::corrupt, {name}));
  REQUIRE(salvage(directory.path()));
  Log log = open_log(directory.path());
  CHECK(append_text(log, "x"));
  const auto again = salvage(directory.path());
  CHECK(fails_with(again, Errc::locked));
}

TEST_CASE("salvage: a manifest of before a compaction costs no record", "[recovery][salvage]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  const std::string value(300, 'x');
  for (int i = 0; i < 400; ++i) {
    const std::string key = std::to_string(i < 200 ? i % 20 : i);
    REQUIRE(log.append({.key = bytes(key), .value = bytes(value)}, os_ack));
  }
  REQUIRE(log.tick());
  const auto manifest = with_plain_manifest(copy_files(*storage)).at("MANIFEST");
  REQUIRE(log.compact());
  const std::size_t before = read_values(log, {0}).size();
  REQUIRE(log.close());
  Files files = copy_files(*storage);
  lose_manifest(files);
  files["MANIFEST"] = manifest;
  const auto mixed = memory_with(files);
  const auto report = salvage(*mixed);
  REQUIRE(report);
  CHECK(report->needed);
  CHECK(report->records_kept == before);
  const Log salvaged = open_log(mixed);
  CHECK(read_values(salvaged, {0}).size() == before);
}

TEST_CASE("salvage: progress goes up to the total", "[recovery][salvage]") {
  const auto storage = memory_with(make_closed_log(untouched));
  Rising rising;
  const auto report = salvage(*storage, rising.progress());
  REQUIRE(report);
  rising.check_complete();
}

TEST_CASE("salvage: a call that fails is an error, and running it again loses nothing",
          "[recovery][salvage]") {
  Files files = make_closed_log(untouched);
  auto& segment = files.at(segment_names(files)[0]);
  flip_bit(segment, record_frames_of(segment).at(2).end.value * 8 - 80);
  const bool interrupted = GENERATE(false, true);
  const auto patient = [&] {
    auto storage = std::make_shared<FaultyStorage>(memory_with(files));
    if (interrupted) {  // before the rewritten segment got its name
      storage->inject({.ops = {StorageOp::rename}, .name = ".log.new"});
      REQUIRE(!salvage(*storage));
      storage->clear_faults();
    }
    return storage;
  };
  const auto readable = [](const std::shared_ptr<StorageBackend>& storage) {
    return read_back(open_log(storage, read_only())).good;
  };
  const auto undisturbed = patient();
  REQUIRE(salvage(*undisturbed));
  const std::uint64_t kept = readable(undisturbed);
  REQUIRE(kept > untouched.durable * 9 / 10);
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(interrupted, after);
    const auto storage = patient();
    const std::uint64_t before = storage->calls();
    storage->inject(
        {.after = after, .error = std::make_error_code(std::errc::too_many_files_open)});
    (void)salvage(*storage);
    storage->clear_faults();
    if (storage->calls() <= before + after) break;
    REQUIRE(salvage(*storage));
    REQUIRE(readable(storage) == kept);
  }
}

TEST_CASE("salvage: takes no time back", "[recovery][salvage]") {
  constexpr std::int64_t late_ms = 5'000'000;
  const auto clock = std::make_shared<SettableEnvironment>(1, late_ms);
  Options options = small_log();
  options.environment = clock;
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage, options);
    fill_segments(log, 3);
    REQUIRE(log.close());
  }
  lose_manifest(*storage);
  REQUIRE(salvage(*storage));
  clock->set(late_ms / 2);
  Log log = open_log(storage, options);
  Reader reader = log.reader(append_text(log, "x").value());
  REQUIRE(reader.advance());
  CHECK(reader.record().append_time >= Timestamp(std::chrono::milliseconds(late_ms)));
}

}  // namespace
}  // namespace varve
