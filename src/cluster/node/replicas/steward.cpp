#include "cluster/node/replicas/steward.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::cluster {
namespace {

constexpr Millis lag_poll{1000};
constexpr std::size_t member_changes_max = 32;

}  // namespace

void Steward::track(const GroupId& group, std::string log, std::uint32_t generation) {
  groups_[group] = {std::move(log), generation, ++serial_};
}

void Steward::untrack(const GroupId& group) {
  update(group, {});
  groups_.erase(group);
}

Steward::Tracked* Steward::find(const GroupId& group, std::uint64_t serial) {
  const auto found = groups_.find(group);
  return found != groups_.end() && found->second.serial == serial ? &found->second : nullptr;
}

const Replication* Steward::state(const GroupId& group, std::uint32_t generation) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || found->second.generation != generation) return nullptr;
  return found->second.state.role != Replication::Role::none ? &found->second.state : nullptr;
}

void Steward::recall(const GroupId& group, const std::string& leader,
                     Done<Result<raft::Recollection>> done) const {
  core_.transport.run<raft::Recollection>(
      [&](const raft::NodeControl& control, const auto& tell) {
        control.recall(groups_.at(group).log, leader, tell);
      },
      core_.on_strand<Result<raft::Recollection>>(std::move(done)));
}

const Assignment* Steward::assignment(const GroupId& group, const Tracked& tracked) const {
  const Assignment* const found = core_.metadata->assignment(group);
  return found != nullptr && found->generation == tracked.generation ? found : nullptr;
}

void Steward::update(const GroupId& group, const Replication& state) {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return;
  Tracked& tracked = found->second;
  // A review may have seen a later state than this event.
  if (state.role != Replication::Role::none && state.epoch < tracked.state.epoch) return;
  if (state.epoch != tracked.state.epoch) {
    tracked.settled.reset();
    tracked.retry_at = {};
    tracked.epoch_began = Clock::now();
  }
  if (!tracked.leads() && state.role == Replication::Role::leader) ++core_.elections;
  adopt(tracked, state);
  report(group, tracked);
  review(group);
}

// What a member had before its node restarted says nothing: the disk may be another one.
void Steward::adopt(Tracked& tracked, Replication state) const {
  for (Replication::Member& member : state.members) {
    const NodeRecord* const node = core_.metadata->node_at(member.address);
    if (node != nullptr && member.last_contact &&
        gossip_.restarted_within(node->id, *member.last_contact))
      member.in_sync = false;
  }
  tracked.state = std::move(state);
}

void Steward::report(const GroupId& group, Tracked& tracked) {
  if (!tracked.leads()) {
    if (!tracked.reported) return;
    tracked.reported->leads = tracked.reported->settled = false;
    tracked.reported->lags.clear();
    return gossip_.publish(*std::exchange(tracked.reported, std::nullopt));
  }
  const Assignment* const wanted = assignment(group, tracked);
  GroupReport next{group, tracked.generation, tracked.state.epoch.value, true};
  next.version = wanted != nullptr ? wanted->version : 0;
  next.settled = wanted != nullptr && tracked.settled == wanted->version;
  for (const Replication::Member& member : tracked.state.members) {
    const NodeRecord* const node = core_.metadata->node_at(member.address);
    if (node == nullptr) continue;
    // Until it votes, a new replica does not make the loss of another one survivable.
    const bool has_role = member.votes || wanted == nullptr || !wanted->votes(node->id);
    if ((member.in_sync && has_role) || node->id == core_.self()) next.in_sync.push_back(node->id);
    if (member.lag_records)
      next.lags.push_back({node->id, static_cast<std::int64_t>(*member.lag_records)});
  }
  tracked.reported = next;
  gossip_.publish(next);
}

