#include "cluster/node/controller/command_audit.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "stream/api/audit_event.hpp"

namespace varve::inline v0::cluster {
namespace {

struct OperatorAction {
  std::string_view name{};
  std::string resource{};
  std::string details{};
};

struct ActionOfCommand {
  OperatorAction operator()(const command::Drain& one) const {
    return {one.undo ? "recommission_node" : "decommission_node", std::to_string(one.node)};
  }
  OperatorAction operator()(const command::RemoveNode& one) const {
    return {"remove_node", std::to_string(one.node), one.force ? "force" : ""};
  }
  OperatorAction operator()(const command::Reassign& one) const {
    return {"reassign_partition", one.partition.topic,
            fmt::format("partition={} replicas={}", one.partition.partition,
                        fmt::join(one.replicas, ","))};
  }
  OperatorAction operator()(const command::SetReplicas& one) const {
    return {"set_replicas", one.topic, fmt::format("replicas={}", one.factor)};
  }
  OperatorAction operator()(const command::Rebalance& /*one*/) const { return {"rebalance"}; }
  OperatorAction operator()(const command::FinishUpgrade& /*one*/) const {
    return {"finish_upgrade"};
  }
  // Admin sends no others, but the port accepts them.
  OperatorAction operator()(const auto& /*one*/) const {
    return {"cluster_command", "", fmt::format("kind={}", kind)};
  }

  std::size_t kind = 0;
};

// The port has no users: every certificate of the cluster's CA has all rights.
void log_operator_action(Logger* logger, const OperatorAction& action, const Status& status) {
  stream::log_audit(
      logger, {action.name, action.resource, action.details, "operator", "", "cluster"}, status);
}

}  // namespace

void audit_command(Logger* logger, const Command& submitted, const Status& status) {
  if (submitted.holds<command::Sync>()) return;
  log_operator_action(logger, submitted.visit(ActionOfCommand{submitted.index()}), status);
}

void audit_recovery(Logger* logger, const Response<std::vector<PartitionRecovery>>& response) {
  // Whatever the error, some partitions may have been recovered before it.
  if (!response.status.ok())
    return log_operator_action(logger, {"recover_partition", "", response.status.message},
                               {stream::Errc::request_timed_out});
  for (const auto& [topic, partition, survivor] : response.value)
    log_operator_action(
        logger,
        {"recover_partition", topic, fmt::format("partition={} survivor={}", partition, survivor)},
        {});
}

}  // namespace varve::inline v0::cluster
