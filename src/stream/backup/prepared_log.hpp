// PreparedLog: a closed log in a scratch folder of the broker, which a backup downloads.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "stream/backup/backup_messages.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// The segments of a prepared log that are hard links to those of a partition.
struct LinkedSegments {
  std::string folder{};  // of the partition
  std::set<std::string> files{};
};

// One thread at a time. All members block.
class PreparedLog {
 public:
  using Write = std::function<Result<void>(const std::shared_ptr<StorageBackend>&)>;

  PreparedLog(Volume& volume, std::string folder) : volume_(volume), folder_(std::move(folder)) {}

  // Replaces the log, unless the step is a repetition.
  Result<BackupAnswer> prepare(const BackupStep& step, const Write& write);
  // Serves `read`, `digest` and `outline`.
  Result<BackupAnswer> read(const BackupStep& step) const;
  // After a failure, the next call or the next start deletes the folder.
  void clear();

  // The space that clear() would free now; 0 after an error. Any thread, also during prepare().
  std::int64_t own_bytes(const LinkedSegments& linked) const;

 private:
  Result<void> fill(const Write& write);

  Volume& volume_;
  const std::string folder_;
  std::string step_;
  BackupAnswer listing_;
};

}  // namespace varve::inline v0::stream
