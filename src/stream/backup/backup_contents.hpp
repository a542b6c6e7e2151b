// BackupContents: which archived records a backup has, and which it lacks.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::stream {

// These offsets of a partition's copy have the records of that object.
struct CopiedObject {
  std::string key{};
  std::uint64_t begin = 0;
  std::uint64_t end = 0;

  void fields(auto& io) { io(key, begin, end); }
};

struct PartitionContents {
  std::string folder{};
  // The records that were only in the object store, and were left out.
  std::uint64_t omitted_begin = 0;
  std::uint64_t omitted_end = 0;
  std::vector<CopiedObject> objects{};  // in the order of their offsets

  void fields(auto& io) { io(folder, omitted_begin, omitted_end, objects); }
};

// Has only the partitions with archived records.
using BackupContents = std::vector<PartitionContents>;

VARVE_EXPORT std::string encode_contents(BackupContents contents);
Result<void> store_contents(const std::filesystem::path& backup, BackupContents contents,
                            std::optional<std::uint32_t> file_mode);
// Nullopt unless it is a backup with a readable list. A stored backup may have none.
std::optional<BackupContents> read_contents(const std::filesystem::path& backup);

}  // namespace varve::inline v0::stream
