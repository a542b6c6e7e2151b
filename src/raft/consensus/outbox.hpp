// Outbox: sends a replica's messages, and holds them while a term or vote is not yet durable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "raft/consensus/state_store.hpp"

namespace varve::inline v0::raft {

enum class EngineRole : std::uint8_t { stopped, follower, candidate, leader };

class Outbox {
 public:
  struct Standing {
    std::uint64_t term = 0;
    EngineRole role = EngineRole::stopped;
    friend bool operator==(const Standing&, const Standing&) = default;
  };
  static constexpr std::size_t held_max = 1000;

  // `standing` returns the replica's current term and role. `remind` may send a message that goes
  // first. It is called before a member is asked for its vote, given one, or told to catch up. If the
  // host refuses that message, the one after it is not sent: a connection keeps their order, so the
  // second never arrives alone.
  Outbox(ReplicaHost& host, const ReplicaControl& control, const StateStore& state,
         std::function<Standing()> standing, std::function<void(const Member&)> remind = {})
      : host_(host),
        control_(control),
        state_(state),
        standing_(std::move(standing)),
        remind_(std::move(remind)) {}

  // Returns false if the message was neither sent nor held. A failed replica discards it.
  bool send_encoded(const Member& to, std::vector<std::byte> message) {
    if (control_.failed()) return true;
    if (state_.keeps_promises()) return host_.send(to, std::move(message));
    if (held_.size() == held_max) return false;
    held_.push_back({to, std::move(message), standing_()});
    return true;
  }
  bool send(const Member& to, Message message) {
    const bool campaigns =
        message.holds<RequestVote>() && standing_().role == EngineRole::candidate;
    if (remind_ && (campaigns || message.holds<VoteResult>() || message.holds<InstallSnapshot>())) {
      was_refused_ = false;
      remind_(to);
      if (was_refused_) return false;
    }
    if (const auto* vote = message.get_if<VoteResult>();
        marks_votes_ && vote != nullptr && vote->granted)
      message = SuspectVote{vote->term, vote->pre_vote};
    const bool sent = send_encoded(to, encode_message(std::move(message)));
    if (!sent) was_refused_ = true;
    return sent;
  }

  // For a message that claims nothing about the sender's term, vote or log. It is never held.
  void send_at_once(const Member& to, Message message) {
    if (!control_.failed()) host_.send(to, encode_message(std::move(message)));
  }

  // Whether granted votes are sent as SuspectVote.
  void mark_votes(bool marks) noexcept { marks_votes_ = marks; }

  // Sends the held messages of the current term and role. Others are dropped: a candidate that has
  // since followed a leader may no longer have the entries that it claimed.
  void release() {
    std::optional<std::uint64_t> refused;  // the member of the last message
    for (Held& one : std::exchange(held_, {})) {
      if (one.standing != standing_() || refused == one.to.id) continue;
      refused =
          host_.send(one.to, std::move(one.message)) ? std::nullopt : std::optional(one.to.id);
    }
  }

 private:
  struct Held {
    Member to{};
    std::vector<std::byte> message{};
    Standing standing{};
  };

  ReplicaHost& host_;
  const ReplicaControl& control_;
  const StateStore& state_;
  std::function<Standing()> standing_;
  std::function<void(const Member&)> remind_;
  std::vector<Held> held_;
  bool was_refused_ = false;
  bool marks_votes_ = false;
};

}  // namespace varve::inline v0::raft
