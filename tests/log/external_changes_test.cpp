// Other programs and operators change a log's directory while it is open.
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lost_manifest.hpp"
#include "support/temp_dir.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/snapshot.hpp"

namespace varve::test {
namespace {

namespace fs = std::filesystem;

// No append is acknowledged this long after a deletion.
void wait_for_file_check() { std::this_thread::sleep_for(std::chrono::milliseconds(600)); }

// Takes the lock as version 0.1 does. Returns the descriptor, or -1 if the lock is held.
int lock_as_old_version(const fs::path& directory) {
  const int fd = ::open((directory / "LOCK").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  REQUIRE(fd >= 0);
  struct flock whole {};
  whole.l_type = F_WRLCK;
  if (::fcntl(fd, F_OFD_SETLK, &whole) == 0) return fd;
  ::close(fd);
  return -1;
}

TEST_CASE("external changes: deleting LOCK lets no second writer in", "[external]") {
  const TempDir directory;
  const auto storage = open_file_storage(directory.path(), false).value();
  Log log = open_log(storage);
  REQUIRE(append_text(log, "first"));
  fs::remove(directory.path() / "LOCK");

  CHECK(fails_with(Log::open(directory.path(), small_log()), Errc::locked));
  CHECK(fails_with(Log::open(storage, small_log()), Errc::locked));
  Child other([&](const PipeEnd&, const PipeEnd&) {
    const auto lock = storage->lock();
    return !lock && lock.error() == Errc::locked ? 0 : 1;
  });
  CHECK(other.wait() == 0);

  wait_for_file_check();
  CHECK(append_text(log, "second"));
  CHECK(lock_as_old_version(directory.path()) == -1);  // the writer has created LOCK again
  REQUIRE(log.close());
  CHECK(read_values(open_log(directory.path()), {0}).size() == 2);
}

TEST_CASE("external changes: this version and 0.1 exclude each other", "[external]") {
  const TempDir directory;
  const int old = lock_as_old_version(directory.path());
  REQUIRE(old >= 0);
  CHECK(fails_with(Log::open(directory.path(), small_log()), Errc::locked));
  ::close(old);
  Log log = open_log(directory.path());
  CHECK(lock_as_old_version(directory.path()) == -1);

  // It gets in after LOCK was deleted, and may be gone again by the next check.
  fs::remove(directory.path() / "LOCK");
  ::close(lock_as_old_version(directory.path()));
  wait_for_file_check();
  CHECK(fails_with(append_text(log, "late"), Errc::failed, {"LOCK was replaced"}));
}

TEST_CASE("external changes: flock on the directory does not block the writer", "[external]") {
  const TempDir directory;
  const int fd = ::open(directory.path().c_str(), O_RDONLY | O_CLOEXEC);
  REQUIRE(::flock(fd, LOCK_EX) == 0);
  CHECK(Log::open(directory.path(), small_log()));
  ::close(fd);
}

TEST_CASE("external changes: a writer whose files are gone stops acknowledging", "[external]") {
  const TempDir directory;
  const fs::path path = directory.path() / "log";
  const std::string segment = "00000000000000000000.log";
  Log log = open_log(path);
  REQUIRE(append_text(log, "before", {.ack = Ack::disk}));
  std::string named = segment;
  SECTION("the active segment is deleted") { fs::remove(path / segment); }
  SECTION("the active segment is replaced by a copy") {
    fs::copy_file(path / segment, directory.path() / "copy");
    fs::rename(directory.path() / "copy", path / segment);
  }
  SECTION("the manifest is deleted") {
    named = "MANIFEST";
    lose_manifest(path);
  }
  SECTION("the directory is deleted") { fs::remove_all(path); }
  wait_for_file_check();
  CHECK(fails_with(append_text(log, "after"), Errc::failed, {named, "was deleted or replaced"}));
}

TEST_CASE("external changes: a forwarding backend hides none of them", "[external]") {
  struct Wrapper : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
      auto file = ForwardingStorage::open(name, mode);
      if (!file) return file.error();
      return std::make_unique<ForwardingFile>(*std::move(file));
    }
  };
  const TempDir directory;
  const fs::path path = directory.path() / "log";
  const auto storage = std::make_shared<Wrapper>(open_file_storage(path, true).value());
  CHECK(storage->available_bytes());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "before", {.ack = Ack::disk}));
  CHECK(read_values(log, {0}) == std::vector<std::string>{"before"});

  const fs::path segment = path / log.segments().back().file;
  fs::copy_file(segment, directory.path() / "copy");
  fs::rename(directory.path() / "copy", segment);
  wait_for_file_check();
  CHECK(fails_with(append_text(log, "after"), Errc::failed, {"was deleted or replaced"}));
  fs::rename(path, directory.path() / "moved");
  REQUIRE(open_log(path).close());
  CHECK(storage->was_replaced());
}

