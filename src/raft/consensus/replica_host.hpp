// What a replica needs from the program that runs it: a clock, randomness, a network, threads for
// disk work, budgets and settings.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/protocol/cache_owner.hpp"
#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::raft {

// The guard rules. docs/internals/raft.md says which fault of libraft each one corrects.
enum class Rule : std::size_t {
  commit_own_term,          // entries of earlier terms commit only with one of the current term
  acknowledge_matching,     // a follower acknowledges only the prefix that matches the leader
  store_before_vote,        // a replica with pending writes does not stand for election
  store_before_truncation,  // the suffix is not truncated while writes are pending
  known_members,            // a truncated membership change is rolled back, and none builds on it
  vote_anyway,              // a member that has not learned of its promotion still votes
  count,
};
using Rules = std::bitset<static_cast<std::size_t>(Rule::count)>;

// A saturated link or a slow disk stretches a timeout by at most this factor.
inline constexpr std::uint64_t timeout_stretch_max = 16;

class NodeLinks;

// The steps that store entries, in their order. The first two may block.
class StoreJob {
 public:
  virtual ~StoreJob() = default;

  virtual void append() = 0;
  virtual void sync() = 0;
  virtual void finish() = 0;  // on the replica's thread
};

class ReplicaHost {
 public:
  virtual ~ReplicaHost() = default;

  virtual std::uint64_t now_ms() = 0;  // monotonic
  virtual std::uint64_t random() = 0;

  // Returns false if the message was not sent; the engine then retries. A sent message may be lost.
  virtual bool send(const Member& to, std::vector<std::byte> message) = 0;

  // Runs `work` on a thread that may block, and then `done` on the replica's thread. Jobs run in
  // order, except those that are `aside`.
  virtual void run(std::function<void()> work, std::function<void()> done, bool aside) = 0;

  // Like run(), in order, for writing the term and vote.
  virtual void keep(std::function<void()> work, std::function<void()> done) {
    run(std::move(work), std::move(done), false);
  }

  // Like run(), in order, for entries. Other logs may append between the first two steps.
  virtual void store(const std::shared_ptr<StoreJob>& job) {
    const auto work = [job] {
      job->append();
      job->sync();
    };
    const auto done = [job] { job->finish(); };
    run(work, done, false);
  }

  // Calls Replica::on_reminder() in about a millisecond. If it never does, followers learn of the
  // last commit from a heartbeat.
  virtual void remind_soon() {}
  // Whether followers should learn of commits only from entries and heartbeats, to save messages.
  virtual bool omits_notices() noexcept { return false; }

  // The links of this node, which must outlive the replica. Null: the replica never sleeps.
  virtual NodeLinks* links() noexcept { return nullptr; }
  // The replica needs every tick again. Must not call it.
  virtual void on_wake() noexcept {}

  // The least term for the first election after a replica was opened, up to skipped_term_max(). A
  // floor that rises with time keeps terms from repeating after all replicas were restored.
  virtual std::uint64_t term_floor() { return 0; }
  // Whether it also applies to a group's very first election, since the group may be founded again.
  virtual bool floors_first_term() { return false; }

  // Called before the log is emptied, or replaced by an image, on a thread that may block. Its
  // records below `committed` are committed. Those below `end` may be, and the source may have
  // deleted them. After an error the log is unchanged; with Errc::no_space it is tried again.
  virtual Result<void> before_reset(Offset /*committed*/, Offset /*end*/) { return {}; }

  // The replica is about to fail, or not to open, because another member knows of entries that it
  // has lost. Any thread.
  virtual void on_old_copy() {}

  // It must outlive the replica. Null: every entry is synced. Any thread.
  virtual CacheOwner* cache_owner() noexcept { return nullptr; }
  bool may_cache() { return cache_owner() != nullptr && cache_owner()->may_cache(); }

  // Budgets that the replicas of a node share.

  // Asked before the scrubber reads about 1 MiB. After false it asks again at the next tick.
  virtual bool may_scrub() { return true; }
  // Returns how many bytes of entries this replica may keep in memory now. It keeps
  // Replica::tail().bytes(), and releases entries only when another one commits.
  virtual std::uint64_t window_bytes(std::uint64_t configured) { return configured; }
  // Asked before this replica starts to copy another's log. After false the leader offers it again.
  virtual bool begin_catch_up() { return true; }
  // Called once for each begin_catch_up() that returned true, at the latest by ~Replica.
  virtual void end_catch_up() noexcept {}
  // Asked before a leader sends a committed entry from memory. After false it tries again later.
  virtual bool may_resend(const Member& /*to*/, std::size_t /*bytes*/) { return true; }
  // Asked before each large message of entries. `is_live`: they are not committed yet.
  virtual bool has_room_for(const Member& /*to*/, bool /*is_live*/) { return true; }
  // Asked before a follower takes more entries than it can write at once. The leader resends them.
  virtual bool may_buffer() { return true; }

  // Called by a job before it drops the entries after `index` that are not known to be committed.
  virtual void before_overwrite(const ReplicaLog& /*log*/, std::uint64_t /*index*/) {}

  // Delays that timeouts must not take for a failure.

  // Whether messages from or to that node wait behind others, which are arriving.
  virtual bool is_saturated(const std::string& /*address*/) { return false; }
  // How long this node has lately taken to store a vote.
  virtual std::uint64_t vote_delay_ms() { return 0; }
};

struct ReplicaSettings {
  std::string address{};  // by which the others reach this replica
  unsigned election_ms = 100;
  unsigned heartbeat_ms = 10;
  std::uint64_t window_bytes = 8u << 20;  // of entries kept in memory for followers that lag
  std::size_t window_entries = 65536;
  // After `idle_ms` without an append, the window shrinks to `idle_bytes`.
  std::uint64_t idle_ms = 5000;
  std::uint64_t idle_bytes = 64u << 10;
  // Of entries in one reply to a follower that catches up. Appends to other logs on its disk wait
  // for their flush.
  std::size_t fetched_bytes = 512u << 10;
  std::uint64_t restart_point_every_ms = 10'000;  // the commit index is persisted this often
  std::uint64_t scrub_every_ms = 1000;            // the scrubber reads 1 MiB this often
  Rules without{};                                // guard rules that a test turns off
  // How long a committed entry waits for the write quorum.
  std::uint64_t write_quorum_timeout_ms = 10'000;
  // How long an image, and the entries after it, are kept for a member that no longer asks.
  std::uint64_t image_idle_ms = 30'000;
  // A leader tells the members this often what each of them has stored, if that has changed.
  std::uint64_t holdings_every_ms = 1000;
  // The group is known to have several voters. A replica that is its only voter is then an old
  // copy, and fails to open with ESTALE.
  bool has_other_voters = false;
  std::string log{};                      // its name in NodeLinks, the same on all nodes
  bool forwards = false;                  // see Origin::forwards
  std::uint64_t forward_elections = 100;  // election timeouts that a forwarded request may take
};

template <class T>
using Done = std::function<void(Result<T>)>;

}  // namespace varve::inline v0::raft
