// The messages of the control plane. docs/internals/cluster.md describes them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "cluster/metadata/records.hpp"
#include "cluster/protocol/restore_messages.hpp"
#include "common/one_of.hpp"
#include "raft/node/node_control.hpp"
#include "varve/cluster/admin.hpp"

namespace varve::inline v0::cluster {

using stream::NodeRelease;
using Endpoints = std::map<std::string, std::string, std::less<>>;

// Commands ask the controller to change the metadata.
namespace command {

struct Sync {};  // changes nothing; its position covers all earlier commands
struct Register {
  NodeRecord node{};  // without an id if the directory is new
  std::uint64_t boot = 0;
};
using CreateTopic = stream::CreateTopicRequest;
struct DeleteTopic {
  std::string name{};
};
struct AddPartitions {
  std::string name{};
  std::int32_t total = 0;
  bool validate_only = false;
};
using AlterConfig = stream::AlterConfigRequest;
struct WriteValues {
  std::string space{};
  std::vector<KeyValue> changes{};
};
struct SetStartOffset {
  GroupId group{};
  std::int64_t offset = 0;
};
using Reassign = stream::ReassignRequest;
struct SetReplicas {
  std::string topic{};
  std::uint32_t factor = 0;
};
struct Rebalance {};
struct Drain {
  NodeId node = -1;
  bool undo = false;
};
struct RemoveNode {
  NodeId node = -1;
  bool force = false;
};
struct RecoverGroup {
  GroupId group{};
  std::uint32_t generation = 0;  // in which the replicas were examined
  NodeId survivor = -1;
};
using PlacePartitions = stream::PlacePartitionsRequest;
struct FinishUpgrade {};

}  // namespace command

// Add alternatives at the end: the index is on the wire.
struct Command
    : common::OneOf<command::Sync, command::Register, command::CreateTopic, command::DeleteTopic,
                    command::AddPartitions, command::AlterConfig, command::WriteValues,
                    command::SetStartOffset, command::Reassign, command::SetReplicas,
                    command::Rebalance, command::Drain, command::RemoveNode, command::RecoverGroup,
                    command::PlacePartitions, command::FinishUpgrade> {
  using OneOf::OneOf;
};

struct Outcome {
  std::uint64_t position = 0;  // of the metadata that shows the command's effect or refusal
  // Register: the node's id; Rebalance: the partitions that change; FinishUpgrade: the level
  std::uint32_t result = 0;
};

struct ReplicaLag {
  NodeId node = -1;
  std::int64_t records = 0;

  friend bool operator==(const ReplicaLag&, const ReplicaLag&) = default;
};

// What a leader says about its group. It is a hint: only the group decides who leads.
struct GroupReport {
  GroupId group{};
  std::uint32_t generation = 0;
  std::uint32_t epoch = 0;
  bool leads = false;         // false: it has stepped down
  std::uint64_t version = 0;  // of the assignment that it follows
  bool settled = false;       // the committed members match that assignment
  NodeIds in_sync{};
  std::vector<ReplicaLag> lags{};

  friend bool operator==(const GroupReport&, const GroupReport&) = default;
};

struct Greeting {
  std::string address{};
  std::uint64_t boot = 0;  // random for each start
  std::string rack{};
  std::vector<std::string> peers{};
  std::uint64_t directory = 0;
  Uuid cluster{};
  std::uint32_t generation = 0;
  std::vector<NodeRecord> founders{};
  bool ready = false;
  bool knows_caller = false;  // the caller's address is that of a node of the cluster
  std::string controller{};
};

struct ReportAck {
  std::uint64_t sequence = 0;  // the receiver has all of this boot's reports up to here
};

// The state of a replica whose group may have lost its majority.
struct ProbeResult {
  bool has_leader = false;
  bool is_member = false;             // false: it has no usable copy
  std::vector<std::string> voters{};  // empty for a damaged copy, which cannot vote
  std::uint32_t last_epoch = 0;
  std::uint64_t last_index = 0;
};

// A group as its leader sees it, after a majority of the voters has confirmed that leader.
struct Roster {
  std::vector<std::string> members{};  // their Raft ids
  std::uint64_t high_watermark = 0;
  bool may_lack_entries = false;  // that the sender has committed
};

// The folders in which a node keeps replicas that may hold the only copy of some records.
struct NodeCopies {
  NodeId node = -1;
  std::vector<std::string> folders{};
};

struct ConditionOfNode {
  NodeId node = -1;
  NodeCondition condition{};
};
using NodeConditions = std::vector<ConditionOfNode>;

// All that a node knows of its own state.
struct NodeReport {
  NodeCondition condition{};  // with the members that ListHealth leaves out
  // These two are set only by an examination.
  bool serves = false;  // it is ready, has written to its disk, and is not about to stop
  NodeIds unreached{};  // over the direct link

