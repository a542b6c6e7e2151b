// StepEngine: the engine for libraft 0.22, on raft_step. That interface is a pure state machine
// which knows only the terms of entries, so the window of entries is kept here.
//
// Besides libraft's functions it uses only the member lists in struct raft, which have no getter.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "raft/consensus/libraft/guarded_engine.hpp"

namespace varve::inline v0::raft {

// `batch` must not be null. libraft never writes to the entry's bytes.
inline struct raft_entry entry_of(const WireEntry& entry, void* batch) noexcept {
  return {entry.term,
          static_cast<enum raft_entry_type>(entry.type),
          {const_cast<std::byte*>(entry.data.data()), entry.data.size()},
          batch};
}

class StepEngine final : public GuardedEngine {
 public:
  using GuardedEngine::GuardedEngine;

  Result<void> start(std::vector<OwnedEntry> entries) override;
  void stop(const std::function<void()>& drain) override;
  void on_state_durable() override;
  void acknowledge(const Member& leader, std::uint64_t term, std::uint64_t index) override;
  void advance() override;

  void begin_leading() override;
  void append(std::vector<EntryBuffer> batches) override;
  void append_barrier() override;
  Result<void> change_members(const Change& change, Done<void> done) override;
  Result<void> transfer(std::uint64_t id, std::function<void()> done) override;
  void resize_window() override;

  bool transferring() const noexcept override { return transfer_.has_value(); }
  bool changing_members() const noexcept override { return change_.has_value(); }
  std::uint64_t commit_index() const noexcept override { return raft_commit_index(&raft_); }
  std::uint64_t applied() const noexcept override { return applied_; }
  std::uint64_t stored() const noexcept override { return running_ ? stored_ : 0; }

 private:
  struct PendingWrite {
    std::uint64_t last_index = 0;         // lowered by later truncations
    std::vector<OwnedEntry> truncated{};  // entries that this or an earlier write still reads
  };
  struct PendingChange {
    std::vector<std::byte> members{};  // encoded
    std::uint64_t term = 0;
    std::uint64_t promoted = 0;  // the member that must catch up first
    std::uint64_t index = 0;     // of its entry; 0: not appended yet
    Done<void> done{};
  };
  struct PendingTransfer {
    std::uint64_t target = 0;
    std::uint64_t term = 0;
    std::uint64_t deadline_ms = 0;
    bool begun = false;  // libraft knows of it
    std::function<void()> done{};
  };
  // What a leader infers about libraft's progress for one member.
  struct Follower {
    std::optional<std::uint64_t> replied_ms{};
    bool pipelining = false;
    std::optional<std::uint64_t> sent_until{};  // since its match index last rose
  };

  void run_timers() override;
  void deliver(const Member& from, const AppendEntries& message, bool follows) override;
  void deliver(const Member& from, const AppendResult& message) override;
  void deliver(const Member& from, const RequestVote& message) override;
  void deliver(const Member& from, const VoteResult& message) override;
  void deliver(const Member& from, const TimeoutNow& message) override;
  void complete_appends(std::size_t count) override;
  void set_window(unsigned threshold, unsigned trailing) override;
  std::uint64_t match_index(unsigned place) const noexcept override {
    return match_of(raft_.configuration.servers[place].id);
  }

  // step_engine.cpp
  std::uint64_t now();
  int step(struct raft_event event, std::vector<OwnedEntry> entries = {});
  void check(int status);
  void store_update(const struct raft_update& update, std::vector<OwnedEntry> entries);
  void drop_suffix(std::uint64_t index);
  bool is_sole_voter() const noexcept;
  void begin_own_term();
  std::uint64_t match_of(std::uint64_t id) const noexcept;
  int submit(std::vector<OwnedEntry> entries);
  int submit_change(PendingChange& change);
  void commit_members(std::uint64_t index);
  void advance_change();
  void finish_change(int status);
  void advance_transfer();
  void take_snapshot();

  // step_messages.cpp
  int pass(const Member& from, struct raft_message message, std::vector<OwnedEntry> entries = {});
  bool pass_entries(const Member& from, const AppendEntries& head,
                    std::span<const WireEntry> entries);
  void pass_result(const Member& from, const AppendResult& message);
  void repeat_contacts();
  void send(const struct raft_message& message);
  void send_entries_of(const Member& to, const struct raft_append_entries& message);
  void send_snapshot(const Member& to);

  std::deque<OwnedEntry> window_;    // the entries after Tail::first_index()
  std::deque<PendingWrite> writes_;  // one for each pending WriteQueue::append
  std::uint64_t stored_ = 0;
  std::uint64_t applied_ = 0;
  std::uint64_t snapshot_index_ = 0;
  std::uint64_t committed_members_index_ = 0;  // the last one reported to libraft
  unsigned threshold_ = 0;
  unsigned trailing_ = 0;
  std::uint64_t now_ms_ = 0;   // libraft's time at the last event
  std::uint64_t skew_ms_ = 0;  // libraft's time minus clock_ms(), modulo 2^64
  std::map<std::uint64_t, Follower> followers_;
  std::optional<PendingChange> change_;
  std::optional<PendingTransfer> transfer_;
};

}  // namespace varve::inline v0::raft
