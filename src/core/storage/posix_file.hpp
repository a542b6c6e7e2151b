// PosixFile: a file of the operating system as a StorageFile.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "platform/platform.hpp"
#include "storage/posix.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

class PosixFile final : public StorageFile, IdleDescriptors::Holder {
 public:
  PosixFile(std::shared_ptr<const Directory> directory, std::string name, Descriptor fd,
            bool writable)
      : directory_(std::move(directory)),
        name_(std::move(name)),
        path_(directory_->path_of(name_)),
        fd_(std::move(fd)),
        writable_(writable) {}
  ~PosixFile() override {
    if (closes_) directory_->idle.remove(*this, [] {});
  }

  Result<std::uint64_t> size() const override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    // Each new reader asks, and fstat takes twice as long. No other call uses the file's position.
    const off_t end = ::lseek(fd_.get(), 0, SEEK_END);
    if (end < 0) return failure(path_, "get the size");
    return static_cast<std::uint64_t>(end);
  }

  Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    std::size_t done = 0;
    while (done < out.size()) {
      const auto got = read_some(fd_, position + done, out.subspan(done));
      if (!got) return failure(path_, "read at " + std::to_string(position.value + done));
      if (*got == 0) break;
      done += *got;
    }
    return done;
  }

  Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override;
  Result<std::size_t> read_cached(Position position, std::span<std::byte> out) const override;
  Result<void> write_at(Position position, Bytes data) override;
  Result<void> write_uncached(Position position, Bytes data) override;
  bool has_direct_io() const override;
  Result<void> write_zeros(Position begin, Position end) override;
  Result<void> allocate(std::uint64_t size) override;
  Result<void> resize(std::uint64_t size) override;
  Result<bool> resize_if_exclusive(std::uint64_t size) override;
  Result<void> erase(Position begin, Position end) override;
  Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override;

  Result<void> check_space() const override;

  bool is_named(std::string_view name) const override {
    const auto use = directory_->try_use();
    if (!use) return true;
    const std::string own(name);
    // Saves a system call for each commit of a named reader.
    std::call_once(identified_, [this] {
      if (const auto status = status_of(fd_, path_)) identity_ = *status;
    });
    if (fd_ && identity_ && platform::is_name_of(*identity_, directory_->fd.get(), own.c_str()))
      return true;
    return detail::is_named(*directory_, fd_, own);
  }

  Result<void> sync() override {
    VARVE_TRY_ASSIGN(const auto use, directory_->idle.use());
    if (retry([&] { return platform::sync_data(fd_.get()); }) != 0) return failure(path_, "sync");
    return force_full_commit();
  }

  void release(Position begin, Position end) noexcept override {
    const auto use = directory_->try_use();
    if (!use) return;
    (void)platform::punch_hole(fd_.get(), static_cast<off_t>(begin.value),
                               static_cast<off_t>(end - begin));
  }

  void write_out() const noexcept override {
    const auto use = directory_->try_use();
    if (!use) return;
    constexpr off_t step = 1 << 20;
    const auto size = this->size();
    const off_t end = size ? static_cast<off_t>(*size) : 0;
    for (off_t at = 0; at < end; at += step)
      if (platform::write_back(fd_.get(), at, step) != 0) return;
  }

  Result<void> write_out_range(Position begin, Position end) const override;

  void drop_cache() const noexcept override {
    const auto use = directory_->try_use();
    if (!use) return;
    (void)platform::drop_cache(fd_.get(), 0, 0);
  }

 private:
  // nullopt: see errno.
  static std::optional<std::size_t> read_some(const Descriptor& fd, Position position,
                                              std::span<std::byte> out) noexcept {
    const ssize_t got = retry(
        [&] { return platform::read_file(fd.get(), out, static_cast<off_t>(position.value)); });
    if (got < 0) return std::nullopt;
    return static_cast<std::size_t>(got);
  }

  bool close_idle() override {
    idle_.close(*directory_, present_name_, fd_);
    return true;
  }
  Result<void> reopen() override { return idle_.reopen(*directory_, present_name_, fd_); }
  void on_renamed(std::string_view from, std::string_view to) override {
    if (fd_ && from == present_name_) present_name_ = to;
  }

  Result<void> force_full_commit() const;
  Descriptor open_direct(int access) const;
  Result<void> write_through(const Descriptor& fd, Position position, Bytes data);
  Result<void> check_writable(std::string_view action) const;
  Result<void> fill(Position begin, Position end, std::string_view action);

  std::shared_ptr<const Directory> directory_;
  std::string name_;
  std::string path_;
  Descriptor fd_;
  bool writable_;
  mutable std::once_flag opened_direct_;
  mutable Descriptor direct_;  // for write_uncached(); invalid where there is no direct I/O
  std::atomic<bool> refuses_direct_{false};
  mutable std::once_flag identified_;
  mutable std::optional<struct stat> identity_;
  bool closes_ = false;  // when idle, because it is mapped for writing
  std::string present_name_;
  IdleFile idle_;
};

}  // namespace varve::inline v0::detail
