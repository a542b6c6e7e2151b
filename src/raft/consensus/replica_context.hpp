// The parts below the engine, as the engine and the parts above it see them. Replica owns them.
#pragma once

#include <algorithm>

#include "raft/consensus/completions.hpp"
#include "raft/consensus/members.hpp"
#include "raft/consensus/membership.hpp"
#include "raft/consensus/outbox.hpp"
#include "raft/consensus/replica_host.hpp"
#include "raft/consensus/state_store.hpp"
#include "raft/consensus/tail.hpp"
#include "raft/consensus/write_queue.hpp"

namespace varve::inline v0::raft {

struct ReplicaContext {
  ReplicaHost& host;
  ReplicaLog& log;
  const ReplicaSettings& settings;
  ReplicaControl& control;
  Completions& completions;
  StateStore& state;
  Tail& tail;
  Membership& membership;
  Contacts& contacts;
  Outbox& outbox;
  WriteQueue& writes;

  // The positions after entry `index`, which must not be before the commit position.
  const ReaderTable& readers_at(std::uint64_t index) const noexcept {
    const ReaderTable* const logged = tail.readers_at(index);
    const ReaderTable& known = state->readers.table;
    return logged != nullptr && logged->version > known.version ? *logged : known;
  }
  const ReaderTable& latest_readers() const noexcept { return readers_at(tail.last_index()); }

  // How long to wait for a reply. Operators allow for slow networks in election_ms.
  std::uint64_t patience_ms() const { return std::max<std::uint64_t>(250, settings.election_ms); }
  // The same for one from that member.
  std::uint64_t patience_ms(const Member& source) const {
    return patience_ms() * (host.is_saturated(source.address) ? timeout_stretch_max : 1);
  }
};

}  // namespace varve::inline v0::raft
