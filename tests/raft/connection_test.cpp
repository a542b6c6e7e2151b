// What goes over a connection, and what it may cost.
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "dialer.hpp"
#include "raft/node/peer_connection.hpp"
#include "raft/node/peer_tls.hpp"
#include "raft/protocol/envelope.hpp"
#include "support/catch.hpp"
#include "support/certificates.hpp"
#include "support/comes_true.hpp"
#include "told_events.hpp"

namespace varve::test {
namespace {

std::size_t resident_bytes() {
  std::ifstream statm("/proc/self/statm");
  std::size_t all = 0, resident = 0;
  statm >> all >> resident;
  return resident * 4096;
}

// Two ends of a connection, all within this thread.
struct Ends {
  Ends() {
    asio::ip::tcp::acceptor acceptor(io, {asio::ip::address_v4::loopback(), 0});
    from.connect(acceptor.local_endpoint());
    to = std::make_shared<raft::PeerConnection>(acceptor.accept(), nullptr);
    to->stream().trust();
    to->read([this](Bytes, Bytes payload) { heard.assign(payload.begin(), payload.end()); },
             [](const std::string&) {});
  }
  ~Ends() { to->close(""); }

  asio::io_context io{1};
  asio::ip::tcp::socket from{io};
  std::shared_ptr<raft::PeerConnection> to;
  std::vector<std::byte> heard;
};

TEST_CASE("raft: a message takes memory as it arrives, not as it is announced", "[raft][tls]") {
  Ends ends;
  const std::array<std::uint32_t, 3> announced{16, raft::PeerConnection::payload_bytes_max, 0};
  const std::size_t before = resident_bytes();
  asio::write(ends.from, asio::buffer(announced));
  REQUIRE(ends.io.run_one() == 1);  // it has been read
  CHECK(resident_bytes() < before + (16u << 20));
}

TEST_CASE("raft: messages of any size arrive whole", "[raft][tls]") {
  Ends ends;
  const auto from = std::make_shared<raft::PeerConnection>(std::move(ends.from), nullptr);
  std::size_t size = 1;
  for (; size <= raft::PeerConnection::payload_bytes_max / 4; size = size * 9 + 1) {
    std::vector<std::byte> said(size);
    for (std::size_t i = 0; i < size; i += 1000) said[i] = static_cast<std::byte>(i / 1000);
    REQUIRE(from->write(std::vector<std::byte>(20), said));
    REQUIRE(comes_true([&] {
      ends.io.poll();
      return ends.heard.size() == size;
    }));
    CHECK((ends.heard == said));
  }
  from->close("");
}

TEST_CASE("raft: who hangs up is told as that, by TLS, too", "[raft][tls]") {
  const Authority authority;
  const auto tls = raft::make_tls(authority.issue("IP:127.0.0.1")).value();
  asio::io_context io{1};
  asio::ip::tcp::acceptor acceptor(io, {asio::ip::address_v4::loopback(), 0});
  asio::ip::tcp::socket socket(io);
  socket.connect(acceptor.local_endpoint());
  const auto client = std::make_shared<raft::PeerConnection>(std::move(socket), tls.get());
  const auto server = std::make_shared<raft::PeerConnection>(acceptor.accept(), tls.get());
  std::string ended;
  client->stream().handshake(net::Stream::Side::client, "127.0.0.1", [&](const std::string& error) {
    CHECK(error.empty());
    client->read([](Bytes, Bytes) {}, [&](const std::string& why) { ended = why; });
  });
  server->stream().handshake(net::Stream::Side::server, "",
                             [&](const std::string&) { server->close(""); });
  io.run();
  CHECK(ended == net::Stream::peer_closed);
}

// A host that has closed one may print or read there all the same.
TEST_CASE("raft: no connection takes the place of a standard stream", "[raft][node]") {
  asio::io_context io{1};
  asio::ip::tcp::acceptor acceptor(io, {asio::ip::address_v4::loopback(), 0});
  const int input = ::dup(STDIN_FILENO);
  ::close(STDIN_FILENO);
  const auto is_free = [] { return ::fcntl(STDIN_FILENO, F_GETFD) == -1; };
  bool free_while_connecting = false;
  std::shared_ptr<raft::PeerConnection> from;
  net::connect(io, {acceptor.local_endpoint()}, std::chrono::seconds(20),
               [&](const asio::error_code&, asio::ip::tcp::socket socket) {
                 free_while_connecting = is_free();
                 from = std::make_shared<raft::PeerConnection>(std::move(socket), nullptr);
               });
  io.run();
  const auto to = std::make_shared<raft::PeerConnection>(acceptor.accept(), nullptr);
  const bool free_when_accepted = is_free();
  ::dup2(input, STDIN_FILENO);
  ::close(input);
  CHECK(free_while_connecting);
  CHECK(free_when_accepted);

  from->stream().trust();
  to->stream().trust();
  CHECK(from->write({}, std::vector<std::byte>(9)));
  std::size_t heard = 0;
  to->read(
      [&](Bytes, Bytes payload) {
        heard = payload.size();
        to->close("");
      },
      [](const std::string&) {});
  io.restart();
  io.run();
  CHECK(heard == 9);
  from->close("");
}

TEST_CASE("raft: who is connected to itself has found nobody", "[raft][node]") {
  asio::io_context io{1};
  asio::ip::tcp::socket socket(io, {asio::ip::address_v4::loopback(), 0});
  const auto own = socket.local_endpoint();
  socket.connect(own);
  const auto connection = std::make_shared<raft::PeerConnection>(std::move(socket), nullptr);
  std::string why;
  connection->stream().handshake(net::Stream::Side::client, "",
                                 [&](const auto& error) { why = error; });
  CHECK(why == "Connection refused");
  constexpr bool in_use_too = false;
  CHECK_NOTHROW(asio::ip::tcp::acceptor(io, own, in_use_too));
}

TEST_CASE("raft: where no socket can be opened, that is what is told", "[raft][node]") {
  const auto lost = std::make_shared<ToldEvents>("replication_peer_lost", 2);
  Dialer dialer(raft::NodeOptions{.logger = lost});
  // First where sockets can be: a sanitizer needs descriptors to look at types that are new to it.
  dialer.mesh.connect_to("127.0.0.1:2");
  REQUIRE(comes_true([&] {
    dialer.turn();
    return !lost->told().empty();
  }));
  rlimit usual{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
  const rlimit none{0, usual.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
  dialer.mesh.connect_to("127.0.0.1:1");
  dialer.turn();
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &usual) == 0);
  CHECK(lost->told() == std::vector<std::string>{"Connection refused", "Too many open files"});
}

TEST_CASE("raft: a peer that nobody wants to reach any more is forgotten", "[raft][node]") {
  const auto lost = std::make_shared<ToldEvents>("replication_peer_lost", 1);
  Dialer dialer(raft::NodeOptions{.logger = lost});
  const auto is_told = [&](std::size_t times) {
    return comes_true([&] {
      dialer.mesh.connect_to("127.0.0.1:1");  // where nobody is
      dialer.turn();
      return lost->told().size() == times;
    });
  };
  REQUIRE(is_told(1));
  dialer.mesh.tick(std::chrono::steady_clock::now() + std::chrono::minutes(2));
  CHECK(is_told(2));
}

TEST_CASE("raft: a connection that nobody wants any more is closed", "[raft][node]") {
  const auto lost = std::make_shared<ToldEvents>("replication_peer_lost", 2);
  Dialer dialer(raft::NodeOptions{.logger = lost});
  asio::ip::tcp::acceptor acceptor(dialer.io, {asio::ip::address_v4::loopback(), 0});
  dialer.mesh.connect_to("127.0.0.1:" + std::to_string(acceptor.local_endpoint().port()));
  asio::ip::tcp::socket other = acceptor.accept();
  other.non_blocking(true);
  const auto hears = [&](const asio::error_code& expected) {
    return comes_true([&] {
      dialer.turn();
      std::array<char, 1000> bytes{};
      asio::error_code error;
      other.read_some(asio::buffer(bytes), error);
      return error == expected;
    });
  };
  CHECK(hears({}));  // who it is
  dialer.mesh.tick();
  CHECK(hears(asio::error::would_block));
  dialer.mesh.tick(std::chrono::steady_clock::now() + std::chrono::minutes(2));
  CHECK(hears(asio::error::eof));
  CHECK(lost->told().empty());
}

TEST_CASE("connection: a refusal has a cause", "[raft][net]") {
  using raft::RefusalKind;
  const auto cause_of = [](raft::Refusal refusal) {
    const std::vector<std::byte> sent = raft::encode(std::move(refusal));
    const Ends ends;
    ends.to->close_as_refused("peer", sent);
    return ends.to->close_cause();
  };
  const std::string words = "a and b were not given the same new addresses";
  CHECK(cause_of({"reworded", RefusalKind::other_site}) == detail::Cause::other_site);
  CHECK(cause_of({words, RefusalKind::general}) == detail::Cause::rejected);
  CHECK(cause_of({"another cluster"}) == detail::Cause::rejected);
}

}  // namespace
}  // namespace varve::test
