// PreparedLog: a closed log in a scratch folder of the broker, which a backup downloads.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "stream/backup/backup_messages.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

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

 private:
  Result<void> fill(const Write& write);

  Volume& volume_;
  const std::string folder_;
  std::string step_;
  BackupAnswer listing_;
};

}  // namespace varve::inline v0::stream
