// Options: how a log is opened, appended to and read.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "varve/batch_view.hpp"
#include "varve/cipher.hpp"
#include "varve/compression.hpp"
#include "varve/detail/base/attach.hpp"
#include "varve/environment.hpp"
#include "varve/logger.hpp"
#include "varve/observer.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// What an append survives once it has returned.
enum class Ack : std::uint8_t {
  os,    // the death of this process, however sudden: the operating system has the bytes
  disk,  // a loss of power: the medium has the bytes
  // The loss of any minority of the replicas: the media of a majority have the bytes. Without
  // replicas: as disk.
  quorum,
};

class BatchCompactor;  // see batch_compactor.hpp
class Journal;         // see journal.hpp
class Replicator;      // see replicator.hpp

// Background flushes for appends with Ack::os: they bound how many of the last records a loss of
// power can take. A flush starts when either limit is reached. Zero: no such limit.
struct SyncPolicy {
  std::uint64_t every_bytes = 0;
  std::chrono::milliseconds every{0};
};

// Automatic removal of the oldest segments; only whole, sealed ones. Zero: no such limit. Checked
// in the background (see Background) when the log was opened, when a segment was sealed, and when
// one becomes too old.
struct Retention {
  // The oldest segment is removed as long as those after it have at least this many bytes in total.
  // So a log can exceed this by up to two Options::segment_bytes. Files are deleted a few at a
  // time; while much is appended, some dozens more may be on disk. Other processes that read the
  // log keep a few, too: see Access::read_only.
  std::uint64_t bytes = 0;

  // A segment is removed when the last append to it is this old; the append that started the next
  // segment counts, too. What counts is the log's own append time, not the timestamp of a record.
  //
  // To make this possible, the active segment is sealed when its first append is this old. So a
  // record is gone at most twice this time after its append; one that a crash left in the active
  // segment, this time after the log was opened again.
  std::chrono::milliseconds age{0};

  // `age` counts from the greatest timestamp of a segment's records instead, unless that is
  // negative. So old records are removed within seconds of their append, and a timestamp in the
  // future holds back its segment and all later ones.
  bool by_timestamp = false;
};

// Key compaction: of all records with the same key, only the latest is kept, at its offset. A
// record without a value (a tombstone) says that its key was deleted, and is itself removed after a
// while. The order of records never changes, offsets of removed records are not reused, and readers
// skip them. Runs when a segment was sealed and when the log was opened. Only sealed segments are
// compacted, and only records in sealed segments supersede others.
//
// Needs free disk space for a copy of the largest segment. A reader always sees the latest record
// of each key, but may miss the ones that it superseded. A tombstone stays until all pins and named
// readers have passed it.
struct Compaction {
  // A pass starts when this share of the bytes that may be compacted has not been examined by a
  // pass yet.
  double min_dirty_ratio = 0.5;

  // Records are not compacted until this long after their append, by the log's own append times.
  // The first segment with a younger record, and all segments after it, are left alone.
  std::chrono::milliseconds min_lag{0};

  // A pass starts in any case when the oldest record not examined yet is this old; the active
  // segment is sealed at this age for it. Zero: no such limit.
  std::chrono::milliseconds max_lag{0};

  // How long a tombstone is kept, counted from the first pass that saw it. A reader that reads the
  // log from its start within that time learns that the key was deleted. The first pass after that
  // removes it, once all pins and named readers have passed it. If nothing is appended any more,
  // call Log::compact or set `expire_when_idle`.
  std::chrono::milliseconds delete_retention = std::chrono::hours(24);

  // The most memory that a pass takes to remember keys: 24 bytes a key, and a quarter of the memory
  // stays free. If there are more keys, the pass uses temporary files of up to 32 bytes a record.
  // With a cipher, or without room for them, further passes handle the rest. Keys are identified by
  // 128-bit hashes with a random seed: among a million keys, the chance that any two collide is one
  // in 10^26.
  std::uint64_t key_map_bytes = 64u << 20;

  // The most bytes that background compaction reads in a second, and so about the most that it
  // writes. Zero: unlimited. The logs of a process are compacted one after the other.
  std::uint64_t bytes_per_second = 64u << 20;

  // Neighbouring segments become one where what is left of them fits Options::segment_bytes, and
  // Retention::age allows it. To be turned off where these are not what the log is otherwise opened
  // with: retention forgets whole segments, so larger ones would keep more records, and longer.
  bool join_segments = true;

  // The hooks below run on the thread that compacts. They must not call compact(), tick() or
  // close().

  // Only segments that end at or before the returned offset are compacted, and only their records
  // supersede others. Called before each pass, and every second while it holds segments back.
  // Empty: no limit.
  std::function<Offset()> limit{};

