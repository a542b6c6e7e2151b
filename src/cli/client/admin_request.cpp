#include "admin_request.hpp"

#include <algorithm>
#include <cstdlib>
#include <thread>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/parse.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::cli {
namespace {

struct AdminConnection {
  std::string addresses{};
  cluster::AdminOptions options{};
  Tls tls{};
  bool json = false;
};

// What to check after `error`, unless that says it.
std::string advice_for_node(const Error& error, bool uses_tls) {
  const std::string address = "ADDRESS is a node's --cluster address, not its Kafka address";
  if (detail::cause_of(error) == detail::Cause::rejected)
    return uses_tls ? "; check --certificate, --key, --authority and --cluster" : "";
  // A Kafka listener closes the connection, and so does a node that disagrees about using TLS.
  if (error.code() == std::errc::connection_reset || error.code() == std::errc::connection_aborted)
    return (uses_tls ? "; leave out --certificate if the node has no TLS"
                     : "; give --certificate, --key and --authority if the node has TLS") +
           (", or check that " + address);
  const bool is_silent = error == Errc::timed_out || error.code() == std::errc::connection_refused;
  return is_silent ? "; " + address : "";
}

// Prefers a node that knows a controller: one that is cut off has old information.
Result<cluster::Admin> first_that_responds(const AdminConnection& connection) {
  cluster::AdminOptions options = connection.options;
  if (!connection.tls.certificate.empty()) options.tls = connection.tls;
  std::string list = connection.addresses;
  std::ranges::replace(list, ',', ' ');
  Result<cluster::Admin> best = Error(Errc::invalid_argument, "ADDRESS is empty; give HOST:PORT");
  for (std::size_t at = 0; (at = list.find_first_not_of(' ', at)) != std::string::npos;) {
    const std::string address = list.substr(at, list.find(' ', at) - at);
    at += address.size();
    cluster::Admin admin(address, options);
    const auto described = admin.describe();
    if (described && described->controller >= 0) return admin;
    if (best) continue;
    if (described) {
      best = admin;
    } else {
      best =
          Error(described.error().code(),
                fmt::format("cannot use the node at {}: {}{}", address, described.error().message(),
                            advice_for_node(described.error(), options.tls.has_value())));
    }
  }
  return best;
}

}  // namespace

void on_admin(Command& command, AdminAction run) {
  auto& connection = command.state<AdminConnection>();
  Tls& tls = connection.tls;
  command.argument("ADDRESS", connection.addresses,
                   "HOST:PORT of any node's cluster listener; several are separated by commas");
  add_json(command, connection.json);
  command
      .option("--cluster", "NAME", connection.options.name, "Name of the cluster (default: varve)")
      .variable("VARVE_CLUSTER_NAME");
  // `varve serve` reads the second set too, so it suits only a node's own environment.
  const std::string tls_prefix =
      ::secure_getenv("VARVE_ADMIN_CERTIFICATE") != nullptr ? "VARVE_ADMIN_" : "VARVE_CLUSTER_";
  const Flag certificate =
      command
          .option("--certificate", "FILE", tls.certificate,
                  "Use TLS with this certificate; requires --key and --authority")
          .variable(tls_prefix + "CERTIFICATE");
  const Flag key = command.option("--key", "FILE", tls.key, "Private key of the certificate")
                       .variable(tls_prefix + "KEY");
  const Flag authority =
      command.option("--authority", "FILE", tls.authority, "CA that signed the nodes' certificates")
          .variable(tls_prefix + "AUTHORITY");
  certificate.needs(key).needs(authority);
  key.needs(certificate);
  authority.needs(certificate);
  command.flag("--insecure", connection.options.insecure,
               "Allow connections to other hosts without TLS");
  command.option("--timeout", "DURATION", connection.options.timeout,
                 duration_between(std::chrono::milliseconds(1), std::chrono::hours(24)),
                 "How long to wait for each response (default: 30s)");
  command.on_run([&connection, run = std::move(run)] {
    Report report(connection.json);
    const Result<cluster::Admin> admin = first_that_responds(connection);
    return report.finish(admin ? run(*admin, report) : Result<void>(admin.error()));
  });
}

namespace {

// Returns why a move cannot end until an operator acts; empty if all can.
std::string find_blocked_move(const cluster::Admin& admin, const cluster::ClusterDescription& all) {
  const auto partitions = admin.partitions();
  if (!partitions) return {};
  for (const cluster::PartitionDescription& one : *partitions) {
    if (!one.moving) continue;
    const std::string name = fmt::format("partition {} of '{}'", one.partition, one.topic);
    if (one.leader < 0) return name + " has no leader";
    for (const cluster::ReplicaDescription& replica : one.replicas) {
      const auto node = std::ranges::find(all.nodes, replica.node, &cluster::NodeDescription::id);
      if (!replica.removing && node != all.nodes.end() && !node->alive)
        return fmt::format("{} needs node {}, which is down", name, node->id);
    }
  }
  return {};
}

}  // namespace

Result<void> wait_for_moves(const cluster::Admin& admin, Report& report,
                            const std::function<bool(const cluster::ClusterDescription&)>& is_done,
                            const std::function<Result<void>()>& check) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::seconds patience{20};  // enough for a node to restart
  Clock::time_point unblocked = Clock::now();
  std::uint32_t under_replicated = 0;
  for (std::optional<std::uint32_t> shown;;
       std::this_thread::sleep_for(std::chrono::milliseconds(250))) {
    const auto described = admin.describe();
    if (!described)
      return broker_error(
          fmt::format("cannot follow the progress: {}; the moves continue, see "
                      "'varve partition list --moving'",
                      described.error().message()));
    under_replicated = described->under_replicated;
    if (described->moving == 0 && (!is_done || is_done(*described))) break;
    const std::string obstacle =
        under_replicated > 0 ||
                !std::ranges::all_of(described->nodes, &cluster::NodeDescription::alive)
            ? find_blocked_move(admin, *described)
            : "";
    if (obstacle.empty()) unblocked = Clock::now();
    if (Clock::now() - unblocked > patience)
      return broker_error(obstacle +
                          "; start or remove the nodes that are down, and the move continues");
    if (described->moving == shown) continue;
    shown = described->moving;
    report.item({{"moving", described->moving}},
                described->moving > 0
                    ? fmt::format("partitions still moving: {}", described->moving)
                    : "no partition is moving; if this lasts, check in 'varve node list' that "
                      "enough nodes are up and have space");
    report.flush();
  }
  if (check) VARVE_CLI_TRY(check());
  report.item({{"moving", 0}, {"done", true}, {"under_replicated", under_replicated}},
              under_replicated == 0 ? "done"
                                    : fmt::format("done; partitions that are under-replicated: {}",
                                                  under_replicated));
  return {};
}

}  // namespace varve::cli
