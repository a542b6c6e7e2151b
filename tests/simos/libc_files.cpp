// Passes the C library's calls on files through the Disk of the caller's host, and notes what a
// process has open.
#include <dirent.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdarg>
#include <cstdio>
#include <exception>

#include "simos/descriptors.hpp"
#include "simos/disk.hpp"
#include "simos/real.hpp"

using namespace varve::simos;

namespace {

Disk* own_disk() { return this_thread != nullptr ? this_thread->process->host->disk : nullptr; }

// Sets errno if the change fails.
bool admits(bool needs_space) {
  return own_disk() == nullptr || result_of(own_disk()->admit_change(needs_space)) == 0;
}

off_t file_size_of(int fd) {
  struct stat status {};
  return VARVE_REAL(fstat)(fd, &status) == 0 ? status.st_size : 0;
}

int io_flags_of(int fd) {
  const auto& all = this_thread->process->io_flags;
  const auto found = all.find(fd);
  return found != all.end() ? found->second : 0;
}

// Sets errno if O_DIRECT refuses the buffers.
bool is_aligned(int fd, std::span<const iovec> pieces, off_t position) {
  auto bits = static_cast<std::uintptr_t>(position);
  for (const iovec& one : pieces)
    bits |= reinterpret_cast<std::uintptr_t>(one.iov_base) | one.iov_len;
  const bool is_direct = (io_flags_of(fd) & O_DIRECT) != 0;
  return result_of(is_direct && bits % Disk::page_bytes != 0 ? EINVAL : 0) == 0;
}

bool admits_write(int fd, off_t end) {
  if (own_disk() == nullptr) return true;
  const bool may_refuse = own_disk()->is_full || own_disk()->growth_error != 0;
  return admits(may_refuse && end > file_size_of(fd));
}

// A direct write only reaches the device's cache, so it needs a sync like any other.
ssize_t write_file(int fd, std::span<const iovec> pieces, off_t position, bool is_synced) {
  off_t end = position;
  for (const iovec& one : pieces) end += static_cast<off_t>(one.iov_len);
  if (!is_aligned(fd, pieces, position) || !admits_write(fd, end)) return -1;
  const ssize_t size =
      VARVE_REAL(pwritev)(fd, pieces.data(), static_cast<int>(pieces.size()), position);
  if (size < 0) return size;
  const int error = own_disk()->note_written(fd, static_cast<std::size_t>(position),
                                             static_cast<std::size_t>(size),
                                             is_synced || (io_flags_of(fd) & O_DSYNC) != 0);
  if (error != 0) return result_of(error);
  if (position == 0 && own_disk()->on_change) {
    std::error_code closed;
    own_disk()->on_change(
        "overwrite", std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), closed));
  }
  return size;
}

void note_created(int directory, const char* name) {
  struct stat status {};
  if (own_disk() != nullptr && ::fstatat(directory, name, &status, 0) == 0)
    own_disk()->note_created(status.st_ino);
}

std::filesystem::path path_of(int directory, const char* name) {
  if (directory == AT_FDCWD) return name;
  std::error_code closed;
  return std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(directory), closed) / name;
}

int report(int result, const char* call, int directory, const char* name) {
  if (result == 0 && own_disk() != nullptr && own_disk()->on_change)
    own_disk()->on_change(call, path_of(directory, name));
  return result;
}

int open_boot_id() {
  const std::string line = std::to_string(own_disk()->boot_id) + "\n";
  const int fd = ::memfd_create("boot_id", MFD_CLOEXEC);
  return VARVE_REAL(pwrite)(fd, line.data(), line.size(), 0) > 0 ? fd : -1;
}

