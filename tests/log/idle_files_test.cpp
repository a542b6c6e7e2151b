#include <sys/resource.h>
#include <sys/vfs.h>

#include <filesystem>
#include <string>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/platform.hpp"
#include "support/temp_dir.hpp"

namespace varve::test::idle_files {
namespace {

namespace fs = std::filesystem;

int descriptors_in(const fs::path& directory) {
  int count = 0;
  std::error_code closed;
  for (const auto& entry : fs::directory_iterator("/proc/self/fd"))
    count += fs::read_symlink(entry, closed).string().starts_with(directory.string()) ? 1 : 0;
  return count;
}

// The POSIX variant and an overlay file system need the descriptors of the directory and of LOCK.
int idle_descriptors(const fs::path& directory) {
  struct statfs status {};
  REQUIRE(::statfs(directory.c_str(), &status) == 0);
  return is_posix_variant || status.f_type == 0x794C7630 ? 2 : 0;
}

void rest(Log& log) {
  log.close_idle_files();
  log.close_idle_files();
}

TEST_CASE("idle files: a log stays locked and usable without descriptors", "[idle]") {
  const TempDir directory;
  const LoneReplica replica;
  const Options options = GENERATE(false, true) ? replica.options() : small_log();
  Log log = Log::open(directory.path(), options).value();
  for (std::size_t count = 1; count <= 12; ++count) {
    REQUIRE(append_text(log, std::string(3000, 'x'), {}));
    REQUIRE(log.tick());
    REQUIRE(descriptors_in(directory.path()) >= 3);
    rest(log);
    CHECK(descriptors_in(directory.path()) <= idle_descriptors(directory.path()));
    CHECK(Log::open(directory.path()).error() == Errc::locked);
    CHECK(read_values(log, {0}).size() == count);
  }
  rest(log);
  REQUIRE(log.close());
  CHECK(Log::open(directory.path(), options).value().recovery().clean);
}

TEST_CASE("idle files: a lack of descriptors refuses appends, and fails no sync", "[idle]") {
  const TempDir directory;
  Log log = Log::open(directory.path(), small_log()).value();
  REQUIRE(append_text(log, "one", {}));
  REQUIRE(append_text(log, "two"));
  rest(log);
  rlimit limit{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  const auto without_descriptors = [&](const auto& call) {
    // A few stay free, because the sanitizers need a pipe.
    std::vector<int> taken;
    const rlimit low{256, limit.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &low);
    for (int fd = 0; (fd = ::dup(1)) >= 0;) taken.push_back(fd);
    for (int i = idle_descriptors(directory.path()); i < 2; ++i, taken.pop_back())
      ::close(taken.back());
    auto result = call();
    for (const int fd : taken) ::close(fd);
    ::setrlimit(RLIMIT_NOFILE, &limit);
    return result;
  };
  CHECK(descriptors_in(directory.path()) == 3);
  REQUIRE(log.sync());
  rest(log);
  const auto refused = without_descriptors([&] { return append_text(log, "refused", {}); });
  CHECK(refused.error().code() == std::errc::too_many_files_open);
  REQUIRE(append_text(log, "three", {}));
  CHECK(read_values(log, {0}) == std::vector<std::string>{"one", "two", "three"});
}

TEST_CASE("idle files: what was deleted or replaced meanwhile fails the log", "[idle]") {
  const TempDir directory;
  const fs::path path = directory.path() / "log";
  Log log = Log::open(path, small_log()).value();
  REQUIRE(append_text(log, "one", {}));
  rest(log);
  const std::string name = GENERATE("log", "log/00000000000000000000.log", "log/LOCK");
  const bool replaced = GENERATE(false, true);
  CAPTURE(name, replaced);
  fs::copy(directory.path() / name, directory.path() / "copy");
  fs::remove_all(directory.path() / name);
  if (replaced) fs::rename(directory.path() / "copy", directory.path() / name);
  const auto appended = append_text(log, "two", {});
  if (name == "log/LOCK" && !replaced)
    CHECK(appended);
  else
    CHECK(appended.error() == Errc::failed);
}

}  // namespace
}  // namespace varve::test::idle_files