  // Called with each batch that is stored with a codec and still has all its records, possibly
  // several times. If it returns true, the whole batch is removed and its records supersede none.
  // The result for a batch below `limit` must never change.
  std::function<bool(const BatchView&)> discard{};

  // Records without a key are removed. A log has them if it was not always compacted.
  bool remove_keyless = false;

  // A pass also starts when a tombstone has expired. These passes read all sealed segments, and are
  // at least a quarter of `delete_retention` apart. One runs within ten minutes of opening the log.
  bool expire_when_idle = false;

  // Called before each pass, which then owns the result. Empty or null: a batch from Log::submit
  // that loses records is stored in the log's own encoding.
  std::function<std::shared_ptr<BatchCompactor>()> batches{};

  detail::Attach attach = detail::attach_compaction;  // no setting: leave it as it is
};

// How Log::compact goes about it.
struct CompactOptions {
  bool dry_run = false;  // only say what would be done; of a log that is open for reading, too
  // Bytes read of all there are to read, in each pass; must not call compact(), tick() or close().
  Progress progress{};
};

enum class Access : std::uint8_t {
  read_write,  // one Log at a time, among all processes; see Options::open_timeout
  // Any number, also while a writer is running (see Options::file_mode); writes nothing, not
  // even a lock. A segment that the writer removes takes room on the disk for as long as it is open
  // here: a second or so, even if nobody uses this log any more, but for up to five, and two for
  // each Reader. Once more than four sealed segments were read that takes a thread, shared by all
  // logs of the process; with Background::manual there is none, and no more are kept open.
  // The one exception to writing nothing is Options::reader_pins.
  read_only,
};

// What opening for append does about a tail that was never durable and is torn.
enum class Recovery : std::uint8_t {
  drop_torn_tail,  // cut it off and report it
  // Answer Errc::corrupt, so that somebody looks first, and then opens it once with the above:
  // there is nothing to salvage.
  fail_on_any_damage,
};

// Who does the log's background work: preparing segments, sealing them, deleting files, compaction,
// and the flushes of SyncPolicy.
enum class Background : std::uint8_t {
  // Threads of varve's, shared by all logs of the process: two to four for one log, a few more for
  // several, so that the disk of one does not hold up the others, and another if any is compacted.
  thread,
  manual,  // the host, by calling Log::tick(); what cannot wait is done by the call that needs it
};

#ifdef _GLIBCXX_DEBUG
// libstdc++'s debug mode changes the layout of containers. The tag makes Log::open() fail to link
// with a varve that was built without that mode, where it would crash.
struct [[gnu::abi_tag("glibcxx_debug")]] Options;
#endif

// No time in it may be negative.
struct Options {
  Access access = Access::read_write;
  bool create = true;  // make the directory, but not those above it, and the log if there is none

  // Size of a segment: 16 KiB to 1 GiB, a multiple of 4096. A record never spans two segments. A
  // segment may be sealed before it is full: see docs/log/deleting.md. Disk space is
  // freed by whole segments, so they are made smaller if this exceeds a quarter of the free space.
  // About 1 MiB of the active segment, or all of a smaller one, is kept ready on disk and in
  // memory: choose a smaller size if you have thousands of logs.
  std::uint32_t segment_bytes = 64u << 20;

  // The sparse index has an entry about every this many bytes; at least 1024.
  std::uint32_t index_interval_bytes = 4096;

  // The greatest encoded size of one append, with 10 bytes for the time of each record. nullopt: 16
  // MiB, or what fits a segment if that is less.
  std::optional<std::uint32_t> batch_bytes_max{};

  // The first record's offset in a log that is being made; an existing log keeps its own.
  Offset first_offset{};

  // A segment that has records is sealed once its first append is this old, however small it is.
  // Zero: not before it is full.
  std::chrono::milliseconds segment_age{0};

  // How many of the most recently appended bytes may stay in the system's page cache. Older sealed
  // segments are dropped from it once they are durable, unless a reader has them mapped, so that
  // heavy appending does not evict what the host needs. Reading them later goes to the disk.
  // So are the older ones that a Reader passes after it has scanned this many bytes.
  // Reads also leave no more than this mapped; unless memory is locked, random reads may exceed it
  // while they go on. nullopt: the system decides.
  std::optional<std::uint64_t> page_cache_bytes = std::uint64_t{1} << 30;

  Retention retention{};

  // nullopt: no background compaction. Otherwise each appended record must have a key
  // (Errc::invalid_argument); records without one that are already in the log are kept.
  std::optional<Compaction> compaction{};

