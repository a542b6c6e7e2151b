// NamedPins: the durable pins of a log that is open for writing.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string_view>

#include "maintenance/log_structure.hpp"
#include "maintenance/pin_file.hpp"
#include "maintenance/reader_pins.hpp"
#include "varve/detail/state/readers_file.hpp"

namespace varve::inline v0::detail {

// Returns the pin with that name, or nullopt.
std::optional<NamedPin> find_named_pin(const PinList& pins, std::string_view name);

// The checks of Log::pin that the writer and readers share. `count` excludes the new pin.
Result<void> check_pin_arguments(std::string_view name, const PinOptions& options);
Result<void> check_pin_count(std::size_t count);
Error pin_out_of_range(Offset offset, OffsetRange log, bool replicated);

// Thread-safe. Changes hold Pins::lock(), so retention never acts on a list that is being replaced,
// and the structure's lock, so nothing is written after the log was closed.
class NamedPins {
 public:
  explicit NamedPins(LogStructure& structure)
      : structure_(structure),
        core_(*structure.core),
        file_(*core_.storage, core_.log, /*is_replica=*/core_.options.replicator != nullptr) {}

  // Loads the pins. Must be called before the first append and before retention runs.
  Result<void> recover();

  // Turns on Options::reader_pins.
  Result<void> allow_readers();

  // See Log::pin and Log::unpin. The caller keeps the log's suffix from being truncated.
  Result<NamedPin> set(std::string_view name, Offset offset, const PinOptions& options);
  Result<void> remove(std::string_view name);

  // Moves the pins above `end` to `end`. The caller holds both locks.
  Result<void> lower_to(Offset end);

  // Writes the file again if another program has deleted it. Otherwise retention would delete the
  // pinned records after the next restart. The caller holds the structure's lock.
  Result<void> rewrite_if_deleted();

  // These two return only the pins in PINS.
  PinList list() const;
  std::optional<NamedPin> find(std::string_view name) const;

  // Whether readers may store pins. list_all() then reads their files; see with_reader_pins().
  bool has_readers() const noexcept { return has_readers_; }
  Result<PinList> list_all(std::string_view name = {}) const;

  // The lowest offset of a pin that has not expired.
  Result<std::optional<std::uint64_t>> lowest(LogTime time) const;

  // To be held, under Pins::lock(), from before lowest() until the start has moved.
  Result<TrimPass> begin_trim() const;

 private:
  Result<void> check_offset(std::string_view name, Offset offset) const;
  Result<void> admit_readers();
  Result<void> store(PinList pins);
  Result<void> remove_from_reader(std::string_view name);
  template <class Change>
  Result<void> change_files(const Change& change);

  LogStructure& structure_;
  LogCore& core_;
  PinFile file_;
  std::atomic<bool> has_readers_{false};  // set under both locks
  mutable std::mutex mutex_;              // of pins_; never held during I/O
  PinList pins_;
};

}  // namespace varve::inline v0::detail
