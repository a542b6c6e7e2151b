// Log: a durable, append-only sequence of records in a directory.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "varve/batch.hpp"
#include "varve/batch_view.hpp"
#include "varve/checkpoint.hpp"
#include "varve/detail/base/floor_timestamp.hpp"
#include "varve/export.hpp"
#include "varve/metrics.hpp"
#include "varve/named_reader.hpp"
#include "varve/observer.hpp"
#include "varve/options.hpp"
#include "varve/pin.hpp"
#include "varve/reader.hpp"
#include "varve/record.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"
#include "varve/snapshot.hpp"
#include "varve/storage.hpp"
#include "varve/subscription.hpp"
#include "varve/types.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0 {

namespace detail {
struct LogAccess;
}  // namespace detail

// The log. All members may be called from any thread, also while another one calls close(): they
// finish or answer Errc::closed. Moving and destroying must not run beside anything, but a handler
// of append_async() or submit() may destroy the Log.
//
// Calls act after the appends that append_async() and submit() have accepted, without waiting for
// their handlers. On a replica they wait for the replicator, or return EDEADLK on its own thread;
// the offsets, segments(), find() and reader() of a replica do not wait.
//
// After fork() a Log belongs to the parent: in the child, every call that can fail returns
// Errc::closed, except that closing and destroying it do nothing. The offsets stay as they were, and
// epoch(), segments() and metrics() are empty.
//
// start_offset() <= durable_offset() <= end_offset() always holds. Records in [start_offset(),
// end_offset()) can be read; those below durable_offset() survive a loss of power. When a write or
// sync has failed (Errc::failed) end_offset() goes down to durable_offset(): the records after it
// may never have reached the medium, and only opening the log again tells which did. In a log with
// Options::replicator, readers see by default only what is below high_watermark(): what the
// replicas have agreed on. Records after it may still be discarded, and then end_offset() goes
// down, too.
class VARVE_EXPORT Log {
 public:
  // Opens the log in `directory`, creating it if there is none (Options::create; parent directories
  // are not created), and recovers it if it was not closed properly. Recovery never drops durable
  // records, and modifies no segment except the last one of a replica. recovery() reports what it
  // did.
  //
  // Errors: Errc::locked (another writer has the lock or waits for it, and Options::open_timeout is
  // over), Errc::corrupt (files are missing, or durable records are damaged at the end of a log that
  // was not closed: nothing was changed; open it read_only, or see salvage.hpp), Errc::not_a_log,
  // Errc::unsupported_format, Errc::invalid_argument (options), Errc::no_space, or the system's own.
  // Other damage does not keep a log from opening: the Reader that meets it tells, or verify().
  static Result<Log> open(const std::filesystem::path& directory, Options options = {});
  static Result<Log> open(std::shared_ptr<StorageBackend> storage, Options options = {});

  Log(Log&&) noexcept;  // what was moved from can be assigned to and destroyed, nothing else
  Log& operator=(Log&&) noexcept;
  ~Log();  // closes; an error in that is lost, so call close() to see it

  // Makes everything durable and marks the log as closed properly, so that the next open is instant
  // (unless a full disk has no room for the mark). Appends and reads after it are refused.
  // Calling it again only answers the same. Errors, after which records that were not yet durable
  // may be lost: Errc::failed, Errc::no_space, or the system's.
  //
  // With Background::thread, it also applies retention, and does this writer's share of a compaction
  // that is due; see docs/log/deleting.md.
  Result<void> close();

  // Appends a record and returns its offset once it is as safe as `options.ack` asks for.
  //
  // A replica must lead or have raft::Origin::forwards, and has two more errors. Errc::not_leader:
  // nothing was appended; Error::leader() is the leader if it is known. Errc::indeterminate:
  // leadership was lost during the append, and the record may or may not end up in the log.
  //
  // The outcome is unknown after Errc::failed (a write or sync failed) and std::bad_alloc: the record
  // may be there after reopening. Records that were acknowledged before are intact.
  //
  // Errors that append nothing:
  // - Errc::conflict, Errc::full: see AppendOptions.
  // - Errc::no_space, EMFILE and the like, or EIO from the next segment: a retry may succeed.
  // - Errc::invalid_argument: no key, though Options::compaction needs one.
  // - Errc::unsupported_format: the log needs an encryption key.
  // - Errc::offset_out_of_range: there are no more offsets.
  // - Errc::corrupt: a file that is not the log's has the name of its next segment.
  // - Errc::batch_too_large, Errc::read_only, Errc::closed.
  Result<Offset> append(const AnyRecord& record, AppendOptions options = {}) {
    return append_record(record.view(), options);
  }
  template <std::convertible_to<const Record&> Named>  // saves the conversion
  Result<Offset> append(const Named& record, AppendOptions options = {}) {
    return append_record(record, options);
  }

