// libraft's C interface, and conversions to and from varve's types. Only this folder includes it.
// A name that is both a function and a struct needs the word struct.
#pragma once

#include <cstdarg>
#include <cstddef>
#include <cstdint>
#include <cstdio>

#include "raft/consensus/libraft/raft_header.hpp"
#include "raft/protocol/messages.hpp"
#include "varve/error.hpp"

namespace varve::inline v0::raft {

// Converts a status of libraft. `what`: the operation that failed.
Error engine_error(const char* what, int status);

inline Bytes bytes_of(const struct raft_buffer& buffer) noexcept {
  return {static_cast<const std::byte*>(buffer.base), buffer.len};
}

inline WireEntry view_of(const struct raft_entry& entry) noexcept {
  return {entry.term, static_cast<std::uint8_t>(entry.type), bytes_of(entry.buf)};
}

Members members_of(const struct raft_configuration& configuration);

// Initializes `configuration` with `members`. Returns libraft's status; after an error it is empty.
int make_configuration(struct raft_configuration& configuration, const Members& members) noexcept;

}  // namespace varve::inline v0::raft
