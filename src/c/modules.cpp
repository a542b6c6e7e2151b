#include "c/modules.hpp"

#ifdef VARVE_C_PLUGIN
#include <dlfcn.h>
#endif

#include <algorithm>
#include <vector>

#include "c/convert.hpp"

namespace varve::inline v0::c {
namespace {

// Leaves no secret in freed memory.
struct KeyCopies {
  std::vector<encrypt::Key> keys;

  ~KeyCopies() {
    for (encrypt::Key& key : keys)
      for (volatile std::byte& byte : key.secret) byte = std::byte{};
  }
};

}  // namespace

const Modules& modules() {
#ifdef VARVE_C_PLUGIN
  static const Modules loaded = [] {
    void* const plugin = ::dlopen(VARVE_C_PLUGIN, RTLD_NOW | RTLD_LOCAL);
    const void* table = plugin != nullptr ? ::dlsym(plugin, "varve_c_module_table") : nullptr;
    return table != nullptr ? *static_cast<const Modules*>(table) : Modules();
  }();
  return loaded;
#else
  return varve_c_module_table;
#endif
}

Error missing_module(const std::string& feature, const std::string& option) {
  std::string message =
      feature + " is not available; build varve with VARVE_WITH_" + option + "=ON";
#ifdef VARVE_C_PLUGIN
  message += ", or install the libvarve-modules package that has " VARVE_C_PLUGIN;
#endif
  return {Errc::invalid_argument, message};
}

Result<std::shared_ptr<const Cipher>> cipher_of(std::span<const varve_key> from) {
  if (modules().make_cipher == nullptr) return missing_module("encryption", "ENCRYPT");
  if (from.empty()) return Error(Errc::invalid_argument, "pass at least one key");
  KeyCopies copies;
  copies.keys.reserve(from.size());
  for (const varve_key& key : from) {
    encrypt::Key& copy = copies.keys.emplace_back();
    const Bytes secret = to_bytes(key.secret).value_or(Bytes());
    if (secret.size() != copy.secret.size())
      return Error(Errc::invalid_argument, "the secret of key " + std::to_string(key.id) +
                                               " must have 32 bytes, not " +
                                               std::to_string(secret.size()));
    copy.id = key.id;
    std::copy(secret.begin(), secret.end(), copy.secret.begin());
  }
  return modules().make_cipher(copies.keys, from.front().id);
}

}  // namespace varve::inline v0::c
