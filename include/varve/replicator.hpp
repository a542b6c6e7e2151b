// The port to agreement: what a replicated log asks of whoever keeps its replicas alike, and what
// that one may do to it. The core knows entries, epochs and a high watermark, and nothing of how
// replicas agree.
//
// varve::raft is one implementation. To write another: implement Replicator, give it to
// Options::replicator, and drive the ReplicaLog that start() hands over.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "varve/detail/base/attach.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/replication.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// What replicas agree on, as a whole or not at all: a batch of records, or something that a
// replicator wants remembered at its place among them. Entries of a log are numbered from 1 on,
// without gaps; that number is an entry's index.
struct ReplicaEntry {
  Epoch epoch{};  // of the leader that it came from; never less than that of the entry before
  std::uint32_t records = 0;  // how many offsets it takes up; 0: it is the replicator's own
  std::uint64_t check = 0;    // of the body, if there are records: made once and kept end to end
  Bytes body{};               // of records: encoded, to be passed on as it is

  // Whether the body is what its check says. A log accepts no entry that is not, and fails of it:
  // so look before you store what came over a network.
  VARVE_EXPORT bool is_whole() const noexcept;
};

// A place between two entries.
struct ReplicaPoint {
  std::uint64_t index = 0;  // of the entry before it; 0: the beginning of all
  Offset offset{};          // of the next record
  Timestamp time{};         // of what is before it; only a log that begins there needs it
  friend bool operator==(const ReplicaPoint& one, const ReplicaPoint& other) noexcept {
    return one.index == other.index && one.offset == other.offset;
  }
};

// Entries as they were read, one after the other.
struct ReplicaEntries {
  std::vector<ReplicaEntry> entries{};  // their bodies live as long as `pinned` does
  ReplicaPoint end{};                   // after the last of them
  std::shared_ptr<const void> pinned{};
};

// A copy of a whole log up to a committed entry, with its checkpoint, read in parts. It brings a
// replica up to date when the entries that it lacks were compacted or replaced by a checkpoint.
// Later changes of the source do not change an image; the files that it has not read yet keep their
// disk space. One thread at a time. It may outlive the log.
class ReplicaImage {
 public:
  virtual ~ReplicaImage() = default;

  // Returns the next part, for ReplicaLog::receive_image: about `bytes_max` bytes, but at least one
  // stored batch or checkpoint block. After an error (Errc::corrupt, or the system's) the image is
  // unusable.
  virtual Result<std::vector<std::byte>> next(std::size_t bytes_max) = 0;

  // Whether next() has returned the last part. There is at least one.
  virtual bool done() const noexcept = 0;
};

// Returns an image of a closed log that is not replicated, and holds that log's lock until the
// image is destroyed. Offsets, timestamps, epochs, encoded batches and the checkpoint are kept,
// and no codec is needed. The entries are numbered from 2, so that an empty replica cannot take the
// first for its own. Errors: Errc::invalid_argument (it is a replica), Errc::corrupt, or those of
// Log::open.
VARVE_EXPORT Result<std::unique_ptr<ReplicaImage>> image_of_plain_log(
    const std::shared_ptr<StorageBackend>& storage);

// The log of a replica, as its replicator sees it. Only varve implements it. Const members and
// commit() may be called from any thread at any time, as may release() and save(), each by one at a
// time; the others by one thread at a time.
//
// An error of append, sync, truncate, restart or save that is not Errc::no_space (which also stands
// for a process without descriptors or memory) is for good: the log has failed and may not hold
// what it should, so the replica must neither vote nor acknowledge anything until the log was
// opened again.
class ReplicaLog {
 public:
  // Where the entries begin that are still here, and where they end. Compacted records come before
  // start(): they cannot be read as entries.
  virtual Result<ReplicaPoint> start() const = 0;
  virtual ReplicaPoint end() const = 0;

  // Adds entries at the end. Errors: Errc::no_space, and a prefix of them may have been added (see
  // end()); Errc::corrupt, a body is not what its check says.
  virtual Result<void> append(std::span<const ReplicaEntry> entries) = 0;

  // Returns once all that was appended would survive a loss of power.
  virtual Result<void> sync() = 0;

  // Takes back the entries after the one with that index, durably: they can never come back. Not
  // below what was committed.
  virtual Result<void> truncate(std::uint64_t index) = 0;

  // Forgets everything and begins at `start`, durably: for a replica that is so far behind that
  // what it lacks is gone elsewhere, too. `start.time` is the append time that another replica has
  // at that place: later records get no earlier one. A checkpoint at another offset is deleted.
  virtual Result<void> restart(const ReplicaPoint& start) = 0;