  SyncPolicy sync{};
  Recovery recovery = Recovery::drop_torn_tail;
  Background background = Background::thread;
  std::shared_ptr<Observer> observer{};
  std::shared_ptr<Logger> logger{};            // null: nobody hears of events
  std::shared_ptr<Environment> environment{};  // null: the system's clock and random numbers

  // How appends are compressed that do not say so themselves: each by itself, so it pays for
  // batches, not for small records one by one. What does not get smaller is stored as it is.
  Compression compression{};

  // To read what was compressed with them, and for AppendOptions::compression; that of
  // `compression` need not be among them. Of several with the same id the first counts.
  std::vector<std::shared_ptr<const Codec>> codecs{};

  // Keeps this log and its replicas alike. Null: the log is on its own. A log is replicated from
  // its beginning or never; raft::import_log copies an existing one into a new replica. Compaction
  // needs Replicator::supports_compaction.
  std::shared_ptr<Replicator> replicator{};

  // The permissions of the log's files, regardless of the umask: 0640 lets the group read. It must
  // include 0600 and fit 0666. Opening for writing also applies it to the existing files, and lets
  // everyone who may read them enter the directory. nullopt: new files get the mode and group of
  // the MANIFEST, so chmod and chgrp last; a new log gets 0600. Ignored when the log is opened on a
  // StorageBackend: pass the mode to open_file_storage instead.
  std::optional<std::uint32_t> file_mode{};

  // The disk space and memory that a new segment starts with, at least 16 KiB. The reservation
  // doubles as the segment fills, by at most an eighth of it. Small values suit thousands of mostly idle logs, at the cost of a
  // few more stalls in each new segment. Zero: 1 MiB, then steps of an eighth of a segment.
  std::uint32_t reserve_bytes = 0;

  // How many bytes of full segments may wait to be synced and sealed; one segment always may. Beyond
  // that, appends wait for the disk. This bounds what opening must sync and verify after a crash. A
  // larger value absorbs longer bursts of Ack::os appends that are faster than the disk.
  std::uint64_t backlog_bytes_max = 128u << 20;

  // How many bytes the unfinished calls of Log::append_async may hold; one call always may. Beyond
  // that, it fails with EAGAIN. A call counts for its records and about 250 bytes more. The calls of
  // sync_async have a separate limit of the same size.
  std::uint64_t async_bytes_max = 16u << 20;

  // Stores each append in a frame of its own, so that Reader::at_batch_end and Reader::next_batch
  // find the end of every one. That takes about 60 more bytes for each small append. A replicated
  // log always does so.
  bool keep_batch_ends = false;

  // Encrypts the values and every new batch and checkpoint, and decrypts stored ones; see
  // varve/encrypt/keys.hpp. Reads that lack the key fail with Errc::unsupported_format. So does
  // opening for writing with a cipher that cannot decrypt the last record, checkpoint or values, or
  // has another secret for one of Log::key_names(). So does storing any of them without a cipher,
  // once the log was opened for writing with one that encrypts. Give every replica the same keys.
  std::shared_ptr<const Cipher> cipher{};

  // For a tool that maintains the logs of other programs: an existing log stays in plain text, or
  // encrypted, whatever Cipher::encrypts_new_data says.
  bool keep_encryption = false;

  // Shares its syncs with the journal's other logs; see journal.hpp. Null: the log syncs its own
  // files. A log that needs a journal after a crash looks here first, and then at the journal's
  // earlier path. If both fail, opening for writing returns Errc::corrupt.
  std::shared_ptr<Journal> journal{};

  // Called on a thread of the replicator when this replica's records are about to be replaced by a
  // copy of another's, which may be compacted more or less. Invalidate what you derive from them,
  // then call `install` once and return its result. Any other error fails the replica. It must not
  // call the log or throw.
  std::function<Result<void>(const std::function<Result<void>()>& install)> install_image{};

  // Bounds the log: appends fail with Errc::full while the sealed segments leave less than
  // `segment_bytes` of this size. So Metrics::bytes exceeds it by at most one append and a 4 KiB
  // header. The limit deletes nothing: retention, truncation, checkpoints and compaction make room.
  // It must be at least Retention::bytes plus twice `segment_bytes`; if the default `segment_bytes`
  // is too large for that, segments get an eighth of the difference. A full log with `compaction`
  // compacts itself, and accepts tombstones for up to one more segment. A replica checks its own
  // size before it proposes an append, and stores all that was proposed. Zero: no limit.
  std::uint64_t log_bytes_max = 0;

  // For the writer: lets read-only logs set and remove named pins, which hold back retention like
  // the writer's own. They need write access to the directory. The log stores this setting, so it
  // stays on when a later writer omits it.
  bool reader_pins = false;

