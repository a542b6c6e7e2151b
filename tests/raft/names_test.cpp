// Nodes that are known by names, whatever becomes of name servers.
#include <dlfcn.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "dialer.hpp"
#include "support/certificates.hpp"
#include "trio.hpp"

namespace varve::test {
namespace {

// That of all names in ".test", which are this machine's.
class NameServer {
 public:
  enum class Way { answers, answers_two, answers_other, fails, hangs };

  void be(const std::string& name, Way way) {
    const std::lock_guard lock(mutex_);
    ways_[name] = way;
    changed_.notify_all();
  }
  int asked_for(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return asked_[name];
  }
  Way answer(const std::string& name) {
    std::unique_lock lock(mutex_);
    ++asked_[name];
    changed_.wait(lock, [&] { return ways_[name] != Way::hangs; });
    return ways_[name];
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, Way> ways_;
  std::map<std::string, int> asked_;
} name_server;
using Way = NameServer::Way;

}  // namespace
}  // namespace varve::test

// Instead of the system's.
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  using varve::test::Way;
  static const auto system =
      reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
  if (name == nullptr || !std::string(name).ends_with(".test"))
    return system(name, service, hints, found);
  const Way way = varve::test::name_server.answer(name);
  if (way == Way::fails) return EAI_AGAIN;
  const int error =
      system(way == Way::answers_other ? "127.0.0.2" : "127.0.0.1", service, hints, found);
  if (error != 0 || way != Way::answers_two) return error;
  addrinfo* const second = *found;
  if (const int failed = system("127.0.0.2", service, hints, found); failed != 0) return failed;
  (*found)->ai_next = second;
  return 0;
}

namespace varve::test {
namespace {

std::string port_of(const Machine& node) { return node.address.substr(node.address.rfind(':')); }

TEST_CASE("raft: a peer is found while nobody answers for another one's name", "[raft][node]") {
  Machine node;
  node.start();
  Dialer dialer;
  name_server.be("gone.test", Way::hangs);
  CHECK_FALSE(dialer.reaches("gone.test:1"));
  REQUIRE(comes_true([&] { return name_server.asked_for("gone.test") == 1; }));
  CHECK(comes_true([&] { return dialer.reaches("here.test" + port_of(node)); }));
  name_server.be("gone.test", Way::fails);
}

TEST_CASE("raft: a peer is found where it was while no name server answers, if it can prove itself",
          "[raft][tls]") {
  const Authority authority;
  raft::NodeOptions options = patient();
  options.tls = authority.issue("DNS:known.test,IP:127.0.0.1");
  Machine node;
  node.start(options);
  const std::string address = "known.test" + port_of(node);
  Dialer dialer(options);
  REQUIRE(comes_true([&] { return dialer.reaches(address); }));
  node.stop();
  name_server.be("known.test", Way::fails);
  const int asked = name_server.asked_for("known.test");
  REQUIRE(comes_true([&] {
    (void)dialer.reaches(address);
    return name_server.asked_for("known.test") > asked;
  }));
  node.start(options);
  CHECK(comes_true([&] { return dialer.reaches(address); }));
}

TEST_CASE("raft: a peer is found once its name resolves, and followed to a new IP address",
          "[raft][node]") {
  Machine first;
  first.start();
  const std::string address = "pod.test" + port_of(first);
  raft::NodeOptions elsewhere;
  elsewhere.listen = "127.0.0.2" + port_of(first);
  asio::io_context io{1};
  bool heard = false;
  raft::Mesh second(io, elsewhere,
                    [&](const auto&, const auto&, Bytes, const auto&) { heard = true; });
  REQUIRE(second.listen());

  Dialer dialer;
  name_server.be("pod.test", Way::fails);
  REQUIRE(comes_true(
      [&] { return !dialer.reaches(address) && !dialer.mesh.troubles().list().empty(); }));
  name_server.be("pod.test", Way::answers);
  REQUIRE(comes_true([&] { return dialer.reaches(address); }));

  // The connection to the old IP address stays open.
  name_server.be("pod.test", Way::answers_other);
  CHECK(comes_true([&] {
    (void)dialer.reaches(address);
    io.restart();
    io.poll();
    return heard;
  }));
  second.close();
}

TEST_CASE("raft: a name is looked up once a second, however many logs wait for it",
          "[raft][node]") {
  Machine node;
  node.start();
  const auto begin = std::chrono::steady_clock::now();
  std::vector<Log> logs;
  std::vector<TempDir> directories(3);
  for (const TempDir& directory : directories) {
    Options options = small_log();
    options.replicator =
        node.node->replicator("log " + std::to_string(logs.size()), {.seeds = {"nobody.test:1"}});
    logs.push_back(open_log(directory.path(), options));
  }
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  const int asked = name_server.asked_for("nobody.test");
  CHECK(asked >= 1);
  CHECK(asked <= 1 + (std::chrono::steady_clock::now() - begin) / std::chrono::seconds(1));
}

TEST_CASE("raft: who asks a cluster does not stay with the first address of a name that is silent",
          "[raft][cluster]") {
  Machine node;
  node.start();
  node.open({});
  // It takes one connection, and says nothing to others.
  sockaddr_in own{};
  own.sin_family = AF_INET;
  own.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
  own.sin_port = htons(static_cast<std::uint16_t>(std::stoi(port_of(node).substr(1))));
  const auto* const address = reinterpret_cast<const sockaddr*>(&own);
  const int silent = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  REQUIRE(::bind(silent, address, sizeof own) == 0);
  REQUIRE(::listen(silent, 0) == 0);
  const int taken = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  REQUIRE(::connect(taken, address, sizeof own) == 0);

  name_server.be("both.test", Way::answers_two);
  const raft::Cluster cluster("both.test" + port_of(node),
                              {.timeout = std::chrono::milliseconds(400)});
  CHECK(comes_true([&] { return cluster.status("test").has_value(); }));
  ::close(taken);
  ::close(silent);
}

}  // namespace
}  // namespace varve::test
