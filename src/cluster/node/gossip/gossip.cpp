#include "cluster/node/gossip/gossip.hpp"

#include <tuple>
#include <utility>

#include "cluster/node/gossip/capacity_hint.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::cluster {

void Gossip::tick() {
  const Clock::time_point now = Clock::now();
  // After a pause of this process, the silence says nothing about the others.
  const bool was_paused =
      now - std::exchange(ticked_, now) > core_.node_timeout() / 2 + core_.tick();
  bool changed = false;
  for (auto& [id, peer] : peers_) {
    if (was_paused) peer.heard = std::max(peer.heard, now - core_.node_timeout() / 2);
    if (peer.down || now - peer.heard <= core_.node_timeout()) continue;
    peer.down = changed = true;
  }
  if (changed) ports_.on_health();
  prune();
  broadcast();
}

// A report can arrive before its topic, so those of unknown groups are kept for a while.
void Gossip::prune() {
  constexpr std::chrono::minutes patience{1};
  const Clock::time_point now = Clock::now();
  if (!core_.ready || now - pruned_ < patience) return;
  pruned_ = now;
  const Metadata& metadata = *core_.metadata;
  std::erase_if(hints_, [&](const auto& one) {
    return metadata.assignment(one.first) == nullptr && now - one.second.received > 10 * patience;
  });
  std::erase_if(own_, [&](const auto& one) { return metadata.assignment(one.first) == nullptr; });
  std::erase_if(by_sequence_, [&](const auto& one) { return !own_.contains(one.second); });
  std::erase_if(peers_, [&](const auto& one) {
    return metadata.node(one.first) == nullptr && one.second.down;
  });
}

void Gossip::clear() {
  peers_.clear();
  own_.clear();
  by_sequence_.clear();
  hints_.clear();
}

void Gossip::advertise(const std::string& listener, const std::string& endpoint) {
  endpoints_[listener] = endpoint;
  ports_.on_health();
  broadcast();
}

void Gossip::publish(const GroupReport& report) {
  Own& own = own_[report.group];
  if (own.report == report) return;
  by_sequence_[sequence_ + 1] = report.group;
  by_sequence_.erase(own.sequence);
  own = {report, ++sequence_};
  learn(core_.self(), report);
  broadcast();
}

void Gossip::broadcast() {
  if (std::exchange(broadcast_posted_, true)) return;
  core_.post([this] {
    broadcast_posted_ = false;
    if (core_.identity.removed) return;
    for (const auto& [id, node] : core_.metadata->nodes())
      if (id != core_.self()) send(id);
  });
}

// One report per peer is under way at a time, and the next one carries all that changed meanwhile.
void Gossip::send(NodeId id) {
  const NodeRecord* const node = core_.metadata->node(id);
  if (node == nullptr) return;
  Peer& peer = peers_[id];
  peer.due = std::exchange(peer.sending, true);
  if (peer.due) return;
  // A node that is down gets the groups once it has replied again.
  const std::uint64_t upto = peer.down ? peer.acknowledged : sequence_;
  message::Report report{core_.self(), core_.boot,        core_.identity.generation,
                         core_.ready,  core_.stopping,    core_.disk_full,
                         endpoints_,   peer.acknowledged, upto};
  add_capacity_hint(report.endpoints, core_.broker.capacity.partitions_max());
  if (peer.acknowledged < upto) {
    for (auto one = by_sequence_.upper_bound(peer.acknowledged); one != by_sequence_.end(); ++one)
      report.groups.push_back(own_.at(one->second).report);
  }
  const auto use = [this, id](const Response<ReportAck>& ack) { on_ack(id, ack); };
  if (core_.kept_copies.empty())
    return core_.send(node->address, std::move(report), core_.node_timeout(), use);
  core_.send(node->address, message::ReportWithCopies{std::move(report), core_.kept_copies},
             core_.node_timeout(), use);
}

