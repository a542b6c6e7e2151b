// The life of a node: starting, becoming ready, following the metadata, and closing.
#include "cluster/node/agent.hpp"

#include <utility>

#include "cluster/node/controller/quorum_change.hpp"
#include "cluster/node/start/startup.hpp"
#include "cluster/protocol/relayed.hpp"
#include "stream/api/service.hpp"
#include "stream/base/anchored_volume.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

// Runs `task` on the strand, and blocks until it has called its argument.
bool await_strand(NodeCore& core, const std::function<void(const Done<bool>&)>& task) {
  return stream::wait_for<bool>(
      [&](const Done<bool>& done) { core.post([task, done] { task(done); }); });
}

}  // namespace

Agent::Agent(stream::Context& context, Options options, const stream::PartitionPorts& ports,
             stream::ReplicatedCoordinator& coordinator)
    : ports_(ports),
      coordinator_(coordinator),
      core_(context, std::move(options)),
      gossip_(core_, gossip_ports()),
      views_(core_, gossip_),
      steward_(core_, gossip_, [this](const GroupId& group) { return serves(group); }),
      damage_(core_, [this](const GroupId& group) { on_damage(group); }),
      voter_check_(core_, gossip_, [this](const GroupId& group) { replicas_.reconcile(group); }),
      replicas_(core_, steward_, views_, damage_, voter_check_, collector_, ports, coordinator),
      rebuilds_(core_, gossip_, steward_, damage_,
                [this](const GroupId& group) { discard(group); }),
      detours_(core_, gossip_),
      metadata_(core_, metadata_ports()),
      controller_(core_, gossip_, metadata_),
      commands_(core_, metadata_, [this] { return controller_address(); }),
      admission_(core_, metadata_, admission_ports()),
      disk_(core_, [this] {
        gossip_.broadcast();
        on_health();
      }) {
  core_.receive = [this](const std::string& from, stream::Buffer request, raft::Reply reply) {
    receive(from, std::move(request), std::move(reply));
  };
}

Gossip::Ports Agent::gossip_ports() {
  const auto on_report = [this](const GroupReport& report, bool routing) {
    if (routing) views_.touch_partition(report.group);
    if (routing) steward_.note_report(report);
    views_.set_lags(report);
    const Assignment* const assignment = core_.metadata->assignment(report.group);
    if (assignment != nullptr &&
        ((report.settled && assignment->moving) || (routing && assignment->survivor >= 0) ||
         !assignment->founders.empty()))
      controller_.wake();
  };
  return {[this] { on_health(); }, on_report, [this](const Status& why) { fail(why.error()); }};
}

MetadataReplica::Ports Agent::metadata_ports() {
  return {[this](const Changes& changes, std::uint64_t position) { apply(changes, position); },
          [this](std::optional<stream::Leadership> leadership) {
            controller_.set_leadership(leadership);
            steward_.review(metadata_group);
          },
          [this](const Replication& state) { observe(metadata_group, state); }};
}

Admission::Ports Agent::admission_ports() {
  return {[this] { return controller_address(); },
          [this](const Identity& identity) { open_metadata(identity, false); },
          [this](std::uint32_t generation) { reset_metadata(generation); },
          [this] { return damage_.find(metadata_group) != nullptr; },
          [this](stream::Task done) { clock_.await_time(std::move(done)); },
          [this] { become_ready(); },
          [this](const std::string& reason) { on_waiting(reason); },
          [this](const Error& error) { fail(error); }};
}

StartGate::Ports Agent::gate_ports() {
  const auto on_passed = [this](const Identity& identity, const std::string& source) {
    if (failed_ || core_.stopping) return;
    if (auto loaded = replicas_.load(); !loaded) return fail(loaded.error());
    if (!source.empty()) admission_.note_claim(source);
    steward_.untrack(metadata_group);
    open_metadata(identity, !source.empty());
  };
  return {on_passed, [this](const std::string& reason) { on_waiting(reason); }};
}

Result<void> Agent::open() {
  VARVE_TRY(claim_directory(core_));
  core_.broker.volume = std::make_shared<stream::AnchoredVolume>(
      core_.broker.volume, stream::node_folder, stream::AnchoredVolume::NextStart::allowed);
  // Otherwise once it has joined, so that a node which is refused leaves its directory empty.
  if (core_.identity.is_member()) {
    core_.broker.stamp.open(*core_.broker.volume);
    core_.overwritten.resume();
  }
  VARVE_TRY(collector_.load());
  VARVE_TRY_ASSIGN(resetting_, gate_.open());
  return resetting_ ? Result<void>() : replicas_.load();
}

