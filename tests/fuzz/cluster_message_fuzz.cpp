// A request between the nodes of a cluster, and a reply to it: any bytes. What decodes can be
// encoded, and that encoding does not change when it is decoded and encoded again.
//
// An input is the request's size (2 bytes), the request, and the reply.
#include <cstdint>
#include <string>
#include <utility>

#include "cluster/protocol/messages.hpp"
#include "cluster/routing/calls.hpp"
#include "cluster/routing/ticket_book.hpp"
#include "fuzz/fuzz.hpp"
#include "stream/backup/backup_messages.hpp"
#include "stream/backup/file_outline.hpp"
#include "stream/coordinator/commit_marks.hpp"
#include "stream/partition/write_cache.hpp"

namespace varve {
namespace {

namespace routing = cluster::routing;

void check_ticket(const routing::Call& call) {
  const auto* ask = call.get_if<routing::TicketCall>();
  const auto subject = ask != nullptr ? std::optional(ask->subject) : routing::subject_of(call);
  if (!subject) return;
  routing::TicketBook book(0);
  const std::uint64_t earlier = book.issue(*subject, {}, {}).value_or(0);
  const std::uint64_t later = book.issue(*subject, {}, {}).value_or(0);
  fuzz::must(book.redeem({later, 1}, false, {}).has_value(), "a ticket can be used");
  fuzz::must(!book.redeem({earlier, 1}, false, {}), "a retry voids the ticket of its call");
}

void check_routed(Bytes request, Bytes reply) {
  routing::Stamp stamp;
  const auto call = routing::decode_call(request, &stamp);
  if (!call) return;
  const stream::Buffer encoded = routing::encode_call(*call, stamp);
  const auto again = routing::decode_call(encoded, &stamp);
  fuzz::must(again && routing::encode_call(*again, stamp) == encoded, "a call keeps its meaning");
  check_ticket(*call);

  const stream::Buffer failure =
      routing::encode_reply(routing::failed_reply(*call, {stream::Errc::not_coordinator}));
  fuzz::must(routing::decode_reply(*call, failure).has_value(), "a failure is a reply to its call");
  const auto decoded = routing::decode_reply(*call, reply);
  if (!decoded) return;
  const stream::Buffer answer = routing::encode_reply(*decoded);
  const auto second = routing::decode_reply(*call, answer);
  fuzz::must(second && routing::encode_reply(*second) == answer, "a reply keeps its meaning");
}

void check_control(Bytes request, Bytes reply) {
  const auto envelope = cluster::decode_request(request);
  if (!envelope) return;
  const stream::Buffer encoded = cluster::encode_request(*envelope);
  const auto again = cluster::decode_request(encoded);
  fuzz::must(again && cluster::encode_request(*again) == encoded, "a message keeps its meaning");
  envelope->message.visit([&]<class Message>(const Message&) {
    using Value = typename Message::Response;
    const auto decode = [](Bytes from) {
      return cluster::decode_response<Value>(stream::Buffer(from.begin(), from.end()));
    };
    const auto response = decode(reply);
    if (!response.status.ok()) return;
    const stream::Buffer answer = cluster::encode_response(response);
    fuzz::must(cluster::encode_response(decode(answer)) == answer, "a response keeps its meaning");
  });
}

template <class Message>
void check_backup(Bytes input) {
  const auto message = stream::decode_backup<Message>(text(input));
  fuzz::must(!message || stream::encode_backup(*message) == text(input),
             "a backup message has one encoding");
}

void check_outline(Bytes input) {
  const std::size_t position = input.size() % 2;
  (void)stream::parse_outline(input, position);
  const std::string outline = stream::make_outline(input, position);
  fuzz::must(stream::parse_outline(bytes(outline), position).has_value(),
             "the outline of any file can be parsed");
}

void check_marks(std::string_view input) {
  const auto ends = stream::decode_marks(input);
  fuzz::must(!ends || stream::encode_marks(*ends) == input, "commit marks have one encoding");
  const auto cache = stream::CacheMark::decode(input);
  fuzz::must(cache.state == stream::CacheMark::lost || cache.encode() == input,
             "a cache mark is read whole, or means a loss");
}

fuzz::Buffer exchange_input(Bytes request, Bytes reply) {
  fuzz::Buffer input;
  fuzz::put_number(input, static_cast<std::uint16_t>(request.size()));
  fuzz::put_bytes(input, request);
  fuzz::put_bytes(input, reply);
  return input;
}

// Calls `use` with a default value of each alternative.
template <class... Kinds>
void for_each_kind(const common::OneOf<Kinds...>& /*of*/, const auto& use) {
  (use(Kinds{}), ...);
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  for_each_kind(routing::Call(), [&](const routing::Call& call) {
    const routing::Stamp stamp{routing::subject_of(call) ? 1u : 0u, 1};
    seeds["seed-call-" + std::to_string(call.index())] = exchange_input(
        routing::encode_call(call, stamp), routing::encode_reply(routing::failed_reply(call, {})));
  });
  const auto add_message = [&]<class Message>(const std::string& name, const Message& message) {
    seeds[name] =
        exchange_input(cluster::encode_request({{}, message}),
                       cluster::encode_response(cluster::Response<typename Message::Response>()));
  };
  for_each_kind(cluster::Message(), [&](const auto& message) {
    add_message("seed-message-" + std::to_string(cluster::Message(message).index()), message);
  });
  for_each_kind(cluster::Command(), [&](const cluster::Command& command) {
    add_message("seed-command-" + std::to_string(command.index()),
                cluster::message::Execute{1, command});
  });
  const std::string steps = stream::encode_backup(stream::BackupRequest{{stream::BackupStep()}});
  const std::string answer = stream::encode_backup(stream::BackupAnswer());
  seeds["seed-backup"] = exchange_input(bytes(steps), bytes(answer));
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const Bytes request = input.take(input.number<std::uint16_t>());
  const Bytes reply = input.rest();
  check_routed(request, reply);
  check_control(request, reply);
  check_backup<stream::BackupRequest>(request);
  check_backup<stream::BackupResponse>(reply);
  check_backup<stream::BackupAnswer>(reply);
  check_outline(reply);
  check_marks(text(reply));
  return 0;
}
