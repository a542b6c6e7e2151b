// A full disk: the log refuses what it cannot store, goes on reading, and resumes by itself.
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "support/child.hpp"
#include "support/journal.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/mounts.hpp"
#include "support/plain_manifest.hpp"
#include "support/small_disk.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

Fault full_disk() {
  Fault fault;
  fault.ops = {StorageOp::allocate};
  fault.times = ~std::uint64_t{0};
  fault.error = std::make_error_code(std::errc::no_space_on_device);
  return fault;
}

struct HearNoSpace final : Observer {
  void on_no_space(const Error& error) override {
    ++count;
    if (error != Errc::no_space) ++wrong;
  }
  std::atomic<int> count{0};
  std::atomic<int> wrong{0};
};

TEST_CASE("no space: appends go on to the end of the segment, then are refused, then resume",
          "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Journal journal(1, {.usual_bytes_max = 1000, .large_bytes_max = 1000});
  Log log = open_log(storage);
  REQUIRE(journal.append(log, 1, Ack::disk));
  storage->inject(full_disk());

  auto appended = journal.append(log, 1, Ack::disk);
  int taken = 0;
  for (; appended; ++taken) appended = journal.append(log, 1, taken % 2 == 0 ? Ack::disk : Ack::os);
  CHECK(taken >= 5);  // the segment's room was reserved before
  CHECK(fails_with(appended, Errc::no_space, {"spare.log"}));
  const Offset end = log.end_offset();
  for (int i = 0; i < 3; ++i)
    CHECK(fails_with(append_text(log, std::string(5000, 'x'), {Ack::disk}), Errc::no_space));
  CHECK(log.end_offset() == end);
  CHECK(log.segments().size() == 1);

  REQUIRE(log.sync());
  CHECK(log.durable_offset() == end);
  REQUIRE(journal.check(log, Survived::process_death) == "");

  storage->clear_faults();
  REQUIRE(journal.append(log, 3, Ack::disk));
  CHECK(log.segments().size() == 2);
  REQUIRE(log.close());
  log = open_log(storage);
  CHECK(log.recovery().clean);
  REQUIRE(journal.check(log, Survived::process_death) == "");
}

TEST_CASE("no space: a small record may still find room where a large one did not",
          "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, std::string(8000, 'a'), {Ack::disk}));
  storage->inject(full_disk());
  CHECK(fails_with(append_text(log, std::string(8000, 'b')), Errc::no_space));
  CHECK(append_text(log, "c", {Ack::disk}).value() == Offset{1});
}

TEST_CASE("no space: closing and reopening a full log works, and truncating it frees it",
          "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Journal journal(2, {.usual_bytes_max = 1000, .large_bytes_max = 1000});
  Log log = open_log(storage);
  while (log.segments().size() < 4) REQUIRE(journal.append(log, 1, Ack::os));
  storage->inject(full_disk());
  while (journal.append(log, 1, Ack::os)) {
  }
  REQUIRE(log.close());
  log = open_log(storage);
  CHECK(log.recovery().clean);
  REQUIRE(journal.check(log, Survived::process_death) == "");
  CHECK(fails_with(append_text(log, std::string(9000, 'x')), Errc::no_space));
  REQUIRE(journal.truncate_prefix(log, log.segments()[2].offsets.begin));
  CHECK(log.segments().size() == 2);
  storage->clear_faults();  // as if that had freed the room
  REQUIRE(journal.append(log, 2, Ack::disk));
  REQUIRE(journal.check(log, Survived::process_death) == "");
}

TEST_CASE("no space: the observer is told when the next segment cannot be prepared",
          "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto observer = std::make_shared<HearNoSpace>();
  Options options = small_log();
  options.observer = observer;
  Log log = open_log(storage, options);
  while (log.metrics().bytes_appended < 9000) REQUIRE(append_text(log, std::string(500, 'x')));
  storage->inject(full_disk());
  CHECK(fails_with(log.tick(), Errc::no_space));
  CHECK(observer->count == 1);
  CHECK(observer->wrong == 0);
  storage->clear_faults();
  CHECK(log.tick());
  CHECK(observer->count == 1);
}

