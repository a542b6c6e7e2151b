// Pins hold back retention: Pin while an object lives, NamedPin across restarts.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "varve/export.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

class [[nodiscard]] Pin;  // here, because gcc 12 refuses it beside VARVE_EXPORT

inline constexpr std::size_t pin_name_bytes_max = 255;
inline constexpr std::size_t named_pins_max = 4096;  // in one log

// Log::pin(name, offset) stores a named pin. On return the pin and all records below it are durable;
// this takes two syncs. Moving a pin needs no free disk space. It protects what a Pin protects.
// Snapshots include it. A replica creates one only with PinOptions::this_replica_only; a named
// reader (Log::open_reader) holds records on all replicas.
//
// With Options::reader_pins, one read-only log at a time may use each name. It syncs no records: if
// a crash or truncate_suffix removes some, the pin moves back. So does an offset that a Reader of
// that log may have reached before a truncation, until the Reader seeks or is destroyed.
//
// Errors: Errc::invalid_argument (the name is empty, longer than pin_name_bytes_max or has control
// characters, there are named_pins_max pins, or the log is a replica), Errc::offset_out_of_range
// outside [start_offset(), high_watermark()], Errc::timed_out (a read-only log's writer is
// stalled), Errc::no_space, Errc::failed, Errc::closed, Errc::read_only.
//
// A NamedPin is a copy of what is stored: destroying or changing it does not affect the log.
struct NamedPin {
  std::string name{};
  Offset offset{};                            // the first offset that retention keeps
  Timestamp updated{};                        // when it was last created or moved
  std::chrono::milliseconds expire_after{0};  // see PinOptions; zero: never

  // Whether retention ignores the pin at that time.
  VARVE_EXPORT bool expired_at(Timestamp now) const noexcept;

  friend bool operator==(const NamedPin&, const NamedPin&) = default;
};

struct PinOptions {
  // Retention ignores the pin once it has not been moved for this long. It stays stored, and moving
  // it makes it effective again. Zero: never. nullopt: never for a new pin, unchanged for an
  // existing one.
  std::optional<std::chrono::milliseconds> expire_after{};

  // Lets a replica create the pin, although the other replicas do not know it. If this replica
  // falls behind their start, it loses the pinned records. Ignored without replication.
  bool this_replica_only = false;
};

// Protects the records from an offset on against the log's Retention, checkpoints and the removal
// of tombstones, until the Pin is destroyed. It does not outlive the process, and does not hold back
// truncate_prefix() or the removal of superseded records. Records that it no longer protects are
// removed within a minute, or when the next segment is sealed. Use it from one thread at a time. It
// may outlive its Log.
class VARVE_EXPORT Pin {
 public:
  Pin(Pin&&) noexcept;  // what was moved from can be assigned to and destroyed, nothing else
  Pin& operator=(Pin&&) noexcept;
  ~Pin();

  // The first offset that is kept.
  Offset offset() const noexcept;

  // Releases the records below `offset`. An offset below offset() has no effect.
  void move_to(Offset offset) noexcept;

 private:
  friend class Log;
  struct Impl;
  explicit Pin(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0
