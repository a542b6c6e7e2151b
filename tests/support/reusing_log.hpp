// Logs that reuse their small segments.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "support/log_files.hpp"

namespace varve::test {

inline Options reusing(Options options = small_options()) {
  options.reuse_segments = true;
  return options;
}

// Appends known records until the log has one more segment.
inline void append_until_roll(Log& log, Ack ack = Ack::os) {
  for (const std::size_t before = log.segments().size(); log.segments().size() == before;)
    append_known(log, log.end_offset().value + 1, ack);
}

// Deletes the first segment.
inline void drop_first(Log& log) {
  REQUIRE(log.truncate_prefix(log.segments().front().offsets.end));
}

// Leaves a new log with a sealed segment, and a few durable records in the file of its first one.
inline void continue_in_reused_file(Log& log) {
  while (log.segments().size() < 2) append_until_roll(log);
  drop_first(log);
  append_until_roll(log);
  append_known(log, log.end_offset().value + 5, Ack::disk);
}

inline std::vector<std::string> free_names(const StorageBackend& storage) {
  std::vector<std::string> names;
  const std::vector<FileEntry> entries = storage.list().value();
  for (const FileEntry& entry : entries)
    if (entry.name.ends_with(".free")) names.push_back(entry.name);
  return names;
}

inline bool any_file_holds(StorageBackend& storage, std::string_view wanted) {
  return std::ranges::any_of(copy_files(storage), [&](const auto& file) {
    return text(file.second).find(wanted) != std::string_view::npos;
  });
}

}  // namespace varve::test
