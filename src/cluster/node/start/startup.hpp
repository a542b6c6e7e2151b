// The checks that come before a node talks to any other.
#pragma once

#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

// The folder that only a single-node broker has.
inline constexpr const char* single_node_folder = "_metadata";

Result<void> check_address(std::string_view what, const std::string& address,
                           bool any_port = false);
Result<void> check_options(const Options& options);

// The address of a node with these options, as it was written: a DNS name stays a name. Empty if it
// listens on all interfaces or on any port, and has no other address.
std::string fixed_address(const Options& options);

// Opens the local state, starts the transport, and sets the identity. A refused directory is left
// as it was.
Result<void> claim_directory(NodeCore& core);

// Deletes what claim_directory() has created, for a node that has not become a member.
void release_directory(const NodeCore& core);

}  // namespace varve::inline v0::cluster
