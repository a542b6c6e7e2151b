// Flags and help of varve cluster.
#include <chrono>
#include <string>

#include "command_line.hpp"
#include "commands.hpp"
#include "common_flags.hpp"
#include "deletion.hpp"

namespace varve::cli {
namespace {

// Adds the arguments and flags of every command that contacts a node.
ClusterCommand& add_node_request(Command& command, Exit (*function)(const ClusterCommand&)) {
  auto& request = command.state<ClusterCommand>();
  command.argument("ADDRESS", request.address, "HOST:PORT of any node that has the log");
  command.argument("LOG", request.log, "Name of the log on the nodes");
  command.option("--cluster", "NAME", request.cluster, "Name of the cluster (default: varve)");
  const Flag certificate =
      command.option("--certificate", "FILE", request.certificate,
                     "Use TLS with this client certificate; requires --key and --authority");
  const Flag key = command.option("--key", "FILE", request.key, "Private key of the certificate");
  const Flag authority = command.option("--authority", "FILE", request.authority,
                                        "CA certificate that signed the nodes' certificates");
  certificate.needs(key).needs(authority);
  key.needs(certificate);
  authority.needs(certificate);
  command.flag("--insecure", request.insecure, "Allow connections to other hosts without TLS");
  command.option("--timeout", "DURATION", request.timeout,
                 duration_between(std::chrono::milliseconds(1), std::chrono::hours(24)),
                 "How long to wait for a response (default: 5s)");
  command.on_run([&request, function] { return function(request); });
  return request;
}

void add_cluster_recover(Command& cluster) {
  Command& command = cluster.add_command(
      "recover", "Make one replica the only member, after a majority is permanently lost");
  auto& recover = command.state<RecoverCommand>();
  command.argument("DIR", recover.directory, "Directory of the surviving replica");
  command.flag("--yes", recover.yes,
               "Confirm, although committed records may be lost. Without it, the command only "
               "reports the last entry of the replica");
  add_dry_run(command, recover.dry_run);
  command.on_run([&recover] { return run(recover); });
}

}  // namespace

void add_cluster_commands(Command& varve) {
  Command& cluster = varve.add_command("cluster", "Manage the members of a replicated log");

  Command& status =
      cluster.add_command("status", "Show the leader, and the lag of each member and named reader");
  add_json(status, add_node_request(status, run_cluster_status).json);

  Command& join = cluster.add_command("join", "Add a member; its node must have the log open");
  join.argument("MEMBER", add_node_request(join, run_cluster_join).member,
                "HOST:PORT of the node to add");

  Command& remove = cluster.add_command("remove", "Remove a member; its files are not deleted");
  ClusterCommand& removal = add_node_request(remove, run_cluster_remove);
  remove.argument("MEMBER", removal.member, "HOST:PORT of the member to remove");
  add_dry_run(remove, removal.dry_run);

  Command& remove_reader =
      cluster.add_command("remove-reader", "Remove a named reader that is not in use");
  ClusterCommand& reader = add_node_request(remove_reader, run_cluster_remove_reader);
  remove_reader.argument("NAME", reader.reader, "Name of the reader");
  add_dry_run(remove_reader, reader.dry_run);

  Command& transfer = cluster.add_command("transfer", "Transfer leadership to another member");
  transfer
      .argument("MEMBER", add_node_request(transfer, run_cluster_transfer).member,
                "HOST:PORT of the new leader (default: the most up-to-date member)")
      .optional();

  add_cluster_recover(cluster);
}

}  // namespace varve::cli
