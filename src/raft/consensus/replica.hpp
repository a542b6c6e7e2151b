// Replica: one member of the group that keeps a log. libraft decides, the log itself is what it
// decides about: entries are written once, by the log's own path. No thread, clock, socket or
// randomness of its own: a ReplicaHost brings them, so that the same code runs in a process and in
// a simulation.
//
// libraft 0.15 loses acknowledged entries when left to itself. Everything that it says and hears
// goes through here, and what would go wrong is held back, changed or dropped by the rules below;
// docs/internals/raft.md says what each one prevents.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "raft/consensus/engine.hpp"
#include "raft/consensus/state_keeper.hpp"
#include "raft/consensus/tail.hpp"
#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

enum class Rule : std::size_t {
  // What earlier leaders left is committed only together with an entry of the leader's own.
  commit_own_term,
  acknowledge_matching,     // only what is known to be as the leader has it is acknowledged
  store_before_vote,        // who has entries that are not stored yet does not stand for election
  store_before_truncation,  // entries are not taken back while others are being stored
  // A change of members that is taken back is taken back here, too, and none is built on it.
  known_members,
  vote_anyway,  // who does not know yet that it votes gives its vote all the same
  count,
};
using Rules = std::bitset<static_cast<std::size_t>(Rule::count)>;

class ReplicaHost {
 public:
  virtual ~ReplicaHost() = default;

  virtual std::uint64_t now_ms() = 0;  // monotone
  virtual std::uint64_t random() = 0;

  // Hands a message over, or answers false: it was not sent, and the engine tries again. What was
  // handed over may get lost.
  virtual bool send(const Member& to, std::vector<std::byte> message) = 0;

  // Runs `work` where waiting does no harm, one after the other, and then `done` here; `aside`: not
  // after earlier ones.
  virtual void run(std::function<void()> work, std::function<void()> done, bool aside) = 0;

  // The same, after earlier ones, for what others must not hear of before it was written down.
  virtual void keep(std::function<void()> work, std::function<void()> done) {
    run(std::move(work), std::move(done), false);
  }

  // Budgets that the replicas of a node share.
  virtual bool may_scrub() { return true; }
  virtual std::uint64_t window_bytes(std::uint64_t configured) { return configured; }
  virtual bool begin_catch_up() { return true; }
  virtual void end_catch_up() noexcept {}
};

// An entry on its way to libraft, which takes over its memory.
class EntryBuffer {
 public:
  explicit EntryBuffer(const ReplicaEntry& batch);  // may throw std::bad_alloc
  struct raft_buffer give() noexcept {
    return {memory_.release(), size_};
  }
  std::size_t size() const noexcept { return size_; }
  Bytes bytes() const noexcept { return {static_cast<const std::byte*>(memory_.get()), size_}; }

 private:
  struct Free {
    void operator()(void* memory) const noexcept { raft_free(memory); }
  };
  std::unique_ptr<void, Free> memory_;
  std::size_t size_ = 0;
};

struct ReplicaSettings {
  std::string address{};  // by which the others reach this replica
  unsigned election_ms = 100;
  unsigned heartbeat_ms = 10;
  std::uint64_t window_bytes = 8u << 20;  // of entries kept in memory for followers that lag
  std::size_t window_entries = 65536;
  // A log that nobody appended to for that long keeps no more than this.
  std::uint64_t idle_ms = 5000;
  std::uint64_t idle_bytes = 64u << 10;
  // Of entries that such a follower lacks, at once. Appends to other logs on its disk wait for
  // their flush.
  std::size_t fetched_bytes = 512u << 10;
  // The commit index is written down this often, if it has moved.
  std::uint64_t checkpoint_every_ms = 10'000;
  std::uint64_t scrub_every_ms = 1000;  // a megabyte of the log at a time, for damage
  Rules without{};                      // for simulations that show what happens then
};

// All members by one thread; `done` functions are called by it, too, and not from within the call
// that got them.
class Replica {
 public:
  template <class T>
  using Done = std::function<void(Result<T>)>;

  Replica(ReplicaHost& host, ReplicaLog& log, ReplicaSettings settings);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;
  ~Replica();  // nothing that was given to ReplicaHost::run may run any more

  // Reads what there is, which may take a while: by a thread that nobody else waits for, before
  // others know of this replica. It takes part once it knows members, by bootstrap() or from a
  // leader.
  Result<void> open();

