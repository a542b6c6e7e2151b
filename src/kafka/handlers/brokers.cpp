#include "kafka/handlers/brokers.hpp"

#include <algorithm>
#include <charconv>

#include "net/address.hpp"

namespace varve::inline v0::kafka {

Brokers::Brokers(const Call& call) : call_(call), view_(call.catalog().cluster()) {
  const auto add = [&](std::int32_t id) {
    if (auto broker = find(id)) alive_.push_back(*std::move(broker));
  };
  if (!view_) {
    add(self());
    return;
  }
  for (const stream::NodeInfo& node : view_->nodes)
    if (is_alive(node.id)) add(node.id);
}

// Clients add up the lists of all nodes, so an empty one is right only if another node has the items.
wire::Code Brokers::listing_error(wire::Code local) const {
  const bool elsewhere =
      local == wire::Code::not_coordinator && coordinator() != self() && is_listed(coordinator());
  if (local == wire::Code::none || elsewhere) return wire::Code::none;
  return wire::Code::coordinator_load_in_progress;  // which clients retry
}

std::int32_t Brokers::controller() const {
  return view_ && is_listed(view_->controller) ? view_->controller : self();
}

std::vector<Brokers::Broker> Brokers::to_try() const {
  if (!is_cut_off()) return alive_;
  std::vector<Broker> all;
  for (const stream::NodeInfo& node : view_->nodes)
    if (auto broker = find(node.id)) all.push_back(*std::move(broker));
  return all;
}

bool Brokers::is_alive(std::int32_t id) const {
  if (id == self()) return true;
  const stream::NodeInfo* node = view_ ? view_->find(id) : nullptr;
  return node != nullptr && node->alive;
}

std::optional<Brokers::Broker> Brokers::find(std::int32_t id) const {
  if (id < 0) return std::nullopt;
  const stream::NodeInfo* node = view_ ? view_->find(id) : nullptr;
  Broker broker{id, call_.session().advertised_host, call_.session().advertised_port};
  if (node != nullptr && !node->rack.empty()) broker.rack = node->rack;
  if (id == self()) return broker;
  if (node == nullptr) return std::nullopt;

  const auto endpoint = node->endpoints.find(call_.context().options.listener_name);
  if (endpoint == node->endpoints.end()) return std::nullopt;
  const net::HostPort parts = net::split_address(endpoint->second);
  broker.host = parts.host.empty() ? net::split_address(node->address).host : parts.host;
  const char* const port = parts.port.data();
  if (std::from_chars(port, port + parts.port.size(), broker.port).ec != std::errc())
    return std::nullopt;
  return broker;
}

bool Brokers::is_listed(std::int32_t id) const {
  return std::ranges::binary_search(alive_, id, {}, &Broker::id);
}

}  // namespace varve::inline v0::kafka
