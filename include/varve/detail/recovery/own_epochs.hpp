// How a log gets epochs that no other log has used: one that was deleted, or of which it is a copy.
#pragma once

#include <cstdint>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The log's id is random already.
inline std::uint32_t first_epoch(const LogId& log, const Options& options) noexcept {
  return draws_epochs(options) ? epoch_of_copy(0, log.low) : 1;
}

// Whether varve has made the log as a copy, or its files are not those that its last writer left.
inline bool is_unadopted_copy(const StorageBackend& storage, const Manifest& manifest,
                              const Options& options) {
  return manifest.is_copy || (draws_epochs(options) && storage.stamp() != manifest.stamp);
}

// Gives a copy epochs of its own. They are durable before a record or a reader's pin can have them.
inline Result<void> adopt_copy(StorageBackend& storage, Manifest& manifest,
                               const Options& options) {
  if (draws_epochs(options)) {
    const std::uint64_t random = random_bits(options.environment.get());
    manifest.begin_epoch(epoch_of_copy(manifest.epoch(), random), manifest.next_offset);
    manifest.stamp = storage.renew_stamp();
  }
  manifest.is_copy = false;
  ++manifest.generation;
  return commit_manifest(storage, manifest);
}

}  // namespace varve::inline v0::detail
