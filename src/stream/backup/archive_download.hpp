// ArchiveDownload: the archived records of one partition that a backup has copied so far.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stream/backup/log_download.hpp"

namespace varve::inline v0::stream {

// Objects never change, so they are copied before the cut, while nothing is held, and stay valid
// for every cut whose archive still lists their keys. All members block.
class ArchiveDownload {
 public:
  // `previous`: the objects in the partition's folder of BackupOptions::previous.
  ArchiveDownload(BackupClient& client, std::filesystem::path previous_folder,
                  std::vector<CopiedObject> previous)
      : client_(client),
        previous_folder_(std::move(previous_folder)),
        previous_(std::move(previous)) {}

  // Makes the parts cover `offsets`, except for a beginning that has expired, and returns whether it
  // had to read an object.
  Result<bool> cover(LogDownload& log, BackupPartition wanted, OffsetRange offsets);

  // After cover().
  Offset start() const { return start_; }
  const std::vector<LogPart>& parts() const { return parts_; }
  std::vector<CopiedObject> objects() const;

 private:
  using Keys = std::set<std::string>;

  Result<Keys> list(BackupPartition wanted, OffsetRange offsets);
  std::optional<LogPart> find_copied(const Keys& listed, Offset offset) const;
  std::optional<LogPart> take_previous(LogDownload& log, const Keys& listed, OffsetRange offsets);

  BackupClient& client_;
  const std::filesystem::path previous_folder_;
  std::vector<CopiedObject> previous_;  // until they have been tried
  std::map<Offset, LogPart> copied_;    // with known objects, by their ends
  std::vector<LogPart> parts_;
  Offset start_{};
};

}  // namespace varve::inline v0::stream
