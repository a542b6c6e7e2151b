// Validation of log and cluster names.
#pragma once

#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::inline v0::raft {

// Names are part of every message, and of the greeting that a node sends before it is trusted.
inline Result<void> check_name(std::string_view what, const std::string& name) {
  constexpr std::size_t bytes_max = 255;
  if (!name.empty() && name.size() <= bytes_max) return {};
  return Error(Errc::invalid_argument, std::string(what) + " has " + std::to_string(name.size()) +
                                           " bytes; it must have 1 to " +
                                           std::to_string(bytes_max));
}

}  // namespace varve::inline v0::raft
