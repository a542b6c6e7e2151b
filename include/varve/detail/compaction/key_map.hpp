// KeyMap: the greatest offset of each key, in memory that is bounded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// Remembers 128-bit hashes for keys: two of n keys are taken for one with a chance of about n^2 /
// 2^129, whatever keys they are, for the seed is nobody's to know. Open addressing, at most three
// quarters full.
class VARVE_EXPORT KeyMap {
 public:
  static constexpr std::size_t slot_bytes = 24;

  // A map of at most `bytes`, though of 16 slots at least, and no larger than `keys` of them need.
  // `seed` is random. Errors: ENOMEM.
  static Result<KeyMap> make(std::uint64_t bytes, std::uint64_t keys, std::uint64_t seed);

  struct Hash {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    std::size_t slot = 0;  // the first to look at
  };

  // Also starts to load the key's slot. The cache misses overlap if several keys are hashed before
  // the first is used.
  Hash hash(Bytes key) const noexcept;

  // Notes that `key` has a record at `offset`, which is above all noted so far. False, and nothing
  // noted, if there is no room for another key.
  bool put(const Hash& key, std::uint64_t offset) noexcept;
  bool put(Bytes key, std::uint64_t offset) noexcept { return put(hash(key), offset); }

  // The offset noted last for the key.
  std::optional<std::uint64_t> find(const Hash& key) const noexcept;
  std::optional<std::uint64_t> find(Bytes key) const noexcept { return find(hash(key)); }

  // Takes up to `bytes` more, to remember which of the last records below `end` are superseded. A
  // pass asks that twice, and a slot costs a cache miss. Call it before the first put().
  void remember(std::uint64_t end, std::uint64_t bytes);

  bool knows(std::uint64_t offset) const noexcept { return (bits_of(offset) & known_bit) != 0; }

  // Whether the key of the record at `offset` has a later one. It ignores `key` if knows(offset).
  // Call it after the last put().
  bool is_superseded(const Hash& key, std::uint64_t offset) noexcept {
    return knows(offset) ? (bits_of(offset) & superseded_bit) != 0 : find_out(key, offset);
  }

  std::size_t size() const noexcept { return size_; }
  std::size_t bytes() const noexcept { return slots_count_ * slot_bytes + bits_.size(); }

 private:
  struct Slot {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    std::uint64_t next = 0;  // the offset + 1; 0: the slot is free
  };
  static_assert(sizeof(Slot) == slot_bytes);

  Slot& slot_of(const Hash& key) const noexcept;
  bool find_out(const Hash& key, std::uint64_t offset) noexcept;

  static constexpr std::uint64_t remembered_per_byte = 4;
  static constexpr unsigned known_bit = 1;
  static constexpr unsigned superseded_bit = 2;

  // In the lowest two bits.
  unsigned bits_of(std::uint64_t offset) const noexcept {
    const std::uint64_t at = (offset - first_) / remembered_per_byte;
    return at < bits_.size() ? unsigned{bits_[at]} >> shift_of(offset) : 0;
  }
  void add_bits(std::uint64_t offset, unsigned bits) noexcept {
    const std::uint64_t at = (offset - first_) / remembered_per_byte;
    if (at < bits_.size()) bits_[at] |= static_cast<std::uint8_t>(bits << shift_of(offset));
  }
  static std::uint64_t shift_of(std::uint64_t offset) noexcept {
    return offset % remembered_per_byte * 2;
  }

  std::unique_ptr<Slot[]> slots_{};
  std::size_t slots_count_ = 0;
  std::size_t size_ = 0;
  std::uint64_t seed_ = 0;

  std::uint64_t first_ = 0;  // the offset of the first bits
  std::vector<std::uint8_t> bits_{};
};

}  // namespace varve::inline v0::detail
