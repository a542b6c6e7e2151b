// What tests of checkpoints share.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "support/log_tools.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/logger.hpp"

namespace varve::test {

// Returns "offset:state", "none", or the error's message.
inline std::string checkpoint_text(const Log& log) {
  auto checkpoint = log.last_checkpoint();
  if (!checkpoint.has_value()) return checkpoint.error().message();
  if (!*checkpoint) return "none";
  const auto state = (*checkpoint)->read_all();
  if (!state) return state.error().message();
  return std::to_string((*checkpoint)->info().offset.value) + ":" + *state;
}

inline std::vector<std::string> checkpoint_files(const StorageBackend& storage) {
  std::vector<std::string> names;
  for (const FileEntry& entry : storage.list().value())
    if (detail::is_checkpoint_name(entry.name)) names.push_back(entry.name);
  return names;
}

// Appends up to offset `end`. About 30 records fill a small segment.
inline void append_until(Log& log, std::uint64_t end) {
  while (log.end_offset().value < end) {
    const std::string key = std::to_string(log.end_offset().value);
    const std::string value = key + std::string(400, '.');
    REQUIRE(log.append({.key = bytes(key), .value = bytes(value)}, os_ack));
  }
}

// The names of the events that a log has written.
class EventNames final : public Logger {
 public:
  void log(const LogEvent& event) override {
    const std::lock_guard lock(mutex_);
    names_.emplace_back(event.name);
  }
  std::ptrdiff_t count(std::string_view name) const {
    const std::lock_guard lock(mutex_);
    return std::count(names_.begin(), names_.end(), name);
  }

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> names_;
};

}  // namespace varve::test
