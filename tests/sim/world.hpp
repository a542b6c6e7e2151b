// What a simulated group is made of.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "promises.hpp"
#include "raft/consensus/replica.hpp"
#include "raft/node/idle.hpp"
#include "sim.hpp"
#include "support/storage_files.hpp"
#include "support/workload.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/log.hpp"

namespace varve::sim {

using raft::Member;
using raft::MemberRole;
using raft::Members;
using raft::Replica;
using test::Random;

constexpr std::uint64_t millisecond = 1000;  // time counts in microseconds

struct Violation {
  std::string what;
};

[[noreturn]] inline void violate(std::string what) { throw Violation{std::move(what)}; }

// How rough a run is: each seed has a mix of its own.
struct Weather {
  explicit Weather(Random& random)
      : founders(random.one_in(3) ? 5 : 3),
        lossy(random.one_in(3) ? 0.05 : 0),
        duplicating(random.one_in(4) ? 0.05 : 0),
        reorders(random.one_in(2)),
        latency_us(random.one_in(4) ? 8000 : 300),
        disk_us(random.one_in(4) ? 12000 : 200),
        fault_every_ms(random.between(20, 400)),
        append_every_us(random.one_in(3) ? 40000 : random.between(300, 3000)),
        changes_members(random.one_in(2)),
        stormy(random.one_in(4)),
        confiding(founders == 5 && random.one_in(2)),
        rots(random.one_in(5)),
        window(random.one_in(2) ? 100 : 2000),
        forgets(random.one_in(3)),
        hasty(random.one_in(2)) {
    if (confiding) fault_every_ms = 1000;  // else it is over before it becomes interesting
    // A sole voter's damaged entries may exist nowhere else.
    if (!confiding && !rots && random.one_in(8)) founders = 1;
    standbys = founders == 1 ? 2 : random.one_in(3) ? random.between(1, 2) : 0;
    if (random.one_in(2))
      write_quorum = static_cast<unsigned>(random.between(1, founders + standbys));
  }

  std::size_t founders;  // that vote
  double lossy, duplicating;
  bool reorders;
  std::uint64_t latency_us, disk_us, fault_every_ms, append_every_us;
  bool changes_members;
  bool stormy;                // leaders come and go faster than slow disks store what they say
  bool confiding;             // entries reach one slow disk only, while leaders come and go
  bool rots;                  // what is on a disk changes by itself
  std::size_t window;         // entries in memory: few, and followers must fetch what they lack
  bool forgets;               // replicas remove what is old, each for itself
  bool hasty;                 // promises are written down at once, whatever is being stored
  std::size_t standbys = 0;   // initial members without a vote
  unsigned write_quorum = 0;  // 0: a majority of the voters is enough
};

// Identifies a record. `time` counts only for a tombstone.
std::uint64_t fingerprint(const std::optional<Bytes>& key, const std::optional<Bytes>& value,
                          Timestamp time);

class World;

class Node final : public raft::ReplicaHost {
 public:
  struct Copy {
    test::Files files{};
    std::uint64_t id = 0;
    std::uint64_t last_index = 0;
    std::map<Epoch, Offset> durable_in{};
    Promises promised{};
  };

  // The user of a named reader.
  struct Worker {
    bool is_busy = false;
    std::uint64_t number = 0;    // counts the successful opens; 0: not open
    std::uint64_t replaces = 0;  // the users up to this one were open before it began
    std::uint64_t offset = 0;
  };

  Node(World& world, std::size_t number);
  ~Node() override { halt(); }

  std::uint64_t make_id();
  void boot();
  void restart();
  void crash(double kept);  // 1: a kill, after which unsynced changes can still be lost
  void end_process(double kept);
  void crash_within(std::uint64_t calls);
  bool take_crashed_disk();  // false: there was no crash
  void crash_while_opening();
  void note_last_seen();
  void replace();  // its disk is lost, and so is who it was
  void halt();
  Result<void> open();
  Copy copy() const;  // of its files, as a kill would leave them

  // Records how far the log is durable.
  void note_durable();
  // Whether a disk of this node has held the records below `end` that a leader of `epoch` wrote.
  bool has_stored(Offset end, Epoch epoch) const;

