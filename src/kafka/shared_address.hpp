// The finding of a Kafka listener whose advertised address is also that of another node.
#pragma once

#include <cstdint>
#include <string>

#include "stream/api/cluster.hpp"

namespace varve::inline v0::kafka {

struct OwnAddress {
  std::string listener{};  // its name
  std::string host{};      // as advertised; empty: that of the node's cluster address
  std::uint16_t port = 0;
  std::string bound_host{};
  std::uint16_t bound_port = 0;
};

// Clients reach at most one of the nodes there. This one stops serving unless it listens on that
// very address, or all live nodes share it, so that none would be left.
VARVE_EXPORT void add_shared_address_finding(const stream::ClusterView& view, const OwnAddress& own,
                                             stream::Findings& all);

}  // namespace varve::inline v0::kafka
