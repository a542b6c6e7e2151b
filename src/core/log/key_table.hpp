// KeyTable: the hash table of a KeyIndex. It has the last offset of each key, but not the key.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "runtime/sip_hash.hpp"
#include "varve/detail/base/direct_buffer.hpp"

namespace varve::inline v0::detail {

// 95 bits of a hash with a secret. Two of a billion keys collide with a chance of one in 10^11,
// whoever has chosen them.
struct [[gnu::packed]] KeyHash {
  std::uint64_t high = 0;
  std::uint32_t low = 0;  // odd; 0 in a free slot

  static KeyHash of(Bytes key, const SipHash::Words& secret) noexcept {
    const SipHash::Words words = SipHash::of(key, secret);
    return {words[0], static_cast<std::uint32_t>(words[1]) | 1U};
  }
  bool operator==(const KeyHash& other) const noexcept {
    return high == other.high && low == other.low;
  }
};

struct [[gnu::packed]] KeyEntry {
  KeyHash hash{};
  std::uint64_t place = 0;  // twice the offset, plus 1 for a tombstone

  std::uint64_t offset() const noexcept { return place >> 1U; }
  bool is_tombstone() const noexcept { return (place & 1U) != 0; }
  bool is_used() const noexcept { return hash.low != 0; }
};

// Free slots. Many are in large pages, which saves most page faults, and a miss of the TLB for each
// key. They stay where they are when this is moved.
class KeySlots {
 public:
  explicit KeySlots(std::size_t count) {
    constexpr std::size_t large_bytes_min = 8U << 20U;
    if (count * sizeof(KeyEntry) < large_bytes_min) {
      few_.resize(count);
      all_ = few_;
      return;
    }
    many_ = DirectBuffer(count * sizeof(KeyEntry));
    all_ = {reinterpret_cast<KeyEntry*>(many_.data()), count};
    if (!many_.is_fork_safe()) std::uninitialized_fill(all_.begin(), all_.end(), KeyEntry());
  }

  std::span<KeyEntry> all() const noexcept { return all_; }

 private:
  std::vector<KeyEntry> few_{};
  DirectBuffer many_{};  // has zeros if it is mapped
  std::span<KeyEntry> all_{};
};

// Linear probing. Slots are in the order of their hashes, so resizing reads and writes in sequence.
// It is between two thirds and 85% full, unless more was reserved. Unchanged after std::bad_alloc.
class KeyTable {
 public:
  std::size_t size() const noexcept { return size_; }
  bool has_room(std::size_t more) const noexcept {
    return (size_ + more) * 20 <= slots_.size() * 17;
  }

  // The cache misses overlap if several keys are prefetched before the first is used. Always
  // inline, because gcc drops calls of a function that only prefetches.
  [[gnu::always_inline]] void prefetch(const KeyHash& hash) const noexcept {
    const std::size_t at = home_of(hash);
    __builtin_prefetch(&slots_[at]);
    __builtin_prefetch(&slots_[std::min(at + 3, slots_.size() - 1)]);
  }

  std::optional<KeyEntry> find(const KeyHash& hash) const noexcept {
    const KeyEntry& slot = slots_[slot_of(hash)];
    return slot.is_used() ? std::optional(slot) : std::nullopt;
  }

  // Needs has_room(1).
  void put(const KeyEntry& entry) noexcept {
    KeyEntry& slot = slots_[slot_of(entry.hash)];
    size_ += slot.is_used() ? 0U : 1U;
    slot = entry;
  }

  void reserve(std::size_t more) {
    if (!has_room(more)) resize(size_ + more, [](const KeyEntry& /*entry*/) { return true; });
  }

  // Frees what reserve() has taken in vain.
  void shrink() {
    if (slots_.size() > slots_for(size_ + size_ / 16 + slots_min))
      resize(size_, [](const KeyEntry& /*entry*/) { return true; });
  }

  template <class Predicate>
  void keep_if(const Predicate& keeps) {
    const auto kept = static_cast<std::size_t>(std::ranges::count_if(
        slots_, [&](const KeyEntry& slot) { return slot.is_used() && keeps(slot); }));
    if (kept != size_) resize(kept, keeps);
  }

  // In no order.
  template <class Predicate>
  std::vector<KeyEntry> entries_if(const Predicate& is_wanted) const {
    std::vector<KeyEntry> entries;
    for (const KeyEntry& slot : slots_)
      if (slot.is_used() && is_wanted(slot)) entries.push_back(slot);
    return entries;
  }

 private:
  static constexpr std::size_t slots_min = 32;
  static std::size_t slots_for(std::size_t keys) noexcept {
    return std::max(slots_min, keys + keys / 2);
  }

  std::size_t home_of(const KeyHash& hash) const noexcept {
    return static_cast<std::size_t>((hash.high >> 32U) * slots_.size() >> 32U);
  }

  std::size_t slot_of(const KeyHash& hash) const noexcept {
    std::size_t at = home_of(hash);
    while (slots_[at].is_used() && slots_[at].hash != hash)
      at = at + 1 == slots_.size() ? 0 : at + 1;
    return at;
  }

  template <class Predicate>
  void resize(std::size_t keys, const Predicate& keeps) {
    const KeySlots old = std::exchange(memory_, KeySlots(slots_for(keys)));
    slots_ = memory_.all();
    size_ = 0;
    for (const KeyEntry& slot : old.all())
      if (slot.is_used() && keeps(slot)) put(slot);
  }

  KeySlots memory_{slots_min};
  std::span<KeyEntry> slots_ = memory_.all();
  std::size_t size_ = 0;
};

}  // namespace varve::inline v0::detail
