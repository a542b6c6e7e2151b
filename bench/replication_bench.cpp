// Logs that are replicated: three nodes on one disk, over loopback, in this process unless it is to
// be killed.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <varve/raft/node.hpp>
#include <varve/varve.hpp>

#include "support/files.hpp"
#include "support/process.hpp"
#include "support/sample.hpp"
#include "support/threads.hpp"

namespace {

using namespace bench;
using std::chrono::milliseconds;
using varve::Bytes;

constexpr std::size_t nodes = 3;

class Group {
 public:
  Group() {
    for (std::size_t i = 0; i < nodes; ++i) {
      nodes_.push_back(std::make_unique<varve::raft::Node>(varve::raft::Node::start().value()));
      founders_.push_back(nodes_.back()->address());
    }
    for (std::size_t i = 0; i < nodes; ++i) open(i);
    leader();
  }

  void open(std::size_t node) {
    varve::Options options;
    options.replicator = nodes_[node]->replicator("log", {.founders = founders_});
    const fs::path path = directory_.path() / std::to_string(node);
    members_[node] = std::make_unique<varve::Log>(varve::Log::open(path, options).value());
  }

  void close(std::size_t node) { members_[node].reset(); }

  varve::Log& log(std::size_t node) { return *members_[node]; }

  // The node that leads, once somebody does.
  std::size_t leader() {
    const Stopwatch watch;
    for (;;) {
      for (std::size_t i = 0; i < nodes; ++i)
        if (members_[i] && members_[i]->replication().role == varve::Replication::Role::leader)
          return i;
      require(watch.seconds() < 30, "nobody leads");
      std::this_thread::sleep_for(milliseconds(1));
    }
  }

 private:
  const Directory directory_;
  std::vector<std::unique_ptr<varve::raft::Node>> nodes_;
  std::vector<std::string> founders_;
  std::array<std::unique_ptr<varve::Log>, nodes> members_;
};

double seconds() { return quick() ? 0.2 : 0.5; }

void append(Sample& sample, varve::Log& log, std::size_t threads, std::size_t bytes) {
  const std::string value(bytes, 'x');
  run_threads(sample, threads, seconds(),
              [&] { log.append({.value = varve::bytes(value)}).value(); });
}

void alone(Sample& sample, std::size_t threads, std::size_t bytes) {
  const Directory directory;
  varve::Log log = varve::Log::open(directory / "log").value();
  append(sample, log, threads, bytes);
}

void replicated(Sample& sample, std::size_t threads, std::size_t bytes) {
  Group group;
  append(sample, group.log(group.leader()), threads, bytes);
}

// Appends of sixteen records a call.
constexpr std::size_t batch_records = 16;
void batches(Sample& sample, std::size_t threads) {
  Group group;
  varve::Log& log = group.log(group.leader());
  const std::string value(128, 'x');
  const std::vector<varve::Record> records(batch_records, {.value = varve::bytes(value)});
  run_threads(sample, threads, seconds(), [&] { log.append(records).value(); });
}

// A file that is written piece by piece, each followed by a flush, into blocks that were written
// before.
class Flushed {
 public:
  Flushed(const fs::path& path, std::size_t piece, std::size_t pieces)
      : file_(path, O_RDWR | O_CREAT), data_(piece), pieces_(pieces) {
    for (std::size_t i = 0; i < pieces_; ++i) file_.write_at(i * piece, data_.data(), piece);
    require(::fsync(file_.fd()) == 0, "fsync failed");
  }
  void write() {
    file_.write_at(at_++ % pieces_ * data_.size(), data_.data(), data_.size());
    require(::fdatasync(file_.fd()) == 0, "fdatasync failed");
  }

 private:
  const RawFile file_;
  const AlignedBuffer data_;
  const std::size_t pieces_;
  std::size_t at_ = 0;
};

// A connection by loopback TCP.
class Wire {
 public:
  Wire() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ends_[0] = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    require(::bind(listener, generic, size) == 0 && ::listen(listener, 1) == 0 &&
                ::getsockname(listener, generic, &size) == 0 &&
                ::connect(ends_[0], generic, size) == 0,
            "cannot connect");
    ends_[1] = ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    ::close(listener);
    const int on = 1;
    for (const int end : ends_) ::setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  }
  Wire(const Wire&) = delete;
  Wire& operator=(const Wire&) = delete;
  ~Wire() {
    for (const int end : ends_) ::close(end);
  }

