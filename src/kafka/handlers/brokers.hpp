// Brokers: the nodes as one client should see them, for the length of one request.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kafka/call.hpp"

namespace varve::inline v0::kafka {

class Brokers {
 public:
  struct Broker {
    std::int32_t id = -1;
    std::string host{};
    std::int32_t port = -1;
    std::optional<std::string> rack{};
  };

  explicit Brokers(const Call& call) : call_(call), view_(call.service().cluster()) {}

  std::int32_t self() const noexcept { return view_ ? view_->self : stream::single_node_id; }
  std::int32_t coordinator() const noexcept { return view_ ? view_->coordinator : self(); }
  // Every node forwards administration, so this one stands in while no controller is reachable.
  std::int32_t controller() const;

  bool is_alive(std::int32_t id) const;
  // Nullopt if the node is unknown, or has no listener with the name of the client's.
  std::optional<Broker> find(std::int32_t id) const;
  // The live nodes that find() knows, ordered by id.
  std::vector<Broker> alive() const;

 private:
  const Call& call_;
  stream::ClusterViewPtr view_;
};

// For Service::advertise(). An empty host stands for that of the node's cluster address.
std::string endpoint_text(const std::string& host, std::int32_t port);

}  // namespace varve::inline v0::kafka
