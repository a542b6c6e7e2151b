// LogDownload: copies one table or partition into a backup.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "stream/backup/backup_client.hpp"
#include "stream/backup/backup_contents.hpp"
#include "stream/backup/backup_target.hpp"
#include "stream/backup/earlier_copies.hpp"

namespace varve::inline v0::stream {

// A verified log in a scratch folder of the backup.
struct LogPart {
  std::string scratch{};  // empty if the offsets have expired
  OffsetRange offsets{};
  std::uint64_t bytes = 0;
  std::vector<CopiedObject> objects{};  // of an archive; empty if they are not known
};

// It works in scratch folders, which stay after a failure so that the next download of the log can
// reuse their contents. All members block.
class LogDownload {
 public:
  // `reuses`: earlier copies may have some of its contents.
  LogDownload(BackupClient& client, BackupTarget& target, const BackupOptions& options,
              std::string folder, bool reuses);

  Result<LogPart> download(const BackupStep& prepare);
  // Takes whole segments of BackupOptions::previous. Fails if they are damaged.
  Result<LogPart> take_previous(OffsetRange offsets);
  // Makes one log of the archive's `parts`, which it deletes, and `local`, from `start` on.
  Result<LogPart> join(std::vector<LogPart> parts, const LogPart& local, Offset start);
  // Makes `log` the backup's copy, and deletes all other parts. Call it last.
  Result<void> install(const LogPart& log);

 private:
  Result<LogPart> receive(const BackupStep& prepare, const BackupAnswer& listing);
  Result<LogPart> verified(const std::string& scratch);
  Result<void> share_equal_files(StorageBackend& joined);

  BackupClient& client_;
  BackupTarget& target_;
  const BackupOptions& options_;
  const std::string folder_;
  const bool reuses_;
  EarlierCopies earlier_;
};

}  // namespace varve::inline v0::stream
