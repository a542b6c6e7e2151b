#include "storage/posix_file.hpp"

#include <sched.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <chrono>
#include <limits>
#include <utility>

#include "storage/free_space.hpp"
#include "storage/sigbus_guard.hpp"
#include "varve/detail/base/direct_buffer.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {
namespace {

// The kernel drops only the pages that lie wholly in the range. The largest has as many base pages
// as a page table has entries.
int drop_cache_around(const Descriptor& fd, Position position, std::size_t size) noexcept {
  const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const std::uint64_t largest = page_bytes * (page_bytes / sizeof(std::uint64_t));
  const std::uint64_t begin = position.value / largest * largest;
  const std::uint64_t end = (position.value + size + largest - 1) / largest * largest;
  return platform::drop_cache(fd.get(), static_cast<off_t>(begin), static_cast<off_t>(end - begin));
}

// Beyond RLIMIT_FSIZE the kernel sends SIGXFSZ, which ends a host that does not expect it.
Result<void> check_limit(std::uint64_t end, const std::string& path, std::string_view action) {
  struct rlimit limit {};
  std::uint64_t bytes_max = static_cast<std::uint64_t>(std::numeric_limits<off_t>::max());
  if (::getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
    bytes_max = std::min<std::uint64_t>(bytes_max, limit.rlim_cur);
  }
  if (end <= bytes_max) return {};
  return system_error(EFBIG, path + ": " + std::string(action));
}

class Window {
 public:
  Window(void* address, std::size_t bytes) noexcept : address_(address), bytes_(bytes) {}
  Window(Window&& other) noexcept
      : address_(std::exchange(other.address_, nullptr)), bytes_(other.bytes_) {}
  Window& operator=(Window&&) = delete;
  ~Window() {
    if (address_ != nullptr) ::munmap(address_, bytes_);
  }

  std::byte* data() const noexcept { return static_cast<std::byte*>(address_); }
  std::size_t size() const noexcept { return bytes_; }

 private:
  void* address_;
  std::size_t bytes_;
};

class FileMapping final : public StorageMapping {
 public:
  FileMapping(Window window, MapMode mode, std::string path,
              std::shared_ptr<const Directory> directory, std::size_t read_ahead_end)
      : window_(std::move(window)),
        guard_(window_.data(), window_.size()),
        mode_(mode),
        path_(std::move(path)),
        directory_(std::move(directory)),
        read_ahead_end_(read_ahead_end) {}

  std::byte* data() noexcept override { return window_.data(); }
  std::size_t size() const noexcept override { return window_.size(); }
  bool faulted() const noexcept override { return guard_.faulted(); }

  // The pages come back when they are read; what was stored is the file's already. In pieces: where
  // cores are few a thread that wakes up meanwhile may have to wait for one of them, but not for
  // milliseconds.
  void finish() noexcept override {
    constexpr std::size_t least = 256u << 10;
    constexpr std::chrono::microseconds quick{20};
    for (std::size_t at = 0, piece = least; at < size();) {
      const auto begin = std::chrono::steady_clock::now();
      (void)::madvise(data() + at, std::min(piece, size() - at), MADV_DONTNEED);
      at += piece;
      // Most of the mapping of a short file has no pages, and takes no time.
      const bool was_quick = std::chrono::steady_clock::now() - begin < quick;
      piece = was_quick ? std::min(4 * piece, 1024 * least) : least;
      sched_yield();
    }
  }

  void finish_range(Position begin, Position end) noexcept override {
    const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    const std::uint64_t first = (begin.value + page_bytes - 1) / page_bytes * page_bytes;
    const std::uint64_t last = std::min<std::uint64_t>(end.value, size()) / page_bytes * page_bytes;
    if (first >= last) return;
    (void)::madvise(data() + first, static_cast<std::size_t>(last - first), MADV_DONTNEED);
    // Undoes the advice of map(), with which a reader would load evicted pages one at a time.
    (void)::madvise(data(), static_cast<std::size_t>(last), MADV_NORMAL);
  }

