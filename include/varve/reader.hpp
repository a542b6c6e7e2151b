// Reader: a cursor over a log, and an input range of its records.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>

#include "varve/batch_view.hpp"
#include "varve/detail/store/record_cursor.hpp"
#include "varve/export.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0 {

// Reads records in order of their offsets, verifying every byte that comes from storage. Holds the
// segment that it is in, so what it shows stays readable even when the log drops that segment. If
// the medium fails under a record that was handed out, its bytes read as zeros, and the reader ends
// in an error, at the latest where the records end that were verified together with it. Readers
// take no lock that an appender waits for. One thread at a time.
//
// After Log::close it returns the records that the Log had, and then Errc::closed. It catches up once
// more before that error if it has just returned a writer's last records, or has outlived its Log.
// In a forked child, or if the Log was closed before the Reader was made, every read fails so.
//
//   for (const RecordView& record : reader) ...       // stops when caught up, or at an error
//   if (auto status = reader.status(); !status) ...   // which of the two it was
//
// A Reader that has caught up is not finished: begin(), next() or wait() go on when there is more.
//
// With ReadOptions::newest_first it moves the other way. It always reads the records below
// next_offset(), also after seek(), and stands below damage once it has reported that. It gets no
// new records, so wait() returns at once and watch() fails. next_batch() returns decoded records, in
// ascending order within a batch, and at_batch_end() marks the oldest of these.
class VARVE_EXPORT Reader {
 public:
  class Iterator;

  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;
  Reader(Reader&&) noexcept;  // what was moved from can be assigned to and destroyed, nothing else
  Reader& operator=(Reader&&) noexcept;
  ~Reader();

  // The next record, or nullopt when there is none yet (or ReadOptions::until is reached). It stays
  // valid until the next call.
  //
  // Errors: Errc::corrupt names the file, the position and the offsets that are lost. A named Reader
  // stays before them, and repeats the error until you seek() to the end of
  // Error::damaged_offsets(). Any other stands after them, so that the next call reads on with what
  // is left; if the end of a read-only log is lost, its later calls return Errc::failed.
  // Errc::offset_out_of_range: the log no longer (or never) holds next_offset(), or
  // Log::truncate_suffix removed records below it; then the error repeats until seek().
  // Errc::unsupported_format: what comes next is compressed by a codec that is not among
  // Options::codecs; the Reader stays before it. Errc::closed: see above. Errc::timed_out: see
  // Log::reader; wait() and read again.
  Result<std::optional<RecordView>> next() &;
  Result<std::optional<RecordView>> next() && = delete;  // the record would go with the Reader

  // Returns the next records that are stored together and moves past them, or nullopt when there
  // are none yet. The result is valid until the next call. Errors: as next().
  //
  // A batch that is stored with the codec `verbatim` and still has all its records is returned as
  // BatchView::encoded, and the codec is not needed. It is returned whole, even if next_offset(),
  // ReadOptions::until or the log's start is inside it. All other records are returned decoded,
  // from next_offset() on; several small appends may come as one batch.
  Result<std::optional<BatchView>> next_batch(std::optional<CodecId> verbatim = std::nullopt) &;
  Result<std::optional<BatchView>> next_batch(std::optional<CodecId> = std::nullopt) && = delete;

  // Keeps the bytes of the BatchView::encoded that next_batch() has just returned valid until the
  // Reader is destroyed, without a copy. The Reader holds their segment, or their decrypted form,
  // for that long.
  void keep_batch();

  // Moves to the next record and says whether there is one; see record() and status().
  bool advance() { return cursor_->take() || go_on(); }
  const RecordView& record() const noexcept VARVE_LIFETIMEBOUND { return cursor_->record; }

  // Whether the record or batch that was just returned is known to end an append. All records up to
  // there can then be applied together without splitting an atomic batch. It is true at the latest
  // for the last visible record, unless ReadOptions::until hides the rest of its batch.
  //
  // Small appends share a frame of about 4 KiB, which does not store where each ends. It is true for
  // every append if the writer is replicated or has Options::keep_batch_ends, until compaction
  // merges the frames.
  bool at_batch_end() const noexcept;

  // Fine, or the error that the last advance, next() or loop ended with.
  Result<void> status() const;

  // Whether no record is left to come: ReadOptions::until is reached, or the log's start when it
  // reads newest first. This tells the end from a timeout, or from having caught up.
  bool at_end() const noexcept;

