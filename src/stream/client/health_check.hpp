// Says what is wrong with a broker or its cluster, and what to do about it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

struct HealthFinding {
  bool is_error = true;  // false: a warning, which may be harmless
  std::string check{};   // a stable name for scripts
  std::string problem{};
  std::string remedy{};
};
using HealthFindings = std::vector<HealthFinding>;

// "CAUSE; REMEDY" if the state of the cluster makes this node fail requests, or else empty. It names
// nothing, so a client may see it before its login.
VARVE_EXPORT std::string_view outage_of(const ClusterView& view);

// Nodes and replicas, from this node's memory.
VARVE_EXPORT HealthFindings check_node_health(Service& service);

// Asks the leaders and the coordinator. `service` must forward requests, and live until `done`.
VARVE_EXPORT void check_data_health(Service& service, Done<HealthFindings> done);

}  // namespace varve::inline v0::stream
