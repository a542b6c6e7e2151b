// Counts the offsets that consumers cannot read yet, and presents what the broker finds about them.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client.hpp"

namespace varve::cli {

// The number of hidden offsets in each partition of `topics` that has some, and whose leader replies.
PartitionOffsets held_back_in(const Client& client, const std::vector<std::string>& topics);

// Prints the broker's findings about the transactions that block partitions at their offset in
// `positions`, or why it cannot tell. Returns the topics that it has warned of: the broker counts a
// transaction only once that is old. `flag` is the command's way to read past them, if any.
std::set<std::string> warn_of_open_transactions(const Connection& connection,
                                                const PartitionOffsets& positions,
                                                std::string_view flag = {});

// For a command that has read up to `ends`, and exits. It also names the topics that have more, but
// no finding yet.
void tell_of_early_stop(const Connection& connection, const PartitionOffsets& ends,
                        std::string_view flag);

}  // namespace varve::cli
