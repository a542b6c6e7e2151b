// The nodes of a cluster, and requests that move replicas.
#include <algorithm>
#include <tuple>

#include <nlohmann/json.hpp>

#include "auth/finding_access.hpp"
#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "stream/admin/cluster_health.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::size_t replica_list_max = 1000;
constexpr std::size_t affected_topics_max = 100;

Json node_or_null(std::int32_t node) { return node < 0 ? Json(nullptr) : Json(node); }

Json node_json(const stream::NodeInfo& node, const stream::NodeLoad& load) {
  Json endpoints = Json::object();
  for (const auto& [listener, address] : node.endpoints) endpoints[listener] = address;
  const auto size_or_null = [](std::int64_t size) { return size < 0 ? Json(nullptr) : Json(size); };
  const bool is_known = node.release.level != 0;
  return {{"id", node.id},
          {"address", node.address},
          {"rack", node.rack},
          {"endpoints", std::move(endpoints)},
          {"state", std::string(stream::to_text(node.state))},
          {"alive", node.alive},
          {"health", std::string(stream::to_text(node.condition.health))},
          {"health_reason", node.condition.reason},
          {"version", is_known ? Json(node.release.version) : Json(nullptr)},
          {"protocol_level", is_known ? Json(node.release.level) : Json(nullptr)},
          {"disk_bytes", size_or_null(node.condition.space.total_bytes)},
          {"disk_available_bytes", size_or_null(node.condition.space.usable_bytes)},
          {"replicas", load.replicas},
          {"leaders", load.leaders},
          {"replicas_out_of_sync", load.out_of_sync},
          {"replicas_adding", load.adding},
          {"replicas_removing", load.removing}};
}

// Each partition counts once, under its worst fault.
struct AffectedTopic {
  stream::TopicPtr topic{};
  std::size_t leaderless = 0;
  std::size_t below_quorum = 0;
  std::size_t degraded = 0;
};

// Those that the caller may see, the worst first. Asks no other node, so it needs no majority.
std::vector<AffectedTopic> affected_topics(const Exchange& exchange,
                                           const stream::ClusterHealth& health) {
  std::vector<AffectedTopic> all;
  for (const stream::UnsettledPartition& one : health.unsettled) {
    if (!stream::is_impaired(one.placement)) continue;
    if (all.empty() || all.back().topic->name != one.id.topic) {
      const stream::TopicPtr topic = exchange.catalog().topic(one.id.topic);
      if (!topic || !exchange.caller.allows(Operation::describe, ResourceType::topic, topic->name))
        continue;
      all.push_back({topic});
    }
    AffectedTopic& affected = all.back();
    if (one.placement.leader < 0) {
      ++affected.leaderless;
    } else if (one.placement.lacks_quorum) {
      ++affected.below_quorum;
    } else {
      ++affected.degraded;
    }
  }
  std::ranges::stable_sort(all, std::greater(), [](const AffectedTopic& one) {
    return std::tuple(one.leaderless, one.below_quorum, one.degraded);
  });
  return all;
}

Json affected_json(const std::vector<AffectedTopic>& topics) {
  Json list = Json::array();
  for (const AffectedTopic& one : topics) {
    if (list.size() == affected_topics_max) break;
    list.push_back({{"name", one.topic->name},
                    {"partition_count", one.topic->partitions.size()},
                    {"partitions_leaderless", one.leaderless},
                    {"partitions_below_quorum", one.below_quorum},
                    {"partitions_degraded", one.degraded}});
  }
  return list;
}

void authorize_change(const Exchange& exchange) {
  exchange.authorize(Operation::alter, ResourceType::cluster, auth::cluster_name);
  if (!exchange.catalog().cluster())
    throw Failure(409, "not_a_cluster", stream::not_a_cluster().message);
}

std::int32_t node_in_path(const Exchange& exchange) {
  const auto id = to_integer(exchange.variable("node"));
  if (!id || *id < 0 || *id > INT32_MAX) throw invalid_field("node", "must be the id of a node");
  return static_cast<std::int32_t>(*id);
}

std::vector<std::int32_t> replica_list(const Fields& fields) {
  const InputJson* const list = fields.find("replicas");
  const auto invalid = [] { return invalid_field("replicas", "must be an array of node ids"); };
  if (list == nullptr || !list->is_array() || list->size() > replica_list_max) throw invalid();
  std::vector<std::int32_t> nodes;
  for (const InputJson& item : *list) {
    if (!item.is_number_unsigned() || item.get<std::uint64_t>() > INT32_MAX) throw invalid();
    nodes.push_back(item.get<std::int32_t>());
  }
  return nodes;
}

