// HashedRecords: decodes the records of a frame a few ahead of their use, and hashes their keys. A
// KeyMap is far larger than the processor's caches, and its slots then load together.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "varve/detail/compaction/key_map.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/frame_records.hpp"
#include "varve/detail/store/record_cursor.hpp"

namespace varve::inline v0::detail {

struct HashedRecord {
  RecordView view{};   // without epoch and append time
  Bytes bytes{};       // as it is stored
  KeyMap::Hash key{};  // if it has a key, and there is a map that needs it
};

class HashedRecords {
 public:
  // Borrows both. `map` may be null. `only_unknown`: the hashes are for KeyMap::is_superseded().
  void start(const FrameRecords& records, const KeyMap* map, bool only_unknown = false) noexcept {
    records_ = &records;
    map_ = map;
    only_unknown_ = only_unknown;
    rest_ = records.records();
    taken_ = decoded_ = 0;
  }

  // Call it once for each record. The result is valid until the next call. Null: it is malformed.
  const HashedRecord* next() noexcept {
    if (taken_ == decoded_) decode_ahead();
    return taken_ == decoded_ ? nullptr : &window_[taken_++ % ahead];
  }

 private:
  static constexpr std::uint32_t ahead = 16;

  [[gnu::flatten]] void decode_ahead() noexcept {
    const std::uint32_t end = decoded_ + std::min(ahead, records_->count() - decoded_);
    for (; decoded_ < end; ++decoded_) {
      HashedRecord& record = window_[decoded_ % ahead];
      const std::byte* const begin = rest_.data();
      // The next frame loads meanwhile, as in a scan.
      __builtin_prefetch(begin + RecordCursor::ahead_bytes);
      __builtin_prefetch(begin + RecordCursor::ahead_bytes + 64);
      if (!decode_record(rest_, records_->base_time_ms(), record.view)) return;
      record.view.offset = {records_->offset_of(decoded_)};
      record.bytes = Bytes(begin, rest_.data());
      if (map_ == nullptr || !record.view.key) continue;
      if (!only_unknown_ || !map_->knows(record.view.offset.value))
        record.key = map_->hash(*record.view.key);
    }
  }

  const FrameRecords* records_ = nullptr;
  const KeyMap* map_ = nullptr;
  bool only_unknown_ = false;
  Bytes rest_{};
  std::uint32_t taken_ = 0;
  std::uint32_t decoded_ = 0;
  std::array<HashedRecord, ahead> window_{};
};

}  // namespace varve::inline v0::detail
