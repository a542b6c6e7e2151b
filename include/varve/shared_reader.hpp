// SharedReader: hands the records of one named reader to a pool of workers.
//
//   SharedReader jobs(log.open_reader("worker").value());
//   // On any number of threads:
//   for (;;) {
//     const auto job = jobs.take(1h).value();
//     if (!job) continue;  // no job yet
//     handle(*job);
//     jobs.done(job->offset).value();
//   }
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "varve/batch.hpp"
#include "varve/export.hpp"
#include "varve/reader.hpp"
#include "varve/result.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0 {

// Each record goes to one caller of take(), and is a job until done() is called for it. The stored
// position is the first job that is not done, so that job and all later ones are delivered again when
// the name is next opened. It starts no thread, and works with a replicated log.
//
// Thread-safe. No call may be running when it is moved or destroyed. It may outlive its Log. In a
// forked child, calls return Errc::closed.
class VARVE_EXPORT SharedReader {
 public:
  // Takes over a Reader from Log::open_reader, at its next_offset(). May throw std::bad_alloc.
  explicit SharedReader(Reader reader);
  SharedReader(SharedReader&&) noexcept;  // the source can only be assigned to or destroyed
  SharedReader& operator=(SharedReader&&) noexcept;
  ~SharedReader();

  // Returns a copy of the next record, or nullopt if none comes within `timeout`. If there is none,
  // it first commits what done() has not: a position after skip_to(), or one whose commit has failed.
  //
  // Errors: Errc::corrupt or Errc::offset_out_of_range (records are damaged or deleted): the pool
  // stays before them, and every call returns the error until they are repaired or skip_to() passes
  // them.
  // Errc::closed after stop(), Errc::invalid_argument (the Reader has no name), and those of
  // Reader::next, Reader::wait and Reader::commit.
  Result<std::optional<OwnedRecord>> take(std::chrono::milliseconds timeout);

  // Marks the job at `offset` as done. If it was the first unfinished one, this returns when the
  // position is past it. Commits run one at a time, and each serves all calls that wait.
  //
  // Errors: Errc::invalid_argument (the job was not taken, or is done already), and those of
  // Reader::commit. After these the job counts as done, and a later call repeats the commit.
  Result<void> done(Offset offset);

  // Gives up the records below `offset` that were not taken yet, if there are any. To accept a loss,
  // pass the end of Error::damaged_offsets(), or the beginning of Error::available_offsets(). Every
  // worker that got the error may do so. The next take() or done() commits the new position.
  //
  // Errors: Errc::offset_out_of_range (`offset` is above the log's end, or the suffix was truncated
  // below the pool's next record), Errc::invalid_argument (the Reader has no name), Errc::closed (in
  // a forked child).
  Result<void> skip_to(Offset offset);

  // Makes running and later calls of take() return Errc::closed. done() keeps working.
  void stop() noexcept;

  // For an event loop whose take() has found nothing: see Reader::watch. stop() does not end it.
  Result<Watch> watch(WatchHandler ready) const;

  // See Reader::dropped.
  std::uint64_t dropped() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0