void Steward::tick() {
  if (Clock::now() - polled_ < lag_poll) return;
  polled_ = Clock::now();
  using Logs = std::set<std::string>;
  core_.transport.run<Logs>(
      [](const raft::NodeControl& control, const auto& done) { control.awake_logs(done); },
      core_.on_strand<Result<Logs>>([this](const Result<Logs>& awake) {
        for (auto& [group, tracked] : groups_)
          if (tracked.leads() && (!tracked.at_rest || !awake || awake->contains(tracked.log)))
            review(group);
      }));
}

void Steward::note_report(const GroupReport& report) {
  const auto found = groups_.find(report.group);
  if (found != groups_.end() && report.epoch > found->second.state.epoch.value)
    review(report.group);
}

// Whether only an event, and not the passing of time, can make a step or another report necessary.
bool Steward::may_rest(const GroupId& group, const Tracked& tracked,
                       const Assignment& wanted) const {
  const bool is_preferred = !wanted.replicas.empty() && wanted.replicas.front() == core_.self();
  return !group.is_internal() && tracked.settled == wanted.version &&
         (is_preferred || !core_.options.balance_leaders) &&
         std::ranges::all_of(tracked.state.members, [](const Replication::Member& one) {
           return one.in_sync && one.lag_records == 0u;
         });
}

void Steward::review_all() {
  for (auto& [group, tracked] : groups_)
    if (tracked.leads()) review(group);
}

// Decisions are based on a fresh status, because an event may predate the previous step.
void Steward::review(const GroupId& group) {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !found->second.leads()) return;
  Tracked& tracked = found->second;
  tracked.at_rest = false;
  const bool decides = !std::exchange(tracked.busy, true);
  tracked.again = !decides;
  if (!decides && tracked.step == Step::Kind::none) return;
  const auto use = [this, group, decides, serial = tracked.serial](Result<Replication> status) {
    Tracked* const self = find(group, serial);
    if (self == nullptr) return;
    // Changes of leadership are left to the events, which come in order.
    const bool current = status && self->leads() && status->epoch == self->state.epoch &&
                         status->role == Replication::Role::leader;
    if (current) adopt(*self, *std::move(status));
    const Step step = current && decides ? decide(group, *self) : Step();
    report(group, *self);
    if (step.kind != Step::Kind::none) return take_step(group, *self, step);
    if (!decides) return;
    self->busy = false;
    if (self->again) review(group);
  };
  core_.transport.run<Replication>(
      [&](const raft::NodeControl& control, const auto& done) {
        // Nodes and clients ignore this leader, even if the replica with that epoch has failed.
        const Gossip::Hint* const hint = gossip_.hint(group);
        if (hint != nullptr && hint->report.generation == tracked.generation &&
            hint->report.epoch > tracked.state.epoch.value)
          control.observe_epoch(tracked.log, {hint->report.epoch});
        control.status(tracked.log, done);
      },
      core_.on_strand<Result<Replication>>(use));
}

bool Steward::has_broken_link() const {
  return std::ranges::any_of(core_.metadata->nodes(), [this](const auto& node) {
    return !gossip_.is_down(node.first) && !core_.relay.route(node.second.address).empty();
  });
}

GroupGoal Steward::goal(const GroupId& group, const Tracked& tracked,
                        const Assignment& wanted) const {
  const Metadata& metadata = *core_.metadata;
  GroupGoal goal{.self = core_.address(),
                 .step_down = core_.stopping || gossip_.sheds_work(core_.self()),
                 .silence = 2 * core_.options.election};
  // A node that the controller cannot reach gets no changes. The delay keeps the role from going
  // round if every voter has a broken link.
  if (group == metadata_group && has_broken_link() &&
      Clock::now() > std::max(tracked.balance_at, tracked.epoch_began + 3 * core_.node_timeout()))
    goal.step_down = true;
  // A node needs its copy of the metadata before it can be ready.
  const auto want = [&](const NodeRecord& node, bool optional) {
    const bool alive =
        group == metadata_group ? !gossip_.is_down(node.id) : gossip_.is_alive(node.id);
    goal.members.push_back(
        {node.address, wanted.votes(node.id), alive, gossip_.may_lead(node.id), optional});
  };
  for (const NodeId id : wanted.replicas)
    if (const NodeRecord* node = metadata.node(id)) want(*node, false);
  if (group == metadata_group) {
    for (const auto& [id, node] : metadata.nodes())
      if (!contains(wanted.replicas, id)) want(node, true);
  }
  for (const Replication::Member& member : tracked.state.members)
    if (metadata.node_at(member.address) == nullptr) goal.gone.push_back(member.address);
  // Moving the controller or the coordinator would gain nothing, and make all groups rebalance.
  goal.prefer_first = core_.options.balance_leaders && !group.is_internal() &&
                      !wanted.replicas.empty() && Clock::now() >= tracked.balance_at &&
                      gossip_.may_lead_since(wanted.replicas.front(), core_.options.balance_delay);
  return goal;
}