Result<void> Agent::start(raft::CallHandler handler) {
  const std::uint32_t threads =
      replicas_.jobs_max() + 5;  // and the strand, the probe, the collector and other disk work
  const Identity identity = core_.identity;
  if (identity.is_member())
    steward_.track(metadata_group, log_name(metadata_folder, identity.generation), 0);
  const bool is_gated = resetting_;
  VARVE_TRY(core_.executor.start(threads));
  started_ = true;
  Result<void> opened =
      identity.is_member() && !is_gated ? metadata_.open(identity) : Result<void>();
  const bool is_damaged = !opened && await_strand(core_, [&](const Done<bool>& done) {
    resetting_ = true;  // Admission has not started
    const bool noted = damage_.note(metadata_group, opened.error());
    resetting_ = false;
    done(noted);
  });
  if (!opened && !is_damaged) return opened;
  core_.broker.reserve.establish(*core_.broker.volume);
  core_.transport.serve([this, handler = std::move(handler)](
                            const std::string& from, stream::Buffer request, raft::Reply reply) {
    if (!request.empty() && request.front() == relayed_tag)
      return core_.relay.receive(from, request, reply, handler);
    handler(from, std::move(request), std::move(reply));
  });
  await_strand(core_, [this, is_gated](const Done<bool>& done) {
    set_ready(false);
    if (!failed_) is_gated ? gate_.start() : admission_.start();
    tick();
    done(true);
  });
  const NodeStatus status = views_.status();
  return status.failure ? Result<void>(*status.failure) : Result<void>();
}

void Agent::tick() {
  if (failed_) return;
  core_.post_after(core_.tick(), [this] { tick(); });
  gossip_.tick();
  steward_.tick();
  disk_.tick(gossip_);
  clock_.tick();
  health_.tick();
  rebuilds_.tick();
  collector_.tick();
  detours_.tick();
  stamp_check_.tick();
  settings_.tick();
  controller_.tick();
}

void Agent::count_load() {
  core_.broker.capacity.set_load(count_hosted_replicas(*core_.metadata)[core_.self()],
                                 core_.metadata->nodes().size());
}

void Agent::apply(const Changes& changes, std::uint64_t position) {
  if (failed_) return;
  auto next = std::make_shared<Metadata>(*core_.metadata);
  const auto delta = next->apply(changes, position);
  if (!delta) {
    return fail({varve::Errc::unsupported_format,
                 "the cluster's metadata has an entry that this version of varve cannot read; use "
                 "a newer version"});
  }
  core_.metadata = std::move(next);
  if (delta->nodes || !delta->groups.empty()) count_load();
  core_.transport.use_clock_epochs();
  if (core_.ready && core_.metadata->node(core_.self()) == nullptr)
    return fail({stream::Errc::broker_id_not_registered, "this node was removed from the cluster"});
  for (const GroupId& group : delta->groups) views_.touch(group.topic);
  if (delta->nodes) {
    std::set<std::string> addresses;
    for (const auto& [id, node] : core_.metadata->nodes()) addresses.insert(node.address);
    core_.relay.set_nodes(std::move(addresses));
    gossip_.broadcast();
    on_health();
  }
  const bool deletes_otherwise = (delta->values || delta->nodes) && settings_.apply(changes);
  views_.flush();
  if (delta->values) ++values_revision_;
  // Before the moves begin.
  if (delta->values) throttle_.apply(changes);
  if (delta->values || !delta->groups.empty()) {
    raft::CopyLimits limits =
        throttle_.limits(*core_.metadata, core_.self(), core_.broker.options.topic_defaults);
    limit_automatic_moves(limits, *core_.metadata, core_.options.auto_move_bytes_per_second);
    core_.transport.limit_copies(std::move(limits));
  }
  for (const Uuid& id : delta->deleted_topics) coordinator_.drop_topic(id);
  if (deletes_otherwise)
    core_.metadata->for_each_group(
        [this](const GroupId& group, const Assignment&) { replicas_.reconcile(group); });
  for (const GroupId& group : delta->groups) {
    replicas_.reconcile(group);
    steward_.review(group);
  }
  if (delta->nodes || !delta->groups.empty()) controller_.wake();
}

void Agent::observe(const GroupId& group, const Replication& state) {
  steward_.update(group, state);
  damage_.observe(group, state);
  if (!state.members.empty()) replicas_.note_begun(group);
}

// Registering again shows whether the other nodes have a controller without this one.
void Agent::on_damage(const GroupId& group) {
  if (group == metadata_group && !resetting_ && !failed_ && !core_.stopping) admission_.start();
}

void Agent::discard(const GroupId& group) {
  group == metadata_group ? reset_metadata(core_.identity.generation) : replicas_.discard(group);
}

void Agent::on_health() {
  views_.touch_all();
  steward_.review_all();
  controller_.wake();
}

