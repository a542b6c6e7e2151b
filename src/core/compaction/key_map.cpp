#define XXH_INLINE_ALL  // no link dependency
#include "varve/detail/compaction/key_map.hpp"

#include <algorithm>
#include <new>
#include <string>
#include <system_error>

#include <xxhash.h>

namespace varve::inline v0::detail {

Result<KeyMap> KeyMap::make(std::uint64_t bytes, std::uint64_t keys, std::uint64_t seed) {
  constexpr std::uint64_t least_slots = 16;
  const std::uint64_t needed = keys + keys / 3 + 1;
  KeyMap map;
  map.seed_ = seed;
  map.slots_count_ = static_cast<std::size_t>(
      std::max(least_slots, std::min<std::uint64_t>(bytes / slot_bytes, needed)));
  map.slots_.reset(new (std::nothrow) Slot[map.slots_count_]());
  if (!map.slots_) {
    return Error(std::make_error_code(std::errc::not_enough_memory),
                 "lower Compaction::key_map_bytes: cannot allocate a key map of " +
                     std::to_string(map.bytes()) + " bytes");
  }
  return map;
}

KeyMap::Hash KeyMap::hash(Bytes key) const noexcept {
  const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data(), key.size(), seed_);
  const auto slot = static_cast<std::size_t>(hash.low64 % slots_count_);
  // A search often goes on into the next cache line.
  __builtin_prefetch(&slots_[slot]);
  __builtin_prefetch(&slots_[std::min(slot + 3, slots_count_ - 1)]);
  return {hash.low64, hash.high64, slot};
}

KeyMap::Slot& KeyMap::slot_of(const Hash& key) const noexcept {
  for (std::size_t at = key.slot;; at = at + 1 == slots_count_ ? 0 : at + 1) {
    Slot& slot = slots_[at];
    if (slot.next == 0 || (slot.low == key.low && slot.high == key.high)) return slot;
  }
}

bool KeyMap::put(const Hash& key, std::uint64_t offset) noexcept {
  Slot& slot = slot_of(key);
  if (slot.next == 0) {
    if (size_ + 1 > slots_count_ * 3 / 4) return false;
    ++size_;
  } else {
    add_bits(slot.next - 1, superseded_bit);
  }
  add_bits(offset, known_bit);
  slot = {key.low, key.high, offset + 1};
  return true;
}

std::optional<std::uint64_t> KeyMap::find(const Hash& key) const noexcept {
  const Slot& slot = slot_of(key);
  if (slot.next == 0) return std::nullopt;
  return slot.next - 1;
}

void KeyMap::remember(std::uint64_t end, std::uint64_t bytes) {
  bits_.assign(static_cast<std::size_t>(std::min(bytes, end / remembered_per_byte)), 0);
  first_ = end - bits_.size() * remembered_per_byte;
}

bool KeyMap::find_out(const Hash& key, std::uint64_t offset) noexcept {
  const bool has_later = slot_of(key).next > offset + 1;
  add_bits(offset, known_bit | (has_later ? superseded_bit : 0));
  return has_later;
}

}  // namespace varve::inline v0::detail
