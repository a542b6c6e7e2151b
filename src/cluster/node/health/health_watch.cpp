#include "cluster/node/health/health_watch.hpp"

#include <fmt/format.h>

#include "stream/api/checks.hpp"
#include "stream/base/disk_budget.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::inline v0::cluster {

void HealthWatch::tick() {
  // A node that is refused leaves its directory empty.
  if (!core_.identity.is_member()) return;
  NodeCondition own = assess();
  own.is_behind = !has_caught_up_;
  own.sync_us = disk_.reading().latency().count();
  own.is_opening = !has_caught_up_ && replicas_.is_opening();
  own.findings = findings_;
  own.space = core_.broker.disk->space();
  if (core_.ready)  // it may have become so since they were collected
    std::erase_if(own.findings, [](const stream::Finding& one) {
      return one.check == stream::checks::starting.name;
    });
  clock_.describe(own);
  // Every start catches up, and a full disk has its own events.
  const bool is_quiet = own.health == Health::catching_up || own.health == Health::disk_full;
  if (!is_quiet && std::exchange(logged_, own.health) != own.health) {
    if (own.health == Health::up)
      core_.broker.log(LogLevel::info, "node_healthy", {{"node", std::int64_t{core_.self()}}});
    else
      core_.broker.log(LogLevel::warn, "node_unhealthy",
                       {{"health", stream::to_text(own.health)}, {"reason", own.reason}});
  }
  gossip_.set_condition(core_.self(), std::move(own));

  const bool is_due = Clock::now() - asked_ >= std::chrono::seconds(1);
  if (is_due) {
    asked_ = Clock::now();
    renew_findings();
    ask_for_space();
    views_.touch({});  // for the measurements
  }
  for (const auto& [id, node] : core_.metadata->nodes()) {
    if (id != core_.self() && gossip_.is_heard(id) &&
        (is_due || gossip_.condition(id).health != Health::up) && asking_.insert(id).second)
      ask(id, node.address);
  }
}

// Not on the strand: a part that is busy must not make the node look dead.
void HealthWatch::collect_findings(Done<stream::Findings> done) {
  control_findings_.set(control_findings());
  core_.executor.post([this, tell = core_.on_strand<stream::Findings>(std::move(done))] {
    tell(stream::abridged(core_.broker.findings.collect(), 1000));
  });
}

stream::Findings HealthWatch::control_findings() const {
  stream::Findings own = replicas_.failures();
  if (const std::string reason = views_.status().waiting_for; !core_.ready && !reason.empty())
    own.emplace_back(stream::checks::starting, "it is not ready: " + reason,
                     "wait; if this lasts, start a majority of the nodes, and read its log");
  for (const auto& [id, node] : core_.metadata->nodes()) {
    if (gossip_.is_down(id) || core_.relay.route(node.address).empty()) continue;
    own.emplace_back(stream::checks::link_broken,
                     fmt::format("it reaches node {} only through another node", id),
                     "check the network between the two, and stop no other node meanwhile");
  }
  return own;
}

void HealthWatch::renew_findings() {
  if (std::exchange(is_collecting_, true)) return control_findings_.set(control_findings());
  collect_findings([this](stream::Findings all) {
    is_collecting_ = false;
    findings_ = std::move(all);
  });
}

void HealthWatch::ask(NodeId id, const std::string& address) {
  core_.send(address, message::AskReport{}, core_.node_timeout(),
             [this, id](Response<NodeReport> reply) {
               asking_.erase(id);
               if (!reply.status.ok()) return;
               gossip_.set_release(id, std::move(reply.value.release));
               reply.value.condition.space = spaces_[id];
               gossip_.set_condition(id, std::move(reply.value.condition));
             });
}

void HealthWatch::ask_for_space() {
  if (!core_.ready || Clock::now() - spaces_asked_ < std::chrono::seconds(5)) return;
  spaces_asked_ = Clock::now();
  for (const auto& [id, node] : core_.metadata->nodes()) {
    if (id == core_.self() || !gossip_.is_heard(id)) continue;
    core_.send(node.address, message::AskSpace{}, core_.node_timeout(),
               [this, from = id](const Response<stream::DiskSpace>& reply) {
                 spaces_[from] = reply.value;
               });
  }
}

NodeCondition HealthWatch::assess() {
  NodeCondition disk = assess_disk();
  NodeCondition contact = assess_contact();
  if (NodeCondition service = assess_service(); contact.health == Health::up)
    contact = std::move(service);
  if (const bool is_out = has_dead_disk(disk.health) || contact.health != Health::up;
      is_out || !core_.ready) {
    has_caught_up_ = false;
    advanced_at_ = Clock::now();
    leaderless_ = SIZE_MAX;
    // The reports that it has are from before the outage.
    if (is_out) outdated_until_ = advanced_at_ + core_.node_timeout();
  } else if (!has_caught_up_ && Clock::now() >= outdated_until_) {
    has_caught_up_ = is_in_sync();
  }
  if (has_dead_disk(disk.health)) return disk;
  if (contact.health != Health::up) return contact;
  if (core_.disk_full && core_.broker.disk->lacks_inodes())
    return {Health::disk_full, stream::inode_shortage};
  if (core_.disk_full) return full_disk_condition();
  if (disk.health != Health::up || has_caught_up_) return disk;
  if (replicas_.is_opening()) return {Health::catching_up, "it is opening its replicas"};
  return {Health::catching_up,
          "its replicas are copying what they have missed; see `varve partition list`"};
}

