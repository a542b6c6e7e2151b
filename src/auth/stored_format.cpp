#include "auth/stored_format.hpp"

#include <array>
#include <cstdint>

#include "auth/acl_rules.hpp"
#include "auth/crypto.hpp"
#include "varve/detail/base/varint.hpp"

namespace varve::inline v0::auth::stored {
namespace {

constexpr std::uint64_t version = 1;
constexpr std::string_view user_key_prefix = "user/";
constexpr std::string_view acl_key_prefix = "acl/";

struct FieldWriter {
  void operator()(const auto& number) {
    std::array<std::byte, detail::varint_bytes_max> bytes{};
    const std::byte* end = detail::put_varint(bytes.data(), static_cast<std::uint64_t>(number));
    for (const std::byte* at = bytes.data(); at != end; ++at) out += static_cast<char>(*at);
  }
  void operator()(const std::string& text) {
    (*this)(text.size());
    out += text;
  }
  std::string out{};
};

struct FieldReader {
  explicit FieldReader(std::string_view text) : in(std::as_bytes(std::span(text))) {}
  template <class Number>
  void operator()(Number& number) {
    const auto value = detail::take_varint(in);
    number = static_cast<Number>(value.value_or(0));
    good = good && value == static_cast<std::uint64_t>(number);
  }
  void operator()(std::string& text) {
    std::uint64_t size = 0;
    (*this)(size);
    const auto bytes = detail::take_bytes(in, size);
    good = good && bytes;
    if (good) text.assign(reinterpret_cast<const char*>(bytes->data()), bytes->size());
  }
  bool done() const { return good && in.empty(); }

  Bytes in;
  bool good = true;
};

void credential_fields(auto& io, auto& credential) {
  io(credential.mechanism);
  io(credential.iterations);
  io(credential.salt);
  io(credential.stored_key);
  io(credential.server_key);
}

void acl_fields(auto& io, auto& acl) {
  io(acl.resource_type);
  io(acl.resource_name);
  io(acl.pattern_type);
  io(acl.principal);
  io(acl.host);
  io(acl.operation);
  io(acl.permission);
}

bool load_user(std::string_view name, FieldReader& value, UserSet& users) {
  auto& credentials = users.users[std::string(name)];
  do {
    credential_fields(value, credentials.emplace_back());
    if (!value.good || !validate(credentials.back())) return false;
  } while (!value.done());
  return true;
}

bool load_acl(FieldReader key, AclSet& acls) {
  Acl acl;
  acl_fields(key, acl);
  if (!key.done() || !validate_form(acl)) return false;
  acls.insert(acl);
  return true;
}

}  // namespace

std::string user_key(std::string_view user) { return std::string(user_key_prefix).append(user); }

std::string user_value(std::span<const Credential> credentials) {
  FieldWriter writer;
  writer(version);
  for (const Credential& credential : credentials) credential_fields(writer, credential);
  return writer.out;
}

std::string acl_key(const Acl& acl) {
  FieldWriter writer{std::string(acl_key_prefix)};
  acl_fields(writer, acl);
  return writer.out;
}

std::string acl_value() { return user_value({}); }  // the version alone

std::string decoy_key_value(std::string_view key) {
  FieldWriter writer;
  writer(version);
  writer(std::string(key));
  return writer.out;
}

bool is_acl_key(std::string_view key) { return key.starts_with(acl_key_prefix); }

std::optional<Credential> first_credential(std::string_view value) {
  UserSet one;
  AclSet unused;
  if (!load(user_key(""), value, one, unused)) return std::nullopt;
  return one.users[""].front();
}

Result<void> load(std::string_view key, std::string_view value, UserSet& users, AclSet& acls) {
  FieldReader reader(value);
  std::uint64_t found_version = 0;
  reader(found_version);
  const bool is_user = key.starts_with(user_key_prefix);
  const bool is_acl = is_acl_key(key);
  if (found_version > version || !(is_user || is_acl || key == decoy_key_name))
    return Error(Errc::unsupported_format,
                 "the broker's users or ACLs were written by a newer version; upgrade varve");
  bool good = found_version == version;
  if (is_user) {
    good = good && load_user(key.substr(user_key_prefix.size()), reader, users);
  } else if (is_acl) {
    good = good && load_acl(FieldReader(key.substr(acl_key_prefix.size())), acls);
  } else {
    reader(users.decoy_key);
  }
  if (good && reader.done()) return {};
  return Error(Errc::corrupt,
               "a stored user or ACL is malformed; restore the broker's metadata from a backup");
}

}  // namespace varve::inline v0::auth::stored
