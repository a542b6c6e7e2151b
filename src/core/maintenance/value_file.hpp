// The VALUES file, which stores the values of varve/values.hpp. The format reference describes it.
//
// It has two pairs of slots. A change writes both slots of the unused pair and syncs once, so a torn
// write leaves the earlier values and a damaged slot leaves its twin. The earlier pair is erased
// afterwards, so that damage to both twins is reported and does not bring old values back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "maintenance/value_codec.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The writer's handle to the file. The caller holds the log's lock. Not thread-safe. After
// has_failed(), it must not be used again.
class ValueFile {
 public:
  ValueFile(StorageBackend& storage, LogId log) : storage_(&storage), log_(log) {}

  // Returns the durable values. The first call that succeeds reads them, and repairs the slots.
  // Errors: Errc::corrupt, Errc::unsupported_format, or the storage's.
  Result<const PackedValues*> load();

  // Durably replaces all values; load() has succeeded, or there is no file. After an error the file
  // holds the old or the new ones.
  Result<void> store(PackedValues values);

  // Whether the file was found or created.
  bool exists() const noexcept { return slot_bytes_ != 0; }

  // Whether a sync has failed, or a write for a reason that is not transient.
  bool has_failed() const noexcept { return failed_; }

 private:
  Result<void> recover(StorageFile& file);
  Result<void> overwrite(StorageFile& file, const PackedValues& values);
  Result<void> replace(const PackedValues& values, std::size_t slot_bytes);
  Result<void> written(Result<void> result) noexcept;
  Result<void> synced(const std::function<Result<void>()>& sync) noexcept;

  StorageBackend* storage_;
  LogId log_;
  std::optional<PackedValues> values_{};
  std::uint64_t generation_ = 0;
  std::size_t slot_bytes_ = 0;  // 0: there is no file
  std::size_t pair_ = 0;        // holds the durable values
  bool failed_ = false;
};

// Reads the values without modifying anything, also while a writer is running. Errors: as
// ValueFile::load().
Result<PackedValues> read_values(StorageBackend& storage, LogId log);

// Describes the file's damage if it has no valid copy, or is missing although the manifest lists it.
Result<std::optional<Damage>> check_values(StorageBackend& storage, LogId log);

// For a snapshot. Returns whether `to` has got the file.
Result<bool> copy_values(StorageBackend& from, StorageBackend& to, LogId log);

}  // namespace varve::inline v0::detail
