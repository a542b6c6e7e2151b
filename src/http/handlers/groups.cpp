// Consumer groups and their offsets.
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "stream/client/group_lag.hpp"

namespace varve::inline v0::http {
namespace {

using Lags = std::vector<stream::PartitionLag>;

void hide_denied_topics(const Exchange& exchange, Lags& lags) {
  std::erase_if(lags, [&](const stream::PartitionLag& one) {
    return !exchange.caller.allows(Operation::describe, ResourceType::topic, one.partition.topic);
  });
}

Json group_summary(const stream::GroupDescription& group, const Lags& lags) {
  std::int64_t lag = 0;
  for (const stream::PartitionLag& one : lags) lag += one.lag;
  return {{"name", group.group},
          {"state", std::string(stream::to_text(group.state))},
          {"member_count", group.members.size()},
          {"lag", lag}};
}

Json group_members(const stream::GroupDescription& group) {
  Json members = Json::array();
  for (const stream::MemberDescription& member : group.members) {
    Json assignment = Json::array();
    const auto assigned = stream::decode_assignment(member.assignment);
    if (assigned && group.protocol_type == "consumer")
      for (const stream::TopicPartition& one : *assigned)
        assignment.push_back({{"topic", one.topic}, {"partition", one.partition}});
    members.push_back({{"id", member.member_id},
                       {"client_id", member.client_id},
                       {"host", member.client_host},
                       {"assignment", std::move(assignment)}});
  }
  return members;
}

Json group_offsets(const Lags& lags) {
  Json offsets = Json::array();
  for (const stream::PartitionLag& one : lags)
    offsets.push_back({{"topic", one.partition.topic},
                       {"partition", one.partition.partition},
                       {"offset", one.committed},
                       {"end_offset", one.high_watermark},
                       {"lag", one.lag}});
  return offsets;
}

// Checks all of them here, because the broker commits the valid ones of a request.
std::vector<stream::CommittedOffset> offsets_to_commit(const Exchange& exchange) {
  const InputJson body = parse_input(without_bom(exchange.request.body));
  const Fields request(body);
  request.allow_only({"offsets"});
  const InputJson* const list = request.find("offsets");
  if (list == nullptr || !list->is_array() || list->empty())
    throw invalid_field("offsets", "must be an array of objects with topic, partition and offset");
  const std::size_t metadata_max = exchange.service().options().groups.offset_metadata_bytes_max;
  std::vector<stream::CommittedOffset> offsets;
  for (const InputJson& item : *list) {
    const Fields fields(item, fmt::format("offsets[{}]", offsets.size()));
    fields.allow_only({"topic", "partition", "offset", "metadata"});
    const auto topic = exchange.find_topic(Operation::read, fields.required_text("topic"));
    stream::CommittedOffset& one = offsets.emplace_back();
    one.partition.topic = topic->name;
    one.partition.partition = existing_partition(
        *topic, fields.required_integer("partition", 0, INT32_MAX), fields.path_of("partition"));
    one.offset = fields.required_integer("offset", 0, INT64_MAX);
    one.metadata = fields.text("metadata").value_or("");
    if (one.metadata.size() > metadata_max)
      throw invalid_field(fields.path_of("metadata"),
                          fmt::format("exceeds {} bytes", metadata_max));
  }
  return offsets;
}

Failure unknown_group(const std::string& group) {
  return {404, "unknown_group", fmt::format("the group {} does not exist", in_quotes(group))};
}

void require_group_ok(stream::Errc code, const std::string& group) {
  if (code == stream::Errc::group_id_not_found) throw unknown_group(group);
  if (code == stream::Errc::unknown_member_id || code == stream::Errc::illegal_generation ||
      code == stream::Errc::rebalance_in_progress || code == stream::Errc::non_empty_group)
    throw Failure(409, "non_empty_group",
                  fmt::format("the group {} has members; stop them first", in_quotes(group)));
  require_ok({code});
}

// Runs `next` as a step, with the lags in the topics that the client may see.
void measure_group(Exchange& exchange, const std::string& name,
                   const std::function<void(const stream::GroupDescription&, const Lags&)>& next) {
  using Measured = stream::Listing<stream::PartitionLag>;
  const auto measured = [&exchange, name, next](Measured found) {
    hide_denied_topics(exchange, found.items);
    const auto described = [next, found](stream::GroupDescription group) {
      if (group.error == stream::Errc::none && group.state != stream::GroupState::dead)
        group.error = found.error;
      next(group, found.items);
    };
    exchange.send(stream::DescribeGroup{name}, described);
  };
  stream::group_lag(exchange.service(), name, exchange.then<Measured>(measured));
}

void summarize_groups(Exchange& exchange, const std::vector<stream::GroupDescription>& groups) {
  if (groups.empty()) return exchange.respond(200, {{"groups", Json::array()}});
  const auto list = std::make_shared<std::vector<Json>>(groups.size());
  const auto missing = std::make_shared<std::size_t>(groups.size());
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const auto add = [&exchange, list, missing, i](const stream::GroupDescription& group,
                                                   const Lags& lags) {
      require_ok({group.error});
      (*list)[i] = group_summary(group, lags);
      if (--*missing == 0) exchange.respond(200, {{"groups", std::move(*list)}});
    };
    measure_group(exchange, groups[i].group, add);
  }
}

}  // namespace

