// The requests between nodes.
//
//   request: Peers::tag, version (1 byte), kind (1 byte), the call's fields
//   stamped: Peers::tag, stamped_version (1 byte), the Stamp, a request
//   reply:   version, a Status, and the call's Reply if that Status is success
//
// Added fields may follow each; see encoding::Encoder::since().
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "stream/api/requests.hpp"
#include "stream/base/executor.hpp"

namespace varve::inline v0::cluster::routing {

using stream::Buffer;
using stream::Clock;
using stream::Done;
using stream::Errc;
using stream::Millis;
using stream::Owner;
using stream::RequestTraits;
using stream::Status;
using stream::Subject;
using stream::Target;
using stream::TopicPartition;

inline constexpr std::uint8_t protocol_version = 1;
inline constexpr std::uint8_t stamped_version = 2;

// The error of a call that was not run, and may succeed at the next attempt.
inline Errc unreachable_code(const Target& target) {
  return target ? Errc::leader_not_available : Errc::coordinator_not_available;
}

// The permission to make one call. See TicketBook.
struct Ticket {
  Status status{};
  std::uint64_t number = 0;
  std::int32_t coordinator_epoch = 0;  // the greatest in the markers of TicketCall::producer_id

  void fields(auto& io) { io(status, number, coordinator_epoch); }
};

// The ticket that a call comes with.
struct Stamp {
  std::uint64_t ticket = 0;  // 0: none
  std::uint64_t use = 0;     // from 1; only the ticket of a ProduceCall has more than one
};

// The calls below are requests that only nodes send. See stream/api/request.hpp.

// Batches for one partition, appended in order. Its subject depends on the sender.
struct ProduceCall {
  using Reply = std::vector<stream::ProduceResult>;
  static constexpr RequestTraits traits{.kind = 0, .owner = Owner::leader};
  stream::Uuid topic_id{};
  std::vector<stream::ProduceRequest> batches{};
  stream::Purpose purpose = stream::Purpose::records;  // of all of them

  Reply failed(const Status& why) const { return {batches.size(), stream::ProduceResult{why}}; }
  void fields(auto& io) {
    io(topic_id, batches);
    io.since_if_set(stream::protocol_level_queues, purpose);
  }
};

struct FetchCall {
  using Reply = stream::FetchResult;
  static constexpr RequestTraits traits{.kind = 1, .owner = Owner::leader, .may_repeat = true};
  std::uint64_t id = 0;  // for CancelFetchCall
  stream::FetchRequest request{};

  Reply failed(const Status& why) const {
    return {request.partitions.size(), stream::FetchedPartition{why}};
  }
  void fields(auto& io) { io(id, request); }
};

struct CancelFetchCall {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 2, .owner = Owner::leader, .may_repeat = true};
  std::uint64_t id = 0;

  static Reply failed(const Status& why) { return why.code; }
  void fields(auto& io) { io(id); }
};

// For the subject's target.
struct TicketCall {
  using Reply = Ticket;
  static constexpr RequestTraits traits{.kind = 27, .may_repeat = true};
  Subject subject{};
  std::int64_t producer_id = -1;  // of a marker

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(subject.target, subject.name, subject.partitions, producer_id); }
};

// Only declared, for the base classes of Call and Reply.
template <class... Leader, class... Coordinator>
common::OneOf<ProduceCall, FetchCall, CancelFetchCall, stream::MarkerRequest, TicketCall, Leader...,
              Coordinator...>
any_call(const stream::AnySent<Leader...>&, const stream::AnySent<Coordinator...>&);
template <class... C>
common::OneOf<typename C::Reply...> any_reply(const common::OneOf<C...>&);

using AnyCall = decltype(any_call(std::declval<stream::LeaderRequest>(),
                                  std::declval<stream::CoordinatorRequest>()));
struct Call : AnyCall {
  using AnyCall::AnyCall;
};

using AnyReply = decltype(any_reply(std::declval<Call>()));
struct Reply : AnyReply {
  using AnyReply::AnyReply;
};

// Nullopt for a call that does no harm if it arrives late or twice. `sender` is unique to the
// sending process.
VARVE_EXPORT std::optional<Subject> subject_of(const Call& call, std::uint64_t sender = 0);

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
