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

  explicit Brokers(const Call& call);

  std::int32_t self() const noexcept { return view_ ? view_->self : stream::single_node_id; }
  std::int32_t coordinator() const noexcept { return view_ ? view_->coordinator : self(); }
  // The error of ListGroups or ListTransactions, given that of this node's coordinator.
  wire::Code listing_error(wire::Code local) const;
  // Every node forwards administration, so this one stands in while no controller is reachable.
  std::int32_t controller() const;

  // A majority of the nodes may be serving without this one. Clients keep asking a broker to which they
  // are connected, so it names the others and disconnects those that it cannot serve.
  bool is_cut_off() const {
    return view_ && view_->own_condition().health == stream::Health::cut_off;
  }
  // For a Metadata response: alive(), or all that find() knows while this node is cut off.
  std::vector<Broker> to_try() const;

  bool is_alive(std::int32_t id) const;
  // Nullopt if the node is unknown, or has no listener with the name of the client's.
  std::optional<Broker> find(std::int32_t id) const;
  // The live nodes that find() knows, ordered by id.
  const std::vector<Broker>& alive() const noexcept { return alive_; }
  bool is_listed(std::int32_t id) const;  // among those

 private:
  const Call& call_;
  stream::ClusterViewPtr view_;
  std::vector<Broker> alive_;
};

}  // namespace varve::inline v0::kafka
