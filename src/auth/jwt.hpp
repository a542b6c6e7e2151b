// JSON Web Tokens (RFC 7519) and key sets (RFC 7517), without I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "auth/signing_key.hpp"
#include "varve/auth/token_verifier.hpp"

namespace varve::inline v0::auth {

struct WebKey {
  SigningKey key;
  std::string id{};         // may be empty
  std::string algorithm{};  // empty: any that suits the key
};
using WebKeys = std::vector<WebKey>;

// Skips keys that are unsupported, weak or not for signatures. Errors: Errc::invalid_argument.
Result<WebKeys> parse_web_keys(std::string_view document);

// The decoded parts of a token, none of which can be trusted yet.
struct WebToken {
  std::string algorithm{};
  std::string key_id{};
  std::string signed_text{};
  std::string signature{};
  std::string claims{};
};

// Errors: Errc::invalid_argument, with a message for the client.
Result<WebToken> parse_web_token(std::string_view token);

// Unverified, so it may only select the keys.
std::string claimed_issuer(const WebToken& token);

bool is_signed_by(const WebToken& token, const WebKeys& keys);

// Call it only for a token with a valid signature.
TokenCheck check_claims(std::string_view claims, const TokenOptions& options,
                        std::chrono::system_clock::time_point now);

}  // namespace varve::inline v0::auth
