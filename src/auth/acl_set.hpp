// AclSet: ACLs in memory and the decisions that follow from them. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/auth/acl.hpp"
#include "varve/auth/principal.hpp"

namespace varve::inline v0::auth {

class AclSet {
 public:
  void insert(const Acl& acl);
  void erase(const Acl& acl);
  bool contains(const Acl& acl) const { return acls_.contains(acl); }
  std::size_t size() const noexcept { return acls_.size(); }
  std::vector<Acl> select(const AclFilter& filter) const;

  bool allows(const Principal& principal, Operation operation, ResourceType type,
              std::string_view name) const;
  bool allows_any(const Principal& principal, Operation operation, ResourceType type) const;

 private:
  using Resource = std::pair<ResourceType, std::string_view>;
  struct Order {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)
    static Resource of(const Acl& acl) { return {acl.resource_type, acl.resource_name}; }
    bool operator()(const Acl& a, const Acl& b) const { return a < b; }
    bool operator()(const Acl& a, const Resource& b) const { return of(a) < b; }
    bool operator()(const Resource& a, const Acl& b) const { return a < of(b); }
  };
  struct Verdict {
    bool allowed = false;
    bool denied = false;
  };

  // `is_prefix`: judge all resources whose names start with `name`, not the one of that name.
  Verdict judge(const Principal& principal, Operation operation, ResourceType type,
                std::string_view name, bool is_prefix) const;

  std::set<Acl, Order> acls_;
  std::map<std::size_t, std::size_t> prefix_lengths_;  // with the number of ACLs that have each
};

}  // namespace varve::inline v0::auth