  int end(std::size_t which) const { return ends_[which]; }
  void send(std::size_t from, Bytes data) const {
    require(::send(ends_[from], data.data(), data.size(), MSG_NOSIGNAL) ==
                static_cast<ssize_t>(data.size()),
            "send failed");
  }
  void hang_up() const { ::shutdown(ends_[0], SHUT_RDWR); }

 private:
  std::array<int, 2> ends_{};
};

// What the machine takes for it, without any of varve: a record goes to two others by loopback, all
// three write and flush a page, and one of the two has said so.
void bare(Sample& sample) {
  constexpr std::size_t pages = 1000;
  constexpr std::size_t page = 4096;
  const Directory directory;
  std::array<Wire, nodes - 1> wires;
  std::vector<std::jthread> followers;
  for (std::size_t i = 0; i < wires.size(); ++i)
    followers.emplace_back([&, i] {
      Flushed file(directory.path() / std::to_string(i), page, pages);
      std::array<std::byte, 128> record{};
      const auto done = Bytes(record).first(1);
      wires[i].send(1, done);  // ready
      while (::recv(wires[i].end(1), record.data(), record.size(), MSG_WAITALL) > 0) {
        file.write();
        wires[i].send(1, done);
      }
    });
  Flushed file(directory / "leader", page, pages);
  std::array<std::size_t, nodes - 1> answers{};
  const auto hear = [&] {
    std::array<pollfd, nodes - 1> ready{};
    for (std::size_t i = 0; i < wires.size(); ++i) ready[i] = {wires[i].end(0), POLLIN, 0};
    ::poll(ready.data(), ready.size(), -1);
    std::array<std::byte, page> many{};
    for (std::size_t i = 0; i < wires.size(); ++i)
      if (ready[i].revents != 0)
        answers[i] +=
            static_cast<std::size_t>(::recv(wires[i].end(0), many.data(), many.size(), 0));
  };
  while (std::min(answers[0], answers[1]) == 0) hear();
  const std::array<std::byte, 128> record{};
  Latencies latencies;
  for (std::size_t at = 1; at <= pages; ++at) {
    const std::uint64_t begin = ticks();
    for (const Wire& wire : wires) wire.send(0, record);
    file.write();
    while (std::max(answers[0], answers[1]) <= at) hear();
    latencies.add(ticks() - begin);
  }
  while (std::min(answers[0], answers[1]) <= pages) hear();  // or the slower one's send fails
  for (const Wire& wire : wires) wire.hang_up();
  sample.set(latencies);
}

// A node in a process of its own, as the others see it.
struct Seat {
  char address[32] = "127.0.0.1:0";
  std::atomic<bool> taken{false};                 // of a port, too
  std::atomic<std::uint64_t> acknowledged_ns{0};  // when it last appended: it leads
};
using Seats = std::array<Seat, nodes>;

// Appends whenever it leads, until it is killed.
void sit(Seats& seats, Seat& own, const fs::path& path) {
  auto node = varve::raft::Node::start({.listen = own.address}).value();
  if (!own.taken) {
    node.address().copy(own.address, sizeof own.address - 1);
    own.taken = true;
  }
  std::vector<std::string> founders;
  for (const Seat& seat : seats) {
    while (!seat.taken) std::this_thread::sleep_for(milliseconds(1));
    founders.emplace_back(seat.address);
  }
  varve::Options options;
  options.replicator = node.replicator("log", {.founders = founders});
  varve::Log log = varve::Log::open(path, options).value();
  for (;;) {
    if (log.append({.value = varve::bytes("x")}))
      own.acknowledged_ns = clock_ns();
    else
      std::this_thread::sleep_for(milliseconds(1));
  }
}

// From the moment that the leader is killed until another has acknowledged an append.
void takeover(Sample& sample) {
  const Directory directory;
  const Shared<Seats> seats;
  std::array<std::optional<Child>, nodes> processes;
  const auto start = [&](std::size_t i) {
    processes[i].emplace([&] { sit(*seats, (*seats)[i], directory.path() / std::to_string(i)); });
  };
  // Whoever acknowledged something since then.
  const auto leader = [&](std::uint64_t since_ns) {
    const Stopwatch watch;
    for (;;) {
      for (std::size_t i = 0; i < nodes; ++i)
        if ((*seats)[i].acknowledged_ns > since_ns) return i;
      require(watch.seconds() < 30, "nobody leads");
      std::this_thread::sleep_for(std::chrono::microseconds(100));
    }
  };
  for (std::size_t i = 0; i < nodes; ++i) start(i);
  std::vector<double> took;
  const std::size_t times = quick() ? 5 : 50;
  while (took.size() < times) {
    const std::size_t old = leader(clock_ns());
    const std::uint64_t killed_ns = clock_ns();
    processes[old].reset();
    (*seats)[old].acknowledged_ns = 0;
    const std::size_t next = leader(killed_ns);
    took.push_back(static_cast<double>((*seats)[next].acknowledged_ns - killed_ns) * 1e-6);
    start(old);
    std::this_thread::sleep_for(milliseconds(200));  // until it follows
  }
  std::sort(took.begin(), took.end());
  sample.set("ms", took[times / 2]);
  sample.set("p95_ms", took[times * 95 / 100]);
  sample.set("worst_ms", took.back());
}

