#include "auth/session_token.hpp"

#include <array>
#include <string>

#include "auth/crypto.hpp"
#include "auth/stored_format.hpp"
#include "common/base64.hpp"
#include "stream/api/service.hpp"
#include "support/catch.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {
namespace {

constexpr std::chrono::sys_seconds session_expiry{std::chrono::seconds(2'000'000'000)};

struct SessionBroker {
  SessionBroker() {
    constexpr auto hash = auth::Mechanism::scram_sha_256;
    const std::string salted = auth::salt_password(hash, "pencil", "salt", 4096);
    const std::array credentials{
        auth::credential_from_salted_password(hash, salted, "salt", 4096).value()};
    access->alter_user("alice", credentials).value();
    write(auth::stored::space, {std::string(auth::stored::decoy_key_name),
                                auth::stored::decoy_key_value(std::string(32, 'k'))});
    write(auth::logout_space, {"alice", '\1' + std::string(16, 'm')});
  }

  stream::Catalog& catalog() { return broker.service()->catalog(); }
  void write(std::string_view space, const stream::KeyValue& entry) {
    const auto start = [&](auto done) {
      catalog().write_values(std::string(space), {entry}, std::move(done));
    };
    REQUIRE(stream::wait_for<stream::Status>(start).ok());
  }
  std::string token(const std::string& user = "alice", std::string_view password = "pencil") {
    const auto session = auth::make_session(catalog(), user, password, session_expiry);
    if (!session) return {};
    return stream::wait_for<std::string>(
        [&](auto done) { auth::issue_session_token(catalog(), *session, std::move(done)); });
  }
  std::string local_token() {
    return auth::make_session(catalog(), "alice", "pencil", session_expiry).value().local_token;
  }
  bool accepts(std::string_view given, std::chrono::sys_seconds now = {}) {
    return auth::verify_session_token(catalog(), *access, given, now).has_value();
  }

  stream::Broker broker = stream::Broker::open(stream::make_memory_volume()).value();
  std::shared_ptr<auth::AccessControl> access = auth::AccessControl::open(broker).value();
};

TEST_CASE("session token: version 1 is refused", "[auth]") {
  SessionBroker one;
  CHECK_FALSE(one.accepts("1.2000000000.YWxpY2U=.D1TKWaEFje7SXWkNTGuJtm1sPKJ3ARasXI4SIn1rt7U="));
}

TEST_CASE("session token: version 2 and its stored key keep their form", "[auth][golden]") {
  SessionBroker one;
  const std::string golden =
      "2.2000000000.YWxpY2U=."
      "hzr4JIJbqIUyvBBdmf4cajjODIsdOdzzgSsuj3wJp317Q93CT+2meCeSyRMgj9xSUfyeL5Pbjm/yY7vcc5POBA==";
  CHECK(common::to_base64(one.catalog().value(auth::session_key_space, "alice").value()) ==
        "AfzWWpNtzjzGJV33HLr3TDS+i9+WaMMLNJOMIk1ihwRyS9u9aV6c97zjCiDIlLLGRwmVBei0orkjdVh6nnUBQ30=");
  const auto revision = one.catalog().values_revision();
  CHECK(one.token() == golden);
  CHECK(one.catalog().values_revision() == revision);
  CHECK(one.accepts(golden, session_expiry - std::chrono::seconds(1)));
  CHECK_FALSE(one.accepts(golden, session_expiry));
}

TEST_CASE("session token: a password that an earlier release sets gets a new key", "[auth]") {
  SessionBroker one;
  const std::string old = one.token();
  const std::array next{auth::make_credential(auth::Mechanism::scram_sha_512, "pen").value()};
  one.write(auth::stored::space, {auth::stored::user_key("alice"), auth::stored::user_value(next)});
  CHECK_FALSE(one.accepts(old));
  const auto session = auth::make_session(one.catalog(), "alice", "pen", session_expiry).value();
  CHECK_FALSE(one.accepts(session.token));
  SECTION("the login stores it") {
    CHECK(one.token("alice", "pen") == session.token);
    CHECK(one.accepts(session.token));
  }
  SECTION("the login cannot store it") {
    CHECK(one.accepts(session.local_token));
    const auto service = one.broker.service();
    REQUIRE(one.broker.close());
    const auto issue = [&](auto done) {
      auth::issue_session_token(service->catalog(), session, std::move(done));
    };
    CHECK(stream::wait_for<std::string>(issue) == session.local_token);
  }
}

TEST_CASE("session token: it needs the password, and no byte of it can change", "[auth]") {
  SessionBroker one;
  CHECK(one.token("alice", "pen").empty());
  CHECK(one.token("bob").empty());
  const std::string token = GENERATE(false, true) ? one.local_token() : one.token();
  REQUIRE(one.accepts(token));
  for (std::size_t at = 0; at < token.size(); ++at) {
    CAPTURE(at);
    CHECK_FALSE(one.accepts(token.substr(0, at)));
    for (const char other : {'.', '9', 'A', '=', '-', '\0'})
      CHECK(one.accepts(std::string(token).replace(at, 1, 1, other)) == (token[at] == other));
  }
}

TEST_CASE("session token: a logout, a new password and a deletion each end it", "[auth]") {
  SessionBroker one;
  const std::string token = GENERATE(false, true) ? one.local_token() : one.token();
  SECTION("logout") {
    const auto start = [&](auto done) {
      auth::revoke_session_tokens(one.catalog(), "alice", std::move(done));
    };
    REQUIRE(stream::wait_for<stream::Status>(start).ok());
  }
  SECTION("password") { one.access->set_password("alice", "pencil").value(); }
  SECTION("deletion") {
    one.access->remove_user("alice").value();
    CHECK(one.catalog().values(auth::logout_space).empty());
    CHECK(one.catalog().values(auth::session_key_space).empty());
    one.access->set_password("alice", "pencil").value();
  }
  CHECK_FALSE(one.accepts(token));
  CHECK(one.accepts(one.token()));
}

}  // namespace
}  // namespace varve::test
