// Upgrade: holds a cluster at the previous protocol level, raises it, and checks both.
#pragma once

#include <string>

#include "cluster_sim/node.hpp"

namespace varve::cluster_sim {

struct World;

// Without Features::level_holders it does nothing.
class Upgrade {
 public:
  explicit Upgrade(World& world) : world_(world) {}

  // For a healthy cluster without topics. It restarts all nodes.
  void hold();
  // After `delay`, an operator repeats Admin::finish_upgrade() until it succeeds.
  bool request(Time delay);
  // A copy or a backup has the level of its time.
  void see_restore() { is_confirmed_ = false; }

  bool may_be_held() const { return is_used_ && !is_confirmed_; }
  // While there is no fault: how the node differs from what the operator knows, or an empty text.
  std::string problem_on(stream::Broker& broker) const;

 private:
  void check(const Node& node, stream::Broker& broker) const;
  void try_to_finish();

  World& world_;
  bool is_used_ = false;
  bool may_have_risen_ = false;
  bool is_confirmed_ = false;
  Time requested_at_ = simos::never;
};

}  // namespace varve::cluster_sim