  // Goes to `offset`, which next() reads first.
  void seek(Offset offset) noexcept;

  // The offset of the record that comes next.
  Offset next_offset() const noexcept;

  // Waits until there is something to read (true) or the time is over (false). Returns false at
  // once if at_end(). Errors: Errc::closed or Errc::failed when all was read and no more can come;
  // otherwise what next() would fail with, except for damage that the Reader has moved past.
  Result<bool> wait(std::chrono::milliseconds timeout);

  // Like wait(), but returns at once and calls `ready` later: see watch.hpp. Call it when reading
  // has caught up. Success means that reading is worth another try; it also reports a suffix
  // truncation. The watch stays at the present next_offset(), and the Reader may be used or
  // destroyed meanwhile. `ready` gets the errors of Log::watch.
  //
  // Errors, after which `ready` is not called: that of status() unless the Reader has moved past it,
  // Errc::offset_out_of_range at ReadOptions::until, Errc::invalid_argument (`ready` is empty, or
  // the Reader has ReadOptions::newest_first).
  Result<Watch> watch(WatchHandler ready) const;

  // Stores next_offset() as the position of a named reader, as durably as NamedReaderOptions::ack
  // says. It needs no free disk space, and leaves the current record valid. It does not sync the
  // records: if a crash or Log::truncate_suffix removes some, the position moves back to the first.
  //
  // Errors after which nothing is stored: that of status(), and EIO if the disk failed under the
  // last records. Others:
  // Errc::invalid_argument (the Reader has no name), Errc::offset_out_of_range (the log does not hold
  // the offset), Errc::closed, Errc::failed, or the storage's, after which the old or the new
  // position is stored.
  Result<void> commit();

  // Stores `offset`, the first record that is not finished, if jobs finish later than they are
  // read. Errors: Errc::invalid_argument if it is above next_offset(); otherwise as above, but
  // status() does not matter.
  Result<void> commit(Offset offset);

  // How many records this named reader has skipped since it was opened, because they were deleted
  // before it read them; see Options::drop_oldest. It counts offsets, so it includes compacted ones.
  std::uint64_t dropped() const noexcept;

  Iterator begin() VARVE_LIFETIMEBOUND;
  std::default_sentinel_t end() const noexcept { return {}; }

 private:
  friend class Log;
  friend class SharedReader;
  friend class Subscription;
  struct Impl;
  explicit Reader(std::unique_ptr<Impl> impl) noexcept;
  bool go_on();

  std::unique_ptr<Impl> impl_;
  detail::RecordCursor* cursor_;  // of impl_
};

// Moving on reads nothing yet; the next look at the record, or at whether there is one, does. So
// who has enough, as `reader | std::views::take(n)` has after n records, leaves the next one to
// whoever reads on.
class Reader::Iterator {
 public:
  using iterator_concept = std::input_iterator_tag;
  using value_type = RecordView;
  using difference_type = std::ptrdiff_t;
  using pointer = const RecordView*;
  using reference = const RecordView&;

  Iterator() = default;
  explicit Iterator(Reader& reader) : reader_(&reader), due_(true) {}
  Iterator(const Iterator& other) : reader_(other.here()) {}  // at the same record
  Iterator(Iterator&&) = default;
  Iterator& operator=(const Iterator& other) {
    *this = Iterator(other);
    return *this;
  }
  Iterator& operator=(Iterator&&) = default;
  ~Iterator() = default;

  const RecordView& operator*() const { return here()->record(); }
  const RecordView* operator->() const { return &here()->record(); }
  Iterator& operator++() {
    here();
    due_ = true;
    return *this;
  }
  Iterator operator++(int) {
    Iterator before = *this;
    ++*this;
    return before;
  }

  friend bool operator==(const Iterator& iterator, std::default_sentinel_t) {
    return iterator.here() == nullptr;
  }

 private:
  // The reader, at this record; null: there is none. Inline, or a range-for would keep the iterator
  // in memory, and ask for each record three times.
  [[gnu::always_inline]] Reader* here() const {
    if (due_ && !reader_->advance()) reader_ = nullptr;
    due_ = false;
    return reader_;
  }

  mutable Reader* reader_ = nullptr;
  mutable bool due_ = false;  // the reader is still at the record before
};

inline Reader::Iterator Reader::begin() { return Iterator(*this); }

}  // namespace varve::inline v0
