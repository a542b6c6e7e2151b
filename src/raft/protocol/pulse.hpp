// Pulse: the heartbeat between two nodes, which stands for those of all their sleeping replicas.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "raft/protocol/archive.hpp"

namespace varve::inline v0::raft {

// Places a message among the pulses of one link.
struct LinkStamp {
  std::uint64_t session = 0;       // the sender's; it changes whenever the link breaks
  std::uint64_t peer_session = 0;  // the receiver's, as the sender knows it; 0: not known
  std::uint64_t sequence = 0;      // of the sender's latest pulse
};
void io(auto& archive, LinkStamp& stamp) {
  archive(stamp.session, stamp.peer_session, stamp.sequence);
}

struct Pulse {
  static constexpr std::uint8_t current_version = 1;

  std::uint8_t version = current_version;  // also of Sleep and Asleep
  LinkStamp stamp{};
  std::uint64_t acknowledged = 0;    // the sequence of the last pulse received
  bool needed = false;               // false: the sender only replies
  std::vector<std::string> woken{};  // logs; repeated until they are acknowledged
};
void io(auto& archive, Pulse& pulse) {
  archive(pulse.version, pulse.stamp, pulse.acknowledged, pulse.needed, pulse.woken);
}

}  // namespace varve::inline v0::raft