int open_file(int directory, const char* name, int flags, va_list rest) {
  if (own_disk() != nullptr && std::string_view(name) == "/proc/sys/kernel/random/boot_id")
    return open_boot_id();
  const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
  const mode_t mode = has_mode ? va_arg(rest, mode_t) : 0;
  const auto creates = [&] {
    return has_mode && own_disk() != nullptr && ::faccessat(directory, name, F_OK, 0) != 0;
  };
  if (creates() && !admits(true)) return -1;
  const bool is_new = creates();
  const int simulated = own_disk() != nullptr ? flags & (O_DIRECT | O_SYNC) : 0;
  const int fd = VARVE_REAL(openat)(directory, name, flags & ~simulated, mode);
  if (fd >= 0 && simulated != 0) this_thread->process->io_flags[fd] = simulated;
  if (fd >= 0 && is_new) note_created(directory, name);
  if (fd >= 0 && this_thread != nullptr) this_thread->process->descriptors.insert(fd);
  return fd;
}

int simulate_sync(int fd) {
  if (own_disk() != nullptr) return result_of(own_disk()->sync(fd));
  scheduler().sleep(scheduler().vary(300us));
  return 0;
}

int with_simulated_space(int result, struct statvfs& status) {
  if (result != 0 || own_disk() == nullptr) return result;
  status.f_bsize = status.f_frsize = 4096;
  status.f_blocks = 1u << 20;
  status.f_bfree = status.f_bavail = own_disk()->is_full ? 0 : status.f_blocks / 2;
  return 0;
}

}  // namespace

extern "C" {

int openat(int directory, const char* name, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int fd = open_file(directory, name, flags, rest);
  va_end(rest);
  return fd;
}

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int fd = open_file(AT_FDCWD, path, flags, rest);
  va_end(rest);
  return fd;
}

int close(int fd) {
  if (this_thread == nullptr) return VARVE_REAL(close)(fd);
  this_thread->process->descriptors.erase(fd);
  this_thread->process->io_flags.erase(fd);
  return close_descriptor(fd) ? 0 : VARVE_REAL(close)(fd);
}

int closedir(DIR* stream) {
  if (this_thread != nullptr) this_thread->process->descriptors.erase(::dirfd(stream));
  return VARVE_REAL(closedir)(stream);
}

int fclose(FILE* stream) {
  if (this_thread != nullptr) this_thread->process->descriptors.erase(::fileno(stream));
  return VARVE_REAL(fclose)(stream);
}

void* mmap(void* wanted, size_t size, int protection, int flags, int fd, off_t position) noexcept {
  void* const address = VARVE_REAL(mmap)(wanted, size, protection, flags, fd, position);
  if (this_thread != nullptr && fd >= 0 && address != MAP_FAILED)
    this_thread->process->mappings[address] = size;
  return address;
}

int munmap(void* address, size_t size) noexcept {
  if (this_thread != nullptr) this_thread->process->mappings.erase(address);
  return VARVE_REAL(munmap)(address, size);
}

int fsync(int fd) { return this_thread != nullptr ? simulate_sync(fd) : VARVE_REAL(fsync)(fd); }

int fdatasync(int fd) {
  return this_thread != nullptr ? simulate_sync(fd) : VARVE_REAL(fdatasync)(fd);
}

ssize_t pread(int fd, void* out, size_t size, off_t position) {
  if (own_disk() == nullptr) return VARVE_REAL(pread)(fd, out, size, position);
  if (own_disk()->fails_reads) return result_of(EIO);
  const iovec piece{out, size};
  if (!is_aligned(fd, {&piece, 1}, position)) return -1;
  const ssize_t got = VARVE_REAL(pread)(fd, out, size, position);
  if (got > 0 && (io_flags_of(fd) & O_DIRECT) != 0)
    own_disk()->bypass_cache(fd, static_cast<std::size_t>(position),
                             {static_cast<char*>(out), static_cast<std::size_t>(got)});
  return got;
}

// Of the reads through a mapping, only those that are announced can fail.
int madvise(void* address, size_t size, int advice) noexcept {
  constexpr int populate_read = 22;
  if (advice == populate_read && own_disk() != nullptr && own_disk()->fails_reads)
    return result_of(EFAULT);
  return VARVE_REAL(madvise)(address, size, advice);
}

ssize_t pwrite(int fd, const void* data, size_t size, off_t position) {
  if (own_disk() == nullptr) return VARVE_REAL(pwrite)(fd, data, size, position);
  const iovec piece{const_cast<void*>(data), size};
  return write_file(fd, {&piece, 1}, position, false);
}

