// An OAUTHBEARER message, a key set, a token's claims or a session token: any bytes. No token has a
// valid signature, and claims that are accepted name a user and expire.
#include <cstdint>
#include <string>

#include "auth/bearer_message.hpp"
#include "auth/jwt.hpp"
#include "auth/session_token.hpp"
#include "fuzz/fuzz.hpp"

namespace varve {
namespace {

const std::string& sample_key_set() {
  static const std::string keys =
      R"({"keys":[{"kty":"RSA","e":"AQAB","n":")" + std::string(344, 'x') +
      R"("},{"kty":"OKP","crv":"Ed25519","use":"sig","x":")" + std::string(43, 'Q') +
      R"("},{"kty":"EC","crv":"P-256","x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",)"
      R"("y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]})";
  return keys;
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  const std::string message = "n,a=bob,\001auth=Bearer eyJhbGciOiJFUzI1NiJ9.e30." +
                              std::string(86, 'Q') + "\001x=1\001\001";
  put_bytes(seeds["seed-message"], bytes(message));
  put_bytes(seeds["seed-keys"], bytes(sample_key_set()));
  put_bytes(seeds["seed-claims"],
            bytes(R"({"iss":"i","aud":["a"],"sub":"b","nbf":0,"exp":1e9,"x":{"y":[1]}})"));
  put_bytes(seeds["seed-session"], bytes("2.2000000000.YWxpY2U=.AAAA"));
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  static const auth::WebKeys keys = auth::parse_web_keys(sample_key_set()).value();
  fuzz::must(keys.size() == 3, "there is a key of each type");
  const std::string_view input = text(fuzz::input_bytes(data, size));
  if (const auto message = auth::parse_bearer_message(input))
    if (const auto token = auth::parse_web_token(message->token))
      fuzz::must(!auth::is_signed_by(*token, keys), "a signature needs the private key");
  if (const auto parsed = auth::parse_web_keys(input))
    for (const auth::WebKey& one : *parsed)
      fuzz::must(!one.key.verifies(one.algorithm, input, ""), "an empty signature is invalid");
  if (const auto session = auth::parse_session_token(input))
    fuzz::must(!session->user.empty() && input.starts_with(session->claims),
               "a session token starts with its claims and names a user");
  const auto checked = auth::check_claims(
      input, {.issuer = "i", .audiences = {"a"}, .required_claims = {{"x.y", {"1"}}}}, {});
  fuzz::must(checked.status == auth::TokenCheck::Status::accepted
                 ? !checked.user.empty() && checked.lifetime.count() > 0
                 : !checked.error.empty(),
             "a check has a user or an error");
  return 0;
}