  // The same for a record with only a value, or with a key and a value: `log.append("paid")`.
  // `append("key", {})` does not compile, because `{}` could be the value or the options.
  Result<Offset> append(AnyBytes value, AppendOptions options = {}) {
    return append_record({.value = value}, options);
  }
  Result<Offset> append(AnyBytes key, AnyBytes value, AppendOptions options = {}) {
    return append_record({.key = key, .value = value}, options);
  }

  // Appends the records as one atomic batch: all of them or none, even across a crash. An empty
  // batch is refused. A batch is compressed as a whole, before the log's lock is taken, so other
  // appends do not wait for it. Errc::invalid_argument: the log was not opened with that codec, or
  // the codec has no such level.
  Result<OffsetRange> append(std::span<const Record> records, AppendOptions options = {});

  // Like append(), but copies the records and returns without waiting for the disk or for replicas.
  // A background thread appends them, in the order of these calls. A later call such as sync() or
  // end_offset() appends them first if necessary. Only `done` acknowledges them.
  //
  // If this succeeds, `done` (which may be empty) is called exactly once, in the order of the calls:
  // with the offsets when they are as safe as `options.ack` asks for, or with an error of append().
  // A failed append does not stop later ones. `done` runs on a background thread, in tick() with
  // Background::manual, or in close(); never inside this call. It may call append_async(), but must
  // not block, call tick(), or call close(). close() finishes the queued appends. A replica fails
  // those that are not committed within two seconds, with Errc::closed or Errc::indeterminate.
  //
  // Errors, after which nothing is appended and `done` is not called: EAGAIN (more than
  // Options::async_bytes_max would be in flight; see AppendOptions::room_timeout and watch_room()),
  // Errc::invalid_argument, Errc::batch_too_large, Errc::failed, Errc::closed, Errc::read_only, or
  // the system's if no thread starts.
  Result<void> append_async(const AnyRecord& record, AppendOptions options, SubmitHandler done);
  Result<void> append_async(std::span<const Record> records, AppendOptions options,
                            SubmitHandler done);
  Result<void> append_async(AnyBytes value, AppendOptions options, SubmitHandler done) {
    return append_async(AnyRecord{.value = value}, options, std::move(done));
  }
  Result<void> append_async(AnyBytes key, AnyBytes value, AppendOptions options,
                            SubmitHandler done) {
    return append_async(AnyRecord{.key = key, .value = value}, options, std::move(done));
  }

  // Appends already encoded batches if the log ends at `expected_end`, without waiting for a flush.
  // Each batch is atomic, and they get consecutive offsets. They are readable on return, and are
  // borrowed only until then. The log does not decode them, so it does not check them for keys.
  //
  // If submit succeeds, `done` (which may be empty) is called exactly once, in the order of
  // submission: with the offsets when they are as safe as `ack` asks for, or with Errc::failed. It
  // runs on a background thread, in tick() with Background::manual, or in close(); never inside
  // submit. It may submit again, but must not block, call tick(), or call close().
  //
  // If submit fails, `done` is not called. Errors: EAGAIN (the log ends elsewhere),
  // Errc::invalid_argument (a batch is malformed, or its codec is not among Options::codecs),
  // Errc::batch_too_large, or the system's if no thread starts: nothing was appended. After the
  // other errors of append(), the first few batches may have been appended: see end_offset().
  //
  // A replicated log treats every `ack` as Ack::quorum, and its batches are readable once they are
  // committed. EAGAIN and Errc::not_leader go to `done`; Replicator::submit has the details. A
  // batch's base_time becomes its append time, unless the previous batch has a later one.
  Result<void> submit(std::span<const EncodedBatch> batches, Offset expected_end, Ack ack,
                      SubmitHandler done = {});