  std::uint64_t id() const noexcept { return state_.id; }
  std::uint64_t group() const noexcept { return state_.group; }  // 0: none yet
  // It belongs to no group yet. Asks no log, which may be writing.
  bool is_new() const noexcept { return state_.index == 0 && !has_entries_; }
  bool has_arrived() const noexcept { return state_.arrived; }
  void arrive();  // remembers that this replica has become what it was to be in its group

  // Makes the first entry of a new log: who its members are. The same on each of them.
  Result<void> bootstrap(const Members& members);

  Result<void> start();

  void tick();  // every heartbeat_ms
  // `group`: the sender's.
  void receive(std::uint64_t from, const std::string& address, std::uint64_t group, Bytes message);

  // ---- what hosts ask for ----

  struct Proposal {  // of a batch for the log
    EntryBuffer batch;
    Ack ack{};
    Done<OffsetRange> done{};
    std::optional<Offset> expected_end{};  // of the first; on a mismatch all fail with EAGAIN
  };
  void set_write_quorum(unsigned members) { write_quorum_ = members; }
  void await_write_quorum(Offset end, Done<void> done);
  // Those that are given together travel together.
  void append(std::vector<Proposal> proposals);
  void read_barrier(Done<Offset> done);
  void add(Member member,
           Done<void> done);  // and makes it what its role says, once it has caught up
  void remove(std::uint64_t id, Done<void> done);
  void hand_over(std::uint64_t id, Done<void> done);  // 0: to whoever is best

  // Whether that member has no vote yet and still lacks even the first entries, which may take long
  // to send.
  bool has_nothing(std::uint64_t id) const noexcept;

  Replication status() const;
  Members members() const;
  // As of the last change of them that was committed; none: it is not known here.
  Members committed_members() const;
  Member known_leader() const;  // without an address: none is known
  std::string leader() const { return known_leader().address; }
  bool is_founding() const noexcept {
    return !configurations_.empty() && configurations_.back().index == 1;
  }
  void fail(Error error);
  void lack_memory() noexcept;  // the same, where something may be half done
  bool leads() const noexcept;
  bool installing() const noexcept { return installing_ != nullptr; }
  const std::optional<Error>& failure() const noexcept { return failure_; }
  // An entry that this disk changed, until another replica has sent it.
  const std::optional<Error>& damage() const noexcept { return damage_; }
  // The address of a replica that spoke to this one for another group, the last one; empty: none.
  const std::string& stranger() const noexcept { return stranger_; }
  // The leader that says that this replica is no member any more; empty: none.
  const std::string& removed_by() const noexcept { return removed_by_; }
  std::uint64_t repaired() const noexcept { return repaired_; }  // so many, since it was made
  // Stretches that are not what the leader has, likewise, and the last of them: the entries after
  // `index`, up to `end`.
  std::uint64_t differences() const noexcept { return differences_; }
  const Differs& difference() const noexcept { return difference_; }

  // For whoever checks the whole group.
  const Tail& tail() const noexcept { return tail_; }
  // A restart reads what comes after it.
  const ReplicaPoint& checkpoint() const noexcept { return checkpoint_; }
  std::uint64_t applied() const noexcept { return applied_; }
  std::uint64_t term() const noexcept { return raft_.current_term; }
  std::uint64_t stored() const noexcept { return raft_.last_stored; }  // as libraft believes

