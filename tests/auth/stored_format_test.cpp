// Version 1 of the stored format. These bytes must stay readable.
#include "auth/stored_format.hpp"

#include <string>

#include "auth/crypto.hpp"
#include "common/base64.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"

namespace varve::test {
namespace {

using namespace std::string_literals;

// The salt "NaCl" and the password "secret", with SCRAM-SHA-256 and 4,096 iterations.
const std::string golden_user =
    "\x01\x01\x80\x20\x04NaCl\x20"s +
    common::from_canonical_base64("nk+bmDdAtjZdS4JNykhq7Le121rPQ+iiRt6heeumb+w=").value() +
    char{32} +
    common::from_canonical_base64("E7+SrNakMfpFRWaSnVBDPj2KYb9A1mUlgU62a8LnhF8=").value();
const std::string golden_acl = "acl/\x02\x02t.\x04\x08User:bob\x03::1\x04\x02"s;

TEST_CASE("auth format: version 1 is read and written", "[auth][golden]") {
  auth::UserSet users;
  auth::AclSet acls;
  REQUIRE(auth::stored::load("user/bob", golden_user, users, acls));
  REQUIRE(auth::stored::load(golden_acl, "\x01", users, acls));
  REQUIRE(auth::stored::load("decoy-key", "\x01\x03key", users, acls));
  const auth::Acl acl{auth::ResourceType::topic,
                      "t.",
                      auth::PatternType::prefixed,
                      "User:bob",
                      "::1",
                      auth::Operation::write,
                      auth::Permission::deny};
  CHECK(acls.select({}) == std::vector{acl});
  CHECK(auth::verify_password(users.users.at("bob").at(0), "secret"));
  CHECK(users.decoy_key == "key");

  CHECK(auth::stored::user_key("bob") == "user/bob");
  CHECK(auth::stored::user_value(users.users.at("bob")) == golden_user);
  CHECK(auth::stored::acl_key(acl) == golden_acl);
  CHECK(auth::stored::acl_value() == "\x01");
  CHECK(auth::stored::decoy_key_value("key") == "\x01\x03key");
}

TEST_CASE("auth format: an entry that is not understood is an error", "[auth]") {
  const auto load = [](const std::string& key, const std::string& value) {
    auth::UserSet users;
    auth::AclSet acls;
    return auth::stored::load(key, value, users, acls);
  };
  CHECK(fails_with(load(golden_acl, "\x02"), Errc::unsupported_format, {"upgrade"}));
  CHECK(fails_with(load("role/x", "\x01"), Errc::unsupported_format));
  CHECK(fails_with(load(golden_acl + "x", "\x01"), Errc::corrupt));
  for (std::size_t size = 0; size < golden_user.size(); ++size)
    CHECK(fails_with(load("user/bob", golden_user.substr(0, size)), Errc::corrupt));
  for (std::size_t size = 4; size < golden_acl.size(); ++size)
    CHECK(fails_with(load(golden_acl.substr(0, size), "\x01"), Errc::corrupt));
}

}  // namespace
}  // namespace varve::test
