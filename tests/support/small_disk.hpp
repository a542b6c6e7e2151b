// SmallDisk: a storage with a limited number of blocks. As on a real disk, a deleted file keeps its
// blocks for as long as it is open or mapped.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "support/storage_files.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::test {

// Thread-safe. It must outlive its files, and `inner` must change only through it.
class SmallDisk final : public ForwardingStorage {
 public:
  // The capacity grows to what `inner` already holds.
  SmallDisk(const std::shared_ptr<StorageBackend>& inner, std::uint64_t bytes)
      : ForwardingStorage(inner), capacity_(~std::uint64_t{0}) {
    for (const FileEntry& entry : inner->list().value())
      node(entry.name)->take(0, inner->stat(entry.name).value().size).value();
    capacity_ = std::max(bytes / block_bytes, used_);
  }

  // Another program takes all free blocks, but leaves the log at least that much in all.
  void fill(std::uint64_t left_bytes = 0) {
    const std::lock_guard lock(mutex_);
    ballast_ = capacity_ - std::min(capacity_, std::max(used_, left_bytes / block_bytes));
  }
  // Like fill(), but it also takes the first `debt_bytes` that the log frees, and until empty() no
  // file can be created without a free block. So a file that was just deleted cannot be created
  // again, as on XFS, or on an ext4 where root has used its reserve.
  void overdraw(std::uint64_t debt_bytes, std::uint64_t left_bytes = 0) {
    const std::lock_guard lock(mutex_);
    const std::uint64_t kept = used_ - std::min(used_, debt_bytes / block_bytes);
    ballast_ = capacity_ - std::min(capacity_, std::max(kept, left_bytes / block_bytes));
    is_overdrawn_ = true;
  }
  void empty() {
    const std::lock_guard lock(mutex_);
    ballast_ = 0;
    is_overdrawn_ = false;
  }

