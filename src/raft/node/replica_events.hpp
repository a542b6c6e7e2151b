// ReplicaEvents: what became of a replica, for the log of who runs it. Each change is told once.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "raft/consensus/replica.hpp"
#include "raft/node/relocation.hpp"
#include "varve/logger.hpp"

namespace varve::inline v0::raft {

class ReplicaEvents {
 public:
  // Tells what has changed since it was called last. `begun`: the replica takes part, so that who
  // leads is known, or that nobody does. Without a logger nothing is told.
  void tell(Logger* logger, std::string_view log, const Replica& replica, bool begun,
            const Relocation& relocation);

 private:
  void tell_keys(Logger* logger, std::string_view log, const Replica& replica,
                 const Relocation& relocation);

  // What was told last:
  bool failed_ = false;
  bool lacks_space_ = false;
  bool lacks_key_ = false;
  std::set<std::uint64_t> other_keys_{};  // member ids
  std::string damaged_{};
  std::uint64_t repaired_ = 0;
  std::uint64_t differences_ = 0;
  std::set<std::string> strangers_{};
  std::string removed_by_{};
  std::string leader_{};
};

}  // namespace varve::inline v0::raft
