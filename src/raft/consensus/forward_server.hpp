// ForwardServer: admits the requests that followers forward, each at most once and never after a
// later one of the same member.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "raft/consensus/proposal_queue.hpp"
#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class ForwardServer {
 public:
  ForwardServer(const ReplicaContext& context, const RaftEngine& engine)
      : context_(context), engine_(engine) {}

  void receive(const Member& from, const OpenForwarding& message);
  // Returns the request, whose callback sends the reply. Nullopt: it is invalid or may be a copy of
  // one that was appended, so it must not even be refused.
  std::optional<Proposal> admit(const Member& from, const Forward& message);
  // Sends no more replies. A host cannot send for a replica that it is destroying.
  void close() noexcept { closed_ = true; }

 private:
  std::string objection(const Member& from, const OpenForwarding& message) const;
  void reply(const Member& to, Forwarded message, const Result<OffsetRange>& result) const;

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  std::uint64_t term_ = 0;
  // Sessions from the first up to the next were issued in that term.
  std::uint64_t first_session_ = 0;
  std::uint64_t next_session_ = 0;
  // By member: the session and sequence of the last request that was admitted.
  std::map<std::uint64_t, std::pair<std::uint64_t, std::uint64_t>> last_;
  bool closed_ = false;
};

}  // namespace varve::inline v0::raft
