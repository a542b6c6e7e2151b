// Finds the records that open transactions hide from a consumer.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client.hpp"

namespace varve::cli {

// The number of hidden offsets in each partition of `topics` that has some, and whose leader replies.
PartitionOffsets held_back_in(const Client& client, const std::vector<std::string>& topics);

// Warns about the partitions that an open transaction blocks at their offset in `positions`. Says
// nothing about those whose leader cannot be asked. `flag` is the command's way to read past them, if any.
void warn_of_open_transactions(const Connection& connection, const PartitionOffsets& positions,
                               std::string_view flag = {});

}  // namespace varve::cli
