#include "cursor.hpp"

#include <algorithm>
#include <utility>

#include "binding.hpp"
#include "stored_record.hpp"
#include "varve/detail/base/copied_record.hpp"
#include "varve/detail/base/log_handle.hpp"

namespace varve::inline v0::python {
namespace {

constexpr std::ptrdiff_t turn_bytes = 64 << 10;

// What a record takes of a turn, which so has at most 1,024.
std::ptrdiff_t cost_of(const RecordView& record) {
  std::size_t bytes = (record.key ? record.key->size() : 0);
  bytes += record.value ? record.value->size() : 0;
  if (!record.headers.empty())
    for (const Header& header : record.headers)
      bytes += header.name.size() + (header.value ? header.value->size() : 0);
  return std::max(static_cast<std::ptrdiff_t>(bytes), turn_bytes / 1024);
}

}  // namespace

Cursor::Cursor(SharedLog log, Reader reader, Kind kind)
    : kind_(kind), log_(std::move(log)), reader_(std::move(reader)) {
  note_position(false);
}

Cursor::~Cursor() {
  if (kind_.is_named) without_gil([&] { reader_.reset(); });  // which may sync its position
}

// Does not lock if a fork or the interpreter's exit may have ended the thread that holds the lock.
Cursor::Lock Cursor::lock_if_possible() {
  if (!owner_.is_here()) return {};
  Lock lock(mutex_, std::try_to_lock);
  if (lock || Py_IsInitialized() == 0) return lock;
  // The holder needs the GIL. If this thread kept the lock while it waits for the GIL in turn, the
  // two would switch at each record. So it does that only to make sure of its second attempt.
  without_gil([&] { const std::lock_guard is_free(mutex_); });
  if (!lock.try_lock()) without_gil([&] { lock.lock(); });
  return lock;
}

Cursor::Lock Cursor::lock_open() {
  if (!owner_.is_here()) throw Closed{inherited_reader};
  Lock lock = lock_if_possible();
  if (!lock || is_closed_.load(std::memory_order_relaxed)) throw Closed{"the reader is closed"};
  return lock;
}

void Cursor::note_position(bool is_in_frame) {
  offset_.store(reader_->next_offset().value, std::memory_order_relaxed);
  is_in_frame_.store(is_in_frame, std::memory_order_relaxed);
}

// Returns null if the reader has caught up. Between frames, it lets signal handlers and other
// threads run.
Ref Cursor::take() {
  if (!is_in_frame_.load(std::memory_order_relaxed)) check_signals();
  Ref record = new_stored_record();
  const Lock lock = lock_open();
  Reader& reader = *reader_;
  if (!(is_in_frame_.load(std::memory_order_relaxed) ? reader.advance() : without_gil([&] {
        return reader.advance();
      }))) {
    note_position(false);
    turn_bytes_.store(0, std::memory_order_relaxed);
    // One that follows waits for a slow sync as for any new record.
    if (const auto status = reader.status();
        !status && (!kind_.follows || status.error() != Errc::timed_out))
      status.value();
    return {};
  }
  try {
    fill_stored_record(record, reader.record());
    detail::check_copied_record(reader).value();
  } catch (...) {
    reader.seek(reader.record().offset + (kind_.is_newest_first ? 1 : 0));
    note_position(false);
    throw;
  }
  note_position(!reader.at_batch_end());
  if (const std::ptrdiff_t left = turn_bytes_.load(std::memory_order_relaxed); left > 0)
    turn_bytes_.store(left - cost_of(reader.record()), std::memory_order_relaxed);
  return record;
}

// Returns when take() is worth another try, or after that time.
void Cursor::wait(std::chrono::milliseconds slice) {
  Lock lock = lock_open();
  if (without_gil([&] { return reader_->wait({}); }).value()) return;
  const SharedLog log = log_;
  const Offset at = offset();
  lock.unlock();
  // The next call of this function reports an error, unless a seek has overtaken it.
  without_gil([&] { (void)detail::wait_to_read(*log, at, {.visible = kind_.visible}, slice); });
}

Ref Cursor::take_within(const Deadline& deadline) {
  for (;;) {
    if (Ref record = take()) return record;
    const std::chrono::milliseconds slice = deadline.slice();
    if (slice.count() == 0 || !may_wait()) return {};
    wait(slice);
  }
}

void Cursor::begin_iteration() {
  const Lock lock = lock_open();
  detail::check_open(*log_).value();
  has_begun_.store(true);
}

Ref Cursor::next() {
  if (!kind_.follows) return take();
  if (!has_begun_.load(std::memory_order_relaxed)) begin_iteration();
  try {
    return take_within(Deadline(Py_None));
  } catch (const Closed&) {
    if (!is_ended_by_close()) throw;
  } catch (const Exception& thrown) {
    if (thrown.error() != Errc::closed || !is_ended_by_close()) throw;
  }
  return {};
}

Ref Cursor::poll(PyObject* timeout) { return take_within(Deadline(timeout)); }

Ref Cursor::begin_turn() {
  turn_bytes_.store(turn_bytes, std::memory_order_relaxed);
  return take();
}

Ref Cursor::continue_turn() {
  return turn_bytes_.load(std::memory_order_relaxed) > 0 ? take() : Ref();
}

Ref Cursor::watch(Completions& completions, PyObject* tag) {
  PendingWatch pending(completions, tag);
  {
    const Lock lock = lock_open();
    if (reader_->at_end())  // another thread has just taken the last record
      (*pending.ready)({});
    else
      pending.watch = without_gil([&] { return reader_->watch(*pending.ready); }).value();
    watchers_.add(pending);
  }
  return box<PendingWatch>(std::move(pending));
}

void Cursor::seek(PyObject* offset) {
  const Offset to = to_offset(offset, "offset");
  const Lock lock = lock_open();
  reader_->seek(to);
  note_position(false);
  watchers_.wake();
}

void Cursor::commit(PyObject* offset) {
  const Offset at = to_offset(offset, "offset");
  const Lock lock = lock_open();
  without_gil([&] { return reader_->commit(at); }).value();
}

std::uint64_t Cursor::dropped() {
  const Lock lock = lock_open();
  return reader_->dropped();
}

bool Cursor::at_end() {
  const Lock lock = lock_open();
  return reader_->at_end();
}

bool Cursor::at_batch_end() {
  const Lock lock = lock_open();
  return reader_->at_batch_end();
}

void Cursor::close() {
  is_closed_.store(true, std::memory_order_relaxed);
  const Lock lock = lock_if_possible();
  if (!lock) return;
  watchers_.wake();
  without_gil([&] { reader_.reset(); });
  log_.reset();
}

}  // namespace varve::inline v0::python