NodeCondition HealthWatch::assess_disk() {
  const DiskReading own = disk_.reading();
  std::vector<Micros> all{own.latency()};
  for (const auto& [id, node] : core_.metadata->nodes())
    if (const Micros other(gossip_.condition(id).sync_us);
        id != core_.self() && gossip_.is_alive(id) && other >= Micros(0))
      all.push_back(other);
  const Micros majority = majority_latency(std::move(all));
  const Health verdict = judge_disk(own, majority, is_slow_);
  is_slow_ = slow_.lasts(verdict != Health::up, core_.tick(), std::chrono::seconds(4));
  if (const auto& failure = disk_.failure())
    return {Health::disk_failed,
            fmt::format("it cannot write to its disk: {}; repair or replace the disk",
                        failure->code().message())};
  if (verdict == Health::disk_hung)
    return {verdict, fmt::format("a sync has not returned for {} s; check its disk",
                                 own.waiting / std::chrono::seconds(1))};
  if (!is_slow_) return {};
  return {Health::disk_slow,
          fmt::format("a sync takes {} ms, and {} ms on most nodes; check its disk and its load",
                      own.latency() / Millis(1), majority / Millis(1))};
}

NodeCondition HealthWatch::assess_contact() {
  const Assignment* const metadata = core_.metadata->assignment(metadata_group);
  if (metadata == nullptr) return {};
  const auto reaches = [this](NodeId id) {
    return id == core_.self() || (gossip_.is_heard(id) && !gossip_.is_unreachable(id));
  };
  const NodeIds& voters = metadata->replicas;
  const auto reached = std::ranges::count_if(voters, reaches);
  const auto silent = std::ranges::count_if(
      voters, [&](NodeId id) { return !reaches(id) && !gossip_.has_ended(id); });
  // During a move, the controller may have other voters.
  const Gossip::Hint* const controller = gossip_.leader(metadata_group);
  const bool is_alone =
      2 * reached <= std::ssize(voters) && (controller == nullptr || !reaches(controller->node));
  if (!alone_.lasts(core_.ready && is_alone, core_.tick(), core_.node_timeout())) return {};
  const std::string finding =
      fmt::format("it reaches only {} of the {} voters", reached, voters.size());
  if (2 * silent > std::ssize(voters))
    return {Health::cut_off, finding + "; check the network between the nodes"};
  return {Health::no_majority, finding + "; start the nodes that are down"};
}

// A partition that merely waits for a stopped node says nothing about this one.
NodeCondition HealthWatch::assess_service() {
  bool has_leader = false;
  bool is_stuck = false;
  core_.metadata->for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (has_leader || group.is_internal()) return;
    has_leader = gossip_.leader(group) != nullptr;
    const auto running = std::ranges::count_if(assignment.replicas, [&](NodeId id) {
      return assignment.votes(id) && gossip_.is_alive(id) && !gossip_.is_opening(id);
    });
    is_stuck = is_stuck || (assignment.founders.empty() && 2 * running > assignment.voters);
  });
  if (!offline_.lasts(core_.ready && is_stuck && !has_leader, core_.tick(),
                      2 * core_.node_timeout() - core_.tick()))
    return {};
  return {Health::no_majority,
          "no partition has a leader; see `varve partition recover`. If all nodes were restored "
          "from disk snapshots, restore them again and start them with a new broker.restore_name"};
}

// A group that stays without a leader has nothing to copy from. It is waited for only while its
// replicas are being opened, or other groups are getting their leaders.
bool HealthWatch::is_in_sync() {
  bool in_sync = std::ranges::all_of(core_.metadata->nodes(), [this](const auto& node) {
    return gossip_.has_all_reports(node.first);
  });
  std::size_t leaderless = 0;
  bool is_opening = false;
  core_.metadata->for_each_group([&](const GroupId& group, const Assignment& assignment) {
    const NodeId self = core_.self();
    if (!contains(assignment.replicas, self) ||
        (assignment.moving && !contains(assignment.previous, self)))
      return;
    if (const Gossip::Hint* const leader = gossip_.leader(group)) {
      in_sync = in_sync && contains(leader->report.in_sync, self);
      return;
    }
    ++leaderless;
    is_opening = is_opening || std::ranges::any_of(assignment.replicas, [this](NodeId id) {
                   return gossip_.is_opening(id);
                 });
  });
  if (is_opening || leaderless < leaderless_) advanced_at_ = Clock::now();
  leaderless_ = std::min(leaderless_, leaderless);
  return in_sync && (leaderless == 0 || Clock::now() - advanced_at_ >= 2 * core_.node_timeout());
}

}  // namespace varve::inline v0::cluster
