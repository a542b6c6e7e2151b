#include "cluster/node/gossip/detours.hpp"

#include <utility>
#include <vector>

namespace varve::inline v0::cluster {
namespace {

stream::Buffer link_probe() { return encode_request({{}, message::AskRelease{}}); }

}  // namespace

void Detours::tick() {
  for (const auto& [id, node] : core_.metadata->nodes()) {
    if (!core_.relay.route(node.address).empty()) try_direct(node, links_[id]);
    if (gossip_.is_unreachable(id)) try_detour(node, links_[id]);
  }
}

void Detours::try_direct(const NodeRecord& node, Link& link) {
  if (std::exchange(link.trying_direct, true)) return;
  const auto use = [this, node](const Result<stream::Buffer>& reply) {
    links_[node.id].trying_direct = false;
    if (!reply) return;
    core_.relay.set_route(node.address, {});
    core_.broker.log(LogLevel::info, "link_restored", {{"node", std::int64_t{node.id}}});
  };
  core_.transport.call(node.address, link_probe(), core_.node_timeout(),
                       core_.on_strand<Result<stream::Buffer>>(use));
}

// The direct link is tried at the same time, so a node that has merely restarted gets no detour.
void Detours::try_detour(const NodeRecord& node, Link& link) {
  std::vector<NodeRecord> relays;
  for (const auto& [id, other] : core_.metadata->nodes()) {
    if (id != node.id && id != core_.self() && !gossip_.is_down(id) &&
        !gossip_.is_unreachable(id) && core_.relay.route(other.address).empty())
      relays.push_back(other);
  }
  if (relays.empty() || std::exchange(link.trying_detour, true)) return;
  const NodeRecord via = relays[link.attempts++ % relays.size()];
  const auto use = [this, node, via](const std::vector<std::uint8_t>& replied) {
    links_[node.id].trying_detour = false;
    if (replied[0] == 0 || replied[1] != 0) return;
    core_.relay.set_route(node.address, via.address);
    core_.broker.log(LogLevel::warn, "link_broken",
                     {{"node", std::int64_t{node.id}}, {"relay", std::int64_t{via.id}}});
  };
  const stream::Gather<std::uint8_t> both(2, core_.on_strand<std::vector<std::uint8_t>>(use));
  const auto note = [&both](std::size_t index) {
    return [slot = both.slot(index)](const Result<stream::Buffer>& reply) { slot(reply ? 1 : 0); };
  };
  const Millis timeout = core_.node_timeout() / 3;
  core_.relay.call_through(via.address, node.address, link_probe(), timeout, note(0));
  core_.transport.call(node.address, link_probe(), timeout, note(1));
}

}  // namespace varve::inline v0::cluster
