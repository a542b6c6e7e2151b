#include "auth/scram.hpp"

#include <random>
#include <string>

#include "auth/crypto.hpp"
#include "auth/user_set.hpp"
#include "common/base64.hpp"
#include "support/catch.hpp"

namespace varve::test {
namespace {

constexpr auto sha_256 = auth::Mechanism::scram_sha_256;

// The example of RFC 7677, section 3.
struct ScramExample {
  std::string client_nonce = "rOprNGfwEbeRWgbNEkqO";
  std::string server_nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
  std::string salt = common::from_canonical_base64("W22ZaJ0SNY7soEsUEjb6gQ==").value();
  std::string salted = auth::salt_password(sha_256, "pencil", salt, 4096);
  auth::Credential credential =
      auth::credential_from_salted_password(sha_256, salted, salt, 4096).value();
  std::string first = "n,,n=user,r=" + client_nonce;
  std::string challenge = "r=" + client_nonce + server_nonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
  std::string last =
      "c=biws,r=" + client_nonce + server_nonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

  auth::ScramServer server() const {
    return {[this](std::string_view) { return credential; }, server_nonce};
  }
  // Adds a correct proof to any last message.
  std::string sign(const std::string& message) const {
    std::string proof = auth::hmac(sha_256, salted, "Client Key");
    const std::string signature = auth::hmac(sha_256, credential.stored_key,
                                             first.substr(3) + "," + challenge + "," + message);
    for (std::size_t i = 0; i < proof.size(); ++i)
      proof[i] = static_cast<char>(proof[i] ^ signature[i]);
    return message + ",p=" + common::to_base64(proof);
  }
};

TEST_CASE("scram: the exchange of RFC 7677", "[auth]") {
  const ScramExample example;
  auto server = example.server();
  CHECK(server.first(example.first) == example.challenge);
  CHECK(server.last(example.last) == "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
  CHECK(auth::verify_password(example.credential, "pencil"));
  CHECK_FALSE(auth::verify_password(example.credential, "pencil "));
}

TEST_CASE("scram: a correct proof does not excuse a wrong nonce or header", "[auth]") {
  const ScramExample example;
  auto server = example.server();
  REQUIRE(server.first(example.first));
  const std::string nonce = example.client_nonce + example.server_nonce;
  CHECK(server.last(example.sign("c=biws,r=" + nonce)));
  CHECK(server.last(example.sign("c=biws,r=" + example.client_nonce + nonce)));  // old librdkafka
  CHECK_FALSE(server.last(example.sign("c=biws,r=" + example.client_nonce)));
  CHECK_FALSE(server.last(example.sign("c=biws,r=x" + nonce)));
  CHECK_FALSE(server.last(example.sign("c=eSws,r=" + nonce)));
}

TEST_CASE("scram: first messages", "[auth]") {
  const ScramExample example;
  auto server = example.server();
  CHECK(server.first("y,a=a=2Cb=3D,n=a=2Cb=3D,r=x,extension=1"));
  CHECK(server.user() == "a,b=");
  for (const char* bad : {"", "n,,", "n,,n=,r=x", "n,,n=u", "n,,n=u,r=", "p=tls-unique,,n=u,r=x",
                          "n,a=admin,n=u,r=x", "n,,m=1,n=u,r=x", "n,,n=u=,r=x", "n,,n=u,r=a b"}) {
    CAPTURE(bad);
    CHECK_FALSE(example.server().first(bad));
  }
}

TEST_CASE("scram: no altered exchange succeeds", "[auth]") {
  const ScramExample example;
  std::mt19937 random(11);
  for (int round = 0; round < 5000; ++round) {
    std::string first = example.first;
    std::string last = example.last;
    std::string& altered = round % 2 == 0 ? first : last;
    const std::size_t at = random() % altered.size();
    altered.replace(at, random() % 4, random() % 3,
                    random() % 2 == 0 ? ',' : static_cast<char>(random()));
    auto server = example.server();
    CAPTURE(first, last);
    REQUIRE((server.first(first) && server.last(last)) ==
            (first == example.first && last == example.last));
  }
}

TEST_CASE("scram: the decoy of an unknown user looks like a real credential", "[auth]") {
  auth::UserSet set{.decoy_key = "key"};
  const auto real = auth::credential_from_salted_password(sha_256, std::string(32, 'p'),
                                                          std::string(70, 's'), 8192)
                        .value();
  set.users["alice"] = {real};
  CHECK(set.credential_for("alice", auth::Mechanism::plain) == real);
  const auth::Credential decoy = set.credential_for("bob", sha_256);
  CHECK(decoy.iterations == real.iterations);
  CHECK(decoy.salt.size() == real.salt.size());
  CHECK(decoy.stored_key != real.stored_key);
  CHECK(decoy == set.credential_for("bob", sha_256));
  CHECK(decoy.salt != set.credential_for("carol", sha_256).salt);
  CHECK(set.credential_for("alice", auth::Mechanism::scram_sha_512).salt != real.salt);
}

}  // namespace
}  // namespace varve::test