  bool runs() const { return replica != nullptr; }
  std::string address() const { return "node" + std::to_string(number); }

  std::uint64_t now_ms() override;
  std::uint64_t random() override;
  std::uint64_t term_floor() override;
  raft::NodeLinks* links() noexcept override { return node_links.get(); }
  bool send(const Member& to, std::vector<std::byte> message) override;
  void run(std::function<void()> work, std::function<void()> done, bool aside) override;
  void remind_soon() override;
  void keep(std::function<void()> work, std::function<void()> done) override;
  void before_overwrite(const ReplicaLog& log, std::uint64_t index) override;
  Result<void> before_reset(Offset committed, Offset end) override;

  World& world;
  const std::size_t number;
  std::shared_ptr<FaultyStorage> storage;
  std::shared_ptr<FaultyStorage> crashed_disk;  // see crash_within()
  std::shared_ptr<raft::Idle> handle;
  std::optional<Log> log;
  std::unique_ptr<raft::NodeLinks> node_links;  // until the process ends
  std::unique_ptr<Replica> replica;
  bool founder = false;
  std::uint64_t life = 0;  // goes up whenever it dies
  std::uint64_t disk_free_us = 0;
  std::uint64_t slow = 1;
  std::size_t jobs = 0;            // that wait for the disk or use it
  bool has_had_full_disk = false;  // in this life, so a write may wait for its retry
  double drift = 1;
  std::uint64_t ahead_ms = 0;          // its clock has jumped by so much
  std::uint64_t id = 0;                // of its replica, also while it is down
  std::size_t unanswered = 0;          // appends
  std::map<Epoch, Offset> durable_in;  // the greatest durable offset while the log had that epoch
  std::uint64_t seen = 0;              // offsets that were compared with the others'
  std::uint64_t applied = 0;
  Promises promised{};
  Offset checked_start{};
  std::optional<Offset> checked_checkpoint{};
  std::map<std::string, Worker> workers;  // by name
  std::uint64_t checked_readers = 0;      // the version of the table
  bool slept = false;
  std::uint64_t sleep_justified_us = 0;
  bool led = false;
  bool skips_ticks = false;
  bool shunned = false;  // nobody appends while it leads
  bool gone = false;     // for good
  bool was_installing = false;
  bool tampered = false;            // it may have lost data, and has not reported that
  std::optional<Offset> cut_end{};  // where its log ended before its last segment was cut
};

class World {
 public:
  explicit World(const Plan& plan) : plan_(plan), random_(plan.seed), weather_(random_) {}

  Outcome run();

  void at(std::uint64_t when, std::function<void()> what) {
    events_.push({when, order_++, std::move(what)});
  }
  void trace(std::uint64_t what, std::uint64_t more = 0) {
    for (const std::uint64_t word : {now, what, more})
      outcome.hash = (outcome.hash ^ word) * 0x100000001B3 + (outcome.hash >> 29);
  }
  void say(const std::string& text) {
    if (plan_.print) std::printf("%8.3f %s\n", static_cast<double>(now) / 1000, text.c_str());
  }

  void deliver(Node& from, const Member& to, std::vector<std::byte> message);
  void check(Node& node);
  void rebuild(Node& node, const Error& reported);
  void check_said(const Node& from, const Node& to, const raft::Message& said);

  // restarts.cpp
  void check_opened(const Node& node) const;
  void check_restarted(Node& node);
  void ask_for_second_vote(Node& node);
  bool crashes_again(const Node& node, std::uint64_t one_in);
  double draw_kept();
  void aim_crash(Node& node, std::uint64_t one_in, std::uint64_t within_us);
  void aim_into_job(Node& node, std::uint64_t one_in, std::uint64_t calls);

