#include "append/write_out.hpp"

#include <algorithm>
#include <chrono>
#include <mutex>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/pacer.hpp"
#include "varve/detail/base/per_process.hpp"

namespace varve::inline v0::detail {

struct WriteOut::Line {
  std::mutex mutex{};  // never held during I/O
  std::list<WriteOut*> logs{};
  std::chrono::steady_clock::time_point next_turn{};
};

WriteOut::WriteOut(LogCore& core, Appender& appender)
    : core_(core), appender_(appender), line_(per_process<Line>()) {
  core_.tasks.add(Work::write_out, [this](Deadline& next) { next = run(); });
}

WriteOut::~WriteOut() {
  core_.tasks.stop(Work::write_out);
  const std::lock_guard lock(line_.mutex);
  leave_line();
}

Deadline WriteOut::run() {
  using Clock = std::chrono::steady_clock;
  constexpr std::uint64_t piece_bytes_max = 1u << 20;
  constexpr std::uint32_t time_percent = 25;
  constexpr std::chrono::nanoseconds rest_max = std::chrono::milliseconds(100);

  std::unique_lock lock(line_.mutex);
  line_.logs.splice(line_.logs.end(), unused_);
  if (line_.logs.front() != this) return std::nullopt;
  const Clock::time_point begin = Clock::now();
  if (begin < line_.next_turn) return line_.next_turn;
  lock.unlock();

  const Unwritten piece = appender_.take_unwritten(piece_bytes_max);
  if (piece.file) write(piece);

  const Clock::time_point end = Clock::now();
  lock.lock();
  line_.next_turn = end + std::min(Pacer(time_percent).rest_after(end - begin), rest_max);
  leave_line();
  return piece.has_more ? Deadline(end) : std::nullopt;
}

// The system reports a failed write once to each open file. This one is opened for the piece, so
// the log's own still reports it to a sync, also to one that runs meanwhile.
void WriteOut::write(const Unwritten& piece) {
  std::unique_ptr<StorageFile> file;
  (void)guarded([&] {
    if (auto opened = core_.storage->open(piece.file->name, OpenMode::read))
      file = *std::move(opened);
  });
  if (!file) return;  // the next sync writes it
  // Otherwise each page would be write-protected by itself.
  piece.file->mapping->finish_range(piece.begin, piece.end);
  Result<void> written;
  if (!guarded([&] { written = file->write_out_range(piece.begin, piece.end); }))
    written = Error(std::make_error_code(std::errc::not_enough_memory));
  if (written) return;
  core_.fail(written.error());
  core_.tasks.wake(Work::maintain);  // which tells the observers
}

// The caller holds the line's mutex.
void WriteOut::leave_line() noexcept {
  if (!unused_.empty()) return;
  const bool was_first = node_ == line_.logs.begin();
  unused_.splice(unused_.end(), line_.logs, node_);
  if (was_first && !line_.logs.empty()) line_.logs.front()->core_.tasks.wake(Work::write_out);
}

}  // namespace varve::inline v0::detail