  // Makes every record appended before the call durable; in a replicated log, on this replica only.
  // Errors: Errc::failed, Errc::closed, Errc::read_only.
  Result<void> sync();

  // Waits until the record at `offset` is as safe as `ack` asks for, and flushes if necessary. So
  // you can append many records with Ack::os, and then wait once for the last one. If `offset` has
  // not been assigned yet, this also waits for its append.
  //
  // The flush is often done by the caller's thread, and cannot be interrupted: where the medium
  // stalls, this returns when that is over, however short `timeout` is. A `timeout` of zero only
  // looks, and flushes nothing.
  //
  // In a replicated log, Ack::quorum means that the replicas agreed on a record at that offset.
  // After a change of leader this may be another record than the one that you appended with a
  // weaker Ack. Errors: Errc::timed_out (it is not that safe yet), Errc::closed, Errc::failed.
  Result<void> wait(Offset offset, Ack ack, std::chrono::milliseconds timeout) const;

  // Waits until the record at `offset` can be read. Errors: the same.
  Result<void> wait(Offset offset, std::chrono::milliseconds timeout) const;

  // Like wait(), but returns at once and calls `ready` when the record at `offset` is visible: see
  // watch.hpp. It starts no sync. `ready` gets Errc::closed or Errc::failed if the record can no
  // longer come, or the error that a read-only log met while it looked for it.
  //
  // The watches of a process share one thread, also with Background::manual. It sleeps until a
  // watched log changes, except that it polls read-only logs. Errors, after which `ready` is not
  // called: Errc::closed, Errc::invalid_argument (it is empty), or the system's if no thread starts.
  Result<Watch> watch(Offset offset, WatchHandler ready,
                      Visible visible = Visible::acknowledged) const;

  // Like watch(), for a retry after Errc::full, Errc::no_space or EAGAIN: calls `ready` when the
  // log, its disk and the queue of append_async() have room. A replica cannot see the other disks,
  // so after Errc::no_space it only pauses for up to 100 ms. It reserves nothing. Errors: as
  // watch(), and Errc::read_only.
  Result<Watch> watch_room(WatchHandler ready) const;

  // A cursor that reads `from` first, or with ReadOptions::newest_first the record before it. Never
  // fails by itself: the first read does, if `from` is out of range. Waits up to 3 s for the sync of
  // records in its range that append(), end_offset() or high_watermark() have already counted. If
  // that takes longer, reads return Errc::timed_out where they would end without those records.
  Reader reader(Offset from, ReadOptions options = {}) const;

  // Named readers, which resume at the position that Reader::commit stored. Details and errors:
  // named_reader.hpp. A name has one user at a time, in any process (Errc::locked).
  Result<Reader> open_reader(std::string_view name, const NamedReaderOptions& options = {});
  // Durably removes the position, also from a read-only log. Succeeds if there is none.
  Result<void> remove_reader(std::string_view name);
  // The positions, sorted by name. Without replication they are the named pins. Errors: as pins(),
  // and Errc::read_only (a replica that is open for reading only).
  Result<std::vector<NamedPin>> readers() const;

  // Returns a copy of the record at exactly `offset`. Use a Reader for consecutive records. Errors:
  // Errc::offset_out_of_range if the offset is outside [start_offset(), high_watermark()) or has no
  // record, for example after compaction; Errc::timed_out if its append still waits for its sync
  // after 3 s; otherwise those of Reader::next().
  Result<OwnedRecord> read(Offset offset) const;

  // Calls `handler` with every record from `from` on, existing and future ones: see
  // subscription.hpp. The Subscription may outlive the Log. Errors: Errc::offset_out_of_range,
  // Errc::closed, Errc::read_only (only with SubscribeOptions::pin), or the system's, if no thread
  // can be started.
  Result<Subscription> subscribe(Offset from, RecordHandler handler,
                                 const SubscribeOptions& options = {}) const;

