// Asks a node for the state of its cluster, which Kafka's errors cannot express.
#pragma once

#include <string>

#include "connection.hpp"

namespace varve::cli {

// "CAUSE; REMEDY", or empty if the broker knows of no outage or does not answer.
std::string cluster_outage(const Connection& connection);

// Waits up to 3 s for a broker to listen, and up to --timeout for it to join its cluster. False: it
// gives no status, so only a real request can tell.
Result<bool> await_broker_start(const Connection& connection);

// Among several brokers, prefers one that answers, has joined and is not cut off. Returns false if
// there is only one, or none has joined.
bool put_best_broker_first(Connection& connection);

// Runs `run`, and after a failure also prints the cluster's outage, if it has one.
Exit explaining_outage(const Connection& connection,
                       const std::function<Exit(const Connection&)>& run);

}  // namespace varve::cli