TEST_CASE("external changes: every way of making records durable notices", "[external]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  REQUIRE(append_text(log, "before"));
  fs::remove(directory.path() / "00000000000000000000.log");
  SECTION("closing, at once") { CHECK(fails_with(log.close(), Errc::failed, {"was deleted"})); }
  SECTION("a sync") {
    wait_for_file_check();
    CHECK(fails_with(log.sync(), Errc::failed, {"was deleted"}));
  }
  SECTION("a large append") {
    wait_for_file_check();
    CHECK(fails_with(append_text(log, std::string(10'000, 'x')), Errc::failed, {"was deleted"}));
  }
}

TEST_CASE("external changes: a deleted sealed segment fails the writer", "[external]") {
  const TempDir directory;
  Options options = small_log();
  options.background = Background::thread;
  {
    Log filled = open_log(directory.path());
    fill_segments(filled, 4);
  }
  Log log = open_log(directory.path(), options);
  const std::string deleted = log.segments()[1].file;
  fs::remove(directory.path() / deleted);
  CHECK(comes_true([&] { return !append_text(log, "x"); }));
  CHECK(fails_with(append_text(log, "x"), Errc::failed, {deleted, "varve salvage"}));
}

TEST_CASE("external changes: the first call after a pause notices a deleted sealed segment",
          "[external]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  fill_segments(log, 4);
  REQUIRE(log.tick());
  const std::string deleted = log.segments()[1].file;
  fs::remove(directory.path() / deleted);
  SECTION("closing, at once") { CHECK(fails_with(log.close(), Errc::failed, {deleted})); }
  SECTION("an append") {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    CHECK(fails_with(append_text(log, "after"), Errc::failed, {deleted}));
  }
}

TEST_CASE("external changes: a deleted PINS file is written again", "[external]") {
  const TempDir directory;
  Options options = small_log();
  options.retention.bytes = small_segment;
  Log log = open_log(directory.path(), options);
  REQUIRE(log.pin("outbox", {0}));
  fill_segments(log, 6);
  REQUIRE(fs::remove(directory.path() / "PINS"));
  SECTION("by maintenance") {
    REQUIRE(log.tick());
    CHECK(open_log(directory.path(), read_only()).find_pin("outbox").value().has_value());
  }
  SECTION("by closing") {
    REQUIRE(log.close());
    log = open_log(directory.path(), options);
    REQUIRE(log.tick());
    CHECK(log.start_offset() == Offset{0});
  }
}

TEST_CASE("external changes: the log's own deletions and a move are no failure", "[external]") {
  const TempDir directory;
  Log log = open_log(directory.path() / "log");
  fill_segments(log, 4);
  REQUIRE(log.tick());
  const Log tailer = open_log(directory.path() / "log", read_only());
  fill_segments(log, 7);
  REQUIRE(log.truncate_prefix(log.segments()[5].offsets.begin));
  fs::rename(directory.path() / "log", directory.path() / "moved");
  wait_for_file_check();
  const Offset last = append_text(log, "still here").value();
  CHECK(log.tick());
  CHECK(tailer.wait(last, std::chrono::seconds(30)));
  CHECK(log.close());
}

TEST_CASE("external changes: a reader reports that its log was replaced", "[external]") {
  const TempDir directory;
  const fs::path path = directory.path() / "log";
  const fs::path backup = directory.path() / "backup";
  const std::size_t segments_since_backup = GENERATE(1U, 3U);
  {
    Log log = open_log(path);
    REQUIRE(append_text(log, "old"));
    REQUIRE(log.snapshot(backup));
    REQUIRE(append_text(log, "not in the backup"));
    fill_segments(log, segments_since_backup);
  }
  const Log tailer = open_log(path, read_only());
  const Offset end = tailer.end_offset();
  SECTION("in another directory") { fs::rename(path, directory.path() / "old"); }
  SECTION("in the same directory") {
    for (const auto& [name, state] : state_of(path)) fs::remove(path / name);
  }
  REQUIRE(restore(backup, path));
  {
    Log log = open_log(path);
    fill_segments(log, 6);
  }
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(fails_with(tailer.wait(end, std::chrono::seconds(30)), Errc::corrupt, {"was replaced"}));
}

TEST_CASE("external changes: hidden entries leave a directory empty", "[external]") {
  const TempDir first;
  const TempDir second;
  for (const TempDir* directory : {&first, &second}) {
    write_file(directory->path() / ".gitkeep", "kept");
    fs::create_directory(directory->path() / ".snapshot");
  }
  {
    Log log = open_log(first.path());
    REQUIRE(append_text(log, "one"));
  }
  REQUIRE(restore(first.path(), second.path()));
  CHECK(read_values(open_log(second.path()), {0}) == std::vector<std::string>{"one"});
  CHECK(read_file(first.path() / ".gitkeep") == "kept");
  CHECK(read_file(second.path() / ".gitkeep") == "kept");

  const TempDir used;
  write_file(used.path() / ".gitkeep", "");
  write_file(used.path() / "notes", "");
  CHECK(fails_with(Log::open(used.path(), small_log()), Errc::not_a_log, {"'notes'"}));
  CHECK(fails_with(restore(first.path(), used.path()), std::errc::directory_not_empty, {"notes"}));
}

}  // namespace
}  // namespace varve::test
