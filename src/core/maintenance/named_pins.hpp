// NamedPins: the durable pins of a log that is open for writing.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string_view>

#include "maintenance/log_structure.hpp"
#include "maintenance/pin_file.hpp"

namespace varve::inline v0::detail {

// Returns the pin with that name, or nullopt.
std::optional<NamedPin> find_named_pin(const PinList& pins, std::string_view name);

// Thread-safe. Changes hold Pins::lock(), so retention never acts on a list that is being replaced,
// and the structure's lock, so nothing is written after the log was closed.
class NamedPins {
 public:
  explicit NamedPins(LogStructure& structure)
      : structure_(structure), core_(*structure.core), file_(*core_.storage, core_.log) {}

  // Loads the pins. Must be called before the first append and before retention runs.
  Result<void> recover();

  // See Log::pin and Log::unpin. The caller keeps the log's suffix from being truncated.
  Result<NamedPin> set(std::string_view name, Offset offset, const PinOptions& options);
  Result<void> remove(std::string_view name);

  // Moves the pins above `end` to `end`. The caller holds both locks.
  Result<void> lower_to(Offset end);

  // Writes the file again if another program has deleted it. Otherwise retention would delete the
  // pinned records after the next restart. The caller holds the structure's lock.
  Result<void> rewrite_if_deleted();

  PinList list() const;
  std::optional<NamedPin> find(std::string_view name) const;

  // The lowest offset of a pin that has not expired.
  std::optional<std::uint64_t> lowest(LogTime time) const;

 private:
  Result<void> check_offset(std::string_view name, Offset offset) const;
  Result<void> store(PinList pins);

  LogStructure& structure_;
  LogCore& core_;
  PinFile file_;
  mutable std::mutex mutex_;  // of pins_; never held during I/O
  PinList pins_;
};

}  // namespace varve::inline v0::detail
