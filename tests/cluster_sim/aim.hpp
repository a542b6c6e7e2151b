// Aim: strikes a node just after a rare event there, or a few changes of its disk later. Any name
// that a node's thread passes to count() is an event.
#pragma once

#include "cluster_sim/node.hpp"
#include "cluster_sim/plan.hpp"

namespace varve::cluster_sim {

struct World;

class Aim {
 public:
  explicit Aim(World& world) : world_(world) {}

  // The body of a thread. Events before it has started do not make others less rare.
  [[noreturn]] void watch();
  void see(std::string_view event);

  // Waits for the step's cue, and returns the node that it is meant for.
  Node& await_turn(const Step& step);

  void arm(std::uint64_t seed);
  // Crashes the next node that starts, during its recovery or when a replica has just been opened.
  void arm_for_restart(std::uint64_t seed);
  // Also ends the fault of the last strike. Call it before anything that needs nodes to stay up or down.
  void disarm();

 private:
  std::int32_t holder_of(Role role, Random& random);
  void choose_target();
  void choose_restart();
  void strike(Node& node);
  void heal();

  World& world_;
  Random random_{0};
  std::map<std::string, int, std::less<>> seen_;
  int strikes_left_ = 0;
  std::uint64_t orders_ = 0;  // rises when it is armed or disarmed
  std::string target_;        // an event that need not be rare
  bool is_fixed_ = false;     // the first such event counts, and no other
  std::string_view cue_;
  Node* sighted_ = nullptr;
  std::vector<Node*> struck_;
};

}  // namespace varve::cluster_sim
