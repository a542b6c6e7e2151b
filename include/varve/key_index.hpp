// KeyIndex: the latest record of each key. With it, a compacted log is a durable map.
//
//   KeyIndex index(log);
//   log.append("color", "green").value();
//   if (const auto record = index.find("color").value()) use(*record->value);
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "varve/batch.hpp"
#include "varve/export.hpp"
#include "varve/log.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

// Each call first reads on to the log's visible end, and then answers as a scan of the whole log
// would. So it sees every append of this Log that has returned, and works beside a writer in another
// process. On a replica it sees what is committed there. A key is absent if its last record is a tombstone, or was deleted by
// retention or a trim. Records without a key are ignored.
//
// The index is only in memory: about 30 bytes for each key of the log, whatever its length, and more while it grows. It has no file or thread, holds back no deletion, and
// keeps no segment open between calls. The first call reads the whole log.
// So does one after a suffix truncation, and one that misses a record which compaction has removed.
//
// Thread-safe, but lookups take turns; use one index for each thread to run them in parallel. The Log
// may be moved. Once it is closed or destroyed, and in a forked child, calls return Errc::closed.
class VARVE_EXPORT KeyIndex {
 public:
  class Listing;

  // Adds the records to append to an empty batch. `latest` is what find() has returned.
  using Change = std::function<void(const std::optional<OwnedRecord>& latest, Batch& batch)>;

  // Reads nothing yet. The log may be read-only. Any member may throw std::bad_alloc.
  explicit KeyIndex(Log& log);
  KeyIndex(KeyIndex&&) noexcept = default;  // the source can only be assigned to or destroyed
  KeyIndex& operator=(KeyIndex&&) noexcept = default;
  ~KeyIndex() = default;

  // Returns a copy of the key's latest record, which has a value, or nullopt if the key is absent.
  //
  // Errc::corrupt: that record is damaged, or later ones are, which may have had the key. It never
  // returns an older value instead. The error lasts until the key is written again, or the damage is
  // repaired, trimmed or salvaged. Other errors: Errc::timed_out (an append that has returned still
  // waits for an earlier one's sync), Errc::failed, and those of Reader::next().
  Result<std::optional<OwnedRecord>> find(AnyBytes key) const;

  // Begins to list the latest records. Errors: as find(); any damage in the log may hide a key.
  Result<Listing> records() const;

  // Appends `records` as one batch if find(key) would still return `latest`, which is compared by its
  // offset and epoch. The check is atomic with the append, and appends of other keys do not fail it.
  //
  // Errors after which nothing was appended: Errc::conflict (the key has changed), Errc::timed_out
  // (other appends have overtaken this one for 10 s), Errc::invalid_argument (`options` has a
  // condition), and those of find(). Otherwise those of Log::append.
  Result<OffsetRange> append_if(AnyBytes key, const std::optional<OwnedRecord>& latest,
                                std::span<const Record> records, AppendOptions options = {});

  // Reads, modifies and writes a key atomically: repeats find(), `change` and append_if() until there
  // is no conflict. `change` runs on this thread without a lock, and its exceptions are passed on. If
  // it adds no record, nothing is appended and the result is an empty range.
  // Errors: Errc::invalid_argument (`change` is empty), and those of append_if() but Errc::conflict.
  Result<OffsetRange> update(AnyBytes key, const Change& change, AppendOptions options = {});

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

// The keys that the log had when the listing began, the least recently written first. Each comes
// once, with the record that is its latest at that moment, unless it was deleted meanwhile. It takes
// 20 bytes for each key, and may outlive its KeyIndex. Like a Reader, it keeps segments open until it
// has ended or is destroyed. One thread at a time.
class VARVE_EXPORT KeyIndex::Listing {
 public:
  Listing(Listing&&) noexcept;  // the source can only be assigned to or destroyed
  Listing& operator=(Listing&&) noexcept;
  ~Listing();

  // Returns the next record, or nullopt after the last. After an error it stays at the same key.
  // Errors: Errc::offset_out_of_range (the suffix was truncated; begin again), and those of find().
  Result<std::optional<OwnedRecord>> next();

 private:
  friend class KeyIndex;
  struct State;
  explicit Listing(std::unique_ptr<State> state) noexcept;

  std::unique_ptr<State> state_;
};

}  // namespace varve::inline v0