  // Like subscribe(), for a state machine that has applied the records below `from`. If the
  // checkpoint is beyond the next record at first, or later replaces records that were not yet
  // delivered, this calls `restore` and continues at the checkpoint's offset. With `from` 0 it
  // restores any checkpoint. Both handlers run on the subscription's thread, and may call
  // checkpoint().
  //
  // It passes only the gaps that compaction and salvage have left. The subscription ends with
  // Errc::offset_out_of_range if records are gone and no checkpoint includes them, and with an
  // error of `restore`. On a replica it waits for the repair of damage instead of ending, and then
  // calls `restore` again if need be.
  // Errors: as subscribe(); Errc::invalid_argument for SubscribeOptions::skip_lost.
  Result<Subscription> replay(Offset from, RestoreHandler restore, RecordHandler apply,
                              const SubscribeOptions& options = {}) const;

  // The offset of the first record whose timestamp is at or after `time`; high_watermark() if there
  // is none. Timestamps need not be in order. It reads the records near that place, so its errors
  // are those of Reader::next(). A record that got its timestamp from a clock that was ahead matches
  // a time up to the present only if the next record with a plausible timestamp does.
  Result<Offset> find(Timestamp time) const;
  template <class Duration>  // fractions of a millisecond are cut off, as when a time is stored
  Result<Offset> find(std::chrono::sys_time<Duration> time) const {
    return find(detail::floor_timestamp(time));
  }

  // The same by RecordView::append_time, which the application cannot set. It is a binary search,
  // and fails for damage only if that hides the result. Errors: those of find().
  Result<Offset> find_append_time(Timestamp time) const;
  template <class Duration>
  Result<Offset> find_append_time(std::chrono::sys_time<Duration> time) const {
    return find_append_time(detail::floor_timestamp(time));
  }

  // Durably removes the records below `new_start`, and deletes the segments that hold no others.
  // The active segment is sealed for this once it holds about 1 MiB of removed records, or when the
  // disk is full. Their space may be freed later; see Options::reuse_segments. Pins do not hold it
  // back. Removes no records if `new_start` is not above start_offset().
  // Errors: Errc::offset_out_of_range (above end_offset()), Errc::invalid_argument (above the
  // checkpoint), Errc::failed, Errc::closed, Errc::read_only, or the system's. With
  // Options::reuse_segments off, an error may also say that the records are removed but not yet
  // erased; call it again then.
  //
  // In a replicated log this affects only this replica's copy. Records that replication still needs
  // are removed later in the background, also after a restart; varve::raft needs them for about ten
  // seconds after their commit.
  Result<void> truncate_prefix(Offset new_start);

  // Like truncate_prefix(), but `new_start` may be above end_offset(). The log is then emptied
  // atomically, and the next record gets that offset. Errors: Errc::invalid_argument (the log is
  // replicated, or its checkpoint is below `new_start`), or those of truncate_suffix().
  Result<void> skip_to(Offset new_start);

  // Stores the application's state after all records below `offset`, replaces the previous
  // checkpoint, and removes those records: durably, and in one atomic step. `save` writes the state
  // on the calling thread, without a lock of the log, so appends go on. Both checkpoints need disk
  // space meanwhile. Waits for a running compaction pass.
  //
  // Records that a pin protects or replication still needs are removed later in the background.
  // From now on nothing removes or compacts the records from `offset` on, and truncate_suffix()
  // cannot go below it. If `offset` is above end_offset(), the log drops all records and
  // continues there.
  //
  // Each replica of a replicated log stores checkpoints of its own, at any offsets up to its
  // high_watermark(). A replica that lacks removed records receives the checkpoint instead.
  //
  // Errors that leave the log unchanged: those of `save`, Errc::offset_out_of_range (`offset` is
  // below start_offset() or above a replica's high_watermark(), or truncate_suffix() went below it
  // meanwhile), Errc::invalid_argument (the log is compacted beyond `offset`, its replicator does
  // not support checkpoints, or `offset` is above the end while a pin, a named reader or
  // `keep_from` needs a record), Errc::unsupported_format (the log needs an encryption key),
  // Errc::no_space, Errc::closed, Errc::read_only. After Errc::failed or an I/O error, reopen the
  // log to see the outcome.
  Result<CheckpointInfo> checkpoint(Offset offset, const SaveHandler& save,
                                    const CheckpointOptions& options = {});
  Result<CheckpointInfo> checkpoint(Offset offset, AnyBytes state,
                                    const CheckpointOptions& options = {});

