// StateStore: a replica's persistent state, and when it is written.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "raft/consensus/completions.hpp"
#include "raft/consensus/membership.hpp"
#include "raft/consensus/replica_host.hpp"
#include "raft/consensus/state_keeper.hpp"
#include "raft/consensus/tail.hpp"

namespace varve::inline v0::raft {

// A change through -> or * is written only after changed() or promised().
class StateStore {
 public:
  // `on_durable` is called after each write that leaves no promise unwritten.
  StateStore(ReplicaHost& host, ReplicaLog& log, const ReplicaSettings& settings,
             ReplicaControl& control, std::function<void()> on_durable)
      : host_(host),
        log_(log),
        settings_(settings),
        control_(control),
        on_durable_(std::move(on_durable)) {}

  PersistentState* operator->() noexcept { return &state_; }
  const PersistentState* operator->() const noexcept { return &state_; }
  PersistentState& operator*() noexcept { return state_; }
  const PersistentState& operator*() const noexcept { return state_; }

  // The change may be written later.
  void changed() noexcept { keeper_.changed(); }
  // No message may be sent until the change is durable.
  void promised() noexcept { keeper_.promised(); }
  bool keeps_promises() const noexcept { return keeper_.keeps_promises(); }
  bool is_durable() const noexcept { return keeper_.is_durable(); }
  void enter_term(std::uint64_t term) noexcept;
  void vote_for(std::uint64_t id) noexcept;
  // Takes a committed table. A restart reads the later tables again, but must protect a new name's
  // records before that, so a change of names is written at once.
  void adopt_readers(const ReaderTable& table);

  // Starts a write if the state has changed.
  void flush();
  // Writes the state before any later job runs and before any later message is sent.
  void flush_first();
  // Retries a write that found the disk full.
  void tick();
  // Called by a job: returns why an earlier write failed. The job must then store nothing.
  Result<void> check() const { return keeper_.check(); }

  // The durable commit position. A restart reads the entries after it.
  const ReplicaPoint& restart_point() const noexcept { return restart_point_; }
  void reset_restart_point() noexcept;
  // Moves the state's commit position to entry `index` of `tail`, without writing it.
  void set_committed(const Tail& tail, std::uint64_t index, Configuration configuration);
  // The same for the last committed entry.
  void set_committed(const Tail& tail, const Membership& membership);
  // Whether a restart would read too much. `bytes`: stored since the restart point.
  bool restart_point_is_due(std::uint64_t bytes) const noexcept;
  // Writes the position given to set_committed() if restart_point_is_due().
  void persist_if_large(const Tail& tail);
  // Writes the last committed position every ReplicaSettings::restart_point_every_ms, so that
  // retention also proceeds in an idle log. `stored`: the last entry on the local disk.
  void persist_if_old(const Tail& tail, const Membership& membership, std::uint64_t stored);
  // Keeps the entries after `point` from retention and compaction, besides those after the
  // restart point. Entries that were already released stay so.
  void hold_entries(const std::optional<ReplicaPoint>& point) noexcept;

 private:
  void note_written(const StateKeeper::Written& written);
  void release_entries() noexcept;

  ReplicaHost& host_;
  ReplicaLog& log_;
  const ReplicaSettings& settings_;
  ReplicaControl& control_;
  std::function<void()> on_durable_;
  PersistentState state_{};
  StateKeeper keeper_{log_};
  ReplicaPoint restart_point_{};
  ReplicaPoint durable_{};  // the last position written; a restart of the engine does not move it
  std::optional<ReplicaPoint> held_{};
  std::uint64_t restart_point_bytes_ = 0;  // Tail::Entry::total_bytes there
  std::uint64_t restart_point_ms_ = 0;
  std::uint64_t retry_at_ms_ = 0;  // 0: the disk was not full
};

}  // namespace varve::inline v0::raft
