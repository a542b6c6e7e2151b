#include "share_group.hpp"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "kafka/wire/cluster.hpp"
#include "kafka/wire/groups.hpp"
#include "kafka/wire/queues.hpp"
#include "kafka/wire/shares.hpp"
#include "positions.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

Result<std::unique_ptr<WireClient>> connect_share_node(const Client& client,
                                                       const std::string& host, int port) {
  Connection connection = client.connection();
  connection.brokers = {{host, std::to_string(port)}};
  return WireClient::connect(connection);
}

Result<std::unique_ptr<WireClient>> connect_share_coordinator(const Client& client,
                                                              const std::string& group) {
  const auto any = WireClient::connect(client.connection());
  if (!any.has_value()) return any.error();
  const auto found = (*any)->call(wire::FindCoordinatorRequest{group}, 1);
  if (!found) return found.error();
  VARVE_CLI_TRY(
      check_outcome(*found, fmt::format("cannot find the coordinator of group '{}'", group)));
  return connect_share_node(client, found->host, found->port);
}

// Every broker answers this request, also one that has no share groups.
Result<std::set<std::string>> share_group_names(WireClient& node) {
  const auto listed = node.call(wire::ListGroupsRequest{}, 1);
  if (!listed) return listed.error();
  if (listed->error != wire::Code::none)
    return kafka_error("cannot list the share groups", static_cast<int>(listed->error));
  std::set<std::string> names;
  for (const auto& group : listed->groups)
    if (group.protocol_type == "share") names.insert(group.id);
  return names;
}

// The group in the response to a request about one.
template <class Request>
Result<typename Request::Response::Group> ask_share_group(WireClient& node,
                                                          const std::string& name) {
  Request request;
  request.groups.push_back({name});
  const auto response = node.call(std::move(request), 1);
  if (!response) return response.error();
  if (response->groups.size() != 1) return invalid_response();
  VARVE_CLI_TRY(
      check_outcome(response->groups[0], fmt::format("cannot describe group '{}'", name)));
  return response->groups[0];
}

// It has the keys of a consumer group. No member owns a partition, and ends are left null.
Result<Json> share_group_json(WireClient& node, const std::string& name) {
  const auto group = ask_share_group<wire::ShareGroupDescribeRequest>(node, name);
  if (!group) return group.error();
  const auto offsets = ask_share_group<wire::DescribeShareGroupOffsetsRequest>(node, name);
  if (!offsets) return offsets.error();
  Json members = Json::array();
  for (const auto& member : group->members) {
    std::size_t assigned = 0;
    for (const auto& topic : member.assignment.topics) assigned += topic.partitions.size();
    members.push_back({{"member", json_of(member.id)},
                       {"client_id", json_of(member.client_id)},
                       {"instance_id", nullptr},
                       {"host", json_of(member.client_host)},
                       {"partitions", assigned}});
  }
  const auto known = [](std::int64_t number) { return number < 0 ? Json() : Json(number); };
  Json partitions = Json::array();
  for (const auto& topic : offsets->topics) {
    for (const auto& one : topic.partitions) {
      partitions.push_back({{"topic", topic.name},
                            {"partition", one.index},
                            {"committed_offset", known(one.start_offset)},
                            {"end_offset", nullptr},
                            {"lag", known(one.lag)},
                            {"member", nullptr}});
    }
  }
  Json described = {{"group", json_of(name)}, {"type", "share"}, {"state", group->state}};
  set_total_lag(described, partitions);
  described["members"] = std::move(members);
  described["partitions"] = std::move(partitions);
  return described;
}

TopicPartition share_row_id(const Json& row) {
  return {row.at("topic").get<std::string>(), row.at("partition").get<std::int32_t>()};
}

