#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/compacting.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/mounts.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

// Uses a read-only log for all that it is good for.
std::vector<std::string> use(const fs::path& path) {
  Log log = open_log(path, read_only());
  std::vector<std::string> values = read_values(log, log.start_offset());
  (void)log.find(Timestamp());
  (void)log.segments();
  (void)log.metrics();
  (void)log.wait(log.end_offset(), 0ms);
  REQUIRE(log.tick());
  REQUIRE(log.close());
  return values;
}

// A directory with a log, as a close or as a crash leaves it.
std::vector<std::string> make_log(const fs::path& path, bool closed) {
  const TempDir elsewhere;
  std::vector<std::string> values;
  {
    Log log = open_log(closed ? path : elsewhere.path());
    for (int i = 0; i < 50; ++i) {
      values.push_back(std::to_string(i) + std::string(700, '.'));
      REQUIRE(append_text(log, values.back()));
    }
    if (!closed) fs::copy(elsewhere.path(), path, fs::copy_options::recursive);
  }
  return values;
}

TEST_CASE("read-only: writes nothing at all", "[log][read_only]") {
  const TempDir directory;
  const bool closed = GENERATE(true, false);
  const auto values = make_log(directory.path() / "log", closed);
  const auto before = state_of(directory.path() / "log");
  for (int i = 0; i < 2; ++i) CHECK(use(directory.path() / "log") == values);
  CHECK(state_of(directory.path() / "log") == before);
}

TEST_CASE("read-only: makes only calls that read", "[log][read_only]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  {
    Log log = open_log(storage);
    fill_segments(log, 3);
  }
  std::uint64_t writes = 0;
  storage->on_call([&](StorageOp op, std::string_view) {
    if (op != StorageOp::open && op != StorageOp::read && op != StorageOp::map &&
        op != StorageOp::list)
      ++writes;
  });
  {
    const Log log = open_log(storage, read_only());
    CHECK(read_values(log, {0}).size() == log.end_offset().value);
  }
  CHECK(writes == 0);
}

TEST_CASE("read-only: refuses what would write", "[log][read_only]") {
  const TempDir directory;
  make_log(directory.path() / "log", true);
  Log log = open_log(directory.path() / "log", read_only());
  CHECK(fails_with(append_text(log, "x"), Errc::read_only));
  const std::vector<Record> batch(2);
  CHECK(fails_with(log.append(batch), Errc::read_only));
  CHECK(fails_with(log.sync(), Errc::read_only));
  CHECK(fails_with(log.truncate_prefix({1}), Errc::read_only));
  CHECK(log.end_offset() == Offset{50});
}

TEST_CASE("read-only: works in a directory that may not be written", "[log][read_only]") {
  const TempDir directory;
  const fs::path path = directory.path() / "log";
  const bool closed = GENERATE(true, false);
  const std::uint64_t records = make_log(path, closed).size();
  REQUIRE(::chmod(directory.path().c_str(), 0755) == 0);
  for (const auto& entry : fs::directory_iterator(path))
    REQUIRE(::chmod(entry.path().c_str(), 0444) == 0);
  REQUIRE(::chmod(path.c_str(), 0555) == 0);
  // Root may write everywhere, so somebody else must read.
  Child child([&](const PipeEnd&, const PipeEnd&) {
    if (::getuid() == 0 && (::setgid(65534) != 0 || ::setuid(65534) != 0)) return 2;
    const auto log = Log::open(path, read_only());
    if (!log) {
      std::fprintf(stderr, "child process: %s\n", log.error().message().c_str());
      return 3;
    }
    std::uint64_t seen = 0;
    Reader reader = log->reader({0});
    for ([[maybe_unused]] const RecordView& record : reader) ++seen;
    return reader.status() && seen == records ? 0 : 4;
  });
  CHECK(child.wait() == 0);
  REQUIRE(::chmod(path.c_str(), 0755) == 0);
}

TEST_CASE("read-only: works on a read-only file system", "[log][read_only]") {
  const TempDir directory;
  const fs::path path = directory.path() / "log";
  const std::uint64_t records = make_log(path, false).size();
  Child child([&](const PipeEnd&, const PipeEnd&) {
    if (!leave_mounts() || ::mount(path.c_str(), path.c_str(), nullptr, MS_BIND, nullptr) != 0 ||
        ::mount(nullptr, path.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr) != 0)
      return cannot_mount;
    if (const auto writer = Log::open(path, small_log());
        writer || writer.error().code() != std::errc::read_only_file_system)
      return 2;
    const auto log = Log::open(path, read_only());
    if (!log) return 3;
    std::uint64_t seen = 0;
    Reader reader = log->reader({0});
    for ([[maybe_unused]] const RecordView& record : reader) ++seen;
    return reader.status() && seen == records ? 0 : 4;
  });
  const int status = child.wait();
  if (status == cannot_mount) {
    WARN("skipped: only root can mount a file system");
    return;
  }
  CHECK(status == 0);
}

