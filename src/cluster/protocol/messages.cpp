#include "cluster/protocol/messages.hpp"

#include <fmt/format.h>

#include "cluster/metadata/record_format.hpp"

namespace varve::inline v0::cluster::encoding {

template <class... T>
void fields(Encoder& out, common::OneOf<T...>& v) {
  out(static_cast<std::uint8_t>(v.index()));
  v.visit([&](const auto& one) { out(one); });
}
template <class... T>
void fields(Decoder& in, common::OneOf<T...>& v) {
  std::uint8_t kind = 0;
  in(kind);
  if (!v.reset_to(kind)) return in.fail();
  v.visit([&](auto& one) { in(one); });
}

// Add fields with io.since(); see Encoder.
void fields(auto& io, KeyValue& v) { io(v.key, v.value); }
void fields(auto& io, stream::ConfigChange& v) {
  io(v.name, v.value);
  small_enum(io, v.op, stream::ConfigOp::subtract);
}

void fields(auto& /*io*/, command::Sync& /*v*/) {}
void fields(auto& io, command::Register& v) { io(v.node, v.boot); }
void fields(auto& io, command::CreateTopic& v) {
  io(v.name, v.partitions, v.config, v.validate_only, v.replicas, v.assignments);
}
void fields(auto& io, command::DeleteTopic& v) { io(v.name); }
void fields(auto& io, command::AddPartitions& v) { io(v.name, v.total, v.validate_only); }
void fields(auto& io, command::AlterConfig& v) {
  io(v.topic, v.changes, v.replace, v.validate_only);
}
void fields(auto& io, command::WriteValues& v) { io(v.space, v.changes); }
void fields(auto& io, command::SetStartOffset& v) { io(v.group, v.offset); }
void fields(auto& io, command::Reassign& v) { io(v.partition, v.replicas); }
void fields(auto& io, command::SetReplicas& v) { io(v.topic, v.factor); }
void fields(auto& /*io*/, command::Rebalance& /*v*/) {}
void fields(auto& io, command::Drain& v) { io(v.node, v.undo); }
void fields(auto& io, command::RemoveNode& v) { io(v.node, v.force); }
void fields(auto& io, command::RecoverGroup& v) { io(v.group, v.generation, v.survivor); }
void fields(auto& io, command::PlacePartitions& v) {
  io(v.topic, v.total, v.assignments, v.validate_only);
}
void fields(auto& /*io*/, command::FinishUpgrade& /*v*/) {}

void fields(auto& /*io*/, message::Hello& /*v*/) {}
void fields(auto& io, message::Execute& v) { io(v.id, v.command); }
void fields(auto& io, message::Submit& v) { io(v.command); }
void fields(auto& io, ReplicaLag& v) { io(v.node, v.records); }
void fields(auto& io, GroupReport& v) {
  io(v.group, v.generation, v.epoch, v.leads, v.version, v.settled, v.in_sync, v.lags);
}
void fields(auto& io, message::Report& v) {
  io(v.node, v.boot, v.generation, v.ready, v.stopping, v.disk_full, v.endpoints, v.since,
     v.sequence, v.groups);
}
void fields(auto& io, message::Discard& v) { io(v.group, v.generation, v.epoch); }
void fields(auto& io, message::Elect& v) { io(v.group); }
void fields(auto& io, message::FetchProducers& v) { io(v.group); }
void fields(auto& io, message::Probe& v) { io(v.group, v.generation); }
void fields(auto& /*io*/, message::Describe& /*v*/) {}
void fields(auto& io, message::ListPartitions& v) { io(v.topic); }
void fields(auto& io, message::Recover& v) { io(v.dry_run); }
void fields(auto& /*io*/, message::AskRelease& /*v*/) {}
void fields(auto& io, message::IsAwaited& v) { io(v.id); }
void fields(auto& io, message::AskRoster& v) {
  raft::Recollection& known = v.known;
  io(v.group, v.generation, known.group, known.committed.index, known.committed.term, known.member,
     known.held.index, known.held.term);
}
void fields(auto& io, message::ReportWithCopies& v) { io(v.report, v.folders); }
void fields(auto& io, message::ListHealth& v) { io(v.only_own); }
void fields(auto& io, message::AskReport& v) { io(v.examine); }
void fields(auto& io, message::CheckStop& v) { io(v.node, v.reserve); }
void fields(auto& /*io*/, message::AskVersion& /*v*/) {}
void fields(auto& /*io*/, message::ListVersions& /*v*/) {}
void fields(auto& /*io*/, message::AskSpace& /*v*/) {}
void fields(auto& /*io*/, message::ListCopies& /*v*/) {}
void fields(auto& /*io*/, message::IsConfirmed& /*v*/) {}
void fields(auto& /*io*/, message::DescribeQuorum& /*v*/) {}
void fields(auto& /*io*/, message::AskRelocation& /*v*/) {}
void fields(auto& io, message::CompareKeys& v) { io(v.sample); }
void fields(auto& /*io*/, message::IsGuarding& /*v*/) {}

void fields(auto& io, Outcome& v) { io(v.position, v.result); }
void fields(auto& io, Greeting& v) {
  io(v.address, v.boot, v.rack, v.peers, v.directory, v.cluster, v.generation, v.founders, v.ready,
     v.knows_caller, v.controller);
}
void fields(auto& io, Roster& v) { io(v.members, v.high_watermark, v.may_lack_entries); }
void fields(auto& io, ConditionOfNode& v) { io(v.node, v.condition); }
void fields(auto& io, stream::Finding& v) {
  io(v.check);
  small_enum(io, v.severity, stream::Severity::error);
  io(v.cause, v.remedy, v.scope.topic, v.scope.partition, v.scope.group);
}
void fields(auto& io, NodeReport& v) {
  io(v.condition, v.condition.is_opening, v.condition.findings, v.serves, v.unreached, v.release);
}
void fields(auto& io, NodeCopies& v) { io(v.node, v.folders); }
void fields(auto& io, KeyComparison& v) { io(v.objection, v.sample); }
void fields(auto& io, Release& v) { io(v.level); }
void fields(auto& io, NodeVersion& v) { io(v.node, v.version, v.protocol_level, v.auto_upgrade); }
void fields(auto& io, ClusterVersions& v) { io(v.protocol_level, v.nodes); }
void fields(auto& io, ReportAck& v) { io(v.sequence); }
void fields(auto& io, ProbeResult& v) {
  io(v.has_leader, v.is_member, v.voters, v.last_epoch, v.last_index);
}
void fields(auto& io, NodeDescription& v) {
  io(v.id, v.address, v.rack, v.endpoints, v.state, v.alive, v.disk_full, v.votes, v.replicas,
     v.leaders);
}
void fields(auto& io, ClusterDescription& v) {
  io(v.id, v.controller, v.coordinator, v.nodes, v.partitions, v.leaderless, v.under_replicated,
     v.moving);
}
void fields(auto& io, ReplicaDescription& v) {
  io(v.node, v.votes, v.in_sync, v.adding, v.removing, v.lag_records);
}
void fields(auto& io, cluster::PartitionDescription& v) {
  io(v.topic, v.partition, v.leader, v.leader_epoch, v.replication_factor, v.write_quorum, v.moving,
     v.replicas);
}
void fields(auto& io, StopExplanation& v) { io(v.blocking, v.unprotected, v.causes); }
void fields(auto& io, PartitionRecovery& v) { io(v.topic, v.partition, v.survivor); }

}  // namespace varve::inline v0::cluster::encoding

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint8_t control_version = 1;

}  // namespace

