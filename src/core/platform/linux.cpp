// The platform layer for Linux, with glibc or musl.
#include <dirent.h>
#include <fcntl.h>
#include <link.h>
#include <linux/btrfs.h>
#include <linux/fiemap.h>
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
#include <charconv>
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

constexpr std::uint32_t ext4_type = 0xEF53;
constexpr std::uint32_t xfs_type = 0x58465342;
constexpr std::uint32_t btrfs_type = 0x9123683E;
constexpr std::uint32_t zfs_type = 0x2FC12FC1;
constexpr std::uint32_t bcachefs_type = 0xCA451A4E;
constexpr std::uint32_t tmpfs_type = 0x01021994;
constexpr std::uint32_t overlayfs_type = 0x794C7630;

// Zero if that is unknown.
std::uint32_t file_system_of(int fd) noexcept {
  struct statfs status {};
  return ::fstatfs(fd, &status) == 0 ? static_cast<std::uint32_t>(status.f_type) : 0;
}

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

using DeviceName = std::array<char, 1024>;

// The name under which /proc/fs/ext4 lists the file's device, in `buffer`, or null.
const char* device_of(int fd, DeviceName& buffer) noexcept {
  struct stat status {};
  if (::fstat(fd, &status) != 0) return nullptr;
  std::array<char, 128> path{};
  (void)std::snprintf(path.data(), path.size(), "/sys/dev/block/%u:%u", major(status.st_dev),
                      minor(status.st_dev));
  if (::readlink(path.data(), buffer.data(), buffer.size() - 1) <= 0) return nullptr;
  const char* const slash = std::strrchr(buffer.data(), '/');
  return slash != nullptr ? slash + 1 : nullptr;
}

using KernelText = std::array<char, 2048>;