TEST_CASE("read-only: any number beside a writer in the same process", "[log][read_only]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  REQUIRE(append_text(writer, "1"));
  std::vector<Log> readers;
  for (int i = 0; i < 3; ++i) readers.push_back(open_log(directory.path(), read_only()));
  REQUIRE(append_text(writer, "2", {Ack::disk}));
  for (const Log& reader : readers) {
    CHECK(reader.end_offset() == Offset{2});
    CHECK(reader.durable_offset() == Offset{2});
    CHECK(reader.epoch() == writer.epoch());
    CHECK(read_values(reader, {0}) == std::vector<std::string>{"1", "2"});
  }
  fill_segments(writer, 4);
  for (const Log& reader : readers) {
    CHECK(reader.end_offset() == writer.end_offset());
    CHECK(reader.segments().size() == 4);
    CHECK(read_values(reader, {0}) == read_values(writer, {0}));
  }
}

TEST_CASE("read-only: an empty log can be read, and followed to its first record",
          "[log][read_only]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  const Log log = open_log(directory.path(), read_only());
  CHECK(log.end_offset() == Offset{0});
  Reader reader = log.reader({0});
  CHECK(!reader.next().value());
  REQUIRE(append_text(writer, "first"));
  CHECK(reader.wait(1min).value());
  CHECK(text(*reader.next().value()->value) == "first");
}

TEST_CASE("read-only: durable readers follow what the writer syncs", "[log][read_only]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  const Log log = open_log(directory.path(), read_only());
  Reader reader = log.reader({0}, {.visible = Visible::durable});
  for (std::uint64_t i = 0; i < 30; ++i) {
    REQUIRE(append_text(writer, std::string(1000, 'x')));
    CHECK(log.end_offset() == Offset{i + 1});
    REQUIRE(log.durable_offset() <= Offset{i});
    REQUIRE(writer.sync());
    REQUIRE(log.durable_offset() == Offset{i + 1});
    REQUIRE(reader.next().value()->offset == Offset{i});
  }
}

TEST_CASE("read-only: after closing nothing new is seen", "[log][read_only]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  REQUIRE(append_text(writer, "1"));
  Log log = open_log(directory.path(), read_only());
  REQUIRE(log.close());
  REQUIRE(append_text(writer, "2"));
  CHECK(log.end_offset() == Offset{1});
  CHECK(fails_with(log.wait({1}, 1h), Errc::closed));
  REQUIRE(log.close());
}

TEST_CASE("read-only: what a writer changes meanwhile, again and again, is no damage",
          "[log][read_only]") {
  const auto medium = make_memory_storage();
  Log writer = open_log(medium);
  fill_segments(writer, 4);
  const auto watched = std::make_shared<FaultyStorage>(medium);
  int changes = 0;
  watched->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::open || !name.ends_with(".log") || changes == 5) return;
    ++changes;
    fill_segments(writer, writer.segments().size() + 2);
    REQUIRE(writer.truncate_prefix(writer.end_offset()));
  });
  const Log log = open_log(watched, read_only());
  CHECK(changes == 5);
  CHECK(log.recovery().lost.empty());
  CHECK(read_values(log, log.start_offset()).size() == log.end_offset() - log.start_offset());
}

TEST_CASE("read-only: damage that is gone at the second look was none", "[log][read_only]") {
  const auto medium = make_memory_storage();
  Log writer = open_log(medium);
  for (int i = 0; i < 2; ++i) REQUIRE(append_text(writer, std::string(3000, 'x'), {Ack::disk}));
  const SegmentInfo segment = writer.segments()[0];
  const auto watched = std::make_shared<FaultyStorage>(medium);
  int looks = 0;
  // As if the writer were just about to store there. Nothing of the log's structure changes.
  watched->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::open && name == segment.file && ++looks <= 2)
      REQUIRE(watched->flip_bit(segment.file, 8 * (segment.bytes - 1000)));
  });
  const Log log = open_log(watched, read_only());
  CHECK(looks == 2);
  CHECK(log.recovery().lost.empty());
  CHECK(read_values(log, {0}).size() == 2);
}

