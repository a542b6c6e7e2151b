// CommonLevel: the protocol level that some nodes all support.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "cluster/protocol/messages.hpp"

namespace varve::inline v0::cluster {

struct CommonLevel {
  std::uint32_t level = stream::protocol_level_latest;  // 0 if a node has not replied
  bool is_held = false;                                 // a node has turned auto_upgrade off
  Status obstacle{};                                    // why `level` is not the latest

  // `release` is nullopt if the node has not replied.
  void add(const std::string& address, const std::optional<NodeRelease>& release) {
    is_held = is_held || (release && !release->auto_upgrade);
    const std::uint32_t own = release ? release->level : 0;
    if (own >= level) return;
    level = own;
    obstacle = {stream::Errc::unsupported_version,
                release ? fmt::format("the node at {} runs varve {}; upgrade it first", address,
                                      release->version)
                        : fmt::format("the node at {} does not respond, and may run an older "
                                      "release; start it or remove it first",
                                      address)};
  }
};

}  // namespace varve::inline v0::cluster
