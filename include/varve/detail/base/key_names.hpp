// The keys that a log or an archive has used. Each is the name of an empty file or object, its
// marker, so the list cannot be torn.
#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/cipher.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

using KeyNames = std::vector<CipherKeyName>;

inline constexpr std::string_view key_marker_prefix = "key_v1_";

inline std::string key_check_text(CipherKeyName key) {
  std::string digits;
  for (int shift = 28; shift >= 0; shift -= 4)
    digits += "0123456789abcdef"[key.check >> shift & 15];
  return digits;
}

inline std::string key_marker(CipherKeyName key) {
  return std::string(key_marker_prefix) + std::to_string(key.id) + "_" + key_check_text(key);
}

inline std::optional<CipherKeyName> parse_key_marker(std::string_view name) {
  if (!name.starts_with(key_marker_prefix)) return std::nullopt;
  CipherKeyName key;
  const char* const end = name.data() + name.size();
  const char* const rest = std::from_chars(name.data() + key_marker_prefix.size(), end, key.id).ptr;
  if (rest != end) std::from_chars(rest + 1, end, key.check, 16);
  return key_marker(key) == name ? std::optional(key) : std::nullopt;
}

inline bool has_key_name(const KeyNames& keys, CipherKeyName key) {
  return std::find(keys.begin(), keys.end(), key) != keys.end();
}

inline bool share_a_key(const KeyNames& a, const KeyNames& b) {
  return std::find_first_of(a.begin(), a.end(), b.begin(), b.end()) != a.end();
}

// Keeps `keys` sorted and unique.
inline void add_key_name(KeyNames& keys, CipherKeyName key) {
  const auto place = std::lower_bound(keys.begin(), keys.end(), key);
  if (place == keys.end() || *place != key) keys.insert(place, key);
}

inline Result<KeyNames> load_key_markers(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const auto entries, storage.list());
  KeyNames keys;
  for (const FileEntry& entry : entries)
    if (const auto key = parse_key_marker(entry.name)) add_key_name(keys, *key);
  return keys;
}

// They are durable after the next StorageBackend::sync_names().
inline Result<void> store_key_markers(StorageBackend& storage,
                                      std::span<const CipherKeyName> keys) {
  for (const CipherKeyName key : keys) VARVE_TRY(storage.open(key_marker(key), OpenMode::create));
  return {};
}

inline Result<void> copy_key_markers(StorageBackend& from, StorageBackend& to) {
  VARVE_TRY_ASSIGN(const KeyNames keys, load_key_markers(from));
  return store_key_markers(to, keys);
}

// Fails if both lists have an id, but no secret in common for it. A key that is only absent from
// `given` may have been retired.
inline Result<void> check_same_secrets(const KeyNames& used, const KeyNames& given,
                                       const std::string& subject) {
  for (const CipherKeyName key : given) {
    const auto has_id = [&](CipherKeyName one) { return one.id == key.id; };
    const auto agrees = [&](CipherKeyName one) { return has_id(one) && has_key_name(given, one); };
    const auto original = std::find_if(used.begin(), used.end(), has_id);
    if (original == used.end() || std::any_of(used.begin(), used.end(), agrees)) continue;
    return make_error(Errc::unsupported_format,
                      subject + " cannot be decrypted: key " + std::to_string(key.id) +
                          " is not the secret that encrypted the data (its check value is " +
                          key_check_text(key) + ", not " + key_check_text(*original) +
                          "); use the original key, and give a new key a new id",
                      {.cause = Cause::key});
  }
  return {};
}

}  // namespace varve::inline v0::detail
