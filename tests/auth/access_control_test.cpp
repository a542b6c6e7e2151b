#include "varve/auth/access_control.hpp"

#include <future>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/service.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"
#include "varve/auth/listener_security.hpp"
#include "varve/auth/sasl.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {
namespace {

using namespace std::string_literals;
using auth::Mechanism;
using auth::Operation;
using auth::ResourceType;
using Status = auth::SaslStep::Status;

struct SecuredBroker {
  SecuredBroker() { restart(); }

  void restart(const auth::AccessOptions& options = {true, {"User:root", "admin"}}) {
    access.reset();
    broker.reset();
    broker.emplace(stream::Broker::open(volume).value());
    access = auth::AccessControl::open(*broker, options).value();
  }

  auth::SaslStep step(Mechanism mechanism, const std::string& message) const {
    auth::SaslExchange exchange(access, mechanism, "10.0.0.1");
    const auto promise = std::make_shared<std::promise<auth::SaslStep>>();
    auto future = promise->get_future();
    exchange.step(message, [promise](auth::SaslStep one) { promise->set_value(std::move(one)); });
    return future.get();
  }
  bool logs_in(const std::string& user, const std::string& password) const {
    return step(Mechanism::plain, '\0' + user + '\0' + password).status == Status::success;
  }
  bool may_read(const std::string& user, std::string_view topic) const {
    return access->allows({auth::Principal::Kind::user, user}, Operation::read, ResourceType::topic,
                          topic);
  }

