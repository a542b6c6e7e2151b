// What the reports of topics and groups may show, for every gateway.
#pragma once

#include <string_view>

#include "stream/admin/report_terms.hpp"
#include "varve/auth/acl.hpp"

namespace varve::inline v0::auth {

// `caller` has allows(operation, type, name), and must outlive the result.
stream::Viewer viewer_of(const auto& caller) {
  return [&caller](stream::Sight sight, std::string_view name) {
    using stream::Sight;
    if (sight == Sight::all_group_names)
      return caller.allows(Operation::describe, ResourceType::cluster, cluster_name);
    return caller.allows(
        sight == Sight::topic_settings ? Operation::describe_configs : Operation::describe,
        sight == Sight::group ? ResourceType::group : ResourceType::topic, name);
  };
}

}  // namespace varve::inline v0::auth
