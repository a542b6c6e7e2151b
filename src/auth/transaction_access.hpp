// Who may see and abort transactions, for every gateway. `caller` has allows(operation, type, name).
#pragma once

#include <vector>

#include "varve/auth/acl.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::auth {

// Others need Write on the transactional id, with which they could fence its producer anyway.
bool administers_transactions(const auto& caller) {
  return caller.allows(Operation::alter, ResourceType::cluster, cluster_name);
}

void hide_denied_transactions(const auto& caller, std::vector<stream::TransactionInfo>& all) {
  const bool sees_all = administers_transactions(caller);
  std::erase_if(all, [&](const stream::TransactionInfo& one) {
    return !sees_all && !caller.allows(Operation::describe, ResourceType::transactional_id,
                                       one.transactional_id);
  });
  for (stream::TransactionInfo& one : all) {
    std::erase_if(one.partitions, [&](const stream::TransactionPartition& partition) {
      return !caller.allows(Operation::describe, ResourceType::topic, partition.topic);
    });
  }
}

}  // namespace varve::inline v0::auth
