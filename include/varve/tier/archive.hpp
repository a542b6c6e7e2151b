// Archive: the older segments of a log, in an object store.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "varve/cipher.hpp"
#include "varve/export.hpp"
#include "varve/inspect.hpp"
#include "varve/log.hpp"
#include "varve/tier/cache.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::inline v0::tier {

inline constexpr std::string_view default_pin_name = "varve.archive";
inline constexpr std::size_t attachment_bytes_max = 64u << 20;

// One object of an archive.
struct ArchivedSegment {
  std::string key{};  // within the store
  OffsetRange offsets{};
  std::uint64_t bytes = 0;
  std::optional<Timestamp> newest{};  // the greatest timestamp of its records
  Timestamp last_append{};            // by the log's clock; retention uses this
};

// One line of records in an archive. An archive has one history until a log that went back in time
// continues it: see Archive::fork().
struct ArchiveHistory {
  std::uint64_t id = 0;      // 0 for the first
  std::uint64_t parent = 0;  // it shares that history's objects up to `fork`
  Offset fork{};
  OffsetRange offsets{};  // with the shared objects

  // Compared with the history of the Archive that was asked:
  Offset shared_end{};                // both have the same objects below it; offset_max for itself
  std::uint64_t abandoned_bytes = 0;  // in its own objects that the Archive does not use

  // It was forked after the newest history, and replaces that one if it is ever pushed to.
  bool pending = false;
};

// An object in the cache. It stays there while the pointer to it is held.
struct LoadedSegment {
  ArchivedSegment info;
  std::string attachment;  // from PushOptions::attach
  std::shared_ptr<StorageBackend> files;
  Log log;  // read-only
};

struct ArchiveOptions {
  std::string prefix{};            // the archive's folder within the store; see check_key()
  std::shared_ptr<Cache> cache{};  // null: one of its own, with the default CacheOptions
  std::uint32_t read_ahead = 2;    // objects downloaded after the one being read, if they fit
  std::vector<std::shared_ptr<const Codec>> codecs{};  // as Options::codecs
  std::stop_token stop{};                              // ends transfers with ECANCELED
  std::optional<std::uint64_t> history{};              // nullopt: the newest at open()
  std::shared_ptr<const Cipher> cipher{};  // as Options::cipher; to read or compare records
};

struct PushOptions {
  std::optional<Offset> until{};  // only segments that end at or before it

  // This named pin is kept at the first offset that is not archived, so Options::retention deletes
  // only what has been uploaded. Empty: no pin. For a read-only log it needs write access to the
  // directory, and turns on Options::reader_pins. Give each archive of a log a name of its own.
  std::string pin{default_pin_name};

  // Continue although records after the archive's end were deleted from the log. Readers and
  // verify() report the gap as Errc::corrupt.
  bool allow_gap = false;

  // Returns up to attachment_bytes_max bytes to store with those offsets. May be called on another
  // thread.
  std::function<std::string(OffsetRange)> attach{};

  Progress progress{};  // bytes of segments uploaded

  // Set it to false only if you have checked yourself that the archive holds this log's records.
  // push() then downloads nothing.
  bool compare = true;

  // Called on the caller's thread after each upload, before the pin moves. An error ends the push.
  std::function<Result<void>(const ArchivedSegment&)> uploaded{};
};

struct PushReport {
  OffsetRange offsets{};  // uploaded by this call
  std::uint64_t segments = 0;
  std::uint64_t bytes = 0;
};

struct ArchiveRestoreOptions {
  std::optional<Offset> from{};  // nullopt: the archive's start
  Progress progress{};           // bytes
};

struct ArchiveState;

// Reads archived records, and then those of the local log if it has one. One thread at a time. It
// may outlive its Archive, but not its Log.
class VARVE_EXPORT ArchiveReader {
 public:
  ArchiveReader(ArchiveReader&&) noexcept;
  ArchiveReader& operator=(ArchiveReader&&) noexcept;
  ~ArchiveReader();

  // The next record, valid until the next call, or nullopt if there is none yet. Blocks while an
  // object is downloaded.
  //
  // Errors: Errc::corrupt names the offsets of a damaged or missing object, and the next call
  // continues after them. Errc::offset_out_of_range: next_offset() was deleted or never existed.
  // After an error of the store, the next call tries again.
  Result<std::optional<RecordView>> next() &;

  // As Reader::wait. Without a local log it returns at once.
  Result<bool> wait(std::chrono::milliseconds timeout);

  void seek(Offset offset) noexcept;
  Offset next_offset() const noexcept;