  // Opens the checkpoint, or returns nullopt if the log has none. Works on a read-only log too. A
  // later checkpoint may remove the records after this one before they are read; the Reader reports
  // that, and replay() handles it. Errors: Errc::corrupt (it is damaged or missing), Errc::closed,
  // Errc::unsupported_format (also if its key is missing), or the system's.
  Result<std::optional<CheckpointReader>> last_checkpoint() const;

  // Durably deletes the checkpoint, if there is one, and so lifts its limits. The state that it
  // held is lost. Errors: Errc::no_space, Errc::failed, Errc::closed, Errc::read_only.
  Result<void> remove_checkpoint();

  // Durably removes the records from `new_end` on, also in the middle of a batch. The next append
  // gets that offset and a higher epoch. After a crash either all of them are gone or none is. Pins
  // above `new_end` move to it. A Reader or Subscription that is already past `new_end` fails with
  // Errc::offset_out_of_range; a read-only Log notices within about 20 ms.
  //
  // Overwrites nothing, so existing snapshots and RecordViews stay intact. Appends wait while it
  // copies at most 1 MiB and one batch; see Options::reuse_segments. If an earlier call has left
  // removed records in a segment that ends at or after `new_end`, it first copies that segment
  // without them. The log may then end in an empty segment, as after roll(). Waits for a running
  // snapshot or compaction pass.
  //
  // Errors that leave the log unchanged: Errc::offset_out_of_range outside [start_offset(),
  // end_offset()], Errc::invalid_argument (the log is replicated, or is compacted or has a
  // checkpoint beyond `new_end`), Errc::no_space, Errc::corrupt, Errc::unsupported_format
  // (`new_end` splits a batch whose codec is missing), Errc::closed, Errc::read_only. After
  // Errc::failed, reopen the log to see the outcome.
  Result<void> truncate_suffix(Offset new_end);

  // Seals the active segment if it has records, so that retention, compaction and snapshots can use
  // it. Returns an offset below which all records are durable and in sealed segments, including all
  // that were appended before the call. In a replicated log this affects only this replica. Errors:
  // Errc::no_space, Errc::failed, Errc::closed, Errc::read_only.
  Result<Offset> roll();

  // Replace Options::retention and Options::compaction until the log is closed. A compaction pass
  // that is running finishes with the old settings. A change is stored with one sync; see
  // Options::keep_settings. Errors: Errc::invalid_argument (as for open), Errc::closed,
  // Errc::read_only, Errc::failed, or the system's if no thread starts or the change is not stored.
  Result<void> set_retention(const Retention& retention);
  Result<void> set_compaction(std::optional<Compaction> compaction);

  // Compacts all sealed segments now: for each key, only the latest record in them is kept, at its
  // offset. Tombstones stay for their retention time, and while they are pinned. Uses the memory
  // limit and retention time of Options::compaction (or the defaults of Compaction), but ignores its
  // dirty ratio, lags and rate limit. Appends and reads go on meanwhile. Nothing is lost if it fails
  // or is interrupted; segments that it has replaced by then stay replaced. A replica compacts only
  // its own files, and only the committed segments that its replicator has released.
  //
  // Errors: Errc::no_space, Errc::failed, Errc::closed, Errc::read_only (but for a dry run),
  // Errc::invalid_argument (a replica that is read-only, or whose replicator does not support
  // compaction), EBUSY (the replica is being replaced by a copy), Errc::unsupported_format (it
  // needs a codec that is not among Options::codecs), or the system's own. Segments that are damaged
  // are left alone.
  Result<CompactionReport> compact(const CompactOptions& options = {});

  // Protects the records from `from` on against Options::retention for as long as the Pin lives.
  // Errors: Errc::offset_out_of_range outside [start_offset(), end_offset()]; Errc::read_only,
  // because only the writer applies retention.
  Result<Pin> pin(Offset from) const;

  // Durably creates the named pin, or moves it in either direction. It protects the records from
  // `offset` on against retention, also across restarts. Details and errors: pin.hpp.
  Result<NamedPin> pin(std::string_view name, Offset offset, const PinOptions& options = {});