  // Reads entries after `from`, verified: some that take about `bytes_max` bytes, at least one
  // unless `from` is the end. Errors: Errc::offset_out_of_range if they are not here any more,
  // Errc::corrupt; Errc::failed, a segment's first frame was rewritten and its sync failed, so the
  // log must be opened again.
  virtual Result<ReplicaEntries> read(const ReplicaPoint& from, std::size_t bytes_max) const = 0;

  // Writes entries over those that stand after `from` and are damaged: what other replicas have
  // there, so the same to the last bit. Errors: Errc::invalid_argument, something else was there,
  // by what stands after it; Errc::corrupt, more is damaged than entries; Errc::failed, the sync
  // failed, and the log must be opened again.
  virtual Result<void> repair(const ReplicaPoint& from, std::span<const ReplicaEntry> entries) = 0;

  // All replicas will have the records below that offset for ever: readers may see them. Never goes
  // down.
  virtual void commit(Offset high_watermark) noexcept = 0;
  // Up to where readers see: what commit() was told, also before the log was opened this time.
  virtual Offset committed() const noexcept = 0;

  // Entries after that place are needed; retention and compaction may have those before it, which
  // must be committed. Nothing goes until this was called.
  virtual void release(const ReplicaPoint& needed) noexcept = 0;

  // Up to saved_bytes_max bytes of the replicator's own: terms, votes and the like. Durable when
  // save() returns, replaced as a whole.
  static constexpr std::size_t saved_bytes_max = 16384 - 32;
  virtual Result<void> save(Bytes state) = 0;
  // What was saved last; empty: nothing ever. Valid until the next save(), beside which it may not
  // be called.
  virtual Bytes saved() const noexcept = 0;

  // Durably stores bytes of the replicator's own outside the log, for example entries that must be
  // appended after restart() even if the process crashes in between. Empty `bytes` delete them.
  // The write is not atomic and has no checksum. An error does not fail the log.
  virtual Result<void> stage(Bytes bytes) = 0;
  // Returns what stage() stored last; empty if there is nothing.
  virtual Result<std::vector<std::byte>> staged() const = 0;

  // The index of the last entry that sync() has covered, also before the log was opened this time.
  // If end() is below it, durable entries were lost. truncate() lowers it to its argument, even if
  // that deletes nothing. After a power loss it may be lower than it was. Any thread.
  virtual std::uint64_t synced_index() const noexcept = 0;

  // Replaces a few bytes of the replicator's own without waiting for the disk; more than
  // notes_bytes_max are ignored. notes() returns them, also after the process was killed. After a
  // power loss it returns an earlier version, or nothing. Any thread.
  static constexpr std::size_t notes_bytes_max = 3072;
  virtual void set_notes(Bytes notes) noexcept = 0;
  virtual std::vector<std::byte> notes() const = 0;

  // Returns the last offset at which a reader has met damage since the previous call. Any thread.
  virtual std::optional<Offset> take_damaged_offset() noexcept = 0;
  // Returns a place at or shortly before `offset` from which to read().
  virtual Result<ReplicaPoint> point_before(Offset offset) const = 0;

  // The members below are for replicators that support compaction or checkpoints.

  // Whether compacted records come before start(). A replica that ends before start() then needs
  // an image; restart() would lose those records.
  virtual bool is_compacted() const = 0;

  // Verifies about `bytes_max` bytes of the compacted records from `from` on. Returns where to
  // continue, or nullopt after the last. Errors: Errc::corrupt, or the system's.
  virtual Result<std::optional<Offset>> verify_compacted(Offset from,
                                                         std::size_t bytes_max) const = 0;

  // Returns an image of the log up to `end`, which is committed and stored here. Errors:
  // Errc::offset_out_of_range if release() or the checkpoint has passed `end`, Errc::corrupt, or
  // the system's.
  virtual Result<std::unique_ptr<ReplicaImage>> image(const ReplicaPoint& end) const = 0;

  // Verifies the next part of an image and stores it beside the log, whose compaction pauses until
  // the image is installed or discarded. A first part discards earlier ones, and so does an error
  // or a crash. Errors (Errc::corrupt, Errc::no_space, or the system's) leave the log unchanged.
  virtual Result<void> receive_image(Bytes part) = 0;

  // The start offset of the received image, once it is complete. Installing the image deletes the
  // log's records below it. Do not call it concurrently with the other calls for that image.
  virtual std::optional<Offset> received_image_start() const = 0;

  // Atomically and durably replaces all entries by the received image, which counts as committed.
  // The image's checkpoint replaces the log's. The start offset goes down only if the log's
  // checkpoint gives way to an earlier one, or to none. Errc::no_space changes nothing, so the call
  // can be repeated. Errc::invalid_argument: the image is incomplete, or ends below committed().
  // Other errors are as for restart().
  virtual Result<void> install_image() = 0;

