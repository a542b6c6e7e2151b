#include "cluster/node/start/start_gate.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/metadata/record_format.hpp"
#include "cluster/node/restore/restore_leader.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

Result<bool> StartGate::open() {
  if (!core_.identity.is_member()) return false;
  VARVE_TRY_ASSIGN(Metadata stored, peek_metadata(core_));
  if (stored.cluster() && stored.level() < stream::protocol_level_floor)
    below_floor_ = std::move(stored);
  VARVE_TRY(survey());
  if (!below_floor_ && !own_) return false;
  core_.transport.relocate(core_.identity.relocation);
  return true;
}

Result<void> StartGate::survey() {
  const stream::Context& broker = core_.broker;
  const bool is_named = core_.local.is_new_restore(broker.options.restore_name);
  std::error_code unknown;
  if (core_.identity.founding || (!is_named && !broker.stamp.is_copy()) ||
      core_.local.is_recovering() ||
      !std::filesystem::is_directory(broker.volume->describe(), unknown))
    return {};
  auto found = survey_directory(core_, core_.identity);
  if (!found) return is_named ? found.error() : Result<void>();
  for (const auto& [id, node] : found->metadata.nodes()) nodes_.insert(node.address);
  if (!found->is_restoring && (!broker.stamp.is_copy() || nodes_.size() < 3)) return {};
  if (nodes_.empty()) {
    nodes_.insert(core_.options.peers.begin(), core_.options.peers.end());
    nodes_.insert(core_.options.join.begin(), core_.options.join.end());
  }
  own_ = *std::move(found);
  return {};
}

void StartGate::start() {
  if (core_.stopping) return;
  if (below_floor_) {
    std::set<std::string> all(core_.options.peers.begin(), core_.options.peers.end());
    all.insert(core_.options.join.begin(), core_.options.join.end());
    for (const auto& [id, node] : below_floor_->nodes()) all.insert(node.address);
    return check_releases(core_, {all.begin(), all.end()},
                          [this](const ReleaseCheck& found) { judge_releases(found); });
  }
  if (!own_) return pass(core_.identity);
  nodes_.insert(core_.address());
  const std::vector<std::string> asked(nodes_.begin(), nodes_.end());
  const stream::Gather<Response<StartState>> all(asked.size(), [this, asked](auto answers) {
    Replies replies;
    for (std::size_t i = 0; i < asked.size(); ++i) replies[asked[i]] = std::move(answers[i]);
    is_restoring() ? judge_restore(replies) : judge_copy(replies);
  });
  for (std::size_t i = 0; i < asked.size(); ++i)
    core_.send(asked[i], message::AskStart{}, core_.node_timeout(), all.slot(i));
}

void StartGate::wait(const std::string& reason) {
  ports_.on_waiting(reason);
  core_.post_after(core_.tick(), [this] { start(); });
}

void StartGate::pass(const Identity& identity, const std::string& source) {
  own_.reset();
  cuts_.clear();
  ports_.on_passed(identity, source);
}

void StartGate::note_node(const std::string& address) {
  if (is_restoring() && own_->metadata.nodes().empty()) nodes_.insert(address);
}

StartState StartGate::describe(const std::string& caller) {
  StartState state{.is_member = core_.identity.is_member(),
                   .is_ready = core_.ready,
                   .is_copy = core_.broker.stamp.is_copy(),
                   .can_spare_caller = core_.ready && can_spare(caller),
                   .is_restoring = is_restoring(),
                   .restore_name = core_.broker.options.restore_name,
                   .metadata = {metadata_group, core_.identity.generation}};
  for (const auto& [id, node] : (own_ ? own_->metadata : *core_.metadata).nodes())
    state.nodes.push_back(node.address);
  if (!is_restoring()) return state;
  state.metadata = own_->metadata_copy;
  state.follows_caller = replicas_ && caller == leader_;
  if (!state.follows_caller) return state;
  state.replicas = *replicas_;
  own_->metadata.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (assignment.start_offset > 0) state.starts.push_back({group, assignment.start_offset});
  });
  return state;
}