void Gossip::on_ack(NodeId id, const Response<ReportAck>& ack) {
  Peer& peer = peers_[id];
  peer.sending = false;
  peer.unreachable = static_cast<bool>(ack.transport);
  peer.refuses_connections = ack.transport == std::errc::connection_refused;
  if (ack.status.ok()) {
    peer.acknowledged = ack.value.sequence;
    // A node without the metadata sends no reports, because it knows no addresses.
    if (peer.down || !peer.ready) {
      peer.heard = Clock::now();
      peer.ready = peer.stopping = false;
      if (std::exchange(peer.down, false)) ports_.on_health();
    }
    if (peer.due || (!peer.down && peer.acknowledged < sequence_)) send(id);
    return;
  }
  if (ack.status.code == stream::Errc::broker_id_not_registered)
    return ports_.on_removed(ack.status);
  // Whatever runs there now, it does not serve this cluster.
  const bool refuses = !ack.transport || peer.refuses_connections;
  if (refuses && std::exchange(peer.ready, false)) ports_.on_health();
  // There is no need to wait for the timeout if its process has ended.
  const bool has_ended =
      peer.stopping || (peer.refuses_connections && Clock::now() - peer.heard > 2 * core_.tick());
  if (has_ended && peer.boot != 0 && !std::exchange(peer.down, true)) ports_.on_health();
}

ReportAck Gossip::receive(const message::Report& report,
                          const std::vector<std::string>& kept_copies) {
  Peer& peer = peers_[report.node];
  // A late report must not replace a newer one, which would not be sent again. One from an earlier
  // boot looks like a restart, after which all reports are sent again.
  if (peer.boot != report.boot) peer.newest = 0;
  if (peer.boot != report.boot && peer.boot != 0) peer.restarted = Clock::now();
  if (report.sequence < peer.newest && !report.groups.empty()) return {peer.received};
  peer.newest = std::max(peer.newest, report.sequence);

  const bool could_lead = may_lead(report.node);
  const bool restarted = std::exchange(peer.boot, report.boot) != report.boot;
  const bool changed =
      restarted || peer.down ||
      std::tie(peer.ready, peer.stopping, peer.disk_full, peer.endpoints, peer.kept_copies) !=
          std::tie(report.ready, report.stopping, report.disk_full, report.endpoints, kept_copies);
  if (restarted) {
    peer.received = 0;
    peer.condition = unreported();
    peer.release = {};
    peer.has_reported = false;
    for (auto& [group, hint] : hints_) {
      if (hint.node != report.node) continue;
      hint.report.leads = false;
      std::erase(hint.report.in_sync, report.node);  // it may have another disk now
    }
  }
  peer.heard = Clock::now();
  if (restarted || !could_lead) peer.fit_since = peer.heard;
  peer.down = peer.refuses_connections = false;
  peer.ready = report.ready;
  peer.stopping = report.stopping;
  peer.disk_full = report.disk_full;
  peer.endpoints = report.endpoints;
  peer.kept_copies = kept_copies;
  for (const GroupReport& group : report.groups) learn(report.node, group);
  if (report.since <= peer.received) peer.received = std::max(peer.received, report.sequence);
  if (peer.received >= report.sequence) peer.has_reported = true;
  if (changed) {
    ports_.on_health();
    send(report.node);
  }
  return {peer.received};
}

void Gossip::learn(NodeId from, const GroupReport& report) {
  Hint& hint = hints_[report.group];
  const GroupReport& old = hint.report;
  if (report.generation < old.generation) return;
  hint.version_max = std::max(hint.version_max, report.version);
  if (report.generation == old.generation && report.epoch < old.epoch) return;
  const bool routing = from != hint.node ||
                       std::tie(report.generation, report.epoch, report.leads, report.in_sync) !=
                           std::tie(old.generation, old.epoch, old.leads, old.in_sync);
  hint.node = from;
  hint.report = report;
  hint.received = Clock::now();
  ports_.on_report(report, routing);
}

const Gossip::Peer* Gossip::find(NodeId node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second;
}

bool Gossip::is_alive(NodeId node) const {
  if (node == core_.self()) return core_.ready;
  const Peer* const peer = find(node);
  return peer != nullptr && peer->ready && !is_down(node) && core_.metadata->node(node) != nullptr;
}

bool Gossip::is_down(NodeId node) const {
  const Peer* const peer = find(node);
  return node != core_.self() && peer != nullptr &&
         (peer->down || has_dead_disk(peer->condition.health));
}

bool Gossip::is_heard(NodeId node) const {
  const Peer* const peer = find(node);
  return peer != nullptr && !peer->down;
}

bool Gossip::has_ended(NodeId node) const {
  const Peer* const peer = find(node);
  return peer != nullptr && peer->refuses_connections;
}

