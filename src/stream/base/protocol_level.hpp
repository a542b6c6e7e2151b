// A protocol level stands for the messages and shared formats that all nodes of a cluster know.
// See docs/internals/compatibility.md.
#pragma once

#include <cstdint>

namespace varve::inline v0::stream {

// A node uses all of this level from its start, whatever the metadata says.
inline constexpr std::uint32_t protocol_level_floor = 4;
// From level 5 on, every node skips the fields of a message that it does not know.
inline constexpr std::uint32_t protocol_level_latest = 5;

}  // namespace varve::inline v0::stream
