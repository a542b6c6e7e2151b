#include "auth/acl_rules.hpp"

#include <arpa/inet.h>

#include <algorithm>

#include "auth/acl_names.hpp"
#include "common/text.hpp"
#include "stream/api/topics.hpp"

namespace varve::inline v0::auth {
namespace {

bool is_control_character(unsigned char c) { return c < 0x20 || c == 0x7F; }

bool has_text(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

// The remedy for the mistake that the name suggests, if any.
std::string_view name_advice(std::string_view name, bool may_have_commas = false) {
  if (name.starts_with(' ') || name.ends_with(' ') || name.starts_with(common::utf8_mark) ||
      std::ranges::any_of(name, is_control_character))
    return "remove the white space or invisible characters";
  if (name.starts_with('"') || name.starts_with('\'')) return "remove the quotes";
  if (!may_have_commas && (has_text(name, ",") || has_text(name, ";")))
    return "a list is not split, so give each name separately";
  return {};
}

std::string_view resource_advice(std::string_view name) {
  const std::string_view advice = name_advice(name);
  if (!advice.empty() || !has_text(name, "*")) return advice;
  return "'*' is a wildcard only as a whole literal name, so use that or a prefix without '*'";
}

std::string why_no_topic(const std::string& name, bool is_prefix) {
  if (is_prefix ? name == "." || name == ".." : name == "*") return {};
  const stream::Status status = stream::check_topic_name(name);
  if (status.ok()) return {};
  const std::string_view advice = resource_advice(name);
  return (is_prefix ? "no topic can start with " : "no topic can be named ") + quoted_name(name) +
         "; " + (advice.empty() ? status.message : std::string(advice));
}

bool is_client_address(const std::array<unsigned char, 16>& address) {
  constexpr std::array<unsigned char, 12> v4_prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};
  const bool is_v4 = std::equal(v4_prefix.begin(), v4_prefix.end(), address.begin());
  const auto bytes = std::span(address).subspan(is_v4 ? v4_prefix.size() : 0);
  const auto is_all = [&](int byte) {
    return std::ranges::count(bytes, byte) == std::ssize(bytes);
  };
  const bool is_multicast = is_v4 ? bytes[0] >> 4 == 0xE : bytes[0] == 0xFF;
  return !is_multicast && !is_all(0) && !is_all(0xFF);
}

std::string why_no_host(const std::string& host) {
  const auto address = parse_ip(host);
  if (host == "*" || (address && is_client_address(*address))) return {};
  return "no client has the IP address " + quoted_name(host) + "; give one address, or '*'";
}

// A certificate's subject may have any character.
std::string why_no_principal(const std::string& principal) {
  if (has_text(principal, "=") || std::ranges::none_of(principal, is_control_character)) return {};
  return "the principal " + quoted_name(principal) + " has a control character; remove it";
}

// As `openssl x509 -subject` and keytool print it.
bool is_display_subject(std::string_view name) {
  for (std::size_t at = 0; at < name.size(); at += name[at] == '\\' ? 2U : 1U)
    if (name.substr(at).starts_with(", ")) return true;
  return name.starts_with('/') || name.starts_with("subject=") || has_text(name, " = ");
}

std::string_view principal_advice(std::string_view name) {
  const bool is_subject = has_text(name, "=");
  if (const auto advice = name_advice(name, is_subject); !advice.empty()) return advice;
  if (is_subject && is_display_subject(name))
    return "write a certificate's subject as in 'CN=alice,O=Example'";
  if (name != "*" && has_text(name, "*") && !has_text(name, "CN=*."))
    return "'*' is a wildcard only as the whole name";
  if (name.starts_with(user_prefix) || name.starts_with("Group:"))
    return "a principal is 'User:' and the name of one user";
  if (name == "anonymous" || name == "Anonymous") return "clients without a login are 'ANONYMOUS'";
  return {};
}

}  // namespace

std::optional<std::array<unsigned char, 16>> parse_ip(std::string_view text) noexcept {
  const std::string_view bare = text.substr(0, text.find('%'));
  const std::string_view prefix = has_text(bare, ":") ? "" : "::ffff:";
  std::array<char, 80> v6{};
  if (prefix.size() + bare.size() >= v6.size() || bare.find('\0') != std::string_view::npos)
    return std::nullopt;
  std::ranges::copy(bare, std::ranges::copy(prefix, v6.begin()).out);
  std::array<unsigned char, 16> bytes{};
  if (::inet_pton(AF_INET6, v6.data(), bytes.data()) != 1) return std::nullopt;
  return bytes;
}

std::vector<Operation> operations_on(ResourceType type) {
  using enum Operation;
  if (type == ResourceType::topic)
    return {read, write, create, remove, alter, describe, describe_configs, alter_configs};
  if (type == ResourceType::group) return {read, remove, describe, describe_configs, alter_configs};
  if (type == ResourceType::transactional_id) return {write, describe};
  return {create,           alter,         describe,        cluster_action,
          describe_configs, alter_configs, idempotent_write};
}

bool covers(const Acl& acl, Operation wanted) {
  const Operation has = acl.operation;
  if (has == wanted || has == Operation::all) return true;
  if (acl.permission != Permission::allow) return false;
  if (wanted == Operation::describe_configs) return has == Operation::alter_configs;
  return wanted == Operation::describe && (has == Operation::read || has == Operation::write ||
                                           has == Operation::remove || has == Operation::alter);
}

bool has_usable_operation(const Acl& acl) {
  return std::ranges::any_of(operations_on(acl.resource_type),
                             [&](Operation one) { return covers(acl, one); });
}

std::string why_unmatchable(const Acl& acl) {
  if (!validate_form(acl)) return {};
  if (has_usable_operation(acl))
    return why_unmatchable(
        AclFilter{acl.resource_type, acl.resource_name, acl.pattern_type, acl.principal, acl.host});
  std::string why = "a " + acl_name(acl.resource_type) + " has no operation '" +
                    acl_name(acl.operation) + "'; use one of all";
  for (const Operation one : operations_on(acl.resource_type))
    why.append(", ").append(acl_name(one));
  return why;
}

std::string why_unmatchable(const AclFilter& filter) {
  if (filter.principal && !filter.principal->starts_with(user_prefix))
    return "the principal " + quoted_name(*filter.principal) + " must start with 'User:'";
  std::string why = filter.principal ? why_no_principal(*filter.principal) : "";
  if (why.empty() && filter.host) why = why_no_host(*filter.host);
  if (!why.empty() || !filter.resource_name) return why;
  const std::string& name = *filter.resource_name;
  if (filter.resource_type == ResourceType::cluster && name != cluster_name)
    return "the cluster's resource name is 'kafka-cluster', not " + quoted_name(name);
  if (filter.resource_type != ResourceType::topic) return {};
  return why_no_topic(name, filter.pattern_type == PatternType::prefixed);
}

std::string why_doubtful_principal(std::string_view name) {
  const std::string_view advice = principal_advice(name);
  if (advice.empty()) return {};
  return "the ACL applies only to a client named exactly " + quoted_name(name) + "; " +
         std::string(advice);
}

std::string why_doubtful_resource(const Acl& acl) {
  const bool is_literal = acl.pattern_type == PatternType::literal;
  const std::string_view advice = resource_advice(acl.resource_name);
  if (advice.empty() || (is_literal && acl.resource_name == "*")) return {};
  return "the ACL applies only to a " + acl_name(acl.resource_type) +
         (is_literal ? " named exactly " : " that starts with ") + quoted_name(acl.resource_name) +
         "; " + std::string(advice);
}

std::vector<std::string> unmatchable_acl_warnings(std::span<const Acl> acls) {
  constexpr std::size_t named_max = 10;
  std::vector<std::string> warnings;
  std::size_t count = 0;
  for (const Acl& acl : acls) {
    const std::string why = why_unmatchable(acl);
    if (why.empty() || ++count > named_max) continue;
    warnings.push_back("replace the ACL to " + acl_name(acl.permission) + " " +
                       acl_name(acl.operation) + " for " + quoted_name(acl.principal) +
                       ", which can never match: " + why);
  }
  if (count > named_max)
    warnings.push_back("further ACLs that can never match: " + std::to_string(count - named_max));
  return warnings;
}

std::string quoted_name(std::string_view name) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::size_t size = std::min<std::size_t>(name.size(), 255);
  // Some clients cannot decode a reply with half a UTF-8 character.
  while (size > 0 && size < name.size() && (name[size] & 0xC0) == 0x80) --size;
  std::string text = "'";
  for (const char c : name.substr(0, size)) {
    const auto byte = static_cast<unsigned char>(c);
    if (is_control_character(byte))
      text += {'\\', 'x', digits[byte / 16U], digits[byte % 16U]};
    else
      text += c;
  }
  return text + (size < name.size() ? "...'" : "'");
}

std::string filter_text(const AclFilter& filter) {
  std::string text;
  const auto add = [&](const char* field, const std::string& value) {
    if (value != "any") text.append(text.empty() ? "" : ", ").append(field).append(value);
  };
  if (filter.principal) add("principal ", quoted_name(*filter.principal));
  add("permission ", acl_name(filter.permission));
  add("operation ", acl_name(filter.operation));
  add("resource ", acl_name(filter.resource_type));
  if (filter.resource_name) add("name ", quoted_name(*filter.resource_name));
  add("pattern ", acl_name(filter.pattern_type));
  if (filter.host) add("host ", quoted_name(*filter.host));
  return text.empty() ? "the filter" : text;
}

}  // namespace varve::inline v0::auth
