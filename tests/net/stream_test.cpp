#include "net/stream.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "site.hpp"
#include "support/certificates.hpp"

namespace varve::test {
namespace {

constexpr std::chrono::milliseconds brief{20};

TEST_CASE("net: messages of many parts arrive whole and in order", "[net]") {
  const bool encrypted = GENERATE(false, true);
  const Authority authority;
  const Tls files = authority.issue("IP:127.0.0.1");
  const auto context = [&] {
    return encrypted ? net::make_tls_context({files}).value() : net::TlsContext();
  };
  Site site({}, context());
  Peer& client = site.connect(context().get());
  Peer& server = *site.served.at(0);
  server.stream->trust();
  CHECK(server.stream->is_encrypted() == encrypted);

  const auto text = std::make_shared<std::string>(6'000'000, ' ');
  for (std::size_t i = 0; i < text->size(); i += 7) (*text)[i] = static_cast<char>(i % 251);
  Bytes rest = std::as_bytes(std::span(*text));
  for (std::size_t count = 1; !rest.empty(); count *= 2) {
    std::vector<Bytes> parts;
    for (std::size_t i = 0; i < count; ++i) {  // the first is empty
      parts.push_back(rest.first(std::min(rest.size(), i * i)));
      rest = rest.subspan(parts.back().size());
    }
    REQUIRE(server.stream->write(parts, text));
  }
  CHECK(server.stream->queued_bytes() == text->size());
  client.read_all();
  REQUIRE(site.run_until(
      [&] { return client.received.size() == text->size() && text.use_count() == 1; }));
  CHECK((client.received == *text));
  CHECK(server.stream->queued_bytes() == 0);
}

// A loan whose thread is the test's: a recall waits for finish().
struct ManualLoan {
  std::shared_ptr<net::Loan> lend(std::shared_ptr<const void> parts = nullptr) {
    return std::make_shared<net::Loan>(net::Loan{[this] { return current_checks-- > 0; },
                                                 [this] { return intact; },
                                                 [this](net::Loan::Job work, net::Loan::Job done) {
                                                   jobs = {std::move(work), std::move(done)};
                                                 },
                                                 std::move(parts)});
  }
  bool is_recalled() const { return !jobs.empty(); }
  void finish() {
    for (const net::Loan::Job& job : std::exchange(jobs, {})) job();
  }

