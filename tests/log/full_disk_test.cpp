// Emptying a log needs no free disk space.
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/comes_true.hpp"
#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/plain_manifest.hpp"
#include "support/small_disk.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/log_store.hpp"

namespace varve::test {
namespace full_disk_tests {

using namespace std::chrono_literals;

std::shared_ptr<SmallDisk> small_disk() {
  return std::make_shared<SmallDisk>(make_memory_storage(), 1u << 20);
}

void append_until_refused(Log& log) {
  Result<Offset> last = Offset{};
  for (int i = 0; last && i < 5000; ++i) last = append_text(log, std::string(1000, 'x'));
  REQUIRE(fails_with(last, Errc::no_space));
}

// Keeps every segment and index of the log mapped.
std::vector<Reader> map_everything(const Log& log) {
  std::vector<Reader> readers;
  for (const SegmentInfo& segment : log.segments()) {
    readers.push_back(log.reader(segment.offsets.begin));
    readers.back().advance();
  }
  return readers;
}

TEST_CASE("full disk: trims and reopens while every file is mapped", "[log][no_space]") {
  const auto disk = small_disk();
  const LoneReplica replica;
  const LoneReplica restarted;
  const bool replicated = GENERATE(false, true);
  const Options options = replicated ? replica.options() : small_log();
  Log log = open_log(disk, options);
  fill_segments(log, 24);
  REQUIRE(log.roll());
  REQUIRE(log.sync());
  if (replicated) replica.log().release(replica.log().end());
  const Log outside = open_log(disk, read_only());
  const std::vector<Reader> readers = map_everything(outside);
  for (std::uint64_t start = 30; start < 240; start += 30) {
    disk->fill();
    CAPTURE(replicated, start);
    REQUIRE_NOTHROW(log.truncate_prefix({start}).value());
    REQUIRE(log.start_offset() == Offset{start});
  }
  disk->fill();
  REQUIRE(log.close());
  disk->fill();
  log = open_log(disk, replicated ? restarted.options() : options);
  CHECK(log.recovery().unknown_files.empty());
  if (replicated) restarted.log().release(restarted.log().end());
  CHECK(log.truncate_prefix({240}));
  CHECK(log.start_offset() == Offset{240});
}

TEST_CASE("full disk: a pin moves, whoever has created it", "[log][no_space][pin]") {
  const auto disk = small_disk();
  Options options = small_log();
  options.reader_pins = GENERATE(false, true);
  Log log = open_log(disk, options);
  fill_segments(log, 2);
  REQUIRE(log.pin("writer's", {0}));
  REQUIRE(log.pin("abandoned", {0}));
  REQUIRE(log.open_reader("reader's"));
  Log outside = open_log(disk, read_only());
  disk->fill();
  CHECK(outside.pin("writer's", {1}));
  CHECK(outside.remove_reader("abandoned"));
  CHECK(log.pin("reader's", {2}));
  CHECK(log.pin("writer's", {3}));
  disk->fill();
  CHECK(outside.pin("writer's", {4}));
  const std::vector<NamedPin> pins = log.pins().value();
  REQUIRE(pins.size() == 2);
  CHECK(pins[0].offset == Offset{2});
  CHECK(pins[1].offset == Offset{4});
  for (const NamedPin& pin : pins) REQUIRE(log.unpin(pin.name));
  for (const FileEntry& entry : disk->list().value()) CHECK(!entry.name.ends_with(".pin.spare"));
}

TEST_CASE("full disk: the writer moves a reader's pin without a PINS file",
          "[log][no_space][pin]") {
  const auto disk = small_disk();
  Log log = open_log(disk);
  REQUIRE(log.open_reader("a"));
  fill_segments(log, 2);
  disk->fill();
  REQUIRE(log.pin("a", {7}));
  CHECK(log.open_reader("a").value().next_offset() == Offset{7});
}

TEST_CASE("full disk: every way of waiting ends when a reader commits", "[log][no_space]") {
  const auto disk = small_disk();
  // The active segment is all that there is to delete.
  Log log = open_log(disk, {.delete_consumed = true});
  Log outside = open_log(disk, read_only());
  Reader reader = (GENERATE(false, true) ? outside : log).open_reader("a").value();
  append_until_refused(log);
  const Offset end = log.end_offset();
  const std::string value(1000, 'y');
  const Record record{.value = bytes(value)};
  CHECK(fails_with(log.append(record, {.room_timeout = 3ms}), Errc::no_space));
  CHECK(fails_with(log.append_async(record, {.room_timeout = 3ms}, {}), Errc::no_space));

  const int way = GENERATE(0, 1, 2);
  auto appended = std::async(std::launch::async, [&] {
    if (way == 0) return log.append(record, {.room_timeout = 30s}).has_value();
    if (way == 1) return log.append_async(record, {.room_timeout = 30s}, {}).has_value();
    std::promise<void> ready;
    const Watch watch = log.watch_room([&](const Result<void>&) { ready.set_value(); }).value();
    return ready.get_future().wait_for(30s) == std::future_status::ready && log.append(record);
  });
  CHECK(appended.wait_for(10ms) == std::future_status::timeout);
  while (reader.advance()) {
  }
  REQUIRE(reader.commit());
  CHECK(reader.wait(30s).value());
  CHECK(appended.get());
  CHECK(log.start_offset() == end);
}

TEST_CASE("full disk: a refused large append holds up no small one", "[log][no_space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 512u << 10);
  Log log = open_log(disk, Options());
  REQUIRE(append_text(log, "first"));
  REQUIRE(fails_with(append_text(log, std::string(1'000'000, 'x')), Errc::no_space));
  std::promise<void> ready;
  const Watch watch = log.watch_room([&](const Result<void>&) { ready.set_value(); }).value();
  REQUIRE(log.append_async(Record(), {.room_timeout = 10s}, {}));
  CHECK(ready.get_future().wait_for(30s) == std::future_status::ready);
  CHECK(log.end_offset() == Offset{2});
}

TEST_CASE("full disk: a replica's watch for room pauses after a refusal", "[log][no_space]") {
  const auto disk = small_disk();
  const LoneReplica replica;
  Log log = open_log(disk, replica.options());
  disk->fill();
  if (GENERATE(false, true)) {
    append_until_refused(log);
  } else {
    const std::string value(1000, 'x');
    bool refused = false;
    const auto done = [&](const Result<OffsetRange>& range) { refused = !range; };
    for (int i = 0; !refused && i < 5000; ++i) {
      REQUIRE(log.append_async({.value = bytes(value)}, {}, done));
      (void)log.tick();
    }
    REQUIRE(refused);
  }
  std::promise<void> ready;
  const auto called = ready.get_future();
  const Watch watch = log.watch_room([&](const Result<void>&) { ready.set_value(); }).value();
  (void)log.tick();
  CHECK(called.wait_for(10ms) == std::future_status::timeout);
  (void)log.tick();
  CHECK(called.wait_for(30s) == std::future_status::ready);
}

TEST_CASE("full disk: the manifest has room for segments that it does not list yet",
          "[log][no_space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 8u << 20);
  Log log = open_log(disk);
  fill_segments(log, 80);
  REQUIRE(log.sync());
  disk->overdraw(64u << 20);
  for (std::size_t i = 0; i < 20; ++i) CHECK(log.truncate_prefix(log.segments()[1].offsets.begin));
}

TEST_CASE("full disk: the manifest can list every segment that was begun", "[log][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  fill_segments(log, 3);
  // Segments still find space, as they do in reused files.
  storage->inject({.ops = {StorageOp::allocate},
                   .name = "MANIFEST",
                   .times = 1'000'000,
                   .error = std::make_error_code(std::errc::no_space_on_device)});
  append_until_refused(log);
  const Offset end = log.end_offset();
  CHECK(log.close());
  CHECK(open_log(storage).end_offset() == end);
}

TEST_CASE("full disk: the manifest of a sparse copy gets its blocks when it opens",
          "[log][no_space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 2u << 20);
  Log log = open_log(disk);
  fill_segments(log, 3);
  REQUIRE(log.close());
  write_file(*disk, "MANIFEST.2", std::vector<std::byte>(4096));  // all of it can be a hole
  disk->make_sparse();
  log = open_log(disk);
  disk->overdraw(64u << 20);
  CHECK(log.truncate_prefix(log.segments()[1].offsets.begin));
}

TEST_CASE("full disk: a log of release 0.5 opens and is trimmed", "[log][no_space]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  fill_segments(log, 4);
  REQUIRE(log.tick());
  if (GENERATE(false, true)) REQUIRE(log.close());
  Files files = with_plain_manifest(copy_files(*storage));
  if (GENERATE(false, true)) files["MANIFEST.spare"].resize(4096);  // a small one has none
  const auto disk = std::make_shared<SmallDisk>(memory_with(files), 0);
  Log opened = open_log(disk);
  CHECK(opened.end_offset() == log.end_offset());
  CHECK(opened.truncate_prefix(opened.segments()[1].offsets.begin));
}

// A closed log of four segments without that copy of its manifest.
Files log_without(const std::string& name) {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  fill_segments(log, 4);
  REQUIRE(log.close());
  Files files = copy_files(*storage);
  if (name == "MANIFEST.spare") files = with_plain_manifest(files);
  files.erase(name);
  return files;
}

TEST_CASE("full disk: a missing manifest file is made from another, with a crash at any step",
          "[log][no_space]") {
  const auto faulty = std::make_shared<FaultyStorage>(memory_with(
      log_without(GENERATE(as<std::string>{}, "MANIFEST", "MANIFEST.2", "MANIFEST.spare"))));
  const std::size_t count = read_values(open_log(faulty, read_only()), {0}).size();
  const auto trim = [&](const FaultyDisk& inner) {
    const auto disk = std::make_shared<SmallDisk>(inner, 0);
    disk->overdraw(1U << 20U);  // no file can be created, whatever is deleted
    Log log = open_log(disk);
    REQUIRE(log.truncate_prefix({20}));
    REQUIRE(read_values(log, {20}).size() == count - 20);
  };
  for (const FaultyDisk& left : crashes_during(*faulty, 2, [&] { trim(faulty); })) {
    trim(left);
    const VerifyReport report = verify(*left).value();
    REQUIRE((report.intact() && report.repairable.empty()));
  }
}

TEST_CASE("full disk: a file that a reader has is not taken over", "[log][no_space]") {
  const auto disk = std::make_shared<SmallDisk>(memory_with(log_without("MANIFEST.2")), 0);
  std::vector<std::unique_ptr<StorageFile>> held;
  for (const FileEntry& entry : disk->list().value())
    if (!entry.name.starts_with("MANIFEST"))
      held.push_back(disk->open(entry.name, OpenMode::read).value());
  disk->overdraw(1U << 20U);
  Log log = open_log(disk);
  CHECK(fails_with(log.truncate_prefix({20}), Errc::no_space, {"move another file"}));
  held.clear();
  CHECK(log.truncate_prefix({20}));
}

TEST_CASE("full disk: a truncation gives up a reserve, and can be repeated after any crash",
          "[log][no_space]") {
  const FaultyDisk faulty = make_faulty_disk();
  const auto disk = std::make_shared<SmallDisk>(faulty, 4U << 20U);
  const Options options{.background = Background::manual};
  Log log = open_log(disk, options);
  const std::string value(1000, 'x');
  const std::vector<Record> batch(20, Record{.value = bytes(value)});
  for (int i = 0; i < 4; ++i) REQUIRE(log.append(batch));
  REQUIRE(log.roll());
  REQUIRE(log.close());
  log = open_log(disk, options);
  const std::uint64_t reserve = disk->stat("CHECKPOINT.spare").value().size;
  const std::uint64_t others = (4U << 20U) - *disk->available_bytes() - reserve;
  disk->overdraw(4U << 20U, others);  // only the space of the reserve comes back
  const auto crashed = crashes_during(*faulty, 1, [&] { truncate_and_erase(log, {50}).value(); });
  CHECK(log.end_offset() == Offset{50});
  for (const FaultyDisk& left : crashed) {
    Log again = open_log(left, options);
    REQUIRE(truncate_and_erase(again, {50}).value());
    REQUIRE(read_values(again, {0}).size() == 50);
  }
}

TEST_CASE("full disk: a reader leaves an unfinished spare alone", "[log][no_space][pin]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, {.background = Background::manual, .reader_pins = true});
  REQUIRE(append_text(log, "x"));
  REQUIRE(log.pin("a", {0}));
  std::unique_ptr<StorageFile> spare;
  for (const FileEntry& entry : storage->list().value())
    if (entry.name.ends_with(".pin.spare"))
      spare = storage->open(entry.name, OpenMode::create).value();
  REQUIRE(spare);
  REQUIRE(open_log(storage, read_only()).pin("a", {1}));
  REQUIRE(spare->resize(0));  // what a failed allocation does
  CHECK(log.find_pin("a").value().value().offset == Offset{1});
}

}  // namespace full_disk_tests
}  // namespace varve::test
