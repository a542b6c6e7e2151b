// ACLs and removals that would have no effect.
#include "auth/acl_rules.hpp"

#include <string>
#include <vector>

#include "auth/stored_format.hpp"
#include "stream/api/service.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"
#include "varve/auth/access_control.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {
namespace {

using auth::Acl;
using auth::Operation;
using auth::PatternType;
using auth::Permission;
using auth::ResourceType;

struct RuledBroker {
  void add(const Acl& acl) const { access->add_acls({&acl, 1}).value(); }
  std::string revoke(const auth::AclFilter& filter) const {
    return access->why_unrevoked(filter, access->remove_acls(filter).value());
  }

  stream::Broker broker = stream::Broker::open(stream::make_memory_volume()).value();
  std::shared_ptr<auth::AccessControl> access =
      auth::AccessControl::open(broker, {true, {"admin"}}).value();
};

Acl bob_reads(std::string name, PatternType pattern = PatternType::literal) {
  return {ResourceType::topic, std::move(name), pattern, "User:bob"};
}

template <class Field, class Value>
Acl acl_with(Field Acl::*field, const Value& value, Acl acl = bob_reads("t")) {
  acl.*field = value;
  return acl;
}

std::vector<Acl> unmatchable_acls() {
  std::vector<Acl> acls;
  for (const char* name : {"a,b", "a b", "a*", "a\r", "..", "\"a\""})
    acls.push_back(bob_reads(name));
  acls.push_back(bob_reads("*", PatternType::prefixed));
  acls.push_back(bob_reads(std::string(250, 'a'), PatternType::prefixed));
  for (const char* host : {"0.0.0.0", "::", "224.0.0.1", "255.255.255.255", "ff02::1"})
    acls.push_back(acl_with(&Acl::host, host));
  acls.push_back(acl_with(&Acl::principal, "User:bob\r"));
  acls.push_back(acl_with(&Acl::operation, Operation::idempotent_write));
  acls.push_back({ResourceType::cluster, "kafka-cluster", PatternType::literal, "User:bob", "*",
                  Operation::read, Permission::deny});
  return acls;
}

TEST_CASE("acl rules: an ACL that can never match is refused with its batch", "[auth]") {
  const RuledBroker site;
  for (const Acl& acl : unmatchable_acls()) {
    CAPTURE(acl.resource_name, acl.host);
    CHECK(fails_with(site.access->add_acls(std::vector{bob_reads("t"), acl}),
                     Errc::invalid_argument, {"can never match"}));
  }
  CHECK(site.access->acls().empty());
  for (const Acl& acl : {bob_reads("*"), bob_reads("..", PatternType::prefixed),
                         bob_reads(std::string(249, 'a'), PatternType::prefixed),
                         acl_with(&Acl::host, "10.0.1.0"), acl_with(&Acl::host, "fe80::1%eth0"),
                         // It implies describe.
                         acl_with(&Acl::resource_type, ResourceType::transactional_id)})
    CHECK(auth::validate(acl));
}

TEST_CASE("acl rules: those of earlier releases load, are reported and can be removed", "[auth]") {
  RuledBroker site;
  std::vector<stream::KeyValue> entries;
  for (const Acl& acl : unmatchable_acls())
    entries.push_back({auth::stored::acl_key(acl), auth::stored::acl_value()});
  const auto write = [&](auto done) {
    site.broker.service()->catalog().write_values("auth", entries, std::move(done));
  };
  REQUIRE(stream::wait_for<stream::Status>(write).ok());
  site.access = auth::AccessControl::open(site.broker).value();
  const auto warnings = auth::unmatchable_acl_warnings(site.access->acls());
  REQUIRE(warnings.size() == 11);
  CHECK(warnings.back().ends_with(" " + std::to_string(entries.size() - 10)));
  for (const Acl& acl : unmatchable_acls()) {
    const auth::AclFilter filter{acl.resource_type, acl.resource_name, acl.pattern_type,
                                 acl.principal,     acl.host,          acl.operation};
    CHECK(site.access->remove_acls(filter).value() == std::vector{acl});
  }
}

TEST_CASE("acl rules: a legal name that looks like a mistake gets a warning", "[auth]") {
  const RuledBroker site;
  const auto warning_for = [&](const std::string& user) {
    return site.access->why_unenforced(acl_with(&Acl::principal, "User:" + user));
  };
  for (const char* user :
       {"a,b", "svc-*", " a", "CN=a, O=b", "/O=b/CN=a", "Group:ops", "anonymous"})
    CHECK_THAT(warning_for(user), Catch::Contains("named exactly"));
  site.access->set_password("a,b", "secret").value();
  CHECK_THAT(warning_for("alcie"), Catch::Contains("there is no user 'alcie'"));
  for (const char* user : {"a,b", "*", "ANONYMOUS"}) CHECK(warning_for(user).empty());
  site.access->remember_external_identities().value();
  for (const char* user : {"a,b", "*", "CN=a,O=b\\, Inc.", "CN=*.example.com", "a+b@example.com"})
    CHECK(warning_for(user).empty());
  for (const Acl& acl : {bob_reads("a,b"), bob_reads("a*"), bob_reads("*", PatternType::prefixed)})
    CHECK_THAT(site.access->why_unenforced(acl_with(&Acl::resource_type, ResourceType::group, acl)),
               Catch::Contains("applies only to a group"));
}

TEST_CASE("acl rules: a removal that leaves access in place says why", "[auth]") {
  RuledBroker site;
  site.add(bob_reads("t"));
  for (const auth::AclFilter& filter : std::vector<auth::AclFilter>{{ResourceType::topic, "t,u"},
                                                                    {ResourceType::cluster, "*"},
                                                                    {.principal = "bob"},
                                                                    {.host = "localhost"}})
    CHECK(fails_with(site.access->remove_acls(filter), Errc::invalid_argument, {"no ACL matches"}));
  CHECK_THAT(site.revoke({.principal = "User:Bob"}), Catch::Contains("principal 'User:Bob'"));
  site.add(bob_reads("*"));
  CHECK_THAT(site.revoke({.resource_name = "t"}), Catch::Contains("still allows read"));
  CHECK(site.revoke({.resource_name = "*"}).empty());
  site.add(acl_with(&Acl::host, "0:0:0:0:0:0:0:1"));
  CHECK(site.revoke({.host = "::1"}).empty());
  site.add(acl_with(&Acl::principal, "User:admin"));
  CHECK_THAT(site.revoke({}), Catch::Contains("super user"));
  site.access = auth::AccessControl::open(site.broker, {false}).value();
  site.add(bob_reads("t"));
  CHECK_THAT(site.revoke({}), Catch::Contains("not enforced"));
}

TEST_CASE("acl rules: a quoted name is short, printable and whole UTF-8", "[auth]") {
  CHECK(auth::quoted_name("a\r\x1b") == "'a\\x0d\\x1b'");
  const std::string start(254, 'a');
  CHECK(auth::quoted_name(start + "\xC3\xA9") == "'" + start + "...'");
}

}  // namespace
}  // namespace varve::test
