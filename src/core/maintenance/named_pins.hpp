// NamedPins: the durable pins of a log that is open for writing.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "maintenance/pin_file.hpp"
#include "maintenance/reader_pins.hpp"
#include "varve/detail/append/log_flusher.hpp"
#include "varve/detail/base/holds.hpp"
#include "varve/detail/state/readers_file.hpp"
#include "varve/detail/version/version_set.hpp"

namespace varve::inline v0::detail {

// Returns the pin with that name, or nullopt.
std::optional<NamedPin> find_named_pin(const PinList& pins, std::string_view name);

// Returns the lowest pin that has not expired, as a hold of that kind. An archive consumes nothing,
// so the kind is HoldKind::pin if only archives have pins.
std::optional<Hold> lowest_unexpired(const PinList& pins, HoldKind kind, LogTime time);

// The checks of Log::pin that the writer and readers share. `count` excludes the new pin.
Result<void> check_pin_arguments(std::string_view name, const PinOptions& options);
Result<void> check_pin_count(std::size_t count);
Error pin_out_of_range(Offset offset, OffsetRange log, bool replicated);

// Thread-safe. Changes hold the change lock, so retention never acts on a list that is being
// replaced, and nothing is written after the log was closed.
class NamedPins {
 public:
  NamedPins(VersionSet& versions, LogFlusher& flusher)
      : versions_(versions),
        flusher_(flusher),
        core_(versions.core),
        file_(*core_.storage, core_.log, /*is_replica=*/core_.options.replicator != nullptr) {}

  // Loads the pins. Must be called before the first append and before retention runs.
  Result<void> recover();

  // Turns on Options::reader_pins.
  Result<void> allow_readers();

  // See Log::pin and Log::unpin.
  Result<NamedPin> set(std::string_view name, Offset offset, const PinOptions& options);
  Result<void> remove(std::string_view name);

  // Moves the pins above `end` to `end`.
  Result<void> lower_to(Offset end, const MutexLock& change);

  // Writes PINS and READERS again if another program has deleted them.
  Result<void> rewrite_if_deleted(const MutexLock& change);

  // These two return only the pins in PINS.
  PinList list() const;
  std::optional<NamedPin> find(std::string_view name) const;

  // Whether readers may store pins. list_all() then reads their files; see with_reader_pins().
  bool has_readers() const noexcept { return has_readers_; }
  // The same, after a look at the directory: another process may have turned it on.
  Result<bool> find_readers() const;
  Result<PinList> list_all(std::string_view name = {}) const;

  // The lowest pin that has not expired. Without replicas, a named reader is such a pin too. Any
  // pin below `enough` may be returned instead, which usually saves reading all but one file.
  Result<std::optional<Hold>> lowest(LogTime time, std::uint64_t enough = 0) const;

  // To be held, under the change lock, from before lowest() until the start has moved.
  Result<TrimPass> begin_trim() const;

 private:
  Result<void> check_offset(std::string_view name, Offset offset) const;
  Result<NamedPin> set_in_file(std::string_view name, Offset offset, const PinOptions& options);
  Result<NamedPin> store_pin(std::string_view name, Offset offset, const PinOptions& options);
  Result<void> admit_readers();
  Result<void> store(PinList pins);
  Result<void> list_file();
  Result<void> remove_from_reader(std::string_view name);
  template <class Change>
  Result<void> change_files(const Change& change);

  VersionSet& versions_;
  LogFlusher& flusher_;
  LogCore& core_;
  PinFile file_;
  mutable std::atomic<bool> has_readers_{false};
  mutable std::mutex mutex_;  // of the next two; never held during I/O
  PinList pins_;
  mutable std::string last_lowest_;  // the name that lowest() found when it last read all files
};

}  // namespace varve::inline v0::detail
