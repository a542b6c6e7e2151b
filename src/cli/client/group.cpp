// varve group list, describe and reset. They print the broker's reports.
#include <algorithm>

#include <fmt/format.h>

#include "admin_client.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "held_back.hpp"
#include "kafka/wire/reports.hpp"
#include "positions.hpp"

namespace varve::cli {
namespace {

using ReportedGroup = wire::VarveGroupsResponse::Group;

struct GroupRequest {
  std::string name{};
  std::vector<std::string> topics{};
  std::optional<std::int32_t> partition{};
  Place to{};
  bool dry_run = false;
};

Json group_json(const ReportedGroup& group) {
  Json json = {{"group", json_of(group.name)}};
  if (group.is_share) json["type"] = "share";
  json["state"] = group.state;
  json["members"] = group.member_count;
  json["lag"] = known_json(group.lag);
  if (group.held_back > 0) json["held_back"] = group.held_back;
  if (group.partitions_offline > 0) json["partitions_offline"] = group.partitions_offline;
  if (group.has_hidden_topics) json["has_hidden_topics"] = true;
  return json;
}

// A lag that leaves out partitions ends with a plus.
std::string lag_text(const ReportedGroup& group) {
  if (group.lag < 0) return "unknown";
  const bool is_partial = group.partitions_offline > 0 || group.has_hidden_topics;
  return fmt::format("{}{}", group.lag, is_partial ? "+" : "");
}

Result<void> list_groups(AdminClient& client, const GroupRequest&, Report& report) {
  Json rows = Json::array();
  for (wire::VarveGroupsRequest request;;) {
    const auto page = client.ask(request);
    if (!page) return page.error();
    VARVE_CLI_TRY(check_outcome(*page, "cannot list the groups"));
    for (const ReportedGroup& group : page->groups) {
      rows.push_back(group_json(group));
      if (!report.json()) rows.back()["lag"] = lag_text(group);
      if (group.partitions_offline > 0) request.awaits_leaders = false;  // one wait is enough
    }
    if (!page->next) break;
    request.from = *page->next;
  }
  report.list(rows, {"group", "state", "members", "lag"});
  return {};
}

Json group_details_json(const ReportedGroup& group) {
  const auto or_null = [](const wire::NullableString& name) {
    return name ? json_of(*name) : Json();
  };
  Json json = group_json(group);
  json["members"] = Json::array();
  for (const auto& one : group.members)
    json["members"].push_back({{"member", json_of(one.id)},
                               {"client_id", json_of(one.client_id)},
                               {"instance_id", or_null(one.instance_id)},
                               {"host", json_of(one.host)},
                               {"partitions", known_json(one.partitions)}});
  json["partitions"] = Json::array();
  for (const auto& one : group.partitions)
    json["partitions"].push_back({{"topic", json_of(one.topic)},
                                  {"partition", one.index},
                                  {"committed_offset", known_json(one.committed_offset)},
                                  {"end_offset", known_json(one.end_offset)},
                                  {"lag", known_json(one.lag)},
                                  {"member", or_null(one.member)}});
  return json;
}

Result<void> describe_group(AdminClient& client, const GroupRequest& request, Report& report) {
  const auto response = client.ask(wire::VarveGroupsRequest{request.name});
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, fmt::format("cannot describe group '{}'", request.name)));
  if (response->groups.size() != 1) return invalid_response();
  const ReportedGroup& group = response->groups.front();
  const Json json = group_details_json(group);
  report.item(json, "group  " + request.name);
  if (!report.json()) {
    if (group.is_share) report.line("type   share");
    report.line("state  " + group.state);
    report.line("lag    " + lag_text(group) +
                (group.has_hidden_topics ? " (it reads topics that you may not describe)" : ""));
    report.line("");
    report.list(json.at("partitions"),
                {"topic", "partition", "committed_offset", "end_offset", "lag", "member"});
    if (!group.members.empty()) {
      report.line("");
      report.list(json.at("members"), {"member", "client_id", "host", "partitions"});
    }
  }
  report.flush();
  std::set<std::string> blocked;
  for (const auto& one : group.partitions)
    if (one.held_back > 0) blocked.insert(one.topic);
  warn_of_blocked_topics(client.connection(), blocked);
  return {};
}

