#include "cluster/routing/calls.hpp"

#include <array>
#include <utility>

#include "cluster/metadata/encoding.hpp"
#include "cluster/routing/peers.hpp"

namespace varve::inline v0::cluster::routing {
namespace {

using encoding::Decoder;
using encoding::Encoder;

template <class C>
Call decode_call_as(Decoder& in) {
  C call;
  in.rest(call);
  return call;
}

// By kind. It does not compile if two calls have the same kind.
template <class... C>
constexpr auto call_decoders(std::type_identity<common::OneOf<C...>> /*calls*/) {
  static_assert([] {
    std::array<bool, 256> taken{};
    return (!std::exchange(taken.at(C::traits.kind), true) && ...);
  }());
  std::array<Call (*)(Decoder&), 256> decoders{};
  ((decoders[C::traits.kind] = &decode_call_as<C>), ...);
  return decoders;
}

// A reply to a call about several items must have as many as its failure.
template <class C>
bool has_all_items(const C& call, const typename C::Reply& reply) {
  if constexpr (std::same_as<C, stream::FetchOffsets>)
    return !call.partitions || call.partitions->size() == reply.offsets.size();
  else if constexpr (std::same_as<typename C::Reply, stream::ItemErrors>)
    return reply.items.size() == call.failed({}).items.size();
  else if constexpr (requires { reply.size(); })
    return reply.size() == call.failed({}).size();
  else
    return true;
}

}  // namespace

std::optional<Subject> subject_of(const Call& call, std::uint64_t sender) {
  return call.visit([&]<class C>(const C& one) -> std::optional<Subject> {
    if constexpr (C::traits.may_repeat) {
      return {};
    } else if constexpr (std::same_as<C, ProduceCall>) {
      if (one.batches.empty()) return {};
      return stream::partition_subject("append", sender, one.batches.front().to);
    } else {
      return one.subject();
    }
  });
}

Buffer encode_call(const Call& call, Stamp stamp) {
  Encoder out;
  if (stamp.ticket != 0) out(Peers::tag, stamped_version, stamp.ticket, stamp.use);
  call.visit(
      [&]<class C>(const C& one) { out(Peers::tag, protocol_version, C::traits.kind, one); });
  return out.take();
}

Result<Call> decode_call(Bytes request, Stamp* stamp) {
  static constexpr auto decoders = call_decoders(std::type_identity<AnyCall>());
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
  if (in.ok() && (version != protocol_version || decoders[kind] == nullptr))
    return Error(Errc::invalid_request,
                 "the other node runs an older version of varve; upgrade it");
  Call call = decoders[in.ok() ? kind : 0](in);
  if (std::byte{tag} != Peers::tag || !in.ok())
    return Error(Errc::invalid_request, "a request between nodes is malformed");
  return call;
}

Buffer encode_reply(const Reply& reply) {
  Encoder out;
  out(protocol_version, Status());
  reply.visit([&](const auto& one) { out(one); });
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
  return call.visit([&]<class C>(const C& one) -> Result<Reply> {
    typename C::Reply value{};
    if (version != protocol_version || !in.rest(value) || !has_all_items(one, value))
      return malformed();
    return Reply(std::move(value));
  });
}

Reply failed_reply(const Call& call, const Status& why) {
  return call.visit([&](const auto& one) { return Reply(one.failed(why)); });
}

Errc error_of(const Reply& reply) {
  return reply.visit([]<class T>(const T& value) {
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
  });
}

}  // namespace varve::inline v0::cluster::routing
