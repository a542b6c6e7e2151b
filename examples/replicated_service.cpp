// A service that survives machines: a key-value store over a replicated log, one process a node.
// Each process applies the log to a map of its own. It stores that map as a checkpoint now and
// then, which keeps the log short. A node that restarts or falls behind continues from a
// checkpoint.
//
//   replicated_service DIRECTORY N NODE..
//
// Each NODE is ADDRESS/PORT: by which the nodes reach each other, and where clients come to on
// loopback. This is the Nth of them, from 1 on. Clients send lines, and get a line for each:
//
//   SET KEY VALUE   OK
//   DEL KEY         OK
//   GET KEY         VALUE and what it is, or NONE
//
// or, instead: LEADER PORT, ask there; AGAIN, nobody leads at the moment; UNKNOWN, it may have been
// done or not.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <varve/raft/node.hpp>
#include <varve/varve.hpp>

namespace {

int fail(const std::string& what) {
  std::cerr << "replicated_service: " << what << '\n';
  return 1;
}

// A map that is rebuilt from the log's checkpoint and the records after it.
class Store {
 public:
  explicit Store(varve::Log log) : log_(std::move(log)) {}

  // The handlers run on one thread. `restore` runs at the start, and again if this node falls so
  // far behind that it receives another node's checkpoint.
  varve::Result<void> start() {
    auto replay = log_.replay(
        varve::Offset{0}, [this](varve::CheckpointReader& state) { return restore(state); },
        [this](const varve::RecordView& record) { return apply(record); });
    if (!replay) return replay.error();
    replay_ = *std::move(replay);
    return {};
  }

  // Returns once a majority has it on disk. No value: the key goes.
  varve::Result<varve::Offset> set(std::string_view key, std::optional<std::string_view> value) {
    varve::Record record{.key = varve::bytes(key)};
    if (value) record.value = varve::bytes(*value);
    return log_.append(record);
  }

  // Sees whatever was acknowledged before, by whichever node: another one may have taken over
  // unnoticed, so the others are asked up to where to read.
  varve::Result<std::optional<std::string>> get(const std::string& key) {
    const auto end = log_.read_barrier(std::chrono::seconds(5));
    if (!end) return end.error();
    const auto applied = replay_->catch_up(*end, std::chrono::seconds(5));
    if (!applied) return applied.error();
    const std::lock_guard lock(mutex_);
    const auto found = values_.find(key);
    return found == values_.end() ? std::nullopt : std::optional(found->second);
  }

  std::string leader() const { return log_.replication().leader; }

 private:
  // A real service waits until the log is several times as large as its state.
  static constexpr std::uint64_t records_per_checkpoint = 100;

  bool apply(const varve::RecordView& record) {
    const varve::Offset next = record.offset + 1;
    {
      const std::lock_guard lock(mutex_);
      std::string key(varve::text(*record.key));
      if (record.value)
        values_[std::move(key)] = varve::text(*record.value);
      else
        values_.erase(key);
    }
    if (next.value % records_per_checkpoint != 0) return true;
    // A failure loses nothing: the log keeps its records until a later checkpoint succeeds.
    const auto stored = log_.checkpoint(next, [this](auto& state) { return save(state); });
    if (!stored) std::cerr << "no checkpoint: " << stored.error().message() << '\n';
    return true;
  }

  // One line for each key. It needs no lock, because only this thread changes the map.
  varve::Result<void> save(varve::CheckpointWriter& state) const {
    for (const auto& [key, value] : values_) {
      const std::string line = key + ' ' + value + '\n';
      if (auto written = state.write(varve::bytes(line)); !written) return written;
    }
    return {};
  }

  varve::Result<void> restore(varve::CheckpointReader& state) {
    const auto text = state.read_all();
    if (!text) return text.error();
    std::map<std::string, std::string> values;
    std::istringstream lines(*text);
    for (std::string key; std::getline(lines, key, ' ');) std::getline(lines, values[key]);
    const std::lock_guard lock(mutex_);
    values_ = std::move(values);
    return {};
  }