  NodeRelease release{};
};

struct Release {
  std::uint32_t level = 0;  // the latest protocol level that the node supports
};

struct KeyComparison {
  std::string objection{};  // why the node cannot decrypt the sender's sample; empty if it can
  std::string sample{};     // its own
};

// Each message names the type of its result. A Status comes with it.
namespace message {

struct Hello {
  using Response = Greeting;
};
struct Execute {  // by the controller
  using Response = Outcome;
  std::uint64_t id = 0;
  Command command{};
};
struct Submit {  // any node passes it to the controller
  using Response = Outcome;
  Command command{};
};
struct Report {
  using Response = ReportAck;
  NodeId node = -1;
  std::uint64_t boot = 0;
  std::uint32_t generation = 0;
  bool ready = false;
  bool stopping = false;
  bool disk_full = false;
  Endpoints endpoints{};
  // The groups whose reports have changed after `since`, up to `sequence`.
  std::uint64_t since = 0;
  std::uint64_t sequence = 0;
  std::vector<GroupReport> groups{};
};
struct Discard {  // a replica that is no member, so that it can be added again
  using Response = bool;
  GroupId group{};
  std::uint32_t generation = 0;
  std::uint32_t epoch = 0;
};
struct Elect {  // the preferred leader
  using Response = bool;
  GroupId group{};
};
struct FetchProducers {
  using Response = std::string;
  GroupId group{};
};
struct Probe {
  using Response = ProbeResult;
  GroupId group{};
  std::uint32_t generation = 0;
};
struct Describe {
  using Response = ClusterDescription;
};
struct ListPartitions {
  using Response = std::vector<PartitionDescription>;
  std::string topic{};
};
struct Recover {
  using Response = std::vector<PartitionRecovery>;
  bool dry_run = false;
};
struct AskRelease {  // tests a link; for the node's release, send AskVersion
  using Response = Release;
};
struct IsAwaited {  // whether the sender of an Execute still waits for its outcome
  using Response = bool;
  std::uint64_t id = 0;
};
struct AskRoster {  // of a leader, before a replica is deleted
  using Response = Roster;
  GroupId group{};
  std::uint32_t generation = 0;
  raft::Recollection known{};  // without `from`; empty for a damaged replica
};
struct ReportWithCopies {  // replaces Report while the node has such folders
  using Response = ReportAck;
  Report report{};
  std::vector<std::string> folders{};
};
struct ListCopies {
  using Response = std::vector<NodeCopies>;
};
struct IsConfirmed {  // of the coordinator: stream::DirectoryStamp::is_confirmed
  using Response = bool;
};
struct DescribeQuorum {  // of the controller
  using Response = stream::MetadataQuorum;
};
struct AskRelocation {  // by a new directory that a moved cluster has refused
  using Response = raft::Relocation;
};
struct IsGuarding {  // retired; it keeps its index
  using Response = bool;
};
struct CompareKeys {  // by a starting node
  using Response = KeyComparison;
  std::string sample{};  // from detail::make_key_sample
};
struct ListHealth {
  using Response = NodeConditions;
  bool only_own = false;
};
struct AskReport {
  using Response = NodeReport;
  bool examine = false;  // first test the disk and the links
};
struct CheckStop {
  using Response = StopExplanation;
  NodeId node = -1;
  bool reserve = false;  // see Admin::reserve_stop()
};
struct AskVersion {
  using Response = NodeRelease;
};
struct ListVersions {
  using Response = ClusterVersions;
};
struct AskSpace {
  using Response = stream::DiskSpace;
};

}  // namespace message

// Add alternatives at the end: the index is on the wire.
struct Message
    : common::OneOf<message::Hello, message::Execute, message::Submit, message::Report,
                    message::Discard, message::Elect, message::FetchProducers, message::Probe,
                    message::Describe, message::ListPartitions, message::Recover,
                    message::AskRelease, message::IsAwaited, message::AskRoster,
                    message::ReportWithCopies, message::ListCopies, message::IsConfirmed,
                    message::DescribeQuorum, message::AskRelocation, message::IsGuarding,
                    message::CompareKeys, message::ListHealth, message::AskStart, message::FindCuts,
                    message::AskReport, message::CheckStop, message::AskVersion,
                    message::ListVersions, message::AskSpace> {
  using OneOf::OneOf;
};

struct Envelope {
  Uuid cluster{};  // the sender's; none if it is no member
  Message message{};
};

template <class T>
struct Response {
  Status status{};
  T value{};
  std::error_code transport{};  // why there was no reply; not encoded
};

// Of a reply to AskVersion; nullopt if there is none. A node that refuses it is below the floor.
VARVE_EXPORT std::optional<NodeRelease> release_in(const Response<NodeRelease>& response);

// The first byte of every request.
inline constexpr std::byte control_tag{'C'};

VARVE_EXPORT stream::Buffer encode_request(const Envelope& envelope);
// Errors: stream::Errc::invalid_request.
VARVE_EXPORT Result<Envelope> decode_request(Bytes request);

// For the Response of each message.
template <class T>
VARVE_EXPORT stream::Buffer encode_response(const Response<T>& response);
// An error of the transport becomes stream::Errc::request_timed_out if the request may have been
// delivered, and otherwise stream::Errc::broker_not_available.
template <class T>
VARVE_EXPORT Response<T> decode_response(const Result<stream::Buffer>& reply);

// A response without a value, to any message.
VARVE_EXPORT stream::Buffer encode_refusal(const Status& status);

}  // namespace varve::inline v0::cluster
