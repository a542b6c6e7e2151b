// Forced recovery of the metadata, on a node that is stopped.
#include "cluster/admin/stopped_directory.hpp"
#include "cluster/node/base/local_state.hpp"
#include "cluster/node/repair/kept_copies.hpp"
#include "varve/cluster/broker.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::cluster {

Result<MetadataPosition> metadata_position(const std::filesystem::path& directory) {
  return encrypted_metadata_position(directory, nullptr);
}

Result<void> recover(const std::filesystem::path& directory) {
  return recover_encrypted(directory, nullptr);
}

Result<MetadataPosition> encrypted_metadata_position(const std::filesystem::path& directory,
                                                     const std::shared_ptr<const Cipher>& cipher) {
  VARVE_TRY_ASSIGN(const auto context, stopped_context(directory, cipher));
  LocalState local(*context);
  VARVE_TRY_ASSIGN(const Identity identity, open_member(*context, local));
  const auto last = raft::last_entry(directory / metadata_folder);
  // A copy that recover() must salvage is the last choice.
  if (!last && last.error() == varve::Errc::corrupt) return MetadataPosition{identity.generation};
  if (!last) return last.error();
  return MetadataPosition{identity.generation, last->epoch.value, last->index};
}

// The other nodes replace their copies when they hear of the new generation, so it is stored last.
Result<void> recover_encrypted(const std::filesystem::path& directory,
                               const std::shared_ptr<const Cipher>& cipher) {
  VARVE_TRY_ASSIGN(const auto context, stopped_context(directory, cipher));
  LocalState local(*context);
  VARVE_TRY_ASSIGN(Identity identity, open_member(*context, local));
  VARVE_TRY(KeptCopies(*context, local).salvage_if_damaged(metadata_folder));
  VARVE_TRY(raft::recover_alone(directory / metadata_folder));
  ++identity.generation;
  identity.founding = false;
  VARVE_TRY(local.commit_restore({}, identity, {}));
  return local.close();
}

}  // namespace varve::inline v0::cluster
