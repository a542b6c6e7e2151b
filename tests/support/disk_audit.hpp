// Accounts for every byte in a log's folder, from the outside. Each function returns what is wrong,
// or an empty text. It knows the files from the format reference, not from the library's code.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "support/small_log.hpp"
#include "support/storage_files.hpp"
#include "support/workload.hpp"
#include "varve/detail/base/log_space.hpp"
#include "varve/log.hpp"
#include "varve/salvage.hpp"

namespace varve::test {

enum class FileRole : std::uint8_t {
  small,       // has a bounded size, and stays
  segment,     // live, or dropped and not yet freed
  index,       // leaves with its segment
  checkpoint,  // the current one, or one that was replaced
  reserve,     // disk space for the next segment or checkpoint
  free,        // a dropped segment that waits to be reused or freed
  unfinished,  // before its rename
  unknown,
};

inline FileRole role_of(std::string_view name) {
  for (const char* small : {"LOCK", "MANIFEST", "MANIFEST.2", "PINS", "VALUES", "READERS",
                            "REPLICA", "START", ".stamp"})
    if (name == small) return FileRole::small;
  if (name == "spare.log" || name == "CHECKPOINT.spare") return FileRole::reserve;
  // An unfinished pin may be another process's, so it stays until its name is created again.
  if (name.starts_with("key_v1_") || name.find(".pin") != std::string_view::npos)
    return FileRole::small;
  if (name.ends_with(".log")) return FileRole::segment;
  if (name.ends_with(".idx")) return FileRole::index;
  if (name.ends_with(".checkpoint")) return FileRole::checkpoint;
  if (name.ends_with(".free")) return FileRole::free;
  if (name.ends_with(".new") || name.ends_with(".compact")) return FileRole::unfinished;
  return FileRole::unknown;
}

// Leaves out a file that a background thread removes meanwhile.
inline std::map<std::string, std::uint64_t> file_sizes(const StorageBackend& storage) {
  std::map<std::string, std::uint64_t> sizes;
  const std::vector<FileEntry> entries = storage.list().value();
  for (const FileEntry& entry : entries)
    if (const auto status = storage.stat(entry.name)) sizes[entry.name] = status->size;
  return sizes;
}

// Holds between any two calls. With a limit, the log must have no background thread.
inline std::string audit_files(StorageBackend& storage, const Options& options = {}) {
  std::map<std::string, std::uint64_t> counted;
  for (const auto& [name, size] : file_sizes(storage)) {
    const FileRole role = role_of(name);
    if (role == FileRole::unknown) return name + " has no role";
    if (role == FileRole::segment || role == FileRole::free || name == "spare.log")
      counted[name] = size;
  }
  const auto fits = [&] {
    std::uint64_t bytes = 0;
    for (const auto& file : counted) bytes += file.second;
    return bytes <= options.log_bytes_max + std::uint64_t{2} * options.segment_bytes;
  };
  if (options.log_bytes_max == 0 || fits()) return {};
  // A segment keeps its length when it gives back the blocks after its end.
  std::string listing = "these files exceed log_bytes_max by more than two segments:";
  for (const auto& [name, content] : copy_files(storage)) {
    if (!counted.contains(name)) continue;
    counted[name] = text(content).find_last_not_of('\0') + 1;
    listing += " " + name + " " + std::to_string(counted[name]);
  }
  return fits() ? "" : listing;
}

// Between two calls of a writer without a background thread, it knows each file that is not live.
inline std::string audit_account(const StorageBackend& storage, const Log& log) {
  const std::vector<SegmentInfo> segments = log.segments();
  const std::vector<detail::SpaceUse> account = detail::disk_account(log);
  int checkpoints = 0;
  for (const auto& [name, size] : file_sizes(storage)) {
    const FileRole role = role_of(name);
    if (role == FileRole::small || role == FileRole::index || name == "spare.log") continue;
    if (role == FileRole::checkpoint && ++checkpoints == 1) continue;
    if (std::ranges::count(segments, name, &SegmentInfo::file) == 0 &&
        std::ranges::count(account, name, &detail::SpaceUse::name) == 0)
      return name + " is neither live nor in the account";
  }
  return {};
}

// Holds for a log that is closed or has had a quiet minute, if nobody else has its files open.
inline std::string audit_files_at_rest(const StorageBackend& storage,
                                       const std::vector<SegmentInfo>& segments) {
  int checkpoints = 0;
  for (const auto& [name, size] : file_sizes(storage)) {
    const FileRole role = role_of(name);
    if (role == FileRole::small || role == FileRole::reserve) continue;
    if (role == FileRole::checkpoint && ++checkpoints == 1) continue;
    const std::string owner = name.substr(0, name.find('.')) + ".log";
    const auto segment = std::ranges::find(segments, owner, &SegmentInfo::file);
    if (segment == segments.end() || (role != FileRole::segment && role != FileRole::index))
      return name + " is left behind";
  }
  return {};
}

// Ticks as the manual asks of a log without a thread, until deleted records must be gone.
inline Result<void> pass_a_minute(Log& log, SettableEnvironment& clock) {
  const std::int64_t begin_ms = clock.now().time_since_epoch().count();
  for (std::int64_t ms = 0; ms <= 60'000; ms += 4000) {
    clock.set(begin_ms + ms);
    if (auto ticked = log.tick(); !ticked) return ticked;
  }
  return {};
}

// Records that were removed, known by some of their random bytes.
class RemovedRecords {
 public:
  // Ignores a record whose value is too short or too plain to be told from others.
  void add(const OwnedRecord& record, const std::string& label) {
    if (!record.value || record.value->size() < mark_bytes) return;
    const std::string mark = record.value->substr(0, mark_bytes);
    if (mark.find_first_not_of(mark.front()) != std::string::npos) labels_.emplace(mark, label);
  }
  bool empty() const noexcept { return labels_.empty(); }

  // No file has their bytes.
  std::string audit_erased(StorageBackend& storage) const {
    if (empty()) return {};
    for (const auto& [name, content] : copy_files(storage))
      for (const auto& [mark, label] : labels_)
        if (text(content).find(mark) != std::string_view::npos)
          return std::string(name).append(" has ").append(label);
    return {};
  }

  // Salvage does not bring them back into a log that has lost its manifest. Changes `storage`.
  std::string audit_salvage(const std::shared_ptr<StorageBackend>& storage, Options options) const {
    if (empty()) return {};
    for (const char* name : {"MANIFEST", "MANIFEST.2"})
      write_file(*storage, name, bytes("damaged"));
    if (const auto done = salvage(*storage); !done) return "salvage: " + done.error().message();
    options.access = Access::read_only;
    const auto log = Log::open(storage, std::move(options));
    if (!log) return "after salvage: " + log.error().message();
    Reader reader = log->reader(log->start_offset());
    for (const RecordView& record : reader) {
      const std::string mark(text(record.value.value_or(Bytes())).substr(0, mark_bytes));
      if (labels_.contains(mark)) return "salvage brings back " + labels_.at(mark);
    }
    return reader.status() ? "" : "after salvage: " + reader.status().error().message();
  }

 private:
  static constexpr std::size_t mark_bytes = 12;

  std::map<std::string, std::string> labels_;  // by mark
};

// Below this offset no record has a segment.
inline Offset first_stored(const Log& log) {
  const std::vector<SegmentInfo> segments = log.segments();
  return segments.empty() ? log.start_offset() : segments.front().offsets.begin;
}

}  // namespace varve::test