  bool intact = true;
  int current_checks = 1'000'000;  // that succeed
  std::vector<net::Loan::Job> jobs{};
};

TEST_CASE("net: a peer that does not read ends a loan, and gets a checked copy", "[net]") {
  ManualLoan loan{.intact = GENERATE(true, false)};
  Site site({.stream = {.loan_timeout = brief}});
  Peer& client = site.connect();
  Peer& server = *site.served.at(0);
  server.stream->trust();
  const auto lent = std::make_shared<std::string>(16'000'000, ' ');  // more than the kernel buffers
  for (std::size_t i = 0; i < lent->size(); i += 97) (*lent)[i] = static_cast<char>(i % 251);
  const std::string expected = "<" + *lent + ">";
  server.stream->write("<");
  server.stream->write({bytes(*lent).first(10), bytes(*lent).subspan(10)}, nullptr,
                       loan.lend(lent));
  server.stream->write(">");
  REQUIRE(site.run_until([&] { return loan.is_recalled(); }));
  loan.finish();
  CHECK(lent.use_count() == 1);
  if (!loan.intact) {
    CHECK(server.closed == net::Stream::loan_damaged);
    return;
  }
  std::fill(lent->begin(), lent->end(), 'x');  // some of it is still in the socket
  client.read_all();
  REQUIRE(site.run_until([&] { return client.received.size() == expected.size(); }));
  CHECK((client.received == expected));
}

TEST_CASE("net: a lent message is completed only after its check", "[net]") {
  ManualLoan loan{.intact = GENERATE(true, false), .current_checks = GENERATE(0, 1, 2)};
  const int checks = loan.current_checks;
  Site site({.stream = {.loan_timeout = {}}});
  Peer& client = site.connect();
  site.served.at(0)->stream->write({bytes("lent")}, nullptr, loan.lend());
  site.served.at(0)->stream->write(">");
  client.read_all();
  REQUIRE(site.run_until([&] { return loan.is_recalled() || client.received.size() == 5; }));
  CHECK(loan.is_recalled() == (checks < 2));
  loan.finish();
  REQUIRE(site.run_until([&] { return client.closed || client.received.size() == 5; }));
  CHECK(client.received == (loan.intact || checks == 2 ? "lent>" : checks == 1 ? "len" : ""));
}

TEST_CASE("net: the socket thread does not read a lent page that is not in memory", "[net]") {
  constexpr std::size_t size = 3'000'000;
  constexpr std::size_t present = 2u << 20;
  ManualLoan loan;
  Site site({.stream = {.loan_timeout = {}}});
  Peer& client = site.connect();
  site.served.at(0)->stream->trust();
  // Reading beyond the file's end would fail, where reading an evicted page would wait.
  const int file = ::memfd_create("lent", MFD_CLOEXEC);
  const std::string content(size, 'c');
  REQUIRE(::write(file, content.data(), present) == static_cast<ssize_t>(present));
  void* const mapped = ::mmap(nullptr, size, PROT_READ, MAP_SHARED | MAP_POPULATE, file, 0);
  REQUIRE(mapped != MAP_FAILED);
  const Bytes lent(static_cast<std::byte*>(mapped), size);
  site.served[0]->stream->write({lent.first(100), bytes("|"), lent.subspan(100)}, nullptr,
                                loan.lend());
  client.read_all();
  REQUIRE(site.run_until([&] { return loan.is_recalled() && !client.received.empty(); }));
  CHECK(site.served[0]->stream->is_open());
  REQUIRE(::write(file, content.data(), size - present) == static_cast<ssize_t>(size - present));
  loan.finish();
  ::munmap(mapped, size);
  ::close(file);
  REQUIRE(site.run_until([&] { return client.received.size() == size + 1; }));
  CHECK((client.received == content.substr(0, 100) + "|" + content.substr(100)));
}

TEST_CASE("net: the write queue is bounded and reports when it shrinks", "[net]") {
  Site site({.stream = {.queued_bytes_max = 10}});
  Peer& client = site.connect();
  net::Stream& server = *site.served.at(0)->stream;
  server.trust();
  CHECK(server.write("0123456789"));
  CHECK(server.write("a"));
  CHECK_FALSE(server.write("refused"));
  server.on_written([&] {
    server.write("b");
    server.close_after_writes("done");
  });
  client.read_all();
  REQUIRE(site.run_until([&] { return site.served[0]->closed.has_value(); }));
  CHECK(client.received == "0123456789ab");
  CHECK(client.closed == net::Stream::peer_closed);
  CHECK(site.served[0]->closed == "done");
}

TEST_CASE("net: the last reply arrives although input is unread", "[net]") {
  Site site;
  Peer& client = site.connect();
  Peer& server = *site.served.at(0);
  client.stream->write(std::string(10'000, 'x'));
  server.stream->write("too large");
  server.stream->close_after_writes("refused");
  REQUIRE(site.run_until([&] { return client.stream->queued_bytes() == 0; }));
  client.read_all();
  REQUIRE(site.run_until([&] { return client.closed.has_value(); }));
  CHECK(client.received == "too large");
}

TEST_CASE("net: each timeout closes the connection with its own reason", "[net]") {
  SECTION("login") {
    Site site({.stream = {.login_timeout = brief}});
    site.connect();
    site.served.at(0)->stream->set_deadline(std::chrono::hours(1), "does not replace it");
    REQUIRE(site.run_until([&] { return site.served[0]->closed.has_value(); }));
    CHECK(site.served[0]->closed == net::Stream::login_expired);
  }
  SECTION("write") {
    Site site({.stream = {.login_timeout = {}, .write_timeout = brief}});
    site.connect();
    for (int i = 0; i < 40; ++i) site.served.at(0)->stream->write(std::string(1'000'000, 'x'));
    REQUIRE(site.run_until([&] { return site.served[0]->closed.has_value(); }));
    CHECK(site.served[0]->closed == net::Stream::write_expired);
  }
  SECTION("the caller's") {
    Site site({.stream = {.login_timeout = {}}});
    site.connect();
    site.connect();
    site.served.at(0)->stream->set_deadline(brief, "cleared");
    site.served[0]->stream->clear_deadline();
    site.served.at(1)->stream->set_deadline(brief, "replaced");
    site.served[1]->stream->set_deadline(3 * brief, "idle");
    REQUIRE(site.run_until([&] { return site.served[1]->closed.has_value(); }));
    CHECK(site.served[1]->closed == "idle");
    CHECK(site.served[0]->stream->is_open());
  }
}

TEST_CASE("net: closing releases callbacks and queued messages", "[net]") {
  Site site;
  site.connect();
  net::Stream& server = *site.served.at(0)->stream;
  const auto owner = std::make_shared<std::string>("text");
  server.on_closed([owner](const std::string&) {});
  server.on_written([owner] {});
  server.write({std::as_bytes(std::span(*owner))}, owner);
  server.close("why");
  CHECK(owner.use_count() == 1);
  CHECK_FALSE(server.write("late"));
  std::string reason;
  server.on_closed([&](const std::string& why) { reason = why; });
  CHECK(reason == "why");
}

}  // namespace
}  // namespace varve::test
