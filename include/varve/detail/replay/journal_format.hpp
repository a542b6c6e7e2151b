// The records of a journal, and the paths between it and its logs. See docs/internals/format.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "varve/detail/base/endian.hpp"
#include "varve/file_storage.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

inline constexpr std::uint8_t journal_key_version = 1;

// A log that depends on the journal holds a *lease*. Its random id is in the log's manifest and in
// each of its records, so records of an earlier lease are never replayed.
enum class JournalKind : std::uint8_t { lease = 1, frames = 2, release = 3 };

struct JournalRecord {
  JournalKind kind = JournalKind::frames;
  std::uint64_t lease = 0;

  // frames: where `data` belongs.
  std::uint64_t segment_id = 0;
  std::uint64_t base_offset = 0;
  std::uint32_t position = 0;

  // lease: `data` is the log's path.
  std::uint64_t needed_from = 0;  // the lease needs no record below this offset of the journal
  std::uint32_t renewals = 0;

  Bytes data{};
};

// Where a record is. A journal of version 1 needs only the offset.
struct RecordPlace {
  std::uint64_t offset = 0;
  std::uint64_t position = 0;
  std::uint64_t check = 0;
  std::uint32_t span = 0;
  std::uint32_t file = 0;
};

using JournalKey = std::array<std::byte, 32>;

inline JournalKey journal_key(const JournalRecord& record) noexcept {
  const bool frames = record.kind == JournalKind::frames;
  JournalKey key{std::byte{journal_key_version}, static_cast<std::byte>(record.kind)};
  store_le(key.data() + 4, frames ? record.position : record.renewals);
  store_le(key.data() + 8, record.lease);
  store_le(key.data() + 16, frames ? record.segment_id : record.needed_from);
  store_le(key.data() + 24, record.base_offset);
  return key;
}

// The result borrows `value`.
inline Result<JournalRecord> parse_journal_record(Bytes key, Bytes value, std::uint64_t offset) {
  if (key.size() != sizeof(JournalKey) || key[0] != std::byte{journal_key_version} ||
      key[1] < static_cast<std::byte>(JournalKind::lease) ||
      key[1] > static_cast<std::byte>(JournalKind::release))
    return Error(Errc::unsupported_format,
                 "record " + std::to_string(offset) + " is of an unknown kind; upgrade varve");
  JournalRecord record{static_cast<JournalKind>(key[1]), load_le<std::uint64_t>(key.data() + 8)};
  if (record.kind == JournalKind::frames) {
    record.position = load_le<std::uint32_t>(key.data() + 4);
    record.segment_id = load_le<std::uint64_t>(key.data() + 16);
    record.base_offset = load_le<std::uint64_t>(key.data() + 24);
  } else {
    record.renewals = load_le<std::uint32_t>(key.data() + 4);
    record.needed_from = load_le<std::uint64_t>(key.data() + 16);
  }
  record.data = value;
  return record;
}

inline bool is_directory_storage(const StorageBackend& storage) {
  return storage.describe().starts_with('/');
}

// Relative if both are directories, so that a copy of their parent does not refer to the original.
inline std::string path_between(const StorageBackend& from, const StorageBackend& to) {
  if (!is_directory_storage(from) || !is_directory_storage(to)) return to.describe();
  std::error_code error;
  const auto path = std::filesystem::relative(to.describe(), from.describe(), error);
  return error ? to.describe() : path.string();
}

// Follows a result of path_between().
inline Result<std::shared_ptr<StorageBackend>> open_path(const StorageBackend& from,
                                                         const std::string& path) {
  if (!is_directory_storage(from))
    return Error(std::make_error_code(std::errc::not_supported),
                 "only the journal of a directory can be found by its path");
  return open_file_storage(std::filesystem::path(from.describe()) / path, false);
}

// The paths of the folders in `parent`. Like it, they are relative to `from`.
inline std::vector<std::string> folders_in(const StorageBackend& from, const std::string& parent) {
  std::vector<std::string> paths;
  const auto directory = open_path(from, parent);
  if (!directory) return paths;
  for (const FileEntry& entry : (*directory)->list().value_or(std::vector<FileEntry>()))
    if (entry.kind != FileKind::file) paths.push_back(parent + "/" + entry.name);
  return paths;
}

}  // namespace varve::inline v0::detail
