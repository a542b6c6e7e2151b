// GuardedEngine: what the engines for all versions of libraft share. It checks and corrects the
// messages that libraft receives and sends, and limits the window.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "raft/consensus/election_backoff.hpp"
#include "raft/consensus/libraft/api.hpp"
#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class GuardedEngine : public RaftEngine {
 public:
  explicit GuardedEngine(const ReplicaContext& context) noexcept
      : context_(context), tail_(context.tail), rules_(guard_rules() & ~context.settings.without) {}

  bool running() const noexcept final { return running_; }
  void prefetch_state() const noexcept final;

  void tick() final;
  bool receive(const Member& from, AppendEntries& message) final;
  void receive(const Member& from, const AppendResult& message) final { deliver(from, message); }
  void receive(const Member& from, const RequestVote& message) final;
  void receive(const Member& from, const VoteResult& message) final;
  void receive(const Member& from, const TimeoutNow& message) final;
  void on_synced(std::size_t appends) final;

  void pause_clock() noexcept final { paused_at_ms_ = clock_ms(); }
  void resume_clock(std::uint64_t elapsed_ms) noexcept final;

  bool may_change_members() const noexcept final;
  void resize_window() override;
  void note_replicated(std::uint64_t index) noexcept final { replicated_ = index; }
  void release_window() final;

  EngineRole role() const noexcept final;
  bool leads() const noexcept final;
  std::uint64_t term() const noexcept final;
  Member leader() const final;
  std::uint64_t leader_id() const noexcept final;
  std::uint64_t first_of_term() const noexcept final { return first_of_term_; }
  Members members() const final;
  std::vector<Peer> peers() const final;
  std::optional<Peer> find(std::uint64_t id) const noexcept final;
  std::vector<std::uint64_t> stored_by_peers() const final;
  std::size_t voters() const noexcept final;

 protected:
  // ---- implemented for each version ----

  virtual void run_timers() = 0;
  // `follows`: the log has the entry before the message's entries, which are all new.
  virtual void deliver(const Member& from, const AppendEntries& message, bool follows) = 0;
  virtual void deliver(const Member& from, const AppendResult& message) = 0;
  virtual void deliver(const Member& from, const RequestVote& message) = 0;
  virtual void deliver(const Member& from, const VoteResult& message) = 0;
  virtual void deliver(const Member& from, const TimeoutNow& message) = 0;
  virtual void complete_appends(std::size_t count) = 0;
  // At a commit `threshold` entries after the last snapshot, libraft takes another one and releases
  // all but `trailing` entries before it.
  virtual void set_window(unsigned threshold, unsigned trailing) = 0;
  // Requires the role of leader. `place`: in libraft's configuration.
  virtual std::uint64_t match_index(unsigned place) const noexcept = 0;

  // ---- for the implementations ----

  bool has(Rule rule) const noexcept { return rules_[static_cast<std::size_t>(rule)]; }
  std::uint64_t self() const noexcept { return context_.state->id; }
  // The time for libraft: the host's, without the pauses.
  std::uint64_t clock_ms() const noexcept {
    return paused_at_ms_ ? *paused_at_ms_ : context_.host.now_ms() - behind_ms_;
  }
  // Applies the settings to a newly initialized `raft_`.
  void configure();
  // Call it before libraft is given the term.
  void raise_term_if_alone();
  void mark_stopped() noexcept;
  void fail_stopped(const char* reason);
  void store(std::span<const WireEntry> entries);
  // Deletes the entries from `index` on. Returns whether a member list was among them.
  bool truncate(std::uint64_t index);
  // A snapshot is only a position in the log and the members there; no data is copied.
  void note_snapshot(std::uint64_t index, Configuration configuration);
  // Each send returns false if the message was not sent. A `probe` carries few entries.
  bool send_entries(const Member& to, const AppendEntries& head, std::span<const WireEntry> entries,
                    bool probe);
  bool send_result(const Member& to, AppendResult result);
  bool send_vote(const Member& to, VoteResult result);

  // VoteResult::pre_vote on the wire, as in libraft 0.15. 0 means unknown.
  static constexpr std::uint8_t is_pre_vote = 1;
  static constexpr std::uint8_t is_real_vote = 2;

  const ReplicaContext& context_;
  Tail& tail_;
  mutable struct ::raft raft_ {};  // some of libraft's getters take no const pointer
  bool running_ = false;
  std::uint64_t first_of_term_ = 0;

 private:
  struct Probe {
    std::uint64_t term = 0;
    std::uint64_t prev_index = 0;
    std::uint64_t sent_ms = 0;
  };

  bool is_delayed(const Member& member) const;
  void count_delayed_followers();
  bool may_send_large(const Member& to, const AppendEntries& part, bool probe);
  std::uint64_t pending_floor() const;
  bool drop_known(AppendEntries& message) const;
  void keep_unreplicated();
  std::uint64_t stored_at(unsigned place) const noexcept;
  Peer peer_at(unsigned place) const noexcept;
  struct raft_server* find_server(std::uint64_t id) const noexcept;

  const Rules rules_;
  std::uint64_t replicated_ = 0;
  bool releases_replicated_ = false;  // at the next commit
  ElectionBackoff backoff_{};
  std::map<std::uint64_t, Probe> probes_;  // the last large one for each member
  std::optional<std::uint64_t> paused_at_ms_{};
  std::uint64_t behind_ms_ = 0;                       // modulo 2^64
  bool knew_leader_ = false;                          // since the replica was opened
  std::map<std::uint64_t, std::uint64_t> pre_votes_;  // when each member last granted one
  std::optional<std::pair<Member, TimeoutNow>> asked_to_lead_{};  // once all entries are stored
};

}  // namespace varve::inline v0::raft
