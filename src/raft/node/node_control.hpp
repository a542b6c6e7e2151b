// NodeControl: what other modules need from a raft::Node beyond its public API. Not installed, and
// free of Asio and libraft.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "raft/node/copy_limits.hpp"
#include "raft/node/relocation.hpp"
#include "raft/protocol/cache_owner.hpp"
#include "raft/protocol/note.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

struct Shared;

using Payload = std::vector<std::byte>;

// The size limit of a request or reply. Requests from a program that is no node are smaller.
inline constexpr std::size_t call_bytes_max = std::size_t{64} << 20;
inline constexpr std::size_t client_request_bytes_max = std::size_t{60} << 10;

// Sends the reply to one request. Call it once, from any thread, at any time, also after the node
// is gone. If all copies are destroyed unused, the caller gets Errc::indeterminate.
using Reply = std::function<void(Payload reply)>;

// `from` is the caller's node address, which its certificate names, or empty for call_node().
using CallHandler = std::function<void(const std::string& from, Payload request, Reply reply)>;

// The last reason why a connection from or to a peer was refused or failed.
struct PeerTrouble {
  enum class Kind : std::uint8_t {
    unreachable,    // no connection: unknown name, nothing listens, connection lost
    refused_by_us,  // its cluster name, protocol version or certificate
    refused_us,     // likewise; also if this node dialed it and rejected its certificate
  };
  std::string peer{};  // its address; only the host if it did not identify itself
  Kind kind{};
  std::string reason{};
};

// The initial members of a group whose creation is coordinated elsewhere, the same on each of them.
struct Founding {
  struct Member {
    std::uint64_t id = 0;  // 1 to 2^63 - 1, distinct; their sum identifies the group
    std::string address{};
    bool votes = true;
  };
  std::vector<Member> members{};  // includes this node; the first one is the preferred leader
};

// Index 0: none.
struct EntryId {
  std::uint64_t index = 0, term = 0;
};

// What a replica knows of its log, for a leader to compare.
struct Recollection {
  std::string from{};  // the replica's address
  std::uint64_t group = 0;
  EntryId committed{};
  std::uint64_t member = 0;  // the leader's id, if the replica knows it
  EntryId held{};            // the last committed entry that the leader had stored
};

struct Confirmation {
  Replication status{};
  bool may_lack_entries = false;  // that were committed on the other replica
};

// What the owner of a replica hears of its files. Each call may be empty. The first two may block,
// and the log does not change meanwhile.
struct ReplicaHooks {
  std::function<void(OffsetRange)> before_overwrite{};  // of records that the leader lacks
  std::function<Result<void>(Offset committed, Offset end)> before_reset{};  // see ReplicaHost
  std::function<void()> on_old_copy{};                                       // see ReplicaHost
  // No request waits until a follower knows of a commit, so a busy node need not hurry to tell it.
  bool followers_can_wait = false;
};

// Lets the owner of many logs pass work to the node, and get its results, in batches. Either may
// be null.
struct BatchHooks {
  using Call = std::function<void()>;

  // Asked by each thread that calls Replicator::submit. If it returns true, the node's thread is
  // not woken, and the owner must call `wake` soon. That is safe on any thread and at any time.
  bool (*defers_wake)(const std::shared_ptr<const Call>& wake) noexcept = nullptr;
  // Must call `turn`, in which the node's thread waits for an event and runs its callbacks.
  void (*run_turn)(const Call& turn) = nullptr;
};

// Copies share the node and keep it running, so do not let a callback own one. Members may be called
// from any thread and, except where stated, do not block. Each `done` is called exactly once, on
// the node's thread and never inside the call. Callbacks must only post; they may use the
// non-blocking members. What is pending when the node stops fails before its destructor returns.
class VARVE_EXPORT NodeControl {
 public:
  template <class T>
  using Done = std::function<void(Result<T>)>;

  explicit NodeControl(const Node& node);

  // Like Node::replicator. A new log takes the id that `founding` gives this node's address and
  // starts with these members at once; a majority of the voters can elect a leader. An existing log
  // opens as with Origin::invited. A replica that may have lost its disk must NOT be opened this
  // way: it would vote again under its old id. Log::open reports invalid members.
  std::shared_ptr<Replicator> found(std::string log, Founding founding) const;

  // Like Node::replicator with Origin::invited, for a log that is known to have several voters. If
  // the replica is its only voter, it is an old copy, and Log::open fails with ESTALE.
  std::shared_ptr<Replicator> rejoin(std::string log) const;

  // The next four are for a replicator from a Node or NodeControl.

  // Call these before the log is opened.
  static void set_hooks(Replicator& replicator, ReplicaHooks hooks);
  static void set_cache_owner(Replicator& replicator, std::shared_ptr<CacheOwner> owner);

  // Commits a note with content, if this replica leads in its epoch. It does not wait for the write
  // quorum. Errors: as for Replicator::submit. If the log is not open, `done` runs inside the call.
  static void append_note(Replicator& replicator, const Note& note, Done<OffsetRange> done);
  // See NoteFinder::find. The same holds for `done`.
  static void find_note(Replicator& replicator, Done<Note> done);

