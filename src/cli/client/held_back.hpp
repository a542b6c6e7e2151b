// Presents what the broker reports of the offsets that consumers cannot read yet.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "client.hpp"

namespace varve::cli {

// Prints the broker's findings about the transactions that block `topics`, or why it cannot tell.
// Returns the topics that it has warned of: the broker counts a transaction only once that is old.
// `flag` is the command's way to read past them, if any.
std::set<std::string> warn_of_blocked_topics(const Connection& connection,
                                             const std::set<std::string>& topics,
                                             std::string_view flag = {});

// The same for the partitions that are blocked at their offset in `positions`.
std::set<std::string> warn_of_open_transactions(const Connection& connection,
                                                const PartitionOffsets& positions,
                                                std::string_view flag = {});

// For a command that has read up to `ends`, and exits. It also names the topics that have more, but
// no finding yet.
void tell_of_early_stop(const Connection& connection, const PartitionOffsets& ends,
                        std::string_view flag);

}  // namespace varve::cli
