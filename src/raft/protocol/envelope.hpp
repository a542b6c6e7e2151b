// What nodes write around the messages of replicas, and what else they have to say.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "raft/protocol/messages.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

inline constexpr std::uint32_t protocol_version = 7;

// Nodes ignore kinds that they do not know, so adding one needs no new protocol version.
enum class Kind : std::uint8_t {
  hello,
  refusal,
  replica,
  meet,
  join,
  leader,
  ask,
  answer,
  call,
  reply,
  pulse,
  receipt
};

// In front of every message.
struct Envelope {
  Kind kind{};
  std::string log{};
  std::uint64_t from = 0, to = 0;  // replicas, by their ids; 0: whoever has the log there
  std::uint64_t group = 0;         // of the replica that it is from
};
void io(auto& archive, Envelope& envelope) {
  archive(envelope.kind, envelope.log, envelope.from, envelope.to, envelope.group);
}

// A call and its reply travel on the caller's connection, and carry the call's id in `from`.
enum class CallTarget : std::uint64_t {
  probe,     // gets an empty reply
  identify,  // the payload is a log's name, and the reply an Answer to Request::identify
  handler,   // NodeControl::serve
};
inline Envelope call_envelope(std::uint64_t id, CallTarget target) {
  return {Kind::call, {}, id, static_cast<std::uint64_t>(target)};
}
// `code` is 0, or number_of() an error whose text is the payload.
inline Envelope reply_envelope(std::uint64_t id, std::int32_t code) {
  return {Kind::reply, {}, id, static_cast<std::uint32_t>(code)};
}

// The first message of a connection, from who made it.
struct Hello {
  std::uint32_t protocol = protocol_version;
  std::string cluster{};
  std::string address{};   // of the node; empty: somebody who only asks
  std::uint64_t site = 0;  // Relocation::site(); it need not be sent if it is 0
};
template <class Archive>
void io(Archive& archive, Hello& hello) {
  archive(hello.protocol, hello.cluster, hello.address);
  if constexpr (Archive::reads) {
    if (!archive.done()) archive(hello.site);
  } else {
    if (hello.site != 0) archive(hello.site);
  }
}

// The node that has made a connection sends one to ask for them. They return on that connection.
struct ReadReceipt {
  static constexpr std::uint8_t current_version = 1;

  std::uint8_t version = current_version;
  std::uint64_t bytes = 0;    // read from the connection so far
  bool is_saturated = false;  // messages are waiting behind others
};
void io(auto& archive, ReadReceipt& receipt) {
  archive(receipt.version, receipt.bytes, receipt.is_saturated);
}

// Why a connection is closed at once.
enum class RefusalKind : std::uint8_t { unstated, general, other_site };

struct Refusal {
  std::string why{};
  RefusalKind kind = RefusalKind::unstated;
};
void io(auto& archive, Refusal& refusal) { archive(refusal.why, refusal.kind); }

// Founders tell each other who they are until one knows all.
struct Meet {
  std::uint64_t id = 0;
  bool is_new = true;
  bool founding = false;  // not new, and nothing but the founders is in its log
  bool answer = true;     // wanted
  Members members{};
};
void io(auto& archive, Meet& meet) {
  archive(meet.id, meet.is_new, meet.founding, meet.answer, meet.members);
}

// Asks to be a member; answered with the leader's address by who is not.
struct Join {
  Member member{};
  bool is_new = false;  // it belongs to no group yet
};
void io(auto& archive, Join& join) { archive(join.member, join.is_new); }
struct Leader {
  std::string address{};
};
void io(auto& archive, Leader& leader) { archive(leader.address); }

// From those who look after the cluster.
enum class Request : std::uint8_t {
  status,
  identify,
  add,
  remove,
  transfer,
  readers,
  remove_reader
};
struct Ask {
  Request request{};
  Member member{};       // to add; the others are meant by its address
  bool is_new = false;   // to add: it belongs to no group yet
  std::string reader{};  // to remove

  bool is_about_readers() const noexcept { return request >= Request::readers; }
};
void io(auto& archive, Ask& ask) {
  archive(ask.request, ask.member, ask.is_new);
  if (ask.is_about_readers()) archive(ask.reader);
  archive.require(ask.request <= Request::remove_reader);
}

struct Answer {
  std::int32_t code = 0;  // an Errc; 0: done
  std::string text{};
  Replication status{};  // of a refusal: only who leads
  Member self{};         // to identify: who answers,
  bool is_new = false;   // and whether it waits to be added
  // In every reply to a request about readers that the node has understood, and in no other.
  std::optional<std::vector<ReplicaPosition>> readers{};
};

template <class Archive, class T>
void io_optional(Archive& archive, std::optional<T>& value) {
  bool has = value.has_value();
  archive(has);
  if constexpr (Archive::reads) value = has ? std::optional<T>(T{}) : std::nullopt;
  if (has) archive(*value);
}

void io(auto& archive, Replication::Member& member) {
  std::int64_t contact = member.last_contact ? member.last_contact->count() : -1;
  archive(member.id, member.address, member.votes, member.leads, contact, member.in_sync);
  io_optional(archive, member.lag);
  member.last_contact.reset();
  if (contact >= 0) member.last_contact = std::chrono::milliseconds(contact);
}

// Errors of the system travel as negative numbers.
inline std::int32_t number_of(const std::error_code& code) noexcept {
  if (code.category() == error_category()) return code.value();
  const bool of_system =
      code.category() == std::generic_category() || code.category() == std::system_category();
  return of_system ? -code.value() : static_cast<std::int32_t>(Errc::failed);
}

inline Error error_of(std::int32_t number, const std::string& text) {
  constexpr std::int32_t greatest_error = 4095;
  if (number < -greatest_error) return {Errc::failed, text};
  if (number < 0) return {std::make_error_code(static_cast<std::errc>(-number)), text};
  return {static_cast<Errc>(number), text};
}

inline Result<void> result_of(const Result<Answer>& answer) {
  if (!answer) return answer.error();
  if (answer->code == 0) return {};
  if (answer->code == static_cast<std::int32_t>(Errc::not_leader))
    return detail::make_error(Errc::not_leader, answer->text, {.leader = answer->status.leader});
  return error_of(answer->code, answer->text);
}

template <class Archive>
void io(Archive& archive, std::optional<Error>& error) {
  std::int32_t number = error ? number_of(error->code()) : 0;
  std::string text = error ? error->context() : "";
  archive(number, text);
  if constexpr (Archive::reads) {
    error.reset();
    if (number != 0) error = error_of(number, text);
  }
}

void io(auto& archive, ReplicaPosition& position) {
  archive(position.name, position.offset.value, position.needed.value);
}

template <class Archive>
void io(Archive& archive, Answer& answer) {
  Replication& status = answer.status;
  archive(answer.code, answer.text, status.role, status.epoch.value, status.leader,
          status.high_watermark.value, status.members, status.repaired, status.differences,
          status.failure, answer.self, answer.is_new);
  if constexpr (Archive::reads) {
    if (!archive.done()) answer.readers.emplace();
  }
  if (answer.readers) archive(*answer.readers);
}

}  // namespace varve::inline v0::raft
