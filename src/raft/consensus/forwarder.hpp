// Forwarder: sends a follower's appends and read barriers to its leader, in order. It sends each
// request once, so one without a reply has an unknown outcome.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "raft/consensus/leader_tracker.hpp"
#include "raft/consensus/proposal_queue.hpp"

namespace varve::inline v0::raft {

class Forwarder {
 public:
  Forwarder(const ReplicaContext& context, const RaftEngine& engine, const LeaderTracker& leaders)
      : context_(context), engine_(engine), leaders_(leaders) {}

  // Whether forwarding is enabled and another member is known to lead. The next two require it.
  bool has_target() const { return context_.settings.forwards && target().id != 0; }
  void append(Proposal proposal);
  // Completes once this replica's high watermark has reached the leader's result.
  void read_barrier(Done<Offset> done);

  void receive(const Member& from, const ForwardingOpened& message);
  void receive(const Member& from, const Forwarded& message);

  bool empty() const noexcept {
    return queued_.empty() && sent_.empty() && confirmed_.empty() && stranded_.empty();
  }
  // Sends, completes and expires requests. Call it after each event, unless empty().
  void advance();
  // Fails all requests.
  void abandon(const char* why);

 private:
  struct Request {
    Proposal proposal;  // without its batch once that is sent
    std::size_t bytes = 0;
    std::uint64_t since_ms = 0;  // when it was queued, and then when it was sent

    bool is_barrier() const noexcept { return bytes == 0; }
  };

  // An append that was sent to a former leader, which may still reply.
  struct Stranded {
    Request request;
    std::uint64_t leader = 0, term = 0, session = 0;
    std::uint64_t deadline_ms = 0;
  };

  Member target() const { return engine_.leads() ? Member{} : leaders_.leader(); }
  void follow_leader();
  void strand_appends();
  void abandon_session(const char* why);
  void open_session();
  void send_queued();
  void expire();
  bool is_overdue(const Request& request) const;
  void finish(Request& request, Result<OffsetRange> result);
  void finish_as_replied(Request& request, const Member& from, const Forwarded& message);
  void refuse_queued(const std::string& why);

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  const LeaderTracker& leaders_;
  Member leader_{};
  std::uint64_t term_ = 0;
  std::uint64_t nonce_ = 0;
  std::uint64_t session_ = 0;  // 0: none yet
  std::uint64_t sequence_ = 0;
  std::uint64_t send_at_ms_ = 0;
  std::deque<Request> queued_;
  std::map<std::uint64_t, Request> sent_;  // by sequence
  std::uint64_t sent_bytes_ = 0;
  std::multimap<Offset, Request> confirmed_;    // barriers, by the offset that they wait for
  std::map<std::uint64_t, Stranded> stranded_;  // by sequence
};

}  // namespace varve::inline v0::raft
