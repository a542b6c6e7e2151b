// RecordBlock: copies of consecutive records, in the columns of a varve_record_block.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "c/convert.hpp"

namespace varve::inline v0::c {

class Column {
 public:
  void clear() noexcept {
    data_.clear();
    sizes_.clear();
    absent_count_ = 0;
  }

  void add(const std::optional<Bytes>& bytes) {
    sizes_.push_back(bytes ? static_cast<std::int64_t>(bytes->size()) : -1);
    if (bytes)
      data_.insert(data_.end(), bytes->begin(), bytes->end());
    else
      ++absent_count_;
  }

  // Adds the only string, without a copy. The caller sets varve_column::data.
  void add_size(std::size_t size) { sizes_.push_back(static_cast<std::int64_t>(size)); }

  std::size_t size() const noexcept { return data_.size(); }

  varve_column view() const noexcept {
    return {{data_.data(), data_.size()}, sizes_.data(), sizes_.size(), absent_count_};
  }

 private:
  std::vector<std::byte> data_;
  std::vector<std::int64_t> sizes_;
  std::size_t absent_count_ = 0;
};

class RecordBlock {
 public:
  // Empties the block, and keeps its memory.
  void reset(std::size_t count_max, std::size_t bytes_max) noexcept {
    count_max_ = count_max;
    bytes_max_ = bytes_max;
    borrowed_.reset();
    const auto clear = [](auto&... columns) { (columns.clear(), ...); };
    clear(offsets_, timestamps_ms_, append_times_ms_, epochs_, header_counts_);
    clear(keys_, values_, header_names_, header_values_);
  }

  // A value that fills the block by itself is borrowed from the reader.
  void add(const RecordView& record) {
    if (empty() && record.value && record.value->size() >= bytes_max_) {
      borrowed_ = record.value;
      values_.add_size(record.value->size());
    } else {
      values_.add(record.value);
    }
    keys_.add(record.key);
    const std::size_t earlier_headers = header_names_.view().count;
    for (const Header& header : record.headers) {
      header_names_.add(bytes(header.name));
      header_values_.add(header.value);
    }
    header_counts_.push_back(header_names_.view().count - earlier_headers);
    offsets_.push_back(record.offset.value);
    timestamps_ms_.push_back(record.timestamp.time_since_epoch().count());
    append_times_ms_.push_back(record.append_time.time_since_epoch().count());
    epochs_.push_back(record.epoch.value);
  }

  bool empty() const noexcept { return offsets_.empty(); }

  bool full() const noexcept {
    return borrowed_ || offsets_.size() >= count_max_ ||
           keys_.size() + values_.size() + header_names_.size() + header_values_.size() >=
               bytes_max_;
  }

  // The offset of the last record. The block must not be empty.
  Offset last() const noexcept { return {offsets_.back()}; }

  const varve_record_block& view() noexcept {
    view_ = {
        offsets_.size(),      offsets_.data(),       timestamps_ms_.data(), append_times_ms_.data(),
        epochs_.data(),       header_counts_.data(), keys_.view(),          values_.view(),
        header_names_.view(), header_values_.view()};
    if (borrowed_) view_.values.data = from_bytes(borrowed_);
    return view_;
  }

 private:
  std::size_t count_max_ = 0;
  std::size_t bytes_max_ = 0;
  std::vector<std::uint64_t> offsets_;
  std::vector<std::int64_t> timestamps_ms_, append_times_ms_;
  std::vector<std::uint32_t> epochs_;
  std::vector<std::size_t> header_counts_;
  Column keys_, values_, header_names_, header_values_;
  std::optional<Bytes> borrowed_;
  varve_record_block view_{};
};

}  // namespace varve::inline v0::c
