// Share groups for varve group. librdkafka does not list them, and describes them as dead.
#pragma once

#include <string>

#include "client.hpp"
#include "report.hpp"

namespace varve::cli {

// Sets "lag" of any group to the sum of its partitions, and "partitions_offline" if some have none.
void set_total_lag(Json& group, const Json& partitions);

// The object that 'group describe' prints; null if `name` is not a share group.
Result<Json> describe_share_group(const Client& client, const std::string& name);

// Whether a group that does not exist yet has the settings of a share group. False if the broker
// cannot tell.
Result<bool> is_meant_as_share_group(const Client& client, const std::string& name);

// Adds them to the rows of 'group list', in the order of names. Fails if some may be missing.
Result<void> add_share_group_rows(const Client& client, Json& rows);

// The first unfinished records in a result of describe_share_group().
PartitionOffsets share_group_starts(const Json& group);

// `what` starts errors.
Result<void> reset_share_group(const Client& client, const std::string& name,
                               const PartitionOffsets& starts, const std::string& what);

}  // namespace varve::cli
