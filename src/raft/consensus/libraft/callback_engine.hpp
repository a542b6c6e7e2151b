// CallbackEngine: the engine for libraft 0.15, which calls back through raft_io and raft_fsm. That
// version loses acknowledged entries without the guard rules, and several of them read and write
// its internal fields.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "raft/consensus/libraft/guarded_engine.hpp"

namespace varve::inline v0::raft {

class CallbackEngine final : public GuardedEngine {
 public:
  explicit CallbackEngine(const ReplicaContext& context);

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

  bool transferring() const noexcept override { return running_ && raft_.transfer != nullptr; }
  bool changing_members() const noexcept override {
    return leads() && raft_.leader_state.change != nullptr;
  }
  std::uint64_t commit_index() const noexcept override { return raft_.commit_index; }
  std::uint64_t applied() const noexcept override { return raft_last_applied(&raft_); }
  std::uint64_t stored() const noexcept override { return running_ ? raft_.last_stored : 0; }

 private:
  void run_timers() override { tick_(&io_); }
  void deliver(const Member& from, const AppendEntries& message, bool follows) override;
  void deliver(const Member& from, const AppendResult& message) override;
  void deliver(const Member& from, const RequestVote& message) override;
  void deliver(const Member& from, const VoteResult& message) override;
  void deliver(const Member& from, const TimeoutNow& message) override;
  void complete_appends(std::size_t count) override;
  void set_window(unsigned threshold, unsigned trailing) override;
  std::uint64_t match_index(unsigned place) const noexcept override {
    return raft_.leader_state.progress[place].match_index;
  }

  void pass(const Member& from, struct raft_message message);
  void note_matching(std::uint64_t term, std::uint64_t index) noexcept;
  std::uint64_t majority_with(std::uint64_t id, std::uint64_t index) const;

  // What libraft calls: callback_io.cpp.
  static CallbackEngine& of(struct raft_io* io) noexcept;
  void connect_io() noexcept;
  void connect_storage() noexcept;
  void connect_fsm() noexcept;
  int load(struct raft_snapshot** snapshot, struct raft_entry** entries, std::size_t* count);
  void store_entries(struct raft_io_append* request, std::span<const struct raft_entry> entries);
  int truncate_entries(raft_index index);
  int take_snapshot(struct raft_buffer* buffers[], unsigned* count) noexcept;
  struct raft_snapshot* make_snapshot() const noexcept;
  void put_snapshot(struct raft_io_snapshot_put* request, const struct raft_snapshot& snapshot,
                    raft_io_snapshot_put_cb done);
  bool send(const struct raft_message& message);
  bool send_entries_of(const Member& to, const struct raft_append_entries& message);

  struct raft_io io_ {};
  struct raft_fsm fsm_ {};
  raft_io_tick_cb tick_ = nullptr;
  raft_io_recv_cb receive_ = nullptr;
  raft_io_close_cb closed_ = nullptr;
  std::vector<OwnedEntry> loaded_;              // during start()
  std::deque<struct raft_io_append*> appends_;  // one for each pending WriteQueue::append
  std::uint64_t matching_ = 0;  // the last entry known to match the leader of matching_term_
  std::uint64_t matching_term_ = 0;
  struct raft_transfer transfer_ {};
  std::function<void()> transfer_done_;
};

}  // namespace varve::inline v0::raft