  // Frees every block of zeros, as a copy with `cp --sparse=always` does. No file may be open.
  void make_sparse() {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, content] : copy_files(*this))
      for (std::size_t at = 0; at + block_bytes <= content.size(); at += block_bytes)
        if (text(content).substr(at, block_bytes).find_first_not_of('\0') == std::string::npos)
          node(name)->give_back(at, at + block_bytes);
  }

  std::optional<std::uint64_t> available_bytes() const noexcept override {
    const std::lock_guard lock(mutex_);
    return free_blocks() * block_bytes;
  }

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    const std::lock_guard lock(mutex_);
    if (mode == OpenMode::create && is_overdrawn_ && free_blocks() == 0 && !stat(name))
      return Error(Errc::no_space, "the small disk has no room for a new file");
    auto file = ForwardingStorage::open(name, mode);
    if (!file) return file;
    if (mode == OpenMode::create) node(name)->give_back(0);
    return std::make_unique<File>(*std::move(file), node(name));
  }
  Result<void> rename(std::string_view from, std::string_view to) override {
    const std::lock_guard lock(mutex_);
    auto renamed = ForwardingStorage::rename(from, to);
    if (renamed) nodes_[std::string(to)] = nodes_.extract(std::string(from)).mapped();
    return renamed;
  }
  Result<void> remove(std::string_view name) override {
    const std::lock_guard lock(mutex_);
    auto removed = ForwardingStorage::remove(name);
    if (removed) nodes_.erase(std::string(name));
    return removed;
  }

 private:
  static constexpr std::uint64_t block_bytes = 4096;

  class Node {
   public:
    explicit Node(SmallDisk& disk) : disk_(disk) {}
    ~Node() { give_back(0); }

    Result<void> take(std::uint64_t begin, std::uint64_t end) {
      const std::lock_guard lock(disk_.mutex_);
      std::set<std::uint64_t> missing;
      for (std::uint64_t block = begin / block_bytes; block * block_bytes < end; ++block)
        if (!blocks_.contains(block)) missing.insert(block);
      if (missing.size() > disk_.free_blocks())
        return Error(Errc::no_space, "the small disk is full");
      disk_.used_ += missing.size();
      blocks_.merge(missing);
      return {};
    }
    void give_back(std::uint64_t begin, std::uint64_t end = ~std::uint64_t{0}) {
      const std::lock_guard lock(disk_.mutex_);
      disk_.used_ -= std::erase_if(blocks_, [&](std::uint64_t block) {
        return block * block_bytes >= begin && (block + 1) * block_bytes <= end;
      });
    }

   private:
    SmallDisk& disk_;
    std::set<std::uint64_t> blocks_;
  };

  class Mapping final : public StorageMapping {
   public:
    Mapping(std::unique_ptr<StorageMapping> inner, std::shared_ptr<Node> of, MapMode mode)
        : inner_(std::move(inner)), node_(std::move(of)), mode_(mode) {}
    std::byte* data() noexcept override { return inner_->data(); }
    std::size_t size() const noexcept override { return inner_->size(); }
    bool faulted() const noexcept override { return inner_->faulted(); }
    Result<void> populate(Position begin, Position end) override {
      const auto taken = node_->take(begin.value, mode_ == MapMode::read ? 0 : end.value);
      return taken ? inner_->populate(begin, end) : taken;
    }

   private:
    std::unique_ptr<StorageMapping> inner_;
    std::shared_ptr<Node> node_;
    MapMode mode_;
  };

  class File final : public ForwardingFile {
   public:
    File(std::unique_ptr<StorageFile> inner, std::shared_ptr<Node> of)
        : File(*inner, inner, std::move(of)) {}
    Result<void> write_at(Position position, Bytes data) override {
      const auto taken = node_->take(position.value, position.value + data.size());
      return taken ? ForwardingFile::write_at(position, data) : taken;
    }
    Result<void> write_zeros(Position begin, Position end) override {
      const auto taken = node_->take(begin.value, end.value);
      return taken ? ForwardingFile::write_zeros(begin, end) : taken;
    }
    Result<void> allocate(std::uint64_t size) override {
      const auto taken = node_->take(0, size);
      return taken ? ForwardingFile::allocate(size) : taken;
    }
    void release(Position begin, Position end) noexcept override {
      node_->give_back(begin.value, end.value);
    }
    Result<void> resize(std::uint64_t size) override {
      auto resized = ForwardingFile::resize(size);
      if (resized) node_->give_back(size);
      return resized;
    }
    Result<bool> resize_if_exclusive(std::uint64_t size) override {
      auto resized = inner_.resize_if_exclusive(size);
      if (resized.value_or(false)) node_->give_back(size);
      return resized;
    }
    Result<void> erase(Position begin, Position end) override {
      auto erased = inner_.erase(begin, end);
      if (erased) node_->give_back(begin.value, end.value);
      return erased;
    }
    Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override {
      auto mapping = ForwardingFile::map(size, mode);
      if (!mapping) return mapping;
      return std::make_unique<Mapping>(*std::move(mapping), node_, mode);
    }

   private:
    File(StorageFile& file, std::unique_ptr<StorageFile>& owner, std::shared_ptr<Node> of)
        : ForwardingFile(std::move(owner)), inner_(file), node_(std::move(of)) {}

    StorageFile& inner_;
    std::shared_ptr<Node> node_;
  };

  std::uint64_t free_blocks() const noexcept {
    return capacity_ - std::min(capacity_, ballast_ + used_);
  }

  std::shared_ptr<Node> node(std::string_view name) {
    std::shared_ptr<Node>& found = nodes_[std::string(name)];
    if (!found) found = std::make_shared<Node>(*this);
    return found;
  }

  mutable std::recursive_mutex mutex_;
  std::uint64_t capacity_;  // these three in blocks
  std::uint64_t used_ = 0;
  std::uint64_t ballast_ = 0;
  bool is_overdrawn_ = false;
  std::map<std::string, std::shared_ptr<Node>> nodes_;
};

}  // namespace varve::test
