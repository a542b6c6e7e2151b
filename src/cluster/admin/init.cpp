// Founding a cluster of one node.
#include <set>
#include <string_view>
#include <utility>

#include "cluster/admin/stopped_directory.hpp"
#include "cluster/node/base/local_state.hpp"
#include "cluster/node/start/startup.hpp"
#include "varve/cluster/broker.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::cluster {
namespace {

// It may have what a node creates while it waits for its cluster.
Result<void> check_unused_for_init(stream::Volume& volume) {
  const auto refusal = [&](const std::string& name) {
    return Error(varve::Errc::invalid_argument, volume.describe() + " contains '" + name +
                                                    "'; a new cluster needs an empty directory");
  };
  // A Volume cannot be listed, and may not be a directory.
  for (const char* folder : {"_groups", "_transactions", "_producers"})
    if (volume.open(folder, false)) return refusal(folder);
  std::error_code unknown;
  if (!std::filesystem::is_directory(volume.describe(), unknown)) return {};
  const std::set<std::string_view> allowed{"_journal", "_node",  "_probe",
                                           "_reserve", "_stamp", "lost+found"};
  VARVE_TRY_ASSIGN(const auto directory, open_file_storage(volume.describe(), false));
  VARVE_TRY_ASSIGN(const auto entries, directory->list());
  for (const FileEntry& entry : entries) {
    if (!entry.name.starts_with('.') && !allowed.contains(entry.name)) return refusal(entry.name);
  }
  return {};
}

}  // namespace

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
  VARVE_TRY(check_unused_for_init(*volume));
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
