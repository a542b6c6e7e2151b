#include "cluster/node/replica_files.hpp"

#include <algorithm>

#include "cluster/node/local_state.hpp"
#include "raft/node/recover.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/raft/import.hpp"

namespace varve::inline v0::cluster {
namespace {

Result<std::filesystem::path> path_of(stream::Volume& volume, const std::string& folder) {
  VARVE_TRY_ASSIGN(const auto storage, volume.open(folder, false));
  return std::filesystem::path(storage->describe());
}

Result<void> create_empty_replica(stream::Volume& volume, const std::string& folder) {
  const std::string plain = folder + ".empty";
  VARVE_TRY_ASSIGN(auto storage, volume.open(plain, true));
  VARVE_TRY_ASSIGN(Log log, Log::open(std::move(storage)));
  VARVE_TRY(log.close());
  VARVE_TRY_ASSIGN(const auto source, path_of(volume, plain));
  VARVE_TRY(raft::import_log(source, source.parent_path() / folder));
  return volume.remove(plain);
}

}  // namespace

Result<void> erase_replica(stream::Volume& volume, const LocalReplica& replica) {
  if (replica.group == coordinator_group) return volume.remove(folder_of(replica));
  return stream::erase_partition(volume, {replica.topic, replica.group.partition},
                                 replica.group.topic);
}

Result<raft::LastEntry> last_entry_of(stream::Volume& volume, const LocalReplica& replica) {
  VARVE_TRY_ASSIGN(const auto path, path_of(volume, folder_of(replica)));
  return raft::last_entry(path);
}

Result<void> make_sole_survivor(stream::Volume& volume, const LocalReplica& replica, bool empty) {
  if (empty) {
    VARVE_TRY(erase_replica(volume, replica));
    VARVE_TRY(create_empty_replica(volume, folder_of(replica)));
  }
  VARVE_TRY_ASSIGN(const auto path, path_of(volume, folder_of(replica)));
  // Clients and partitions reject an epoch below one that they have seen. Kafka's has 31 bits.
  return raft::recover_alone(path, Epoch{std::min(replica.generation, 1024u) << 20});
}

}  // namespace varve::inline v0::cluster
