#include "cluster/node/start/release_check.hpp"

#include <optional>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::cluster {
namespace {

struct PeerLevels {
  std::optional<NodeRelease> release{};
  std::uint32_t of_cluster = 0;  // unknown unless the node is ready
};

void ask_levels(NodeCore& core, const std::string& address, Done<PeerLevels> done) {
  const auto use = [&core, address, done = std::move(done)](const Response<NodeRelease>& own) {
    if (!own.status.ok()) return done({release_in(own)});
    core.send(address, message::ListVersions{}, core.node_timeout(),
              [done, release = own.value](const Response<ClusterVersions>& all) {
                done({release, all.value.protocol_level});
              });
  };
  core.send(address, message::AskVersion{}, core.node_timeout(), use);
}

std::string earlier_release_at(const std::string& address) {
  return fmt::format(
      "the node at {} runs an earlier release, and no node reports protocol level {}; run varve "
      "0.6 on all nodes and then 'varve node finish-upgrade', or stop all nodes and start them all "
      "with this release",
      address, stream::protocol_level_floor);
}

}  // namespace

void check_releases(NodeCore& core, const std::vector<std::string>& addresses,
                    Done<ReleaseCheck> done) {
  const auto use = [addresses, done = std::move(done)](const std::vector<PeerLevels>& peers) {
    ReleaseCheck found;
    for (std::size_t i = 0; i < peers.size(); ++i) {
      const PeerLevels& peer = peers[i];
      if (peer.of_cluster >= stream::protocol_level_floor) found.is_at_floor = true;
      if (!peer.release) continue;
      if (peer.release->level >= stream::protocol_level_latest)
        found.current.insert(addresses[i]);
      else
        found.obstacle = earlier_release_at(addresses[i]);
    }
    if (found.is_at_floor) found.obstacle.clear();
    done(std::move(found));
  };
  const stream::Gather<PeerLevels> all(addresses.size(), use);
  for (std::size_t i = 0; i < addresses.size(); ++i) ask_levels(core, addresses[i], all.slot(i));
}

}  // namespace varve::inline v0::cluster
