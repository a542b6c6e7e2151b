#include "auth/revocation_suite.hpp"
#include "cluster/golden_samples.hpp"
#include "cluster/test_cluster.hpp"

namespace varve::cluster {

TEST_CASE("cluster: deleting a user revokes its logins on another node", "[cluster][access]") {
  TestCluster nodes(2);
  nodes.start();
  const auto stored = [&](int id, std::string_view space, std::string_view key) {
    return nodes[id].service()->catalog().value(space, key);
  };
  const auto admin = auth::AccessControl::open(nodes[1]).value();
  // A node that has made a change has applied all earlier ones.
  const auto neighbor = auth::AccessControl::open(nodes[2]).value();
  test::check_revocation(*admin, *auth::AccessControl::open(nodes[2]).value(),
                         [&] { REQUIRE(neighbor->set_password("other", "secret")); });
  CHECK_FALSE(stored(1, "accounts", "bob"));
  const std::string mark = stored(2, "accounts", "other").value_or("");
  CHECK(mark.size() == 17);
  CHECK(mark.starts_with('\1'));
}

TEST_CASE("cluster: version 1 of an account's mark is written and read", "[cluster][formats]") {
  TestCluster nodes(1);
  nodes.start();
  stream::Catalog& catalog = nodes[1].service()->catalog();
  const auto users = auth::AccessControl::open(nodes[1]).value();
  REQUIRE(users->set_password("bob", "secret"));
  std::string mark = catalog.value("accounts", "bob").value_or("");
  REQUIRE(mark.size() == 17);
  const std::string_view fixed = "0123456789abcdef";  // in place of the random bytes
  fixed.copy(&mark[1], fixed.size());
  check_golden({{"accounts/bob", mark}}, "account_mark_v1.txt");

  const auto storing_it_revokes = [&] {
    const auth::Principal login = users->principal_of("bob", "::1");
    const auto stored = stream::wait_for<stream::Status>([&](auto done) {
      catalog.write_values("accounts", {{"bob", mark}}, std::move(done));
    });
    REQUIRE(stored.ok());
    return users->is_revoked(login);
  };
  CHECK(storing_it_revokes());
  CHECK_FALSE(storing_it_revokes());
}

}  // namespace varve::cluster
