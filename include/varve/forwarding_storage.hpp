// ForwardingStorage and ForwardingFile: base classes for a backend that wraps another one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/storage.hpp"

namespace varve::inline v0 {

// Passes every call to the file that it owns, with that file's threading rules and errors. Override
// only what you need.
//
// Bytes also pass through read_medium(), read_cached(), write_zeros() and map(). A wrapper that
// changes or must see all of them overrides those too. write_uncached() is not passed on: it calls
// this object's write_at(), unless the wrapper overrides it. Nor are resize_if_exclusive() and
// erase(), so a log reuses no segments until the wrapper overrides the first.
class ForwardingFile : public StorageFile {
 public:
  // `inner` is not null.
  explicit ForwardingFile(std::unique_ptr<StorageFile> inner) noexcept : inner_(std::move(inner)) {}

  Result<std::uint64_t> size() const override { return inner_->size(); }
  Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
    return inner_->read_at(position, out);
  }
  Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override {
    return inner_->read_medium(position, out);
  }
  Result<std::size_t> read_cached(Position position, std::span<std::byte> out) const override {
    return inner_->read_cached(position, out);
  }
  Result<void> write_at(Position position, Bytes data) override {
    return inner_->write_at(position, data);
  }
  Result<void> write_zeros(Position begin, Position end) override {
    return inner_->write_zeros(begin, end);
  }
  Result<void> allocate(std::uint64_t size) override { return inner_->allocate(size); }
  void release(Position begin, Position end) noexcept override { inner_->release(begin, end); }
  Result<void> resize(std::uint64_t size) override { return inner_->resize(size); }
  Result<void> sync() override { return inner_->sync(); }
  void write_out() const noexcept override { inner_->write_out(); }
  Result<void> write_out_range(Position begin, Position end) const override {
    return inner_->write_out_range(begin, end);
  }
  void drop_cache() const noexcept override { inner_->drop_cache(); }
  Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override {
    return inner_->map(size, mode);
  }
  Result<void> check_space() const override { return inner_->check_space(); }
  bool is_named(std::string_view name) const override { return inner_->is_named(name); }

 private:
  std::unique_ptr<StorageFile> inner_;
};

// Passes every call to a backend that it keeps alive, with that backend's threading rules and errors.
// The log therefore still notices deleted files and a full disk. Override open() to wrap the files.
//
// kind() and share() are not passed on, so a snapshot copies the files instead of linking them.
class ForwardingStorage : public StorageBackend {
 public:
  // `inner` is not null.
  explicit ForwardingStorage(std::shared_ptr<StorageBackend> inner) noexcept
      : inner_(std::move(inner)) {}

  std::string describe() const override { return inner_->describe(); }
  Result<std::vector<FileEntry>> list() const override { return inner_->list(); }
  Result<FileStatus> stat(std::string_view name) const override { return inner_->stat(name); }
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    return inner_->open(name, mode);
  }
  Result<void> rename(std::string_view from, std::string_view to) override {
    return inner_->rename(from, to);
  }
  Result<void> remove(std::string_view name) override { return inner_->remove(name); }
  std::optional<std::uint64_t> available_bytes() const noexcept override {
    return inner_->available_bytes();
  }
  Result<void> sync_names() override { return inner_->sync_names(); }
  Result<std::unique_ptr<StorageLock>> lock() override { return inner_->lock(); }
  bool was_replaced() const override { return inner_->was_replaced(); }
  void close_descriptors() noexcept override { inner_->close_descriptors(); }
  bool has_running_writer() const override { return inner_->has_running_writer(); }
  Result<std::unique_ptr<StorageLock>> lock_reader(std::string_view name) override {
    return inner_->lock_reader(name);
  }
  Result<std::unique_ptr<WriterTurn>> queue_for_lock() override { return inner_->queue_for_lock(); }
  std::uint64_t stamp() const override { return inner_->stamp(); }
  std::uint64_t renew_stamp() override { return inner_->renew_stamp(); }

 private:
  std::shared_ptr<StorageBackend> inner_;
};

}  // namespace varve::inline v0
