#include <algorithm>
#include <iterator>

#include "auth/acl_rules.hpp"
#include "auth/acl_set.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::auth {
namespace {

constexpr std::size_t acl_text_bytes_max = 1024;

bool is_same_host(std::string_view a, std::string_view b) noexcept {
  if (a == b) return true;
  const auto address = parse_ip(a);
  return address && address == parse_ip(b);
}

bool applies_to(const Acl& acl, const Principal& principal) {
  const std::string_view name = std::string_view(acl.principal).substr(user_prefix.size());
  if (name != "*" && name != principal.name) return false;
  return acl.host == "*" || is_same_host(acl.host, principal.host);
}

// `last` is an enumerator, or the number of a value that only Kafka has.
template <class Enum, class Last>
Result<void> check_range(const char* field, Enum value, Enum first, Last last) {
  if (value >= first && static_cast<int>(value) <= static_cast<int>(last)) return {};
  return Error(Errc::invalid_argument, std::string("the ACL's ") + field + " " +
                                           std::to_string(static_cast<int>(value)) +
                                           " is not valid here");
}

}  // namespace

Result<void> validate_form(const Acl& acl) {
  VARVE_TRY(check_range("resource type", acl.resource_type, ResourceType::topic,
                        ResourceType::transactional_id));
  VARVE_TRY(
      check_range("pattern type", acl.pattern_type, PatternType::literal, PatternType::prefixed));
  VARVE_TRY(check_range("operation", acl.operation, Operation::all, Operation::idempotent_write));
  VARVE_TRY(check_range("permission", acl.permission, Permission::deny, Permission::allow));
  if (acl.resource_name.empty() || acl.resource_name.size() > acl_text_bytes_max)
    return Error(Errc::invalid_argument, "the ACL's resource name must have 1 to 1,024 bytes");
  if (acl.resource_type == ResourceType::cluster && acl.resource_name != cluster_name)
    return Error(Errc::invalid_argument, "the cluster's resource name must be 'kafka-cluster'");
  if (!acl.principal.starts_with(user_prefix) || acl.principal.size() == user_prefix.size() ||
      acl.principal.size() > acl_text_bytes_max)
    return Error(Errc::invalid_argument,
                 "the ACL's principal must be 'User:NAME' or 'User:*', of at most 1,024 bytes");
  // A host name would never match, which silently disables a deny.
  if (acl.host != "*" && (acl.host.size() > 64 || !parse_ip(acl.host)))
    return Error(Errc::invalid_argument, "the ACL's host must be an IP address or '*'");
  return {};
}

Result<void> validate(const Acl& acl) {
  VARVE_TRY(validate_form(acl));
  const std::string why = why_unmatchable(acl);
  if (why.empty()) return {};
  return Error(Errc::invalid_argument, "the ACL can never match: " + why);
}

Result<void> validate(const AclFilter& filter) {
  // Kafka also has delegation tokens and users as resources, and two operations on tokens. A filter
  // may ask for them, and finds nothing.
  VARVE_TRY(check_range("resource type", filter.resource_type, ResourceType::any, 7));
  VARVE_TRY(
      check_range("pattern type", filter.pattern_type, PatternType::any, PatternType::prefixed));
  VARVE_TRY(check_range("operation", filter.operation, Operation::any, 14));
  return check_range("permission", filter.permission, Permission::any, Permission::allow);
}

bool matches(const AclFilter& filter, const Acl& acl) noexcept {
  const auto same = [](auto wanted, auto has) {
    return wanted == decltype(wanted)::any || wanted == has;
  };
  if (!same(filter.resource_type, acl.resource_type) || !same(filter.operation, acl.operation) ||
      !same(filter.permission, acl.permission) ||
      (filter.host && !is_same_host(*filter.host, acl.host)) ||
      (filter.principal && *filter.principal != acl.principal))
    return false;
  const auto& name = filter.resource_name;
  if (filter.pattern_type != PatternType::match)
    return same(filter.pattern_type, acl.pattern_type) && (!name || *name == acl.resource_name);
  if (!name) return true;
  if (acl.pattern_type == PatternType::prefixed) return name->starts_with(acl.resource_name);
  return acl.resource_name == *name || acl.resource_name == "*";
}

void AclSet::insert(const Acl& acl) {
  if (acls_.contains(acl)) return;
  if (acl.pattern_type == PatternType::prefixed) ++prefix_lengths_[acl.resource_name.size()];
  acls_.insert(acl);
}

void AclSet::erase(const Acl& acl) {
  if (acls_.erase(acl) == 0 || acl.pattern_type != PatternType::prefixed) return;
  const std::size_t length = acl.resource_name.size();
  if (--prefix_lengths_[length] == 0) prefix_lengths_.erase(length);
}

std::vector<Acl> AclSet::select(const AclFilter& filter) const {
  std::vector<Acl> found;
  std::copy_if(acls_.begin(), acls_.end(), std::back_inserter(found),
               [&](const Acl& acl) { return matches(filter, acl); });
  return found;
}

AclSet::Verdict AclSet::judge(const Principal& principal, Operation operation, ResourceType type,
                              std::string_view name, bool is_prefix) const {
  Verdict verdict;
  const auto consider = [&](std::string_view pattern, PatternType pattern_type) {
    const auto [first, last] = acls_.equal_range(Resource(type, pattern));
    for (auto acl = first; acl != last; ++acl)
      if (acl->pattern_type == pattern_type && covers(*acl, operation) &&
          applies_to(*acl, principal))
        (acl->permission == Permission::allow ? verdict.allowed : verdict.denied) = true;
  };
  consider("*", PatternType::literal);
  if (!is_prefix) consider(name, PatternType::literal);
  for (const auto& [length, count] : prefix_lengths_) {
    if (length > name.size()) break;
    consider(name.substr(0, length), PatternType::prefixed);
  }
  return verdict;
}

bool AclSet::allows(const Principal& principal, Operation operation, ResourceType type,
                    std::string_view name) const {
  const Verdict verdict = judge(principal, operation, type, name, false);
  return verdict.allowed && !verdict.denied;
}

bool AclSet::allows_any(const Principal& principal, Operation operation, ResourceType type) const {
  return std::any_of(acls_.begin(), acls_.end(), [&](const Acl& acl) {
    return acl.resource_type == type && acl.permission == Permission::allow &&
           covers(acl, operation) && applies_to(acl, principal) &&
           !judge(principal, operation, type, acl.resource_name,
                  acl.pattern_type == PatternType::prefixed)
                .denied;
  });
}

}  // namespace varve::inline v0::auth
