// KeySpill: finds the superseded records among more keys than a KeyMap holds, in linear time.
// docs/internals/core-features.md describes the method.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// For one pass, and one thread. Call put() with each record that has a key, then resolve(), and then
// is_superseded().
class VARVE_EXPORT KeySpill {
 public:
  static constexpr std::uint64_t memory_bytes_min = 32u << 10;

  struct Setup {
    std::uint64_t memory_bytes = memory_bytes_min;
    std::uint64_t cleaned = 0;      // records below this offset supersede none
    std::uint64_t new_records = 0;  // at most so many come from there on
    std::uint64_t seed = 0;         // random
  };

  // Its temporary files are in `storage`, which outlives it.
  KeySpill(StorageBackend& storage, const Setup& setup);
  KeySpill(const KeySpill&) = delete;
  KeySpill& operator=(const KeySpill&) = delete;
  ~KeySpill();

  // Offsets must ascend. False: the record was not noted, because the spill is full or has failed.
  bool put(Bytes key, std::uint64_t offset);

  // Returns the number of different keys among the new records. Errors: those of the files, also
  // during put(), and of `go_on`, which it calls now and then.
  Result<std::uint64_t> resolve(const std::function<Result<void>()>& go_on);

  // Fast if the offsets of successive calls ascend.
  Result<bool> is_superseded(std::uint64_t offset);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::detail