// ---- metadata below the floor ------------------------------------------------------------------

// Silent nodes may run an earlier release behind a broken link. Without a majority of the voters
// they have no controller. A forced recovery has left this node as the only voter.
void StartGate::judge_releases(const ReleaseCheck& found) {
  if (!found.obstacle.empty()) return wait(found.obstacle);
  const Assignment* const group = below_floor_->assignment(metadata_group);
  std::size_t voters = 0;
  std::vector<std::string> silent;
  for (const auto& [id, node] : below_floor_->nodes()) {
    if (group == nullptr || !group->votes(id)) continue;
    ++voters;
    if (!found.current.contains(node.address)) silent.push_back(node.address);
  }
  if (!found.is_at_floor && !core_.local.is_recovering() && !silent.empty() &&
      2 * silent.size() >= voters) {
    return wait(fmt::format(
        "the cluster is below protocol level {}, so a majority of its metadata voters must run "
        "this release; start {} with it",
        stream::protocol_level_floor, fmt::join(silent, ", ")));
  }
  below_floor_.reset();
  needed_at_ = missing_at_ = Clock::now();
  start();
}

// ---- a copied directory ------------------------------------------------------------------------

// With fewer than three voters, every election needs all of them anyway.
bool StartGate::can_spare(const std::string& address) const {
  const NodeRecord* const node = core_.metadata->node_at(address);
  bool spared = true;
  core_.metadata->for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (node == nullptr || !assignment.has_host(node->id) || assignment.voters < 3) return;
    const auto counts = [&](NodeId id) { return id != node->id && assignment.votes(id); };
    const Gossip::Hint* const leader = gossip_.leader(group);
    spared = spared && leader != nullptr && leader->node != node->id &&
             2 * std::ranges::count_if(leader->report.in_sync, counts) > assignment.voters;
  });
  return spared;
}

void StartGate::judge_copy(const Replies& replies) {
  std::size_t copies = 0;
  bool is_spared = false;
  std::string missing;
  for (const auto& [address, reply] : replies) {
    // After a recovery, the votes of this copy do not count.
    if (reply.value.metadata.generation > core_.identity.generation) return pass(core_.identity);
    if (!reply.status.ok()) missing = address;
    // The missing node may have been removed.
    if (reply.value.is_ready) nodes_ = {reply.value.nodes.begin(), reply.value.nodes.end()};
    if (reply.value.is_copy) ++copies;
    is_spared = is_spared || reply.value.can_spare_caller;
  }
  const Clock::time_point now = Clock::now();
  if (!is_spared) needed_at_ = now;
  if (!missing.empty()) missing_at_ = now;
  // A report can outlive its sender by a timeout. If all nodes run and some group still has no
  // leader, it needs this node, and its members can show what this node has lost.
  if (2 * copies > replies.size() || (is_spared && missing.empty()) ||
      now - needed_at_ > 2 * core_.node_timeout() || now - missing_at_ > 4 * core_.node_timeout())
    return pass(core_.identity);
  if (missing.empty())
    return wait("this directory is a copy, so the other nodes elect leaders first");
  wait(fmt::format(
      "this directory is a copy, and may lack records that only {} has; start that node. If the "
      "directory was only moved, delete its folder _stamp. If all nodes were restored, start them "
      "with a new broker.restore_name",
      missing));
}

// ---- a declared restore ------------------------------------------------------------------------

// Returns true if the restore is over, or the cluster runs without one.
bool StartGate::join_others(const Replies& replies) {
  const std::string& name = core_.broker.options.restore_name;
  for (const auto& [address, reply] : replies) {
    const StartState& other = reply.value;
    if (!other.is_member || other.is_restoring) continue;
    Identity next = core_.identity;
    next.generation = other.metadata.generation;
    const bool has_name = other.restore_name == name;
    // A node is ready only after the plan has been committed.
    if (other.is_restored && other.is_ready && next.generation > core_.identity.generation) {
      core_.on_disk([this, next] { return core_.local.carry_replicas_over(next.generation); },
                    [this, next, source = address](const Result<void>& stored) {
                      stored ? pass(next, source) : wait(stored.error().message());
                    });
      return true;
    }
    if (!other.is_ready && (!has_name || next.generation != core_.identity.generation)) continue;
    // This node has restarted after it took part.
    if (has_name && other.is_restored && next.generation == core_.identity.generation)
      pass(next);
    else
      ignore_restore(address);
    return true;
  }
  return false;
}

