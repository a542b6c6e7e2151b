// varve health: prints the broker's diagnosis, and what only a client can see.
#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "commands.hpp"
#include "common/legacy_error_texts.hpp"
#include "connection_flags.hpp"
#include "diagnosis.hpp"
#include "findings.hpp"
#include "kafka/wire/cluster.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

struct HealthRequest {
  bool json = false;
  bool detailed_exit = false;
};

// Why `probe` does not reach that node of the cluster, or empty.
std::string address_problem(const Connection& probe, std::int32_t node,
                            const wire::MetadataResponse& cluster) {
  const std::string address = probe.broker_list();
  const auto client = WireClient::connect(probe);
  wire::MetadataRequest of_no_topic;
  of_no_topic.topics.emplace();
  const auto there = client.has_value() ? (*client)->call(of_no_topic, 4) : client.error();
  if (!there) return fmt::format("cannot connect to node {} at {}", node, address);
  if (there->cluster_id != cluster.cluster_id)
    return fmt::format("node {} advertises {}, but a broker of another cluster answers there", node,
                       address);
  const auto status = (*client)->call(wire::VarveStatusRequest{}, 0);
  if (!status || status->node.value_or(node) == node) return {};
  return fmt::format("node {} advertises {}, but node {} answers there", node, address,
                     status->node.value_or(node));
}

class HealthReport {
 public:
  explicit HealthReport(const HealthRequest& request) : request_(request), report_(request.json) {}

  Exit run(const Connection& connection) {
    const Result<bool> started = await_broker_start(connection);
    outage_ = cluster_outage(connection);
    const Result<void> asked =
        started.has_value() || outage_.empty() ? ask(connection) : Result<void>();
    add_outage();
    if (!asked) add_error("incomplete", asked.error().context());
    if (is_clean_ && !report_.json()) report_.line("healthy");
    report_.end_with(exit_);
    return report_.finish({});
  }

 private:
  Result<void> ask(const Connection& connection) {
    const auto client = WireClient::connect(connection);
    if (!client.has_value()) return client.error();
    const auto nodes = (*client)->call(wire::VarveHealthRequest{.of_both = true}, 0);
    if (!nodes) {
      if (detail::cause_of(nodes.error()) != detail::Cause::connection_closed) return nodes.error();
      // A node that stops closes the connection.
      if (!std::exchange(was_closed_, true)) return ask(connection);
      return nodes.error();
    }
    if (!nodes->has_diagnosis) {
      VARVE_CLI_TRY(check_outcome(*nodes, "cannot check the health"));
      return broker_error("the broker's release is too old for this command; upgrade it");
    }
    outage_.clear();
    // No finding, because it lasts as long as the directory, and would hide those that begin.
    if (nodes->file_system_risk)
      complain("note: the node that answered is outside the fault model: " +
               *nodes->file_system_risk);
    VARVE_CLI_TRY(add_all(*nodes));
    if (std::ranges::count(nodes->findings, "unavailable", &Finding::check) != 0) return {};
    wire::MetadataRequest of_no_topic;
    of_no_topic.topics.emplace();
    const auto metadata = (*client)->call(of_no_topic, 4);
    if (!metadata) return metadata.error();
    check_addresses(connection, *metadata, nodes->findings);
    auto data = (*client)->call(wire::VarveHealthRequest{.of_data = true, .of_both = true}, 0);
    if (!data)
      return broker_error(
          "a partition or the coordinator does not respond; after a crash wait for its recovery, "
          "and otherwise check the disks");
    const auto subject = [](const Finding& one) {
      return std::tie(one.check, one.node, one.topic, one.group);
    };
    std::erase_if(data->findings, [&](const Finding& one) {
      return std::ranges::any_of(
          nodes->findings, [&](const Finding& shown) { return subject(shown) == subject(one); });
    });
    return add_all(*data);
  }

  // For a broker that does not tell its findings.
  void add_outage() {
    if (!outage_.empty()) add_error("unavailable", std::exchange(outage_, {}));
  }

  void check_addresses(const Connection& connection, const wire::MetadataResponse& metadata,
                       const Findings& shown) {
    Connection probe = for_probes(connection);
    for (const auto& broker : metadata.brokers) {
      const auto is_same = [&](const Finding& one) {
        return one.check == "unreachable" && one.node == broker.id;
      };
      if (std::ranges::any_of(shown, is_same)) continue;
      probe.brokers = {{broker.host, std::to_string(broker.port)}};
      if (std::string problem = address_problem(probe, broker.id, metadata); !problem.empty())
        add({true, "unreachable", std::move(problem),
             "check its --advertise, its certificate and the network", broker.id});
    }
  }

  Result<void> add_all(const wire::VarveHealthResponse& response) {
    for (const Finding& finding : response.findings) add(finding);
    return check_outcome(response, "cannot check the health");
  }

  // `message` is "CAUSE; REMEDY".
  void add_error(const char* check, const std::string& message) {
    const auto [problem, remedy] = legacy::split_remedy(message);
    add({true, check, problem, remedy.empty() ? "see the broker's log" : remedy});
  }

  void add(const Finding& finding) {
    if (report_.json()) {
      report_.item(finding_json(finding), "");
    } else if (cause_ && is_consequence(finding, *cause_)) {
      print_consequence(report_, finding);
    } else {
      print_finding(report_, finding);
      cause_ = finding;
    }
    report_.flush();
    is_clean_ = false;
    if (!finding.is_error) return;
    const bool is_fault = request_.detailed_exit && finding.check != "incomplete";
    exit_ = worse(exit_, is_fault ? Exit::unhealthy : Exit::error);
  }

  const HealthRequest& request_;
  Report report_;
  std::string outage_;            // that is yet to be shown
  std::optional<Finding> cause_;  // the last one that was printed in full
  bool is_clean_ = true;
  bool was_closed_ = false;
  Exit exit_ = Exit::ok;
};

}  // namespace

void add_health_command(Command& varve) {
  Command& health =
      varve.add_command("health", "Say what is wrong with a broker or its cluster, and what to do");
  auto& request = health.state<HealthRequest>();
  add_json(health, request.json);
  add_detailed_exit(health, request.detailed_exit);
  const ConnectionFlags& flags = ConnectionFlags::add_to(health);
  health.on_run([&request, &flags] {
    const Result<Connection> connection = flags.resolve();
    return connection ? HealthReport(request).run(*connection) : fail_request(connection.error());
  });
}

}  // namespace varve::cli
