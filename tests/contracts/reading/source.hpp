// Source: one interface through which the probe reads.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "varve/log.hpp"
#ifdef VARVE_PROBE_TIER
#include "varve/tier/archive.hpp"
#endif

namespace varve::probe {

// How long a source waits for a record. The adapter asks again if one must still come.
inline constexpr std::chrono::milliseconds patience{3};

// The result of one step: "record" with its value, "timeout", "end", or "error" with its message.
struct Step {
  std::string kind;
  std::string text{};
};

inline Step record_step(const RecordView& record) {
  return {"record", std::string(text(record.value.value()))};
}

// The value "old-0007-xxx" has the key "0007".
inline std::string key_of(const std::string& value) { return value.substr(4, 4); }

// Any member may throw Exception instead of returning an error.
class Source {
 public:
  virtual ~Source() = default;
  virtual Step next() = 0;
  virtual Step next_in_child() { return next(); }
  virtual void move_to(Offset /*offset*/) {}
  virtual void select(const std::string& /*key*/) {}  // that next() looks up
  virtual Step await_end() { return {"timeout"}; }
};

struct Opening {
  std::string kind;
  std::string directory;
  std::optional<Offset> start;
};

std::unique_ptr<Source> open_source(Log& log, const Opening& how);

// The C API has a read-only log of its own.
class CSource : public Source {
 public:
  virtual void close_log() = 0;
};
std::unique_ptr<CSource> open_c_source(const Opening& how);

#ifdef VARVE_PROBE_TIER
tier::Archive open_archive(const std::string& directory);  // of the log in that directory
#endif

}  // namespace varve::probe
