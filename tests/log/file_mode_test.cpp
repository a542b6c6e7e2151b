// The mode and group of a log's files.
#include <grp.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <filesystem>
#include <set>

#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/refuse_call.hpp"
#include "support/temp_dir.hpp"
#include "varve/snapshot.hpp"

namespace varve::test {
namespace {

using Modes = std::set<unsigned>;

Modes file_modes_in(const std::filesystem::path& directory) {
  Modes modes;
  for (const auto& [name, state] : state_of(directory)) modes.insert(state.mode & 07777U);
  return modes;
}

unsigned permissions_of(const std::filesystem::path& path) {
  return static_cast<unsigned>(std::filesystem::status(path).permissions());
}

Options with_file_mode(std::uint32_t mode) {
  Options options = small_log();
  options.file_mode = mode;
  return options;
}

void add_two_segments(const std::filesystem::path& path, const Options& options) {
  Log log = open_log(path, options);
  fill_segments(log, log.segments().size() + 2);
  REQUIRE(log.close());
}

TEST_CASE("file mode: the option applies to new and existing files, and lasts", "[file mode]") {
  const TempDir directory;
  const auto path = directory.path() / "log";
  if (GENERATE(false, true)) {
    add_two_segments(path, small_log());
    CHECK(file_modes_in(path) == Modes{0600});
    CHECK(permissions_of(path) == 0700);
  }
  const mode_t before = ::umask(077);
  add_two_segments(path, with_file_mode(0640));
  ::umask(before);
  CHECK(file_modes_in(path) == Modes{0640});
  CHECK(permissions_of(path) == 0750);
  add_two_segments(path, small_log());
  CHECK(file_modes_in(path) == Modes{0640});
  add_two_segments(path, with_file_mode(0600));
  CHECK(file_modes_in(path) == Modes{0600});
}

TEST_CASE("file mode: an invalid mode is refused before anything is created", "[file mode]") {
  const TempDir directory;
  for (const std::uint32_t mode : {0U, 0440U, 0755U, 04600U, 640U})
    CHECK(fails_with(Log::open(directory.path() / "log", with_file_mode(mode)),
                     Errc::invalid_argument, {"file_mode", "0640"}));
  CHECK(std::filesystem::is_empty(directory.path()));
}

TEST_CASE("file mode: backups and restored logs get the mode that is asked for", "[file mode]") {
  const TempDir directory;
  const std::filesystem::path& root = directory.path();
  add_two_segments(root / "log", small_log());
  REQUIRE(snapshot(root / "log", root / "backup", {.share = false, .file_mode = 0644}));
  REQUIRE(restore(root / "backup", root / "shared", {.file_mode = 0660}));
  REQUIRE(restore(root / "backup", root / "private"));
  CHECK(file_modes_in(root / "log") == Modes{0600});
  CHECK(file_modes_in(root / "backup") == Modes{0644});
  CHECK(file_modes_in(root / "shared") == Modes{0660});
  CHECK(file_modes_in(root / "private") == Modes{0600});
}

TEST_CASE("file mode: root restores for the parent's owner, but keeps a backup", "[file mode]") {
  if (::geteuid() != 0) {
    WARN("not tested: only root can give files away");
    return;
  }
  constexpr uid_t somebody = 65534;
  const TempDir directory;
  const std::filesystem::path& root = directory.path();
  add_two_segments(root / "log", small_log());
  REQUIRE(::chown(root.c_str(), somebody, somebody) == 0);
  REQUIRE(snapshot(root / "log", root / "backup"));
  REQUIRE(restore(root / "backup", root / "restored/"));
  const auto owner_of = [&](const char* name) {
    struct stat status {};
    REQUIRE(::stat((root / name).c_str(), &status) == 0);
    return status.st_uid;
  };
  CHECK((owner_of("backup") == 0 && owner_of("backup/MANIFEST") == 0));
  CHECK((owner_of("restored") == somebody && owner_of("restored/MANIFEST") == somebody));
}

TEST_CASE("file mode: chmod and chgrp under a running writer let a sidecar read", "[file mode]") {
  const TempDir directory;
  const bool root = ::geteuid() == 0;
  const gid_t group = root ? 4242 : ::getegid();
  Log log = open_log(directory.path());
  fill_segments(log, 1);
  const auto share = [&](const std::filesystem::path& path, mode_t mode) {
    REQUIRE(::chmod(path.c_str(), mode) == 0);
    REQUIRE(::chown(path.c_str(), static_cast<uid_t>(-1), group) == 0);
  };
  share(directory.path(), 0750);
  for (const auto& [name, state] : state_of(directory.path())) share(directory.path() / name, 0640);
  fill_segments(log, 3);
  REQUIRE(log.tick());
  CHECK(file_modes_in(directory.path()) == Modes{0640});

  const std::uint64_t records = log.end_offset().value;
  Child sidecar([&](const PipeEnd&, const PipeEnd&) {
    if (root && (::setgroups(0, nullptr) != 0 || ::setgid(group) != 0 || ::setuid(4243) != 0))
      return 2;
    const Log tailer = Log::open(directory.path(), read_only()).value();
    std::uint64_t read = 0;
    Reader reader = tailer.reader({0});
    for (const RecordView& record : reader) read = record.offset.value + 1;
    return reader.status() && read == records ? 0 : 1;
  });
  CHECK(sidecar.wait() == 0);
}

TEST_CASE("file mode: a log whose owner and group are right never calls fchown", "[file mode]") {
  const TempDir directory;
  Child service([&](const PipeEnd&, const PipeEnd&) {
    if (!filter_call(SYS_fchown, SECCOMP_RET_KILL_PROCESS)) return 2;
    Log log = Log::open(directory.path(), with_file_mode(0640)).value();
    return log.append({.value = bytes("paid")}) && log.close() ? 0 : 1;
  });
  CHECK(service.wait() == 0);
  CHECK(file_modes_in(directory.path()) == Modes{0640});
}

}  // namespace
}  // namespace varve::test
