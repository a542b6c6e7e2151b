// How a node tells the others how many replicas it can serve. The encoding of message::Report is
// fixed, so the number travels in its `endpoints`, under a name that no listener has.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>

#include "cluster/protocol/messages.hpp"

namespace varve::inline v0::cluster {

inline constexpr const char* capacity_hint_name = "#replicas_max/1";

inline void add_capacity_hint(Endpoints& endpoints, std::uint32_t replicas_max) {
  endpoints[capacity_hint_name] = std::to_string(replicas_max);
}

inline std::optional<std::uint32_t> find_capacity_hint(const Endpoints& endpoints) {
  const auto found = endpoints.find(capacity_hint_name);
  if (found == endpoints.end()) return std::nullopt;
  const std::string& text = found->second;
  std::uint32_t replicas_max = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), replicas_max);
  return parsed.ec == std::errc() ? std::optional(replicas_max) : std::nullopt;
}

inline Endpoints without_capacity_hint(Endpoints endpoints) {
  endpoints.erase(capacity_hint_name);
  return endpoints;
}

}  // namespace varve::inline v0::cluster
