// RaftEngine: elections, replication and commits, as libraft decides them under the guard rules.
// This is the only way to libraft. libraft/ has one implementation for each supported version.
//
// The engine records new entries in the context's Tail and Membership, stores them through its
// WriteQueue, persists terms and votes through its StateStore, and sends through its Outbox.
// ReplicaControl::settle() must follow each call that is not const.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "raft/consensus/entries.hpp"
#include "raft/consensus/replica_context.hpp"

namespace varve::inline v0::raft {

// A rejection of this index, which no leader has sent, only counts as contact.
inline constexpr std::uint64_t no_such_entry = std::uint64_t{1} << 62;

class RaftEngine {
 public:
  struct Peer {
    std::uint64_t id = 0;
    std::string_view address{};  // valid until the next call that is not const
    MemberRole role = MemberRole::voter;
    std::uint64_t stored = 0;  // its last entry that matches the leader's log; 0 on a follower
  };
  struct Change {
    enum class Kind : std::uint8_t { add_spare, assign_role, remove };
    Kind kind = Kind::add_spare;
    Member member{};
  };

  RaftEngine() = default;
  RaftEngine(const RaftEngine&) = delete;
  RaftEngine& operator=(const RaftEngine&) = delete;
  virtual ~RaftEngine() = default;  // requires !running()

  // Starts at the state's commit position. `entries` follow it, and are already in the tail. After
  // an error, stop() must be called if running().
  virtual Result<void> start(std::vector<OwnedEntry> entries) = 0;
  // Fails pending changes and transfers. Calls `drain`, which must run all completions.
  virtual void stop(const std::function<void()>& drain) = 0;
  virtual bool running() const noexcept = 0;
  virtual void prefetch_state() const noexcept = 0;

  // ---- events; all require running() ----

  virtual void tick() = 0;
  // Returns whether the sender leads in the current term or a later one.
  virtual bool receive(const Member& from, AppendEntries& message) = 0;
  virtual void receive(const Member& from, const AppendResult& message) = 0;
  virtual void receive(const Member& from, const RequestVote& message) = 0;
  virtual void receive(const Member& from, const VoteResult& message) = 0;
  virtual void receive(const Member& from, const TimeoutNow& message) = 0;
  // The oldest `appends` calls of WriteQueue::append are durable.
  virtual void on_synced(std::size_t appends) = 0;
  // The term and vote are durable, and the held messages have been sent.
  virtual void on_state_durable() = 0;
  // Acknowledges the stored entries up to `index`, which match the leader of `term`.
  virtual void acknowledge(const Member& leader, std::uint64_t term, std::uint64_t index) = 0;
  // Does the work that an event leaves pending. Called by settle().
  virtual void advance() = 0;

  // ---- sleep; these need neither running() nor settle() ----

  // While the clock stands still, tick() does nothing. Other events work as usual.
  virtual void pause_clock() noexcept = 0;
  // Continues as if only `elapsed_ms` had passed.
  virtual void resume_clock(std::uint64_t elapsed_ms) noexcept = 0;

  // ---- requests to a leader ----

  // Called once after each election. Makes sure that the term has an entry.
  virtual void begin_leading() = 0;
  // An error fails the replica. Both require !transferring().
  virtual void append(std::vector<EntryBuffer> batches) = 0;
  virtual void append_barrier() = 0;
  // False until the changes of earlier leaders are known to be committed.
  virtual bool may_change_members() const noexcept = 0;
  // Unless it returns an error, posts `done` when the change is committed or has failed. A member
  // becomes a voter only after it has caught up.
  virtual Result<void> change_members(const Change& change, Done<void> done) = 0;
  // Unless it returns an error, posts `done` when `id` leads or an election timeout has passed.
  virtual Result<void> transfer(std::uint64_t id, std::function<void()> done) = 0;

  // ---- the entries kept in memory for followers ----

  // Adapts the window to its byte limit. Called after each commit.
  virtual void resize_window() = 0;
  // Every member has stored the entries up to `index`, so later commits may release them.
  virtual void note_replicated(std::uint64_t index) noexcept = 0;
  // Releases all committed entries at the next commit.
  virtual void release_window() = 0;

  // ---- state ----

  virtual EngineRole role() const noexcept = 0;
  virtual bool leads() const noexcept = 0;  // and has not failed
  virtual std::uint64_t term() const noexcept = 0;
  virtual Member leader() const = 0;  // without an address: none is known
  virtual std::uint64_t leader_id() const noexcept = 0;
  virtual bool transferring() const noexcept = 0;
  virtual bool changing_members() const noexcept = 0;
  virtual std::uint64_t commit_index() const noexcept = 0;
  // The last committed entry that readers may see. It can be below commit_index().
  virtual std::uint64_t applied() const noexcept = 0;
  virtual std::uint64_t stored() const noexcept = 0;  // the last durable entry; 0 when stopped
  virtual std::uint64_t first_of_term() const noexcept = 0;  // of a leader's own entries

  // The latest member list; when stopped, the persisted one.
  virtual Members members() const = 0;
  // Both find no member when stopped.
  virtual std::vector<Peer> peers() const = 0;
  virtual std::optional<Peer> find(std::uint64_t id) const noexcept = 0;
  virtual std::vector<std::uint64_t> stored_by_peers() const = 0;  // cheaper than peers()
  virtual std::size_t voters() const noexcept = 0;
};

// `context` must outlive the engine.
std::unique_ptr<RaftEngine> make_raft_engine(const ReplicaContext& context);

// The version of libraft in this build, such as "0.15", and the guard rules that it needs.
std::string_view libraft_version() noexcept;
Rules guard_rules() noexcept;

// Records an entry as the last in the tail, and its member list or positions if it has them.
inline void note_entry(Tail& tail, Membership& membership, const WireEntry& entry) {
  constexpr std::size_t overhead_bytes = 200;  // in the engine, the allocator and the tail
  tail.append(entry.term, records_of(entry), entry.data.size() + overhead_bytes);
  if (auto table = readers_in(entry)) tail.note_readers(*std::move(table));
  if (entry.type != entry_change) return;
  if (auto decoded = decode_members(entry.data))
    membership.append({tail.last_index(), std::move(decoded->members)});
}

}  // namespace varve::inline v0::raft
