// Checks of the whole cluster.
#pragma once

#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {

// At any time.
void check_budgets(World& world);

// While there is no fault.
void require_no_finding(World& world, Time within);

// Ends all faults, and waits until every node sees all replicas in place and in sync.
void await_health(World& world);

// Also writes to every partition, and reads all of it.
void settle(World& world);

// Also stops the producers, and checks that consumers catch up and disk use levels off.
void audit_finally(World& world);

// Repeats an operator's task until it succeeds, which it must soon.
void require_success(World& world, const std::string& what,
                     const std::function<Result<void>(stream::Broker&)>& task);

// Claims the store if a node asks for that. Returns whether it did.
bool claim_store(World& world);

}  // namespace varve::cluster_sim
