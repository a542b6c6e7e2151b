#include "auth/user_set.hpp"

#include <algorithm>

#include "auth/crypto.hpp"

namespace varve::inline v0::auth {
namespace {

const Credential* find_credential(const std::vector<Credential>& all, Mechanism mechanism) {
  for (const Credential& one : all)
    if (mechanism == Mechanism::plain || one.mechanism == mechanism) return &one;
  return nullptr;
}

}  // namespace

Result<void> validate_user_name(std::string_view name) {
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7F; };
  if (name.empty() || name.size() > 255 || std::any_of(name.begin(), name.end(), is_control))
    return Error(Errc::invalid_argument,
                 "a user name must have 1 to 255 bytes and no control characters");
  if (name == "*" || name == "ANONYMOUS")
    return Error(Errc::invalid_argument,
                 "the user name '" + std::string(name) + "' is reserved; choose another");
  return {};
}

Credential UserSet::credential_for(std::string_view user, Mechanism mechanism) const {
  // The decoy is computed for known users too, so that both take the same time.
  Credential decoy{mechanism == Mechanism::plain ? Mechanism::scram_sha_256 : mechanism};
  std::size_t salt_size = 32;
  for (const auto& [name, credentials] : users) {
    const Credential* const model = find_credential(credentials, mechanism);
    if (model == nullptr) continue;
    decoy = {model->mechanism, model->iterations};
    salt_size = model->salt.size();
    break;
  }
  const std::size_t size = digest_size(decoy.mechanism);
  for (std::size_t at = 0; at < salt_size; at += size)
    decoy.salt += hmac(decoy.mechanism, decoy_key, std::to_string(at) + ":" + std::string(user));
  decoy.salt.resize(salt_size);
  decoy.stored_key.assign(size, '\0');  // a hash value without a known preimage
  decoy.server_key = decoy.stored_key;

  const auto found = users.find(user);
  const Credential* const real =
      found == users.end() ? nullptr : find_credential(found->second, mechanism);
  return real != nullptr ? *real : decoy;
}

}  // namespace varve::inline v0::auth
