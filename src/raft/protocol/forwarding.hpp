// Messages that carry a follower's appends and read barriers to its leader. docs/internals/raft.md
// describes the protocol.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "varve/types.hpp"

namespace varve::inline v0::raft {

// Asks the leader of `term` for a session.
struct OpenForwarding {
  std::uint64_t term = 0, nonce = 0;
  std::string key_sample{};  // from detail::make_key_sample
};
void io(auto& archive, OpenForwarding& message) {
  archive(message.term, message.nonce, message.key_sample);
}

struct ForwardingOpened {
  std::uint64_t term = 0, nonce = 0;
  std::uint64_t session = 0;  // 0: refused
  std::string refusal{};
};
void io(auto& archive, ForwardingOpened& message) {
  archive(message.term, message.nonce, message.session, message.refusal);
}

struct Forward {
  std::uint64_t term = 0, session = 0, sequence = 0;
  std::uint8_t ack = 0;  // the value of an Ack
  bool has_end = false, has_epoch = false;
  std::uint64_t expected_end = 0;
  std::uint32_t expected_epoch = 0;
  Bytes batch{};  // as in AppendEntries; empty: a read barrier
};
void io(auto& archive, Forward& message) {
  archive(message.term, message.session, message.sequence, message.ack, message.has_end,
          message.has_epoch, message.expected_end, message.expected_epoch, message.batch);
}

// A receiver treats any other value as `unknown`.
enum class ForwardOutcome : std::uint8_t { done, unknown, not_leader, no_space, conflict };

struct Forwarded {
  std::uint64_t term = 0, session = 0, sequence = 0;
  ForwardOutcome outcome{};
  std::uint64_t begin = 0, end = 0;  // the offsets of the batch; `end` is a barrier's result
  std::string context{};             // of the error

  // A conflict reports the leader's end as the range [end, end + 1).
  void set_actual_end(Offset offset) noexcept {
    begin = offset.value;
    end = offset.value + 1;
  }
  std::optional<Offset> actual_end() const noexcept {
    return begin < end ? std::optional(Offset{begin}) : std::nullopt;
  }
};
void io(auto& archive, Forwarded& message) {
  archive(message.term, message.session, message.sequence, message.outcome, message.begin,
          message.end, message.context);
}

}  // namespace varve::inline v0::raft