TEST_CASE("read only: a look ends although the writer changes the manifest all the time",
          "[log][read_only]") {
  const auto inner = make_memory_storage();
  Log writer = open_log(inner);
  fill_segments(writer, 4);
  const auto storage = std::make_shared<FaultyStorage>(inner);
  std::atomic<bool> changes{false};
  std::uint64_t start = 0;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::open || name != detail::manifest_name || !changes || start == 40) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(25));
    REQUIRE(writer.truncate_prefix({++start}));
  });
  const Log log = open_log(storage, read_only());
  std::this_thread::sleep_for(std::chrono::milliseconds(25));
  REQUIRE(writer.truncate_prefix({++start}));
  changes = true;
  CHECK(log.end_offset() == writer.end_offset());
  CHECK(start < 10);
}

TEST_CASE("read only: what is known to be durable stays so", "[log][read_only]") {
  const auto storage = make_memory_storage();
  Log writer = open_log(storage, Options{.background = Background::manual});
  const auto append = [&](int count) {
    for (int i = 0; i < count; ++i) REQUIRE(append_text(writer, std::string(100, 'x')));
  };
  append(100);
  REQUIRE(writer.sync());
  const Log log = open_log(storage, read_only());
  append(200);
  const Offset durable = log.durable_offset();
  CHECK(durable > Offset{50});
  REQUIRE(writer.truncate_prefix({1}));  // so that the manifest is read again
  append(200);
  std::this_thread::sleep_for(std::chrono::milliseconds(25));
  CHECK(log.durable_offset() >= durable);
}

TEST_CASE("read only: a last segment without a header is damage once, and then a failure",
          "[log][read_only]") {
  Files files = make_crashed_log({.durable = 400}).files;
  const std::string last = segment_names(files).back();
  files.at(last).resize(3000);
  const Log log = open_log(memory_with(files), read_only());
  CHECK(!log.recovery().lost.empty());
  Reader reader = log.reader({0});
  std::uint64_t records = 0;
  for (const RecordView& record : reader) records = record.offset.value + 1;
  CHECK(records == detail::parse_segment_name(last)->value);
  CHECK(fails_with(reader.status(), Errc::corrupt, {last}));
  // A program that skips damage does not loop for ever.
  CHECK(fails_with(reader.next(), Errc::failed, {last}));
}

TEST_CASE("read only: what no flush took is not durable, and what was truncated was",
          "[log][read_only]") {
  const auto storage = make_memory_storage();
  Options options;
  options.background = Background::manual;
  Log log = open_log(storage, options);
  const Log early = open_log(storage, read_only());
  Offset durable{0};
  SECTION("of a new log") {}
  SECTION("after a new start") {
    for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "x", {Ack::disk}));
    REQUIRE(log.truncate_prefix({9}));
    durable = {9};
  }
  for (int i = 0; i < 30; ++i) REQUIRE(append_text(log, std::string(5000, 'x')));
  const Log late = open_log(storage, read_only());
  std::this_thread::sleep_for(std::chrono::milliseconds(25));
  for (const Log* one : {&early, &late}) {
    CHECK(one->start_offset() == durable);
    CHECK(one->durable_offset() >= durable);
    CHECK(one->durable_offset() <= log.durable_offset());
  }
}

// Of those in the directory: the segments that were removed, but are still mapped here.
std::size_t removed_but_mapped(const fs::path& directory) {
  std::ifstream maps("/proc/self/maps");
  std::set<std::string> files;
  for (std::string line; std::getline(maps, line);) {
    const std::size_t at = line.find(directory.string());
    if (at != line.npos && line.ends_with(".log (deleted)")) files.insert(line.substr(at));
  }
  return files.size();
}

TEST_CASE("read only: a log that is not used gives the disk back what its writer removes",
          "[log][read_only]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  fill_segments(writer, 20);
  const Log log = open_log(directory.path(), read_only());
  CHECK(read_values(log, {0}).size() == log.end_offset().value);
  Reader reader = log.reader({0});
  REQUIRE(reader.next().value());
  Reader done = log.reader({0});
  while (done.next().value()) continue;

  REQUIRE(writer.truncate_prefix(writer.end_offset()));
  fill_segments(writer, 2);
  const auto segments = [&] {
    const auto entries = fs::directory_iterator(directory.path());
    return std::count_if(
        fs::begin(entries), fs::end(entries), [](const fs::directory_entry& entry) {
          return detail::parse_segment_name(entry.path().filename().string()).has_value();
        });
  };
  REQUIRE(comes_true([&] {
    REQUIRE(writer.tick());
    return segments() <= 2;
  }));
  const std::size_t mapped = removed_but_mapped(directory.path());
  CHECK(mapped > 0);  // or it cannot be told
  CHECK(mapped <= 5 + 2 * 2);
}

