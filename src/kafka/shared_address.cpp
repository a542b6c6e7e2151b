#include "kafka/shared_address.hpp"

#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "net/address.hpp"

namespace varve::inline v0::kafka {

void add_shared_address_finding(const stream::ClusterView& view, const OwnAddress& own,
                                stream::Findings& all) {
  const stream::NodeInfo* const self = view.find(view.self);
  if (self == nullptr) return;
  const std::string cluster_host = net::split_address(self->address).host;
  const std::string host = own.host.empty() ? cluster_host : own.host;
  std::vector<std::int32_t> sharers;
  bool has_other_node = false;
  bool is_sharers_host = false;
  for (const stream::NodeInfo& node : view.nodes) {
    const auto endpoint = node.endpoints.find(own.listener);
    if (node.id == view.self || !node.alive || endpoint == node.endpoints.end()) continue;
    net::HostPort other = net::split_address(endpoint->second);
    const std::string its_host = net::split_address(node.address).host;
    if (other.host.empty()) other.host = its_host;
    if (other.host == host && other.port == std::to_string(own.port)) {
      sharers.push_back(node.id);
      is_sharers_host = is_sharers_host || its_host == host;
    } else {
      has_other_node = true;
    }
  }
  if (sharers.empty()) return;
  static constexpr stream::Check unreachable{"unreachable", stream::Severity::error};
  stream::Finding& finding = all.emplace_back(
      unreachable,
      fmt::format("its listener '{}' advertises {}, as does that of node {}, so clients reach only "
                  "one of them",
                  own.listener, net::join_address(host, own.port), fmt::join(sharers, " and ")),
      "give each node an --advertise address that leads to that node, and restart it");
  const bool listens_there =
      own.port == own.bound_port && (host == own.bound_host || host == cluster_host);
  // A name that belongs to neither node may well lead to this one.
  finding.stops_serving = has_other_node && is_sharers_host && !listens_there;
}

}  // namespace varve::inline v0::kafka