  const Weather& weather() const { return weather_; }
  const Plan& plan() const { return plan_; }
  std::uint64_t healed_at() const { return plan_.milliseconds * millisecond; }
  Random& random() { return random_; }
  const Members& founders() const { return founders_; }
  unsigned write_quorum() const { return write_quorum_; }
  bool stores_checkpoints() const { return plan_.seed % 5 < 2 && !weather_.forgets; }
  bool erases_at_once() const { return plan_.seed % 4 == 0; }
  bool deletes_consumed() const { return plan_.readers && weather_.forgets; }
  bool sleeps() const { return plan_.seed % 7 == 2 || plan_.seed % 7 == 5; }
  std::unique_ptr<raft::NodeLinks> make_links(Node& node);

  std::uint64_t now = 0;
  Outcome outcome{};

 private:
  struct Event {
    std::uint64_t when;
    std::uint64_t order;
    std::function<void()> what;
    bool operator<(const Event& other) const {
      return std::pair(when, order) > std::pair(other.when, other.order);
    }
  };
  struct Acknowledged {
    std::uint64_t offset;
    std::uint64_t value;
    Epoch epoch;
  };
  struct Batch {
    std::vector<std::uint64_t> values{};  // hashed
    Epoch epoch{};
    std::optional<Offset> expected_end{};
    bool must_fit = false;  // the expectation is known to be right
  };

  struct KeyChange {
    std::string key;
    bool sets;  // false: a tombstone
  };

  // What is known about the named readers.
  struct Positions {
    std::map<std::uint64_t, raft::ReaderTable> tables{};  // by version, as first seen
    std::map<std::uint64_t, std::uint64_t> version_at{};  // by the index of an entry
    // The rest is about the name that is never removed.
    std::uint64_t opens = 0;         // that have succeeded
    std::uint64_t stale_until = 0;   // the users up to this one have been replaced
    std::uint64_t finished = 0;      // the highest offset that a user has tried to commit
    std::uint64_t acknowledged = 0;  // and the highest that was acknowledged
  };

  struct Backup {
    std::vector<Node::Copy> copies{};
    std::size_t agreed = 0;
    std::size_t acknowledged = 0;
    std::uint64_t acknowledged_end = 0;
    Positions positions{};
  };

  // restarts.cpp
  void note_promises(Node& from, const Member& to, const raft::Message& said);
  static void note_progress(Node& node);
  bool checks_promises(const Node& node) const;

  // losses.cpp
  void plan_losses();
  bool may_lose(const Node& node);
  bool all_know_more(const Node& node, std::uint64_t index);
  void cut_tail(Node& node);
  void go_back(Node& node, const Node::Copy& old);
  void restart_tampered(Node& node, const test::Files& files);
  void hold_down(Node& node);
  void add_again(Node& node);
  void back_up_all();
  void restore_all(const Backup& backup);

  // compaction.cpp
  bool compacts() const { return plan_.seed % 3 == 0; }
  void give_key(Record& record);
  void note_key(const RecordView& record);
  void compact();
  void check_keys(const Node& node);

  // checkpoints.cpp
  std::string state_at(Offset offset) const;
  void keep_away(Node& node);
  void store_checkpoint();
  void damage_checkpoint(Node& node);
  void check_checkpoint(Node& node, bool at_end = false);

  // forwarding.cpp
  void call_any_replica();
  Replica::Proposal make_forwardable(Node& node);
  void check_appended_once() const;

  // readers.cpp
  void work();
  void open_reader(Node& node, const std::string& name);
  static void open_at_start(Node& node, const std::string& name, raft::Done<Offset> done);
  void commit_reader(Node& node, const std::string& name);
  void check_readers(Node& node);
  void check_readers_at_end(const Node& leader, const Node& node);

  // queue.cpp
  Result<Offset> await_reader(const std::function<void(raft::Done<Offset>)>& request);
  Result<Offset> await_open(Node& node, const std::string& name);
  void await_commit(Node& node, const std::string& name, Offset offset);
  Offset add_jobs(Node& leader, std::uint64_t count);
  void run_maintenance_until(const std::function<bool()>& reached, const std::string& otherwise);
  std::vector<Node*> prepare_queue(Node& leader);
  void add_reader_after_restart(Node& leader, Node& late);
  void transfer_beside_readers(Node& leader, Node& rival);
  void check_queue_flows();