bool Gossip::has_all_reports(NodeId node) const {
  const Peer* const peer = find(node);
  return node == core_.self() ||
         (peer != nullptr && (peer->has_reported || peer->down || peer->refuses_connections));
}

void Gossip::set_condition(NodeId node, NodeCondition condition) {
  NodeCondition& known = node == core_.self() ? condition_ : peers_[node].condition;
  const bool changed = known.health != condition.health;
  known = std::move(condition);
  if (changed) ports_.on_health();
}

NodeCondition Gossip::condition(NodeId node) const {
  if (node == core_.self()) return condition_;
  const Peer* const peer = find(node);
  if (peer == nullptr || peer->down) return {Health::down, "it does not respond"};
  if (!peer->ready && !has_dead_disk(peer->condition.health))
    return {.health = Health::down,
            .reason = "it is not ready; see its log",
            .findings = peer->condition.findings};
  return peer->condition;
}

NodeRelease Gossip::release(NodeId node) const {
  if (node == core_.self())
    return {VARVE_VERSION_STRING, stream::protocol_level_latest, core_.options.auto_upgrade};
  const Peer* const peer = find(node);
  return peer != nullptr ? peer->release : NodeRelease();
}

std::uint64_t Gossip::boot(NodeId node) const {
  if (node == core_.self()) return core_.boot;
  const Peer* const peer = find(node);
  return peer != nullptr ? peer->boot : 0;
}

// Reports bring a full disk sooner.
bool Gossip::sheds_work(NodeId node) const {
  const Peer* const peer = find(node);
  if (node != core_.self() && peer == nullptr) return false;
  return is_full(node) ||
         stream::sheds_work((node == core_.self() ? condition_ : peer->condition).health);
}

bool Gossip::is_unreachable(NodeId node) const {
  const Peer* const peer = find(node);
  return peer != nullptr && peer->unreachable;
}

bool Gossip::restarted_within(NodeId node, Millis duration) const {
  const Peer* const peer = find(node);
  return peer != nullptr && peer->restarted && Clock::now() - *peer->restarted < duration;
}

bool Gossip::is_opening(NodeId node) const {
  if (!is_alive(node)) return false;
  return (node == core_.self() ? condition_ : find(node)->condition).is_opening;
}

bool Gossip::is_full(NodeId node) const {
  if (node == core_.self()) return core_.disk_full;
  const Peer* const peer = find(node);
  return peer != nullptr && peer->disk_full;
}

bool Gossip::is_stopping(NodeId node) const {
  if (node == core_.self()) return core_.stopping;
  const Peer* const peer = find(node);
  return peer != nullptr && peer->stopping;
}

bool Gossip::may_lead(NodeId node) const {
  return is_alive(node) && !sheds_work(node) && !is_stopping(node);
}

bool Gossip::may_lead_since(NodeId node, Millis duration) const {
  if (!may_lead(node)) return false;
  const Peer* const peer = find(node);
  return node == core_.self() || (peer != nullptr && Clock::now() - peer->fit_since >= duration);
}

Endpoints Gossip::endpoints(NodeId node) const {
  if (node == core_.self()) return endpoints_;
  const Peer* const peer = find(node);
  return peer != nullptr ? without_capacity_hint(peer->endpoints) : Endpoints();
}

std::uint32_t Gossip::replicas_max(NodeId node) const {
  const std::uint32_t own = core_.broker.capacity.partitions_max();
  const Peer* const peer = find(node);
  return peer != nullptr ? find_capacity_hint(peer->endpoints).value_or(own) : own;
}

std::vector<std::string> Gossip::kept_copies(NodeId node) const {
  if (node == core_.self()) return core_.kept_copies;
  const Peer* const peer = find(node);
  return peer != nullptr ? peer->kept_copies : std::vector<std::string>();
}

const Gossip::Hint* Gossip::hint(const GroupId& group) const {
  const Assignment* const assignment = core_.metadata->assignment(group);
  const auto found = hints_.find(group);
  if (assignment == nullptr || found == hints_.end()) return nullptr;
  return found->second.report.generation == assignment->generation ? &found->second : nullptr;
}

const Gossip::Hint* Gossip::leader(const GroupId& group) const {
  const Hint* const found = hint(group);
  return found != nullptr && found->report.leads && is_alive(found->node) ? found : nullptr;
}

}  // namespace varve::inline v0::cluster
