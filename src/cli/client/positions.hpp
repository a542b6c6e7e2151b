// Resolves a position from the command line to an offset in each partition.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command_line.hpp"
#include "cli/parse.hpp"
#include "client.hpp"

namespace varve::cli {

struct PartitionRanges {
  PartitionOffsets start{};
  PartitionOffsets end{};
};

Result<PartitionRanges> ranges_of(const Client& client, const PartitionOffsets& partitions);

// A time after the last record is the end. -N counts offsets. An Offset is returned as it is.
Result<PartitionOffsets> resolve_place(const Client& client, const PartitionRanges& ranges,
                                       const Place& place);

// The same, but an offset outside a partition is an error that names `flag`.
Result<PartitionOffsets> resolve_place_within(const Client& client, const PartitionRanges& ranges,
                                              const Place& place, std::string_view flag);

Flag add_partition_flag(Command& command, std::optional<std::int32_t>& partition,
                        const std::string& help);

// Stores each occurrence of a repeatable flag or argument.
Command::Setter append_to(std::vector<std::string>& values);

}  // namespace varve::cli