Result<void> list_share_node(const Client& client, const rd_kafka_metadata_broker_t& broker,
                             std::map<std::string, Json>& rows) {
  const auto node = connect_share_node(client, broker.host, broker.port);
  if (!node.has_value()) return node.error();
  const auto names = share_group_names(**node);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    Json& row = rows[name] = {{"group", json_of(name)},
                              {"type", "share"},
                              {"state", nullptr},
                              {"members", nullptr},
                              {"lag", nullptr}};
    const Result<Json> group = share_group_json(**node, name);
    if (!group.has_value()) {
      complain("warning: " + group.error().context());
      continue;
    }
    row["state"] = group->at("state");
    row["members"] = group->at("members").size();
    set_total_lag(row, group->at("partitions"));
  }
  return {};
}

}  // namespace

void set_total_lag(Json& group, const Json& partitions) {
  std::int64_t lag = 0;
  std::int64_t offline = 0;
  for (const Json& row : partitions) {
    if (row.at("lag").is_null()) {
      ++offline;
    } else {
      lag += row.at("lag").get<std::int64_t>();
    }
  }
  group["lag"] = lag;
  if (offline > 0) group["partitions_offline"] = offline;
}

Result<Json> describe_share_group(const Client& client, const std::string& name) {
  const auto node = connect_share_coordinator(client, name);
  if (!node.has_value()) return node.error();
  const auto names = share_group_names(**node);
  if (!names) return names.error();
  if (!names->contains(name)) return Json();
  Result<Json> group = share_group_json(**node, name);
  if (!group.has_value()) return group;
  PartitionOffsets available;  // a partition without a leader has no lag
  for (const Json& row : group->at("partitions"))
    if (!row.at("lag").is_null()) available[share_row_id(row)] = 0;
  const Result<PartitionRanges> ranges = ranges_of(client, available);
  if (!ranges) return ranges.error();
  for (Json& row : group->at("partitions"))
    if (!row.at("lag").is_null()) row["end_offset"] = ranges->end.at(share_row_id(row));
  return group;
}

Result<bool> is_meant_as_share_group(const Client& client, const std::string& name) {
  const auto node = WireClient::connect(client.connection());
  if (!node.has_value()) return node.error();
  const auto response = (*node)->call(wire::VarveQueuesRequest{name}, 0);
  if (response) return response->has_settings;
  if (detail::cause_of(response.error()) == detail::Cause::connection_closed) return false;
  return response.error();
}

Result<void> add_share_group_rows(const Client& client, Json& rows) {
  const Result<KafkaMetadata> metadata = client.all_topics();
  if (!metadata.has_value()) return metadata.error();
  std::map<std::string, Json> found;
  Result<void> all;
  for (const auto& broker : span_of((*metadata)->brokers, (*metadata)->broker_cnt))
    if (auto listed = list_share_node(client, broker, found); !listed) all = std::move(listed);
  if (found.empty()) return all;
  for (auto& [name, row] : found) rows.push_back(std::move(row));
  std::sort(rows.begin(), rows.end(),
            [](const Json& a, const Json& b) { return a.at("group") < b.at("group"); });
  return all;
}

PartitionOffsets share_group_starts(const Json& group) {
  PartitionOffsets starts;
  for (const Json& row : group.at("partitions"))
    if (const Json& start = row.at("committed_offset"); !start.is_null())
      starts[share_row_id(row)] = start.get<std::int64_t>();
  return starts;
}

Result<void> reset_share_group(const Client& client, const std::string& name,
                               const PartitionOffsets& starts, const std::string& what) {
  wire::AlterShareGroupOffsetsRequest request{name};
  for (const auto& [id, offset] : starts) {
    if (request.topics.empty() || request.topics.back().name != id.topic)
      request.topics.push_back({id.topic});
    request.topics.back().partitions.push_back({id.partition, offset});
  }
  const auto node = connect_share_coordinator(client, name);
  if (!node.has_value()) return node.error();
  const auto response = (*node)->call(std::move(request), 0);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, what));
  for (const auto& topic : response->topics)
    for (const auto& one : topic.partitions)
      VARVE_CLI_TRY(check_outcome(one, fmt::format("{} in {}-{}", what, topic.name, one.index)));
  return {};
}

}  // namespace varve::cli
