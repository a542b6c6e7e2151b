// GroupCore: what the parts of one Group share.
#pragma once

#include "raft/consensus/replica.hpp"
#include "raft/node/shared.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::raft {

// Group sets the fields. The node's thread only, except for the constants and `write_quorum`.
struct GroupCore {
  const std::shared_ptr<Shared> shared;
  const std::string log;
  ReplicaHost& host;
  const std::function<void(bool thorough)> tell_changes;  // to the listeners
  std::atomic<std::uint32_t> write_quorum{0};             // as last requested
  ReplicaLog* replica_log = nullptr;                      // from start() until stop()
  std::unique_ptr<Replica> replica{};
  mutable Envelope envelope{Kind::replica, log};  // kept, so that no message copies the name

  // See Relocation. A replica knows every node, also its own, by the stored address.
  const std::string& current(const std::string& at) const { return shared->relocation.current(at); }
  const std::string& stored(const std::string& at) const { return shared->relocation.stored(at); }
  const std::string& address() const { return stored(shared->mesh.address()); }

  // Has the replica do something.
  void drive(auto&& call) const {
    if (!detail::guarded(call)) replica->lack_memory();
  }

  bool send_to_replica(const Member& to, std::vector<std::byte> message) const {
    envelope.from = replica->id();
    envelope.to = to.id;
    envelope.group = replica->group();
    return shared->mesh.send(current(to.address), envelope, std::move(message));
  }

  // Sends a message that is for the other node's Group, not for its replica.
  void send(const std::string& to, Kind kind, auto message, const std::string& name = {}) const {
    shared->mesh.send(current(to), {kind, log, 0, 0}, encode(std::move(message)), name);
  }
};

}  // namespace varve::inline v0::raft