void Agent::on_waiting(const std::string& obstacle) {
  constexpr std::chrono::seconds quiet{5};
  const ReplicaDamage* const damage = damage_.find(metadata_group);
  const std::string reason =
      damage == nullptr ? obstacle
                        : obstacle + "; this node's own metadata is damaged: " + damage->reason +
                              "; if all nodes were restored from disk snapshots, restore them "
                              "again and start them with a new broker.restore_name";
  views_.set_waiting(reason);
  if (Clock::now() - logged_at_ < (reason == logged_reason_ ? 12 * quiet : quiet)) return;
  logged_at_ = Clock::now();
  logged_reason_ = reason;
  core_.broker.log(LogLevel::warn, "node_waiting", {{"reason", reason}});
}

void Agent::set_ready(bool ready) {
  if (ready) count_load();  // a new directory may get the metadata before its id
  core_.ready = ready;
  on_health();
  views_.flush();
  ++values_revision_;
  gossip_.broadcast();
}

void Agent::become_ready() {
  if (failed_ || core_.stopping) return;
  if (core_.identity.founding) {
    core_.identity.founding = false;
    // After a failure, the next start tries again.
    return core_.on_disk([this, identity = core_.identity] { return core_.local.store(identity); },
                         [this](const Result<void>&) {
                           if (!resetting_) become_ready();
                         });
  }
  // Before any replica opens, or the next start could repeat the restore.
  if (const std::string& name = core_.broker.options.restore_name;
      core_.local.is_new_restore(name) || core_.local.is_recovering()) {
    return core_.on_disk([this, name] { return core_.local.finish_restore(name); },
                         [this](const Result<void>& stored) {
                           if (!stored) return fail(stored.error());
                           if (!resetting_) become_ready();
                         });
  }
  if (ports_.tiering && !std::exchange(tiering_started_, true)) {
    if (auto started = ports_.tiering->start([this] { return views_.topics(); }); !started)
      return fail(started.error());
  }
  core_.broker.log(LogLevel::info, "node_ready",
                   {{"node", std::int64_t{core_.self()}},
                    {"address", core_.address()},
                    {"cluster_id", stream::to_text(core_.identity.cluster)}});
  set_ready(true);
  settings_.tick();
  replicas_.reconcile_all();
}

// The old copy is deleted before the new identity is stored, so that it is never opened under it.
void Agent::open_metadata(const Identity& identity, bool discard) {
  resetting_ = true;
  steward_.track(metadata_group, log_name(metadata_folder, identity.generation), 0);
  // A forced recovery cannot tell how much a damaged copy has.
  Retirement retirement;
  const ReplicaDamage* const damage = damage_.find(metadata_group);
  if (damage != nullptr && (damage->diverged || identity.generation != core_.identity.generation))
    retirement = {damage->diverged ? RetireReason::diverged : RetireReason::not_chosen,
                  damage->reason};
  // Then so are the other replicas, also those whose members have not heard of their later entries.
  const bool is_old = damage != nullptr && metadata_.is_old_copy();
  damage_.clear(metadata_group);
  const auto prepare = [this, identity, old = core_.identity, discard, retirement,
                        is_old]() -> Result<void> {
    if (discard) {
      if (is_old) VARVE_TRY(core_.local.mark_replicas_old());
      Identity joining = old;
      joining.founding = false;
      VARVE_TRY(core_.local.store(joining));
      VARVE_TRY(collector_.retire({metadata_group}, retirement));
    }
    VARVE_TRY(core_.local.store(identity));
    if (!old.is_member()) core_.broker.stamp.open(*core_.broker.volume, !identity.importing);
    return {};
  };
  core_.on_disk(prepare, [this, identity](const Result<void>& stored) {
    if (!stored) return fail(stored.error());
    core_.identity = identity;
    set_ready(false);
    core_.on_disk([this, identity] { return metadata_.open(identity); },
                  [this](const Result<void>& opened) {
                    if (!opened && !damage_.note(metadata_group, opened.error()))
                      return fail(opened.error());
                    resetting_ = false;
                    if (!failed_) admission_.start();
                  });
  });
}

// The replicas are closed first. To them, missing metadata would look like deleted topics.
void Agent::reset_metadata(std::uint32_t generation) {
  if (failed_ || std::exchange(resetting_, true)) return;
  core_.broker.log(LogLevel::warn, "metadata_discarded",
                   {{"generation", std::int64_t{generation}}});
  admission_.stop();
  set_ready(false);
  const auto replace = [this, generation](const Result<void>&) {
    controller_.set_leadership(std::nullopt);
    steward_.untrack(metadata_group);
    core_.metadata = std::make_shared<const Metadata>();
    gossip_.clear();
    throttle_ = {};
    settings_.clear();
    set_ready(false);
    Identity identity = core_.identity;
    identity.generation = generation;
    identity.founding = false;
    if (!failed_) open_metadata(identity, true);
  };
  for (const auto& [id, node] : core_.metadata->nodes()) admission_.note_claim(node.address);
  replicas_.suspend(
      [this, replace] { core_.on_disk([this] { return metadata_.close(); }, replace); });
}

