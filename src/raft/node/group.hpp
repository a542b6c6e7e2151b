// Group: the replicator of one log on this node. Hosts' threads ask it, the node's thread does what
// they ask.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "raft/consensus/replica.hpp"
#include "raft/node/election_timer.hpp"
#include "raft/node/replica_events.hpp"
#include "raft/node/shared.hpp"
#include "raft/node/watchers.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

class Group final : public Replicator, public ReplicaHost {
 public:
  Group(std::shared_ptr<Shared> shared, std::string log, Origin origin,
        std::optional<Founding> founding = std::nullopt);
  ~Group() override { stop(); }

  // Before start(). See ReplicaSettings::has_other_voters.
  void expect_other_voters() noexcept { has_other_voters_ = true; }

  // ---- by any thread ----
  Result<void> start(ReplicaLog& log) override;
  void stop() noexcept override;
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override;
  void append_async(const ReplicaEntry& batch, Ack ack,
                    std::function<void(const Result<OffsetRange>&)> done) override;
  Result<Offset> read_barrier(std::chrono::milliseconds timeout) override;
  Replication status() const override;
  Result<void> submit(std::span<const ReplicaEntry> entries, Offset expected_end,
                      std::function<void(const Result<OffsetRange>&)> done) override;
  void submit_barrier(OffsetHandler done) override;
  Result<void> set_write_quorum(std::uint32_t members) override;
  void await_write_quorum(Offset end, OffsetHandler done) override;
  Result<void> watch(ReplicationListener listener) override;
  bool supports_compaction() const noexcept override { return true; }
  bool supports_checkpoints() const noexcept override { return true; }
  bool expects_skipped_records() const noexcept override { return shared_->skips_records; }

  // ---- by the node's thread ----
  void tick();
  void handle(const std::string& address, const Envelope& envelope, Bytes payload);
  // Hastens an election if that node was the leader, and returns whether it was.
  bool peer_gone(const std::string& address);
  // Delivers the offer again that begin_catch_up() refused last.
  void resume_catch_up();
  std::uint64_t window_used() const noexcept { return begun_ ? replica_->tail().bytes() : 0; }
  void introduce(const NodeControl::Listener& listener);  // tells it the current state

  // Administration: see NodeControl. `done` may be called inside the call.
  void ask(const Ask& ask, const std::function<void(Answer)>& done);
  void measure(const Replica::Done<Replication>& done);
  Recollection recall(const std::string& address) const;
  void confirm(const Recollection& other, const Replica::Done<Confirmation>& done);
  void observe_epoch(Epoch epoch);
  Result<void> check_leads() const;
  Result<Member> find_member(const std::string& address) const;  // on the leader
  void add(const Member& member, bool is_new, const Replica::Done<void>& done);
  void set_role(const std::string& address, bool votes, const Replica::Done<void>& done);
  void remove(const std::string& address, const Replica::Done<void>& done);
  void transfer(const std::string& address, const Replica::Done<void>& done);

  // The replica's host.
  std::uint64_t now_ms() override { return steady_ms() + election_timer_.ahead_ms(); }
  std::uint64_t random() override;
  bool send(const Member& to, std::vector<std::byte> message) override;
  void run(std::function<void()> work, std::function<void()> done, bool aside) override;
  void keep(std::function<void()> work, std::function<void()> done) override;
  std::uint64_t term_floor() override;
  bool may_scrub() override;
  std::uint64_t window_bytes(std::uint64_t configured) override;
  bool begin_catch_up() override;
  void end_catch_up() noexcept override;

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

  static Error closed_error() { return {Errc::closed, "the replicated log is not open"}; }
  static Result<void> check_size(const ReplicaEntry& batch);
  Result<std::unique_ptr<Replica>> open_replica(ReplicaLog& log);
  Result<void> attach(std::unique_ptr<Replica>& replica);
  bool post_if_open(auto job);
  void receive(const std::string& address, const Envelope& envelope, Bytes payload);
  bool queue_if_open(Replica::Proposal& proposal);
  void take_proposals();
  void propose(std::vector<Replica::Proposal> proposals);
  std::function<void()> job_of(std::function<void()> work, std::function<void()> done);
  // Has the replica do something.
  void drive(auto&& call) {
    if (!detail::guarded(call)) replica_->lack_memory();
  }
  Replica::Done<void> after_telling(Replica::Done<void> done);
  void adopt_listeners();
  Replication tell_state();
  Result<void> assume_given_id(ReplicaLog& log) const;
  Result<void> found_as_given(Replica& replica) const;
  Result<void> check_origin() const;
  Result<void> check_told() const;
  void find_origin();
  Error not_begun() const;
  void note_living_at(const std::string& address);
  std::optional<MemberRole> committed_role() const;
  void arrive();
  void meet(const std::string& address, const Meet& message);
  bool founds_alone() const;
  void found(const Members& members, bool joins);
  Replication current_status() const;  // by the node's thread, while there is a replica
  void ask_to_join();
  Join join() const;
  void take_in(const Join& who);
  void note_refused(const Member& who, const Error& why, std::uint64_t patience_ms);
  Result<void> check_joins(const Member& member, bool is_new) const;
  void begin();
  void tell_changes(bool thorough = false);
  Member self() const;
  void compare(const Recollection& other, const Replica::Done<Confirmation>& done);

  const std::shared_ptr<Shared> shared_;
  const std::string log_;
  Origin origin_;
  const std::optional<Founding> given_;
  bool has_other_voters_ = false;
  std::atomic<std::uint32_t> write_quorum_{0};

  std::mutex mutex_;
  std::vector<Replica::Proposal> proposals_;        // until the node's thread has looked
  std::vector<ReplicationListener> new_listeners_;  // likewise
  bool open_ = false;

  ReplicaLog* replica_log_ = nullptr;  // from start() until stop()
  std::optional<JobPool::Queue> writes_;
  std::optional<JobPool::Queue> reads_;
  ElectionTimer election_timer_;
  std::optional<std::uint64_t> scrub_turn_;
  bool catch_up_refused_ = false;  // during the current message
  std::optional<Offer> offer_;
  std::unique_ptr<Replica> replica_;
  bool begun_ = false;    // the replica takes part
  bool joining_ = false;  // it must ask to be a member, or to vote
  // Set while the first entry is being written, when nobody else may use the replica: how it fared
  // before.
  std::optional<Replication> founding_;
  std::uint64_t opened_ms_ = 0;
  std::uint64_t looked_ms_ = 0;
  std::uint64_t connected_ms_ = 0;
  std::map<std::string, Meet> met_;  // founders, by their addresses
  std::set<std::string> lives_at_;   // who has the log, while it is new here
  // Who asks to join, and cannot: since when; 0: that was told.
  std::map<std::uint64_t, std::uint64_t> refused_;
  ReplicaEvents events_;
  Watchers watchers_;
  Summary summary_;
};

}  // namespace varve::inline v0::raft