 private:
  struct Io;       // what libraft calls
  struct Append {  // an entry that somebody waits for
    Ack ack{};
    Done<OffsetRange> done{};  // null: answered
    std::uint64_t index = 0;
    OffsetRange range{};
  };
  struct Write {  // of the log, in order
    std::vector<ReplicaEntry> entries{};
    std::deque<std::vector<std::byte>> own{};  // bodies that libraft has in another form
    struct raft_io_append* request = nullptr;
    std::optional<std::uint64_t> truncate{};  // instead: take back the entries from there on
    std::size_t appended = 0;                 // of the entries; more when there is room again
    std::uint64_t bytes = 0;                  // of their bodies
    std::uint64_t last_index = 0;             // of the log after it
  };
  struct Job {
    std::vector<Write> writes{};
    bool answers_first = false;  // somebody waits for no more than that it is written
    bool written = false;
    std::uint64_t last_index = 0;
    Result<void> result{};
  };
  struct Arrived {  // entries that were fetched, and are to be stored
    std::vector<std::vector<std::byte>> messages{};
    std::vector<FetchedEntry> entries{};  // borrow from those
    std::size_t bytes = 0;
  };
  // The source's log starts after the end of this one. Forgotten describes the position after the
  // source's first entry, so that entry is fetched separately before this log is reset.
  struct Reset {
    std::uint64_t source = 0;
    std::uint64_t first_index = 0;  // of the position before the first entry
    Forgotten after{};
    int repeats = 0;  // of the same Forgotten in reply
  };
  struct Installation {  // of what came too long ago to be sent as entries
    Member source{};     // who leads; without an id: not known
    Member answered{};   // who had what was asked for last
    InstallSnapshot target{};
    bool busy = false;
    bool storing = false;  // it is busy with what was fetched
    Arrived arrived{};     // meanwhile
    ReplicaPoint next{};   // after what arrived
    bool asked = false;    // for what comes there
    std::uint64_t asked_ms = 0;
    std::uint64_t asked_others = 0;  // since then: so many times
    std::uint64_t unkept_bytes = 0;  // stored since it was written down how far that is
    std::optional<Reset> reset{};
    std::vector<std::byte> first{};  // an encoded Fetched: what the log starts with after the reset
  };
  // Of the log: what is after that which was known to be committed, as libraft wants it.
  struct Rest {
    struct Entry {
      std::uint64_t term = 0;
      std::uint16_t type = 0;
      EntryBuffer buffer;
    };
    std::vector<Entry> entries{};
    ReplicaPoint end{};             // of them
    std::optional<Error> damage{};  // of the entry after that
    // Where it begins is known only if the entry before it is whole. Else this is the place before
    // the first that is not, and its damage.
    std::optional<std::pair<ReplicaPoint, Error>> earlier{};
    std::optional<Error> failure{};
  };
  struct Configuration {
    std::uint64_t index = 0;
    Members members{};
  };
  struct HeldBack {  // a message that waits until what it promises is written down
    Member to{};
    std::vector<std::byte> message{};
    std::uint64_t term = 0;  // as what the replica says it
    unsigned short role = 0;
  };
  struct Barrier {
    std::uint64_t round = 0;
    std::uint64_t index = 0;
    std::uint64_t asked_ms = 0;
    std::vector<std::uint64_t> confirmed{};
    Done<Offset> done;
  };

  static constexpr std::uint64_t full_disk_ms = 200;  // until it is tried again
  static constexpr const char* no_majority =
      "no majority of the replicas is storing new entries; check their disks";

  bool has(Rule rule) const noexcept { return !settings_.without[static_cast<std::size_t>(rule)]; }

  // What libraft asks for: replica_io.cpp.
  void connect() noexcept;
  int load(raft_term* term, raft_id* vote, struct raft_snapshot** snapshot, raft_index* start,
           struct raft_entry** entries, std::size_t* count);
  int send(struct raft_io_send* request, const struct raft_message& message, raft_io_send_cb done);
  int send_entries(const Member& to, const struct raft_append_entries& message);
  AppendResult corrected(AppendResult result) const noexcept;
  void store(struct raft_io_append* request, const struct raft_entry* entries, unsigned count);
  int truncate(raft_index index);
  int put_snapshot(struct raft_io_snapshot_put* request, const struct raft_snapshot& snapshot,
                   raft_io_snapshot_put_cb done);
  int get_snapshot(struct raft_io_snapshot_get* request, raft_io_snapshot_get_cb done);
  int snapshot(struct raft_buffer* buffers[], unsigned* count) noexcept;
  struct raft_snapshot* make_snapshot() const noexcept;
  static void free_snapshot(struct raft_snapshot* snapshot) noexcept;
  void note_entry(const struct raft_entry& entry);
  Rest read_rest(const ReplicaPoint& from) const;
  static bool makes_sense(const WireEntry& entry);
  static bool makes_sense(const FetchedEntry& entry) noexcept;
  std::uint64_t applied_index() noexcept { return raft_last_applied(&raft_); }
  Result<void> check_address();
  void note_written(const StateKeeper::Written& written);
  void keep();
  void keep_first();
  bool checkpoint_is_due(std::uint64_t bytes) const noexcept;
  void checkpoint_if_due();
  void note_committed();
  void note_committed(std::uint64_t index, Configuration members);
  bool tell(const Member& to, std::vector<std::byte> message);

