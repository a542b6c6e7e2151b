#include "cluster/routing/calls.hpp"

#include <array>
#include <utility>

#include <fmt/format.h>

#include "cluster/routing/encoding.hpp"
#include "cluster/routing/peers.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

template <class C>
Call decode_call_as(Decoder& in) {
  C call;
  call.list(in);
  return call;
}

template <std::size_t... Kind>
constexpr auto call_decoders(std::index_sequence<Kind...> /*kinds*/) {
  return std::array{&decode_call_as<std::variant_alternative_t<Kind, Call>>...};
}

template <class C>
bool has_all_items(const C& call, const typename C::Reply& reply) {
  if constexpr (std::same_as<C, FetchOffsetsCall>)
    return !call.request.partitions || call.request.partitions->size() == reply.offsets.size();
  else if constexpr (!requires { call.items(); })
    return true;
  else if constexpr (std::same_as<typename C::Reply, stream::ItemErrors>)
    return reply.items.size() == call.items();
  else
    return reply.size() == call.items();
}

template <class T>
void set_failure(T& value, const Status& why) {
  if constexpr (std::same_as<T, Errc>)
    value = why.code;
  else if constexpr (std::same_as<T, Status>)
    value = why;
  else if constexpr (requires { value.status; })
    value.status = why;
  else if constexpr (requires { value.error; })
    value.error = why.code;
  else
    for (auto& item : value) set_failure(item, why);
}

// Fills in what a reply repeats from its request.
template <class C>
void echo_request(const C& call, typename C::Reply& reply, Errc error) {
  if constexpr (std::same_as<typename C::Reply, stream::ItemErrors>) {
    reply.items.assign(call.items(), error);
  } else if constexpr (std::same_as<C, DescribePartitionsCall>) {
    for (const TopicPartition& partition : call.partitions) reply.push_back({partition});
  } else if constexpr (requires { call.items(); }) {
    reply.resize(call.items());
  } else if constexpr (std::same_as<C, FetchOffsetsCall>) {
    for (const auto& partition : call.request.partitions.value_or(std::vector<TopicPartition>()))
      reply.offsets.push_back({.partition = partition, .error = error});
  } else if constexpr (std::same_as<C, JoinCall>) {
    reply.member_id = call.request.member.member_id;
  } else if constexpr (std::same_as<C, DescribeGroupCall>) {
    reply.group = call.group;
  } else if constexpr (std::same_as<C, DescribeTransactionCall>) {
    reply.transactional_id = call.id;
  }
}

Subject partition_subject(std::string_view kind, std::uint64_t owner, const TopicPartition& of) {
  return {of, fmt::format("{}/{}/{}/{}", kind, owner, of.topic, of.partition)};
}

Subject member_subject(const std::string& group, const std::string& member_id,
                       const std::optional<std::string>& instance_id) {
  return {{}, fmt::format("member/{}/{}", group, instance_id.value_or(member_id))};
}

Subject offsets_subject(const std::string& group, std::vector<TopicPartition> partitions) {
  return {{}, "offsets/" + group, std::move(partitions)};
}

// Each kind of call has its line here, so that a new one does not compile without a decision.
struct SubjectOf {
  using Found = std::optional<Subject>;
  std::uint64_t sender;

  Found operator()(const ProduceCall& c) const {
    if (c.batches.empty()) return {};
    return partition_subject("append", sender, c.batches.front().to);
  }
  Found operator()(const DeleteRecordsCall& c) const {
    return partition_subject("delete", 0, c.of);
  }
  Found operator()(const MarkerCall& c) const {
    return partition_subject("marker", static_cast<std::uint64_t>(c.producer.id), c.to);
  }
  Found operator()(const JoinCall& c) const { return of_member(c.request.member); }
  Found operator()(const SyncCall& c) const { return of_member(c.request.member); }
  Found operator()(const LeaveCall& c) const {
    if (c.members.empty()) return {};
    return member_subject(c.group, c.members.front().member_id, c.members.front().instance_id);
  }
  Found operator()(const DeleteGroupCall& c) const { return offsets_subject(c.group, {}); }
  Found operator()(const CommitCall& c) const { return subject_of(c.request); }
  Found operator()(const DeleteOffsetsCall& c) const {
    return offsets_subject(c.group, c.partitions);
  }
  Found operator()(const InitProducerCall& c) const {
    if (!c.request.transactional_id) return {};  // an id that nobody gets is merely unused
    return transaction_subject(*c.request.transactional_id);
  }
  Found operator()(const AddPartitionsCall& c) const { return of_transaction(c.transaction); }
  Found operator()(const AddOffsetsCall& c) const { return of_transaction(c.transaction); }
  Found operator()(const EndTransactionCall& c) const { return of_transaction(c.transaction); }
  Found operator()(const RewindCall& c) const {
    return Subject{{}, partition_subject("rewind", 0, c.request.partition).name};
  }

