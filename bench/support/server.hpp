// Servers in child processes, and plain TCP connections to them. All on loopback.
#pragma once

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/files.hpp"
#include "support/machine.hpp"
#include "support/process.hpp"

namespace bench {

class Socket {
 public:
  explicit Socket(int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) : fd_(fd) {
    require(fd_ >= 0, "cannot create a socket");
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  }
  Socket(Socket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Socket& operator=(Socket&&) = delete;
  ~Socket() { ::close(fd_); }

  // Listens on a free port and returns it.
  std::uint16_t listen() const {
    sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    require(::bind(fd_, generic, size) == 0 && ::listen(fd_, 1) == 0 &&
                ::getsockname(fd_, generic, &size) == 0,
            "cannot listen");
    return ntohs(address.sin_port);
  }
  Socket accept() const { return Socket(::accept(fd_, nullptr, nullptr)); }
  bool connect(std::uint16_t port) const {
    const sockaddr_in address = loopback(port);
    return ::connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }

  void send(std::string_view bytes) const {
    require(::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes),
            "send failed");
  }
  // Fills the buffer. Returns false if the peer has closed the connection.
  bool receive(std::span<char> buffer) const {
    return ::recv(fd_, buffer.data(), buffer.size(), MSG_WAITALL) == std::ssize(buffer);
  }

 private:
  static sockaddr_in loopback(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  int fd_;
};

inline Socket connect_to(std::uint16_t port) {
  Socket socket;
  require(socket.connect(port), "cannot connect");
  return socket;
}

// The CPU time of all threads of a process.
inline double cpu_ns(pid_t pid) {
  clockid_t clock{};
  timespec used{};
  require(::clock_getcpuclockid(pid, &clock) == 0 && ::clock_gettime(clock, &used) == 0,
          "the server has exited");
  return static_cast<double>(used.tv_sec) * 1e9 + static_cast<double>(used.tv_nsec);
}

// $VARVE_BENCH_COMMAND, or the command of the build that this program belongs to.
inline std::string varve_command() {
  if (const char* named = ::secure_getenv("VARVE_BENCH_COMMAND")) return named;
  return fs::read_symlink("/proc/self/exe").parent_path() / "../src/cli/varve";
}

inline std::string from_environment(const char* name) {
  const char* value = ::secure_getenv(name);
  if (value == nullptr) fail(std::string(name) + " is not set; run this through ./dev bench");
  return value;
}

// Waits until `counter()` grows by at most `growth_max` in `seconds`, or until `seconds_max` have
// passed. Returns its last value.
template <class Counter>
double wait_until_steady(Counter counter, double growth_max, double seconds, double seconds_max) {
  double value = counter();
  for (const Stopwatch watch; watch.seconds() < seconds_max;) {
    std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
    const double before = std::exchange(value, counter());
    if (value - before <= growth_max) break;
  }
  return value;
}

using Words = std::vector<std::string>;

inline void discard_output(int fd) {
  const RawFile null("/dev/null", O_WRONLY);
  require(::dup2(null.fd(), fd) == fd, "cannot redirect output");
}

// Replaces a child process with a program, whose standard output is discarded.
[[noreturn]] inline void execute(Words words) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  discard_output(STDOUT_FILENO);
  ::execvp(arguments[0], arguments.data());
  ::_exit(127);
}

// A server with an empty directory. It accepts connections once it is constructed.
class Server {
 public:
  // `command(directory, port)` returns the program and its arguments.
  template <class Command>
  explicit Server(Command command) {
    command_ = command(directory_.path().string(), std::to_string(port_));
    launch();
    while (!Socket().connect(port_)) {
      require(started_.seconds() < 30, "the server did not start");
      std::this_thread::sleep_for(std::chrono::microseconds(200));
    }
    start_seconds_ = started_.seconds();
  }

  void kill() { child_.reset(); }
  void wait_for_exit() {
    require(child_->wait() == 0, "the server did not stop cleanly");
    child_.reset();
  }
  // Starts it with the same directory and port, and does not wait for it.
  void launch() {
    child_.emplace([&] {
      discard_output(STDERR_FILENO);
      execute(command_);
    });
  }

  std::uint16_t port() const { return port_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  pid_t pid() const { return child_->pid(); }
  double start_seconds() const { return start_seconds_; }
  double cpu_ns() const { return bench::cpu_ns(pid()); }
  double status(const std::string& field) const {
    return process_status(field, std::to_string(pid()));
  }
  double descriptors() const {
    const fs::directory_iterator open(fs::path("/proc") / std::to_string(pid()) / "fd");
    return static_cast<double>(std::distance(open, {}));
  }

 private:
  Directory directory_;
  std::uint16_t port_ = Socket().listen();
  Stopwatch started_;
  Words command_;
  std::optional<Child> child_;
  double start_seconds_ = 0;
};

}  // namespace bench
