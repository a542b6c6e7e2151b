#include "cluster/node/restore/restore_survey.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::cluster {
namespace {

NodeStart::State start_state_of(const Response<bool>& is_guarding) {
  using enum NodeStart::State;
  if (is_guarding.status.ok()) return is_guarding.value ? guarding : unaware;
  return is_guarding.status.code == stream::Errc::invalid_request ? first_release : silent;
}

void ask_node_start(NodeCore& core, const std::string& address, bool votes, Done<NodeStart> done) {
  const auto use = [&core, address, votes,
                    done = std::move(done)](const Response<Greeting>& hello) {
    if (!hello.status.ok() || hello.value.cluster != core.identity.cluster)
      return done({NodeStart::State::silent, votes});
    if (hello.value.ready) return done({NodeStart::State::ready, votes});
    core.send(address, message::IsGuarding{}, core.node_timeout(),
              [votes, done](const Response<bool>& reply) {
                done({start_state_of(reply), votes});
              });
  };
  core.send(address, message::Hello{}, core.node_timeout(), use);
}

}  // namespace

void ask_node_starts(NodeCore& core, const std::vector<std::string>& voters,
                     Done<std::vector<NodeStart>> done) {
  const stream::Gather<NodeStart> all(core.metadata->nodes().size(), std::move(done));
  std::size_t index = 0;
  for (const auto& [id, node] : core.metadata->nodes())
    ask_node_start(core, node.address, std::ranges::count(voters, node.address) != 0,
                   all.slot(index++));
}

ClusterStart judge_start(const std::vector<NodeStart>& nodes) {
  using enum NodeStart::State;
  const auto any = [&](NodeStart::State state) {
    return std::ranges::count(nodes, state, &NodeStart::state) != 0;
  };
  const auto most_voters = [&](NodeStart::State first, NodeStart::State second) {
    const auto matching = std::ranges::count_if(nodes, [&](const NodeStart& one) {
      return one.votes && (one.state == first || one.state == second);
    });
    return 2 * matching > std::ranges::count(nodes, true, &NodeStart::votes);
  };
  if (any(ready)) return ClusterStart::running;
  if (any(guarding) && most_voters(guarding, unaware)) return ClusterStart::restored;
  return most_voters(unaware, first_release) ? ClusterStart::restarted : ClusterStart::unknown;
}

}  // namespace varve::inline v0::cluster
