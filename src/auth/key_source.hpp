// Reads an issuer's key set from its file or URL.
#pragma once

#include <atomic>
#include <string>

#include "varve/auth/token_verifier.hpp"

namespace varve::inline v0::auth {

// Errors: Errc::invalid_argument, naming `jwks_url`.
Result<void> check_key_url(const TokenOptions& options);

// Blocks. A download takes at most ten seconds, and ends soon after `cancelled` is set.
Result<std::string> read_key_set(const TokenOptions& options, const std::atomic<bool>& cancelled);

// The token in `jwks_token_file`; empty if that is not set. Errors: Errc::invalid_argument.
Result<std::string> read_key_set_token(const TokenOptions& options);

}  // namespace varve::inline v0::auth
