// varve group delete.
#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin_client.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "kafka/wire/cluster.hpp"
#include "kafka/wire/groups.hpp"
#include "kafka/wire/reports.hpp"
#include "positions.hpp"
#include "topic_selection.hpp"

namespace varve::cli {
namespace {

struct GroupDeletion {
  TopicSelection selection{};  // of groups
  std::optional<std::chrono::milliseconds> idle{};
  bool dry_run = false;
};

// Empty if the group is to be deleted.
std::string_view reason_to_keep(const wire::VarveGroupsResponse::Group& group,
                                const GroupDeletion& request) {
  if (group.is_share) return "of queues or share consumers";
  if (group.state != "Empty") return "with members";
  if (!request.idle) return {};
  if (group.idle_ms < 0) return "without a known idle time";
  return group.idle_ms < request.idle->count() ? "used more recently" : "";
}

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

// The result has an entry for each name, in their order.
Result<wire::DeleteGroupsResponse> send_deletion(AdminClient& client,
                                                 const std::vector<std::string>& names,
                                                 const std::string& what) {
  const auto found = client.send(wire::FindCoordinatorRequest{names.front()}, 1);
  if (!found) return found.error();
  VARVE_CLI_TRY(check_outcome(*found, what));
  Connection connection = client.connection();
  connection.brokers = {{found->host, std::to_string(found->port)}};
  auto response = AdminClient(connection).send(wire::DeleteGroupsRequest{names}, 1);
  if (response && response->groups.size() != names.size()) return invalid_response();
  return response;
}

std::string cannot_delete_group(const std::string& name) {
  return fmt::format("cannot delete group '{}'", name);
}

void report_deleted_group(const std::string& name, Report& report) {
  report.item({{"group", json_of(name)}, {"deleted", true}}, "deleted group " + name);
}

Result<void> delete_named_groups(AdminClient& client, const GroupDeletion& request,
                                 Report& report) {
  for (const std::string& name : request.selection.words) {
    const std::string what = cannot_delete_group(name);
    announce(request.dry_run, fmt::format("delete group '{}' at {} with its committed offsets",
                                          name, client.connection().broker_list()));
    if (request.dry_run) {
      VARVE_CLI_TRY(preview_group_deletion(client, name, what, report));
      continue;
    }
    const auto response = send_deletion(client, {name}, what);
    if (!response) return response.error();
    if (const wire::Code code = response->groups.front().error; code != wire::Code::none)
      return kafka_error(what, static_cast<int>(code));
    report_deleted_group(name, report);
  }
  return {};
}

// A group that has got a member since it was listed, or is gone, is passed over.
Result<void> delete_listed_groups(AdminClient& client, const std::vector<std::string>& names,
                                  bool dry_run, Report& report) {
  announce(dry_run, fmt::format("delete {} at {} with the committed offsets",
                                counted(names.size(), "group"), client.connection().broker_list()));
  if (dry_run) {
    for (const std::string& name : names)
      report.preview({{"group", json_of(name)}, {"deleted", false}}, "delete group " + name);
    return {};
  }
  const auto response = send_deletion(client, names, "cannot delete the groups");
  if (!response) return response.error();
  Result<void> result;
  for (const auto& one : response->groups) {
    if (one.error == wire::Code::none)
      report_deleted_group(one.id, report);
    else if (result && one.error != wire::Code::non_empty_group &&
             one.error != wire::Code::group_id_not_found)
      result = kafka_error(cannot_delete_group(one.id), static_cast<int>(one.error));
  }
  return result;
}

// Each page is deleted right after it is listed, so that its idle times are still true.
Result<void> delete_matching_groups(AdminClient& client, const GroupDeletion& request,
                                    Report& report) {
  const Result<TopicFilter> matches = request.selection.filter();
  if (!matches.has_value()) return matches.error();
  bool has_match = false;
  std::map<std::string_view, std::uint64_t> kept;  // by reason
  for (wire::VarveGroupsRequest listing{.with_lag = false};;) {
    const auto page = client.ask(listing);
    if (!page) return page.error();
    VARVE_CLI_TRY(check_outcome(*page, "cannot list the groups"));
    std::vector<std::string> names;
    for (const auto& group : page->groups) {
      if (!(*matches)(group.name)) continue;
      has_match = true;
      const std::string_view reason = reason_to_keep(group, request);
      reason.empty() ? names.push_back(group.name) : void(++kept[reason]);
    }
    if (!names.empty()) VARVE_CLI_TRY(delete_listed_groups(client, names, request.dry_run, report));
    if (!page->next) break;
    listing.from = *page->next;
  }
  report.flush();
  for (const auto& [reason, count] : kept)
    complain(fmt::format("kept {} {}", counted(count, "group"), reason));
  if (has_match) return {};
  const std::string none = fmt::format("no group's whole name matches '{}'; see 'varve group list'",
                                       fmt::join(request.selection.words, "' or '"));
  if (!request.idle) return broker_error(none);
  complain(none);  // a periodic clean-up may find nothing
  return {};
}

Result<void> delete_groups(AdminClient& client, const GroupDeletion& request, Report& report) {
  const bool is_selection = request.selection.regex || request.idle;
  return (is_selection ? delete_matching_groups : delete_named_groups)(client, request, report);
}

}  // namespace

void add_group_delete_command(Command& group) {
  Command& remove = group.add_command("delete", "Delete groups and their committed offsets");
  auto& request = remove.state<GroupDeletion>();
  remove.argument("GROUP", append_to(request.selection.words), "Names of the groups").repeatable();
  remove.flag("-r,--regex", request.selection.regex,
              "Each GROUP is a regular expression for whole names, such as 'cache-.*'");
  remove.option("--idle", "DURATION", request.idle, parse_duration_with_unit,
                "Only groups that have had no member and no commit for this long, such as 7d");
  add_dry_run(remove, request.dry_run);
  on_admin_client(remove, request, delete_groups);
}

}  // namespace varve::cli