  // A page fault would read the disk's whole read-ahead window around the page.
  void prefetch(Position begin, Position end) noexcept override {
    const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    const std::uint64_t last = std::min<std::uint64_t>(end.value, size());
    const std::uint64_t first = std::min(begin.value, last) / page_bytes * page_bytes;
    (void)::madvise(data() + first, static_cast<std::size_t>(last - first), MADV_WILLNEED);
  }

  Result<void> populate(Position begin, Position end) override {
    if (end < begin || end.value > size()) {
      return Error(Errc::invalid_argument, path_ + ": populate beyond the mapping");
    }
    if (begin == end) return {};
    if (directory_)
      VARVE_TRY(require_free(*directory_, end - begin + rewrite_reserve_bytes, path_));
    const auto page_bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
    const auto first = static_cast<std::size_t>(begin.value) / page_bytes * page_bytes;
    const auto last =
        (static_cast<std::size_t>(end.value) + page_bytes - 1) / page_bytes * page_bytes;
    const bool writable = mode_ == MapMode::read_write;
    // Reading ahead makes pages of growing sizes, and a sync would write all of each.
    if (const std::size_t advised = read_ahead_end_; writable && first < advised) {
      (void)::madvise(data() + first, std::min(advised, size()) - first, MADV_RANDOM);
      read_ahead_end_ = first;
    }
    const bool populated =
        retry([&] { return platform::populate(data() + first, last - first, writable); }) == 0;
    if (!populated && errno == EFAULT) return no_bytes();
    if (!populated && errno != EINVAL) return failure(path_, "populate");
    if (!populated) touch(first, last, page_bytes);
    // On some virtual machines the host maps a page only when the process itself accesses it, which
    // takes 4 us. Whoever stores before `begin` has done so. A flush undoes it, so it is in vain
    // where only a little is wanted ahead.
    constexpr std::uint64_t much = 512u << 10;
    if (populated && writable && end - begin >= much)
      touch((static_cast<std::size_t>(begin.value) + page_bytes - 1) / page_bytes * page_bytes,
            last, page_bytes);
    if (faulted()) return no_bytes();
    return {};
  }

