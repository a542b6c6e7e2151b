// A full btrfs, which needs space to overwrite pages that were reserved.
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <thread>

#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/mounts.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

bool run_quietly(const std::string& command) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the child has one thread
  return std::system(("PATH=$PATH:/sbin; (" + command + ") >/dev/null 2>&1").c_str()) == 0;
}

// In a child process. Leaves about 7 MiB free and makes the volume the working directory.
bool enter_small_btrfs(const std::filesystem::path& directory, bool in_place) {
  return leave_mounts() && ::chdir(directory.c_str()) == 0 &&
         run_quietly(
             "truncate -s 200M image && mkfs.btrfs image && mkdir volume && "
             "mount -o loop image volume && mkdir volume/log") &&
         ::chdir("volume") == 0 && (!in_place || run_quietly("chattr +C log")) &&
         run_quietly("fallocate -l 112M ballast && sync -f .");
}

// Returns 0, or the number of the step that went wrong.
int fill_btrfs(Ack ack, bool by_another_program) {
  ::alarm(120);  // the fault was a hang
  Options options;
  options.background = Background::manual;
  Log log = Log::open("log", options).value();
  const std::string value(1000, 'x');
  std::uint64_t acknowledged = 0;
  Result<Offset> last = append_text(log, value, {.ack = Ack::disk});
  if (by_another_program) {
    (void)run_quietly("cat /dev/zero >more; sync -f .");
    std::this_thread::sleep_for(std::chrono::milliseconds(600));
  }
  for (; last; last = append_text(log, value, {.ack = acknowledged % 32 == 0 ? ack : Ack::os}))
    ++acknowledged;
  if (last.error() != Errc::no_space) return 1;
  if (!log.sync()) return 2;
  if (!run_quietly("rm ballast && sync -f . && btrfs filesystem sync .")) return 3;
  if (!append_text(log, value, {.ack = Ack::disk}) || !log.close()) return 4;
  return Log::open("log", options).value().end_offset() == Offset{acknowledged + 1} ? 0 : 5;
}

TEST_CASE("copy on write: a full btrfs is no_space, and appends resume",
          "[recovery][btrfs][linux]") {
  const bool in_place = GENERATE(false, true);
  const int scenario = GENERATE(0, 1, 2);
  CAPTURE(in_place, scenario);
  const TempDir directory;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    if (!enter_small_btrfs(directory.path(), in_place)) return cannot_mount;
    return fill_btrfs(scenario == 0 ? Ack::os : Ack::disk, scenario == 2);
  });
  const int status = child.wait();
  if (status == cannot_mount)
    WARN("skipped: btrfs cannot be mounted here");
  else
    CHECK(status == 0);
}

TEST_CASE("copy on write: a btrfs quota is no_space, and a trim leaves it",
          "[recovery][btrfs][linux]") {
  const std::string quota = GENERATE("13M", "33M");
  CAPTURE(quota);
  const TempDir directory;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    if (!enter_small_btrfs(directory.path(), false) ||
        !run_quietly("rm ballast && btrfs quota enable . && btrfs subvolume create limited && "
                     "btrfs qgroup limit " +
                     quota + " limited && btrfs filesystem sync ."))
      return cannot_mount;
    Log log = Log::open("limited/log").value();
    const std::string value(1000, 'x');
    for (int round = 0; round < 2; ++round) {
      const Offset begin = log.end_offset();
      Result<Offset> last = begin;
      while (last) last = append_text(log, value, {.ack = Ack::os});
      if (last.error() != Errc::no_space || !log.sync()) return 1;
      if (log.end_offset() - begin < 2000) return 2;
      if (!log.truncate_prefix(log.end_offset())) return 3;
    }
    return log.close() ? 0 : 4;
  });
  const int status = child.wait();
  if (status == cannot_mount)
    WARN("skipped: btrfs cannot be mounted here");
  else
    CHECK(status == 0);
}

}  // namespace
}  // namespace varve::test