ssize_t pwritev(int fd, const iovec* pieces, int count, off_t position) {
  if (own_disk() == nullptr) return VARVE_REAL(pwritev)(fd, pieces, count, position);
  return write_file(fd, {pieces, static_cast<std::size_t>(count)}, position, false);
}

ssize_t pwritev2(int fd, const iovec* pieces, int count, off_t position, int flags) {
  if (own_disk() == nullptr) return VARVE_REAL(pwritev2)(fd, pieces, count, position, flags);
  return write_file(fd, {pieces, static_cast<std::size_t>(count)}, position,
                    (flags & (RWF_DSYNC | RWF_SYNC)) != 0);
}

int fallocate(int fd, int mode, off_t position, off_t size) {
  constexpr int unshare_range = 0x40;  // how the log allocates on XFS
  if (own_disk() == nullptr || (mode & ~unshare_range) != 0)
    return VARVE_REAL(fallocate)(fd, mode, position, size);
  if (!admits_write(fd, position + size)) return -1;
  return position + size > file_size_of(fd) ? VARVE_REAL(ftruncate)(fd, position + size) : 0;
}

int ftruncate(int fd, off_t size) noexcept {
  if (!admits(false)) return -1;
  try {
    if (own_disk() != nullptr)
      own_disk()->note_written(fd, static_cast<std::size_t>(size), std::size_t{1} << 40, false);
  } catch (...) {
    std::terminate();  // the model has failed, not the simulated disk
  }
  return VARVE_REAL(ftruncate)(fd, size);
}

int mkdir(const char* path, mode_t mode) noexcept {
  if (own_disk() != nullptr && ::access(path, F_OK) != 0 && !admits(true)) return -1;
  const int result = VARVE_REAL(mkdir)(path, mode);
  if (result == 0) note_created(AT_FDCWD, path);
  return report(result, "mkdir", AT_FDCWD, path);
}

int renameat(int from_directory, const char* from, int to_directory, const char* to) noexcept {
  if (!admits(false)) return -1;
  const int result = VARVE_REAL(renameat)(from_directory, from, to_directory, to);
  return report(result, "rename", from_directory, from);
}

int rename(const char* from, const char* to) noexcept {
  return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int unlinkat(int directory, const char* name, int flags) noexcept {
  if (!admits(false)) return -1;
  return report(VARVE_REAL(unlinkat)(directory, name, flags), "unlink", directory, name);
}

int fstat(int fd, struct stat* status) noexcept {
  const int result = VARVE_REAL(fstat)(fd, status);
  // The real change time would make a run depend on the real clock.
  if (this_thread != nullptr)
    status->st_ctim = timespec_of(scheduler().now() + Scheduler::wall_offset());
  return result;
}

// Weak, because a test replaces it too.
[[gnu::weak]] int statx(int directory, const char* name, int flags, unsigned mask,
                        struct statx* status) noexcept {
  const int result = VARVE_REAL(statx)(directory, name, flags, mask | STATX_INO, status);
  if (result != 0 || own_disk() == nullptr) return result;
  const timespec created = timespec_of(own_disk()->creation_time(status->stx_ino));
  constexpr unsigned unique_mount_id = 0x4000;
  status->stx_mask |= STATX_BTIME | unique_mount_id;
  status->stx_dev_major = status->stx_dev_minor = 0;  // sysfs knows nothing of this disk
  status->stx_mnt_id = own_disk()->mount_id;
  status->stx_btime = {created.tv_sec, static_cast<std::uint32_t>(created.tv_nsec), 0};
  return 0;
}

int statvfs(const char* path, struct statvfs* status) noexcept {
  return with_simulated_space(VARVE_REAL(statvfs)(path, status), *status);
}

int fstatvfs(int fd, struct statvfs* status) noexcept {
  return with_simulated_space(VARVE_REAL(fstatvfs)(fd, status), *status);
}

}  // extern "C"