  // Durably removes the named pin. Succeeds if there is none. Errors: Errc::failed, Errc::closed,
  // Errc::read_only (also with Options::reader_pins, if the writer has set this pin),
  // Errc::locked (it is the position of an open named reader), Errc::corrupt, or the system's.
  Result<void> unpin(std::string_view name);

  // Return one named pin (nullopt if there is none), or all of them sorted by name. A read-only log
  // reads them from disk on each call. Errors: Errc::closed, Errc::corrupt, or the system's.
  Result<std::optional<NamedPin>> find_pin(std::string_view name) const;
  Result<std::vector<NamedPin>> pins() const;

  // The encryption keys that this log's data has used, in order of their ids. Needs no cipher, and
  // lists the directory on each call. Errors: Errc::closed, or the system's.
  Result<std::vector<CipherKeyName>> key_names() const;
  // The keys of the data that is stored now, in order of their ids. Reads the whole log. Errors:
  // Errc::invalid_argument (Options::cipher names no keys), Errc::corrupt, or as key_names().
  Result<std::vector<KeyUsage>> key_usage() const;
  // Durably encrypts the records, checkpoint and values that use key `id` with the current key.
  // Appends and reads go on. An error or crash loses nothing, and the next call continues. Errors:
  // Errc::invalid_argument (the key is current or unknown), EBUSY (a replica cannot rewrite its
  // newest records yet; the context says why), or those of key_usage() and compact().
  Result<void> retire_key(std::uint32_t id);

  // Writes a copy of this log, with every record appended before the call, to `directory`, which
  // must be empty and is created if it is missing. The copy is a verified log. Makes those
  // records durable here first, and is then varve::snapshot(): nothing waits for it, and records
  // that are deleted meanwhile may be left out. Works on a read-only log, too. Errors:
  // Errc::failed, Errc::closed, and those in snapshot.hpp.
  Result<SnapshotReport> snapshot(const std::filesystem::path& directory,
                                  const SnapshotOptions& options = {}) const;
  Result<SnapshotReport> snapshot(StorageBackend& to, const SnapshotOptions& options = {}) const;

  // The offsets of the first record kept, of the next one appended, and of the first that a loss of
  // power might take.
  Offset start_offset() const noexcept;
  Offset end_offset() const noexcept;
  Offset durable_offset() const noexcept;

  // Readers see the records below it once their appends are acknowledged, so a reader of new records
  // begins there. Without replication, the same as end_offset().
  Offset high_watermark() const noexcept;

  // The epoch that new records get.
  Epoch epoch() const noexcept;

  // The state of replication; Replication::Role::none if the log is not replicated, or was opened
  // read_only: only the process that takes part knows.
  Replication replication() const;

  // For reads that must not be stale: returns an offset such that every record that any replica
  // acknowledged before the call is below it. Waits for a leader, which asks a majority. Works only
  // on the leader (Errc::not_leader) or with raft::Origin::forwards. Errc::timed_out. Errc::read_only:
  // the log is a replica that another process has open. Without replication: high_watermark().
  Result<Offset> read_barrier(std::chrono::milliseconds timeout) const;

  // The segments, oldest first.
  std::vector<SegmentInfo> segments() const;
  // The current counters and gauges.
  Metrics metrics() const noexcept;
  // What recovery did when this Log was opened.
  const RecoveryReport& recovery() const& noexcept;
  const RecoveryReport recovery() const&& { return recovery(); }

  // Does the chores that are due (Background::manual) and returns. Harmless otherwise.
  Result<void> tick();

  // Closes the log's file descriptors if its files are synced and nothing was appended since the
  // previous call. With thousands of logs, call it every few seconds. The log stays open and locked.
  // It reopens its directory by path when needed, so it fails if that was moved, and an append can
  // return EMFILE. Thread-safe, and never waits for a sync. Does nothing in a read-only log.
  void close_idle_files() noexcept;

 private:
  friend struct detail::LogAccess;
  struct Impl;
  explicit Log(std::unique_ptr<Impl> impl) noexcept;

  Result<Offset> append_record(const Record& record, AppendOptions options);

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0
