// Missing files are damage, and salvage takes the safe side of each fact that is lost with the
// manifest.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "recovery/damaged_logs.hpp"
#include "support/catch.hpp"
#include "support/lost_manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/inspect.hpp"
#include "varve/log_store.hpp"
#include "varve/salvage.hpp"

namespace varve::test::damaged_logs {
namespace {

using Storage = std::shared_ptr<StorageBackend>;

template <class Write>
Files closed_log_with(const Write& write, const Options& options = small_log()) {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  write(log);
  REQUIRE(log.close());
  return copy_files(*storage);
}

Storage without_manifest(Files files) {
  lose_manifest(files);
  return memory_with(files);
}

bool says(const SalvageReport& report, std::string_view words) {
  return std::ranges::any_of(report.uncertain, [&](const Damage& one) {
    return one.what.find(words) != std::string::npos;
  });
}

void drain(Log& log) { REQUIRE(log.truncate_prefix(log.roll().value())); }

TEST_CASE("missing files: without PINS no writer opens until a salvage", "[recovery][pin]") {
  Files files = closed_log_with(write_all_parts);
  const auto backup = make_memory_storage();
  REQUIRE(open_log(memory_with(files)).snapshot(*backup));
  if (GENERATE(false, true)) files = copy_files(*backup);
  files.erase("PINS");
  const auto storage = memory_with(files);
  CHECK(fails_with(Log::open(storage, small_log()), Errc::corrupt, {"PINS", "missing", "salvage"}));
  CHECK(fails_with(open_log(storage, read_only()).pins(), Errc::corrupt, {"PINS"}));
  CHECK(verify(*storage).value().damage.at(0).file == "PINS");
  CHECK(salvage(*storage).value().lost.at(0).file == "PINS");
  Log log = open_log(storage);
  CHECK(log.pins().value().size() == 1);
  CHECK(log.pin("audit", {3}));
}

TEST_CASE("missing files: a writer writes an empty PINS and READERS again", "[recovery][pin]") {
  const auto storage = memory_with(closed_log_with(write_all_parts));
  Log log = open_log(storage);
  REQUIRE(log.unpin("audit"));
  for (const char* name : {"PINS", "READERS"}) REQUIRE(storage->remove(name));
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
  CHECK(storage->stat("READERS"));
}

TEST_CASE("missing files: a reader's file holds its records without READERS", "[recovery][pin]") {
  Files files = closed_log_with([](Log& log) {
    append_keyed(log, 40);
    commit_reader(log, "mailer", {2});
  });
  files.erase("READERS");
  const auto storage = memory_with(files);
  CHECK(open_log(storage, read_only()).find_pin("mailer").value().value().offset == Offset{2});
  Options options = small_log();
  options.retention.bytes = 1;
  Log log = open_log(storage, options);
  REQUIRE(log.tick());
  CHECK(log.start_offset() == Offset{0});
  commit_reader(log, "mailer", {30});
  REQUIRE(log.tick());
  CHECK(log.start_offset() > Offset{2});
}

TEST_CASE("missing files: any file of a log keeps a new one out, and gives salvage its id",
          "[recovery][salvage]") {
  const Files files = closed_log_with([](Log& log) {
    write_all_parts(log);
    REQUIRE(log.truncate_prefix({2}));
  });
  const detail::LogId id = detail::load_manifest(*memory_with(files)).value()->log;
  for (const auto& [name, content] : files) {
    if (name.starts_with("MANIFEST") || name == "LOCK" || name == "READERS") continue;
    CAPTURE(name);
    const auto storage = memory_with({{name, content}});
    CHECK(fails_with(Log::open(storage, small_log()), Errc::corrupt, {"MANIFEST", "salvage"}));
    const SalvageReport report = salvage(*storage).value();
    const bool has_id = detail::load_manifest(*storage).value()->log == id;
    CHECK(has_id == !name.ends_with(".spare"));
    CHECK(has_id != says(report, "new one"));
    CHECK(Log::open(storage, small_log()));
  }
}

TEST_CASE("missing files: what an interrupted creation leaves is vacant", "[recovery]") {
  const auto storage = memory_with(
      {{"LOCK", {}}, {"READERS", {}}, {"MANIFEST.spare", {}}, {"MANIFEST.new", {std::byte{1}}}});
  CHECK(open_log(storage).end_offset() == Offset{0});
}

TEST_CASE("salvage: a reader that a truncation has passed skips no new record",
          "[recovery][salvage]") {
  const std::uint64_t end = GENERATE(15U, 17U, 40U);
  const auto storage = without_manifest(closed_log_with([&](Log& log) {
    append_keyed(log, 20);
    commit_reader(log, "passed", {18});
    commit_reader(log, "behind", {7});
    REQUIRE(log.truncate_suffix({15}));
    append_keyed(log, end, '+');
    commit_reader(log, "later", {end});
  }));
  const SalvageReport report = salvage(*storage).value();
  CHECK(says(report, "'passed' moves back from offset 18 to 15"));
  CHECK(!says(report, "'behind'"));
  Log log = open_log(storage);
  append_keyed(log, 50);
  const std::map<std::string, Offset> pins{{"passed", {15}}, {"behind", {7}}, {"later", {end}}};
  CHECK(state_of(log).pins == pins);
  REQUIRE(log.truncate_suffix({10}));
  CHECK(state_of(log).pins.at("later") == Offset{10});
}

TEST_CASE("salvage: a reader whose file is damaged restarts at the log's start",
          "[recovery][salvage]") {
  Files files = closed_log_with([](Log& log) {
    append_keyed(log, 20);
    commit_reader(log, "mailer", {18});
    REQUIRE(log.truncate_prefix({4}));
  });
  for (auto& [name, content] : files)
    if (name.ends_with(".pin")) harms.back().apply(content);
  const auto storage = GENERATE(false, true) ? without_manifest(files) : memory_with(files);
  CHECK(says(salvage(*storage).value(), "'mailer' is lost; it restarts at offset 4"));
  Log log = open_log(storage);
  CHECK(log.open_reader("mailer", {.start = log.end_offset()}).value().next_offset() == Offset{4});
}

TEST_CASE("salvage: the start of a closed log outlasts its manifest", "[recovery][salvage]") {
  Files files = closed_log_with([](Log& log) {
    append_keyed(log, 30);
    REQUIRE(log.truncate_prefix({17}));
  });
  Offset start{17};
  SECTION("with its hint") {}
  SECTION("unless the hint is lost too") {
    files.erase("START");
    start = detail::parse_segment_name(segment_names(files).front()).value();
  }
  SECTION("but not a restart below it") {
    const auto storage = memory_with(files);
    Log log = open_log(storage);
    REQUIRE(restart_at(log, {3}));
    append_keyed(log, 30);
    files = copy_files(*storage);
    start = {3};
  }
  const auto storage = without_manifest(files);
  const SalvageReport report = salvage(*storage).value();
  CHECK(report.uncertain.at(0).offsets == OffsetRange{start, {30}});
  CHECK(says(report, "deleted records may have returned"));
  CHECK(state_of(open_log(storage)).offsets == OffsetRange{start, {30}});
}

TEST_CASE("salvage: a drained log continues after the offsets that any file proves",
          "[recovery][salvage]") {
  const std::string witness = GENERATE("START", "PINS", ".pin", "MANIFEST");
  CAPTURE(witness);
  Files files = closed_log_with([](Log& log) {
    append_keyed(log, 10);
    REQUIRE(log.pin("applied", {10}));
    commit_reader(log, "mailer", {10});
    drain(log);
  });
  files = with_harmed_manifests(harms.back(), files);
  std::erase_if(files, [&](const auto& file) { return !file.first.ends_with(witness); });
  const auto storage = memory_with(files);
  REQUIRE(salvage(*storage));
  Log log = open_log(storage);
  CHECK(append_text(log, "next").value() == Offset{10});
}

TEST_CASE("salvage: one lost copy of the manifest is repaired", "[recovery][salvage]") {
  Files files = closed_log_with(write_all_parts);
  files.erase(GENERATE("MANIFEST", "MANIFEST.2"));
  const auto storage = memory_with(files);
  const SalvageReport report = salvage(*storage).value();
  CHECK((report.lost.empty() && says(report, "repaired from the other copy")));
  CHECK(verify(*storage).value().repairable.empty());
}

TEST_CASE("salvage: a drained log stays encrypted", "[recovery][salvage]") {
  Options options = small_log();
  options.cipher = toy_cipher({12});
  const auto write = [](Log& log) {
    append_keyed(log, 3);
    drain(log);
  };
  const auto storage = without_manifest(closed_log_with(write, options));
  REQUIRE(salvage(*storage));
  CHECK(detail::load_manifest(*storage).value()->encrypted);
}

TEST_CASE("salvage: only a compacted log refuses truncations below its end",
          "[recovery][salvage]") {
  const bool compacts = GENERATE(true, false);
  const auto storage = without_manifest(closed_log_with([&](Log& log) {
    append_keyed(log, 40);
    REQUIRE(log.truncate_suffix({30}));
    if (compacts) REQUIRE(log.set_compaction(Compaction{}));
    if (compacts) REQUIRE(log.compact());
  }));
  CHECK(says(salvage(*storage).value(), "cannot be truncated") == compacts);
  Log log = open_log(storage);
  append_keyed(log, 35);
  CHECK(log.truncate_suffix({30}));
  CHECK(log.truncate_suffix({29}).has_value() != compacts);
}

}  // namespace
}  // namespace varve::test::damaged_logs
