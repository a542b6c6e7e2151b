// The PINS file, which stores a log's named pins. The format reference describes its layout.
//
// It holds two copies of the list, which are overwritten in place one after the other. Moving or
// removing a pin therefore needs no free disk space, and a torn write leaves one valid copy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "varve/detail/store/format.hpp"
#include "varve/observer.hpp"
#include "varve/pin.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

using PinList = std::vector<NamedPin>;  // sorted by name

// The writer's handle to the file. The caller holds the log's lock. Not thread-safe.
class PinFile {
 public:
  PinFile(StorageBackend& storage, LogId log) : storage_(&storage), log_(log) {}

  // Returns the stored pins after making them durable, and repairs a damaged or outdated copy.
  // Errors: Errc::corrupt, Errc::unsupported_format, or the storage's.
  Result<PinList> recover();

  // Durably replaces the list. After an error the file holds the old or the new list; unless the
  // error is transient (see is_transient), store() must not be called again.
  Result<void> store(const PinList& pins);

 private:
  Result<void> overwrite(StorageFile& file, Bytes copy);
  Result<void> replace(Bytes copy);

  StorageBackend* storage_;
  LogId log_;
  std::uint64_t generation_ = 0;
  std::uint64_t slot_bytes_ = 0;  // 0: there is no usable file
  std::size_t valid_slot_ = 0;    // holds the latest durable copy, and is overwritten last
};

// Reads the pins without modifying anything, also while a writer is running. Errors: as
// PinFile::recover().
Result<PinList> read_pins(StorageBackend& storage, LogId log);

// Describes the damage if the file exists and has no valid copy.
Result<std::optional<Damage>> check_pins(StorageBackend& storage, LogId log);

// Moves the pins above `end` to `end`. Returns whether there were any.
bool lower_pins(PinList& pins, Offset end) noexcept;

// Copies the pins into a snapshot that ends at `end`.
Result<void> copy_pins(StorageBackend& from, StorageBackend& to, LogId log, Offset end);

}  // namespace varve::inline v0::detail