 private:
  // Does what MADV_POPULATE_* does, for kernels that do not know it. The guard catches what fails.
  void touch(std::size_t first, std::size_t last, std::size_t page_bytes) noexcept {
    for (std::size_t at = first; at < last; at += page_bytes) {
      auto* const byte = reinterpret_cast<volatile unsigned char*>(data() + at);
      unsigned char value = *byte;
      if (mode_ == MapMode::read) continue;
      // Stores what is there, unless another thread just stored something else. Compilers turn the
      // simpler "or nothing" into a load.
      __atomic_compare_exchange_n(byte, &value, value, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
    }
  }

  Error no_bytes() const {
    return system_error(EIO, path_ + ": populate: the file was truncated, the disk failed, or no " +
                                 "space is left for a hole in it");
  }

  Window window_;
  SigbusGuard guard_;  // goes before the window
  MapMode mode_;
  std::string path_;
  std::shared_ptr<const Directory> directory_;  // null for a read-only mapping
  std::atomic<std::size_t> read_ahead_end_;     // of a mapping to write: where MADV_RANDOM begins
};

}  // namespace

// With ext4's fast_commit, a sync beside that of another file can return before the file's new blocks
// are durable. The sync of a directory makes a full commit.
Result<void> PosixFile::force_full_commit() const {
  const Directory& directory = *directory_;
  if (!directory.has_fast_commit) {
    // Older kernels may reveal it late, so this asks again, less and less often.
    // A sync is counted last, so that those beside it do not skip the question.
    const std::optional<bool> found = std::has_single_bit(directory.file_syncs + 1)
                                          ? platform::has_fast_commit(fd_.get())
                                          : std::optional(false);
    if (found == false) {
      ++directory.file_syncs;
      return {};
    }
    // In doubt, this sync takes the safe way, and the next one asks again.
    if (found == true) directory.has_fast_commit = true;
  }
  if (retry([&] { return platform::sync_directory(directory.fd.get()); }) != 0)
    return failure(path_, "sync");
  return {};
}

// A second descriptor, because O_DIRECT on the first would disturb its other readers. None is
// returned where the file system refuses or ignores it, or the name stands for another file by now.
Descriptor PosixFile::open_direct(int access) const {
  if (!platform::has_direct_io(fd_.get())) return Descriptor();
  Descriptor direct = open_at(*directory_, name_, access | platform::direct_io_flag);
  if (!direct) return direct;
  struct stat mine {};
  struct stat theirs {};
  const bool same = ::fstat(fd_.get(), &mine) == 0 && ::fstat(direct.get(), &theirs) == 0 &&
                    same_file(mine, theirs);
  return same ? std::move(direct) : Descriptor();
}

Result<std::size_t> PosixFile::read_medium(Position position, std::span<std::byte> out) const {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  const Descriptor direct = open_direct(O_RDONLY);
  // The application may fork meanwhile, so the device must not write to `out`.
  constexpr std::size_t buffer_bytes_max = 2u << 20;
  DirectBuffer buffer;
  if (direct && !out.empty()) buffer = DirectBuffer(std::min(out.size(), buffer_bytes_max));
  std::size_t done = 0;
  while (direct && done < out.size()) {
    const std::span piece(buffer.data(), std::min(buffer.size(), out.size() - done));
    const auto got = read_some(direct, position + done, piece);
    if (!got) {
      if (errno == EINVAL) break;
      return failure(path_, "read from disk at " + std::to_string(position.value + done));
    }
    std::copy_n(piece.data(), *got, out.data() + done);
    done += *got;
    if (*got != 0 && *got % direct_io_alignment == 0) continue;
    // Only the end of the file excuses less than whole blocks.
    const auto end = size();
    if (!end) return end.error();
    if (position.value + done >= *end) return done;
    return system_error(EIO,
                        path_ + ": read from disk at " + std::to_string(position.value + done));
  }
  if (done == out.size()) return done;
  if (drop_cache_around(fd_, position, out.size()) != 0) return failure(path_, "drop the cache");
  VARVE_TRY_ASSIGN(done, read_at(position, out));
  // A mapping keeps pages in the cache, also those whose write-back has failed.
  const auto at = static_cast<off_t>(position.value);
  if (retry([&] { return platform::blank_unwritten(fd_.get(), out.first(done), at); }) != 0)
    return failure(path_, "read from disk at " + std::to_string(position.value));
  return done;
}

// File systems that cannot say what is cached refuse, which is as if nothing were.
Result<std::size_t> PosixFile::read_cached(Position position, std::span<std::byte> out) const {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  std::size_t done = 0;
  while (done < out.size()) {
    const ssize_t got = retry([&] {
      return platform::read_cached(fd_.get(), out.subspan(done),
                                   static_cast<off_t>(position.value + done));
    });
    if (got <= 0) break;
    done += static_cast<std::size_t>(got);
  }
  return done;
}

Result<void> PosixFile::check_writable(std::string_view action) const {
  if (writable_) return {};
  return system_error(EBADF, path_ + ": " + std::string(action) + ": opened for reading only");
}

Result<void> PosixFile::write_at(Position position, Bytes data) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  return write_through(fd_, position, data);
}

bool PosixFile::has_direct_io() const {
  const auto use = directory_->try_use();
  if (!use || !writable_) return false;
  std::call_once(opened_direct_, [this] { direct_ = open_direct(O_WRONLY); });
  return direct_ && !refuses_direct_;
}

