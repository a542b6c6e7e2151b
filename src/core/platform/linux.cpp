// The platform layer for Linux, with glibc or musl.
#include <dirent.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <span>
#include <string_view>
#include <thread>

#include "platform/platform.hpp"

namespace varve::inline v0::detail::platform {
namespace {

static_assert(sizeof(std::atomic<std::uint32_t>) == sizeof(std::uint32_t));

constexpr int ext4_type = 0xEF53;
constexpr int xfs_type = 0x58465342;

long futex(const void* word, int operation, std::uint32_t value, const timespec* time) noexcept {
  return ::syscall(SYS_futex, word, operation, value, time, nullptr, FUTEX_BITSET_MATCH_ANY);
}

timespec to_timespec(std::chrono::nanoseconds time) noexcept {
  const auto count = std::max(time, std::chrono::nanoseconds::zero()).count();
  timespec result{};
  result.tv_sec = static_cast<time_t>(count / 1'000'000'000);
  result.tv_nsec = static_cast<long>(count % 1'000'000'000);
  return result;
}

// musl's sched_getscheduler() always fails.
int scheduling_policy(pid_t thread) noexcept {
  return static_cast<int>(::syscall(SYS_sched_getscheduler, thread)) & ~SCHED_RESET_ON_FORK;
}

bool is_ordinary_policy(int policy) noexcept {
  return policy == SCHED_OTHER || policy == SCHED_BATCH || policy == SCHED_IDLE;
}

using Cores = std::array<cpu_set_t, 8>;  // for the 8,192 that Linux supports

// A main thread with fewer cores than the caller, or with a real-time policy, is itself a special
// worker. Background work must not compete with it.
void give_main_thread_cores(pthread_t thread) noexcept {
  Cores inherited{};
  Cores wanted{};
  constexpr std::size_t size = sizeof(Cores);
  if (::sched_getaffinity(0, size, inherited.data()) != 0 ||
      ::sched_getaffinity(::getpid(), size, wanted.data()) != 0 ||
      CPU_EQUAL_S(size, inherited.data(), wanted.data()) ||
      CPU_COUNT_S(size, wanted.data()) < CPU_COUNT_S(size, inherited.data()) ||
      !is_ordinary_policy(scheduling_policy(::getpid())))
    return;
  (void)::pthread_setaffinity_np(thread, size, wanted.data());
}

int nice_value(pid_t thread) noexcept {
  return ::getpriority(PRIO_PROCESS, static_cast<id_t>(thread));
}

void give_main_thread_policy(pthread_t thread) noexcept {
  const int wanted = scheduling_policy(::getpid());
  const sched_param no_priority{};
  if (is_ordinary_policy(wanted) && wanted != scheduling_policy(0))
    (void)::pthread_setschedparam(thread, wanted, &no_priority);
}

// From the superblock, through EXT4_IOC_GET_TUNE_SB_PARAM of Linux 6.18.
std::optional<bool> has_fast_commit_feature(int fd) noexcept {
  using Parameters = std::array<std::uint32_t, 58>;
  constexpr std::size_t compatible_features = 16;
  constexpr std::uint32_t fast_commit = 0x400;
  Parameters parameters{};
  // The type of the request differs between the ioctl() of glibc and that of musl.
  if (::syscall(SYS_ioctl, fd, _IOR('f', 45, Parameters), &parameters) != 0) return std::nullopt;
  return (parameters[compatible_features] & fast_commit) != 0;
}

// An ext4's statistics of fast commits are all zero without that feature. A service's sandbox may
// hide them.
std::optional<bool> has_counted_fast_commits(const char* device) noexcept {
  std::array<char, 128> path{};
  (void)std::snprintf(path.data(), path.size(), "/proc/fs/ext4/%.64s/fc_info", device);
  const int file = ::open(path.data(), O_RDONLY | O_CLOEXEC);
  if (file < 0) {
    if (errno != ENOENT) return std::nullopt;
    // Linux before 5.10 has neither the feature nor that file, but it has the one beside it.
    (void)std::snprintf(path.data(), path.size(), "/proc/fs/ext4/%.64s/options", device);
    struct stat status {};
    return ::stat(path.data(), &status) == 0 ? std::optional(false) : std::nullopt;
  }
  std::array<char, 1024> text{};
  const ssize_t size = ::read(file, text.data(), text.size());
  ::close(file);
  if (size <= 0) return std::nullopt;
  const std::string_view counts(text.data(), static_cast<std::size_t>(size));
  return counts.find_first_of("123456789") != std::string_view::npos;
}

std::optional<bool> has_counted_fast_commits(int fd) noexcept {
  struct stat status {};
  if (::fstat(fd, &status) != 0) return std::nullopt;
  std::array<char, 128> path{};
  std::array<char, 1024> target{};
  (void)std::snprintf(path.data(), path.size(), "/sys/dev/block/%u:%u", major(status.st_dev),
                      minor(status.st_dev));
  if (::readlink(path.data(), target.data(), target.size() - 1) <= 0) return std::nullopt;
  const char* const device = std::strrchr(target.data(), '/');
  return device != nullptr ? has_counted_fast_commits(device + 1) : std::nullopt;
}

// For overlayfs, which does not reveal the file system below it.
std::optional<bool> any_ext4_has_fast_commits() noexcept {
  dirent** devices = nullptr;
  const int count = ::scandir("/proc/fs/ext4", &devices, nullptr, nullptr);
  if (count < 0) {
    struct stat status {};
    const bool has_no_ext4 = errno == ENOENT && ::stat("/proc/fs/nfsd", &status) == 0;
    return has_no_ext4 ? std::optional(false) : std::nullopt;  // Linux always makes that directory
  }
  std::optional<bool> found = false;
  for (dirent* const one : std::span(devices, static_cast<std::size_t>(count))) {
    if (found == false && one->d_name[0] != '.') found = has_counted_fast_commits(&one->d_name[0]);
    std::free(one);
  }
  std::free(static_cast<void*>(devices));
  return found;
}

}  // namespace

const clockid_t fast_wall_clock = CLOCK_REALTIME_COARSE;
const clockid_t uptime_clock = CLOCK_BOOTTIME;
const int direct_io_flag = O_DIRECT;

std::optional<std::uint64_t> entropy() noexcept {
  std::uint64_t bits = 0;
  if (::getrandom(&bits, sizeof bits, 0) != static_cast<ssize_t>(sizeof bits)) return std::nullopt;
  return bits;
}

void name_thread(pthread_t thread, const char* name) noexcept {
  ::pthread_setname_np(thread, name);
}

void give_process_cores_and_policy(pthread_t thread) noexcept {
  give_main_thread_cores(thread);
  give_main_thread_policy(thread);
}

// On Linux both belong to a thread, and the id of the process is that of its main thread.
void take_process_priorities() noexcept {
  const pid_t main_thread = ::getpid();
  if (const int wanted = nice_value(main_thread); wanted != nice_value(0))
    (void)::setpriority(PRIO_PROCESS, 0, wanted);
  constexpr int one_thread = 1;  // IOPRIO_WHO_PROCESS
  const long io_priority = ::syscall(SYS_ioprio_get, one_thread, main_thread);
  if (io_priority >= 0 && io_priority != ::syscall(SYS_ioprio_get, one_thread, 0))
    (void)::syscall(SYS_ioprio_set, one_thread, 0, io_priority);
}

bool is_below_process_priority() noexcept {
  const pid_t main_thread = ::getpid();
  return nice_value(0) > nice_value(main_thread) ||
         (scheduling_policy(0) == SCHED_IDLE && scheduling_policy(main_thread) != SCHED_IDLE);
}

bool has_process_scheduling() noexcept {
  const pid_t main_thread = ::getpid();
  Cores own{};
  Cores wanted{};
  (void)::sched_getaffinity(0, sizeof(Cores), own.data());
  (void)::sched_getaffinity(main_thread, sizeof(Cores), wanted.data());
  return CPU_EQUAL_S(sizeof(Cores), own.data(), wanted.data()) &&
         nice_value(0) == nice_value(main_thread) &&
         scheduling_policy(0) == scheduling_policy(main_thread);
}

bool wait(const std::atomic<std::uint32_t>& word, std::uint32_t value,
          const Deadline& deadline) noexcept {
  // FUTEX_WAIT_BITSET takes an absolute time of CLOCK_MONOTONIC, which is steady_clock.
  const timespec until = deadline ? to_timespec(deadline->time_since_epoch()) : timespec{};
  return futex(&word, FUTEX_WAIT_BITSET_PRIVATE, value, deadline ? &until : nullptr) == 0 ||
         errno != ETIMEDOUT;
}

void wake(const std::atomic<std::uint32_t>& word, int threads_max) noexcept {
  futex(&word, FUTEX_WAKE_BITSET_PRIVATE, static_cast<std::uint32_t>(threads_max), nullptr);
}

void wait_shared(const std::byte* word, std::uint32_t value,
                 std::chrono::microseconds longest) noexcept {
  const timespec timeout = to_timespec(longest);
  if (futex(word, FUTEX_WAIT, value, &timeout) == 0) return;
  // The call fails at once if the file was truncated. The caller must not spin then.
  if (errno != EAGAIN && errno != EINTR && errno != ETIMEDOUT) std::this_thread::sleep_for(longest);
}

bool wake_shared(const std::byte* word) noexcept {
  return futex(word, FUTEX_WAKE, INT_MAX, nullptr) > 0;
}

int open_notifier(int& reader, int& writer) noexcept {
  reader = writer = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  return reader < 0 ? -1 : 0;
}

int sync_data(int fd) noexcept { return ::fdatasync(fd); }
int sync_directory(int fd) noexcept { return ::fsync(fd); }
int sync_file_system(int fd) noexcept { return ::syncfs(fd); }

int file_type(int fd) noexcept {
#ifdef STATX_TYPE
  struct statx some {};
  if (::statx(fd, "", AT_EMPTY_PATH, STATX_TYPE, &some) == 0) return some.stx_mode & S_IFMT;
#endif
  struct stat status {};
  return ::fstat(fd, &status) == 0 ? static_cast<int>(status.st_mode & S_IFMT) : -1;
}

bool is_name_of([[maybe_unused]] const struct stat& file, [[maybe_unused]] int directory,
                [[maybe_unused]] const char* name) noexcept {
#ifdef STATX_INO
  struct statx named {};
  return ::statx(directory, name, AT_SYMLINK_NOFOLLOW, STATX_INO, &named) == 0 &&
         (named.stx_mask & STATX_INO) != 0 && named.stx_ino == file.st_ino &&
         makedev(named.stx_dev_major, named.stx_dev_minor) == file.st_dev;
#else
  return false;
#endif
}

// After `cp`, a file on XFS shares its blocks with the copy, and needs new ones to overwrite them.
int allocate(int fd, off_t size) noexcept {
  constexpr int unshare_range = 0x40;  // FALLOC_FL_UNSHARE_RANGE
  if (struct statfs status{}; ::fstatfs(fd, &status) == 0 && status.f_type == xfs_type) {
    if (::fallocate(fd, unshare_range, 0, size) == 0) return 0;
    if (errno != EOPNOTSUPP) return -1;
  }
  // fallocate changes the file's times even if it has all blocks. So small a file has only data blocks.
  if (struct stat file{}; size <= 16384 && ::fstat(fd, &file) == 0 && file.st_size == size &&
                          file.st_blocks * 512 >= size)
    return 0;
  return ::fallocate(fd, 0, 0, size);
}

int punch_hole(int fd, off_t begin, off_t size) noexcept {
  return ::fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, begin, size);
}

int take_lease(int fd) noexcept {
  // On others, such as overlayfs, a mapping does not count once its descriptor is closed. And tmpfs
  // and copy-on-write file systems gain nothing from overwriting.
  struct statfs status {};
  if (::fstatfs(fd, &status) != 0) return -1;
  if (status.f_type != ext4_type && status.f_type != xfs_type) {
    errno = EOPNOTSUPP;
    return -1;
  }

  // An open(2) signals the lease's owner, and a new lease always gets one. Until it is removed, that
  // is this thread, with a signal that is blocked here and harmless by default.
  sigset_t urgent;
  sigset_t before;
  ::sigemptyset(&urgent);
  ::sigaddset(&urgent, SIGURG);
  const f_owner_ex owner{F_OWNER_TID, static_cast<pid_t>(::syscall(SYS_gettid))};
  if (::fcntl(fd, F_SETSIG, SIGURG) != 0 || ::fcntl(fd, F_SETOWN_EX, &owner) != 0) return -1;
  ::pthread_sigmask(SIG_BLOCK, &urgent, &before);
  int error = ::fcntl(fd, F_SETLEASE, F_WRLCK) == 0 ? 0 : errno;
  (void)::fcntl(fd, F_SETOWN, 0);
  if (error == 0 && ::fcntl(fd, F_GETLEASE) != F_WRLCK) {
    const timespec no_wait{};
    (void)::sigtimedwait(&urgent, nullptr, &no_wait);
    release_lease(fd);
    error = EAGAIN;
  }
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  errno = error;
  return error == 0 ? 0 : -1;
}

void release_lease(int fd) noexcept { (void)::fcntl(fd, F_SETLEASE, F_UNLCK); }

// fadvise skips the pages that a socket or pipe holds, and systemd's filter forbids mincore, which
// would find them. A direct write detaches all pages of its range before it reads its buffer, so one
// without a buffer does only that.
int detach_pages(int fd, off_t size) noexcept {
  constexpr off_t step = 1 << 30;
  const int flags = ::fcntl(fd, F_GETFL);
  if (flags < 0 || ::fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) return -1;
  int error = 0;
  for (off_t at = 0; at < size && error == 0; at += step) {
    const iovec nothing{nullptr, static_cast<std::size_t>(std::min(step, size - at))};
    if (::pwritev(fd, &nothing, 1, at) < 0 && errno != EFAULT && errno != ENOSPC) error = errno;
  }
  if (::fcntl(fd, F_SETFL, flags) != 0) return -1;
  errno = error;
  return error == 0 ? 0 : -1;
}

int write_back(int fd, off_t begin, off_t size) noexcept {
  return ::sync_file_range(
      fd, begin, size,
      SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

int drop_cache(int fd, off_t begin, off_t size) noexcept {
  const int error = ::posix_fadvise(fd, begin, size, POSIX_FADV_DONTNEED);
  if (error == 0) return 0;
  errno = error;
  return -1;
}

#ifdef RWF_NOWAIT
ssize_t read_cached(int fd, std::span<std::byte> out, off_t position) noexcept {
  const iovec piece{out.data(), out.size()};
  return ::preadv2(fd, &piece, 1, position, RWF_NOWAIT);
}
#else  // older versions of musl
ssize_t read_cached(int /*fd*/, std::span<std::byte> /*out*/, off_t /*position*/) noexcept {
  return 0;
}
#endif

bool is_copy_on_write(int fd) noexcept {
  constexpr std::uint32_t btrfs = 0x9123683E;
  constexpr std::uint32_t zfs = 0x2FC12FC1;
  constexpr std::uint32_t bcachefs = 0xCA451A4E;
  struct statfs status {};
  if (::fstatfs(fd, &status) != 0) return false;
  const auto type = static_cast<std::uint32_t>(status.f_type);
  return type == btrfs || type == zfs || type == bcachefs;
}

std::optional<bool> has_fast_commit(int fd) noexcept {
  constexpr std::uint32_t overlayfs = 0x794C7630;
  struct statfs status {};
  if (::fstatfs(fd, &status) != 0) return std::nullopt;
  if (static_cast<std::uint32_t>(status.f_type) == overlayfs) return any_ext4_has_fast_commits();
  if (status.f_type != ext4_type) return false;
  const std::optional<bool> feature = has_fast_commit_feature(fd);
  return feature ? feature : has_counted_fast_commits(fd);
}

std::chrono::nanoseconds change_time(const struct stat& status) noexcept {
  return std::chrono::seconds(status.st_ctim.tv_sec) +
         std::chrono::nanoseconds(status.st_ctim.tv_nsec);
}

std::optional<std::chrono::nanoseconds> creation_time([[maybe_unused]] int directory,
                                                      [[maybe_unused]] const char* name) noexcept {
#ifdef STATX_BTIME
  struct statx file {};
  if (::statx(directory, name, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &file) == 0 &&
      (file.stx_mask & STATX_BTIME) != 0 && file.stx_btime.tv_sec != 0)
    return std::chrono::seconds(file.stx_btime.tv_sec) +
           std::chrono::nanoseconds(file.stx_btime.tv_nsec);
#endif
  return std::nullopt;
}

void replace_descriptor(int from, int to) noexcept { (void)::dup3(from, to, O_CLOEXEC); }

void* map_to_keep_locks(int fd) noexcept {
  void* const page = ::mmap(nullptr, 1, PROT_NONE, MAP_SHARED, fd, 0);
  if (page == MAP_FAILED) return nullptr;
  (void)::madvise(page, 1, MADV_DONTFORK);
  return page;
}

int populate(std::byte* begin, std::size_t size, bool writable) noexcept {
  // MADV_POPULATE_* of Linux 5.14, which older headers lack.
  constexpr int populate_read = 22;
  constexpr int populate_write = 23;
  return ::madvise(begin, size, writable ? populate_write : populate_read);
}

void prefer_large_pages(std::byte* begin, std::size_t size) noexcept {
  (void)::madvise(begin, size, MADV_HUGEPAGE);
}

int exclude_from_fork(std::byte* begin, std::size_t size) noexcept {
  return ::madvise(begin, size, MADV_DONTFORK);
}

int zero_pages(std::byte* begin, std::size_t size) noexcept {
  return ::madvise(begin, size, MADV_DONTNEED);
}

BusError bus_error(const siginfo_t& info) noexcept {
  if (info.si_code == BUS_ADRERR || info.si_code == BUS_OBJERR || info.si_code == BUS_MCEERR_AR)
    return BusError::bad_page;
  return info.si_code == BUS_ADRALN ? BusError::misaligned : BusError::sent;
}

}  // namespace varve::inline v0::detail::platform