  varve::Log log_;
  std::mutex mutex_;  // of the map
  std::map<std::string, std::string> values_;
  std::optional<varve::Subscription> replay_;  // last, so that it stops first
};

class Service {
 public:
  // `ports`: where the clients of each node go, by its address.
  Service(Store& store, std::map<std::string, std::string> ports)
      : store_(store), ports_(std::move(ports)) {}

  std::string answer(std::string_view line) {
    const std::string_view verb = take_word(line);
    const std::string_view key = take_word(line);
    if (key.empty()) return "ERROR no key";
    if (verb == "GET") {
      const auto value = store_.get(std::string(key));
      if (!value.has_value()) return refuse(value.error());
      return *value ? "VALUE " + **value : "NONE";
    }
    if (verb != "SET" && verb != "DEL") return "ERROR SET, DEL or GET";
    const auto done = store_.set(key, verb == "SET" ? std::optional(line) : std::nullopt);
    return done ? "OK" : refuse(done.error());
  }

 private:
  static std::string_view take_word(std::string_view& line) {
    const std::string_view word = line.substr(0, line.find(' '));
    line.remove_prefix(std::min(word.size() + 1, line.size()));
    return word;
  }

  std::string refuse(const varve::Error& error) const {
    if (error == varve::Errc::indeterminate) return "UNKNOWN";
    if (error == varve::Errc::timed_out) return "AGAIN";
    if (error != varve::Errc::not_leader) return "ERROR " + error.message();
    const auto port = ports_.find(store_.leader());
    return port == ports_.end() ? "AGAIN" : "LEADER " + port->second;
  }

  Store& store_;
  std::map<std::string, std::string> ports_;
};

void talk_to(int client, Service& service) {
  std::string received;
  char bytes[4096];
  for (ssize_t got = 0; (got = read(client, bytes, sizeof bytes)) > 0;) {
    received.append(bytes, static_cast<std::size_t>(got));
    for (std::size_t end = 0; (end = received.find('\n')) != std::string::npos;) {
      const std::string answer = service.answer(std::string_view(received).substr(0, end)) + '\n';
      received.erase(0, end + 1);
      if (write(client, answer.data(), answer.size()) != static_cast<ssize_t>(answer.size())) break;
    }
  }
  close(client);
}

int listen_on(const std::string& port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(std::atoi(port.c_str())));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  const int on = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const bool good = bind(listener, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 &&
                    listen(listener, SOMAXCONN) == 0;
  return good ? listener : -1;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> addresses;
  std::map<std::string, std::string> ports;
  for (int i = 3; i < argc; ++i) {
    const std::string node = argv[i];
    const std::size_t slash = std::min(node.find('/'), node.size());
    addresses.push_back(node.substr(0, slash));
    ports[addresses.back()] = node.substr(std::min(slash + 1, node.size()));
  }
  const auto number = static_cast<std::size_t>(argc > 2 ? std::atoi(argv[2]) : 0);
  if (number < 1 || number > addresses.size())
    return fail("usage: replicated_service DIRECTORY N ADDRESS/PORT..");
  const std::string own = addresses[number - 1];
  signal(SIGPIPE, SIG_IGN);  // clients go when they like

  auto node = varve::raft::Node::start({.listen = own});
  if (!node) return fail(node.error().message());
  varve::Options options;
  options.replicator = node->replicator("store", {.founders = addresses});
  auto log = varve::Log::open(argv[1], options);
  if (!log) return fail(log.error().message());
  Store store(*std::move(log));
  if (const auto started = store.start(); !started) return fail(started.error().message());
  Service service(store, ports);

  const int listener = listen_on(ports[own]);
  if (listener < 0) return fail("cannot listen on port " + ports[own]);
  std::cout << "node " << number << " takes clients on port " << ports[own] << std::endl;
  // Until it is killed, which is how services end sooner or later.
  for (;;) {
    const int client = accept(listener, nullptr, nullptr);
    if (client >= 0) std::thread(talk_to, client, std::ref(service)).detach();
  }
}