void list_groups(Exchange& exchange) {
  using Groups = stream::Listing<stream::GroupDescription>;
  const auto listed = [&exchange](Groups groups) {
    require_ok({groups.error});
    if (!exchange.caller.allows(Operation::describe, ResourceType::cluster, auth::cluster_name)) {
      std::erase_if(groups.items, [&](const stream::GroupDescription& group) {
        return !exchange.caller.allows(Operation::describe, ResourceType::group, group.group);
      });
    }
    summarize_groups(exchange, groups.items);
  };
  exchange.send(stream::ListGroups{}, listed);
}

void get_group(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::describe, ResourceType::group, name);
  measure_group(exchange, name,
                [&exchange](const stream::GroupDescription& group, const Lags& lags) {
                  require_group_ok(group.error, group.group);
                  if (group.state == stream::GroupState::dead) throw unknown_group(group.group);
                  Json detail = group_summary(group, lags);
                  detail["members"] = group_members(group);
                  detail["offsets"] = group_offsets(lags);
                  exchange.respond(200, detail);
                });
}

void delete_group(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::remove, ResourceType::group, name);
  const auto deleted = [&exchange, name](stream::Errc code) {
    require_group_ok(code, name);
    exchange.respond(Response{204});
  };
  exchange.send(stream::DeleteGroup{name}, deleted);
}

void get_offsets(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::describe, ResourceType::group, name);
  const auto fetched = [&exchange, name](const stream::FetchOffsetsResult& result) {
    require_group_ok(result.error, name);
    Json offsets = Json::array();
    for (const stream::CommittedOffset& one : result.offsets)
      if (exchange.caller.allows(Operation::describe, ResourceType::topic, one.partition.topic))
        offsets.push_back({{"topic", one.partition.topic},
                           {"partition", one.partition.partition},
                           {"offset", one.offset},
                           {"metadata", one.metadata}});
    exchange.respond(200, {{"offsets", std::move(offsets)}});
  };
  exchange.send(stream::FetchOffsets{name}, fetched);
}

void commit_offsets(Exchange& exchange) {
  const std::string name = exchange.variable("group");
  exchange.authorize(Operation::read, ResourceType::group, name);
  stream::CommitOffsets request;
  request.member.group = name;
  request.offsets = offsets_to_commit(exchange);
  const auto committed = [&exchange, name](const stream::ItemErrors& result) {
    require_group_ok(result.error, name);
    for (const stream::Errc code : result.items) require_group_ok(code, name);
    exchange.respond(Response{204});
  };
  exchange.send(std::move(request), committed);
}

}  // namespace varve::inline v0::http