  // Sets the listener that gets ReplicationListener::on_changed of every log, starting with the
  // current states; empty removes it. Blocks until the previous listener no longer runs.
  using Listener = std::function<void(const std::string& log, const Replication& state)>;
  void watch(Listener listener) const;

  // A group that elects its first leader after a start takes the epoch from the clock, so that
  // epochs do not repeat after a restore. The first call suspends that until the second, for a host
  // that must first agree on the time. Such a host gives each group that it founds an id, so their
  // first elections never use the clock.
  void defer_clock_epochs() const;
  void use_clock_epochs() const;
  // Those epochs then follow this date plus detail::uptime_ms(), instead of the system's clock.
  void set_boot_time(std::int64_t boot_ms) const;

  // From now on, the logs of this node do not warn when they skip records that a peer has deleted.
  void expect_skipped_records() const;

  // Blocks. The previous `run_turn` returns before any later blocking member does.
  void set_batch_hooks(const BatchHooks& hooks) const;

  // Sets how the addresses in the logs translate, and refuses nodes with another translation. All
  // other members take and report current addresses. Blocks. To change it, no log may be open.
  void relocate(const Relocation& relocation) const;

  // Replaces the limits. They also apply to copies that are under way, and to logs opened later.
  void limit_copies(CopyLimits limits) const;

  // The open logs that do not sleep. The status of any other changes only after it has woken, and
  // if it leads, all its members are in sync and have no lag.
  void awake_logs(Done<std::set<std::string>> done) const;

  // ---- the logs that are open on this node; Errc::closed for any other ----

  // This replica's view. On the leader, every member with a `lag` has `lag_records` too.
  void status(std::string log, Done<Replication> done) const;

  // The same on a leader, after a majority of the voters has confirmed it. A leader that lacks the
  // entry `other.held` has lost data, and fails instead. Errors: Errc::not_leader.
  void confirmed_status(std::string log, Recollection other, Done<Confirmation> done) const;

  // What this replica knows, for the leader at that address.
  void recall(std::string log, std::string leader, Done<Recollection> done) const;

  // Some replica has led in that epoch. If this one leads in an earlier one, it steps down.
  void observe_epoch(std::string log, Epoch epoch) const;

  // The changes below work on the leader only (Errc::not_leader), one at a time (EBUSY). They are
  // idempotent: after any error, ask the current leader again.

  // Adds the replica at `member`, which has the log open, new and with Origin::invited. A voter has
  // caught up when this completes. Replaces an earlier replica at that address that lost its disk.
  // Errc::invalid_argument: it does not have the log open (yet). EEXIST: it has entries, but is no
  // member; it must start again with an empty directory. Also the errors of call().
  void add(std::string log, std::string member, bool votes, Done<void> done) const;

  // Promotes or demotes a member. A leader that is to lose its vote, or to be removed, transfers
  // leadership and reports Errc::not_leader.
  void set_role(std::string log, std::string member, bool votes, Done<void> done) const;

  // Succeeds if `member` is not a member. Errc::invalid_argument: too few other voters respond.
  void remove(std::string log, std::string member, Done<void> done) const;

  // Transfers leadership to a voter; empty: to the most up-to-date one.
  void transfer(std::string log, std::string member, Done<void> done) const;

  // ---- requests between nodes ----

  // Sends a request to the handler of the node at `address`, which may be this node. Calls use a
  // connection of their own, so they do not queue in front of heartbeats. Requests to one address
  // reach the handler in order, and replies come in any order.
  //
  // Errc::indeterminate: the request was sent, and the timeout passed or the connection was lost.
  // After any other error the handler never got it: Errc::timed_out or a system error (no
  // connection), EACCES (refused, with the reason), EAGAIN (too much is queued, or the node has no
  // handler), Errc::batch_too_large, Errc::invalid_argument (the address), Errc::closed.
  //
  // `host` is the name to expect in the certificate, if it is not the host of `address`.
  void call(std::string address, Payload request, std::chrono::milliseconds timeout,
            Done<Payload> done, std::string host = {}) const;

  // Looks up HOST:PORT and reports every IP:PORT that it stands for.
  void resolve(std::string address, Done<std::vector<std::string>> done) const;

  // Sets the handler, which runs on the node's thread; empty removes it. Blocks until the previous
  // handler no longer runs.
  void serve(CallHandler handler) const;

  // ---- diagnostics; these block briefly ----

  // One entry per peer and kind, until a connection works again or the last try is a minute old.
  std::vector<PeerTrouble> troubles() const;

 private:
  std::shared_ptr<Shared> shared_;
};

// The part of Node::start() that needs no network or file.
VARVE_EXPORT Result<void> check_options(const NodeOptions& options);

// NodeControl::call for a program that is no node. Blocks, and has the same errors.
VARVE_EXPORT Result<Payload> call_node(const std::string& address, Payload request,
                                       const Cluster::Options& options,
                                       const std::string& host = {});

}  // namespace varve::inline v0::raft
