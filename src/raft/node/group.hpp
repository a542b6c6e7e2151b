// Group: the replicator of one log on this node. Hosts' threads ask it, the node's thread does what
// they ask.
#pragma once

#include <mutex>
#include <optional>
#include <vector>

#include "raft/node/election_timer.hpp"
#include "raft/node/group_members.hpp"
#include "raft/node/group_submit.hpp"
#include "raft/node/group_throttle.hpp"
#include "raft/node/replica_events.hpp"
#include "raft/node/watchers.hpp"

namespace varve::inline v0::raft {

class Group final : public Replicator, public ReplicaHost {
 public:
  Group(std::shared_ptr<Shared> shared, std::string log, Origin origin,
        std::optional<Founding> founding = std::nullopt);
  ~Group() override { stop(); }

  // Before start(). See ReplicaSettings::has_other_voters.
  void expect_other_voters() noexcept { has_other_voters_ = true; }
  // Before start().
  void set_hooks(ReplicaHooks hooks) { hooks_ = std::move(hooks); }
  void set_cache_owner(std::shared_ptr<CacheOwner> owner) { cache_owner_ = std::move(owner); }

  // ---- by any thread ----
  Result<void> start(ReplicaLog& log) override;
  void stop() noexcept override;
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override {
    return submissions_.append(batch, ack);
  }
  void append_async(const ReplicaEntry& batch, Ack ack, GroupSubmissions::Appended done) override {
    submissions_.append_async(batch, ack, std::move(done));
  }
  void append_if(const ReplicaEntry& batch, const AppendOptions& options,
                 const GroupSubmissions::Appended& done) override {
    submissions_.append_async(batch, options.ack.value_or(Ack::quorum), done,
                              {options.expected_end, options.expected_epoch});
  }
  Result<void> submit(std::span<const ReplicaEntry> entries, Offset expected_end,
                      GroupSubmissions::Appended done) override {
    return submissions_.submit(entries, expected_end, std::move(done));
  }
  Result<Offset> read_barrier(std::chrono::milliseconds timeout) override {
    return submissions_.read_barrier(timeout);
  }
  void submit_barrier(OffsetHandler done) override { submissions_.submit_barrier(std::move(done)); }
  void await_write_quorum(Offset end, OffsetHandler done) override {
    submissions_.await_write_quorum(end, std::move(done));
  }
  GroupSubmissions& submissions() noexcept { return submissions_; }
  Result<void> set_write_quorum(std::uint32_t members) override;
  Replication status() const override;
  Result<void> watch(ReplicationListener listener) override;
  Result<OpenedReader> open_reader(std::string_view name, Offset start, bool is_exact) override {
    return submissions_.open_reader(name, start, is_exact);
  }
  Result<void> commit_reader(std::string_view name, Offset offset) override {
    return submissions_.commit_reader(name, offset);
  }
  void close_reader(std::string_view name) noexcept override { submissions_.close_reader(name); }
  Result<void> remove_reader(std::string_view name) override {
    return submissions_.remove_reader(name);
  }
  bool supports_compaction() const noexcept override { return true; }
  bool supports_checkpoints() const noexcept override { return true; }
  bool expects_skipped_records() const noexcept override { return core_.shared->skips_records; }

  // ---- by the node's thread ----
  // Both return whether the group sleeps. The second is enough from then until it wakes.
  bool tick();
  bool tick_asleep();
  void on_reminder() noexcept {
    if (origin_.begun()) core_.drive([this] { core_.replica->on_reminder(); });
  }
  const std::string& log() const noexcept { return core_.log; }
  void handle(const std::string& address, const Envelope& envelope, Bytes payload);
  // Hastens an election if that node was the leader, and returns whether it was.
  bool peer_gone(const std::string& address);
  // Delivers the offer again that begin_catch_up() refused last.
  void resume_catch_up();
  bool is_throttled() const { return origin_.begun() && throttle_.is_receiver(); }
  std::uint64_t window_used() const noexcept {
    return origin_.begun() ? core_.replica->tail().bytes() : 0;
  }
  void introduce(const NodeControl::Listener& listener);  // tells it the current state
  GroupMembers& members() noexcept { return members_; }

