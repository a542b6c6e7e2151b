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

inline constexpr std::size_t pin_name_bytes_max = 255;
inline constexpr std::size_t named_pins_max = 4096;  // in one log

// A durable pin as it is stored; see Log::pin(name, offset). This is a copy: destroying or changing
// it does not affect the log.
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
  // existing one. Retention::pin_age does not apply to named pins.
  std::optional<std::chrono::milliseconds> expire_after{};
};

// Protects the records from an offset on against the log's Retention, until the Pin is destroyed or
// was not moved for Retention::pin_age. It does not outlive the process, and does not hold back
// truncate_prefix() or compaction. Records that it no longer protects are removed within a minute,
// or when the next segment is sealed. Use it from one thread at a time. It may outlive its Log.
class VARVE_EXPORT Pin {
 public:
  Pin(Pin&&) noexcept;  // what was moved from can be assigned to and destroyed, nothing else
  Pin& operator=(Pin&&) noexcept;
  ~Pin();

  // The first offset that is kept.
  Offset offset() const noexcept;

  // Gives up what is below `offset`, and counts the pin's age anew. Never goes back: an offset
  // below offset() only does the latter.
  void move_to(Offset offset) noexcept;

 private:
  friend class Log;
  struct Impl;
  explicit Pin(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0