// How long after it was acknowledged a record can be read from a follower, while one thread appends
// at seven tenths of the rate that it reaches.
void lag(Sample& sample) {
  Group group;
  const std::size_t leader = group.leader();
  varve::Log& log = group.log(leader);
  varve::Log& follower = group.log(leader == 0 ? 1 : 0);
  constexpr std::size_t most = 1u << 16;
  std::vector<std::atomic<std::uint64_t>> acknowledged(most);  // when, by offset
  std::atomic<bool> over{false};
  Latencies latencies;
  {
    const std::jthread reader([&] {
      for (std::uint64_t offset = 0; offset < most; ++offset) {
        while (!follower.wait({offset}, milliseconds(10)))
          if (over) return;
        const std::uint64_t seen = ticks();
        std::uint64_t when = 0;  // a follower may know before the appender does
        while ((when = acknowledged[offset].load()) == 0)
          if (over) return;
        latencies.add(seen > when ? seen - when : 0);
      }
    });
    const Stopwatch watch;
    while (watch.seconds() < seconds()) {
      const Stopwatch one;
      const varve::Offset offset = log.append({.value = varve::bytes("x")}).value();
      if (offset.value >= most) break;
      acknowledged[offset.value] = ticks();
      std::this_thread::sleep_for(std::chrono::duration<double>(one.seconds() * 3 / 7));
    }
    over = true;
  }
  require(latencies.size() > 0, "a follower does not follow");
  sample.set(latencies);
}

// How fast a follower fetches what was appended while it was away, and what that does to those who
// append one after the other meanwhile.
void catchup(Sample& sample) {
  Group group;
  const std::size_t leader = group.leader();
  const std::size_t away = leader == 0 ? 1 : 0;
  varve::Log& log = group.log(leader);
  const auto append_until = [&](auto&& over) {
    Latencies latencies;
    const Stopwatch watch;
    do {
      const std::uint64_t begin = ticks();
      log.append({.value = varve::bytes("x")}).value();
      latencies.add(ticks() - begin);
    } while (!over(watch));
    return latencies;
  };
  Latencies calm = append_until([](const Stopwatch& watch) { return watch.seconds() > seconds(); });

  group.close(away);
  const std::string value(64u << 10, 'x');
  const std::size_t missed = scaled(3000);
  std::atomic<std::size_t> left{missed};
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 4; ++i)
      threads.emplace_back([&] {
        while (left.fetch_sub(1) - 1 < missed) log.append({.value = varve::bytes(value)}).value();
      });
  }
  const varve::Offset end = log.end_offset();
  group.open(away);
  const varve::Log& follower = group.log(away);
  double took = 0;
  Latencies beside = append_until([&](const Stopwatch& watch) {
    took = watch.seconds();
    require(took < 60, "a follower does not catch up");
    return follower.end_offset() >= end;
  });
  sample.set("bytes_per_s", static_cast<double>(missed * value.size()) / took);
  sample.set("calm_p99_ns", calm.percentile_ns(0.99));
  sample.set(beside);
}

const Registration samples([] {
  for (const std::size_t threads : {std::size_t{1}, std::size_t{16}, std::size_t{64}}) {
    const std::string count = std::to_string(threads);
    add("replication/local/" + count, [=](Sample& sample) { alone(sample, threads, 128); });
    add("replication/quorum/" + count, [=](Sample& sample) { replicated(sample, threads, 128); });
  }
  add("replication/local/large", [](Sample& sample) { alone(sample, 4, 64u << 10); });
  add("replication/quorum/large", [](Sample& sample) { replicated(sample, 4, 64u << 10); });
  add("replication/quorum/batches", [](Sample& sample) { batches(sample, 64); });
  add("replication/bare", bare);
  add("replication/takeover", takeover);
  add("replication/lag", lag);
  add("replication/catchup", catchup);
});

}  // namespace