  // The replica's host.
  std::uint64_t now_ms() override { return steady_ms() + election_timer_.ahead_ms(); }
  std::uint64_t random() override { return random_bits(); }
  bool send(const Member& to, std::vector<std::byte> message) override;
  void run(std::function<void()> work, std::function<void()> done, bool aside) override;
  void keep(std::function<void()> work, std::function<void()> done) override;
  void store(const std::shared_ptr<StoreJob>& job) override;
  bool omits_notices() noexcept override {
    return hooks_.followers_can_wait && core_.shared->budgets.is_busy();
  }
  void remind_soon() override { core_.shared->remind_soon(core_.log); }
  NodeLinks* links() noexcept override { return &core_.shared->links; }
  void on_wake() noexcept override { core_.shared->ticks.wake(this, tick_place_); }
  std::uint64_t term_floor() override;
  bool floors_first_term() override { return !core_.shared->has_group_ids; }
  void before_overwrite(const ReplicaLog& log, std::uint64_t index) override;
  Result<void> before_reset(Offset committed, Offset end) override {
    return hooks_.before_reset ? hooks_.before_reset(committed, end) : Result<void>();
  }
  void on_old_copy() override {
    if (hooks_.on_old_copy) hooks_.on_old_copy();
  }
  CacheOwner* cache_owner() noexcept override { return cache_owner_.get(); }
  bool may_scrub() override;
  std::uint64_t window_bytes(std::uint64_t configured) override;
  bool begin_catch_up() override;
  void end_catch_up() noexcept override;
  bool may_resend(const Member& to, std::size_t size) override {
    return throttle_.may_resend(to, size);
  }
  bool has_room_for(const Member& to, bool is_live) override {
    return core_.shared->mesh.admits(core_.current(to.address),
                                     is_live ? Traffic::live : Traffic::resend);
  }
  bool may_buffer() override { return core_.shared->budgets.may_buffer(); }
  bool is_saturated(const std::string& address) override {
    return core_.shared->mesh.is_saturated(core_.current(address));
  }
  std::uint64_t vote_delay_ms() override { return core_.shared->vote_delay.ms(steady_ms()); }

 private:
  // What can be compared after every message.
  struct Summary {
    std::uint64_t term = 0;
    std::uint64_t leader = 0;
    bool failed = false;
    friend bool operator==(const Summary&, const Summary&) = default;
  };

  // A leader's message that would have started a catch-up.
  struct Offer {
    std::string address{};
    Envelope envelope{};
    std::vector<std::byte> payload{};
  };

  Result<void> attach(std::unique_ptr<Replica>& replica);
  void receive(const std::string& address, const Envelope& envelope, Bytes payload);
  std::function<void()> job_of(std::function<void()> work, std::function<void()> done);
  void finish_job(bool worked, const std::function<void()>& done);
  void finish_store(bool worked);
  void connect_members(std::uint64_t now, std::uint64_t every_ms);
  void adopt_listeners();
  Replication tell_state();
  void tell_changes(bool thorough = false);

  GroupCore core_;
  GroupOrigin origin_;
  GroupMembers members_{core_, origin_};
  GroupSubmissions submissions_{core_, origin_};
  GroupThrottle throttle_{core_};
  bool has_other_voters_ = false;
  ReplicaHooks hooks_;
  std::shared_ptr<CacheOwner> cache_owner_;

  std::mutex mutex_;
  std::vector<ReplicationListener> new_listeners_;  // until the node's thread has looked

  std::optional<JobPool::Queue> writes_;
  std::optional<JobPool::Queue> reads_;
  std::vector<std::shared_ptr<StoreJob>> stores_;  // in `writes_` or the inbox, oldest first
  std::uint64_t written_interval_ = 0;             // see Budgets::count_writer
  bool appended_ = false;             // between the two jobs of store(), which alone use it
  std::uint64_t stored_term_ = 0;     // of the last store()
  std::uint64_t unstored_bytes_ = 0;  // as Budgets has counted them
  std::size_t tick_place_ = 0;
  std::uint64_t opened_term_ = 0;
  Timestamp last_append_{};  // when the replica was opened
  ElectionTimer election_timer_;
  std::optional<std::uint64_t> scrub_turn_;
  bool catch_up_refused_ = false;  // during the current message
  std::optional<Offer> offer_;
  std::uint64_t connected_ms_ = 0;
  ReplicaEvents events_;
  Watchers watchers_;
  Summary summary_;
};

}  // namespace varve::inline v0::raft