  // What comes in: replica_messages.cpp.
  bool belongs_to(std::uint64_t group, const std::string& address);
  bool is_possible(const Message& message) const noexcept;
  void handle(const Member& from, AppendEntries& message);
  bool drop_known(AppendEntries& message) const;
  void handle(const Member& from, const AppendResult& message);
  bool all_have_all() const;
  std::uint64_t majority_with(std::uint64_t id, std::uint64_t index) const;
  void handle(const Member& from, const RequestVote& message);
  // That member, not longer ago than so many times ReplicaSettings::election_ms.
  bool hears(std::uint64_t id, unsigned elections = 1) const;
  void handle(const Member& from, const VoteResult& message);
  void handle(const Member& from, const TimeoutNow& message);
  void ask_to_confirm();
  void handle(const Member& from, const Confirm& message);
  void handle(const Member& from, const Confirmed& message);
  void handle(const Member& from, const Removed& message);
  void ask_whether_removed();
  void deliver(struct raft_message message, const Member& from);

  // Whatever libraft was asked or told is followed by this.
  void settle();
  void settle_all();
  void was_elected();
  void was_deposed(const char* why);
  void leave_open(const char* why);
  void answer_queue(const Error& error);
  void have_another_lead();
  void note_applied();
  // Also from within libraft, which no exception may pass.
  void answer(auto call) noexcept {
    try {
      answers_.push_back(std::move(call));
    } catch (...) {
      lack_memory();
    }
  }

  void pump();
  void start_writing();
  void run(std::shared_ptr<Job> job);
  void write(Job& job);
  void wrote(const std::shared_ptr<Job>& job);
  void answer_stored(std::uint64_t last_index, Ack ack);
  bool storing() const noexcept { return job_ != nullptr || !writes_.empty(); }
  void shut();
  void confirm_barriers();

  // Getting what the log lacks from another's: replica_install.cpp.
  void handle(const Member& from, const InstallSnapshot& message);
  void handle(const Member& from, const Fetch& message);
  void handle(const Member& from, const Fetched& message);
  void handle(const Member& from, const Forgotten& message);
  void handle(const Member& from, const Ended& message);
  void answer_while_installing(const Member& from, std::uint64_t term);
  bool takes_fetched() const noexcept {
    return installing_ && !installing_->busy && !state_.begins;
  }
  void fetch_damaged();
  void fetch();
  void fetch_ahead();
  void ask_for_next();
  void wait_for_fetched();
  void pass_over_forgotten(const Member& from, const Forgotten& message);
  void ask_for_first(const Member& from);
  void stage_first(const Fetched& message);
  void continue_at(const Forgotten& position, bool resets);
  Result<void> reset_log(const PersistentState& state, Bytes first);
  bool lost_to(const FetchedEntry& committed, const ReplicaPoint& damaged) const;
  void store_fetched();
  // `until`: the last entry that was committed, and `term` is its.
  std::vector<std::byte> read_for(const Fetch& message, std::uint64_t until, std::uint64_t term,
                                  const Configuration& committed) const;
  std::vector<std::byte> tell_beginning(std::uint64_t until, std::uint64_t term,
                                        const Configuration& committed) const;
  void begin_anew();
  void note_fetched(const std::vector<FetchedEntry>& entries);
  void end_installation();

  // Looking for damage: replica_scrub.cpp.
  void handle(const Member& from, const Compare& message);
  void handle(const Member& from, const Differs& message);
  struct Stretch {  // of the log, as it was found
    ReplicaPoint begin{}, end{};
    std::uint64_t sum = 0;
    std::optional<Error> damage{};  // of the entry after its end
    bool last = false;              // there is nothing after it to look at
  };
  Stretch read_stretch(const ReplicaPoint& from, std::uint64_t until) const;
  void scrub();
  void note_scrubbed(const Stretch& stretch);
  void ask_for_damaged();
  std::optional<std::pair<ReplicaPoint, Error>> find_damage_before(std::uint64_t index) const;
  void ask_again();
  void start_again(std::function<void(const Member& source)> then);
  // It has got what it lacked to start.
  bool is_starting() const noexcept { return !started_ && !asked_before_start_; }
  void repair(const FetchedEntry& whole);
  void note_beginning(const Forgotten& message);
  void pass_over(const ReplicaPoint& after);
  bool nobody_stores() const;
  bool patience_is_over(std::uint64_t since_ms) const;
  void resize_window();
  void forget_when_idle();
  void append_barrier();

  // Changing the members, and who leads: replica_members.cpp.
  void change(const std::function<int(struct raft_change*, raft_change_cb)>& ask, Done<void> done);
  void refuse(Done<void> done, std::string why);
  void assign(std::uint64_t id, MemberRole role, Done<void> done);
  void leave_to_another(Done<void> done);
  bool misses_leader() const;
  Error not_leader() const;
  std::string told_removed() const;
  struct raft_server* find_server(std::uint64_t id) noexcept;
  std::ptrdiff_t voters() const;
  bool answers(std::uint64_t id) const;
  std::string what_forbids(const Member& member);
  std::string what_forbids_losing(std::uint64_t voter);
  std::uint64_t best_successor() const;

