// Users and ACLs in a cluster.
#include "cluster/test_cluster.hpp"
#include "varve/auth/access_control.hpp"

namespace varve::cluster {
namespace {

bool accepts(auth::AccessControl& access, std::string_view password) {
  return stream::wait_for<auth::PasswordCheck>([&](const auto& done) {
           access.check_password("alice", password, "127.0.0.1", done);
         }) == auth::PasswordCheck::accepted;
}

bool may_read(const auth::AccessControl& access) {
  return access.allows({.name = "alice", .host = "127.0.0.1"}, auth::Operation::read,
                       auth::ResourceType::topic, "t");
}

}  // namespace

TEST_CASE("cluster: users and ACLs apply on every node that is ready", "[cluster][access]") {
  TestCluster nodes(2);
  nodes.start();
  const auto open_access = [&](int id) {
    return auth::AccessControl::open(nodes[id], {.enforce_acls = true}).value();
  };
  const auto first = open_access(1);
  auto second = open_access(2);
  const auth::Acl acl{.resource_name = "t", .principal = "User:alice"};
  first->set_password("alice", "old").value();
  first->add_acls({&acl, 1}).value();
  CHECK(may_read(*first));
  CHECK(comes_true([&] { return may_read(*second); }));
  CHECK(accepts(*second, "old"));

  first->set_password("alice", "new").value();
  CHECK(comes_true([&] { return !accepts(*second, "old"); }));
  CHECK(accepts(*second, "new"));

  // The copy on its disk may be outdated.
  nodes.stop_all();
  nodes.open(2);
  second = open_access(2);
  CHECK_FALSE(may_read(*second));
  CHECK_FALSE(accepts(*second, "new"));
  CHECK(code_of(second->remove_user("alice")) == stream::Errc::broker_not_available);
  nodes.start();
  CHECK(comes_true([&] { return may_read(*second); }));
  CHECK(second->remove_acls({}).value().size() == 1);
  CHECK_FALSE(may_read(*second));
}

TEST_CASE("cluster: a node with the default settings follows the others' security",
          "[cluster][access]") {
  TestCluster nodes(2);
  nodes.start();
  const auto first = auth::AccessControl::open(nodes[1], {.super_users = {"root"}}).value();
  const auto second = auth::AccessControl::open(nodes[2]).value();
  CHECK(may_read(*second));
  CHECK_FALSE(second->requires_login());
  first->set_password("alice", "secret").value();
  CHECK(comes_true([&] { return second->requires_login(); }));
  CHECK_FALSE(may_read(*second));
}

TEST_CASE("cluster: a node's outdated configuration brings back no password", "[cluster][access]") {
  TestCluster nodes(2);
  nodes.start();
  const auto configure = [&](int id, std::map<std::string, std::string> users) {
    // A write through a node makes it current.
    REQUIRE(stream::wait_for<stream::Status>([&](const auto& done) {
              nodes.service(id).catalog().write_values("test", {{"key", "value"}}, done);
            }).ok());
    const auto access = auth::AccessControl::open(nodes[id], {.users = std::move(users)}).value();
    return access->store_configuration().value();
  };
  const auto access = auth::AccessControl::open(nodes[2]).value();
  CHECK(configure(1, {{"alice", "old"}}).stored.size() == 1);
  CHECK(configure(2, {{"alice", "old"}}).stored.empty());
  CHECK(configure(1, {{"alice", "new"}}).stored.size() == 1);
  CHECK(configure(2, {{"alice", "old"}}).outdated.size() == 1);
  CHECK_FALSE(accepts(*access, "old"));
  CHECK(access->remove_user("alice").error() == Errc::invalid_argument);

  CHECK(configure(1, {}).deleted.empty());
  CHECK(accepts(*access, "new"));
  CHECK(configure(2, {}).deleted.size() == 1);
  CHECK(access->users().empty());
}

}  // namespace varve::cluster
