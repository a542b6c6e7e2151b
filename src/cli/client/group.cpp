// varve group list, describe, reset and delete.
#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/deletion.hpp"
#include "client.hpp"
#include "commands.hpp"
#include "held_back.hpp"
#include "positions.hpp"
#include "report.hpp"
#include "share_group.hpp"

namespace varve::cli {
namespace {

struct GroupRequest {
  std::string name{};
  std::vector<std::string> names{};  // delete
  std::vector<std::string> topics{};
  std::optional<std::int32_t> partition{};
  Place to{};
  bool dry_run = false;
};

struct GroupMembers {
  rd_kafka_consumer_group_state_t state{};
  Json members = Json::array();
  std::map<TopicPartition, std::string> owners{};
  Json share = nullptr;  // see describe_share_group()
};

Result<void> check_kafka(const rd_kafka_error_t* error, std::string_view what) {
  if (error == nullptr || rd_kafka_error_code(error) == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
  return kafka_error(what, rd_kafka_error_code(error), rd_kafka_error_string(error));
}

Result<PartitionOffsets> group_outcome(std::span<const rd_kafka_group_result_t*> results,
                                       std::string_view what) {
  if (results.size() != 1) return kafka_error(what, RD_KAFKA_RESP_ERR__BAD_MSG);
  VARVE_CLI_TRY(check_kafka(rd_kafka_group_result_error(results[0]), what));
  return from_kafka(rd_kafka_group_result_partitions(results[0]), what);
}

KafkaQueue ask_offsets(const Client& client, const std::string& group) {
  const Owned<rd_kafka_ListConsumerGroupOffsets_t, rd_kafka_ListConsumerGroupOffsets_destroy> query(
      rd_kafka_ListConsumerGroupOffsets_new(group.c_str(), nullptr));
  return client.start([&](auto* options, auto* queue) {
    auto* one = query.get();
    rd_kafka_ListConsumerGroupOffsets(client.handle(), &one, 1, options, queue);
  });
}

KafkaQueue ask_members(const Client& client, const std::string& group) {
  return client.start([&](auto* options, auto* queue) {
    const char* name = group.c_str();
    rd_kafka_DescribeConsumerGroups(client.handle(), &name, 1, options, queue);
  });
}

// These two send their request unless it has been `asked`.
Result<PartitionOffsets> committed_offsets(const Client& client, const std::string& group,
                                           KafkaQueue asked = {}) {
  const std::string what = fmt::format("cannot read the offsets of group '{}'", group);
  if (!asked) asked = ask_offsets(client, group);
  const auto event = client.await(what, asked);
  if (!event.has_value()) return event.error();
  auto offsets =
      group_outcome(span_of(rd_kafka_ListConsumerGroupOffsets_result_groups, event->get()), what);
  if (offsets) std::erase_if(*offsets, [](const auto& entry) { return entry.second < 0; });
  return offsets;
}

Result<GroupMembers> members_of(const Client& client, const std::string& group,
                                KafkaQueue asked = {}) {
  const std::string what = fmt::format("cannot describe group '{}'", group);
  if (!asked) asked = ask_members(client, group);
  const auto event = client.await(what, asked);
  if (!event.has_value()) return event.error();
  const auto results = span_of(rd_kafka_DescribeConsumerGroups_result_groups, event->get());
  if (results.size() != 1) return kafka_error(what, RD_KAFKA_RESP_ERR__BAD_MSG);
  VARVE_CLI_TRY(check_kafka(rd_kafka_ConsumerGroupDescription_error(results[0]), what));
  GroupMembers described{rd_kafka_ConsumerGroupDescription_state(results[0])};
  const auto or_null = [](const char* text) { return text == nullptr ? Json() : json_of(text); };
  for (std::size_t i = 0; i < rd_kafka_ConsumerGroupDescription_member_count(results[0]); ++i) {
    const auto* member = rd_kafka_ConsumerGroupDescription_member(results[0], i);
    const char* const id = rd_kafka_MemberDescription_consumer_id(member);
    const auto assigned = from_kafka(
        rd_kafka_MemberAssignment_partitions(rd_kafka_MemberDescription_assignment(member)), what);
    if (!assigned) return assigned.error();
    for (const auto& entry : *assigned) described.owners[entry.first] = id == nullptr ? "" : id;
    described.members.push_back(
        {{"member", or_null(id)},
         {"client_id", or_null(rd_kafka_MemberDescription_client_id(member))},
         {"instance_id", or_null(rd_kafka_MemberDescription_group_instance_id(member))},
         {"host", or_null(rd_kafka_MemberDescription_host(member))},
         {"partitions", assigned->size()}});
  }
  return described;
}

// As members_of(), for a name that may be a share group's.
Result<GroupMembers> find_group(const Client& client, const std::string& name) {
  Result<GroupMembers> group = members_of(client, name);
  if (!group || group->state != RD_KAFKA_CONSUMER_GROUP_STATE_DEAD) return group;
  const Result<Json> share = describe_share_group(client, name);
  if (!share.has_value()) return share.error();
  if (share->is_null()) return group;
  return GroupMembers{.members = share->at("members"), .share = *share};
}

// Computes what the broker's group_lag() does, from requests that every Kafka broker serves. It
// knows which partitions can be asked for their end, so that a deleted topic or a partition without
// a leader does not hide the lag of the others.
class LagCalculator {
 public:
  static Result<LagCalculator> create(const Client& client) {
    const Result<KafkaMetadata> metadata = client.all_topics();
    if (!metadata.has_value()) return metadata.error();
    LagCalculator calculator;
    for (const auto& topic : span_of((*metadata)->topics, (*metadata)->topic_cnt))
      for (const auto& partition : span_of(topic.partitions, topic.partition_cnt))
        calculator.is_online_[topic.topic][partition.id] =
            partition.leader >= 0 && partition.err == RD_KAFKA_RESP_ERR_NO_ERROR;
    return calculator;
  }

  // One object for each partition of the topics in which the group has an offset or a member.
  // Asks only for the ranges that are not `known`, and adds them.
  Result<Json> partitions(const Client& client, const PartitionOffsets& committed,
                          const GroupMembers& group, PartitionRanges& known) const {
    std::set<std::string> topics;
    for (const auto& entry : committed) topics.insert(entry.first.topic);
    for (const auto& entry : group.owners) topics.insert(entry.first.topic);
    PartitionOffsets all = committed;
    PartitionOffsets asked;
    for (const std::string& topic : topics) {
      if (!is_online_.contains(topic)) continue;
      for (const auto& [partition, online] : is_online_.at(topic)) {
        const TopicPartition id{topic, partition};
        all.emplace(id, -1);
        if (online && !known.end.contains(id)) asked[id] = 0;
      }
    }
    Result<PartitionRanges> ranges = asked.empty() ? PartitionRanges() : ranges_of(client, asked);
    if (!ranges) return ranges.error();
    known.start.merge(ranges->start);
    known.end.merge(ranges->end);
    Json rows = Json::array();
    for (const auto& [id, offset] : all) {
      Json row = {{"topic", json_of(id.topic)},
                  {"partition", id.partition},
                  {"committed_offset", offset < 0 ? Json() : Json(offset)},
                  {"end_offset", nullptr},
                  {"lag", nullptr},
                  {"member", group.owners.contains(id) ? json_of(group.owners.at(id)) : Json()}};
      if (known.end.contains(id)) {
        const std::int64_t end = known.end.at(id);
        row["end_offset"] = end;
        row["lag"] = std::max<std::int64_t>(end - std::max(offset, known.start.at(id)), 0);
      }
      rows.push_back(std::move(row));
    }
    return rows;
  }

 private:
  std::map<std::string, std::map<std::int32_t, bool>> is_online_;
};

Result<Json> group_json(const Client& client, const LagCalculator& lag, const std::string& name) {
  const Result<GroupMembers> group = find_group(client, name);
  if (!group) return group.error();
  if (!group->share.is_null()) return group->share;
  const Result<PartitionOffsets> committed = committed_offsets(client, name);
  if (!committed) return committed.error();
  if (group->state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && committed->empty())
    return kafka_error(fmt::format("cannot describe group '{}'", name),
                       RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND);
  PartitionRanges ranges;
  const Result<Json> partitions = lag.partitions(client, *committed, *group, ranges);
  if (!partitions.has_value()) return partitions.error();
  Json described = {{"group", json_of(name)},
                    {"state", rd_kafka_consumer_group_state_name(group->state)}};
  set_total_lag(described, *partitions);
  described["members"] = group->members;
  described["partitions"] = *partitions;
  return described;
}

// A lag that leaves out offline partitions ends with a plus.
std::string lag_text(const Json& group) {
  return group.at("lag").dump() + (group.contains("partitions_offline") ? "+" : "");
}

// The requests for all these groups are in flight together.
void add_group_rows(const Client& client, const LagCalculator& lag,
                    std::span<const std::string> names, Json& rows) {
  std::vector<std::pair<KafkaQueue, KafkaQueue>> asked;
  asked.reserve(names.size());
  for (const std::string& name : names)
    asked.emplace_back(ask_members(client, name), ask_offsets(client, name));
  PartitionRanges ranges;
  const auto fill = [&](std::size_t i, Json& row) -> Result<void> {
    const auto group = members_of(client, names[i], std::move(asked[i].first));
    const auto committed = committed_offsets(client, names[i], std::move(asked[i].second));
    if (!group) return group.error();
    if (!committed) return committed.error();
    const auto partitions = lag.partitions(client, *committed, *group, ranges);
    if (!partitions.has_value()) return partitions.error();
    row["state"] = rd_kafka_consumer_group_state_name(group->state);
    row["members"] = group->members.size();
    set_total_lag(row, *partitions);
    return {};
  };
  for (std::size_t i = 0; i < names.size(); ++i) {
    Json& row = rows.emplace_back(Json{
        {"group", json_of(names[i])}, {"state", nullptr}, {"members", nullptr}, {"lag", nullptr}});
    if (const auto filled = fill(i, row); !filled) complain("warning: " + filled.error().context());
  }
}

Result<void> list_groups(const Client& client, const GroupRequest&, Report& report) {
  constexpr std::string_view what = "cannot list the groups";
  const auto event = client.request(what, [&](auto* options, auto* queue) {
    rd_kafka_ListConsumerGroups(client.handle(), options, queue);
  });
  if (!event.has_value()) return event.error();
  const Result<LagCalculator> lag = LagCalculator::create(client);
  if (!lag) return lag.error();
  std::vector<std::string> names;
  for (const auto* group : span_of(rd_kafka_ListConsumerGroups_result_valid, event->get()))
    names.emplace_back(rd_kafka_ConsumerGroupListing_group_id(group));
  std::sort(names.begin(), names.end());
  Json groups = Json::array();
  constexpr std::size_t step_groups = 100;
  for (std::size_t i = 0; i < names.size(); i += step_groups)
    add_group_rows(client, *lag,
                   std::span(names).subspan(i, std::min(step_groups, names.size() - i)), groups);
  Result<void> has_all = add_share_group_rows(client, groups);
  for (Json& row : groups)
    if (!report.json() && row.contains("partitions_offline")) row["lag"] = lag_text(row);
  report.list(groups, {"group", "state", "members", "lag"});
  for (const auto* error : span_of(rd_kafka_ListConsumerGroups_result_errors, event->get()))
    VARVE_CLI_TRY(check_kafka(error, what));
  return has_all;
}

void print_group_details(const Json& group, Report& report) {
  if (group.contains("type")) report.line("type   " + group.at("type").get<std::string>());
  report.line("state  " + group.at("state").get<std::string>());
  report.line("lag    " + lag_text(group));
  report.line("");
  report.list(group.at("partitions"),
              {"topic", "partition", "committed_offset", "end_offset", "lag", "member"});
  if (group.at("members").empty()) return;
  report.line("");
  report.list(group.at("members"), {"member", "client_id", "host", "partitions"});
}

PartitionOffsets lagging_ends(const Json& group) {
  PartitionOffsets ends;
  for (const Json& row : group.at("partitions"))
    if (!row.at("lag").is_null() && row.at("lag").get<std::int64_t>() > 0)
      ends[{row.at("topic").get<std::string>(), row.at("partition").get<std::int32_t>()}] =
          row.at("end_offset").get<std::int64_t>();
  return ends;
}

Result<void> describe_group(const Client& client, const GroupRequest& request, Report& report) {
  const Result<LagCalculator> lag = LagCalculator::create(client);
  if (!lag) return lag.error();
  const Result<Json> group = group_json(client, *lag, request.name);
  if (!group.has_value()) return group.error();
  report.item(*group, "group  " + request.name);
  if (!report.json()) print_group_details(*group, report);
  report.flush();
  warn_of_open_transactions(client.connection(), lagging_ends(*group));
  return {};
}

Result<void> commit_for_group(const Client& client, const std::string& group,
                              const PartitionOffsets& offsets, const std::string& what) {
  const KafkaPartitions list = to_kafka(offsets);
  const Owned<rd_kafka_AlterConsumerGroupOffsets_t, rd_kafka_AlterConsumerGroupOffsets_destroy>
      change(rd_kafka_AlterConsumerGroupOffsets_new(group.c_str(), list.get()));
  const auto event = client.request(what, [&](auto* options, auto* queue) {
    auto* one = change.get();
    rd_kafka_AlterConsumerGroupOffsets(client.handle(), &one, 1, options, queue);
  });
  if (!event.has_value()) return event.error();
  VARVE_CLI_TRY(
      group_outcome(span_of(rd_kafka_AlterConsumerGroupOffsets_result_groups, event->get()), what));
  return {};
}

Result<void> reset_group(const Client& client, const GroupRequest& request, Report& report) {
  const std::string what = fmt::format("cannot reset group '{}'", request.name);
  const Result<GroupMembers> group = find_group(client, request.name);
  if (!group) return group.error();
  if (!group->members.empty() && !request.dry_run)
    return kafka_error(what, RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP, "it has active members");
  const bool is_share = !group->share.is_null();
  const Result<PartitionOffsets> committed =
      is_share ? share_group_starts(group->share) : committed_offsets(client, request.name);
  if (!committed) return committed.error();
  // The reset creates a missing group, whose type cannot change afterwards.
  const bool is_missing = group->state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && committed->empty();
  const Result<bool> as_share =
      is_missing ? is_meant_as_share_group(client, request.name) : Result<bool>(is_share);
  if (!as_share.has_value()) return as_share.error();
  std::vector<std::string> topics = request.topics;
  for (const auto& entry : *committed)
    if (request.topics.empty() && (topics.empty() || topics.back() != entry.first.topic))
      topics.push_back(entry.first.topic);
  if (topics.empty())
    return broker_error(what + ": it has no committed offsets; check the name, or give --topic");
  const Result<PartitionOffsets> partitions = client.partitions(topics, request.partition);
  if (!partitions) return partitions.error();
  const Result<PartitionRanges> ranges = ranges_of(client, *partitions);
  if (!ranges) return ranges.error();
  const Result<PartitionOffsets> offsets =
      resolve_place_within(client, *ranges, request.to, "--to");
  if (!offsets) return offsets.error();
  announce(request.dry_run,
           fmt::format("move group '{}' to {} in {}", request.name, in_words(request.to),
                       counted(offsets->size(), "partition")));
  const auto store = *as_share ? reset_share_group : commit_for_group;
  if (!request.dry_run) VARVE_CLI_TRY(store(client, request.name, *offsets, what));
  Json rows = Json::array();
  for (const auto& [id, offset] : *offsets)
    rows.push_back({{"topic", json_of(id.topic)},
                    {"partition", id.partition},
                    {"old_offset", committed->contains(id) ? Json(committed->at(id)) : Json()},
                    {"new_offset", offset},
                    {"dry_run", request.dry_run}});
  report.list(rows, {"topic", "partition", "old_offset", "new_offset"});
  if (request.dry_run && !report.json()) report.line("dry run: nothing was changed");
  return {};
}

Result<void> preview_group_deletion(const Client& client, const std::string& name,
                                    const std::string& what, Report& report) {
  const Result<GroupMembers> group = find_group(client, name);
  if (!group) return group.error();
  if (!group->members.empty())
    return kafka_error(what, RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP, "it has active members");
  const Result<PartitionOffsets> committed = committed_offsets(client, name);
  if (!committed) return committed.error();
  if (group->state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && committed->empty())
    return kafka_error(what, RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND, "it does not exist");
  report.preview(
      {{"group", json_of(name)}, {"deleted", false}},
      fmt::format("delete group {} with {}", name, counted(committed->size(), "committed offset")));
  return {};
}

Result<void> delete_groups(const Client& client, const GroupRequest& request, Report& report) {
  for (const std::string& name : request.names) {
    const std::string what = fmt::format("cannot delete group '{}'", name);
    announce(request.dry_run, fmt::format("delete group '{}' at {} with its committed offsets",
                                          name, client.connection().broker_list()));
    if (request.dry_run) {
      VARVE_CLI_TRY(preview_group_deletion(client, name, what, report));
      continue;
    }
    const Owned<rd_kafka_DeleteGroup_t, rd_kafka_DeleteGroup_destroy> group(
        rd_kafka_DeleteGroup_new(name.c_str()));
    const auto event = client.request(what, [&](auto* options, auto* queue) {
      auto* one = group.get();
      rd_kafka_DeleteGroups(client.handle(), &one, 1, options, queue);
    });
    if (!event.has_value()) return event.error();
    VARVE_CLI_TRY(group_outcome(span_of(rd_kafka_DeleteGroups_result_groups, event->get()), what));
    report.item({{"group", json_of(name)}, {"deleted", true}}, "deleted group " + name);
  }
  return {};
}

}  // namespace

void add_group_commands(Command& varve) {
  Command& group = varve.add_command("group", "Manage the consumer and share groups of a broker");
  auto& request = group.state<GroupRequest>();

  on_client(group.add_command("list", "List the groups with their state and lag"), request,
            list_groups);

  Command& describe =
      group.add_command("describe", "Show the members of a group and its lag in each partition");
  describe.argument("GROUP", request.name, "Name of the group");
  on_client(describe, request, describe_group);

  Command& reset =
      group.add_command("reset", "Set the committed offsets of a group that has no active members");
  reset.argument("GROUP", request.name, "Name of the group");
  reset
      .option("--to", "POSITION", request.to, read_place_to_delete,
              "An offset, start, end, -N for N offsets before the end, or a time")
      .required();
  reset
      .option("--topic", "TOPIC", append_to(request.topics),
              "Reset this topic; repeatable (default: all topics with committed offsets)")
      .repeatable();
  add_partition_flag(reset, request.partition, "Reset only this partition");
  add_dry_run(reset, request.dry_run);
  on_client(reset, request, reset_group);

  Command& remove = group.add_command("delete", "Delete groups and their committed offsets");
  remove.argument("GROUP", append_to(request.names), "Names of the groups").repeatable();
  add_dry_run(remove, request.dry_run);
  on_client(remove, request, delete_groups);
}

}  // namespace varve::cli