  // state_machine.cpp
  void run_for(std::uint64_t duration_us);
  void check_commit_is_announced(Node& leader);
  void await_barrier(Node& node, std::uint64_t least);
  void check_barriers_await_leader();
  void check_planned_transfer();

  // sleep.cpp
  void deliver_pulse(Node& from, Node& to, const std::vector<std::byte>& pulse);
  void repeat_late(std::function<void()> arrive);
  void pause_clients();
  void check_sleep(Node& node);
  std::uint64_t await_recovery();
  void run_until(const std::function<bool()>& reached, const std::string& otherwise);
  void await_sleep(const Node& leader);
  void await_append(Node& leader);
  void lose_leader(Node& leader);
  void check_idle_failover();

  void transmit(const Node& from, const Node& to, const std::function<void()>& arrive);
  void step();
  std::vector<std::size_t> everybody() const;
  void cut_off(const Node& node, const std::vector<std::size_t>& others, bool both_ways = true);
  void reconnect(const Node& node);
  void tick(Node& node);
  void append();
  void propose(Node& leader);
  Replica::Proposal make_proposal(Node& leader, std::optional<Offset>& expected_end, bool must_fit);
  void note_result(const Batch& batch, const Result<OffsetRange>& range);
  void await_quorum(Node& leader);
  void fit_write_quorum(const Node& leader);
  void check_write_quorum(Offset end, Epoch epoch);
  void check_refused() const;
  void report(std::string violation);
  void fault();
  void storm();
  void disturb(Node& leader);
  void stall(Node& node);
  void end_reign(Node& leader);
  void rot();
  void forget();
  void change_members();
  void change_one(Node& leader);
  void interrupt(Node& leader, Node& promoted, int patience);
  void heal();
  void check_start(Node& node);
  void check_visible(Node& node);
  void check_elected(const Node& leader) const;
  bool awaits_repair(const Node& node, const Reader& reader) const;
  void check_end();
  void describe(const Node& node);
  Node* any_leader();
  std::ptrdiff_t voters();  // as a leader knows them; 0: there is none
  bool all_exist(const Members& members) const;
  Node& any_node() { return *nodes_[random_.below(nodes_.size())]; }

  const Plan plan_;
  Random random_;
  Weather weather_;
  std::priority_queue<Event> events_;
  std::uint64_t order_ = 0;
  std::vector<std::unique_ptr<Node>> nodes_;
  Members founders_;
  std::string lie_;
  std::set<std::pair<std::size_t, std::size_t>> cut_;  // links that deliver nothing
  bool calm_ = false;
  bool clients_pause_ = false;
  bool keeps_order_ = false;          // the network does, whatever the weather
  std::uint64_t unknown_ = 0;         // appends that ended as Errc::indeterminate
  std::uint64_t open_barriers_ = 0;   // of await_barrier()
  std::uint64_t heartbeats_ = 0;      // AppendEntries sent
  std::uint64_t image_part_at_ = 0;   // when the last one was sent
  std::uint64_t quiet_ = UINT64_MAX;  // from then on nobody appends
  bool one_lost_ = weather_.rots;     // with its disk: nobody can lose more than a minority
  std::uint64_t next_value_ = 1;
  std::vector<std::uint64_t> agreed_;  // value by offset, as the first replica to agree had it
  std::vector<KeyChange> changes_;     // by offset, if the run compacts
  std::deque<std::string> keys_;
  Offset highest_trim_{};
  Positions positions_{};
  std::uint64_t restored_at_ = 0;
  std::vector<Acknowledged> acknowledged_;
  std::uint64_t acknowledged_end_ = 0;
  std::set<std::uint64_t> refused_;  // values that were reported as not appended
  unsigned write_quorum_ = weather_.write_quorum;
  std::set<Offset> trimmed_to_{Offset{0}};  // where truncating may have left a first segment
  std::map<std::uint64_t, std::size_t> leader_of_;  // by term
  std::uint64_t abandoned_term_ = 0;                // the last one before all nodes were restored
  // By link. A connection delivers them before whatever follows, however it treats other messages.
  std::map<std::pair<std::size_t, std::size_t>, std::shared_ptr<std::vector<std::byte>>> reminders_;
};

}  // namespace varve::sim
