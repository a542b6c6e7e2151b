// The messages that a node serves, and those that it sends for other parts of the broker.
#include <utility>

#include <fmt/format.h>

#include "cluster/node/agent.hpp"
#include "cluster/node/controller/command_audit.hpp"
#include "cluster/node/controller/recovery.hpp"
#include "cluster/restore/restore_plan.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/detail/base/key_sample.hpp"

namespace varve::inline v0::cluster {

void Agent::receive(const std::string& from, stream::Buffer request, raft::Reply reply) {
  core_.post([this, from, request = std::move(request), reply = std::move(reply)] {
    dispatch(from, request, reply);
  });
}

void Agent::dispatch(const std::string& from, const stream::Buffer& request,
                     const raft::Reply& reply) {
  const auto envelope = decode_request(request);
  const Status status = envelope ? admit(from, *envelope) : stream::to_status(envelope.error());
  if (!status.ok()) return reply(encode_refusal(status));
  envelope->message.visit([&]<class M>(const M& message) {
    using T = typename M::Response;
    handle(from, message,
           Respond<T>([reply](const Response<T>& response) { reply(encode_response(response)); }));
  });
}

Status Agent::admit(const std::string& from, const Envelope& envelope) {
  using namespace message;
  const Message& kind = envelope.message;
  if (kind.holds<Hello, AskRelease, AskVersion, AskRelocation>()) return {};
  const bool for_operators = kind.holds<Submit, Describe, ListPartitions, Recover, ListCopies,
                                        ListHealth, CheckStop, ListVersions>();
  if (!for_operators && from.empty())
    return {stream::Errc::invalid_request, "only a node may send this request"};
  if (kind.holds<CompareKeys>()) return {};
  if (!from.empty() && envelope.cluster == core_.identity.cluster) gate_.note_node(from);
  if (kind.holds<AskStart, FindCuts>() &&
      (!core_.identity.is_member() || envelope.cluster == core_.identity.cluster))
    return {};
  const bool is_report = kind.holds<Report, ReportWithCopies>();
  if (is_report && (!core_.identity.is_member() || damage_.find(metadata_group) != nullptr))
    admission_.note_claim(from);
  if (failed_ || !core_.identity.is_member() ||
      (!core_.ready && !is_report &&
       !kind.holds<Execute, Discard, AskRoster, ListHealth, AskReport>())) {
    const NodeStatus status = views_.status();
    return {stream::Errc::broker_not_available,
            fmt::format("{} is not ready: {}", core_.address(),
                        status.failure ? status.failure->message() : status.waiting_for)};
  }
  const auto* const execute = kind.get_if<Execute>();
  const bool joins = execute != nullptr && execute->command.holds<command::Register>() &&
                     envelope.cluster == Uuid();
  if (for_operators || joins || envelope.cluster == core_.identity.cluster) return {};
  return {stream::Errc::inconsistent_cluster_id,
          fmt::format("{} belongs to another cluster", core_.address())};
}

void Agent::handle(const std::string& from, const message::Hello& /*hello*/,
                   const Respond<Greeting>& done) {
  if (const NodeRecord* node = core_.metadata->node_at(from); node != nullptr && core_.ready)
    gossip_.check(node->id);
  done({{}, make_greeting(core_, from, controller_address())});
}

void Agent::handle(const std::string& /*from*/, const message::CompareKeys& ask,
                   const Respond<KeyComparison>& done) {
  const Cipher* const cipher = core_.broker.options.cipher.get();
  done({{}, {detail::key_sample_objection(cipher, ask.sample), detail::make_key_sample(cipher)}});
}

void Agent::handle(const std::string& from, const message::Execute& execute,
                   const Respond<Outcome>& done) {
  const auto* const joining = execute.command.get_if<command::Register>();
  if (joining != nullptr && joining->node.address != from)
    return done({{stream::Errc::invalid_request, "a node can only register its own address"}});
  controller_.execute(from, execute, done);
}

void Agent::handle(const std::string& /*from*/, const message::Submit& request,
                   const Respond<Outcome>& done) {
  if (request.command.holds<command::Register, command::RecoverGroup>())
    return done({{stream::Errc::invalid_request, "only a node may send this command"}});
  commands_.submit(request.command, [this, request, done](const Response<Outcome>& response) {
    audit_command(core_.broker.options.logger.get(), request.command, response.status);
    done(response);
  });
}

void Agent::handle(const std::string& from, const message::Report& report,
                   const Respond<ReportAck>& done) {
  handle(from, message::ReportWithCopies{report}, done);
}

void Agent::handle(const std::string& from, const message::ReportWithCopies& whole,
                   const Respond<ReportAck>& done) {
  const message::Report& report = whole.report;
  if (report.generation != core_.identity.generation) {
    if (report.generation > core_.identity.generation) {
      admission_.note_claim(from);
      reset_metadata(report.generation);
    }
    return done({{stream::Errc::broker_not_available, "the metadata has been recovered"}});
  }
  const NodeRecord* const node = core_.metadata->node(report.node);
  if (node != nullptr ? node->address == from
                      : !core_.ready || report.node >= core_.metadata->cluster()->next_node)
    return done({{}, gossip_.receive(report, whole.folders)});
  done({{stream::Errc::broker_id_not_registered,
         fmt::format("node {} at {} was removed from the cluster; to add it again, start it with "
                     "an empty directory",
                     report.node, from)}});
}

void Agent::handle(const std::string& from, const message::Discard& request,
                   const Respond<bool>& done) {
  done({{}, rebuilds_.consider(from, request)});
}

void Agent::handle(const std::string& /*from*/, const message::Elect& request,
                   const Respond<bool>& done) {
  steward_.elect(request.group, [done](Status status) { done({std::move(status)}); });
}

void Agent::handle(const std::string& /*from*/, const message::FetchProducers& fetch,
                   const Respond<std::string>& done) {
  const auto partition = replicas_.find(fetch.group);
  if (!partition) return done({{stream::Errc::broker_not_available}});
  core_.broker.executor.post([partition, done] {
    auto state = partition->export_producers();
    if (!state) return done({stream::to_status(state.error())});
    done({{}, *std::move(state)});
  });
}

void Agent::handle(const std::string& /*from*/, const message::Probe& probe,
                   const Respond<ProbeResult>& done) {
  const Replication* const state = steward_.state(probe.group, probe.generation);
  if (damage_.find(probe.group) != nullptr) return probe_damaged(probe.group, done);
  if (auto waiting = voter_check_.describe(probe.group)) return done({{}, *std::move(waiting)});
  if (state == nullptr) {
    return done(
        {{stream::Errc::leader_not_available,
          fmt::format("the replica on node {} is not open; try again, or see that node's log",
                      core_.self())}});
  }
  ProbeResult result;
  const NodeRecord* const leader = core_.metadata->node_at(state->leader);
  const Gossip::Hint* const hint = gossip_.leader(probe.group);
  // A standby remembers a leader that is long gone.
  result.has_leader = state->role == Replication::Role::leader ||
                      (leader != nullptr && hint != nullptr && hint->node == leader->id);
  for (const Replication::Member& member : state->members) {
    result.is_member = result.is_member || member.address == core_.address();
    if (member.votes) result.voters.push_back(member.address);
  }
  if (result.has_leader || !result.is_member) return done({{}, std::move(result)});
  // A majority of such replicas can elect a leader, but that refuses to serve.
  if (const auto partition = replicas_.find(probe.group)) {
    const auto log = partition->replica_view().log;
    if (log && log->end_offset() < partition->deleted_below()) result.voters.clear();
    // Its vote counts only together with those of all other voters.
    if (partition->has_lost_cache()) result.voters.clear();
  }
  replicas_.find_last_entry(probe.group,
                            [result, done](const Result<raft::LastEntry>& last) mutable {
                              // A replica that was in the middle of a resynchronization has no usable copy.
                              if (!last && last.error() != varve::Errc::invalid_argument)
                                return done({stream::to_status(last.error())});
                              result.is_member = last.has_value();
                              result.last_epoch = last ? last->epoch.value : 0;
                              result.last_index = last ? last->index : 0;
                              done({{}, std::move(result)});
                            });
}

// A copy that must be salvaged first, or has another history, is chosen only if there is no other.
void Agent::probe_damaged(const GroupId& group, const Respond<ProbeResult>& done) {
  if (damage_.find(group)->must_be_kept) return done({{}, ProbeResult{.is_member = true}});
  replicas_.find_last_entry(group, [done](const Result<raft::LastEntry>& last) {
    if (!last && last.error() == varve::Errc::locked)
      return done({stream::to_status(last.error())});
    ProbeResult result{.is_member = last || last.error() == varve::Errc::corrupt};
    result.last_epoch = last ? last->epoch.value : 0;
    result.last_index = last ? last->index : 0;
    done({{}, std::move(result)});
  });
}

void Agent::handle(const std::string& /*from*/, const message::Describe& /*describe*/,
                   const Respond<ClusterDescription>& done) {
  done({{}, describe_cluster(core_, gossip_)});
}

void Agent::handle(const std::string& /*from*/, const message::ListPartitions& list,
                   const Respond<std::vector<PartitionDescription>>& done) {
  auto all = describe_partitions(core_, gossip_, list.topic);
  if (!all) return done({stream::to_status(all.error())});
  done({{}, *std::move(all)});
}

void Agent::handle(const std::string& /*from*/, const message::Recover& request,
                   const Respond<std::vector<PartitionRecovery>>& done) {
  // This node's metadata must show the removals that came before.
  commands_.submit(command::Sync{}, [this, request, done](const Response<Outcome>& synced) {
    if (!synced.status.ok()) return done({synced.status});
    const auto recovered = [logger = core_.broker.options.logger, request,
                            done](const Response<std::vector<PartitionRecovery>>& response) {
      if (!request.dry_run) audit_recovery(logger.get(), response);
      done(response);
    };
    recover_groups(core_, gossip_, commands_, request.dry_run, recovered);
  });
}

void Agent::handle(const std::string& /*from*/, const message::AskRelease& /*ask*/,
                   const Respond<Release>& done) {
  done({{}, {stream::protocol_level_latest}});
}

void Agent::handle(const std::string& /*from*/, const message::AskVersion& /*ask*/,
                   const Respond<NodeRelease>& done) {
  done({{}, gossip_.release(core_.self())});
}

void Agent::handle(const std::string& /*from*/, const message::ListVersions& /*list*/,
                   const Respond<ClusterVersions>& done) {
  ClusterVersions all{core_.metadata->level()};
  for (const auto& [id, node] : core_.metadata->nodes()) {
    const NodeRelease release = gossip_.release(id);
    all.nodes.push_back({id, release.version, release.level, release.auto_upgrade});
  }
  done({{}, std::move(all)});
}

void Agent::handle(const std::string& /*from*/, const message::IsAwaited& ask,
                   const Respond<bool>& done) {
  done({{}, commands_.awaits(ask.id)});
}

void Agent::handle(const std::string& from, const message::AskRoster& ask,
                   const Respond<Roster>& done) {
  steward_.describe_roster(from, ask, done);
}

void Agent::handle(const std::string& /*from*/, const message::ListCopies& /*list*/,
                   const Respond<std::vector<NodeCopies>>& done) {
  std::vector<NodeCopies> all;
  for (const auto& [id, node] : core_.metadata->nodes())
    if (auto folders = gossip_.kept_copies(id); !folders.empty())
      all.push_back({id, std::move(folders)});
  done({{}, std::move(all)});
}

void Agent::handle(const std::string& /*from*/, const message::ListHealth& list,
                   const Respond<NodeConditions>& done) {
  if (list.only_own) {
    NodeCondition own = gossip_.condition(core_.self());
    clock_.describe(own);  // the caller needs a reading from during its call
    return done({{}, {{core_.self(), std::move(own)}}});
  }
  NodeConditions all;
  for (const auto& [id, node] : core_.metadata->nodes()) all.push_back({id, gossip_.condition(id)});
  done({{}, std::move(all)});
}

void Agent::handle(const std::string& /*from*/, const message::AskReport& ask,
                   const Respond<NodeReport>& done) {
  const auto reply = [this, done](NodeReport report) {
    report.release = gossip_.release(core_.self());
    done({{}, std::move(report)});
  };
  ask.examine ? examiner_.examine(reply) : reply({gossip_.condition(core_.self())});
}

void Agent::handle(const std::string& /*from*/, const message::AskSpace& /*ask*/,
                   const Respond<stream::DiskSpace>& done) {
  done({{}, gossip_.condition(core_.self()).space});
}

void Agent::handle(const std::string& /*from*/, const message::CheckStop& check,
                   const Respond<StopExplanation>& done) {
  check.reserve ? examiner_.reserve_stop(check.node, done) : examiner_.check_stop(check.node, done);
}

void Agent::handle(const std::string& /*from*/, const message::IsConfirmed& /*ask*/,
                   const Respond<bool>& done) {
  done({{}, core_.broker.stamp.is_confirmed()});
}

void Agent::handle(const std::string& /*from*/, const message::DescribeQuorum& /*ask*/,
                   const Respond<stream::MetadataQuorum>& done) {
  const auto use = [this, done](const Result<Replication>& state) {
    if (!state || state->role != Replication::Role::leader)
      return done({{stream::Errc::not_controller, "the controller has just changed"}});
    done({{}, describe_metadata_quorum(core_, *state)});
  };
  core_.transport.run<Replication>(
      [this](const raft::NodeControl& control, auto tell) {
        control.status(log_name(metadata_folder, core_.identity.generation), std::move(tell));
      },
      core_.on_strand<Result<Replication>>(use));
}

void Agent::handle(const std::string& /*from*/, const message::AskRelocation& /*ask*/,
                   const Respond<raft::Relocation>& done) {
  done({{}, core_.identity.relocation});
}

void Agent::handle(const std::string& /*from*/, const message::IsGuarding& /*ask*/,
                   const Respond<bool>& done) {
  done({{}, false});
}

void Agent::handle(const std::string& from, const message::AskStart& /*ask*/,
                   const Respond<StartState>& done) {
  StartState state = gate_.describe(from);
  const KeyValue entry = restored_entry(core_.identity.generation);
  if (const auto current = table()) state.is_restored = current->get(entry.key) == entry.value;
  done({{}, std::move(state)});
}

void Agent::handle(const std::string& /*from*/, const message::FindCuts& find,
                   const Respond<LogCuts>& done) {
  done(gate_.find(find));
}

void Agent::describe_quorum(Done<Result<stream::MetadataQuorum>> done) {
  const auto tell = at_least_once(std::move(done),
                                  Result<stream::MetadataQuorum>(stream::closed_status().error()));
  const auto use = [tell](Response<stream::MetadataQuorum> response) {
    if (response.status.ok()) return tell(std::move(response.value));
    tell(Error(stream::Errc::leader_not_available, response.status.message + "; try again"));
  };
  core_.post([this, use] {
    const std::string controller = controller_address();
    if (controller.empty()) return use({{stream::Errc::not_controller, "no controller is known"}});
    core_.send(controller, message::DescribeQuorum{}, core_.node_timeout(), use);
  });
}

void Agent::elect(const TopicPartition& partition, Done<Status> done) {
  core_.post([this, partition, tell = at_least_once(std::move(done), stream::closed_status())] {
    const auto group = core_.metadata->find(partition);
    if (!group) return tell(stream::unknown_partition(partition));
    const Gossip::Hint* const hint = gossip_.leader(*group);
    if (hint == nullptr)
      return tell({stream::Errc::preferred_leader_not_available, "the partition has no leader"});
    core_.send(core_.metadata->node(hint->node)->address, message::Elect{*group},
               core_.options.request_timeout,
               [tell](const Response<bool>& response) { tell(response.status); });
  });
}

void Agent::fetch_producers(const std::string& member, const GroupId& group,
                            Done<Result<std::string>> done) {
  const auto tell =
      at_least_once(std::move(done), Result<std::string>(stream::closed_status().error()));
  core_.post([this, member, group, tell] {
    core_.send(member, message::FetchProducers{group}, core_.options.request_timeout,
               [tell](Response<std::string> response) {
                 if (!response.status.ok()) return tell(response.status.error());
                 tell(std::move(response.value));
               });
  });
}

}  // namespace varve::inline v0::cluster
