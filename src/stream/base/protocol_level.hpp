// A protocol level stands for the messages and shared formats that all nodes of a cluster know.
// See docs/internals/compatibility.md.
#pragma once

#include <cstdint>

namespace varve::inline v0::stream {

// A node uses all of this level from its start, whatever the metadata says.
inline constexpr std::uint32_t protocol_level_floor = 5;
// Always above the floor: that is how StartGate tells this release from the last one.
inline constexpr std::uint32_t protocol_level_latest = 6;
static_assert(protocol_level_latest > protocol_level_floor);

}  // namespace varve::inline v0::stream
