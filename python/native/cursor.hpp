// Cursor: a Reader that Python's threads share.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>

#include "completions.hpp"
#include "deadline.hpp"
#include "interpreter.hpp"
#include "module.hpp"
#include "ownership.hpp"

namespace varve::inline v0::python {

inline constexpr const char* inherited_reader =
    "the reader belongs to the parent process; open the log again after fork()";

// A lock guards the Reader. No call holds it while it waits for records or runs Python code, so
// other threads and signal handlers may call anything. After close(), calls throw Closed.
class Cursor {
 public:
  struct Kind {
    Visible visible = Visible::acknowledged;
    bool follows = false;  // an iteration waits for new records
    bool is_named = false;
    bool is_newest_first = false;
  };

  Cursor(SharedLog log, Reader reader, Kind kind);
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;
  ~Cursor();

  // An iteration that follows, and has begun while the reader and its log were open, is ended by
  // closing either. That is an error for all others.
  void begin_iteration();
  bool is_ended_by_close() const { return kind_.follows && has_begun_.load() && owner_.is_here(); }

  // These return a StoredRecord, or null at the end of an iteration or of the timeout.
  Ref next();
  Ref poll(PyObject* timeout);

  // For an event loop, which reads in turns. The second returns null when its turn is over.
  Ref begin_turn();
  Ref continue_turn();
  Ref watch(Completions& completions, PyObject* tag);

  void seek(PyObject* offset);
  void commit(PyObject* offset);
  std::uint64_t dropped();
  bool at_end();
  bool at_batch_end();
  bool may_wait() { return !kind_.is_newest_first && !at_end(); }
  void close();

  // These take no lock, and also work after close().
  bool follows() const { return kind_.follows; }
  Offset offset() const { return {offset_.load(std::memory_order_relaxed)}; }

 private:
  using Lock = std::unique_lock<std::mutex>;

  Lock lock_if_possible();
  Lock lock_open();
  Ref take();
  Ref take_within(const Deadline& deadline);
  void note_position(bool is_in_frame);
  void wait(std::chrono::milliseconds slice);

  const Owner owner_;
  const Kind kind_;
  std::mutex mutex_;
  SharedLog log_;                 // null once it is closed
  std::optional<Reader> reader_;  // likewise
  Watchers watchers_;

  // Written under the lock.
  std::atomic<std::uint64_t> offset_{0};
  std::atomic<bool> is_in_frame_{false};       // the next record is verified, and needs no I/O
  std::atomic<std::ptrdiff_t> turn_bytes_{0};  // that the present turn may still read

  std::atomic<bool> is_closed_{false};
  std::atomic<bool> has_begun_{false};
};

}  // namespace varve::inline v0::python