void Agent::fail(const Error& error) {
  if (core_.broker.closed || std::exchange(failed_, true)) return;
  core_.broker.log(LogLevel::error, "node_refused", {{"error", error.message()}});
  admission_.stop();
  set_ready(false);
  commands_.close({stream::Errc::broker_not_available, error.message()});
  core_.identity.removed = error == stream::Errc::broker_id_not_registered;
  const auto leave = [this, identity = core_.identity] {
    if (identity.removed) (void)core_.local.store(identity);
    return metadata_.close();
  };
  replicas_.suspend([this, leave, error] {
    core_.on_disk(leave, [this, error](const Result<void>&) {
      controller_.set_leadership(std::nullopt);
      steward_.untrack(metadata_group);
      views_.set_failure(error);
    });
  });
}

bool Agent::serves(const GroupId& group) const {
  if (group == metadata_group) return controller_.leads();
  if (!core_.ready) return false;
  if (group == coordinator_group) return coordinator_.refusal() == stream::Errc::none;
  const auto partition = replicas_.find(group);
  return partition && partition->view().status.ok();
}

std::string Agent::controller_address() const {
  const Replication* const state = steward_.state(metadata_group, 0);
  if (state != nullptr && !state->leader.empty()) return state->leader;
  const Gossip::Hint* const hint = gossip_.leader(metadata_group);
  return hint != nullptr ? core_.metadata->node(hint->node)->address : std::string();
}

void Agent::poll(std::function<bool()> is_done, Clock::time_point deadline, stream::Task done) {
  if (Clock::now() >= deadline || is_done()) return done();
  core_.post_after(Millis(10), [this, is_done = std::move(is_done), deadline,
                                done = std::move(done)] { poll(is_done, deadline, done); });
}

void Agent::submit(Command command, Done<Response<Outcome>> done) {
  core_.post([this, command = std::move(command),
              tell = at_least_once(std::move(done), {stream::closed_status()})]() mutable {
    commands_.submit(std::move(command), std::move(tell));
  });
}

void Agent::alter_config(command::AlterConfig request, Done<Status> done) {
  core_.post([this, request = std::move(request),
              tell = at_least_once(std::move(done), stream::closed_status())] {
    const auto change = std::make_shared<QuorumChange>(core_, gossip_, request, tell);
    commands_.submit(request, [change, tell](const Response<Outcome>& response) {
      response.status.ok() ? change->confirm() : tell(response.status);
    });
  });
}

void Agent::await_leaders(const std::string& topic, Done<stream::TopicPtr> done) {
  const auto has_leaders = [this, topic] {
    const stream::TopicPtr found = views_.topic(topic);
    return !found || std::all_of(found->partitions.begin(), found->partitions.end(),
                                 [](const auto& one) { return one.leader >= 0; });
  };
  core_.post(
      [this, topic, has_leaders, tell = at_least_once(std::move(done), views_.topic(topic))] {
        poll(has_leaders, Clock::now() + core_.node_timeout(),
             [this, topic, tell] { tell(views_.topic(topic)); });
      });
}

void Agent::advertise(const std::string& listener, const std::string& endpoint) {
  core_.post([this, listener, endpoint] { gossip_.advertise(listener, endpoint); });
}

void Agent::on_replication(const GroupId& group, const Replication& state) {
  core_.post([this, group, state] { observe(group, state); });
}

void Agent::hand_over() {
  if (started_) std::call_once(handed_over_, [this] { transfer_all(); });
}

void Agent::transfer_all() {
  await_strand(core_, [this](const Done<bool>& done) {
    core_.stopping = true;
    admission_.stop();
    if (core_.options.handover_timeout <= Millis(0)) return done(true);
    gossip_.broadcast();
    steward_.review_all();
    poll([this] { return !steward_.is_handing_over(); },
         Clock::now() + core_.options.handover_timeout, [done] { done(true); });
  });
}

Result<void> Agent::close_replicas() {
  if (started_) {
    await_strand(core_, [this](const Done<bool>& done) {
      commands_.close(stream::closed_status());
      replicas_.stop([this, done] {
        core_.closed = true;
        done(true);
      });
    });
  }
  views_.set_failure(stream::closed_status().error());
  core_.transport.serve(nullptr);
  Result<void> closed = replicas_.close_all();
  if (auto table = metadata_.close(); closed) closed = std::move(table);
  core_.transport.close();
  core_.executor.stop();
  return closed;
}

Result<void> Agent::close() {
  core_.overwritten.close();
  Result<void> closed = core_.local.close();
  if (failed_ && !core_.identity.is_member()) release_directory(core_);
  return closed;
}

}  // namespace varve::inline v0::cluster
