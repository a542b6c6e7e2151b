// varve health: what is wrong with a broker or its cluster, and what to do.
#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "commands.hpp"
#include "common/legacy_error_texts.hpp"
#include "connection_flags.hpp"
#include "diagnosis.hpp"
#include "kafka/wire/cluster.hpp"
#include "kafka/wire/diagnostics.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

class HealthReport {
 public:
  explicit HealthReport(bool json) : report_(json) {}

  Exit run(const Connection& connection) {
    const Result<bool> started = await_broker_start(connection);
    const std::string outage = cluster_outage(connection);
    if (!outage.empty()) add_error("unavailable", outage);
    if (started.has_value() || outage.empty())
      if (const auto asked = ask(connection, outage.empty()); !asked)
        add_error("incomplete", asked.error().context());
    if (is_clean_ && !report_.json()) report_.line("healthy");
    return worse(report_.finish({}), exit_);
  }

 private:
  Result<void> ask(const Connection& connection, bool is_available) {
    const auto client = WireClient::connect(connection);
    if (!client.has_value()) return client.error();
    const auto nodes = (*client)->call(wire::VarveHealthRequest{false}, 0);
    if (!nodes) return nodes.error();
    VARVE_CLI_TRY(add_all(*nodes));
    if (!is_available) return {};
    VARVE_CLI_TRY(check_addresses(**client));
    const auto data = (*client)->call(wire::VarveHealthRequest{true}, 0);
    if (data) return add_all(*data);
    return broker_error(
        "a partition or the coordinator does not respond; after a crash wait for its recovery, and "
        "otherwise check the disks");
  }

  Result<void> check_addresses(WireClient& client) {
    wire::MetadataRequest request;
    request.topics.emplace();
    const auto metadata = client.call(request, 4);
    if (!metadata) return metadata.error();
    Connection probe = for_probes(client.connection());
    for (const auto& broker : metadata->brokers) {
      probe.brokers = {{broker.host, std::to_string(broker.port)}};
      if (WireClient::connect(probe).has_value()) continue;
      add({true, "unreachable",
           fmt::format("cannot connect to node {} at {}", broker.id, probe.broker_list()),
           "check its --advertise, its certificate and the network"});
    }
    return {};
  }

  Result<void> add_all(const wire::VarveHealthResponse& response) {
    for (const auto& finding : response.findings) add(finding);
    return check_outcome(response, "cannot check the health");
  }

  // `message` is "CAUSE; REMEDY".
  void add_error(const char* check, const std::string& message) {
    const auto [problem, remedy] = legacy::split_remedy(message);
    add({true, check, problem, remedy.empty() ? "see the broker's log" : remedy});
  }

  void add(const wire::VarveHealthResponse::Finding& finding) {
    const char* const severity = finding.is_error ? "error" : "warning";
    report_.item({{"severity", severity},
                  {"check", json_of(finding.check)},
                  {"problem", json_of(finding.problem)},
                  {"remedy", json_of(finding.remedy)}},
                 fmt::format("{}: {}", severity, finding.problem));
    if (!report_.json()) report_.line("  remedy: " + finding.remedy);
    report_.flush();
    is_clean_ = false;
    if (finding.is_error) exit_ = Exit::error;
  }

  Report report_;
  bool is_clean_ = true;
  Exit exit_ = Exit::ok;
};

}  // namespace

void add_health_command(Command& varve) {
  Command& health =
      varve.add_command("health", "Say what is wrong with a broker or its cluster, and what to do");
  auto& json = health.state<bool>();
  add_json(health, json);
  const ConnectionFlags& flags = ConnectionFlags::add_to(health);
  health.on_run([&json, &flags] {
    const Result<Connection> connection = flags.resolve();
    return connection ? HealthReport(json).run(*connection) : fail_request(connection.error());
  });
}

}  // namespace varve::cli
