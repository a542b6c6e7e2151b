// Tail: what a replica knows of the entries at its log's end without reading them: their terms, and
// the offsets after them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "raft/protocol/readers.hpp"

namespace varve::inline v0::raft {

class Tail {
 public:
  struct Entry {
    std::uint64_t term = 0;
    std::uint64_t end_offset = 0;
    std::uint64_t total_bytes = 0;  // that all up to it take in memory
  };

  // Begins anew after the entry of that index.
  void reset(std::uint64_t index, std::uint64_t term, std::uint64_t end_offset) {
    entries_.clear();
    readers_.clear();
    base_index_ = index;
    base_ = {term, end_offset, 0};
  }

  std::uint64_t first_index() const noexcept { return base_index_; }  // the first that is known
  std::uint64_t last_index() const noexcept { return base_index_ + entries_.size(); }
  std::uint64_t bytes() const noexcept { return bytes_after(base_index_); }
  const Entry& last() const noexcept { return entries_.empty() ? base_ : entries_.back(); }

  // The last entry that is committed and visible to readers. reset() does not change it.
  std::uint64_t committed() const noexcept { return committed_; }
  void set_committed(std::uint64_t index) noexcept { committed_ = index; }

  // Null: not known (any more, or yet).
  const Entry* find(std::uint64_t index) const noexcept {
    if (index == base_index_) return &base_;
    if (index < base_index_ || index > last_index()) return nullptr;
    return &entries_[static_cast<std::size_t>(index - base_index_ - 1)];
  }
  std::optional<std::uint64_t> term_of(std::uint64_t index) const noexcept {
    const Entry* entry = find(index);
    return entry != nullptr ? std::optional(entry->term) : std::nullopt;
  }

  // What the entries after that one take, which is known.
  std::uint64_t bytes_after(std::uint64_t index) const noexcept {
    return last().total_bytes - find(index)->total_bytes;
  }

  void append(std::uint64_t term, std::uint64_t records, std::uint64_t bytes) {
    entries_.push_back({term, last().end_offset + records, last().total_bytes + bytes});
  }

  // Forgets the entries from `index` on.
  void truncate(std::uint64_t index) noexcept {
    while (!entries_.empty() && last_index() >= index) entries_.pop_back();
    readers_.erase(readers_.lower_bound(index), readers_.end());
  }

  // The last entry holds that table.
  void note_readers(ReaderTable table) { readers_[last_index()] = std::move(table); }
  // The last table up to entry `index` that was not dropped; null: none.
  const ReaderTable* readers_at(std::uint64_t index) const noexcept {
    const auto after = readers_.upper_bound(index);
    return after != readers_.begin() ? &std::prev(after)->second : nullptr;
  }
  void drop_readers(std::uint64_t last) noexcept {
    readers_.erase(readers_.begin(), readers_.upper_bound(last));
  }

  // Forgets the entries before `index`.
  void trim(std::uint64_t index) noexcept {
    for (; base_index_ < index && !entries_.empty(); ++base_index_) {
      base_ = entries_.front();
      entries_.pop_front();
    }
  }

  // The last entry before the run of one term that `index` is in.
  std::uint64_t before_run(std::uint64_t index) const noexcept {
    const auto term = term_of(index);
    while (index > base_index_ && term_of(index) == term) --index;
    return index;
  }

  // Returns the first known entry that ends at `offset` or later; nullopt if the log ends earlier.
  std::optional<std::uint64_t> first_reaching(std::uint64_t offset) const noexcept {
    if (offset <= base_.end_offset) return base_index_;
    const auto found =
        std::partition_point(entries_.begin(), entries_.end(),
                             [&](const Entry& entry) { return entry.end_offset < offset; });
    if (found == entries_.end()) return std::nullopt;
    return base_index_ + 1 + static_cast<std::uint64_t>(found - entries_.begin());
  }

 private:
  std::uint64_t committed_ = 0;
  std::uint64_t base_index_ = 0;
  Entry base_{};
  std::deque<Entry> entries_;
  std::map<std::uint64_t, ReaderTable> readers_;  // by index
};

}  // namespace varve::inline v0::raft
