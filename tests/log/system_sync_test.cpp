// What the operating system is asked to make durable. Only it can tell: whatever is forgotten here
// is in the page cache all the same, until the power goes.
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <mutex>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/mounts.hpp"
#include "support/refuse_call.hpp"
#include "support/temp_dir.hpp"
#include "varve/file_storage.hpp"
#include "varve/log.hpp"

namespace {

// What was passed to fsync() or fdatasync() so far.
std::mutex synced_mutex;
std::vector<ino_t> synced;

// What cannot be synced, and why.
struct Refused {
  ino_t inode = 0;
  int error = 0;
} refused;

}  // namespace

// In place of the C library's.
extern "C" {
int fsync(int fd) {
  struct stat status {};
  if (::fstat(fd, &status) == 0) {
    const std::lock_guard lock(synced_mutex);
    synced.push_back(status.st_ino);
    if (refused.error != 0 && status.st_ino == refused.inode) {
      errno = refused.error;
      return -1;
    }
  }
  return static_cast<int>(::syscall(SYS_fsync, fd));
}
int fdatasync(int fd) { return ::fsync(fd); }
}

namespace varve {
namespace {

using test::append_text;
using test::open_log;
using test::TempDir;

void forget_synced() {
  const std::lock_guard lock(synced_mutex);
  synced.clear();
}

// Whether that file, or the names in that directory, were synced since the last forget_synced().
bool was_synced(const std::filesystem::path& path) {
  struct stat status {};
  REQUIRE(::stat(path.c_str(), &status) == 0);
  const std::lock_guard lock(synced_mutex);
  return std::find(synced.begin(), synced.end(), status.st_ino) != synced.end();
}

TEST_CASE("system sync: an append waits for its bytes and for the name of their file", "[log]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  forget_synced();
  REQUIRE(append_text(log, "1", {Ack::disk}));
  const auto segment = directory.path() / log.segments().back().file;
  CHECK(was_synced(segment));
  CHECK(was_synced(directory.path()));
  forget_synced();
  REQUIRE(append_text(log, "2", {Ack::disk}));
  CHECK(was_synced(segment));
}

TEST_CASE("system sync: overlayfs hides fast_commit and the mappings of a file", "[log][linux]") {
  const TempDir directory;
  test::Child child([&](const test::PipeEnd&, const test::PipeEnd&) {
    const test::Ext4 disk(directory.path() / "image", directory.path() / "mount");
    if (!test::leave_mounts() || !disk.make("16M", "-O fast_commit") || !disk.mount())
      return test::cannot_mount;
    std::string options;
    for (const char* name : {"lowerdir", "upperdir", "workdir"}) {
      std::filesystem::create_directory(disk.path() / name);
      options += (options.empty() ? "" : ",") + (name + ("=" + (disk.path() / name).string()));
    }
    const auto merged = directory.path() / "merged";
    std::filesystem::create_directory(merged);
    if (::mount("overlay", merged.c_str(), "overlay", 0, options.c_str()) != 0)
      return test::cannot_mount;
    const auto storage = open_file_storage(merged, false).value();
    const auto file = storage->open("file", OpenMode::create).value();
    forget_synced();
    if (!file->write_at({0}, bytes("new")) || !file->sync() || !was_synced(merged)) return 1;
    return file->resize_if_exclusive(0).has_value() ? 2 : 0;
  });
  const int status = child.wait();
  if (status == test::cannot_mount) {
    WARN("skipped: this needs root, a loop device, mkfs.ext4 and overlayfs");
    return;
  }
  CHECK(status == 0);
}

TEST_CASE("system sync: where ext4 may have fast_commit, a file's sync forces a full commit",
          "[log][linux]") {
  const TempDir directory;
  const bool fast_commit = GENERATE(true, false);
  const bool old_kernel = GENERATE(true, false);
  const std::string hidden =
      GENERATE(as<std::string>{}, "", "/sys", "/proc/fs");  // as in a hardened service
  if (!old_kernel && !hidden.empty()) return;
  CAPTURE(fast_commit, old_kernel, hidden);
  test::Child child([&](const test::PipeEnd&, const test::PipeEnd&) {
    const test::Ext4 disk(directory.path() / "image", directory.path() / "mount");
    if (!test::leave_mounts() ||
        !disk.make("16M", fast_commit ? "-O fast_commit" : "-O ^fast_commit") || !disk.mount() ||
        (!hidden.empty() && !test::mount_tmpfs(hidden, "")) ||
        (old_kernel && !test::refuse_call(SYS_ioctl, ENOTTY)))
      return test::cannot_mount;
    const auto storage = open_file_storage(disk.path(), false).value();
    const auto file = storage->open("file", OpenMode::create).value();
    for (std::uint64_t block = 0; block < 3; ++block) {
      forget_synced();
      if (!file->write_at({block * 4096}, bytes("new")) || !file->sync()) return 1;
      if (was_synced(disk.path()) != (fast_commit || !hidden.empty())) return 2;
    }
    return 0;
  });
  const int status = child.wait();
  if (status == test::cannot_mount) {
    WARN("skipped: this needs root, a loop device and mkfs.ext4");
    return;
  }
  CHECK(status == 0);
}

TEST_CASE("directory name: is durable once the directory is made", "[log][open]") {
  const TempDir directory;
  const auto storage = open_file_storage(directory.path() / "log", true);
  REQUIRE(storage);
  CHECK(was_synced(directory.path()));
}

// Makes that directory, empty or with a log.
void make(const std::filesystem::path& path, bool empty) {
  if (empty)
    std::filesystem::create_directory(path);
  else
    REQUIRE(open_log(path).close());
}

TEST_CASE("directory name: of one that was there is durable before any record is", "[log][open]") {
  const TempDir directory;
  const auto path = directory.path() / "log";
  const bool empty = GENERATE(true, false);
  Options options = test::small_log();
  options.create = empty || GENERATE(true, false);
  make(path, empty);
  forget_synced();

  Log log = open_log(path, options);
  CHECK(was_synced(directory.path()) == empty);  // a log was made, of names that must last
  REQUIRE(append_text(log, "1"));
  CHECK(was_synced(directory.path()));
  forget_synced();
  REQUIRE(append_text(log, "2"));
  CHECK(!was_synced(directory.path()));
}

// While it lives, fsync() of that directory fails.
class CannotSync {
 public:
  CannotSync(const std::filesystem::path& directory, int error) {
    struct stat status {};
    REQUIRE(::stat(directory.c_str(), &status) == 0);
    const std::lock_guard lock(synced_mutex);
    refused = {status.st_ino, error};
  }
  CannotSync(const CannotSync&) = delete;
  CannotSync& operator=(const CannotSync&) = delete;
  ~CannotSync() {
    const std::lock_guard lock(synced_mutex);
    refused = {};
  }
};

TEST_CASE("directory name: a volume may be mounted where names cannot be synced", "[log][open]") {
  const TempDir directory;
  const auto path = directory.path() / "log";
  make(path, GENERATE(true, false));
  const CannotSync parent(directory.path(), GENERATE(EINVAL, EROFS));
  Log log = open_log(path);
  CHECK(append_text(log, "1", {Ack::disk}));
}

}  // namespace
}  // namespace varve
