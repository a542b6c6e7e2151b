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

}  // namespace varve::cluster