wire::VarveResetPlanRequest reset_plan_request(const GroupRequest& request) {
  using Target = wire::VarveResetPlanRequest::Target;
  const auto to = [&](Target target, std::uint64_t value = 0) -> wire::VarveResetPlanRequest {
    return {request.name, request.topics, request.partition.value_or(-1), target,
            static_cast<wire::Int64>(std::min<std::uint64_t>(value, INT64_MAX))};
  };
  if (const auto* offset = std::get_if<Offset>(&request.to))
    return to(Target::offset, offset->value);
  if (const auto* last = std::get_if<Last>(&request.to))
    return to(Target::before_end, last->records);
  if (const auto* time = std::get_if<Timestamp>(&request.to)) {
    const std::int64_t since_1970 = std::max<std::int64_t>(time->time_since_epoch().count(), 0);
    return to(Target::time, static_cast<std::uint64_t>(since_1970));
  }
  return to(std::holds_alternative<Start>(request.to) ? Target::earliest : Target::latest);
}

Result<void> reset_group(AdminClient& client, const GroupRequest& request, Report& report) {
  const std::string what = fmt::format("cannot reset group '{}'", request.name);
  const wire::VarveResetPlanRequest asked = reset_plan_request(request);
  const auto plan = client.ask(asked);
  if (!plan) return plan.error();
  const std::string cause = plan->message.value_or("");
  if (plan->error == wire::Code::invalid_request)
    return broker_error(fmt::format("{}: {}; check the name, or give --topic", what, cause));
  if (plan->error == wire::Code::invalid_partitions)
    return broker_error(fmt::format("--partition {}: {}", asked.partition, cause));
  VARVE_CLI_TRY(check_outcome(*plan, what));
  if (plan->has_members && !request.dry_run)
    return kafka_error(what, static_cast<int>(wire::Code::non_empty_group),
                       "it has active members");
  Json rows = Json::array();
  for (const wire::ResetPartition& one : plan->partitions) {
    if (std::holds_alternative<Offset>(request.to) && one.offset != asked.value)
      return broker_error(fmt::format(
          "--to {}: partition {} of {} has offsets [{}, {}); give another offset or --partition",
          asked.value, one.index, one.topic, one.start_offset, one.end_offset));
    rows.push_back({{"topic", json_of(one.topic)},
                    {"partition", one.index},
                    {"old_offset", known_json(one.old_offset)},
                    {"new_offset", one.offset},
                    {"dry_run", request.dry_run}});
  }
  announce(request.dry_run, fmt::format("move group '{}' to {} in {}", request.name,
                                        in_words(request.to), counted(rows.size(), "partition")));
  if (!request.dry_run) {
    const auto stored = client.ask(wire::VarveResetRequest{request.name, plan->partitions});
    if (!stored) return stored.error();
    VARVE_CLI_TRY(check_outcome(*stored, what));
  }
  report.list(rows, {"topic", "partition", "old_offset", "new_offset"});
  if (request.dry_run && !report.json()) report.line("dry run: nothing was changed");
  return {};
}

}  // namespace

void add_group_commands(Command& varve) {
  Command& group = varve.add_command("group", "Manage the consumer and share groups of a broker");
  auto& request = group.state<GroupRequest>();

  on_admin_client(group.add_command("list", "List the groups with their state and lag"), request,
                  list_groups);

  Command& describe =
      group.add_command("describe", "Show the members of a group and its lag in each partition");
  describe.argument("GROUP", request.name, "Name of the group");
  on_admin_client(describe, request, describe_group);

  Command& reset =
      group.add_command("reset", "Set the committed offsets of a group that has no active members");
  reset.argument("GROUP", request.name, "Name of the group");
  reset
      .option("--to", "POSITION", request.to, read_place_to_delete,
              "An offset, start, end, -N for N offsets before the end, or a time")
      .required();
  reset
      .option("--topic", "TOPIC", append_to(request.topics),
              "Reset this topic; repeatable (default: all topics of the group)")
      .repeatable();
  add_partition_flag(reset, request.partition, "Reset only this partition");
  add_dry_run(reset, request.dry_run);
  on_admin_client(reset, request, reset_group);

  add_group_delete_command(group);
}

}  // namespace varve::cli
