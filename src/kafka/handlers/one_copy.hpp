// What a single broker does for clients that insist on replicas.
#pragma once

#include <charconv>
#include <string>
#include <string_view>

#include "kafka/call.hpp"

namespace varve::inline v0::kafka {

// Limits::replication_factor_max keeps one copy in place of several, so it also takes one for the
// quorum that suits those. Returns the value to store for a topic's setting.
inline std::string fitted_to_one_copy(const Call& call, std::string_view name, std::string value) {
  if (name != "min.insync.replicas" || call.catalog().cluster()) return value;
  const char* const end = value.data() + value.size();
  int quorum = 0;
  if (std::from_chars(value.data(), end, quorum).ptr == end && quorum > 1 &&
      quorum <= call.context().options.limits.replication_factor_max)
    return "1";
  return value;
}

}  // namespace varve::inline v0::kafka
