// Replica: one member of the group that replicates a log. The varve log is the Raft log, so each
// entry is written once. A ReplicaHost supplies threads, clock, network and randomness, so the same
// code runs in a process and in the simulator.
//
// Replica owns the parts in this folder and dispatches events to them. docs/internals/raft.md
// describes them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "raft/consensus/cache_watch.hpp"
#include "raft/consensus/catch_up.hpp"
#include "raft/consensus/commit_notices.hpp"
#include "raft/consensus/fetch_server.hpp"
#include "raft/consensus/forward_server.hpp"
#include "raft/consensus/forwarder.hpp"
#include "raft/consensus/image_server.hpp"
#include "raft/consensus/key_watch.hpp"
#include "raft/consensus/loss_watch.hpp"
#include "raft/consensus/note_finder.hpp"
#include "raft/consensus/proposal_queue.hpp"
#include "raft/consensus/quiescence.hpp"
#include "raft/consensus/raft_engine.hpp"
#include "raft/consensus/read_barriers.hpp"
#include "raft/consensus/reader_requests.hpp"
#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

// One thread calls all members. It also runs the `done` callbacks, possibly before the call that
// received them returns.
class Replica final : private ReplicaControl,
                      private EngineLifecycle,
                      private WriteQueue::Listener {
 public:
  template <class T>
  using Done = raft::Done<T>;
  using Proposal = raft::Proposal;

  Replica(ReplicaHost& host, ReplicaLog& log, ReplicaSettings settings);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;
  ~Replica();  // no job given to ReplicaHost::run may run afterwards

  // Reads the state and the end of the log. Blocks, so call it before the replica moves to its
  // thread. The replica takes part once it has members, from bootstrap() or from a leader.
  // A replica without a state takes `given_id` unless it is 0. bootstrap() must then follow, and
  // stores it.
  Result<void> open(std::uint64_t given_id = 0);

  std::uint64_t id() const noexcept { return state_->id; }
  std::uint64_t group() const noexcept { return state_->group; }  // 0: none yet
  // Whether it belongs to no group yet. Does not ask the log, which may be writing.
  bool is_new() const noexcept {
    return state_->index == 0 && !had_entries_ && !writes_.has_appended();
  }
  bool has_arrived() const noexcept { return state_->arrived; }
  void arrive();  // persists that this replica has reached its intended role

  // Writes the first entry of a new log. Every initial member must pass the same list.
  // `is_invited`: it never asks to join, so its arrival is stored only with the next change.
  Result<void> bootstrap(const Members& members, bool is_invited = false);

  Result<void> start();

  void prefetch_state() const noexcept;  // before an event; see prefetch()
  void tick();         // every heartbeat_ms; about once a second is enough while asleep()
  void on_reminder();  // see ReplicaHost::remind_soon
  // Also wakes the other members. Call it before the replica stops getting ticks and messages.
  void wake() noexcept { quiescence_.wake(); }
  // `group`: the sender's.
  void receive(std::uint64_t from, const std::string& address, std::uint64_t group, Bytes message);
  // A copy from or to that member waits for a rate limit. Restarts its timeouts.
  void note_throttled(std::uint64_t member);

  // ---- requests ----

  // Appends the batches in order. If any expectation is not met, all fail and none is appended:
  // with EAGAIN for expected_end, with Errc::not_leader for expected_epoch. A change of leader can
  // keep a prefix of them; a batch that may have been kept fails with Errc::indeterminate.
  void append(std::vector<Proposal> proposals);
  // Ack::quorum then also waits until `members` replicas, standbys included, have stored the entry.
  // After ReplicaSettings::write_quorum_timeout_ms it fails with Errc::indeterminate. Not persisted.
  void set_write_quorum(unsigned members);
  // Completes when the records below `end` are committed and on the write quorum. Errors:
  // Errc::not_leader, Errc::indeterminate, Errc::invalid_argument if the log ends earlier.
  void await_write_quorum(Offset end, Done<void> done);
  void read_barrier(Done<Offset> done);
  // Whether a request that ended with `error` only lacked a leader, which may still be elected.
  bool expects_leader(const Error& error) const;
  void find_note(Done<Note> done) { notes_.find(std::move(done)); }
  // Named readers: see Replicator::open_reader. Only the opens have a meaningful result.
  void open_reader(const std::string& name, Offset start, Done<Offset> done);
  void open_reader_at_start(const std::string& name, Done<OpenedReader> done);
  void commit_reader(const std::string& name, Offset offset, Done<Offset> done);
  void remove_reader(const std::string& name, Done<Offset> done);
  void close_reader(const std::string& name) { reader_requests_.close(name); }
  const ReaderTable& readers() const noexcept { return state_->readers.table; }  // committed
  std::vector<ReplicaPosition> positions() const { return reader_keeper_.positions(); }
  // Adds the member if needed and gives it its role, once it has caught up.
  void add(const Member& member, Done<void> done);
  void remove(std::uint64_t id, Done<void> done);
  // `id` 0: to the best successor.
  void hand_over(std::uint64_t id, Done<void> done) { changes_.transfer(id, std::move(done)); }

  // Some replica has had that term. A leader of an earlier one steps down.
  void observe_term(std::uint64_t later);

  void fail(Error error) override;
  void lack_memory() noexcept override;  // also after an operation that was left half done

  // ---- state ----

  // Whether nothing is left to do that needs ticks, except scrubbing and noticing failures: every
  // entry is committed and below the restart point, and no request or job is pending. A leader also
  // requires that all members have every entry.
  bool idle() const;
  // Whether it neither sends nor expects heartbeats. ReplicaHost::on_wake reports the end.
  bool asleep() const noexcept { return quiescence_.asleep(); }
  bool votes(std::uint64_t member) const noexcept;
  // Whether that member is a non-voter that still lacks even the first entries.
  bool has_nothing(std::uint64_t id) const noexcept;

  Replication status() const;
  Members members() const { return engine_->members(); }
  // The last committed member list; empty if it is not known here.
  Members committed_members() const { return membership_.committed_members(applied()); }
  Member known_leader() const { return leaders_.leader(); }  // without an address: none is known
  std::uint64_t leader_id() const { return leaders_.leader_id(); }
  std::string leader() const { return known_leader().address; }
  bool is_founding() const noexcept {
    return !membership_.empty() && membership_.latest().index == 1;
  }
  bool leads() const noexcept { return engine_->leads(); }
  bool installing() const noexcept { return catch_up_.active(); }
  const std::optional<Error>& failure() const noexcept { return failure_; }
  // Damage in the log, until it is repaired from another replica.
  const std::optional<Error>& damage() const noexcept {
    return scrubber_.damage() ? scrubber_.damage() : scrubber_.image_damage();
  }
  // Why an image of another replica's log did not fit on the disk, until one does.
  const std::optional<Error>& image_error() const noexcept { return catch_up_.image_error(); }
  Result<void> key_status() const { return log_.key_status(); }
  const KeyWatch::Mismatches& key_mismatches() const noexcept { return keys_.mismatches(); }
  // The address of the last replica of another group that sent a message; empty: none.
  const std::string& stranger() const noexcept { return stranger_; }
  // The leader that reports that this replica was removed; empty: none.
  const std::string& removed_by() const noexcept { return leaders_.removed_by(); }
  // Counts since the replica was opened: repaired entries, and ranges that differ from the leader's.
  std::uint64_t repaired() const noexcept { return scrubber_.repaired(); }
  std::uint64_t differences() const noexcept { return scrubber_.differences(); }
  const Differs& difference() const noexcept { return scrubber_.difference(); }  // the last one

  // The last committed entry that a member is known to have stored; null: none.
  const Holding* holding(std::uint64_t member) const noexcept { return losses_.find(member); }
  // What the node at `address` remembers of this replica, which fails if it lacks that entry.
  void remind(const std::string& address, const Holding& claim);

  const Tail& tail() const noexcept { return tail_; }
  // A restart reads the entries after it.
  const ReplicaPoint& restart_point() const noexcept { return state_.restart_point(); }
  std::uint64_t applied() const noexcept { return tail_.committed(); }
  std::uint64_t term() const noexcept { return engine_->term(); }
  std::uint64_t stored() const noexcept { return engine_->stored(); }  // as the engine believes
  // For ReplicaHost::may_buffer. A full replica takes no more, and must not keep the other logs from
  // receiving the entry that frees its space.
  std::uint64_t buffered_bytes() const noexcept {
    return leads() || failure_ || writes_.disk_is_full() ? 0 : writes_.unstored_bytes();
  }

 private:
  struct End {
    std::uint64_t ms = 0;
    std::uint64_t index = ~std::uint64_t{0};
  };

  bool failed() const noexcept override { return failure_.has_value(); }
  void settle() override;
  void stop_engine() override;
  void restart_engine(std::function<void(const Member& source)> then) override;
  void on_written(std::uint64_t last_index) override;
  void on_synced(std::uint64_t last_index, std::size_t appends) override;
  void on_disk_full() override { yield_leadership(); }
  void on_state_durable();

  Members latest_members() const;  // while it opens
  Result<void> check_voters() const;
  Result<void> check_address();
  bool active() const noexcept { return engine_->running() && !failure_; }
  bool quiet() const;
  void settle_all();
  void advance_readers();
  void was_elected();
  void was_deposed(const char* why);
  void note_applied();
  void submit_proposals();
  void release_waiters();
  void yield_leadership();
  void release_window_if_idle();
  std::optional<Error> refusal() const;
  bool refuses_member_change(const Done<void>& done);
  bool has_faster_voter() const;
  bool commits_stalled() const;
  bool responds(std::uint64_t member) const;
  void add_barrier(Done<Offset> done);
  void ask_to_confirm();

  // replica_messages.cpp
  bool belongs_to(std::uint64_t group, const std::string& address);
  bool is_possible(const Message& message) const noexcept;
  void handle(const Member& from, AppendEntries& message);
  void handle(const Member& from, const AppendResult& message);
  void handle(const Member& from, const RequestVote& message);
  void handle(const Member& from, const VoteResult& message);
  void handle(const Member& from, const TimeoutNow& message);
  void handle(const Member& from, const Confirm& message);
  void handle(const Member& from, const Confirmed& message);
  void handle(const Member& from, const Removed& message);
  void handle(const Member& from, const InstallSnapshot& message);
  void handle(const Member& from, const Fetch& message);
  void handle(const Member& from, const Fetched& message);
  void handle(const Member& from, const Forgotten& message);
  void handle(const Member& from, const Compacted& message);
  void handle(const Member& from, const FetchImage& message);
  void handle(const Member& from, const ImagePart& message);
  void handle(const Member& from, const Ended& message);
  void handle(const Member& from, const Compare& message);
  void handle(const Member& from, const Differs& message);
  void handle(const Member& from, const Holdings& message);
  void handle(const Member& from, const Sleep& message);
  void handle(const Member& from, const Asleep& message);
  void handle(const Member& from, const Throttled& /*message*/) { note_throttled(from.id); }
  void handle(const Member& from, const KeySample& message) { keys_.receive(from, message); }
  void handle(const Member& from, const SuspectVote& message);
  void handle(const Member& from, const AskCaughtUp& message);
  void handle(const Member& from, const CaughtUp& message);
  void handle(const Member& from, const OpenForwarding& message);
  void handle(const Member& from, const ForwardingOpened& message);
  void handle(const Member& from, const Forward& message);
  void handle(const Member& from, const Forwarded& message) { forwarder_.receive(from, message); }
  void handle(const Member& from, const ChangeReader& message);
  void handle(const Member& from, const AskReader& message);
  void handle(const Member& from, const ReaderReport& message);

  ReplicaHost& host_;
  ReplicaLog& log_;
  const ReplicaSettings settings_;
  std::optional<Error> failure_{};

  // Each part uses only those before it.
  Completions completions_;
  StateStore state_;
  Tail tail_;
  Membership membership_;
  Contacts contacts_;
  Outbox outbox_;
  WriteQueue writes_;
  const ReplicaContext context_;
  const std::unique_ptr<RaftEngine> engine_;
  LossWatch losses_;
  CacheWatch cache_{context_, *engine_};
  WriteQuorum quorum_;
  ProposalQueue proposals_;
  ReadBarriers barriers_;
  LeaderTracker leaders_;
  MemberChanges changes_;
  KeyWatch keys_;
  FetchServer fetch_server_;
  ImageServer image_server_;
  Scrubber scrubber_;
  CatchUp catch_up_;
  Quiescence quiescence_;
  NoteFinder notes_{context_};
  CommitNotices notices_{context_, *engine_};
  Forwarder forwarder_{context_, *engine_, leaders_};
  ForwardServer forward_server_{context_, *engine_};
  ReaderKeeper reader_keeper_{context_, *engine_, changes_,
                              [this] { return writes_.disk_is_full() || catch_up_.lacks_space(); }};
  ReaderRequests reader_requests_{context_, *engine_, leaders_, reader_keeper_,
                                  [this](Done<Offset> done) { read_barrier(std::move(done)); }};

  std::optional<LogSuffix> suffix_{};  // read ahead for start()
  bool had_entries_ = false;           // after open() or bootstrap()
  std::string stranger_{};
  bool led_ = false;  // as of the last settle()
  bool settling_ = false;
  bool only_scrubs_ = false;   // no other part needs ticks until the next event
  std::array<End, 2> ends_{};  // where the log ended at two earlier times
  // What was committed when each member returned. It is not in sync before it has that entry.
  std::map<std::uint64_t, std::uint64_t> owed_;
  std::uint64_t progress_ms_ = 0;  // when an entry was last committed, or none was waiting
  std::uint64_t applied_ms_ = 0;   // when an entry was last committed
};

// Makes that replica the only member of `log`, by `address`; empty: by the one that it had.
Result<void> make_alone(ReplicaLog& log, PersistentState& state, const std::string& address = {});

}  // namespace varve::inline v0::raft
