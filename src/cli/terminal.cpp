#include "terminal.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <utility>

#include <fmt/format.h>

#include "common/utf8.hpp"

namespace varve::cli {
namespace {

constexpr std::size_t output_buffer_bytes = 64 * 1024;
constexpr std::chrono::milliseconds progress_interval{200};

// What a signal handler may touch: there is one of it in a process.
std::atomic<int> signal_received{0};
std::atomic<unsigned> signals_seen{0};  // a bit for each
std::array<int, 2> signal_pipe{-1, -1};

// Process 1 of a container is not sent a signal that has its default action, so it exits instead.
[[noreturn]] void die_of(int signal) {
  std::signal(signal, SIG_DFL);
  std::raise(signal);
  ::_exit(128 + signal);
}

extern "C" void on_stop_signal(int signal) {
  const unsigned bit = 1U << static_cast<unsigned>(signal);
  if ((signals_seen.fetch_or(bit) & bit) != 0) die_of(signal);
  const int saved_errno = errno;
  signal_received = signal;
  const char wake = 0;
  [[maybe_unused]] const ssize_t written = ::write(signal_pipe[1], &wake, 1);
  errno = saved_errno;
}

// What is ignored from the beginning stays so: nohup and background jobs of scripts rely on it.
void handle_unless_ignored(int signal, const struct sigaction& action) {
  struct sigaction now {};
  if (::sigaction(signal, nullptr, &now) == 0 && now.sa_handler != SIG_IGN)
    ::sigaction(signal, &action, nullptr);
}

// Waits until standard output takes more. Once a signal has come, whoever reads it must not take
// too long: then this is false.
bool wait_for_room(const std::function<void()>& on_stall) {
  constexpr int stall_ms = 100;
  constexpr int patience_ms = 1000;
  std::array<pollfd, 2> ready{{{STDOUT_FILENO, POLLOUT, 0}, {signal_pipe[0], POLLIN, 0}}};
  for (int timeout_ms = on_stall ? stall_ms : -1; signal_received == 0;) {
    const int count = ::poll(ready.data(), ready.size(), timeout_ms);
    if (count > 0 && ready[0].revents != 0) return true;
    if (count != 0) continue;
    on_stall();
    timeout_ms = -1;
  }
  return ::poll(ready.data(), 1, patience_ms) > 0;
}

void append_visible_utf8(std::string& out, std::string_view text) {
  for (const char* at = text.data(); at != text.data() + text.size();) {
    const char* const begin = at;
    const std::uint32_t code = varve_utf8::unchecked::next(at);
    const bool reorders = (code >= 0x202A && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
    if (code == '\n' || code == '\r')
      out += code == '\n' ? "\\n" : "\\r";
    else if (code < 0x20 && code != '\t')
      out += fmt::format("\\x{:02x}", code);
    else if ((code >= 0x7F && code <= 0x9F) || reorders)
      out += fmt::format("\\u{:04x}", code);
    else
      out.append(begin, at);
  }
}

}  // namespace

void append_visible(std::string& out, std::string_view text) {
  while (!text.empty()) {
    const auto valid =
        static_cast<std::size_t>(varve_utf8::find_invalid(text.begin(), text.end()) - text.begin());
    append_visible_utf8(out, text.substr(0, valid));
    if (valid == text.size()) return;
    out += fmt::format("\\x{:02x}", static_cast<unsigned char>(text[valid]));
    text.remove_prefix(valid + 1);
  }
}

Output::Output() : terminal_(is_terminal(STDOUT_FILENO)) {}

bool Output::lines(std::string_view text) {
  while (!text.empty()) {
    const std::string_view first = text.substr(0, text.find('\n'));
    if (!line(first)) return false;
    text.remove_prefix(std::min(first.size() + 1, text.size()));
  }
  return open_;
}

bool Output::line(std::string_view text) {
  if (!open_) return false;
  if (terminal_)
    append_visible(buffer_, text);
  else
    buffer_ += text;
  buffer_ += '\n';
  return buffer_.size() < output_buffer_bytes || flush();
}

bool Output::raw(std::string_view text) {
  if (!open_) return false;
  buffer_ += text;
  return buffer_.size() < output_buffer_bytes || flush();
}

bool Output::flush() {
  std::string_view rest = buffer_;
  // Where signals are handled no write may block, for they would not end it. A pipe that has room
  // takes so much at once.
  bool may_block = signal_pipe[0] < 0;
  const std::size_t most = may_block ? rest.size() : PIPE_BUF;
  while (open_ && !rest.empty()) {
    if (!may_block && !wait_for_room(on_stall_)) {
      open_ = false;
      break;
    }
    const ssize_t written = ::write(STDOUT_FILENO, rest.data(), std::min(rest.size(), most));
    if (written >= 0) {
      rest.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // somebody we share it with made it non-blocking
      may_block = false;
    } else if (errno != EINTR) {
      if (errno != EPIPE)
        error_ = Error(std::error_code(errno, std::generic_category()), "standard output");
      open_ = false;
    }
  }
  buffer_.clear();
  return open_;
}

bool Output::open() {
  pollfd state{STDOUT_FILENO, 0, 0};
  if (::poll(&state, 1, 0) == 1 && (state.revents & (POLLERR | POLLHUP)) != 0) open_ = false;
  return open_;
}

Exit Output::finish(Exit exit) {
  flush();
  if (!error_) return exit;
  return worse(exit, fail(*error_));
}

StopSignals::StopSignals() {
  signal_received = 0;
  signals_seen = 0;
  if (::pipe2(signal_pipe.data(), O_CLOEXEC | O_NONBLOCK) != 0) signal_pipe = {-1, -1};
  // Where a standard stream is closed, its number is not to be taken for it.
  for (int& end : signal_pipe) {
    if (end < 0 || end > STDERR_FILENO) continue;
    const int standard = end;
    end = ::fcntl(standard, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    ::close(standard);
  }
  struct sigaction action {};
  action.sa_handler = on_stop_signal;
  action.sa_flags = SA_NODEFER | SA_RESTART;  // the handler may raise its own signal
  handle_unless_ignored(SIGINT, action);
  handle_unless_ignored(SIGTERM, action);
}

StopSignals::~StopSignals() {
  struct sigaction action {};
  action.sa_handler = SIG_DFL;
  handle_unless_ignored(SIGINT, action);
  handle_unless_ignored(SIGTERM, action);
  for (int& end : signal_pipe) ::close(std::exchange(end, -1));
}

int StopSignals::descriptor() const { return signal_pipe[0]; }

int StopSignals::signal() const { return signal_received; }

void StopSignals::die_of_it() const { die_of(signal()); }

ProgressLine::ProgressLine(std::string what, bool wanted)
    : what_(std::move(what)),
      active_(wanted && is_terminal(STDERR_FILENO)),
      next_(std::chrono::steady_clock::now() + progress_interval) {}

ProgressLine::~ProgressLine() {
  if (shown_) std::fputs("\r\033[K", stderr);
}

bool ProgressLine::due() {
  if (!active_) return false;
  const auto now = std::chrono::steady_clock::now();
  if (now < next_) return false;
  next_ = now + progress_interval;
  return true;
}

void ProgressLine::update(std::uint64_t done, std::uint64_t total) {
  if (!due()) return;
  const std::uint64_t percent = total == 0 ? 100 : std::min<std::uint64_t>(done * 100 / total, 100);
  show(fmt::format("{} % of {} MiB", percent, total >> 20));
}

void ProgressLine::update(std::uint64_t done) {
  if (due()) show(fmt::format("{}", done));
}

void ProgressLine::show(const std::string& progress) {
  shown_ = true;
  std::fputs(fmt::format("\r\033[K{}: {}", what_, progress).c_str(), stderr);
}

bool is_terminal(int descriptor) { return ::isatty(descriptor) == 1; }

}  // namespace varve::cli