Step Steward::decide(const GroupId& group, Tracked& tracked) {
  const Assignment* const wanted = assignment(group, tracked);
  if (wanted == nullptr || Clock::now() < tracked.retry_at) return {};
  const GroupGoal target = goal(group, tracked, *wanted);
  Step step = next_step(target, tracked.state.members);
  if (target.step_down && step.kind == Step::Kind::transfer) return step;
  // With older metadata than its predecessor, a leader would undo that one's work.
  const Gossip::Hint* const hint = gossip_.hint(group);
  if (core_.stopping || !serves_(group) || (hint != nullptr && hint->version_max > wanted->version))
    return {};
  if (is_settled(target, tracked.state.members)) tracked.settled = wanted->version;
  tracked.at_rest = step.kind == Step::Kind::none && may_rest(group, tracked, *wanted);
  if (step.kind == Step::Kind::none || step.kind == Step::Kind::transfer || group.is_internal() ||
      changes_ < member_changes_max)
    return step;
  waiting_.insert(group);
  return {};
}

void Steward::take_step(const GroupId& group, Tracked& tracked, const Step& step) {
  const std::size_t counted = step.kind == Step::Kind::transfer ? 0 : 1;
  changes_ += counted;
  tracked.step = step.kind;
  const auto start = [&](const raft::NodeControl& control, const auto& done) {
    if (step.kind == Step::Kind::add)
      return control.add(tracked.log, step.address, step.votes, done);
    if (step.kind == Step::Kind::remove) return control.remove(tracked.log, step.address, done);
    if (step.kind == Step::Kind::transfer) return control.transfer(tracked.log, step.address, done);
    control.set_role(tracked.log, step.address, step.votes, done);
  };
  const auto use = [this, group, step, counted,
                    serial = tracked.serial](const Result<void>& result) {
    changes_ -= counted;
    if (Tracked* self = find(group, serial)) finish_step(group, *self, step, result);
    for (std::size_t i = changes_; i < member_changes_max && !waiting_.empty(); ++i)
      review(waiting_.extract(waiting_.begin()).value());
  };
  core_.transport.run<void>(start, core_.on_strand<Result<void>>(use));
}

void Steward::finish_step(const GroupId& group, Tracked& tracked, const Step& step,
                          const Result<void>& result) {
  if (step.kind == Step::Kind::transfer) {
    tracked.handed_over = result.has_value() && core_.stopping;
    // Writes pause during each attempt.
    if (!result) tracked.balance_at = Clock::now() + 5 * core_.node_timeout();
  }
  if (result) {
    // Adding a member that is merely slow succeeds without changing anything.
    const bool repeats =
        step.kind == Step::Kind::add &&
        std::any_of(tracked.state.members.begin(), tracked.state.members.end(),
                    [&](const auto& one) { return one.address == step.address && !one.in_sync; });
    return release(group, tracked, repeats);
  }
  if (tracked.backoff == lag_poll) {  // once, when it has been failing for a while
    const TopicPartition name = core_.metadata->name_of(group);
    core_.broker.log(LogLevel::warn, "replica_change_delayed",
                     {{"topic", name.topic},
                      {"partition", std::int64_t{name.partition}},
                      {"peer", step.address},
                      {"error", result.error().message()}});
  }
  if (step.kind != Step::Kind::add || result.error().code() != std::errc::file_exists ||
      !tracked.leads())
    return release(group, tracked, true);
  core_.send(step.address, message::Discard{group, tracked.generation, tracked.state.epoch.value},
             core_.node_timeout(), [this, group, serial = tracked.serial](const Response<bool>&) {
               if (Tracked* self = find(group, serial)) release(group, *self, true);
             });
}