void StartGate::judge_restore(const Replies& replies) {
  if (join_others(replies)) return;
  const auto best = std::ranges::max_element(
      replies, {}, [](const auto& one) { return one.second.value.metadata.progress(); });
  const StartState& state = best->second.value;
  leader_.clear();
  if (state.metadata.index == 0) return wait("restoring: no node that runs has intact metadata");
  nodes_ = {state.nodes.begin(), state.nodes.end()};
  for (const std::string& address : nodes_) {
    const auto found = replies.find(address);
    if (found == replies.end() || !found->second.status.ok()) {
      return wait(fmt::format(
          "restoring: waiting for {}; start it on its disk snapshot, or on an empty directory if "
          "it has none",
          address));
    }
    const StartState& other = found->second.value;
    if (!other.is_member) continue;
    if (other.restore_name != core_.broker.options.restore_name)
      return wait(fmt::format("restoring: start {} with the same broker.restore_name", address));
    if (!other.is_restoring) return wait(fmt::format("restoring: {} is starting", address));
  }
  if (!replicas_) return read_replicas();
  leader_ = best->first;
  if (leader_ == core_.address()) return lead(replies);
  wait(fmt::format("restoring: {} is choosing the most complete copies", leader_));
}

// It may still be the only node that has gone back.
void StartGate::ignore_restore(const std::string& because_of) {
  core_.broker.log(LogLevel::warn, "restore_ignored",
                   {{"name", core_.broker.options.restore_name}, {"address", because_of}});
  own_->is_restoring = false;
  core_.broker.stamp.is_copy() && own_->metadata.nodes().size() >= 3 ? start()
                                                                     : pass(core_.identity);
}

void StartGate::read_replicas() {
  const auto found = std::make_shared<std::vector<ReplicaCopy>>();
  const auto read = [this, found]() -> Result<void> {
    VARVE_TRY_ASSIGN(*found, survey_replicas(core_));
    return {};
  };
  core_.on_disk(read, [this, found](const Result<void>& done) {
    if (!done) return wait("restoring: " + done.error().message());
    replicas_ = std::move(*found);
    start();
  });
}

void StartGate::lead(const Replies& replies) {
  std::map<NodeId, StartState> states;
  for (const auto& [id, node] : own_->metadata.nodes()) {
    const StartState& state = states[id] = replies.at(node.address).value;
    if (state.is_member && !state.follows_caller)
      return wait(fmt::format("restoring: {} has not listed its copies yet", node.address));
  }
  lead_restore(core_, *own_, states, [this](const Result<Identity>& next) {
    if (!next) return wait("restoring: " + next.error().message());
    core_.identity = *next;
    pass(*next);
  });
}

// Reading the logs can take longer than any timeout, so the leader asks until the result is there.
Response<LogCuts> StartGate::find(const message::FindCuts& request) {
  if (!is_restoring())
    return {{stream::Errc::broker_not_available, core_.address() + " is not restoring"}};
  const std::string key = encode_record(request);
  const auto [entry, is_new] = cuts_.try_emplace(key);
  if (entry->second) {
    Response<LogCuts> response = *entry->second;
    if (!response.status.ok()) cuts_.erase(entry);
    return response;
  }
  const auto found = std::make_shared<LogCuts>();
  const auto read = [this, request, found]() -> Result<void> {
    VARVE_TRY_ASSIGN(*found, find_cuts(core_, request.logs));
    return {};
  };
  if (is_new) {
    core_.on_disk(read, [this, key, found](const Result<void>& done) {
      cuts_[key] = {done ? Status() : stream::to_status(done.error()), *found};
    });
  }
  return {{stream::Errc::broker_not_available, core_.address() + " is reading its logs"}};
}

}  // namespace varve::inline v0::cluster
