// SpillFile: lists of entries in a temporary file, with one buffered block for each list.
#pragma once

#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The file has no name, and only this object reads it. Each block begins with the position and the
// checksum of the list's previous block, so memory does not grow with the file.
template <class Entry>
class SpillFile {
 public:
  SpillFile(StorageBackend& storage, std::size_t lists, std::size_t buffer_bytes)
      : storage_(storage),
        block_entries_((buffer_bytes - sizeof(Link)) / sizeof(Entry)),
        lists_(lists) {}

  std::size_t lists() const noexcept { return lists_.size(); }

  // Errc::no_space: the file would take more than half of the free space.
  Result<void> add(std::size_t index, const Entry& entry) {
    List& list = lists_[index];
    if (list.buffered.size() == block_entries_) VARVE_TRY(write_block(list));
    list.buffered.reserve(block_entries_);
    list.buffered.push_back(entry);
    return {};
  }

  // Calls `visit`, which returns Result<void>, with the list's entries from the last to the first.
  template <class Visit>
  Result<void> read_backwards(std::size_t index, Visit visit) {
    std::vector<Entry> entries = lists_[index].buffered;
    Link link = lists_[index].last;
    for (std::uint64_t left = lists_[index].blocks;; --left) {
      for (std::size_t i = entries.size(); i > 0; --i) VARVE_TRY(visit(entries[i - 1]));
      if (left == 0) return {};
      VARVE_TRY_ASSIGN(const std::size_t size, file_->read_at({link.position}, block_));
      if (size != block_.size() || checksum(block_) != link.check)
        return Error(std::make_error_code(std::errc::io_error),
                     "a temporary file of compaction is damaged; check the disk");
      entries.resize(block_entries_);
      std::memcpy(&link, block_.data(), sizeof link);
      std::memcpy(entries.data(), block_.data() + sizeof link, size - sizeof link);
    }
  }

 private:
  struct Link {
    std::uint64_t position;
    std::uint64_t check;
  };
  struct List {
    std::vector<Entry> buffered{};
    Link last{};
    std::uint64_t blocks = 0;
  };

  Result<void> create() {
    // No segment with records has this name, and recovery deletes it after a crash.
    const std::string name = compact_name(offset_max);
    bytes_max_ = storage_.available_bytes().value_or(UINT64_MAX) / 2;
    block_.resize(sizeof(Link) + block_entries_ * sizeof(Entry));
    VARVE_TRY_ASSIGN(file_, storage_.open(name, OpenMode::create));
    return storage_.remove(name);
  }

  Result<void> write_block(List& list) {
    if (!file_) VARVE_TRY(create());
    if (end_ + block_.size() > bytes_max_) return Errc::no_space;
    std::memcpy(block_.data(), &list.last, sizeof(Link));
    std::memcpy(block_.data() + sizeof(Link), list.buffered.data(), block_.size() - sizeof(Link));
    VARVE_TRY(file_->write_at({end_}, block_));
    list.last = {end_, checksum(block_)};
    ++list.blocks;
    list.buffered.clear();
    end_ += block_.size();
    return {};
  }

  StorageBackend& storage_;
  const std::size_t block_entries_;
  std::vector<List> lists_;
  std::unique_ptr<StorageFile> file_;
  std::vector<std::byte> block_;
  std::uint64_t end_ = 0;
  std::uint64_t bytes_max_ = 0;
};

}  // namespace varve::inline v0::detail
