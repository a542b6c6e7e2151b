// Finds the records that open transactions hide from a consumer.
#pragma once

#include <string_view>

#include "client.hpp"

namespace varve::cli {

// Warns about the partitions that an open transaction blocks at their offset in `positions`. Says
// nothing about those whose leader cannot be asked. `flag` is the command's way to read past them, if any.
void warn_of_open_transactions(const Connection& connection, const PartitionOffsets& positions,
                               std::string_view flag = {});

}  // namespace varve::cli
