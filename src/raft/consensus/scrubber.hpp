// Scrubber: rereads the committed log a little at a time. It replaces damaged entries with another
// replica's, and compares intact ranges with the leader's. Compacted records differ between
// replicas, as do checkpoints, so they are only verified. An image of another log repairs damage to
// them, and to a segment as a whole.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "raft/consensus/engine_lifecycle.hpp"
#include "raft/consensus/leader_tracker.hpp"
#include "raft/consensus/log_scan.hpp"
#include "raft/consensus/member_changes.hpp"
#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class Scrubber {
 public:
  Scrubber(const ReplicaContext& context, const RaftEngine& engine, const LeaderTracker& leaders,
           MemberChanges& changes, EngineLifecycle& lifecycle) noexcept
      : context_(context),
        engine_(engine),
        leaders_(leaders),
        changes_(changes),
        lifecycle_(lifecycle) {}

  void tick();
  bool busy() const noexcept { return scrubbing_ || comparing_; }

  // Makes the next step read there, out of turn.
  void check_next(Offset offset) noexcept { suspect_ = offset; }

  // The damage of the entry after position(), until it is repaired.
  const std::optional<Error>& damage() const noexcept { return damage_; }
  const ReplicaPoint& position() const noexcept { return position_; }
  void clear_damage() noexcept { damage_.reset(); }

  // The engine cannot start. The scrubber repairs damage that precedes the restart point and then
  // restarts the engine; CatchUp replaces other damage.
  void on_start_failed(const LogSuffix::Damage& damage);
  void on_started() noexcept { unrepaired_ = 0; }
  bool blocks_start() const noexcept { return asked_before_start_.has_value(); }

  // Writes another replica's copies, at least one, over the damaged entries after position().
  void repair(std::span<const FetchedEntry> intact);
  // Another replica has deleted the damaged entry. Returns true if the scrubber gives up on damage
  // that blocks the start; CatchUp must then take over.
  bool note_deleted(const Forgotten& message);

  // Another replica has compacted the damaged entry.
  void note_compacted(const Member& from);
  // A replica that cannot start has only its saved member list, and all of those may be replaced.
  void note_sender(const Member& from) {
    if (blocks_start()) last_sender_ = from;
  }

  // Damage that only an image can repair.
  const std::optional<Error>& image_damage() const noexcept {
    if (segment_damage_) return segment_damage_;
    return compacted_damage_ ? compacted_damage_ : checkpoint_damage_;
  }
  // Returns the member whose image should replace this log now, if any.
  std::optional<Member> image_source() const;
  void on_image_started() noexcept { asked_before_start_.reset(); }
  // Also for images that the scrubber did not ask for.
  void on_image_finished(bool installed) noexcept;

  void receive(const Member& from, const Compare& message);
  void receive(const Differs& message) noexcept;
  // The offsets of that range, if it is the last one that this replica had compared.
  std::optional<OffsetRange> compared_offsets(const Differs& range) const noexcept;

  // Counts since the replica was opened.
  std::uint64_t repaired() const noexcept { return repaired_; }
  void count_repairs(std::uint64_t entries) noexcept { repaired_ += entries; }
  std::uint64_t differences() const noexcept { return differences_; }
  const Differs& difference() const noexcept { return difference_; }  // the last one

 private:
  void scrub();
  void check_suspect(Offset offset);
  void compare(const ScannedRange& range);
  void yield_leadership();
  void note_scrubbed(const ScannedRange& range);
  void note_verified(const Result<std::optional<Offset>>& next);
  void note_checkpoint(const Result<void>& verified);
  bool needs_image() const noexcept;
  void postpone_image() noexcept;
  void ask_for_damaged();
  void ask_again();
  void note_repair(const Result<void>& result, const ReplicaPoint& after);
  void skip(const ReplicaPoint& after);
  // The damage is repaired and the engine is about to restart.
  bool is_starting() const noexcept { return !engine_.running() && !asked_before_start_; }

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  const LeaderTracker& leaders_;
  MemberChanges& changes_;
  EngineLifecycle& lifecycle_;

  ReplicaPoint position_{};
  std::uint64_t next_at_ms_ = 0;
  std::optional<Error> damage_{};
  std::optional<int> asked_before_start_{};     // requests for an entry that blocks the start
  std::optional<ReplicaPoint> others_begin_{};  // the earliest start of another log after it
  int unrepaired_ = 0;                          // failed repairs in a row before a start
  bool scrubbing_ = false;
  bool comparing_ = false;
  // An entry in an unreadable segment, and how far after it the search for the next segment is.
  std::uint64_t unreadable_ = 0;
  std::uint64_t skipped_ = 0;
  std::optional<Error> segment_damage_{};  // until a pass meets no entry that it cannot repair
  bool pass_is_clean_ = true;
  bool suspect_went_last_ = false;
  std::optional<Offset> suspect_{};
  ScannedRange compared_{};
  std::uint64_t yields_ = 0;  // attempts to transfer leadership since the last repair
  std::uint64_t next_yield_ms_ = 0;

  Offset compacted_position_{};
  std::optional<Error> compacted_damage_{};  // there
  std::optional<Error> checkpoint_damage_{};
  bool checkpoint_replaced_ = false;  // perhaps, by an image since that damage was found
  std::optional<Member> last_sender_{};
  // A member that has compacted the damaged entry, and the requests for it since the first did.
  std::optional<Member> compacted_by_{};
  int asked_since_compacted_ = 0;
  std::uint64_t image_attempts_ = 0;  // that have failed in a row
  std::uint64_t next_image_ms_ = 0;
  std::uint64_t repaired_ = 0;
  std::uint64_t differences_ = 0;
  Differs difference_{};
};

}  // namespace varve::inline v0::raft