  std::shared_ptr<stream::Volume> volume = stream::make_memory_volume();
  std::optional<stream::Broker> broker;
  std::shared_ptr<auth::AccessControl> access;
};

std::vector<auth::Acl> read_acls(std::size_t first, std::size_t count) {
  std::vector<auth::Acl> acls(count, {.principal = "User:alice"});
  for (auth::Acl& acl : acls) acl.resource_name = "t" + std::to_string(first++);
  return acls;
}

TEST_CASE("auth: passwords are set, replaced and removed, and survive a restart", "[auth]") {
  SecuredBroker site;
  REQUIRE(site.access->set_password("alice", "one"));
  REQUIRE(site.access->set_password("bob", "two"));
  CHECK(site.logs_in("alice", "one"));
  CHECK_FALSE(site.logs_in("bob", "one"));
  REQUIRE(site.access->set_password("alice", "three"));
  CHECK_FALSE(site.logs_in("alice", "one"));
  CHECK(site.logs_in("bob", "two"));
  REQUIRE(site.access->remove_user("bob"));
  CHECK_FALSE(site.logs_in("bob", "two"));
  REQUIRE(site.access->alter_user("alice", {}, std::vector{Mechanism::scram_sha_256}));

  site.restart();
  CHECK(site.logs_in("alice", "three"));
  const auto users = site.access->users();
  REQUIRE(users.size() == 1);
  REQUIRE(users[0].credentials.size() == 1);
  CHECK(users[0].credentials[0].mechanism == Mechanism::scram_sha_512);
  CHECK(fails_with(site.access->remove_user("bob"), std::errc::no_such_file_or_directory));
  CHECK(fails_with(site.access->alter_user("alice", {}, std::vector{Mechanism::scram_sha_256}),
                   std::errc::no_such_file_or_directory));
  for (const std::string& name :
       {""s, "*"s, "ANONYMOUS"s, "."s, ".."s, "a\nb"s, std::string(256, 'x')})
    CHECK(fails_with(site.access->set_password(name, "p"), Errc::invalid_argument, {"user name"}));
  CHECK(fails_with(site.access->set_password("carol", ""), Errc::invalid_argument, {"password"}));
}

TEST_CASE("auth: a login does not show whether the user exists", "[auth]") {
  SecuredBroker site;
  REQUIRE(site.access->set_password("alice", "right"));
  CHECK(site.step(Mechanism::plain, "\0alice\0wrong"s).error ==
        site.step(Mechanism::plain, "\0nobody\0wrong"s).error);
  const auto parameters = [&](const std::string& user) {
    const auth::SaslStep step = site.step(Mechanism::scram_sha_512, "n,,n=" + user + ",r=x");
    REQUIRE(step.status == Status::more);
    return step.reply.substr(step.reply.find(",s="));
  };
  const std::string before = parameters("nobody");
  CHECK(before.size() == parameters("alice").size());
  site.restart();
  CHECK(parameters("nobody") == before);
}

TEST_CASE("auth: PLAIN messages", "[auth]") {
  SecuredBroker site;
  REQUIRE(site.access->set_password("alice", "right"));
  CHECK(site.step(Mechanism::plain, "alice\0alice\0right"s).principal ==
        auth::Principal{auth::Principal::Kind::user, "alice", "10.0.0.1"});
  for (const std::string& bad : {""s, "alice"s, "\0alice"s, "\0alice\0"s, "\0alice\0right\0"s,
                                 "admin\0alice\0right"s, "\0alice\0"s + std::string(5000, 'x')})
    CHECK(site.step(Mechanism::plain, bad).status == Status::failure);

  auth::SaslExchange exchange(site.access, Mechanism::plain, "");
  std::vector<Status> steps;
  for (const std::string& message : {"junk"s, "\0alice\0right"s})
    exchange.step(message, [&](const auth::SaslStep& step) { steps.push_back(step.status); });
  CHECK(steps == std::vector{Status::failure, Status::failure});
}

TEST_CASE("auth: ACLs deny by default, spare super users and survive a restart", "[auth]") {
  SecuredBroker site;
  CHECK_FALSE(site.may_read("alice", "t0"));
  CHECK(site.may_read("root", "t0"));
  CHECK(site.may_read("admin", "t0"));
  REQUIRE(site.access->add_acls(read_acls(0, 2)));
  REQUIRE(site.access->add_acls(read_acls(1, 2)));
  CHECK(site.access->remove_acls({.resource_name = "t1"}).value() == read_acls(1, 1));
  auto mixed = read_acls(5, 2);
  mixed[1].principal = "alice";
  CHECK(fails_with(site.access->add_acls(mixed), Errc::invalid_argument));

  site.restart();
  CHECK(site.access->acls().size() == 2);
  CHECK(site.may_read("alice", "t0"));
  CHECK_FALSE(site.may_read("alice", "t1"));
  CHECK(site.access->allowed_operations({auth::Principal::Kind::user, "alice"}, ResourceType::topic,
                                        "t2") == (1U << 3 | 1U << 8));
  site.restart({.enforce_acls = false});
  CHECK(site.may_read("anybody", "t1"));
}

TEST_CASE("auth: stored ACLs are enforced by default, also after the last one is gone", "[auth]") {
  SecuredBroker site;
  site.access->add_acls(read_acls(0, 1)).value();
  site.restart({});
  CHECK(site.may_read("alice", "t0"));
  CHECK_FALSE(site.may_read("anybody", "t0"));
  site.access->remove_acls({}).value();
  CHECK_FALSE(site.may_read("alice", "t0"));
  site.restart({});
  CHECK_FALSE(site.may_read("alice", "t0"));
}

TEST_CASE("auth: the first ACL needs a super user or an explicit choice", "[auth]") {
  SecuredBroker site;
  site.restart({});
  CHECK(site.may_read("anybody", "t0"));
  CHECK(fails_with(site.access->add_acls(read_acls(0, 1)), Errc::invalid_argument,
                   {"auth.super_users"}));
  site.restart({.enforce_acls = false});
  site.access->add_acls(read_acls(0, 1)).value();
  site.restart({});
  CHECK_FALSE(site.may_read("anybody", "t0"));
}

TEST_CASE("auth: stored users require a login, also after the last one is gone", "[auth]") {
  SecuredBroker site;
  const auto needs_login = [&](bool allow_anonymous = false) {
    return auth::ListenerSecurity{.access = site.access, .allow_anonymous = allow_anonymous}
        .needs_login({});
  };
  CHECK_FALSE(needs_login());
  site.access->set_password("alice", "secret").value();
  CHECK(needs_login());
  CHECK_FALSE(needs_login(true));
  site.access->remove_user("alice").value();
  site.restart({});
  CHECK(needs_login());
}

TEST_CASE("auth: the stored configuration keeps its encoding", "[auth]") {
  SecuredBroker site;
  site.restart({.enforce_acls = true, .users = {{"bob", "secret"}}});
  site.access->store_configuration().value();
  const stream::Catalog& catalog = site.broker->service()->catalog();
  CHECK(catalog.value("enforced", "acls") == "\x01");
  // The version, SCRAM-SHA-256 and 4,096 iterations.
  CHECK(catalog.value("configured-users", "1/bob").value().starts_with("\x01\x01\x80\x20"));
}

TEST_CASE("auth: a configured user changes and goes only with the configuration", "[auth]") {
  using Names = std::vector<std::string>;
  SecuredBroker site;
  const auto start_with = [&](std::map<std::string, std::string> users) {
    site.restart({.users = std::move(users)});
    return site.access->store_configuration().value();
  };
  CHECK(start_with({{"a/b", "first"}, {"bob", "secret"}}).stored == Names{"a/b", "bob"});
  site.access->set_password("carol", "own").value();
  CHECK(fails_with(site.access->set_password("bob", "x"), Errc::invalid_argument, {"auth.users"}));
  CHECK(fails_with(site.access->remove_user("bob"), Errc::invalid_argument, {"auth.users"}));
  CHECK(start_with({{"a/b", "first"}, {"bob", "secret"}}).stored.empty());

  const auth::ConfiguredUsers changes = start_with({{"a/b", "second"}});
  CHECK(changes.stored == Names{"a/b"});
  CHECK(changes.deleted == Names{"bob"});
  CHECK(site.logs_in("a/b", "second"));
  CHECK_FALSE(site.logs_in("a/b", "first"));
  CHECK_FALSE(site.logs_in("bob", "secret"));
  site.access->set_password("bob", "own").value();
  CHECK(start_with({{"a/b", "second"}}).deleted.empty());
  CHECK(site.logs_in("bob", "own"));
  CHECK(site.logs_in("carol", "own"));
}

TEST_CASE("auth: more ACLs than fit one write can be removed", "[auth]") {
  SecuredBroker site;
  for (std::size_t i = 0; i < 6; ++i) REQUIRE(site.access->add_acls(read_acls(i * 2000, 2000)));
  CHECK(site.access->remove_acls({}).value().size() == 12'000);
  site.restart();
  CHECK(site.access->acls().empty());
}

TEST_CASE("auth: a change that cannot be stored has no effect", "[auth]") {
  SecuredBroker site;
  REQUIRE(site.access->add_acls(read_acls(0, 1)));
  REQUIRE(site.broker->close());
  CHECK_FALSE(site.access->set_password("alice", "one"));
  CHECK_FALSE(site.access->add_acls(read_acls(1, 1)));
  CHECK_FALSE(site.access->remove_acls({}));
  CHECK_FALSE(site.logs_in("alice", "one"));
  CHECK(site.access->acls() == read_acls(0, 1));
}

TEST_CASE("auth: off loopback a listener needs TLS and authentication, or insecure", "[auth]") {
  const SecuredBroker site;
  const bool tls = GENERATE(false, true);
  const bool passwords = GENERATE(false, true);
  const auto certificates = GENERATE(ClientCertificates::none, ClientCertificates::optional,
                                     ClientCertificates::required);
  auth::ListenerSecurity security{.client_certificates = certificates, .access = site.access};
  if (tls) security.tls = Tls{"certificate", "key", "ca"};
  if (passwords) security.mechanisms = {Mechanism::plain};
  const bool consistent = tls || certificates == ClientCertificates::none;
  CHECK(security.check("a:1", true).has_value() == consistent);
  CHECK(security.check("a:1", false).has_value() ==
        (tls && (passwords || certificates == ClientCertificates::required)));
  security.insecure = true;
  CHECK(security.check("a:1", false).has_value() == consistent);
}

TEST_CASE("auth: a certificate identifies a client, and others must log in", "[auth]") {
  auth::ListenerSecurity security{.mechanisms = {Mechanism::plain}};
  const CertificateIdentity alice{"CN=alice,O=Example", "alice"};
  const auto may = [&](const auth::Principal& principal) {
    return security.allows(principal, Operation::read, ResourceType::topic, "t");
  };
  CHECK(security.identify("::1", alice).to_text() == "User:CN=alice,O=Example");
  CHECK(may(security.identify("::1", alice)));
  CHECK(security.identify("::1", std::nullopt).to_text() == "User:ANONYMOUS");
  CHECK_FALSE(may(security.identify("::1", std::nullopt)));
  security.certificate_name = auth::CertificateName::common_name;
  CHECK(security.identify("::1", alice).name == "alice");
  CHECK(security.identify("::1", CertificateIdentity{"O=Example", ""}).name == "O=Example");
}

}  // namespace
}  // namespace varve::test
