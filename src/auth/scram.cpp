#include "auth/scram.hpp"

#include <algorithm>

#include "auth/crypto.hpp"
#include "common/base64.hpp"

namespace varve::inline v0::auth {
namespace {

// Removes and returns the text up to the next comma.
std::string_view take_field(std::string_view& rest) {
  const std::string_view field = rest.substr(0, rest.find(','));
  rest.remove_prefix(std::min(rest.size(), field.size() + 1));
  return field;
}

// The value of "KEY=VALUE"; empty if the field has another key.
std::string_view attribute(std::string_view field, char key) {
  return field.size() > 2 && field[0] == key && field[1] == '=' ? field.substr(2) : "";
}

}  // namespace

std::string unescape_name(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    const bool escaped = text.front() == '=';
    if (escaped && !text.starts_with("=2C") && !text.starts_with("=3D")) return {};
    name += text.starts_with("=2C") ? ',' : text.front();
    text.remove_prefix(escaped ? 3 : 1);
  }
  return name;
}

std::optional<std::string> ScramServer::first(std::string_view message) {
  std::string_view rest = message;
  const std::string_view binding = take_field(rest);
  const std::string_view acting_as = take_field(rest);
  const std::string_view bare = rest;
  header_ = message.substr(0, message.size() - bare.size());
  user_ = unescape_name(attribute(take_field(rest), 'n'));
  client_nonce_ = attribute(take_field(rest), 'r');
  const auto printable = [](char c) { return c > ' ' && c <= '~'; };
  if ((binding != "n" && binding != "y") || user_.empty() || client_nonce_.empty() ||
      !std::all_of(client_nonce_.begin(), client_nonce_.end(), printable) ||
      (!acting_as.empty() && unescape_name(attribute(acting_as, 'a')) != user_) ||
      server_nonce_.empty())
    return std::nullopt;

  const Credential credential = lookup_(user_);
  std::string reply = "r=" + client_nonce_ + server_nonce_ +
                      ",s=" + common::to_base64(credential.salt) +
                      ",i=" + std::to_string(credential.iterations);
  transcript_ = std::string(bare) + "," + reply + ",";
  return reply;
}

std::optional<std::string> ScramServer::last(std::string_view message) const {
  const std::size_t proof_at = message.rfind(",p=");
  if (proof_at == std::string_view::npos) return std::nullopt;
  std::string_view rest = message.substr(0, proof_at);
  const std::string transcript = transcript_ + std::string(rest);
  if (attribute(take_field(rest), 'c') != common::to_base64(header_)) return std::nullopt;
  // librdkafka before 2.6.1 repeats its own nonce. The server's part is required either way.
  const std::string_view nonce = attribute(take_field(rest), 'r');
  const std::string expected = client_nonce_ + server_nonce_;
  if (nonce != expected && nonce != client_nonce_ + expected) return std::nullopt;

  // Looked up again, so that a password that was changed or removed meanwhile no longer works.
  const Credential credential = lookup_(user_);
  const Mechanism mechanism = credential.mechanism;
  std::string client_key = hmac(mechanism, credential.stored_key, transcript);
  const auto proof = common::from_canonical_base64(message.substr(proof_at + 3));
  if (!proof || client_key.empty() || proof->size() != client_key.size()) return std::nullopt;
  for (std::size_t i = 0; i < client_key.size(); ++i)
    client_key[i] = static_cast<char>(client_key[i] ^ (*proof)[i]);
  const bool correct = equal_secrets(digest(mechanism, client_key), credential.stored_key);
  wipe(client_key);
  if (!correct) return std::nullopt;
  return "v=" + common::to_base64(hmac(mechanism, credential.server_key, transcript));
}

}  // namespace varve::inline v0::auth