stream::Buffer encode_request(const Envelope& envelope) {
  encoding::Encoder out;
  out(static_cast<std::uint8_t>(control_tag), control_version, envelope.cluster, envelope.message);
  return out.take();
}

Result<Envelope> decode_request(Bytes request) {
  encoding::Decoder in(request);
  std::uint8_t tag = 0;
  std::uint8_t version = 0;
  in(tag, version);
  if (tag == static_cast<std::uint8_t>(control_tag) && version != control_version) {
    return Error(stream::Errc::invalid_request,
                 fmt::format("the request has version {} of the cluster protocol, and this node "
                             "has version {}; use the same release of varve",
                             version, control_version));
  }
  Envelope envelope;
  if (tag == static_cast<std::uint8_t>(control_tag) && in.rest(envelope.cluster, envelope.message))
    return envelope;
  return Error(stream::Errc::invalid_request, "this node cannot decode the request");
}

std::optional<NodeRelease> release_in(const Response<NodeRelease>& response) {
  if (response.status.ok()) return response.value;
  if (response.status.code != stream::Errc::invalid_request) return std::nullopt;
  return NodeRelease{"of an unknown version", protocol_level_unset};
}

stream::Buffer encode_refusal(const Status& status) {
  encoding::Encoder out;
  out(status, false);
  return out.take();
}

template <class T>
stream::Buffer encode_response(const Response<T>& response) {
  encoding::Encoder out;
  out(response.status, true, response.value);
  return out.take();
}

template <class T>
Response<T> decode_response(const Result<stream::Buffer>& reply) {
  if (!reply) {
    const bool sent = reply.error() == varve::Errc::indeterminate;
    return {{sent ? stream::Errc::request_timed_out : stream::Errc::broker_not_available,
             reply.error().message()},
            {},
            reply.error().code()};
  }
  Response<T> response;
  bool has_value = false;
  encoding::Decoder in(*reply);
  in(response.status, has_value);
  if (has_value ? in.rest(response.value) : in.rest() && !response.status.ok()) return response;
  return {{stream::Errc::unknown_server_error, "the node's response cannot be decoded"}};
}

#define VARVE_RESPONSE(T)                                      \
  template stream::Buffer encode_response(const Response<T>&); \
  template Response<T> decode_response(const Result<stream::Buffer>&)
VARVE_RESPONSE(bool);
VARVE_RESPONSE(std::string);
VARVE_RESPONSE(Greeting);
VARVE_RESPONSE(KeyComparison);
VARVE_RESPONSE(NodeConditions);
VARVE_RESPONSE(NodeReport);
VARVE_RESPONSE(StopExplanation);
VARVE_RESPONSE(Outcome);
VARVE_RESPONSE(Release);
VARVE_RESPONSE(NodeRelease);
VARVE_RESPONSE(ClusterVersions);
VARVE_RESPONSE(Roster);
VARVE_RESPONSE(StartState);
VARVE_RESPONSE(LogCuts);
VARVE_RESPONSE(std::vector<NodeCopies>);
VARVE_RESPONSE(ReportAck);
VARVE_RESPONSE(ProbeResult);
VARVE_RESPONSE(ClusterDescription);
VARVE_RESPONSE(std::vector<PartitionDescription>);
VARVE_RESPONSE(std::vector<PartitionRecovery>);
VARVE_RESPONSE(stream::MetadataQuorum);
VARVE_RESPONSE(stream::DiskSpace);
VARVE_RESPONSE(raft::Relocation);
#undef VARVE_RESPONSE

}  // namespace varve::inline v0::cluster