// The text of a file in /proc or /sys, which a service's sandbox may hide. Nullopt: see errno.
std::optional<std::string_view> read_kernel_file(const char* folder, const char* entry,
                                                 const char* name, KernelText& buffer) noexcept {
  (void)std::snprintf(buffer.data(), buffer.size(), "%.64s/%.128s/%.32s", folder, entry, name);
  const int file = ::open(buffer.data(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  const ssize_t size = ::read(file, buffer.data(), buffer.size());
  ::close(file);
  errno = EIO;
  if (size <= 0) return std::nullopt;
  return std::string_view(buffer.data(), static_cast<std::size_t>(size));
}

std::optional<bool> test_ext4_file(const char* device, const char* name,
                                   bool (*test)(std::string_view)) noexcept {
  KernelText buffer{};
  const auto text = read_kernel_file("/proc/fs/ext4", device, name, buffer);
  return text ? std::optional(test(*text)) : std::nullopt;
}

// Zero if it is unknown.
std::uint64_t quota_figure(const std::string& quota, const char* name) noexcept {
  KernelText buffer{};
  std::uint64_t figure = 0;
  if (const auto text = read_kernel_file("/sys/fs/btrfs", quota.c_str(), name, buffer))
    (void)std::from_chars(text->data(), text->data() + text->size(), figure);
  return figure;
}

// An ext4's statistics of fast commits are all zero without that feature.
std::optional<bool> has_counted_fast_commits(const char* device) noexcept {
  const auto counted = test_ext4_file(device, "fc_info", [](std::string_view counts) {
    return counts.find_first_of("123456789") != std::string_view::npos;
  });
  if (counted || errno != ENOENT) return counted;
  // Linux before 5.10 has neither the feature nor that file, but it has the one beside it.
  return test_ext4_file(device, "options", [](std::string_view) { return false; });
}

std::optional<bool> has_counted_fast_commits(int fd) noexcept {
  DeviceName buffer{};
  const char* const device = device_of(fd, buffer);
  return device != nullptr ? has_counted_fast_commits(device) : std::nullopt;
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

// From STATX_DIOALIGN of Linux 6.1. Older headers lack its fields.
std::optional<bool> reports_direct_io([[maybe_unused]] int fd) noexcept {
#ifdef STATX_TYPE
  constexpr unsigned dio_align = 0x2000;
  constexpr std::size_t offset_align_at = 156;
  struct statx status {};
  if (::statx(fd, "", AT_EMPTY_PATH, dio_align, &status) == 0 &&
      (status.stx_mask & dio_align) != 0) {
    std::uint32_t alignment = 0;
    std::memcpy(&alignment, reinterpret_cast<const char*>(&status) + offset_align_at,
                sizeof alignment);
    return alignment != 0;
  }
#endif
  return std::nullopt;
}

// The conditions of ext4_dio_alignment(), for kernels that do not report its result. False in doubt.
bool ext4_has_direct_io(int fd) noexcept {
  constexpr std::uint32_t encrypted = 0x800;
  constexpr std::uint32_t journal_data = 0x4000;
  constexpr std::uint32_t verity = 0x100000;
  constexpr std::uint32_t inline_data = 0x10000000;
  std::array<std::uint32_t, 2> flags{};  // FS_IOC_GETFLAGS names a long, and stores an int
  if (::syscall(SYS_ioctl, fd, _IOR('f', 1, long), flags.data()) != 0 ||
      (flags[0] & (encrypted | journal_data | verity | inline_data)) != 0)
    return false;
  DeviceName buffer{};
  const char* const device = device_of(fd, buffer);
  return device != nullptr && test_ext4_file(device, "options", [](std::string_view options) {
                                return options.find("data=journal") == std::string_view::npos;
                              }).value_or(false);
}

// Calls `visit(begin, end, flags)` for the file's extents, in order and cut to the range, until it
// fails. `how` has the flags of FS_IOC_FIEMAP.
template <class Visit>
int visit_extents(int fd, off_t begin, off_t end, std::uint32_t how, const Visit& visit) noexcept {
  constexpr std::uint32_t extents_max = 32;
  struct Request {  // `fiemap`, whose array has no size
    std::uint64_t begin = 0;
    std::uint64_t size = 0;
    std::uint32_t flags = 0;
    std::uint32_t found = 0;
    std::uint32_t capacity = extents_max;
    std::uint32_t reserved = 0;
    std::array<fiemap_extent, extents_max> extents{};
  };
  while (begin < end) {
    Request request{static_cast<std::uint64_t>(begin), static_cast<std::uint64_t>(end - begin),
                    how};
    if (::syscall(SYS_ioctl, fd, _IOWR('f', 11, fiemap), &request) != 0) return -1;
    for (const fiemap_extent& one : std::span(request.extents).first(request.found)) {
      const off_t first = std::max(begin, static_cast<off_t>(one.fe_logical));
      begin = std::min(end, static_cast<off_t>(one.fe_logical + one.fe_length));
      if (first < begin && visit(first, begin, one.fe_flags) != 0) return -1;
    }
    if (request.found < extents_max) break;
  }
  return 0;
}

// Whether the file system or a sandbox has refused FS_IOC_FIEMAP.
bool lists_no_extents() noexcept {
  return errno == EOPNOTSUPP || errno == ENOTTY || errno == ENOSYS || errno == EPERM ||
         errno == EACCES;
}

// XFS wants free space for the whole range of a call, also where the file has its blocks. And after
// `cp`, a file shares its blocks with the copy, and needs new ones to overwrite them.
int allocate_missing(int fd, off_t size) noexcept {
  const auto take = [fd](off_t begin, off_t end, bool may_be_shared) {
    constexpr int unshare_range = 0x40;  // FALLOC_FL_UNSHARE_RANGE
    if (begin >= end) return 0;
    if (may_be_shared && ::fallocate(fd, unshare_range, begin, end - begin) == 0) return 0;
    if (may_be_shared && errno != EOPNOTSUPP) return -1;
    return ::fallocate(fd, 0, begin, end - begin);
  };
  off_t done = 0;
  const auto take_until = [&](off_t begin, off_t end, std::uint32_t flags) {
    if (take(done, begin, false) != 0) return -1;
    if ((flags & FIEMAP_EXTENT_SHARED) != 0 && take(begin, end, true) != 0) return -1;
    done = end;
    return 0;
  };
  // XFS may take back the blocks beyond the file's end.
  const off_t before = ::lseek(fd, 0, SEEK_END);
  if (before < 0) return -1;
  if (visit_extents(fd, 0, std::min(before, size), 0, take_until) == 0)
    return take(done, size, false);
  return lists_no_extents() ? take(done, size, true) : -1;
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

int allocate(int fd, off_t size) noexcept {
  if (const std::uint32_t type = file_system_of(fd); type == xfs_type || type == overlayfs_type)
    return allocate_missing(fd, size);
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
  // On others, such as overlayfs, a mapping does not count once its descriptor is closed.
  if (const std::uint32_t type = file_system_of(fd);
      type != ext4_type && type != xfs_type && type != btrfs_type && type != tmpfs_type) {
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

// tmpfs and copy-on-write file systems gain nothing from overwriting.
bool can_detach_pages(int fd) noexcept {
  const std::uint32_t type = file_system_of(fd);
  return (type == ext4_type || type == xfs_type) && has_direct_io(fd);
}

// fadvise skips the pages that a socket or pipe holds, and systemd's filter forbids mincore, which
// would find them. A direct write detaches all pages of its range before it reads its buffer, so one
// from unreadable memory does only that. Valgrind accepts memory that was readable once.
int detach_pages(int fd, off_t size) noexcept {
  constexpr off_t buffer_bytes = 4 << 20;
  const int flags = ::fcntl(fd, F_GETFL);
  if (flags < 0) return -1;
  void* const buffer = ::mmap(nullptr, buffer_bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (buffer == MAP_FAILED) return -1;
  int error = 0;
  if (::mprotect(buffer, buffer_bytes, PROT_NONE) != 0 ||
      ::fcntl(fd, F_SETFL, flags | O_DIRECT) != 0)
    error = errno;
  for (off_t at = 0; at < size && error == 0;) {
    std::array<iovec, 256> pieces{};
    const off_t begin = at;
    std::size_t count = 0;
    for (; at < size && count < pieces.size(); at += buffer_bytes)
      pieces[count++] = {buffer, static_cast<std::size_t>(std::min(buffer_bytes, size - at))};
    if (::pwritev(fd, pieces.data(), static_cast<int>(count), begin) < 0 && errno != EFAULT &&
        errno != ENOSPC)
      error = errno;
  }
  if (::fcntl(fd, F_SETFL, flags) != 0) error = errno;
  ::munmap(buffer, buffer_bytes);
  errno = error;
  return error == 0 ? 0 : -1;
}

// tmpfs has no cache apart from its medium. ZFS accepted the flag long before it obeyed it.
bool has_direct_io(int fd) noexcept {
  if (const std::optional<bool> reported = reports_direct_io(fd)) return *reported;
  const std::uint32_t type = file_system_of(fd);
  return type == ext4_type ? ext4_has_direct_io(fd) : type != zfs_type;
}

// Some kernels take such a block for one without a place on the disk. They fail every read of it with
// EIO until it is written again. A bad sector has a place.
ssize_t read_file(int fd, std::span<std::byte> out, off_t position) noexcept {
  const ssize_t got = ::pread(fd, out.data(), out.size(), position);
  if (got >= 0 || errno != EIO) return got;
  const off_t end = std::min(position + static_cast<off_t>(out.size()), ::lseek(fd, 0, SEEK_END));
  off_t first = end;
  (void)visit_extents(fd, position, end, 0, [&](off_t begin, off_t /*end*/, std::uint32_t flags) {
    if ((flags & FIEMAP_EXTENT_UNKNOWN) != 0) first = std::min(first, begin);
    return 0;
  });
  errno = EIO;
  if (first >= end) return -1;
  if (first > position)
    return ::pread(fd, out.data(), static_cast<std::size_t>(first - position), position);
  // The next page may be in the cache, and await its first write-back.
  const off_t blank = std::min(end, (position / 4096 + 1) * 4096) - position;
  std::fill_n(out.data(), blank, std::byte{0});
  return blank;
}

int blank_unwritten(int fd, std::span<std::byte> bytes, off_t position) noexcept {
  const auto blank = [&](off_t begin, off_t end, std::uint32_t flags) {
    if ((flags & (FIEMAP_EXTENT_UNWRITTEN | FIEMAP_EXTENT_UNKNOWN)) != 0)
      std::fill_n(bytes.data() + (begin - position), end - begin, std::byte{0});
    return 0;
  };
  const off_t end = position + static_cast<off_t>(bytes.size());
  return visit_extents(fd, position, end, FIEMAP_FLAG_SYNC, blank) == 0 || lists_no_extents() ? 0
                                                                                              : -1;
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
  const std::uint32_t type = file_system_of(fd);
  return type == btrfs_type || type == zfs_type || type == bcachefs_type;
}

bool is_on_network(int fd) noexcept {
  // NFS, three kinds of SMB, Ceph, 9p, two of AFS, and Lustre.
  constexpr std::array<std::uint32_t, 9> types{0x6969,     0x517B,     0xFE534D42,
                                               0xFF534D42, 0x00C36400, 0x01021997,
                                               0x5346414F, 0x6B414653, 0x0BD00BD0};
  return std::ranges::count(types, file_system_of(fd)) != 0;
}

bool lacks_journal(int fd) noexcept {
  DeviceName name{};
  const char* const device = file_system_of(fd) == ext4_type ? device_of(fd, name) : nullptr;
  KernelText buffer{};
  return device != nullptr &&
         read_kernel_file("/sys/fs/ext4", device, "journal_task", buffer) == "<none>\n";
}

// The group of the file's subvolume, as its folder in /sys/fs/btrfs, since Linux 5.9.
std::string quota_of(int fd) {
  btrfs_ioctl_fs_info_args volume{};
  btrfs_ioctl_ino_lookup_args subvolume{};
  subvolume.objectid = 256;  // its root, which needs no privilege
  if (file_system_of(fd) != btrfs_type ||
      ::syscall(SYS_ioctl, fd, BTRFS_IOC_FS_INFO, &volume) != 0 ||
      ::syscall(SYS_ioctl, fd, BTRFS_IOC_INO_LOOKUP, &subvolume) != 0)
    return {};
  std::string quota;
  for (const std::uint8_t byte : volume.fsid) {
    if (const std::size_t at = quota.size(); at == 8 || at == 13 || at == 18 || at == 23)
      quota += '-';
    constexpr std::string_view digits = "0123456789abcdef";
    quota += {digits[byte >> 4U], digits[byte & 15U]};
  }
  quota += "/qgroups/0_" + std::to_string(subvolume.treeid);
  KernelText buffer{};
  return read_kernel_file("/sys/fs/btrfs", quota.c_str(), "limit_flags", buffer) ? quota : "";
}

std::uint64_t room_in_quota(const std::string& quota) noexcept {
  std::uint64_t room = UINT64_MAX;
  for (const auto& [limit_name, used_name] :
       {std::pair("max_referenced", "referenced"), std::pair("max_exclusive", "exclusive")}) {
    const std::uint64_t limit = quota_figure(quota, limit_name);
    if (limit == 0) continue;
    std::uint64_t used = 0;
    for (const char* name : {"rsv_data", "rsv_meta_pertrans", "rsv_meta_prealloc", used_name})
      used += quota_figure(quota, name);
    room = std::min(room, limit - std::min(limit, used));
  }
  return room;
}

bool has_small_directories(int fd) noexcept { return file_system_of(fd) == xfs_type; }

std::optional<bool> has_fast_commit(int fd) noexcept {
  const std::uint32_t type = file_system_of(fd);
  if (type == 0) return std::nullopt;
  if (type == overlayfs_type) return any_ext4_has_fast_commits();
  if (type != ext4_type) return false;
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

// dladdr() is slower, and finds nothing in a static program.
bool holds_constants(const void* address) noexcept {
  const auto has = [](dl_phdr_info* image, std::size_t /*size*/, void* sought) {
    const std::uintptr_t within = reinterpret_cast<std::uintptr_t>(sought) - image->dlpi_addr;
    for (const auto& segment : std::span(image->dlpi_phdr, image->dlpi_phnum))
      if (segment.p_type == PT_LOAD && within - segment.p_vaddr < segment.p_memsz)
        return (segment.p_flags & PF_W) == 0 ? 1 : -1;
    return 0;
  };
  return ::dl_iterate_phdr(has, const_cast<void*>(address)) > 0;
}

BusError bus_error(const siginfo_t& info) noexcept {
  if (info.si_code == BUS_ADRERR || info.si_code == BUS_OBJERR || info.si_code == BUS_MCEERR_AR)
    return BusError::bad_page;
  return info.si_code == BUS_ADRALN ? BusError::misaligned : BusError::sent;
}

}  // namespace varve::inline v0::detail::platform
