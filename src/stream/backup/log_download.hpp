// LogDownload: copies one table or partition into a backup.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "stream/backup/backup_client.hpp"
#include "stream/backup/backup_target.hpp"
#include "stream/backup/earlier_copies.hpp"

namespace varve::inline v0::stream {

// It works in scratch folders, which stay after a failure so that the next download of the log can
// reuse their contents. Use it once. All members block.
class LogDownload {
 public:
  // `reuses`: the broker has Feature::backup_deltas.
  LogDownload(BackupClient& client, BackupTarget& target, const BackupOptions& options,
              std::string folder, bool reuses);

  // The records from `archive_start` to the start of the prepared log are taken from the archive.
  // Returns the size of the verified log's segments.
  Result<std::uint64_t> run(const BackupStep& prepare, std::optional<std::int64_t> archive_start);

 private:
  struct Part {
    std::string scratch{};  // empty if the offsets have expired
    OffsetRange offsets{};
    std::uint64_t bytes = 0;
  };

  Result<Part> download(const BackupStep& prepare);
  Result<Part> receive(const BackupStep& prepare, const BackupAnswer& listing);
  Result<Part> verified(const std::string& scratch);
  Result<Part> with_archive(const Part& local, BackupPartition wanted, Offset start);
  Result<Part> join(std::vector<Part> parts, const Part& local, Offset start);
  Result<void> share_equal_files(StorageBackend& joined);

  BackupClient& client_;
  BackupTarget& target_;
  const BackupOptions& options_;
  const std::string folder_;
  const bool reuses_;
  EarlierCopies earlier_;
};

}  // namespace varve::inline v0::stream