// Some file systems accept O_DIRECT when a file is opened, and refuse it or this alignment later.
Result<void> PosixFile::write_uncached(Position position, Bytes data) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  VARVE_TRY(check_writable("write"));
  if (has_direct_io()) {
    auto written = write_through(direct_, position, data);
    if (written || written.error().code() != std::errc::invalid_argument) return written;
    refuses_direct_ = true;
  }
  return write_through(fd_, position, data);
}

Result<void> PosixFile::write_through(const Descriptor& fd, Position position, Bytes data) {
  if (auto writable = check_writable("write"); !writable) return writable;
  if (data.empty()) return {};
  const std::uint64_t end = position.value + data.size();
  if (end < position.value) return system_error(EFBIG, path_ + ": write");
  if (auto allowed = check_limit(end, path_, "write"); !allowed) return allowed;
  while (!data.empty()) {
    const ssize_t put = retry([&] {
      return ::pwrite(fd.get(), data.data(), data.size(), static_cast<off_t>(position.value));
    });
    if (put < 0) return failure(path_, "write at " + std::to_string(position.value));
    position = position + static_cast<std::uint64_t>(put);
    data = data.subspan(static_cast<std::size_t>(put));
  }
  return {};
}

Result<void> PosixFile::allocate(std::uint64_t size) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  if (auto writable = check_writable("allocate"); !writable) return writable;
  if (size == 0) return {};
  const auto before = this->size();
  if (!before) return before.error();
  if (size > *before) {
    if (auto allowed = check_limit(size, path_, "allocate"); !allowed) return allowed;
    // Twice the growth: every page is reserved again when it is first stored into.
    constexpr std::uint64_t smallest_segment = 16u << 10;
    const auto reserve = size <= smallest_segment ? rewrite_reserve_bytes : growth_reserve_bytes;
    VARVE_TRY(require_free(*directory_, 2 * (size - *before) + reserve, path_));
  }
  VARVE_TRY(require_blocks(fd_, size, path_));
  // What is there already costs the kernel a look, so a repeated call needs no shortcut.
  Result<void> done;
  if (retry([&] { return platform::allocate(fd_.get(), static_cast<off_t>(size)); }) != 0) {
    const bool unsupported = errno == EOPNOTSUPP || errno == ENOSYS;
    done = unsupported ? fill({*before}, {size}, "allocate")
                       : Result<void>(failure(path_, "allocate"));
  }
  if (done && size > *before) count_growth(*directory_, path_);
  // Half a reservation is of no use, but it would keep the room from everybody else.
  if (!done && size > *before) {
    static_cast<void>(retry([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(*before)); }));
  }
  return done;
}

Result<void> PosixFile::write_out_range(Position begin, Position end) const {
  const auto use = directory_->try_use();
  if (!use || end <= begin) return {};
  const int written = retry([&] {
    return platform::write_back(fd_.get(), static_cast<off_t>(begin.value),
                                static_cast<off_t>(end - begin));
  });
  if (written == 0) return {};
  // A kernel or a sandbox that refuses the call has written nothing, and so has lost nothing.
  const bool refused = errno == ENOSYS || errno == EPERM || errno == EACCES || errno == EINVAL ||
                       errno == EOPNOTSUPP;
  if (refused) return {};
  return failure(path_, "write to the disk at " + std::to_string(begin.value));
}

Result<void> PosixFile::check_space() const {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  return require_free(*directory_, rewrite_reserve_bytes, path_);
}

Result<void> PosixFile::write_zeros(Position begin, Position end) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  if (auto writable = check_writable("write"); !writable) return writable;
  if (auto allowed = check_limit(end.value, path_, "write"); !allowed) return allowed;
  return fill(begin, end, "write");
}

