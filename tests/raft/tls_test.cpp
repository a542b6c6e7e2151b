// Who may talk to whom.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/protocol/envelope.hpp"
#include "support/certificates.hpp"
#include "support/child.hpp"
#include "told_events.hpp"
#include "trio.hpp"
#include "varve/detail/base/checksum.hpp"

namespace varve::test {
namespace {

raft::NodeOptions with(raft::Tls tls) {
  raft::NodeOptions options = patient();
  options.tls = std::move(tls);
  return options;
}

TEST_CASE("raft: nodes with certificates of one authority replicate, and answer who has one",
          "[raft][tls]") {
  const Authority authority;
  const raft::Tls tls = authority.issue("IP:127.0.0.1");
  Trio trio(with(tls));
  const Offset last = trio.append("secret");
  for (const Machine& member : trio.members) {
    REQUIRE(comes_true([&] { return has(member, last); }));
    CHECK(read_values(*member.log, {0}) == std::vector<std::string>{"secret"});
  }
  const std::string asked = trio.members[0].address;
  CHECK(raft::Cluster(asked, {.tls = tls}).status("test").value().members.size() == 3);

  const Authority other;
  CHECK(fails_with(raft::Cluster(asked, {.tls = other.issue("IP:127.0.0.1")}).status("test"),
                   std::errc::protocol_error, {"certificate of '", "certificate"}));
  CHECK_FALSE(raft::Cluster(asked).status("test"));
}

TEST_CASE("raft: a node whose certificate names another host is not talked to", "[raft][tls]") {
  const Authority authority;
  const raft::Tls right = authority.issue("IP:127.0.0.1");
  Machine node;
  node.start(with(right));
  node.open({});
  REQUIRE(comes_true([&] { return append_text(*node.log, "first", {}).has_value(); }));

  const auto refused = std::make_shared<ToldEvents>("replication_peer_refused", 2);
  Machine impostor;
  raft::NodeOptions wrong = with(authority.issue("DNS:somebody.example"));
  wrong.logger = refused;
  impostor.start(wrong);
  impostor.open({.seeds = {node.address}});
  Machine honest;
  honest.start(with(authority.issue("IP:127.0.0.1")));
  honest.open({.seeds = {node.address}});
  REQUIRE(comes_true([&] { return has(honest, {0}); }));
  CHECK(impostor.log->high_watermark() == Offset{0});
  CHECK(node.log->replication().members.size() == 2);
  CHECK(fails_with(raft::Cluster(impostor.address, {.tls = right}).status("test"),
                   std::errc::protocol_error, {"does not name 127.0.0.1"}));
  REQUIRE(comes_true([&] { return !refused->told().empty(); }));
  CHECK(refused->told().front().find("bad certificate") != std::string::npos);
}

int connect_to(const std::string& address, const char* from = "127.0.0.1") {
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  to.sin_port =
      htons(static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in own{};
  own.sin_family = AF_INET;
  own.sin_addr.s_addr = ::inet_addr(from);
  REQUIRE(::bind(fd, reinterpret_cast<const sockaddr*>(&own), sizeof own) == 0);
  REQUIRE(::connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
  return fd;
}

void say(int fd, Bytes says) {
  REQUIRE(::send(fd, says.data(), says.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(says.size()));
}

// Listens until the node hangs up, which it must within 20 s.
std::string hear_out(int fd) {
  std::string heard;
  std::array<char, 1000> bytes{};
  for (;;) {
    pollfd more{fd, POLLIN, 0};
    REQUIRE(::poll(&more, 1, 20'000) == 1);
    const ssize_t size = ::recv(fd, bytes.data(), bytes.size(), 0);
    if (size <= 0) break;
    heard.append(bytes.data(), static_cast<std::size_t>(size));
  }
  ::close(fd);
  return heard;
}

std::string answer_to(const std::string& address, Bytes says, const char* from = "127.0.0.1") {
  const int fd = connect_to(address, from);
  say(fd, says);
  return hear_out(fd);
}

// As a PeerConnection would send it.
std::vector<std::byte> frame_of(const std::vector<std::byte>& envelope,
                                const std::vector<std::byte>& payload) {
  const std::uint64_t check = detail::checksum(payload, detail::checksum(envelope));
  const std::array<std::uint32_t, 3> head{static_cast<std::uint32_t>(envelope.size()),
                                          static_cast<std::uint32_t>(payload.size()),
                                          static_cast<std::uint32_t>(check)};
  const auto head_bytes = std::as_bytes(std::span(head));
  std::vector<std::byte> frame(head_bytes.begin(), head_bytes.end());
  frame.insert(frame.end(), envelope.begin(), envelope.end());
  frame.insert(frame.end(), payload.begin(), payload.end());
  return frame;
}

// What the node of that address says first; empty: somebody who only asks.
std::vector<std::byte> hello_from(const std::string& address) {
  return frame_of(raft::encode(raft::Envelope{raft::Kind::hello, {}, 0, 0}),
                  raft::encode(raft::Hello{raft::protocol_version, "varve", address}));
}

TEST_CASE("raft: a stranger gets neither memory nor time", "[raft][tls]") {
  Machine node;
  node.start();
  // Before it said who it is: more than that takes; 12 bytes that announce a message of 60 MB; and
  // nothing at all.
  const auto lengthy =
      frame_of(raft::encode(raft::Envelope{raft::Kind::hello, {}, 0, 0}),
               raft::encode(raft::Hello{raft::protocol_version, std::string(5000, 'x'), {}}));
  CHECK(answer_to(node.address, lengthy).empty());
  const std::array<std::uint32_t, 3> announced{16, 60'000'000, 0};
  CHECK(answer_to(node.address, std::as_bytes(std::span(announced))).empty());
  CHECK(answer_to(node.address, {}).empty());
  // Who says that he only asks does not need as much, either.
  auto asks = hello_from("");
  const auto announcement = std::as_bytes(std::span(announced));
  asks.insert(asks.end(), announcement.begin(), announcement.end());
  CHECK(answer_to(node.address, asks).empty());
}

TEST_CASE("raft: strangers keep nobody out, however many there are", "[raft][tls]") {
  Machine node;
  node.start();
  node.open({});
  std::vector<int> strangers(600);  // more than twice what a node lets in
  for (int& one : strangers) one = connect_to(node.address);
  // Each may stay for two seconds, and who comes last would wait for two lots of them.
  const raft::Cluster outside(node.address, {.timeout = std::chrono::seconds(3)});
  CHECK(outside.status("test"));
  for (const int one : strangers) ::close(one);
}

TEST_CASE("raft: those who only ask keep nobody out", "[raft][tls]") {
  const auto refused = std::make_shared<ToldEvents>("replication_peer_refused", 2);
  Machine node;
  raft::NodeOptions options = patient();
  options.logger = refused;
  options.connections_max = 256;
  node.start(options);
  node.open({});
  const std::string address = GENERATE("", "127.0.0.1:1");  // and members have none to give way
  CAPTURE(address);
  std::vector<int> silent(257);
  for (int& one : silent) say(one = connect_to(node.address), hello_from(address));
  const auto told = [&] {
    const auto why = refused->told();
    return std::count(why.begin(), why.end(), "there are too many connections") == 1;
  };
  CHECK(comes_true(told));
  const raft::Cluster outside(node.address);
  if (address.empty())
    CHECK(outside.status("test"));
  else
    CHECK(comes_true([&] {  // some may have been silent for too long already
      say(silent.emplace_back(connect_to(node.address)), hello_from(address));
      return fails_with(outside.status("test"), std::errc::connection_reset, {"connection limit"});
    }));
  CHECK(told());
  for (const int one : silent) ::close(one);
}

TEST_CASE("raft: strangers take little of the time of a node with certificates", "[raft][tls]") {
  const Authority authority;
  const raft::Tls tls = authority.issue("IP:127.0.0.1");
  Machine node;
  node.start(with(tls));
  // Each of these makes it shake hands, which it does 16 times at once and then every 5 ms.
  constexpr int more = 40;
  const auto begin = std::chrono::steady_clock::now();
  std::vector<int> strangers(16 + more);
  for (int& one : strangers) say(one = connect_to(node.address), bytes("no TLS at all"));
  for (const int one : strangers) hear_out(one);
  CHECK(std::chrono::steady_clock::now() - begin > (more - 1) * std::chrono::milliseconds(5));
  // Nor may they choose how it is done.
  const std::string with_groups = "openssl s_client -connect " + node.address + " -cert " +
                                  tls.certificate.string() + " -key " + tls.key.string() +
                                  " -groups ";
  CHECK(std::system((with_groups + "P-256 </dev/null >/dev/null 2>&1").c_str()) == 0);
  CHECK(std::system((with_groups + "P-384 </dev/null >/dev/null 2>&1").c_str()) != 0);
}

TEST_CASE("raft: who is refused again and again is told once, also where others are",
          "[raft][tls]") {
  const auto refused = std::make_shared<ToldEvents>("replication_peer_refused", 1);
  raft::NodeOptions options = patient();
  options.logger = refused;
  const Authority authority;
  if (GENERATE(false, true)) options.tls = authority.issue("IP:127.0.0.1");
  Machine node;
  node.start(options);
  for (int i = 0; i < 3; ++i)
    for (const char* const from : {"127.0.0.8", "127.0.0.9"})
      answer_to(node.address, bytes("GET / HTTP/1.0\r\n\r\n"), from);
  node.stop();
  const auto told = refused->told();
  REQUIRE(told.size() == 2);
  CHECK(told[0].find("127.0.0.8") == 0);
  CHECK(told[1].find("127.0.0.9") == 0);
}

TEST_CASE("raft: who speaks another version of the protocol is refused, and told why",
          "[raft][tls]") {
  Machine node;
  node.start();
  const auto hello = frame_of(raft::encode(raft::Envelope{raft::Kind::hello, {}, 0, 0}),
                              raft::encode(raft::Hello{raft::protocol_version + 1, "varve", {}}));
  const std::string why = "the peer uses version " + std::to_string(raft::protocol_version + 1) +
                          " of the protocol, " + node.address + " uses " +
                          std::to_string(raft::protocol_version);
  CHECK(answer_to(node.address, hello).find(why) != std::string::npos);
}

TEST_CASE("raft: who has entries of another log with that name is not taken in", "[raft][tls]") {
  const auto refused = std::make_shared<ToldEvents>("replication_join_refused", 1);
  Machine node;
  raft::NodeOptions options = patient();
  options.logger = refused;
  node.start(options);
  node.open({});
  REQUIRE(comes_true([&] { return append_text(*node.log, "x", {}).has_value(); }));
  const auto ask = [&](int fd, std::uint64_t id, const std::string& address, bool is_new) {
    say(fd, frame_of(raft::encode(raft::Envelope{raft::Kind::join, "test", 0, 0}),
                     raft::encode(raft::Join{{id, address, raft::MemberRole::standby}, is_new})));
  };
  const int stranger = connect_to(node.address);
  say(stranger, hello_from("127.0.0.1:1"));
  // Where somebody answers that may be who it was before it lost its disk: told only if it lasts.
  ask(stranger, 98, node.address, true);
  ask(stranger, 99, "127.0.0.1:1", false);
  REQUIRE(comes_true([&] { return !refused->told().empty(); }));
  CHECK(refused->told() == std::vector<std::string>{"127.0.0.1:1"});
  const int new_one = connect_to(node.address);
  say(new_one, hello_from("127.0.0.1:2"));
  ask(new_one, 100, "127.0.0.1:2", true);
  REQUIRE(comes_true([&] { return node.log->replication().members.size() == 2; }));
  CHECK(node.log->replication().members[1].id == "100");
  ::close(stranger);
  ::close(new_one);
}

TEST_CASE("raft: a peer that hangs is told of once, though its system goes on taking connections",
          "[raft][tls]") {
  const auto lost = std::make_shared<ToldEvents>("replication_peer_lost", 1);
  sockaddr_in own{};
  own.sin_family = AF_INET;
  own.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof own;
  const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  REQUIRE(::bind(listener, reinterpret_cast<const sockaddr*>(&own), sizeof own) == 0);
  REQUIRE(::listen(listener, 8) == 0);
  REQUIRE(::getsockname(listener, reinterpret_cast<sockaddr*>(&own), &size) == 0);
  Machine node;
  raft::NodeOptions options = patient();
  options.logger = lost;
  node.start(options);
  node.open({.seeds = {"127.0.0.1:" + std::to_string(ntohs(own.sin_port))}});
  std::array<int, 3> taken{};
  for (int& one : taken) {
    pollfd comes{listener, POLLIN, 0};
    REQUIRE(::poll(&comes, 1, 20'000) == 1);
    one = ::accept(listener, nullptr, nullptr);
    // For longer than somebody's who refuses this node.
    if (&one != &taken.back()) std::this_thread::sleep_for(std::chrono::milliseconds(1100));
    ::shutdown(one, SHUT_WR);
  }
  CHECK(lost->told().size() == 1);
  for (const int one : taken) ::close(one);
  ::close(listener);
}

TEST_CASE("raft: who asks waits for as long as was said, by TLS, too", "[raft][tls]") {
  const Authority authority;
  asio::io_context io{1};
  const asio::ip::tcp::acceptor silent(io, {asio::ip::address_v4::loopback(), 0});
  const std::string address = "127.0.0.1:" + std::to_string(silent.local_endpoint().port());
  // Longer than a stranger may stay with a node.
  const raft::Cluster cluster(address, {.tls = authority.issue("IP:127.0.0.1"),
                                        .timeout = std::chrono::milliseconds(2200)});
  CHECK(fails_with(cluster.status("test"), Errc::timed_out, {address, "does not respond"}));
}

TEST_CASE("raft: in plain text a node listens on loopback only, unless told that this is all right",
          "[raft][tls]") {
  CHECK(
      fails_with(raft::Node::start({.listen = "0.0.0.0:0"}), Errc::invalid_argument, {"insecure"}));
  CHECK(fails_with(raft::Node::start({.listen = "0.0.0.0:0", .insecure = true}),
                   Errc::invalid_argument, {"NodeOptions::address"}));
  CHECK(raft::Node::start({.listen = "0.0.0.0:0", .address = "127.0.0.1:7400", .insecure = true}));
}

TEST_CASE("raft: errors of the system are told as the system's", "[raft][tls]") {
  const auto is_of_system = [](const Error& error) {
    return error.code().category() == std::system_category() ||
           error.code().category() == std::generic_category();
  };
  const Authority authority;
  const raft::Tls good = authority.issue("IP:127.0.0.1");
  for (auto file : {&raft::Tls::certificate, &raft::Tls::key, &raft::Tls::authority}) {
    raft::Tls tls = good;
    tls.*file = "none.pem";
    const auto missing = raft::Node::start({.tls = tls});
    CHECK(fails_with(missing, std::errc::no_such_file_or_directory, {"none.pem"}));
    CHECK(is_of_system(missing.error()));
    tls.*file = "/dev/null";
    CHECK(fails_with(raft::Node::start({.tls = tls}), Errc::invalid_argument, {"/dev/null"}));
  }

  const raft::Node node = raft::Node::start().value();
  const auto taken = raft::Node::start({.listen = node.address()});
  CHECK(fails_with(taken, std::errc::address_in_use, {node.address()}));
  CHECK(is_of_system(taken.error()));
  const auto nobody = raft::Cluster("127.0.0.1:1").status("test");
  CHECK(fails_with(nobody, std::errc::connection_refused, {"127.0.0.1:1"}));
  CHECK(is_of_system(nobody.error()));
  const auto nowhere = raft::Cluster("no host:1").status("test");
  CHECK(fails_with(nowhere, std::errc::no_such_device_or_address, {"no host:1"}));
}

TEST_CASE("raft: a key that needs a password is refused, and nobody is asked for it",
          "[raft][tls]") {
  const Authority authority;
  raft::Tls tls = authority.issue("IP:127.0.0.1");
  const std::string encrypted = tls.key.string() + ".encrypted";
  const std::string command =
      "openssl pkcs8 -topk8 -passout pass:secret -in " + tls.key.string() + " -out " + encrypted;
  REQUIRE(std::system(command.c_str()) == 0);
  tls.key = encrypted;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    ::setsid();  // without a terminal OpenSSL would read what the host is given
    int input[2];
    if (::pipe(input) != 0 || ::write(input[1], "secret\n", 7) != 7) return 2;
    ::dup2(input[0], STDIN_FILENO);
    return fails_with(raft::Node::start({.tls = tls}), Errc::invalid_argument, {encrypted}) ? 0 : 1;
  });
  CHECK(child.wait() == 0);
}

// Remembers why peers were lost.
class Troubles final : public Logger {
 public:
  void log(const LogEvent& event) override {
    if (event.name != "replication_peer_lost") return;
    const std::lock_guard lock(mutex_);
    told_ += std::get<std::string_view>(event.fields[2].value);
  }
  bool tell_of(std::string_view text) {
    const std::lock_guard lock(mutex_);
    return told_.find(text) != told_.npos;
  }

 private:
  std::mutex mutex_;
  std::string told_;
};

TEST_CASE("raft: nor does plain text go to other machines", "[raft][tls]") {
  const auto troubles = std::make_shared<Troubles>();
  raft::Node node = raft::Node::start({.logger = troubles}).value();
  const TempDir directory;
  Options options;
  // Not a loopback address, yet a broken check would reach no other machine.
  options.replicator = node.replicator("test", {.seeds = {"0.0.0.0:7400"}});
  const Log log = open_log(directory.path(), options);
  CHECK(comes_true([&] { return troubles->tell_of("insecure"); }));
  CHECK(fails_with(raft::Cluster("0.0.0.0:7400").status("test"), Errc::invalid_argument,
                   {"0.0.0.0:7400", "insecure"}));
}

}  // namespace
}  // namespace varve::test