void Steward::release(const GroupId& group, Tracked& tracked, bool pause) {
  tracked.busy = false;
  tracked.step = Step::Kind::none;
  if (!pause) {
    tracked.backoff = Millis(0);
    return review(group);
  }
  tracked.backoff = std::clamp<Millis>(2 * tracked.backoff, lag_poll / 8, 2 * lag_poll);
  tracked.retry_at = Clock::now() + tracked.backoff;
  core_.post_after(tracked.backoff, [this, group] { review(group); });
}

void Steward::elect(const GroupId& group, const Done<Status>& done) {
  const auto found = groups_.find(group);
  const Assignment* const wanted =
      found != groups_.end() ? assignment(group, found->second) : nullptr;
  if (wanted == nullptr || wanted->replicas.empty() || !found->second.leads())
    return done({stream::Errc::preferred_leader_not_available, "the leader has just changed"});
  const NodeId first = wanted->replicas.front();
  if (first == core_.self()) return done({stream::Errc::election_not_needed});
  if (!gossip_.may_lead(first) || !contains(found->second.reported->in_sync, first)) {
    return done({stream::Errc::preferred_leader_not_available,
                 "node " + std::to_string(first) + " is down, full, slow or not in sync"});
  }
  core_.transport.run<void>(
      [&](const raft::NodeControl& control, const auto& tell) {
        control.transfer(found->second.log, core_.metadata->node(first)->address, tell);
      },
      core_.on_strand<Result<void>>([done](const Result<void>& result) {
        if (result) return done({});
        done({stream::Errc::preferred_leader_not_available, result.error().message()});
      }));
}

void Steward::describe_roster(const std::string& from, const message::AskRoster& ask,
                              const Done<Response<Roster>>& done) {
  const Status not_leader{stream::Errc::not_leader_or_follower, "this node is not the leader"};
  if (state(ask.group, ask.generation) == nullptr || !serves_(ask.group)) return done({not_leader});
  const auto use = [done, not_leader](const Result<raft::Confirmation>& reply) {
    if (!reply) return done({not_leader});
    Roster roster{{}, reply->status.high_watermark.value, reply->may_lack_entries};
    for (const Replication::Member& member : reply->status.members)
      roster.members.push_back(member.id);
    done({{}, std::move(roster)});
  };
  raft::Recollection known = ask.known;
  known.from = from;
  core_.transport.run<raft::Confirmation>(
      [&](const raft::NodeControl& control, const auto& tell) {
        control.confirmed_status(groups_.at(ask.group).log, known, tell);
      },
      core_.on_strand<Result<raft::Confirmation>>(use));
}

bool Steward::is_handing_over() const {
  return std::any_of(groups_.begin(), groups_.end(), [this](const auto& entry) {
    const Tracked& tracked = entry.second;
    // The successor may need this node's vote.
    if (!tracked.leads()) {
      return (tracked.handed_over || tracked.step == Step::Kind::transfer) &&
             tracked.state.leader.empty();
    }
    if (tracked.step != Step::Kind::none) return tracked.step == Step::Kind::transfer;
    const Assignment* const wanted = assignment(entry.first, tracked);
    return wanted != nullptr &&
           next_step(goal(entry.first, tracked, *wanted), tracked.state.members).kind ==
               Step::Kind::transfer;
  });
}

}  // namespace varve::inline v0::cluster
