// Founding a cluster of one node.
#include <utility>

#include "cluster/admin/stopped_directory.hpp"
#include "cluster/node/base/local_state.hpp"
#include "cluster/node/start/startup.hpp"
#include "varve/cluster/broker.hpp"

namespace varve::inline v0::cluster {

Result<void> init_cluster(const std::filesystem::path& directory, const Options& options,
                          const std::shared_ptr<const Cipher>& cipher) {
  VARVE_TRY(permanent_address(options));  // before the directory is created
  VARVE_TRY_ASSIGN(auto volume, stream::open_file_volume(directory));
  return init_cluster(std::move(volume), options, cipher);
}

Result<void> init_cluster(std::shared_ptr<stream::Volume> volume, const Options& options,
                          const std::shared_ptr<const Cipher>& cipher) {
  if (!volume) return Error(varve::Errc::invalid_argument, "the node's volume is null");
  VARVE_TRY_ASSIGN(const std::string address, permanent_address(options));
  if (volume->open(single_node_folder, false)) {
    return Error(varve::Errc::invalid_argument,
                 volume->describe() +
                     " belongs to a single-node broker; import it (`varve node import`, "
                     "cluster::import_broker), or use an empty directory");
  }
  const Error taken(varve::Errc::invalid_argument,
                    volume->describe() + " already belongs to a node of a cluster");
  if (volume->open(metadata_folder, false)) return taken;
  VARVE_TRY_ASSIGN(const auto context, stopped_context(std::move(volume), cipher));
  LocalState local(*context);
  VARVE_TRY(local.open());
  VARVE_TRY_ASSIGN(const Identity stored, local.identity());
  if (stored.is_member()) return taken;

  Identity identity{context->options.environment->random() | 1, context->random_uuid(),
                    options.name, address, stream::single_node_id};
  identity.founders = {{identity.node, address, identity.directory, options.rack}};
  identity.founding = true;
  VARVE_TRY(local.store(identity));
  return local.close();
}

}  // namespace varve::inline v0::cluster
