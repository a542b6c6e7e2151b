// What Kafka's stock tools need, on a single node and in a cluster.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kafka/rig.hpp"

namespace varve::test {

inline constexpr const char* leader_rate = "leader.replication.throttled.rate";

// A missing value deletes the setting.
inline Code alter_node(KafkaClient& client, const std::string& node, const std::string& name,
                       const wire::NullableString& value) {
  wire::IncrementalAlterConfigsRequest request;
  request.resources = {{4, node, {{name, static_cast<wire::Int8>(!value), value}}}};
  return client.call(request).resources.at(0).error;
}

// "VALUE/SOURCE", or empty.
inline std::string node_setting(KafkaClient& client, const std::string& node,
                                const std::string& name) {
  const auto response = client.call(wire::DescribeConfigsRequest{{{4, node, std::vector{name}}}});
  const auto& configs = response.resources.at(0).configs;
  return configs.empty() ? "" : configs[0].value.value() + "/" + std::to_string(configs[0].source);
}

inline void check_node_settings(KafkaClient& client, const std::string& node) {
  CHECK(node_setting(client, node, "node.id") == node + "/4");
  CHECK(node_setting(client, node, "inter.broker.protocol.version") == "4.0-IV3/4");
  CHECK(alter_node(client, node, leader_rate, std::nullopt) == Code::none);
  CHECK(node_setting(client, "", leader_rate).empty());
  CHECK(alter_node(client, "", leader_rate, "7") == Code::none);
  CHECK(alter_node(client, node, leader_rate, "9") == Code::none);
  for (const char* bad : {"", "-1", "1x", "99999999999999999999"})
    CHECK(alter_node(client, node, leader_rate, bad) == Code::invalid_config);
  CHECK(alter_node(client, node, "num.partitions", "2") == Code::invalid_config);
  CHECK(alter_node(client, "99", leader_rate, "1") == Code::invalid_request);

  wire::AlterConfigsRequest replace;
  replace.resources = {{4, node, {}}};
  for (const bool validate_only : {true, false}) {
    replace.validate_only = validate_only;
    CHECK(errors_of(client.call(replace)).empty());
    CHECK(node_setting(client, node, leader_rate) == (validate_only ? "9/2" : "7/3"));
  }
  CHECK(node_setting(client, "", leader_rate) == "7/3");
  CHECK(alter_node(client, "", leader_rate, std::nullopt) == Code::none);
  CHECK(node_setting(client, node, leader_rate) == "9223372036854775807/5");
}

inline void check_feature_levels(KafkaClient& client) {
  const auto versions = client.call(wire::ApiVersionsRequest{"test", "1"});
  using Levels = std::map<std::string, int>;
  Levels levels;
  for (const auto& feature : versions.finalized.value()) levels[feature.name] = feature.level_max;
  CHECK(levels == Levels{{"group.version", 1}, {"share.version", 1}, {"transaction.version", 2}});
  const auto update = [&](const char* name, wire::Int16 level) {
    return client.call(wire::UpdateFeaturesRequest{.updates = {{name, level}}}).error;
  };
  CHECK(update("group.version", 1) == Code::none);
  CHECK(update("group.version", 0) == wire::code::invalid_update_version);
  CHECK(update("unknown", 1) == wire::code::invalid_update_version);
}

inline void check_log_directory(KafkaClient& client) {
  const auto directory = client.call(wire::DescribeLogDirsRequest{}).directories.at(0);
  CHECK(directory.usable_bytes > 0);
  CHECK(directory.total_bytes >= directory.usable_bytes);
  const wire::AlterReplicaLogDirsRequest move{
      {{directory.path, {{"x", {0, -1}}}}, {"/elsewhere", {{"x", {0}}}}}};
  CHECK(errors_of(client.call(move)) == std::vector{3, 57});
}

// The only topic is "x", and has a replica on each node.
inline void check_tool_requests(const kafka::Server& server, std::int32_t node, std::size_t nodes) {
  KafkaClient client(server);
  check_node_settings(client, std::to_string(node));
  check_feature_levels(client);
  check_log_directory(client);

  CHECK(comes_true([&] {
    const auto response = client.call(wire::DescribeQuorumRequest{{{"__cluster_metadata", {{0}}}}});
    const auto& quorum = response.topics.at(0).partitions.at(0);
    return quorum.leader > 0 && quorum.voters.size() == nodes &&
           std::ranges::all_of(quorum.voters, [&](const auto& one) {
             return one.end_offset == quorum.high_watermark && one.caught_up_ms > 0;
           });
  }));
  CHECK(errors_of(client.call(wire::DescribeQuorumRequest{{{"x", {{0}}}}})) == std::vector{3});

  using List = wire::ListConfigResourcesRequest;
  CHECK(comes_true([&] { return client.call(List{}).resources.size() == 1 + nodes; }));
  CHECK(client.call(List{{2}}).resources.at(0).name == "x");
  CHECK(client.call(List{}, 0).resources.empty());
  CHECK(client.call(List{{2, 3}}).error == wire::code::unsupported_version);

  CHECK(client.call(wire::UnregisterBrokerRequest{99}).error == Code::broker_id_not_registered);
  CHECK(client.call(wire::UnregisterBrokerRequest{node}).error == Code::invalid_request);
  const wire::AlterPartitionReassignmentsRequest resize{.topics = {{"x", {{0, std::vector{1, 2}}}}},
                                                        .allow_factor_change = false};
  CHECK(errors_of(client.call(resize)) == std::vector{38});
}

}  // namespace varve::test
