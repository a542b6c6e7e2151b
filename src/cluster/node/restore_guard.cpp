#include "cluster/node/restore_guard.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint32_t restore_level = stream::protocol_level_first + 1;

}  // namespace

// Only the coordinator knows whether a restore's name is new, so any name counts.
void RestoreGuard::open() {
  may_be_restored_ = core_.broker.stamp.is_copy() || !core_.broker.options.restore_name.empty();
  set_guarding(may_be_restored_);
}

void RestoreGuard::set_guarding(bool guarding) {
  guarding_ = guarding;
  core_.transport.exclude_first_release(guarding);
}

void RestoreGuard::note_ready() {
  set_guarding(false);
  if (!std::exchange(may_be_restored_, false) || core_.metadata->level_min() >= restore_level)
    return;
  core_.broker.log(LogLevel::warn, "restore_unguarded",
                   {{"remedy",
                     "if the whole cluster was restored, nodes of release 0.1 can lose records; "
                     "stop all nodes, and start them with this release and a new "
                     "broker.restore_name"}});
}

std::optional<std::uint32_t> RestoreGuard::required_level(stream::Task retry) {
  const std::uint32_t level = std::max(core_.metadata->level(), core_.metadata->level_min());
  if (!guarding_ || level >= restore_level) return level;
  if (has_asked_) return restore_level;
  if (!std::exchange(asking_, true)) look_for_ready_nodes(std::move(retry));
  return std::nullopt;
}

// A node that was only moved can win an election before its admission has heard of the others.
void RestoreGuard::look_for_ready_nodes(stream::Task retry) {
  auto use = [this, retry = std::move(retry)](const std::vector<Response<Greeting>>& replies) {
    asking_ = false;
    for (const Response<Greeting>& reply : replies)
      if (reply.value.ready && reply.value.cluster == core_.identity.cluster)
        note_running_cluster();
    has_asked_ = true;
    retry();
    has_asked_ = false;
  };
  const stream::Gather<Response<Greeting>> all(core_.metadata->nodes().size(), std::move(use));
  std::size_t index = 0;
  for (const auto& [id, node] : core_.metadata->nodes())
    core_.send(node.address, message::Hello{}, core_.node_timeout(), all.slot(index++));
}

}  // namespace varve::inline v0::cluster