// One call for as much as the greatest page has: the kernel makes pages no larger than what it is
// given at once.
Result<void> PosixFile::fill(Position begin, Position end, std::string_view action) {
  static std::array<std::byte, 16384> zeros{};  // a constant would take space in the binary
  std::array<iovec, 128> pieces{};
  pieces.fill({zeros.data(), zeros.size()});
  while (begin < end) {
    const std::uint64_t whole =
        std::min<std::uint64_t>((end - begin) / zeros.size(), pieces.size());
    const ssize_t put = retry([&] {
      return whole == 0
                 ? ::pwrite(fd_.get(), zeros.data(), end - begin, static_cast<off_t>(begin.value))
                 : ::pwritev(fd_.get(), pieces.data(), static_cast<int>(whole),
                             static_cast<off_t>(begin.value));
    });
    if (put < 0) return failure(path_, std::string(action) + " at " + std::to_string(begin.value));
    begin = begin + static_cast<std::uint64_t>(put);
  }
  return {};
}

Result<void> PosixFile::resize(std::uint64_t size) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  if (auto writable = check_writable("resize"); !writable) return writable;
  const auto before = this->size();
  if (!before) return before.error();
  if (size > *before) {
    if (auto allowed = check_limit(size, path_, "resize"); !allowed) return allowed;
  }
  if (retry([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(size)); }) != 0) {
    return failure(path_, "resize");
  }
  return {};
}

Result<bool> PosixFile::resize_if_exclusive(std::uint64_t size) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  VARVE_TRY(check_writable("resize"));
  // Pages that a socket holds would change with the file. So it may be shortened, but not reused.
  const bool detaches = platform::can_detach_pages(fd_.get());
  if (!detaches && size >= this->size().value_or(0))
    return system_error(EOPNOTSUPP, path_ + ": drop the cache");
  if (platform::take_lease(fd_.get()) != 0) {
    if (errno == EAGAIN) return false;
    return failure(path_, "take a lease");
  }
  const auto release = [](PosixFile* file) { platform::release_lease(file->fd_.get()); };
  const std::unique_ptr<PosixFile, decltype(release)> lease(this, release);
  VARVE_TRY_ASSIGN(const auto status, status_of(fd_, path_));
  if (status.st_nlink != 1) return false;
  if (detaches && platform::detach_pages(fd_.get(), (status.st_size + 4095) / 4096 * 4096) != 0)
    return failure(path_, "drop the cache");
  if (size < static_cast<std::uint64_t>(status.st_size)) VARVE_TRY(resize(size));
  return true;
}

Result<void> PosixFile::erase(Position begin, Position end) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  const auto at = static_cast<off_t>(begin.value);
  if (begin < end && platform::punch_hole(fd_.get(), at, static_cast<off_t>(end - begin)) == 0)
    return {};
  return write_zeros(begin, end);
}

Result<std::unique_ptr<StorageMapping>> PosixFile::map(std::size_t size, MapMode mode) {
  VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
  if (size == 0) return Error(Errc::invalid_argument, path_ + ": cannot map zero bytes");
  const int protection = mode == MapMode::read ? PROT_READ : PROT_READ | PROT_WRITE;
  void* const address = ::mmap(nullptr, size, protection, MAP_SHARED, fd_.get(), 0);
  if (address == MAP_FAILED) return failure(path_, "map");
  Window window(address, size);
  std::size_t after = size;
  if (mode == MapMode::read_write) {
    // After what there is a page that is stored into would have the kernel read many, small ones,
    // which whoever writes the file then has to fill one by one.
    VARVE_TRY_ASSIGN(const std::uint64_t there, this->size());
    const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    after = static_cast<std::size_t>((there + page_bytes - 1) / page_bytes * page_bytes);
    if (after < size) (void)::madvise(window.data() + after, size - after, MADV_RANDOM);
    if (!closes_) {
      present_name_ = name_;
      directory_->idle.add(*this);
      closes_ = true;
    }
  }
  return std::make_unique<FileMapping>(std::move(window), mode, path_,
                                       mode == MapMode::read ? nullptr : directory_, after);
}

}  // namespace varve::inline v0::detail
