#include "cluster/node/restore/restore_guard.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "cluster/node/restore/restore_survey.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint32_t restore_level = stream::protocol_level_first + 1;

}  // namespace

// Only the coordinator knows whether a restore's name is new, so any name counts.
void RestoreGuard::open() {
  may_be_restored_ = core_.broker.stamp.is_copy() || !core_.broker.options.restore_name.empty();
  set_guarding(may_be_restored_);
  undecided_ = true;
}

void RestoreGuard::set_guarding(bool guarding) {
  guarding_ = guarding;
  core_.transport.exclude_first_release(guarding);
}

void RestoreGuard::note_running_cluster() {
  set_guarding(false);
  undecided_ = false;
}

void RestoreGuard::note_ready() {
  note_running_cluster();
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
  if (!undecided_ || level >= restore_level) return level;
  if (is_restored_) return restore_level;
  if (!std::exchange(asking_, true)) survey(std::move(retry));
  return std::nullopt;
}

// A node that was only moved can win an election before its admission has heard of the others. So
// can one that ran release 0.1 and therefore has no stamp to show that it was restored.
void RestoreGuard::survey(stream::Task retry) {
  auto use = [this, retry = std::move(retry)](const std::vector<NodeStart>& nodes) {
    const ClusterStart start = judge_start(nodes);
    if (start == ClusterStart::running) note_running_cluster();
    is_restored_ = guarding_ || start == ClusterStart::restored;
    if (!is_restored_ && start == ClusterStart::restarted) undecided_ = false;
    if (!is_restored_ && undecided_) {
      return core_.post_after(core_.tick(), [this, retry] {
        asking_ = false;
        retry();
      });
    }
    asking_ = false;
    retry();
    is_restored_ = false;
  };
  std::vector<std::string> voters;
  if (const Replication* const state = steward_.state(metadata_group, 0)) {
    for (const Replication::Member& member : state->members)
      if (member.votes) voters.push_back(member.address);
  }
  ask_node_starts(core_, voters, std::move(use));
}

}  // namespace varve::inline v0::cluster