  // Deletes the parts that were received, if any.
  virtual void discard_image() = 0;

  // The offset of the log's checkpoint, if it has one. The records below it are committed and
  // durable here. A replica that ends before start() then needs an image; restart() would leave it
  // without the application's state. Does not wait for the disk.
  virtual std::optional<Offset> checkpoint_offset() const = 0;

  // Verifies about `bytes_max` bytes of the checkpoint, continuing where the last call stopped or a
  // reader has met damage. Errors: Errc::corrupt, which an image repairs, or the system's.
  virtual Result<void> verify_checkpoint(std::size_t bytes_max) const = 0;

  // Whether retention or truncate_prefix waits for release() to delete records. Any thread.
  virtual bool awaits_release() const noexcept = 0;

  // Options::cipher, or null. The log owns it.
  virtual const Cipher* configured_cipher() const noexcept = 0;

  // Fails with Errc::unsupported_format while this replica lacks the key of its newest data. It
  // still stores entries, but its Log refuses appends, so it should not lead. Does not block.
  virtual Result<void> key_status() const = 0;

  // Replaces the positions that Log::readers() lists, and that hold back retention and
  // Options::delete_consumed. They are sorted by name. The log does not store them, so call it
  // after each opening, before release(). Any thread, one at a time. After the first release() it
  // does not wait for the disk.
  virtual void set_positions(std::span<const ReplicaPosition> positions) = 0;

  // The committed records that will be deleted once release() allows it. The range begins at the
  // log's start offset. Any thread; does not wait for the disk.
  virtual OffsetRange expired() const noexcept = 0;

 protected:
  ~ReplicaLog() = default;
};

constexpr std::string_view to_text(Replication::Role role) noexcept {
  switch (role) {
    case Replication::Role::follower:
      return "follower";
    case Replication::Role::candidate:
      return "candidate";
    case Replication::Role::leader:
      return "leader";
    case Replication::Role::none:
      break;
  }
  return "none";
}

// Callbacks for Replicator::watch. Either may be empty.
struct ReplicationListener {
  // The high watermark rose, and readers see the records below it. Several steps may be reported
  // as one.
  std::function<void(Offset high_watermark)> on_committed{};
  // The role, epoch, leader, members, in-sync set or failure changed. A replica that lost and
  // regained leadership between two calls has a new epoch.
  std::function<void(const Replication& state)> on_changed{};
};

// Keeps the replicas of one log alike. Members may be called from any thread once start() has
// returned.
class Replicator {
 public:
  Replicator() = default;
  Replicator(const Replicator&) = delete;
  Replicator& operator=(const Replicator&) = delete;
  virtual ~Replicator() = default;

  // Called as the last step of opening the log, which stays where it is until stop() has returned.
  // After an error, which opening answers with, neither stop() nor anything else is called.
  virtual Result<void> start(ReplicaLog& log) = 0;

  // The first step of closing. Appends that wait are answered.
  virtual void stop() noexcept = 0;

