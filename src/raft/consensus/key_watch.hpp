// KeyWatch: keeps a replica with other encryption keys than the majority from leading. It only drops
// messages and transfers leadership, so it has no bearing on Raft's safety.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "raft/consensus/member_changes.hpp"

namespace varve::inline v0::raft {

class KeyWatch {
 public:
  struct Mismatch {
    std::string address{};  // of a member whose sample could not be decrypted
    std::string reason{};
    std::uint64_t until_ms = 0;
  };
  using Mismatches = std::map<std::uint64_t, Mismatch>;  // by member id

  KeyWatch(const ReplicaContext& context, const RaftEngine& engine, MemberChanges& changes)
      : context_(context), engine_(engine), changes_(changes) {}

  // Whether this replica cannot read its own newest data. It then writes nothing, so it votes and
  // is elected without regard to keys: the group may need its vote or its entries.
  bool lacks_key() const { return !context_.log.key_status(); }

  void send_sample(const Member& to);
  void receive(const Member& from, const KeySample& message);
  bool may_vote_for(const Member& candidate) const;
  bool may_count_vote_of(const Member& voter) const;
  void tick();

  const Mismatches& mismatches() const noexcept { return mismatches_; }

 private:
  const ReplicaContext& context_;
  const RaftEngine& engine_;
  MemberChanges& changes_;
  Mismatches mismatches_;
  std::uint64_t transfer_at_ms_ = 0;
  std::size_t transfers_ = 0;
};

}  // namespace varve::inline v0::raft
