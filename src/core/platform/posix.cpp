// The platform layer for macOS. It keeps to POSIX where it can, so that tests on Linux cover it.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/mount.h>
#include <sys/random.h>
#endif

#include <array>
#include <cerrno>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string_view>
#include <thread>

#include "platform/platform.hpp"

namespace varve::inline v0::detail::platform {
namespace {

// A thread inside wait(), on whose stack this lives.
struct Sleeper {
  const void* word = nullptr;  // null once woken
  Sleeper* next = nullptr;
  std::condition_variable woken{};
};

struct Sleepers {
  // The pointer to `sleeper` in the list, or the end of the list for null.
  Sleeper*& link_to(const Sleeper* sleeper) noexcept {
    Sleeper** link = &first;
    while (*link != sleeper) link = &(*link)->next;
    return *link;
  }

  std::mutex mutex;
  Sleeper* first = nullptr;
};

Sleepers& sleepers() noexcept {
  static constinit Sleepers all;
  // A child has none of the threads that are listed or that hold the mutex.
  [[maybe_unused]] static const int registered =
      ::pthread_atfork(nullptr, nullptr, [] { std::construct_at(&all); });
  return all;
}

int fail_with(int error) noexcept {
  errno = error;
  return -1;
}

int full_sync(int fd) noexcept {
#ifdef F_FULLFSYNC
  // On macOS, fsync leaves data in the drive's cache. It is the fallback only for file systems that
  // lack the stronger call: after an I/O error, its success would prove nothing.
  if (::fcntl(fd, F_FULLFSYNC) != -1) return 0;
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return -1;
#endif
  return ::fsync(fd);
}

// fsync need not see stores into mappings. All mappings of a file share its pages, so a new one
// reaches them, also after the writer's is gone.
int sync_mapped_pages(int fd) noexcept {
  struct stat status {};
  if (::fstat(fd, &status) != 0) return -1;
  const auto size = static_cast<std::size_t>(status.st_size);
  if (size == 0) return 0;
  void* const pages = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
  if (pages == MAP_FAILED) return -1;
  const int error = ::msync(pages, size, MS_SYNC) == 0 ? 0 : errno;
  ::munmap(pages, size);
  return error == 0 ? 0 : fail_with(error);
}

}  // namespace

const clockid_t fast_wall_clock = CLOCK_REALTIME;
const clockid_t uptime_clock = CLOCK_MONOTONIC;
const int direct_io_flag = 0;

std::optional<std::uint64_t> entropy() noexcept {
  std::uint64_t bits = 0;
  if (::getentropy(&bits, sizeof bits) != 0) return std::nullopt;
  return bits;
}

void name_thread([[maybe_unused]] pthread_t thread, [[maybe_unused]] const char* name) noexcept {
#ifdef __linux__  // macOS cannot name another thread
  ::pthread_setname_np(thread, name);
#endif
}

// On macOS, threads cannot be pinned, and the nice value belongs to the process.
void give_process_cores_and_policy(pthread_t /*thread*/) noexcept {}
void take_process_priorities() noexcept {}
bool is_below_process_priority() noexcept { return false; }
bool has_process_scheduling() noexcept { return true; }

bool wait(const std::atomic<std::uint32_t>& word, std::uint32_t value,
          const Deadline& deadline) noexcept {
  Sleepers& all = sleepers();
  Sleeper self{.word = &word};
  std::unique_lock lock(all.mutex);
  if (word.load() != value) return true;
  all.link_to(nullptr) = &self;
  const auto is_woken = [&self] { return self.word == nullptr; };
  if (deadline)
    self.woken.wait_until(lock, *deadline, is_woken);
  else
    self.woken.wait(lock, is_woken);
  all.link_to(&self) = self.next;
  return is_woken();
}

void wake(const std::atomic<std::uint32_t>& word, int threads_max) noexcept {
  Sleepers& all = sleepers();
  const std::lock_guard lock(all.mutex);
  for (Sleeper* one = all.first; one != nullptr && threads_max > 0; one = one->next) {
    if (one->word != &word) continue;
    one->word = nullptr;
    one->woken.notify_one();
    --threads_max;
  }
}

// POSIX cannot wait on read-only shared memory, so readers poll.
void wait_shared(const std::byte* /*word*/, std::uint32_t /*value*/,
                 std::chrono::microseconds longest) noexcept {
  std::this_thread::sleep_for(longest);
}

bool wake_shared(const std::byte* /*word*/) noexcept { return false; }

int open_notifier(int& reader, int& writer) noexcept {
  std::array<int, 2> ends{};
  if (::pipe(ends.data()) != 0) return -1;
  for (const int end : ends) {
    (void)::fcntl(end, F_SETFD, FD_CLOEXEC);
    (void)::fcntl(end, F_SETFL, O_NONBLOCK);
  }
  reader = ends[0];
  writer = ends[1];
  return 0;
}

int sync_data(int fd) noexcept { return sync_mapped_pages(fd) == 0 ? full_sync(fd) : -1; }
int sync_directory(int fd) noexcept { return full_sync(fd); }

// sync(2) may return before the data is written.
int sync_file_system(int /*fd*/) noexcept { return fail_with(ENOSYS); }

// macOS has no posix_fallocate. The caller writes zeros instead.
int file_type(int fd) noexcept {
  struct stat status {};
  return ::fstat(fd, &status) == 0 ? static_cast<int>(status.st_mode & S_IFMT) : -1;
}

bool is_name_of(const struct stat& file, int directory, const char* name) noexcept {
  struct stat named {};
  return ::fstatat(directory, name, &named, AT_SYMLINK_NOFOLLOW) == 0 &&
         named.st_ino == file.st_ino && named.st_dev == file.st_dev;
}

int allocate(int /*fd*/, off_t /*size*/) noexcept { return fail_with(ENOSYS); }

int punch_hole(int /*fd*/, off_t /*begin*/, off_t /*size*/) noexcept {
  errno = EOPNOTSUPP;
  return -1;
}

int take_lease(int /*fd*/) noexcept {
  errno = EOPNOTSUPP;
  return -1;
}
void release_lease(int /*fd*/) noexcept {}
bool can_detach_pages(int /*fd*/) noexcept { return false; }
int detach_pages(int /*fd*/, off_t /*size*/) noexcept { return fail_with(EOPNOTSUPP); }

bool has_direct_io(int /*fd*/) noexcept { return false; }
ssize_t read_file(int fd, std::span<std::byte> out, off_t position) noexcept {
  return ::pread(fd, out.data(), out.size(), position);
}
int blank_unwritten(int /*fd*/, std::span<std::byte> /*bytes*/, off_t /*position*/) noexcept {
  return 0;
}

int write_back(int /*fd*/, off_t /*begin*/, off_t /*size*/) noexcept { return 0; }
int drop_cache(int /*fd*/, off_t /*begin*/, off_t /*size*/) noexcept { return 0; }

ssize_t read_cached(int /*fd*/, std::span<std::byte> /*out*/, off_t /*position*/) noexcept {
  return 0;
}

bool is_on_network([[maybe_unused]] int fd) noexcept {
#ifdef __APPLE__
  struct statfs status {};
  return ::fstatfs(fd, &status) == 0 && (status.f_flags & MNT_LOCAL) == 0;
#else
  return false;
#endif
}

bool lacks_journal(int /*fd*/) noexcept { return false; }
std::string quota_of(int /*fd*/) { return {}; }
std::uint64_t room_in_quota(const std::string& /*quota*/) noexcept { return UINT64_MAX; }
bool has_small_directories(int /*fd*/) noexcept { return false; }
std::optional<bool> has_fast_commit(int /*fd*/) noexcept { return false; }

bool is_copy_on_write([[maybe_unused]] int fd) noexcept {
#ifdef __APPLE__
  struct statfs status {};
  return ::fstatfs(fd, &status) == 0 && std::string_view(status.f_fstypename) == "apfs";
#else
  return false;
#endif
}

std::chrono::nanoseconds change_time(const struct stat& status) noexcept {
  return std::chrono::seconds(status.st_ctime);
}

std::optional<std::chrono::nanoseconds> creation_time(int /*directory*/,
                                                      const char* /*name*/) noexcept {
  return std::nullopt;
}

void replace_descriptor(int from, int to) noexcept {
  if (::dup2(from, to) >= 0) (void)::fcntl(to, F_SETFD, FD_CLOEXEC);
}

void* map_to_keep_locks(int /*fd*/) noexcept { return nullptr; }

int populate(std::byte* /*begin*/, std::size_t /*size*/, bool /*writable*/) noexcept {
  return fail_with(EINVAL);
}

void prefer_large_pages(std::byte* /*begin*/, std::size_t /*size*/) noexcept {}

int exclude_from_fork(std::byte* /*begin*/, std::size_t /*size*/) noexcept { return 0; }

// Outside Linux, MADV_DONTNEED keeps the contents.
int zero_pages(std::byte* begin, std::size_t size) noexcept {
  constexpr int flags = MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS;
  return ::mmap(begin, size, PROT_READ | PROT_WRITE, flags, -1, 0) == MAP_FAILED ? -1 : 0;
}

bool holds_constants(const void* address) noexcept {
  Dl_info image{};
  return ::dladdr(address, &image) != 0;
}

// macOS on ARM reports a bad page as BUS_ADRALN.
BusError bus_error(const siginfo_t& info) noexcept {
  const bool is_fault =
      info.si_code == BUS_ADRERR || info.si_code == BUS_OBJERR || info.si_code == BUS_ADRALN;
  return is_fault ? BusError::bad_page : BusError::sent;
}

}  // namespace varve::inline v0::detail::platform
