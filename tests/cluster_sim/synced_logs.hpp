// SyncedLogs: what varve's own recovery would find on a node, if it lost power now.
#pragma once

#include "cluster_sim/ledger.hpp"
#include "cluster_sim/machines.hpp"

namespace varve::cluster_sim {

// Use it in a simos::Outside. Only synced bytes survive, and each unsynced change of a name may.
class SyncedLogs {
 public:
  using Values = std::map<std::string, std::string, std::less<>>;

  // It keeps its copies of the disks in `scratch`.
  explicit SyncedLogs(fs::path scratch);

  // Of a partition, from an offset on. Uncommitted and aborted records count.
  Fetched records(Node& node, const std::string& partition, std::int64_t from);
  std::int64_t end_offset(Node& node, const std::string& partition);
  bool has_commit_marker(Node& node, const std::string& partition, std::int64_t from);
  Values table(Node& node, const std::string& folder);

 private:
  // Returns the end offset.
  std::int64_t read(Node& node, const std::string& stem, std::int64_t from,
                    const std::function<void(const RecordView&)>& visit);
  void copy(const simos::Disk::Folder& files, const fs::path& to);

  const fs::path scratch_;
  const std::shared_ptr<const Cipher> cipher_;
  Random random_{1};
  std::map<fs::path, std::map<std::string, std::uint64_t>> copied_;  // the files' versions
};

// Has every key that a node may have used.
std::shared_ptr<const Cipher> cipher_with_all_keys();

}  // namespace varve::cluster_sim
