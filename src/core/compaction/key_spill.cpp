#define XXH_INLINE_ALL  // no link dependency
#include "varve/detail/compaction/key_spill.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include <xxhash.h>

#include "compaction/spill_file.hpp"
#include "varve/detail/compaction/key_map.hpp"

namespace varve::inline v0::detail {

// The buffers of each file get a quarter of the memory. The other half holds the keys of one bucket,
// and later the superseded offsets of one range.
struct KeySpill::Impl {
  struct Hashed {
    XXH128_hash_t hash;
    std::uint64_t offset;
  };

  static constexpr std::uint64_t buffer_bytes_min = 1u << 10;
  static constexpr std::uint64_t buffer_bytes_max = 64u << 10;

  Impl(StorageBackend& files, const Setup& chosen) : storage(files), setup(chosen) {
    const std::uint64_t buckets = room / bucket_records + 1;
    hashes.emplace(storage, buckets, buffer_bytes(buckets));
  }

  std::uint64_t buffer_bytes(std::uint64_t lists) const {
    return std::min(setup.memory_bytes / 4 / lists, buffer_bytes_max);
  }

  std::size_t range_of(std::uint64_t offset) const {
    return static_cast<std::size_t>(std::ranges::upper_bound(range_ends, offset) -
                                    range_ends.begin());
  }

  // Read backwards, a record is superseded if its key has been seen. Returns the number of keys.
  Result<std::uint64_t> resolve_bucket(std::size_t bucket) {
    VARVE_TRY_ASSIGN(KeyMap seen,
                     KeyMap::make(setup.memory_bytes / 2, setup.new_records, setup.seed));
    VARVE_TRY(hashes->read_backwards(bucket, [&](const Hashed& one) -> Result<void> {
      const Bytes key = std::as_bytes(std::span(&one.hash, 1));
      if (seen.find(key)) return superseded->add(range_of(one.offset), one.offset);
      if (one.offset < setup.cleaned || seen.put(key, one.offset)) return {};
      return Error(std::make_error_code(std::errc::not_enough_memory));
    }));
    return std::uint64_t{seen.size()};
  }

  Result<void> load(std::size_t range) {
    loaded_range.reset();
    loaded.clear();
    loaded.reserve(std::min(range_records, records));
    VARVE_TRY(superseded->read_backwards(range, [&](std::uint64_t offset) {
      loaded.push_back(offset);
      return Result<void>();
    }));
    std::ranges::sort(loaded);
    loaded_range = range;
    return {};
  }

  StorageBackend& storage;
  const Setup setup;
  const std::uint64_t lists_max = setup.memory_bytes / 4 / buffer_bytes_min;
  // On average. That fills half of the slots, and leaves a margin for uneven buckets.
  const std::uint64_t bucket_records = setup.memory_bytes / 2 / KeyMap::slot_bytes / 2;
  const std::uint64_t range_records = setup.memory_bytes / 2 / sizeof(std::uint64_t);
  // For new records.
  std::uint64_t room = setup.new_records / bucket_records < lists_max
                           ? setup.new_records
                           : lists_max * bucket_records - 1;
  std::uint64_t records = 0;
  Result<void> status{};
  std::optional<SpillFile<Hashed>> hashes{};             // by bucket
  std::optional<SpillFile<std::uint64_t>> superseded{};  // by range
  std::vector<std::uint64_t> range_ends{};               // of all but the last range
  std::optional<std::size_t> loaded_range{};
  std::vector<std::uint64_t> loaded{};
};

KeySpill::KeySpill(StorageBackend& storage, const Setup& setup)
    : impl_(std::make_unique<Impl>(storage, setup)) {}

KeySpill::~KeySpill() = default;

bool KeySpill::put(Bytes key, std::uint64_t offset) {
  Impl& self = *impl_;
  if (!self.status || self.room == 0 || self.range_ends.size() == self.lists_max) return false;
  if (offset >= self.setup.cleaned) --self.room;
  if (++self.records % self.range_records == 0) self.range_ends.push_back(offset + 1);
  const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data(), key.size(), self.setup.seed);
  self.status = self.hashes->add(hash.high64 % self.hashes->lists(), {hash, offset});
  return self.status.has_value();
}

Result<std::uint64_t> KeySpill::resolve(const std::function<Result<void>()>& go_on) {
  Impl& self = *impl_;
  if (!self.status) return self.status.error();
  const std::size_t ranges = self.range_ends.size() + 1;
  self.superseded.emplace(self.storage, ranges, self.buffer_bytes(ranges));
  std::uint64_t keys = 0;
  for (std::size_t bucket = 0; bucket < self.hashes->lists(); ++bucket) {
    VARVE_TRY(go_on());
    VARVE_TRY_ASSIGN(const std::uint64_t found, self.resolve_bucket(bucket));
    keys += found;
  }
  self.hashes.reset();
  return keys;
}

Result<bool> KeySpill::is_superseded(std::uint64_t offset) {
  const std::size_t range = impl_->range_of(offset);
  if (range != impl_->loaded_range) VARVE_TRY(impl_->load(range));
  return std::ranges::binary_search(impl_->loaded, offset);
}

}  // namespace varve::inline v0::detail
