// A storage whose growing files are charged to a budget.
#pragma once

#include <cstdint>
#include <memory>

#include "varve/storage.hpp"

namespace varve::inline v0::stream {

// Called on any thread, under the locks of a log.
class SpaceMeter {
 public:
  virtual ~SpaceMeter() = default;

  // A segment is about to grow by `growth` to `size` bytes. An error refuses that.
  virtual Result<void> grow(std::int64_t growth, std::int64_t size) = 0;
  // For StorageBackend::available_bytes, by which a log sizes its files.
  virtual std::int64_t available() noexcept = 0;
  // For StorageBackend::unused_bytes.
  virtual std::int64_t unused() noexcept { return available(); }
};

// Only segments are metered. Manifests, indexes and replica state are small, and deleting records
// needs them.
std::shared_ptr<StorageBackend> make_metered_storage(std::shared_ptr<StorageBackend> storage,
                                                     std::shared_ptr<SpaceMeter> meter);

}  // namespace varve::inline v0::stream
