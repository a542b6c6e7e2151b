#include "line_queue.hpp"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <new>
#include <string_view>
#include <utility>
#include <vector>

namespace varve::cli::serve {
namespace {

bool write_whole_line(int descriptor, std::string_view rest) {
  while (!rest.empty()) {
    const ssize_t written = ::write(descriptor, rest.data(), rest.size());
    if (written >= 0) {
      rest.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // another process has made it non-blocking
      pollfd ready{descriptor, POLLOUT, 0};
      ::poll(&ready, 1, -1);
    } else if (errno != EINTR) {
      return false;
    }
  }
  return true;
}

}  // namespace

struct LineQueue::State {
  using Steady = std::chrono::steady_clock;

  bool is_idle() const { return finished == accepted; }

  bool write_notice(std::uint64_t count) const {
    try {
      return write_whole_line(descriptor, notice(count));
    } catch (const std::bad_alloc&) {
      return false;
    }
  }

  // Lines are dropped only behind those that are queued, so the notice follows them.
  void run() {
    std::unique_lock lock(mutex);
    for (;;) {
      has_lines.wait(lock, [this] { return is_closed || !lines.empty(); });
      if (is_closed) return;
      const std::vector<std::string> batch = std::exchange(lines, {});
      std::uint64_t missing = std::exchange(unreported, 0);
      queued_bytes = 0;
      lock.unlock();
      std::uint64_t failed = 0;
      for (const std::string& line : batch) failed += write_whole_line(descriptor, line) ? 0U : 1U;
      missing += failed;
      if (missing != 0 && write_notice(missing)) missing = 0;
      lock.lock();
      dropped += failed;
      unreported += missing;
      finished += batch.size();
      if (is_idle()) is_behind = false;
      has_written.notify_all();
    }
  }

  int descriptor = -1;
  std::size_t bytes_max = 0;
  Notice notice{};

  std::mutex mutex{};
  std::condition_variable has_lines{};
  std::condition_variable has_written{};
  std::vector<std::string> lines{};
  std::size_t queued_bytes = 0;
  std::uint64_t accepted = 0;
  std::uint64_t finished = 0;  // of the accepted lines: written, or failed
  std::uint64_t dropped = 0;
  std::uint64_t unreported = 0;
  bool is_behind = false;  // a wait has timed out since the queue was last empty
  bool is_closed = false;
  Steady::time_point second_began{};
  Steady::duration patience{};  // what remains of it in that second
};

LineQueue::LineQueue(int descriptor, std::size_t bytes_max, Notice notice)
    : state_(std::make_shared<State>()) {
  state_->descriptor = descriptor;
  state_->bytes_max = bytes_max;
  state_->notice = std::move(notice);
  writer_ = std::thread([state = state_] { state->run(); });
}

LineQueue::~LineQueue() {
  std::unique_lock lock(state_->mutex);
  state_->is_closed = true;
  const bool is_idle = state_->is_idle();
  lock.unlock();
  state_->has_lines.notify_one();
  is_idle ? writer_.join() : writer_.detach();
}

void LineQueue::push(std::string line) {
  State& state = *state_;
  std::unique_lock lock(state.mutex);
  if (state.queued_bytes >= state.bytes_max) {
    ++state.dropped;
    ++state.unreported;
    return;
  }
  state.queued_bytes += state.lines.emplace_back(std::move(line)).size();
  const std::uint64_t number = ++state.accepted;
  state.has_lines.notify_one();

  const auto began = State::Steady::now();
  if (began - state.second_began >= std::chrono::seconds(1)) {
    state.second_began = began;
    state.patience = std::chrono::milliseconds(50);
  }
  if (state.is_behind || state.patience.count() <= 0) return;
  if (!state.has_written.wait_until(lock, began + state.patience,
                                    [&] { return state.finished >= number; }))
    state.is_behind = true;
  state.patience -= State::Steady::now() - began;
}

bool LineQueue::flush(std::chrono::milliseconds timeout) {
  std::unique_lock lock(state_->mutex);
  return state_->has_written.wait_for(lock, timeout, [this] { return state_->is_idle(); });
}

std::uint64_t LineQueue::dropped() const {
  const std::lock_guard lock(state_->mutex);
  return state_->dropped;
}

}  // namespace varve::cli::serve