  ReplicaHost& host_;
  ReplicaLog& log_;
  const ReplicaSettings settings_;
  PersistentState state_{};
  StateKeeper keeper_{log_};
  std::vector<HeldBack> held_back_{};
  struct ::raft raft_ {};
  struct raft_io io_ {};
  struct raft_fsm fsm_ {};
  raft_io_tick_cb tick_ = nullptr;
  raft_io_recv_cb receive_ = nullptr;
  raft_io_close_cb closed_ = nullptr;
  bool has_entries_ = false;    // the log does, or is about to
  bool started_ = false;        // the engine runs
  std::optional<Rest> rest_{};  // for it to start with
  std::optional<Error> failure_{};
  std::string stranger_{};
  std::string removed_by_{};

  Tail tail_;
  ReplicaPoint checkpoint_{};  // up to where it was written down that entries are committed
  std::uint64_t checkpoint_bytes_ = 0;
  std::uint64_t checkpoint_ms_ = 0;
  std::uint64_t keep_again_ms_ = 0;  // there was no room to write the state down; 0: there was
  std::uint64_t applied_ = 0;
  std::uint64_t matching_ = 0;  // known to be as the leader of matching_term_ has it
  std::uint64_t matching_term_ = 0;
  std::deque<Configuration> configurations_;  // the last one committed, and any that came since

  std::deque<Write> writes_;
  std::shared_ptr<Job> job_{};  // under way,
  std::uint64_t job_since_ms_ = 0;
  struct End {
    std::uint64_t ms = 0;
    std::uint64_t index = ~std::uint64_t{0};
  };
  std::array<End, 2> ends_{};      // where the log ended at two times before
  bool lacks_room_ = false;        // on the disk, since it was tried last,
  std::uint64_t retry_at_ms_ = 0;  // and is tried again then; 0: it is under way

  struct QuorumWait {
    std::uint64_t index = 0;
    std::uint64_t since_ms = 0;
    Done<void> done{};
  };
  void release_quorum_waits();
  unsigned write_quorum_ = 0;
  std::deque<QuorumWait> quorum_waits_;

  bool led_ = false;
  std::uint64_t own_term_index_ = 0;                 // of the leader's first entry
  std::deque<Proposal> queue_;                       // not given to libraft yet
  std::deque<Append> waiting_;                       // by index
  std::uint64_t committed_ms_ = 0;                   // when one was committed, or none waited
  std::uint64_t applied_ms_ = 0;                     // when one was committed
  std::map<std::uint64_t, std::uint64_t> heard_ms_;  // when each member was heard of last
  std::uint64_t led_ms_ = 0;                         // when a leader was
  std::uint64_t ask_removed_ms_ = 0;  // when to ask others next whether this one still is a member
  std::vector<std::function<void()>>
      early_changes_;  // of members, until its first entry is committed
  std::vector<Barrier> barriers_;
  std::uint64_t rounds_ = 0;
  std::optional<std::pair<Member, TimeoutNow>> asked_to_lead_{};  // once all entries are stored
  Done<void> handing_over_;
  struct raft_transfer transfer_ {};

  ReplicaPoint scrubbed_{};  // looked at for damage up to here
  std::uint64_t scrub_again_ms_ = 0;
  bool scrubbing_ = false;
  std::optional<Error> damage_{};  // of the entry after that
  // That is before what a restart reads, which waits until it is repaired. So often it was asked
  // for.
  std::optional<int> asked_before_start_{};
  std::optional<ReplicaPoint> others_begin_{};  // somewhere after that, as one of them says
  bool comparing_ = false;                      // with what a follower has
  std::size_t reading_for_others_ = 0;
  int unrepaired_ = 0;  // so often in a row before a start
  // What could not even be repaired, for its segment cannot be read, and how far after it the look
  // for other damage goes on.
  std::uint64_t unreadable_ = 0;
  std::uint64_t skipped_ = 0;
  std::uint64_t repaired_ = 0;
  std::uint64_t differences_ = 0;
  Differs difference_{};

  std::unique_ptr<Installation> installing_;
  std::vector<std::function<void()>> answers_;
  bool settling_ = false;
};

// Makes that replica the only member of `log`, by `address`; empty: by the one that it had.
Result<void> make_alone(ReplicaLog& log, PersistentState& state, const std::string& address = {});

}  // namespace varve::inline v0::raft
