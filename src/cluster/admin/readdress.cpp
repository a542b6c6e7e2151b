#include "varve/cluster/readdress.hpp"

#include <fmt/format.h>

#include "cluster/admin/stopped_directory.hpp"
#include "cluster/node/base/local_state.hpp"
#include "cluster/node/start/startup.hpp"

namespace varve::inline v0::cluster {
namespace {

Result<raft::Relocation> pair_addresses(const std::vector<std::string>& from,
                                        const std::vector<std::string>& to) {
  if (from.size() != to.size()) {
    return Error(varve::Errc::invalid_argument,
                 fmt::format("there are {} old addresses and {} new ones; list every node in both, "
                             "in the same order",
                             from.size(), to.size()));
  }
  raft::Relocation::Pairs moves;
  for (std::size_t i = 0; i < from.size(); ++i) {
    VARVE_TRY(check_address("an old address", from[i]));
    VARVE_TRY(check_address("a new address", to[i]));
    moves[from[i]] = to[i];
  }
  auto relocation = raft::Relocation::of(moves);
  if (relocation && moves.size() == from.size()) return *std::move(relocation);
  return Error(varve::Errc::invalid_argument, "a list has an address twice; list each node once");
}

}  // namespace

Result<void> readdress(const std::filesystem::path& directory, const std::vector<std::string>& from,
                       const std::vector<std::string>& to,
                       const std::shared_ptr<const Cipher>& cipher) {
  VARVE_TRY_ASSIGN(const raft::Relocation step, pair_addresses(from, to));
  VARVE_TRY_ASSIGN(const auto context, stopped_context(directory, cipher));
  LocalState local(*context);
  VARVE_TRY_ASSIGN(Identity identity, open_member(*context, local));
  std::vector<std::string> lists = from;
  lists.insert(lists.end(), to.begin(), to.end());
  if (lists == identity.last_move) return local.close();
  if (std::ranges::find(from, identity.address) == from.end()) {
    return Error(varve::Errc::invalid_argument,
                 fmt::format("{} belongs to node {} at {}, which is not among the old addresses; "
                             "list every node",
                             directory.string(), identity.node, identity.address));
  }
  identity.address = step.current(identity.address);
  for (NodeRecord& founder : identity.founders) founder.address = step.current(founder.address);
  identity.relocation = identity.relocation.followed_by(step);
  identity.last_move = std::move(lists);
  VARVE_TRY(local.store(identity));
  return local.close();
}

}  // namespace varve::inline v0::cluster