stream::Done<stream::Status> respond_when_stored(Exchange& exchange, unsigned status) {
  return exchange.then<stream::Status>([&exchange, status](const stream::Status& stored) {
    // The request is well-formed, so the controller has refused it for the cluster's state.
    if (stored.code == stream::Errc::invalid_request ||
        stored.code == stream::Errc::invalid_replication_factor)
      throw Failure(409, std::string(stream::to_text(stored.code)), stored.message);
    require_ok(stored);
    if (status == 204) return exchange.respond(Response{status});
    exchange.respond(status, {{"status", "accepted"}});
  });
}

}  // namespace

void get_cluster(Exchange& exchange) {
  exchange.authorize(Operation::describe, ResourceType::cluster, auth::cluster_name);
  const stream::ClusterView view = stream::describe_nodes(exchange.service());
  stream::ClusterHealth health = stream::summarize_cluster(exchange.service());
  const std::vector<AffectedTopic> affected = affected_topics(exchange, health);
  Json nodes = Json::array();
  for (const stream::NodeInfo& node : view.nodes)
    nodes.push_back(node_json(node, health.nodes[node.id]));
  exchange.respond(200, {{"cluster_id", exchange.catalog().cluster_id()},
                         {"clustered", exchange.catalog().cluster() != nullptr},
                         {"ready", view.ready},
                         {"node", node_or_null(view.self)},
                         {"controller", node_or_null(view.controller)},
                         {"coordinator", node_or_null(view.coordinator)},
                         {"protocol_level", view.protocol_level},
                         {"partition_count", health.partitions},
                         {"partitions_under_replicated", health.under_replicated},
                         {"partitions_leaderless", health.leaderless},
                         {"partitions_moving", health.moving},
                         {"affected_topic_count", affected.size()},
                         {"affected_topics", affected_json(affected)},
                         {"nodes", std::move(nodes)}});
}

void list_unsettled_partitions(Exchange& exchange) {
  exchange.authorize(Operation::describe, ResourceType::cluster, auth::cluster_name);
  const auto max = static_cast<std::size_t>(exchange.number("max", 1, 100'000).value_or(100));
  stream::ClusterHealth health = stream::summarize_cluster(exchange.service());
  std::erase_if(health.unsettled, [&exchange](const stream::UnsettledPartition& one) {
    return !auth::may_name_topic(exchange.caller, one.id.topic);
  });
  Json list = Json::array();
  for (const stream::UnsettledPartition& one : health.unsettled) {
    if (list.size() == max) break;
    const stream::Reassignment move = one.move.value_or(stream::Reassignment());
    list.push_back({{"topic", one.id.topic},
                    {"partition", one.id.partition},
                    {"leader", node_or_null(one.placement.leader)},
                    {"replicas", one.placement.replicas},
                    {"in_sync", one.placement.in_sync},
                    {"under_replicated", one.placement.under_replicated},
                    {"adding", move.adding},
                    {"removing", move.removing}});
  }
  exchange.respond(200, {{"partitions", std::move(list)}, {"total", health.unsettled.size()}});
}

void decommission_node(Exchange& exchange) {
  authorize_change(exchange);
  exchange.audit().decommission_node(node_in_path(exchange), respond_when_stored(exchange, 202));
}

void remove_node(Exchange& exchange) {
  authorize_change(exchange);
  exchange.audit().remove_node(node_in_path(exchange), respond_when_stored(exchange, 204));
}

void reassign_partition(Exchange& exchange) {
  authorize_change(exchange);
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"topic", "partition", "replicas"});
  const std::string name = fields.required_text("topic");
  const stream::TopicPtr topic = exchange.existing_topic(name);
  const std::int32_t partition =
      existing_partition(*topic, fields.required_integer("partition", 0, INT32_MAX));
  exchange.audit().reassign({{name, partition}, replica_list(fields)},
                            respond_when_stored(exchange, 202));
}

void rebalance_cluster(Exchange& exchange) {
  authorize_change(exchange);
  exchange.audit().rebalance(respond_when_stored(exchange, 202));
}

}  // namespace varve::inline v0::http