TEST_CASE("no space: the observer is told of a refused append, once", "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto observer = std::make_shared<HearNoSpace>();
  Options options;
  options.background = Background::manual;
  options.observer = observer;
  Log log = open_log(storage, options);
  const std::string large(500'000, 'x');
  REQUIRE(append_text(log, large));
  storage->inject(full_disk());
  while (append_text(log, large)) {
  }
  // The file was made under another name.
  CHECK(fails_with(append_text(log, large), Errc::no_space, {"00000000000000000000.log"}));
  CHECK(observer->count == 1);
  storage->clear_faults();
  REQUIRE(append_text(log, large));
  storage->inject(full_disk());
  while (append_text(log, large)) {
  }
  CHECK(observer->count == 2);
  CHECK(observer->wrong == 0);
}

TEST_CASE("no space: a new log on a full disk is refused and leaves nothing that stands in the way",
          "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Fault fault;
  fault.error = std::make_error_code(std::errc::no_space_on_device);
  fault.ops = {StorageOp::write};
  storage->inject(fault);
  CHECK(fails_with(Log::open(storage, small_log()), Errc::no_space, {"MANIFEST"}));
  Log log = open_log(storage);
  CHECK(append_text(log, "x", {Ack::disk}));
}

// Fills the file system that is mounted there, twice. Returns 0 if all went well.
int fill(const std::filesystem::path& directory, const PipeEnd& to_parent) {
  const auto fail = [&](int where) {
    (void)to_parent.send(where);
    return 1;
  };
  write_file(directory / "ballast", std::string(64u << 10, 'b'));
  Journal journal(3, {.usual_bytes_max = 1000, .large_bytes_max = 1000});
  Options options;
  options.segment_bytes = 32u << 10;
  auto log = Log::open(directory / "log", options);
  if (!log) return fail(1);
  const auto append_until_full = [&] {
    for (;;)
      if (const auto appended = journal.append(*log, 1, Ack::disk); !appended)
        return appended.error() == Errc::no_space;
  };
  const auto intact = [&] { return journal.check(*log, Survived::process_death).empty(); };

  while (log->segments().size() < 4)
    if (!journal.append(*log, 1, Ack::disk)) return fail(10);
  if (!log->tick()) return fail(12);

  if (!append_until_full() || !intact()) return fail(2);
  std::filesystem::remove(directory / "ballast");
  if (!journal.append(*log, 5, Ack::disk) || !intact()) return fail(3);  // resumed by itself

  if (!append_until_full() || !intact()) return fail(4);
  if (!journal.truncate_prefix(*log, log->segments().at(3).offsets.begin)) return fail(5);
  for (int i = 0; i < 60; ++i)
    if (!journal.append(*log, 1, Ack::disk)) return fail(6);
  if (!intact() || !log->close()) return fail(7);

  log = Log::open(directory / "log", options);
  if (!log || !log->recovery().clean || !intact()) return fail(8);
  return log->close() ? 0 : fail(9);
}

TEST_CASE("no space: a file system that is really full loses nothing and is left by truncating",
          "[recovery][no_space]") {
  const bool ext4 = GENERATE(false, true);
  CAPTURE(ext4);
  const TempDir directory;
  Child child([&](const PipeEnd& to_parent, const PipeEnd&) {
    if (!leave_mounts()) return cannot_mount;
    if (!ext4)
      return mount_tmpfs(directory.path(), "size=448k") ? fill(directory.path(), to_parent)
                                                        : cannot_mount;
    const Ext4 disk(directory.path() / "image", directory.path() / "mount");
    if (!disk.make("4M", "-b 1024 -m 0 -J size=1") || !disk.mount()) return cannot_mount;
    const int status = fill(disk.path(), to_parent);
    return disk.unmount() ? status : 11;
  });
  const auto where = child.output().receive<int>();
  CAPTURE(where.value_or(0));
  const int status = child.wait();
  if (status == cannot_mount) {
    WARN("skipped: only root can mount a small file system");
    return;
  }
  CHECK(status == 0);
}

TEST_CASE("no space: what a killed log had reserved makes room for the manifest that opening takes",
          "[recovery][no_space][linux]") {
  const TempDir directory;
  const auto storage =
      std::make_shared<FaultyStorage>(open_file_storage(directory.path(), false).value());
  Options options = small_log();
  const LoneReplica replica;
  if (GENERATE(false, true)) options.replicator = replica.replicator;
  options.segment_bytes = 1u << 20;
  Child child([&](const PipeEnd&, const PipeEnd&) -> int {
    auto log = Log::open(storage, options);
    if (!log || !append_text(*log, "kept", {Ack::disk})) ::_exit(1);
    // An idle replica would need no manifest.
    ::_exit(!options.replicator || replica.log().append(std::vector{control("unsynced")}) ? 0 : 1);
  });
  REQUIRE(child.wait() == 0);
  // As an earlier release left it, with no room for another manifest.
  const Files files = with_plain_manifest(copy_files(*storage));
  write_file(*storage, "MANIFEST", files.at("MANIFEST"));
  REQUIRE(storage->remove("MANIFEST.2"));
  storage->inject({.ops = {StorageOp::allocate},
                   .name = "MANIFEST",
                   .times = 2,
                   .error = std::make_error_code(std::errc::no_space_on_device)});
  std::vector<std::int64_t> blocks;  // that the segment has when the manifest asks for room
  storage->on_call([&](StorageOp op, std::string_view name) {
    struct stat status {};
    const std::string segment = directory.path() / detail::segment_name({0});
    if (op == StorageOp::allocate && name.starts_with("MANIFEST") &&
        ::stat(segment.c_str(), &status) == 0)
      blocks.push_back(status.st_blocks);
  });
  Log log = open_log(storage, options);
  storage->on_call(nullptr);
  REQUIRE(blocks.size() >= 3);
  CHECK(blocks[2] < blocks[0]);
  REQUIRE(append_text(log, std::string(100'000, 'x'), {Ack::disk}));
  CHECK(read_values(log, {0}).front() == "kept");
}

TEST_CASE("no space: sealing, truncating and opening after a kill need no free space",
          "[recovery][no_space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 2u << 20);
  Log log = open_log(disk);
  fill_segments(log, 3);
  REQUIRE(log.tick());
  const Offset start = log.end_offset();
  fill_segments(log, 6);  // that no manifest knows yet
  const auto values = read_values(log, start);
  const auto killed = std::make_shared<SmallDisk>(memory_with(copy_files(*disk)), 0);
  for (const auto& one : {disk, killed}) one->overdraw(64u << 20);
  REQUIRE(log.truncate_prefix(start));
  CHECK(log.start_offset() == start);
  CHECK(read_values(open_log(killed), start) == values);
}

TEST_CASE("no space: what of a large append was written leaves no trace", "[recovery][no_space]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options;
  options.background = Background::manual;
  options.environment = std::make_shared<SettableEnvironment>();
  Log log = open_log(storage, options);
  REQUIRE(append_text(log, std::string(101, 'a'), {Ack::disk}));
  storage->inject({.ops = {StorageOp::write},
                   .name = "0.log",
                   .error = make_error_code(Errc::no_space),
                   .half_done = true});
  CHECK(fails_with(append_text(log, std::string(200'000, 'B')), Errc::no_space));
  REQUIRE(append_text(log, std::string(101, 'c'), {Ack::disk}));
  REQUIRE(append_text(log, std::string(101, 'd'), {Ack::disk}));
  options.recovery = Recovery::fail_on_any_damage;
  const Log again = open_log(memory_with(copy_files(*storage)), options);
  CHECK(read_values(again, {0}).size() == 3);
}

TEST_CASE("no space: a replica that cannot mark its end is recovered when it is opened again",
          "[recovery][no_space]") {
  const auto open_replica = [](const std::shared_ptr<StorageBackend>& storage) {
    Options options = small_log();
    options.replicator = std::make_shared<LoneReplicator>();
    return open_log(storage, options);
  };
  auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_replica(storage);
  for (int i = 0; i < 5; ++i) REQUIRE(append_text(log, "x", {Ack::disk}));
  storage = std::make_shared<FaultyStorage>(memory_with(copy_files(*storage)));
  storage->inject({.ops = {StorageOp::allocate},
                   .times = 1000,
                   .error = std::make_error_code(std::errc::no_space_on_device)});
  REQUIRE(open_replica(storage).close());
  storage->clear_faults();
  const Log reopened = open_replica(storage);
  CHECK_FALSE(reopened.recovery().clean);
  CHECK(read_values(reopened, {0}).size() == 5);
}

}  // namespace
}  // namespace varve::test