  // How long Log::open waits: a writer for the lock, and a read-only log for a writer to create the
  // log and its directory. After that it fails as it does without waiting. Writers get the lock in
  // the order of their calls, among all processes. One that is paused while it waits is passed over.
  std::chrono::milliseconds open_timeout{0};

  // Deletes the sealed segments that all named readers (Log::open_reader) and all pins have passed,
  // and on a full disk the active one too. Without a named reader or named pin it deletes nothing,
  // and a pin whose name begins with `varve.archive` is not enough. Deletion follows a commit at
  // once, or within a second if another process made it. Implies `reader_pins`.
  bool delete_consumed = false;

  // Whether the space of deleted records is reused for new segments or freed in small steps, so that
  // deleting does not stall syncs. The records then stay on the disk for up to a minute, and those
  // below the start in the first segment until that is deleted. False: truncations and checkpoints
  // erase their records before they return, for which each copies up to a segment. Nullopt: true for
  // files of at least 1 MiB, while 256 MiB of the disk are free.
  std::optional<bool> reuse_segments{};

  // Keeps the disk space for a checkpoint that is up to this many bytes larger than the current one,
  // so that Log::checkpoint succeeds on a full disk. While the disk has no room for that, appends fail
  // with Errc::no_space. Zero: a log that has a checkpoint, or is passed to checkpoint_due(), keeps
  // the space for one that is larger by a quarter, 1 MiB or the records that checkpoint_due() has seen
  // since, whichever is most, but by at most a sixteenth of the free space. Any other log without
  // `reserve_bytes` does the same while less than 256 MiB of the disk are free.
  std::uint64_t checkpoint_reserve_bytes = 0;

  // Makes the log a buffer of the newest records. At `log_bytes_max`, which the writer must set, it
  // deletes its oldest segment instead of refusing an append, whatever readers and pins hold it; with
  // Background::thread it does so half a segment earlier, so that no append waits. A
  // checkpoint still holds its records, and a full disk still refuses appends. Named readers of this
  // Log continue at the oldest record that is left, and count the others in Reader::dropped; a
  // read-only log sets the option for that. A replicated log refuses it with Errc::invalid_argument.
  bool drop_oldest = false;

  // With `unique`, a new log begins at a random epoch, and a writer skips epochs if it finds that
  // the files are a copy, whatever tool has made it. With `next`, a new log begins at epoch 1 and
  // nothing is skipped, so (epoch, offset) can repeat. A replicator chooses the epochs of its log.
  CopyEpoch epoch = CopyEpoch::unique;

  // A writer stores its retention, compaction, bounds and sizes in the log, for the `varve` command
  // to obey. No program takes its options from there. True leaves the stored ones as they are: for a
  // tool that writes to the log of another program, or to one that `varve configure` has set up.
  bool keep_settings = false;
};

struct AppendOptions {
  std::optional<Ack> ack{};  // nullopt: Ack::disk, or Ack::quorum if the log is replicated

  // Null: Options::compression. An empty Compression stores this batch as it is. The codec, if
  // there is one, is among those that the log was opened with. Borrowed until append returns.
  const Compression* compression = nullptr;

  // Conditions, which are checked atomically with the append: that its first record gets this
  // offset, and that its records get this epoch (see Log::epoch). If one does not hold, nothing is
  // appended and the result is Errc::conflict, with Error::actual_end().
  std::optional<Offset> expected_end{};
  std::optional<Epoch> expected_epoch{};

  // How long the call waits while the log is full (Errc::full), its disk is full (Errc::no_space),
  // or the queue of append_async is full (EAGAIN). Then it returns that error. append_async waits
  // before it queues the records, so `done` can still get one of the first two. It does not wait in
  // an append's handler, on varve's service threads, or with Background::manual. An event loop leaves
  // this zero and uses Log::watch_room.
  std::chrono::milliseconds room_timeout{0};
};

// Up to where a reader sees.
enum class Visible : std::uint8_t {
  committed,  // up to high_watermark(): in a log without replication all that was appended
  durable,    // the same up to durable_offset(): nothing that a loss of power could take back
  // Up to end_offset(): of a replicated log also what the replicas may yet decide against.
  appended,
  // The default. Like `committed`, but it stops before a record whose append still waits for its sync, or has
  // failed in it. A record with Ack::os is visible at once, if no earlier one waits.
  acknowledged,
};

struct ReadOptions {
  std::optional<Offset> until{};  // stop before this offset
  Visible visible = Visible::acknowledged;

  // Reads the records below `from` in descending order, down to and including `until`, or else to
  // the log's start. If `from` is above what is visible at the first read, it begins with the newest
  // visible record. If records from `until` on are gone, or the log's start has passed the reader, it
  // ends with Errc::offset_out_of_range.
  bool newest_first = false;
};

}  // namespace varve::inline v0
