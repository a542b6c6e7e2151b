// Sync marks: three words in the first page of REPLICA that say which syncs have succeeded, so that
// opening after a kill need not repeat them. A mark is stored after its sync and is never synced
// itself. It is a hash of what was synced, so a lost or outdated mark only costs that sync.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/record.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

class SyncMarks {
 public:
  static constexpr std::size_t state_at = 32;
  static constexpr std::size_t manifest_at = 40;
  static constexpr std::size_t pins_at = 48;

  // Marks hold only where they were made, because a copy of the files may not be synced.
  explicit SyncMarks(const StorageBackend& storage) : seed_(checksum(bytes(storage.describe()))) {}

  // REPLICA has no write that awaits a sync. Releases without marks change `cuts` when they open it.
  std::uint64_t of_state(std::uint64_t generation, std::uint64_t cuts,
                         std::uint64_t requested_start) const noexcept {
    return hash({generation, cuts, requested_start});
  }

  // The manifest is durable with its name, and so is the deletion of the segments that it drops.
  std::uint64_t of_manifest(const LogId& log, std::uint64_t generation) const noexcept {
    return hash({log.low, log.high, generation});
  }

  // PINS is durable with its name and these bytes.
  std::uint64_t of_pins(Bytes file) const noexcept { return checksum(file, seed_); }

 private:
  std::uint64_t hash(const std::array<std::uint64_t, 3>& values) const noexcept {
    std::array<std::byte, sizeof values> encoded{};
    for (std::size_t i = 0; i < values.size(); ++i) store_le(encoded.data() + 8 * i, values[i]);
    return checksum(encoded, seed_);
  }

  std::uint64_t seed_;
};

// False after any error.
inline bool has_sync_mark(StorageBackend& storage, std::size_t at, std::uint64_t mark) {
  const auto file = storage.open(replica_name, OpenMode::read);
  std::array<std::byte, 8> stored{};
  return file && (*file)->read_at({at}, stored).value_or(0) == stored.size() &&
         load_le<std::uint64_t>(stored.data()) == mark;
}

// Whether that manifest of a replica that was not closed has its mark.
inline bool has_sync_mark(StorageBackend& storage, const ManifestFacts& manifest) {
  return manifest.replicated && !manifest.clean && !manifest.truncating &&
         has_sync_mark(storage, SyncMarks::manifest_at,
                       SyncMarks(storage).of_manifest(manifest.log, manifest.generation));
}

}  // namespace varve::inline v0::detail
