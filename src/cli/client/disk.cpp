// varve disk: what keeps data on the disk of each node.
#include "kafka/wire/disk.hpp"

#include <fmt/format.h>

#include "commands.hpp"
#include "kafka/wire/cluster.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

Result<wire::VarveDiskResponse> ask_disk(const Connection& connection) {
  const auto client = WireClient::connect(connection);
  if (!client.has_value()) return client.error();
  auto response = (*client)->call(wire::VarveDiskRequest{}, 0);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, "cannot list the holds"));
  return response;
}

void print_disk(std::int32_t node, const wire::VarveDiskResponse& disk, Report& report) {
  const auto text_or_null = [](const std::string& name) {
    return name.empty() ? Json() : json_of(name);
  };
  const auto number_or_null = [](std::int64_t number) {
    return number < 0 ? Json() : Json(number);
  };
  Json holds = Json::array();
  for (const auto& one : disk.holds) {
    holds.push_back({{"kind", json_of(one.kind)},
                     {"owner", text_or_null(one.owner)},
                     {"topic", text_or_null(one.topic)},
                     {"bytes", one.size_bytes},
                     {"age_ms", number_or_null(one.age_ms)},
                     {"bound", json_of(one.bound)},
                     {"remedy", json_of(one.remedy)}});
  }
  const std::string space = disk.is_full ? "full"
                            : disk.available_bytes < 0
                                ? "no limit is known"
                                : fmt::format("{} bytes available", disk.available_bytes);
  report.item({{"node", node},
               {"full", disk.is_full},
               {"available_bytes", number_or_null(disk.available_bytes)},
               {"holds", holds},
               {"omitted_holds", disk.omitted_holds}},
              fmt::format("node {}: {}", node, space));
  if (report.json() || holds.empty()) return;
  report.list(holds, {"kind", "topic", "bytes", "age_ms", "owner", "bound"});
  if (disk.omitted_holds > 0) report.line(fmt::format("and {} smaller ones", disk.omitted_holds));
}

// A node that fails does not hide the others.
Result<void> show_disks(WireClient& client, const std::optional<std::uint64_t>& only,
                        Report& report) {
  wire::MetadataRequest request;
  request.topics.emplace();
  const auto metadata = client.call(request, 4);
  if (!metadata) return metadata.error();
  Result<void> outcome;
  bool has_node = !only;
  Connection connection = client.connection();
  for (const auto& broker : metadata->brokers) {
    if (only && std::cmp_not_equal(*only, broker.id)) continue;
    has_node = true;
    if (metadata->brokers.size() > 1)
      connection.brokers = {{broker.host, std::to_string(broker.port)}};
    if (const auto disk = ask_disk(connection))
      print_disk(broker.id, *disk, report);
    else
      outcome = broker_error(fmt::format("node {}: {}", broker.id, disk.error().context()));
  }
  if (has_node) return outcome;
  return broker_error(
      fmt::format("node {} is not among the running nodes; see 'varve node list'", *only));
}

}  // namespace

void add_disk_command(Command& varve) {
  Command& disk = varve.add_command("disk", "Show what keeps data on the disk of each node");
  auto& only = disk.state<std::optional<std::uint64_t>>();
  disk.option("--node", "ID", only, count_between(0, INT32_MAX), "Show only this node");
  on_client(disk, only, show_disks);
}

}  // namespace varve::cli