  // Has the replicas agree on a batch, whose epoch is not set, and returns its offsets once it is
  // as safe as asked. Errors: Errc::not_leader, nothing was appended; Errc::indeterminate, it may
  // yet turn out either way; Errc::no_space.
  virtual Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) = 0;

  // The high watermark, once it is certain that everything acknowledged before this call is below
  // it. Errors: Errc::not_leader, Errc::timed_out. While no leader is known, varve::raft waits for
  // one, and returns Errc::not_leader only after `timeout`.
  virtual Result<Offset> read_barrier(std::chrono::milliseconds timeout) = 0;

  virtual Replication status() const = 0;

  // The members below do not block. Their callbacks run on the replicator's thread, which may serve
  // many logs, so they should only pass the result to another thread. They may call these members,
  // but must not block or call the members above (as Log::append, Log::replication and Log::close
  // do). With varve::raft they may destroy the Log, which then closes in the background. No
  // callback runs after stop() has returned. The default implementations report ENOTSUP.

  // NOLINTBEGIN(performance-unnecessary-value-param): implementations keep the callbacks
  using OffsetHandler = std::function<void(const Result<Offset>&)>;

  // Appends the entries, whose epochs are not set, if the log ends at `expected_end`. Uncommitted
  // entries and earlier submissions count towards that end. The entries are borrowed until the call
  // returns. If it fails (Errc::closed, Errc::batch_too_large), `done` is not called.
  //
  // Otherwise `done`, which may be empty, is called exactly once and never inside this call: with
  // the offsets of all entries once they are committed and stored by the write quorum, or with an
  // error. After Errc::indeterminate any prefix of the entries may be committed, now or later.
  // After other errors none was appended: EAGAIN (the log ends elsewhere), Errc::not_leader,
  // Errc::no_space, Errc::failed, Errc::closed.
  virtual Result<void> submit(std::span<const ReplicaEntry> /*entries*/, Offset /*expected_end*/,
                              std::function<void(const Result<OffsetRange>&)> /*done*/) {
    return unsupported("submit");
  }

  // Like read_barrier(), without a timeout: a leader that cannot reach a majority steps down. It
  // does not wait for an election. Calls `done` exactly once; inside this call only if the log is
  // not open. After the first barrier of an epoch, all entries of earlier epochs in this log are
  // below the result. Errors: Errc::not_leader, Errc::closed.
  virtual void submit_barrier(OffsetHandler done) { done(unsupported("submit_barrier")); }

  // Makes submit() and appends with Ack::quorum also wait until `members` replicas have stored the
  // entry, counting the leader and non-voters. If that takes too long, they fail with
  // Errc::indeterminate. 0, the default, waits for the commit only. The setting is not stored or
  // replicated: set it on every replica. May be called before start().
  virtual Result<void> set_write_quorum(std::uint32_t /*members*/) {
    return unsupported("set_write_quorum");
  }

  // Calls `done` with `end` once the records below it are committed and stored by the write quorum,
  // for example to acknowledge a retried append. Calls it exactly once; inside this call only if
  // the log is not open. Errors: Errc::not_leader, Errc::indeterminate, Errc::closed.
  virtual void await_write_quorum(Offset /*end*/, OffsetHandler done) {
    done(unsupported("await_write_quorum"));
  }

  // Adds a listener, which stays until stop(). May be called before start(). Both callbacks are
  // first called with the current state, as soon as the log is open.
  virtual Result<void> watch(ReplicationListener /*listener*/) { return unsupported("watch"); }
  // NOLINTEND(performance-unnecessary-value-param)

  // Whether the log may be compacted. A replicator that returns true must send a ReplicaImage to
  // replicas that lack compacted entries. Called before start(), and the result must not change.
  virtual bool supports_compaction() const noexcept { return false; }

  // Like append(), for Log::append_async. Keeps the order of the calls, and borrows `batch` until it
  // returns. Unless it throws, it calls `done` exactly once: inside this call, or on any thread before
  // stop() returns. The default waits for append(), so only one batch is in flight at a time.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): implementations keep the callback
  virtual void append_async(const ReplicaEntry& batch, Ack ack,
                            std::function<void(const Result<OffsetRange>&)> done) {
    done(append(batch, ack));
  }

  // Whether the log may have a checkpoint. A replicator that returns true must send a ReplicaImage
  // to replicas that lack deleted entries of such a log. The result must not change.
  virtual bool supports_checkpoints() const noexcept { return false; }

  // Whether a replica needs none of the records that its source has deleted. Otherwise the log
  // warns with the event `records_skipped` when it skips some without receiving a checkpoint.
  virtual bool expects_skipped_records() const noexcept { return false; }

  // Like append_async(), but gives Errc::conflict unless the conditions of `options` hold.
  virtual void append_if(const ReplicaEntry& /*batch*/, const AppendOptions& /*options*/,
                         const std::function<void(const Result<OffsetRange>&)>& done) {
    done(unsupported("append_if, which conditional appends need"));
  }

  // The members below are for named readers. They block, except for close_reader(). The log has
  // validated the name, and makes one call at a time for it. A change succeeds once it is committed
  // and ReplicaLog::set_positions has reported it. Errors: Errc::locked (another replica's user has
  // the name), Errc::not_leader, Errc::indeterminate (it may still take effect), Errc::timed_out,
  // Errc::no_space, Errc::invalid_argument (too many names), Errc::failed, Errc::closed, ENOTSUP.

  // Makes the caller the name's user, and returns where it resumes, which is not above the local
  // high watermark. Earlier users can no longer commit. A new name begins at `start`. Unless
  // `is_exact`, that is only the local start, and the name may begin later if other replicas have
  // deleted more.
  virtual Result<OpenedReader> open_reader(std::string_view /*name*/, Offset /*start*/,
                                           bool /*is_exact*/) {
    return unsupported("named readers");
  }
  // `offset` is not above the local high watermark.
  virtual Result<void> commit_reader(std::string_view /*name*/, Offset /*offset*/) {
    return unsupported("named readers");
  }

  virtual void close_reader(std::string_view /*name*/) noexcept {}  // the position stays
  // Succeeds if there is no such name.
  virtual Result<void> remove_reader(std::string_view /*name*/) {
    return unsupported("named readers");
  }

 private:
  friend struct detail::LogAccess;
  detail::Attach attach_ = detail::attach_replica;

  static Error unsupported(const char* member) {
    return {std::make_error_code(std::errc::not_supported),
            std::string("this Replicator does not implement ") + member};
  }
};

}  // namespace varve::inline v0
