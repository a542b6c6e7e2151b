// The requests between nodes.
//
//   request: Peers::tag, version (1 byte), kind (1 byte), the call's fields
//   stamped: Peers::tag, stamped_version (1 byte), the Stamp, a request
//   reply:   version, a Status, and the call's Reply if that Status is success
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "stream/api/groups.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/transactions.hpp"
#include "stream/base/executor.hpp"

namespace varve::inline v0::cluster::routing {

using stream::Buffer;
using stream::Clock;
using stream::Done;
using stream::Errc;
using stream::Millis;
using stream::Status;
using stream::TopicPartition;

inline constexpr std::uint8_t protocol_version = 1;
inline constexpr std::uint8_t stamped_version = 2;

// The leader of a partition, or the coordinator (nullopt).
using Target = std::optional<TopicPartition>;

// The error of a call that was not run, and may succeed at the next attempt.
inline Errc unreachable_code(const Target& target) {
  return target ? Errc::leader_not_available : Errc::coordinator_not_available;
}

// What a call changes. Two subjects overlap if they have the same name and share a partition.
struct Subject {
  Target target{};
  std::string name{};
  std::vector<TopicPartition> partitions{};  // none: all
};

// The permission to make one call. See TicketBook.
struct Ticket {
  Status status{};
  std::uint64_t number = 0;
  std::int32_t coordinator_epoch = 0;  // the greatest in the markers of TicketCall::producer_id
};

// The ticket that a call comes with.
struct Stamp {
  std::uint64_t ticket = 0;  // 0: none
  std::uint64_t use = 0;     // from 1; only the ticket of a ProduceCall has more than one
};

// Each call names its Reply. A call that is about several items says how many with items(), and
// its reply must have as many.

// ---- for the leader of a partition ----

// Batches for one partition, appended in order.
struct ProduceCall {
  using Reply = std::vector<stream::ProduceResult>;
  stream::Uuid topic_id{};
  std::vector<stream::ProduceRequest> batches{};
  std::size_t items() const { return batches.size(); }
  void list(auto& io) { io(topic_id, batches); }
};

struct FetchCall {
  using Reply = stream::FetchResult;
  std::uint64_t id = 0;  // for CancelFetchCall
  stream::FetchRequest request{};
  std::size_t items() const { return request.partitions.size(); }
  void list(auto& io) { io(id, request); }
};

struct CancelFetchCall {
  using Reply = Errc;
  std::uint64_t id = 0;
  void list(auto& io) { io(id); }
};

struct ListOffsetCall {
  using Reply = stream::OffsetResult;
  stream::ListOffsetRequest request{};
  void list(auto& io) { io(request); }
};

struct EndOfEpochCall {
  using Reply = stream::OffsetResult;
  TopicPartition of{};
  std::int32_t epoch = -1;
  std::int32_t current_epoch = -1;
  void list(auto& io) { io(of, epoch, current_epoch); }
};

struct DeleteRecordsCall {
  using Reply = stream::OffsetResult;
  TopicPartition of{};
  std::int64_t offset = -1;
  void list(auto& io) { io(of, offset); }
};

struct DescribePartitionsCall {
  using Reply = std::vector<stream::PartitionDescription>;
  std::vector<TopicPartition> partitions{};
  bool with_producers = false;
  std::size_t items() const { return partitions.size(); }
  void list(auto& io) { io(partitions, with_producers); }
};

struct MarkerCall {
  using Reply = Status;
  TopicPartition to{};
  stream::ProducerId producer{};
  bool commit = false;
  std::int32_t coordinator_epoch = 0;
  void list(auto& io) { io(to, producer, commit, coordinator_epoch); }
};

// ---- for the coordinator ----

struct JoinCall {
  using Reply = stream::JoinResult;
  stream::JoinRequest request{};
  void list(auto& io) { io(request); }
};

struct SyncCall {
  using Reply = stream::SyncResult;
  stream::SyncRequest request{};
  void list(auto& io) { io(request); }
};

struct HeartbeatCall {
  using Reply = Errc;
  stream::MemberRef member{};
  void list(auto& io) { io(member); }
};

struct LeaveCall {
  using Reply = stream::ItemErrors;
  std::string group{};
  std::vector<stream::LeavingMember> members{};
  std::size_t items() const { return members.size(); }
  void list(auto& io) { io(group, members); }
};

struct ListGroupsCall {
  using Reply = stream::Listing<stream::GroupDescription>;
  void list(auto& /*io*/) {}
};

struct DescribeGroupCall {
  using Reply = stream::GroupDescription;
  std::string group{};
  void list(auto& io) { io(group); }
};

struct DeleteGroupCall {
  using Reply = Errc;
  std::string group{};
  void list(auto& io) { io(group); }
};

struct CommitCall {
  using Reply = stream::ItemErrors;
  stream::CommitRequest request{};
  std::size_t items() const { return request.offsets.size(); }
  void list(auto& io) { io(request); }
};

struct FetchOffsetsCall {
  using Reply = stream::FetchOffsetsResult;
  stream::FetchOffsetsRequest request{};
  void list(auto& io) { io(request); }
};

struct DeleteOffsetsCall {
  using Reply = stream::ItemErrors;
  std::string group{};
  std::vector<TopicPartition> partitions{};
  std::size_t items() const { return partitions.size(); }
  void list(auto& io) { io(group, partitions); }
};

struct InitProducerCall {
  using Reply = stream::InitProducerResult;
  stream::InitProducerRequest request{};
  void list(auto& io) { io(request); }
};

struct AddPartitionsCall {
  using Reply = stream::ItemErrors;
  stream::TransactionRef transaction{};
  std::vector<TopicPartition> partitions{};
  std::size_t items() const { return partitions.size(); }
  void list(auto& io) { io(transaction, partitions); }
};

struct AddOffsetsCall {
  using Reply = Errc;
  stream::TransactionRef transaction{};
  std::string group{};
  void list(auto& io) { io(transaction, group); }
};

struct EndTransactionCall {
  using Reply = Errc;
  stream::TransactionRef transaction{};
  bool commit = false;
  void list(auto& io) { io(transaction, commit); }
};

struct ListTransactionsCall {
  using Reply = stream::Listing<stream::TransactionDescription>;
  void list(auto& /*io*/) {}
};

struct DescribeTransactionCall {
  using Reply = stream::TransactionDescription;
  std::string id{};
  void list(auto& io) { io(id); }
};

struct CheckTransactionCall {
  using Reply = Errc;
  stream::ProducerId producer{};
  TopicPartition partition{};
  void list(auto& io) { io(producer, partition); }
};

struct OwesMarkerCall {
  using Reply = Errc;
  std::int64_t producer_id = -1;
  TopicPartition partition{};
  void list(auto& io) { io(producer_id, partition); }
};

// Needs Feature::recovery_counts.
struct RewindCall {
  using Reply = Errc;
  stream::RewindRequest request{};
  void list(auto& io) { io(request); }
};

// ---- for either ----

// Needs Feature::call_tickets.
struct TicketCall {
  using Reply = Ticket;
  Subject subject{};
  std::int64_t producer_id = -1;  // of a marker
  void list(auto& io) { io(subject.target, subject.name, subject.partitions, producer_id); }
};

void fields(auto& io, Ticket& v) { io(v.status, v.number, v.coordinator_epoch); }

// A call's kind is its index here, so add new ones at the end.
using Call = std::variant<ProduceCall, FetchCall, CancelFetchCall, ListOffsetCall, EndOfEpochCall,
                          DeleteRecordsCall, DescribePartitionsCall, MarkerCall, JoinCall, SyncCall,
                          HeartbeatCall, LeaveCall, ListGroupsCall, DescribeGroupCall,
                          DeleteGroupCall, CommitCall, FetchOffsetsCall, DeleteOffsetsCall,
                          InitProducerCall, AddPartitionsCall, AddOffsetsCall, EndTransactionCall,
                          ListTransactionsCall, DescribeTransactionCall, CheckTransactionCall,
                          OwesMarkerCall, RewindCall, TicketCall>;

using Reply = std::variant<Errc, Status, ProduceCall::Reply, FetchCall::Reply, stream::OffsetResult,
                           DescribePartitionsCall::Reply, stream::JoinResult, stream::SyncResult,
                           stream::ItemErrors, ListGroupsCall::Reply, stream::GroupDescription,
                           stream::FetchOffsetsResult, stream::InitProducerResult,
                           ListTransactionsCall::Reply, stream::TransactionDescription, Ticket>;

// Nullopt for a call that does no harm if it arrives late or twice. `sender` is unique to the
// sending process.
VARVE_EXPORT std::optional<Subject> subject_of(const Call& call, std::uint64_t sender = 0);
Subject subject_of(const stream::CommitRequest& request);
Subject transaction_subject(const std::string& transactional_id);

VARVE_EXPORT Buffer encode_call(const Call& call, Stamp stamp = {});
// The batches of a ProduceCall borrow from `request`. Errors: Errc::invalid_request.
VARVE_EXPORT Result<Call> decode_call(Bytes request, Stamp* stamp = nullptr);

VARVE_EXPORT Buffer encode_reply(const Reply& reply);
VARVE_EXPORT Buffer encode_refusal(const Status& why);
// Errors: the refusal, or Errc::unknown_server_error if it is not a well-formed reply to `call`.
VARVE_EXPORT Result<Reply> decode_reply(const Call& call, Bytes reply);

// The reply to `call` in which the request and each of its items have failed.
VARVE_EXPORT Reply failed_reply(const Call& call, const Status& why);
// The error of the request as a whole; Errc::none for a list of results.
Errc error_of(const Reply& reply);

}  // namespace varve::inline v0::cluster::routing
