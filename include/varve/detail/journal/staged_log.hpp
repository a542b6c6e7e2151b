// StagedLog: lets a log be written beside a ring, which stays the journal until its manifest is
// replaced.
#pragma once

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/memory_storage.hpp"

namespace varve::inline v0::detail {

inline bool is_ring_file(std::string_view name) {
  return name == ring_names[0] || name == ring_names[1] || name == ring_proof_name;
}

// Whether the file belongs to a journal only while that is a log.
inline bool is_journal_log_file(std::string_view name) {
  return is_varve_name(name) && !is_ring_file(name) && name != manifest_name && name != lock_name &&
         name != journal_name;
}

// Shows only the log's files of the directory, and keeps its manifest in memory.
class StagedLog final : public ForwardingStorage {
 public:
  explicit StagedLog(const std::shared_ptr<StorageBackend>& directory)
      : ForwardingStorage(directory), directory_(*directory) {}

  Result<std::vector<FileEntry>> list() const override {
    VARVE_TRY_ASSIGN(auto entries, memory_->list());
    VARVE_TRY_ASSIGN(auto stored, directory_.list());
    for (FileEntry& entry : stored)
      if (is_stored(entry.name)) entries.push_back(std::move(entry));
    return entries;
  }
  Result<FileStatus> stat(std::string_view name) const override { return holder(name).stat(name); }
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    return holder(name).open(name, mode);
  }
  Result<void> rename(std::string_view from, std::string_view to) override {
    return holder(from).rename(from, to);
  }
  Result<void> remove(std::string_view name) override { return holder(name).remove(name); }

 private:
  static bool is_stored(std::string_view name) {
    return is_journal_log_file(name) && !name.starts_with(manifest_name);
  }
  StorageBackend& holder(std::string_view name) const {
    return is_stored(name) ? directory_ : *memory_;
  }

  StorageBackend& directory_;
  const std::shared_ptr<StorageBackend> memory_ = make_memory_storage();
};

}  // namespace varve::inline v0::detail
