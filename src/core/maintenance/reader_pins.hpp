// The named pins that read-only logs store; see Options::reader_pins. Each has a file of its own, so
// no process needs a lock. It takes precedence over an entry of the same name in PINS.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "maintenance/pin_file.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// Of a named reader: its last commit, or the last one that a power loss cannot undo.
enum class PinState : std::uint8_t { latest, durable };

// Returns the writer's `pins` together with those of readers. With a `name`, it reads only that
// reader's file.
Result<PinList> with_reader_pins(PinList pins, StorageBackend& storage, const ManifestFacts& log,
                                 std::string_view name = {}, PinState state = PinState::latest);

// Returns Errc::corrupt if the manifest lists PINS, and the file is missing.
Result<void> check_pin_file_exists(const StorageBackend& storage, const ManifestFacts& log);

// Like check_pins(), and includes a missing PINS.
Result<std::vector<Damage>> find_pin_damage(StorageBackend& storage, const ManifestFacts& log);

// Like read_pins(), and includes those of readers. A missing PINS may be damage.
Result<PinList> read_all_pins(StorageBackend& storage, LogId log, std::string_view name = {});

// Like read_all_pins(), for a read-only log. A pin whose records a crash has removed is moved back
// even if the writer has not recovered the log yet.
Result<PinList> list_pins_as_reader(const LogCore& core, std::string_view name);

struct SettledPin {
  ReaderPin stored{};
  std::size_t slot = 0;  // was written last, unless both copies were equal
};

// Completes an interrupted move or an unsynced commit, so that the next write cannot tear the only
// current copy. Returns nullopt if the name has no file.
Result<std::optional<SettledPin>> settle_reader_pin(StorageBackend& storage, std::string_view name,
                                                    LogId log);

// Durably deletes the reader's file of that pin, if there is one.
Result<void> delete_reader_pin(StorageBackend& storage, std::string_view name);

// Log::pin and Log::unpin of a read-only log. `epoch` is the one in which the reader saw `offset`.
Result<NamedPin> pin_as_reader(LogCore& core, std::string_view name, Offset offset, Epoch epoch,
                               const PinOptions& options);
Result<void> unpin_as_reader(const LogCore& core, std::string_view name);

// Like unpin_as_reader(), but also removes a pin that the writer has set.
Result<void> remove_pin_as_reader(const LogCore& core, std::string_view name);

// Returns Errc::read_only unless the log has Options::reader_pins.
Result<void> check_readers_may_pin(const StorageBackend& storage);

// Copies the pins of `from` into a snapshot with that manifest. Returns whether it has got a PINS.
Result<bool> copy_pins(PinList pins, StorageBackend& from, StorageBackend& to,
                       const ManifestFacts& copy);
// Gives such a snapshot named readers at these positions.
Result<void> copy_readers(PinList readers, StorageBackend& to, const ManifestFacts& copy);

}  // namespace varve::inline v0::detail