 private:
  friend class Archive;
  struct Impl;
  explicit ArchiveReader(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

// Each object holds one sealed segment, and the listing is the catalog: an archive has no state
// outside the store. All members may be called from any thread; copies share one catalog. Members
// that use the store return its errors too (see ObjectStore).
class VARVE_EXPORT Archive {
 public:
  // Lists the archive, which may be empty. Errors: Errc::invalid_argument (a bad prefix, or it has
  // no ArchiveOptions::history).
  static Result<Archive> open(std::shared_ptr<ObjectStore> store, ArchiveOptions options = {});

  // Lists it again, to see the changes of other processes. It keeps its history.
  Result<void> refresh() const;

  // From the catalog, without a request. The first segment may begin before offsets().begin.
  OffsetRange offsets() const;
  std::vector<ArchivedSegment> segments() const;
  std::uint64_t bytes() const;
  std::uint64_t abandoned_bytes() const;  // in the objects that only other histories use

  // The encryption keys of the logs that were pushed, in order of their ids. Sends no request.
  std::vector<CipherKeyName> key_names() const;

  // Checks that a new log with ArchiveOptions::cipher may continue this archive. Unless the cipher
  // has all key_names(), and there are some, it downloads the last object. Errors:
  // Errc::unsupported_format if a key is wrong, or the key of the last record is missing.
  Result<void> check_keys() const;

  // Verifies and uploads, in order, the sealed and committed segments that the archive lacks. Call
  // it periodically; call Log::roll first to include the active segment. It is safe to interrupt.
  // Holds up to two segments in memory. Appends and reads continue meanwhile.
  //
  // Errors: Errc::invalid_argument (the archive holds another log, or is ahead of this one),
  // Errc::offset_out_of_range (see PushOptions::allow_gap), Errc::corrupt (a local segment is
  // damaged), Errc::unsupported_format (the log has other keys than the archive, or none).
  // Segments before the failure stay archived.
  Result<PushReport> push(Log& log, const PushOptions& options = {});

  // Durably deletes the records below `new_start`, and then the objects that hold no others.
  // `new_start` may be beyond the end; push() then continues from there. If the store refuses to
  // delete an object, the others are deleted, its error is returned, and the next call tries again.
  Result<void> truncate_prefix(Offset new_start);

  // As truncate_prefix(), but it deletes no object. It returns their keys once, for the caller to
  // pass to ObjectStore::remove() at any later time. refresh() finds those that are left.
  Result<std::vector<std::string>> expire_prefix(Offset new_start);

  // The start offset that `retention` allows at `now`, for truncate_prefix(). Retention::bytes
  // counts the archive and the part of `local` that is not archived. Sends no request.
  Offset retention_start(const Retention& retention, Timestamp now,
                         const Log* local = nullptr) const;

  // `local`, if given, is the log that continues the archive. It serves all offsets that it holds.
  // With ReadOptions::newest_first, every read fails with Errc::invalid_argument.
  ArchiveReader reader(Offset from, const Log* local = nullptr, ReadOptions options = {}) const;

  // As Log::find, over the archive and `local`. Usually downloads at most one object.
  Result<Offset> find(Timestamp time, const Log* local = nullptr) const;

  // The object that holds `offset`, downloaded if necessary. Errors: Errc::offset_out_of_range
  // outside offsets(), Errc::corrupt, Errc::unsupported_format.
  Result<std::shared_ptr<const LoadedSegment>> load(Offset offset) const;

  // The same without waiting: returns null unless the object is cached. `ready` is called on a
  // thread of the cache when the download has ended, and may destroy the cache. If the cache
  // is full of objects in use, nothing is started and `ready` is not called: try again later.
  Result<std::shared_ptr<const LoadedSegment>> try_load(Offset offset,
                                                        std::function<void()> ready) const;

  // Drops the cached copy of an object in which a reader found damage.
  void evict(const ArchivedSegment& segment) const;

  // Downloads every object and checks every frame. Damage and gaps are reported, not returned as
  // errors; Damage::file is the key.
  Result<VerifyReport> verify(const Progress& progress = {}) const;

  // Downloads and verifies the archive as a log in `directory`, which must be empty or missing.
  // The log can be appended to and pushed to this archive. Errors: Errc::corrupt,
  // Errc::offset_out_of_range (no archived record at `from`), those of join_snapshots().
  Result<SnapshotReport> restore(const std::filesystem::path& directory,
                                 const ArchiveRestoreOptions& options = {}) const;

  // The history that all members above use, and all histories with the newest last. These two and
  // select() send no request.
  std::uint64_t history() const;
  std::vector<ArchiveHistory> histories() const;

  // Another history of the same listing, with the same cache. Errors: Errc::invalid_argument.
  Result<Archive> select(std::uint64_t history) const;

  // Durably starts a new history and returns it. It shares the objects of this one that end at or
  // before `at`. It is pending until its first push(), which makes it the newest even if there is
  // nothing to upload. Use it for a log that was restored from an old copy, with the offset of the
  // copy's pin. Nothing is deleted or copied.
  // Errors: Errc::offset_out_of_range if `at` is beyond offsets().end.
  Result<Archive> fork(Offset at) const;

  // As fork(), for a caller that knows that `history` had the records below `at`. The listing need
  // not have them, or even that history. Objects that are put back later become part of the fork.
  // Errors: Errc::offset_out_of_range if `at` is beyond offset_max.
  Result<Archive> fork_from(std::uint64_t history, Offset at) const;

  // The keys that remain of this history's ancestors whose objects have all been deleted, oldest
  // first. Delete them to keep the listing short if you fork often. Sends no request.
  std::vector<std::string> spent_history_keys() const;

  // Lists the archive, and deletes the objects that only other histories use. Returns their bytes.
  // It is safe to interrupt. Errors: Errc::invalid_argument if this history is not the newest, or
  // if there are such objects while a history is pending.
  Result<std::uint64_t> prune();

 private:
  explicit Archive(std::shared_ptr<ArchiveState> state) noexcept : state_(std::move(state)) {}

  std::shared_ptr<ArchiveState> state_;
};

// The prefixes of all archives in a store, in order; "" is the store itself.
VARVE_EXPORT Result<std::vector<std::string>> find_archives(ObjectStore& store);

}  // namespace varve::inline v0::tier