  // These read, end a wait early, or extend a session.
  Found operator()(const FetchCall& /*call*/) const { return {}; }
  Found operator()(const CancelFetchCall& /*call*/) const { return {}; }
  Found operator()(const ListOffsetCall& /*call*/) const { return {}; }
  Found operator()(const EndOfEpochCall& /*call*/) const { return {}; }
  Found operator()(const DescribePartitionsCall& /*call*/) const { return {}; }
  Found operator()(const HeartbeatCall& /*call*/) const { return {}; }
  Found operator()(const ListGroupsCall& /*call*/) const { return {}; }
  Found operator()(const DescribeGroupCall& /*call*/) const { return {}; }
  Found operator()(const FetchOffsetsCall& /*call*/) const { return {}; }
  Found operator()(const ListTransactionsCall& /*call*/) const { return {}; }
  Found operator()(const DescribeTransactionCall& /*call*/) const { return {}; }
  Found operator()(const CheckTransactionCall& /*call*/) const { return {}; }
  Found operator()(const OwesMarkerCall& /*call*/) const { return {}; }
  Found operator()(const TicketCall& /*call*/) const { return {}; }

  static Subject of_member(const stream::MemberRef& member) {
    return member_subject(member.group, member.member_id, member.instance_id);
  }
  static Subject of_transaction(const stream::TransactionRef& transaction) {
    return transaction_subject(transaction.transactional_id);
  }
};

}  // namespace

std::optional<Subject> subject_of(const Call& call, std::uint64_t sender) {
  return std::visit(SubjectOf{sender}, call);
}

Subject subject_of(const stream::CommitRequest& request) {
  std::vector<TopicPartition> partitions;
  partitions.reserve(request.offsets.size());
  for (const stream::CommittedOffset& one : request.offsets) partitions.push_back(one.partition);
  return offsets_subject(request.member.group, std::move(partitions));
}

Subject transaction_subject(const std::string& transactional_id) {
  return {{}, "transaction/" + transactional_id};
}

Buffer encode_call(const Call& call, Stamp stamp) {
  Encoder out;
  if (stamp.ticket != 0) out(Peers::tag, stamped_version, stamp.ticket, stamp.use);
  out(Peers::tag, protocol_version, static_cast<std::uint8_t>(call.index()));
  std::visit([&](auto& one) { one.list(out); }, const_cast<Call&>(call));
  return out.take();
}

Result<Call> decode_call(Bytes request, Stamp* stamp) {
  static constexpr auto decoders =
      call_decoders(std::make_index_sequence<std::variant_size_v<Call>>());
  Decoder in(request);
  std::uint8_t tag = 0;
  std::uint8_t version = 0;
  std::uint8_t kind = 0;
  Stamp found;
  in(tag, version);
  if (std::byte{tag} == Peers::tag && version == stamped_version) {
    in(found.ticket, found.use, tag, version);
    if (found.ticket == 0) in.fail();
  }
  if (stamp != nullptr) *stamp = found;
  in(kind);
  if (in.ok() && (version != protocol_version || kind >= decoders.size()))
    return Error(Errc::invalid_request,
                 "the other node runs an older version of varve; upgrade it");
  Call call = decoders[in.ok() ? kind : 0](in);
  if (std::byte{tag} != Peers::tag || !in.done())
    return Error(Errc::invalid_request, "a request between nodes is malformed");
  return call;
}

Buffer encode_reply(const Reply& reply) {
  Encoder out;
  out(protocol_version, Status());
  std::visit([&](const auto& one) { out(one); }, reply);
  return out.take();
}

Buffer encode_refusal(const Status& why) {
  Encoder out;
  out(protocol_version, why);
  return out.take();
}

Result<Reply> decode_reply(const Call& call, Bytes reply) {
  const auto malformed = [] {
    return Error(Errc::unknown_server_error, "another node's reply is malformed");
  };
  Decoder in(reply);
  std::uint8_t version = 0;
  Status status;
  in(version, status);
  if (!in.ok()) return malformed();
  if (!status.ok()) return status.error();
  return std::visit(
      [&]<class C>(const C& one) -> Result<Reply> {
        typename C::Reply value{};
        in(value);
        if (version != protocol_version || !in.done() || !has_all_items(one, value))
          return malformed();
        return Reply(std::move(value));
      },
      call);
}

Reply failed_reply(const Call& call, const Status& why) {
  return std::visit(
      [&]<class C>(const C& one) {
        typename C::Reply value{};
        echo_request(one, value, why.code);
        set_failure(value, why);
        return Reply(std::move(value));
      },
      call);
}

Errc error_of(const Reply& reply) {
  return std::visit(
      []<class T>(const T& value) {
        if constexpr (std::same_as<T, Errc>)
          return value;
        else if constexpr (std::same_as<T, Status>)
          return value.code;
        else if constexpr (requires { value.status; })
          return value.status.code;
        else if constexpr (requires { value.error; })
          return value.error;
        else
          return Errc::none;
      },
      reply);
}

}  // namespace varve::inline v0::cluster::routing