TEST_CASE("close: what outlives a log does not keep what is removed later", "[log][close]") {
  const TempDir directory;
  std::optional<Log> log = open_log(directory.path());
  fill_segments(*log, 20);
  REQUIRE(log->sync());
  CHECK(read_values(*log, {0}).size() == log->end_offset().value);
  const Pin pin = log->pin({0}).value();
  const bool destroyed = GENERATE(false, true);
  REQUIRE(log->close());
  if (destroyed) log.reset();
  fs::remove_all(directory.path());
  CHECK(removed_but_mapped(directory.path()) <= 1);  // what was written to last
}

Options read_only_with_threads() {
  Options options = read_only();
  options.background = Background::thread;
  return options;
}

TEST_CASE("read only: what was read once stays open, until it is removed", "[log][read_only]") {
  const TempDir truncated, deleted;
  Log writer = open_log(truncated.path());
  fill_segments(writer, 20);
  REQUIRE(writer.snapshot(deleted.path()));
  const Log log = open_log(truncated.path(), read_only_with_threads());
  const auto values = read_values(log, {0});
  const std::uint64_t opened = log.metrics().segments_opened;
  CHECK(read_values(log, {0}) == values);
  CHECK(log.metrics().segments_opened == opened);
  const Log other = open_log(deleted.path(), read_only_with_threads());
  CHECK(read_values(other, {0}) == values);

  Reader reader = log.reader({0});
  const RecordView record = *reader.next().value();
  REQUIRE(writer.truncate_prefix(writer.end_offset()));
  fs::remove_all(deleted.path());
  CHECK(removed_but_mapped(deleted.path()) > 5);
  // Nobody calls anything of these logs from here on. The first has what the Reader is in.
  CHECK(comes_true([&] { return removed_but_mapped(truncated.path()) == 1; }));
  CHECK(comes_true([&] { return removed_but_mapped(deleted.path()) <= 1; }));
  CHECK(text(*record.value) == values[0]);
}

TEST_CASE("read only: what was compacted does not stay open either", "[log][read_only]") {
  const TempDir directory;
  Options options = small_options();
  options.compaction = Compaction{};
  Log writer = open_log(directory.path(), options);
  const auto grow_to = [&](std::size_t segments) {
    for (int i = 0; writer.segments().size() < segments; ++i)
      REQUIRE(put(writer, std::to_string(i % 10), std::string(300, 'x')));
  };
  grow_to(6);
  REQUIRE(writer.compact().value().records_removed > 0);
  grow_to(12);
  Options reading = read_only_with_threads();
  reading.environment = std::make_shared<SettableEnvironment>();  // nothing becomes idle
  const Log log = open_log(directory.path(), reading);
  CHECK(offsets_of(log).size() > 10);
  REQUIRE(writer.truncate_prefix(writer.end_offset()));
  CHECK(comes_true([&] { return removed_but_mapped(directory.path()) == 0; }));
}

// Whether the thread that looks for what was removed is there.
bool has_thread() {
  for (const auto& task : fs::directory_iterator("/proc/self/task")) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    if (name == "varve-record") return true;
  }
  return false;
}

TEST_CASE("read only: only who reads much of a log needs a thread for it", "[log][read_only]") {
  const auto storage = make_memory_storage();
  Log writer = open_log(storage);
  fill_segments(writer, 10);
  REQUIRE(comes_true([] { return !has_thread(); }));  // an earlier test's may be about to end
  const Log log = open_log(storage, read_only_with_threads());
  Reader reader = log.reader({0});
  const auto read_in = [&](std::size_t segment) {
    reader.seek(log.segments()[segment].offsets.begin);
    REQUIRE(reader.next().value());
  };
  for (const std::size_t segment : {0u, 1u, 2u, 3u, 9u}) read_in(segment);
  CHECK(!has_thread());
  read_in(4);
  CHECK(has_thread());
}

TEST_CASE("read only: once a medium is well again, the last segment can be read",
          "[log][read_only]") {
  const TempDir directory;
  const auto storage = open_file_storage(directory.path(), false).value();
  const LogPlan plan{.durable = 200, .more = 3, .segment_bytes = 1u << 20};
  write_files(*storage, make_crashed_log(plan).files);
  const Log log = open_log(directory.path(), read_only());
  REQUIRE(log.segments().size() == 1);
  REQUIRE(read_back(log).good == 203);
  Reader reader = log.reader({0});
  const auto file = directory.path() / log.segments()[0].file;
  const std::string content = read_file(file);
  fs::resize_file(file, 8192);
  CHECK(!read_back(log).exact());
  while (reader.advance()) CHECK(reader.next_offset() < log.end_offset());
  CHECK(!reader.status());
  write_file(file, content);
  CHECK(read_back(log).exact());
  CHECK(read_back(log).good == 203);
}

}  // namespace
}  // namespace varve::test
