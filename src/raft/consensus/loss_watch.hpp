// LossWatch: notices that this replica has lost entries, or that its group has.
//
// Raft assumes that a member keeps what it has acknowledged. A truncated file or an old copy of a
// directory breaks that, and the member's vote can then elect a leader that lacks committed entries.
// So every replica remembers the last committed entry that each member has stored, and tells the
// member before the two exchange votes. That claim stays true for an intact replica, however late
// it arrives. A replica that fails a check never takes part again under its id.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "raft/consensus/raft_engine.hpp"
#include "raft/consensus/replica_context.hpp"
#include "raft/protocol/messages.hpp"

namespace varve::inline v0::raft {

// What a replica keeps in ReplicaLog::notes().
struct LossNotes {
  enum class Verdict : std::uint8_t { none, lost, diverged };
  static constexpr std::uint8_t current_version = 1;

  std::uint8_t version = current_version;
  std::uint64_t id = 0, group = 0;  // notes of another replica or group do not count
  Verdict verdict = Verdict::none;
  std::string reason{};
  std::vector<Holding> holdings{};
};
void io(auto& archive, LossNotes& notes) {
  archive(notes.version, notes.id, notes.group, notes.verdict, notes.reason, notes.holdings);
}

class LossWatch {
 public:
  LossWatch(const ReplicaContext& context, const RaftEngine& engine) noexcept
      : context_(context), engine_(engine) {}

  // Reads the notes, and checks the log against them. Errors: as Replication::failure.
  // Its own holdings up to `lost_term` are void, because they may have been in a lost page cache.
  Result<void> open(std::uint64_t lost_term);

  // Both require a running engine.
  void note_progress();
  void tick();
  // Whether tick() has nothing left to do, given that all members have every entry.
  bool is_settled() const;

  // Sends that member what is remembered of it, if anything.
  void remind(const Member& member);
  void receive(const Member& from, const Holdings& message);
  // Fails the replica if it lacks the entry that the node at `witness` remembers of it.
  void check_own(const std::string& witness, const Holding& claim);

  // `from` is a current leader that has this entry, or has seen it committed. If that contradicts
  // an entry that is committed here, the replica fails and the result is false.
  bool admits(const Member& from, std::uint64_t index, std::uint64_t term);
  bool admits(const Member& from, const AppendEntries& message);
  // Fails the replica because the leader has other records at these offsets.
  void diverge(const std::string& leader, OffsetRange offsets);

  // Null if nothing is remembered of that member.
  const Holding* find(std::uint64_t member) const noexcept;
  // The last entry that every member is known to have stored.
  std::uint64_t stored_by_all() const;

 private:
  std::uint64_t committed() const noexcept;
  bool is_void(const Holding& own) const noexcept {
    return lost_term_ != 0 && own.term <= lost_term_;
  }
  bool advance(std::uint64_t member, std::uint64_t stored);
  bool merge(const Holding& holding);
  OffsetRange committed_after(std::uint64_t term) const noexcept;
  bool admits(const Member& from, std::uint64_t index, std::uint64_t term, bool follows_match);
  void announce();
  void condemn(LossNotes::Verdict verdict, std::string reason);
  Error verdict_error() const;
  void store();

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  LossNotes notes_{};
  std::uint64_t led_term_ = 0;  // in which the holdings were last matched to the members
  std::uint64_t lost_term_ = 0;
  std::uint64_t due_ms_ = 0;
  bool unannounced_ = false;
};

}  // namespace varve::inline v0::raft
