// varve group delete.
#include <algorithm>

#include <fmt/format.h>

#include "admin_client.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "kafka/wire/cluster.hpp"
#include "kafka/wire/groups.hpp"
#include "kafka/wire/reports.hpp"
#include "positions.hpp"

namespace varve::cli {
namespace {

struct GroupDeletion {
  std::vector<std::string> names{};
  bool dry_run = false;
};

Result<void> preview_group_deletion(AdminClient& client, const std::string& name,
                                    const std::string& what, Report& report) {
  const auto response = client.ask(wire::VarveGroupsRequest{.name = name, .awaits_leaders = false});
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, what));
  if (response->groups.size() != 1) return invalid_response();
  const auto& group = response->groups.front();
  if (!group.members.empty())
    return kafka_error(what, static_cast<int>(wire::Code::non_empty_group),
                       "it has active members");
  const auto offsets = std::ranges::count_if(
      group.partitions, [](const auto& one) { return one.committed_offset >= 0; });
  report.preview({{"group", json_of(name)}, {"deleted", false}},
                 fmt::format("delete group {} with {}{}", name,
                             counted(static_cast<std::uint64_t>(offsets), "committed offset"),
                             group.has_hidden_topics ? ", and those in hidden topics" : ""));
  return {};
}

Result<void> delete_group(AdminClient& client, const std::string& name, const std::string& what) {
  const auto found = client.send(wire::FindCoordinatorRequest{name}, 1);
  if (!found) return found.error();
  VARVE_CLI_TRY(check_outcome(*found, what));
  Connection connection = client.connection();
  connection.brokers = {{found->host, std::to_string(found->port)}};
  const auto response = AdminClient(connection).send(wire::DeleteGroupsRequest{{name}}, 1);
  if (!response) return response.error();
  if (response->groups.size() != 1) return invalid_response();
  const wire::Code code = response->groups.front().error;
  if (code != wire::Code::none) return kafka_error(what, static_cast<int>(code));
  return {};
}

Result<void> delete_groups(AdminClient& client, const GroupDeletion& request, Report& report) {
  for (const std::string& name : request.names) {
    const std::string what = fmt::format("cannot delete group '{}'", name);
    announce(request.dry_run, fmt::format("delete group '{}' at {} with its committed offsets",
                                          name, client.connection().broker_list()));
    if (request.dry_run) {
      VARVE_CLI_TRY(preview_group_deletion(client, name, what, report));
      continue;
    }
    VARVE_CLI_TRY(delete_group(client, name, what));
    report.item({{"group", json_of(name)}, {"deleted", true}}, "deleted group " + name);
  }
  return {};
}

}  // namespace

void add_group_delete_command(Command& group) {
  Command& remove = group.add_command("delete", "Delete groups and their committed offsets");
  auto& request = remove.state<GroupDeletion>();
  remove.argument("GROUP", append_to(request.names), "Names of the groups").repeatable();
  add_dry_run(remove, request.dry_run);
  on_admin_client(remove, request, delete_groups);
}

}  // namespace varve::cli
