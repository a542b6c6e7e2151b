#include <bit>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "auth/acl_set.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"

namespace varve::test {
namespace {

using auth::Acl;
using auth::Operation;
using auth::PatternType;
using auth::Permission;
using auth::ResourceType;

auth::Principal user_at(std::string name, std::string host = "10.0.0.1") {
  return {auth::Principal::Kind::user, std::move(name), std::move(host)};
}

Acl topic_acl(std::string name, PatternType pattern, Operation operation,
              Permission permission = Permission::allow) {
  return {ResourceType::topic, std::move(name), pattern, "User:alice", "*", operation, permission};
}

bool alice_may(const auth::AclSet& set, Operation operation, std::string_view topic) {
  return set.allows(user_at("alice"), operation, ResourceType::topic, topic);
}

TEST_CASE("acl: literal, prefixed and wildcard patterns; deny wins", "[auth]") {
  auth::AclSet set;
  CHECK_FALSE(alice_may(set, Operation::read, "orders"));
  set.insert(topic_acl("orders", PatternType::literal, Operation::read));
  set.insert(topic_acl("app.", PatternType::prefixed, Operation::all));
  set.insert(topic_acl("*", PatternType::literal, Operation::create));
  set.insert(topic_acl("app.secret", PatternType::prefixed, Operation::all, Permission::deny));
  CHECK(alice_may(set, Operation::read, "orders"));
  CHECK_FALSE(alice_may(set, Operation::read, "orders2"));
  CHECK_FALSE(alice_may(set, Operation::write, "orders"));
  CHECK(alice_may(set, Operation::write, "app."));
  CHECK_FALSE(alice_may(set, Operation::write, "app"));
  CHECK(alice_may(set, Operation::create, "any"));
  CHECK_FALSE(alice_may(set, Operation::create, "app.secrets"));
  CHECK_FALSE(set.allows(user_at("bob"), Operation::read, ResourceType::topic, "orders"));
  CHECK_FALSE(set.allows(user_at("alice"), Operation::read, ResourceType::group, "orders"));
}

TEST_CASE("acl: an allow implies describe, and a deny implies nothing", "[auth]") {
  for (int value = 3; value <= 12; ++value) {
    const auto operation = static_cast<Operation>(value);
    CAPTURE(value);
    auth::AclSet set;
    set.insert(topic_acl("t", PatternType::literal, operation));
    const bool describes = value <= 8 && operation != Operation::create;
    CHECK(alice_may(set, Operation::describe, "t") == describes);
    CHECK(alice_may(set, Operation::describe_configs, "t") == (value == 10 || value == 11));
    set.insert(topic_acl("t", PatternType::literal, operation, Permission::deny));
    CHECK_FALSE(alice_may(set, operation, "t"));
    CHECK(alice_may(set, Operation::describe, "t") == (describes && value != 8));
  }
}

TEST_CASE("acl: hosts match in any spelling, and User:* includes anonymous clients", "[auth]") {
  auth::AclSet set;
  for (const char* host : {"0:0:0:0:0:0:0:1", "10.0.0.1"})
    set.insert({ResourceType::topic, "t", PatternType::literal, "User:*", host});
  for (const char* host : {"::1", "10.0.0.1", "::ffff:10.0.0.1"})
    CHECK(set.allows({.host = host}, Operation::read, ResourceType::topic, "t"));
  for (const char* host : {"::2", "10.0.0.10", "", "*"})
    CHECK_FALSE(set.allows({.host = host}, Operation::read, ResourceType::topic, "t"));
}

TEST_CASE("acl: decisions equal those of a search through all resources", "[auth]") {
  std::mt19937 random(7);
  const std::vector<std::string> patterns{"*", "a", "b", "aa", "ab", "aab"};
  std::vector<std::string> names{"c"};
  for (std::size_t i = 1; i < patterns.size(); ++i)
    names.insert(names.end(), {patterns[i], patterns[i] + "c"});
  auth::AclSet set;
  for (int step = 0; step < 1500; ++step) {
    const std::string& name = patterns[random() % patterns.size()];
    const auto pattern =
        name != "*" && random() % 2 == 0 ? PatternType::prefixed : PatternType::literal;
    const Acl acl = topic_acl(name, pattern, Operation::read,
                              random() % 2 == 0 ? Permission::allow : Permission::deny);
    random() % 4 == 0 ? set.insert(acl) : set.erase(acl);
    bool any = false;
    for (const std::string& topic : names) {
      auth::AclFilter filter{.resource_name = topic, .pattern_type = PatternType::match};
      const bool applies = !set.select(filter).empty();
      filter.permission = Permission::deny;
      const bool expected = applies && set.select(filter).empty();
      REQUIRE(alice_may(set, Operation::read, topic) == expected);
      any = any || expected;
    }
    REQUIRE(set.allows_any(user_at("alice"), Operation::read, ResourceType::topic) == any);
  }
}

TEST_CASE("acl: a filter compares exactly unless its pattern type is match", "[auth]") {
  const Acl acl = topic_acl("app.", PatternType::prefixed, Operation::all);
  CHECK(matches({}, acl));
  CHECK(matches({.resource_name = "app."}, acl));
  CHECK_FALSE(matches({.resource_name = "app.x"}, acl));
  CHECK(matches({.resource_name = "app.x", .pattern_type = PatternType::match}, acl));
  CHECK_FALSE(matches({.pattern_type = PatternType::literal}, acl));
  CHECK_FALSE(matches({.resource_type = ResourceType::group}, acl));
  CHECK_FALSE(matches({.principal = "User:*"}, acl));
  CHECK_FALSE(matches({.host = "10.0.0.1"}, acl));
  CHECK_FALSE(matches({.operation = Operation::read}, acl));
  CHECK_FALSE(matches({.permission = Permission::deny}, acl));
}

TEST_CASE("acl: an invalid field is named", "[auth]") {
  const auto refused = [](auto Acl::*field, auto value, std::string_view word) {
    Acl acl = topic_acl("t", PatternType::literal, Operation::read);
    acl.*field = value;
    return fails_with(auth::validate(acl), Errc::invalid_argument, {word});
  };
  CHECK(refused(&Acl::resource_type, ResourceType::any, "resource type"));
  CHECK(refused(&Acl::resource_type, ResourceType::cluster, "kafka-cluster"));
  CHECK(refused(&Acl::resource_name, "", "resource name"));
  CHECK(refused(&Acl::pattern_type, PatternType::match, "pattern type"));
  CHECK(refused(&Acl::principal, "alice", "User:NAME"));
  CHECK(refused(&Acl::host, "db.example", "IP address"));
  CHECK(refused(&Acl::operation, std::bit_cast<Operation>(std::int8_t{-3}), "operation"));
  CHECK(refused(&Acl::permission, Permission::any, "permission"));
  CHECK_FALSE(
      auth::validate(auth::AclFilter{.operation = std::bit_cast<Operation>(std::int8_t{0})}));
}

}  // namespace
}  // namespace varve::test
