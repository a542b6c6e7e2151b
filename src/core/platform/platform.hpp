// The system calls that differ between operating systems. VARVE_PLATFORM selects linux.cpp or
// posix.cpp. The rest of the core uses only calls that Linux and macOS have in common.
//
// Functions that return int or ssize_t report a failure as -1 with errno, which may be EINTR.
#pragma once

#include <pthread.h>
#include <sys/stat.h>
#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <optional>
#include <span>
#include <string>

#include "varve/detail/base/deadline.hpp"

namespace varve::inline v0::detail::platform {

// Clocks and randomness.

extern const clockid_t fast_wall_clock;  // may lag by a scheduler tick
extern const clockid_t uptime_clock;     // includes suspended time where the system counts it

std::optional<std::uint64_t> entropy() noexcept;

// Threads and wake-ups.

void name_thread(pthread_t thread, const char* name) noexcept;

// A new thread inherits its scheduling from its creator. These replace that with the main thread's,
// as far as the system permits. They set only what differs, because a filter may forbid setting.
// The creator calls the first, and the new thread the second.
void give_process_cores_and_policy(pthread_t thread) noexcept;
void take_process_priorities() noexcept;

// Whether the caller's priority is below the main thread's. Only privileged threads can undo that.
bool is_below_process_priority() noexcept;

// Whether the caller has the main thread's cores, policy and nice value.
bool has_process_scheduling() noexcept;

// Sleeps if `word` has `value`, until wake() or spuriously. Returns false at the deadline.
bool wait(const std::atomic<std::uint32_t>& word, std::uint32_t value,
          const Deadline& deadline) noexcept;
void wake(const std::atomic<std::uint32_t>& word, int threads_max) noexcept;

// The same between processes, for a word in a mapped file. The waiter may sleep for all of
// `longest` despite a wake-up. wake_shared() returns whether it woke a waiter.
void wait_shared(const std::byte* word, std::uint32_t value,
                 std::chrono::microseconds longest) noexcept;
bool wake_shared(const std::byte* word) noexcept;

// Opens non-blocking descriptors, which may be the same one. Writing a non-zero 64-bit value to
// `writer` makes `reader` readable until the value is read.
int open_notifier(int& reader, int& writer) noexcept;

// Files.

// Makes the contents and size durable, including stores into mappings.
int sync_data(int fd) noexcept;
int sync_directory(int fd) noexcept;
int sync_file_system(int fd) noexcept;

// Reserves the first `size` bytes and grows the file to them. It needs free space only for the blocks
// that the file lacks or shares. May fail with EOPNOTSUPP or ENOSYS.
int allocate(int fd, off_t size) noexcept;

// Frees a range, which then reads as zeros. May fail with EOPNOTSUPP.
int punch_hole(int fd, off_t begin, off_t size) noexcept;

// Succeeds only if `fd` is the only descriptor or mapping of its file in any process, until
// release_lease(); open(2) waits meanwhile, or fails with O_NONBLOCK. Fails with EAGAIN if it is not, and otherwise if that is
// unknown. The application receives no signal.
int take_lease(int fd) noexcept;
void release_lease(int fd) noexcept;

// Removes the pages of the first `size` bytes, a multiple of 4096, from the file's cache. Those that
// sendfile(2) or splice(2) still hold then keep their content, whatever happens to the file. Call
// it only where can_detach_pages() is true.
bool can_detach_pages(int fd) noexcept;
int detach_pages(int fd, off_t size) noexcept;

// The S_IFMT bits of the file's mode, or -1. Unlike fstat(2) it does not ask for the file's times,
// after which Linux would store a new time with the next write, and its sync would take longer.
int file_type(int fd) noexcept;

// Whether `name` in the directory is known to have the device and inode of `file`. It does not ask
// for the times either. False may also mean that the system cannot tell in this way.
bool is_name_of(const struct stat& file, int directory, const char* name) noexcept;

// Hints, which may do nothing. For drop_cache(), a size of zero means the rest of the file.
int write_back(int fd, off_t begin, off_t size) noexcept;
int drop_cache(int fd, off_t begin, off_t size) noexcept;

// The open(2) flag that bypasses the page cache, or 0 if there is none.
extern const int direct_io_flag;

// Whether that flag, if open(2) accepts it, takes effect for this file. With data=journal or
// encryption, ext4 accepts it and uses the cache all the same.
bool has_direct_io(int fd) noexcept;

// pread(2), but a block that was never stored reads as zeros also after its write-back has failed.
ssize_t read_file(int fd, std::span<std::byte> out, off_t position) noexcept;

// Writes the file's dirty pages, and zeroes those of `bytes`, which were read at `position`, whose
// blocks are still marked as unwritten. Does nothing where the system cannot tell.
int blank_unwritten(int fd, std::span<std::byte> bytes, off_t position) noexcept;

// Reads only what is known to be in the page cache.
ssize_t read_cached(int fd, std::span<std::byte> out, off_t position) noexcept;

bool is_copy_on_write(int fd) noexcept;

// Both are false if the system does not tell.
bool is_on_network(int fd) noexcept;
bool lacks_journal(int fd) noexcept;

// The name of a quota that statvfs(3) does not show, or empty. Its limit may be set later.
std::string quota_of(int fd);
std::uint64_t room_in_quota(const std::string& quota) noexcept;  // the maximum without a limit

// Whether a directory of a few names has no block, and needs one to grow.
bool has_small_directories(int fd) noexcept;

// Whether the file system is ext4 with fast_commit, or nullopt if it may be and the process cannot
// find out. Before Linux 6.18 the feature shows only once a sync has had to commit metadata.
std::optional<bool> has_fast_commit(int fd) noexcept;

std::chrono::nanoseconds change_time(const struct stat& status) noexcept;

// Of `name` in the directory. Nullopt: the file system does not store it, or does not tell.
std::optional<std::chrono::nanoseconds> creation_time(int directory, const char* name) noexcept;

// dup2(2) with close-on-exec, for a child between fork and exec.
void replace_descriptor(int from, int to) noexcept;

// Maps one byte, so that the locks of `fd` can outlast the descriptor. Children do not inherit the
// mapping. Returns null if that is not possible.
void* map_to_keep_locks(int fd) noexcept;

// Memory. Addresses are page-aligned.

// Faults pages in without raising SIGBUS. Fails with EINVAL if the system cannot.
int populate(std::byte* begin, std::size_t size, bool writable) noexcept;

// A hint for private anonymous memory that was not touched yet.
void prefer_large_pages(std::byte* begin, std::size_t size) noexcept;

// Keeps a child from inheriting the range. It may do nothing where there is no direct I/O.
int exclude_from_fork(std::byte* begin, std::size_t size) noexcept;

// Frees private anonymous pages, which then read as zeros.
int zero_pages(std::byte* begin, std::size_t size) noexcept;

// Whether any address lies in a part of the program, or of a shared library, that may hold literals.
bool holds_constants(const void* address) noexcept;

enum class BusError : std::uint8_t { sent, misaligned, bad_page };

// Classifies a SIGBUS. Async-signal-safe.
BusError bus_error(const siginfo_t& info) noexcept;

}  // namespace varve::inline v0::detail::platform
