// The names and values of the quorum presets. The command uses them too, so this needs no broker.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

// "balanced", "write-optimized" or "read-optimized"; also in upper case, and with '_'.
inline std::optional<Quorum> find_quorum_preset(std::string_view name) {
  std::string plain(name);
  for (char& c : plain) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (c == '_') c = '-';
  }
  if (plain == "balanced") return Quorum::balanced;
  if (plain == "write-optimized") return Quorum::write_optimized;
  if (plain == "read-optimized") return Quorum::read_optimized;
  return std::nullopt;
}

// The value of write.quorum. Balanced has none: the default is a majority, also after RF changes.
inline std::optional<std::uint32_t> preset_write_quorum(Quorum preset, std::uint32_t replicas) {
  if (preset == Quorum::balanced) return std::nullopt;
  return preset == Quorum::read_optimized ? replicas : std::max(replicas / 2, 1u);
}

// R: any R replicas have all acknowledged records. W can exceed RF, and then none is acknowledged.
template <class Count>
Count read_quorum_of(Count replicas, Count write_quorum) {
  return replicas - std::min(write_quorum, replicas) + 1;
}

}  // namespace varve::inline v0::stream
