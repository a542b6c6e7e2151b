// FetchServer: sends committed entries from the log to replicas that catch up or repair damage.
#pragma once

#include <cstddef>

#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class FetchServer {
 public:
  FetchServer(const ReplicaContext& context, const RaftEngine& engine) noexcept
      : context_(context), engine_(engine) {}

  // Replies with Fetched, Forgotten, Compacted or Ended, or not at all; the sender repeats its request.
  void receive(const Member& from, const Fetch& message);
  bool busy() const noexcept { return reading_ > 0; }

 private:
  const ReplicaContext& context_;
  const RaftEngine& engine_;
  std::size_t reading_ = 0;
};

}  // namespace varve::inline v0::raft
