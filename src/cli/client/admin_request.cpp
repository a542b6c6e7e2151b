#include "admin_request.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/parse.hpp"

namespace varve::cli {
namespace {

struct AdminConnection {
  std::string addresses{};
  cluster::AdminOptions options{};
  Tls tls{};
  bool json = false;
};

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
    const cluster::Admin admin(address, options);
    const auto described = admin.describe();
    if (described && described->controller >= 0) return admin;
    if (best) continue;
    if (described) {
      best = admin;
    } else {
      best = Error(described.error().code(),
                   fmt::format("cannot use the node at {}: {}; ADDRESS is a node's --cluster "
                               "address, not its Kafka address",
                               address, described.error().message()));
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
  const Flag certificate =
      command
          .option("--certificate", "FILE", tls.certificate,
                  "Use TLS with this certificate; requires --key and --authority")
          .variable("VARVE_CLUSTER_CERTIFICATE");
  const Flag key = command.option("--key", "FILE", tls.key, "Private key of the certificate")
                       .variable("VARVE_CLUSTER_KEY");
  const Flag authority =
      command.option("--authority", "FILE", tls.authority, "CA that signed the nodes' certificates")
          .variable("VARVE_CLUSTER_AUTHORITY");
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

Result<void> wait_for_moves(
    const cluster::Admin& admin, Report& report,
    const std::function<bool(const cluster::ClusterDescription&)>& is_done) {
  for (std::optional<std::uint32_t> shown;;
       std::this_thread::sleep_for(std::chrono::milliseconds(250))) {
    const auto described = admin.describe();
    if (!described)
      return broker_error(
          fmt::format("cannot follow the progress: {}; the moves continue, see "
                      "'varve partition list --moving'",
                      described.error().message()));
    if (described->moving == 0 && (!is_done || is_done(*described))) break;
    if (described->moving == shown) continue;
    shown = described->moving;
    report.item({{"moving", described->moving}},
                described->moving > 0
                    ? fmt::format("partitions still moving: {}", described->moving)
                    : "waiting for a node that is up and has space; see 'varve node list'");
    report.flush();
  }
  report.item({{"moving", 0}, {"done", true}}, "done");
  return {};
}

}  // namespace varve::cli
