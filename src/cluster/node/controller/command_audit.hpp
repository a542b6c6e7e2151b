// The audit events of what operators send to the cluster port. `logger` may be null.
#pragma once

#include <vector>

#include "cluster/protocol/messages.hpp"
#include "varve/logger.hpp"

namespace varve::inline v0::cluster {

void audit_command(Logger* logger, const Command& submitted, const Status& status);
void audit_recovery(Logger* logger, const Response<std::vector<PartitionRecovery>>& response);

}  // namespace varve::inline v0::cluster
