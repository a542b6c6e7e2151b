// The next change that brings the members of a group closer to its assignment. A pure function.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "varve/export.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::cluster {

struct WantedMember {
  std::string address{};
  bool votes = false;
  bool alive = false;
  bool may_lead = false;  // it is up, is not stopping, and has a sound disk
  bool optional = false;  // nothing waits for it while it is down
};

struct GroupGoal {
  std::vector<WantedMember> members{};  // the first is the preferred leader
  std::vector<std::string> gone{};      // members whose nodes were removed from the cluster
  std::string self{};                   // the leader
  bool step_down = false;               // this node should lead nothing
  bool prefer_first = false;
  std::chrono::milliseconds silence{0};  // after which a member on a live node may have been wiped
};

struct Step {
  enum class Kind : std::uint8_t { none, add, set_role, remove, transfer };

  Kind kind = Kind::none;
  std::string address{};
  bool votes = false;

  friend bool operator==(const Step&, const Step&) = default;
};

// A new member is added as a standby, and votes once it is in sync. No member loses its vote or its
// place before all wanted members are in sync, unless its node is gone.
VARVE_EXPORT Step next_step(const GroupGoal& goal, const std::vector<Replication::Member>& members);

// Whether the group has exactly the wanted members and roles, and all are in sync.
VARVE_EXPORT bool is_settled(const GroupGoal& goal,
                             const std::vector<Replication::Member>& members);

}  // namespace varve::inline v0::cluster
