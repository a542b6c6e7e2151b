#include "held_back.hpp"

#include <limits>

#include <fmt/format.h>

#include "cli/deletion.hpp"
#include "damage.hpp"
#include "diagnosis.hpp"
#include "kafka/wire/records.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

PartitionOffsets listed_ends(WireClient& leader, const wire::ListOffsetsRequest& request) {
  PartitionOffsets ends;
  const auto response = leader.call(request, 2);
  if (!response) return ends;
  for (const auto& topic : response->topics)
    for (const auto& one : topic.partitions)
      if (one.error == wire::Code::none) ends[{topic.name, one.index}] = one.offset;
  return ends;
}

// The number of hidden offsets in each blocked partition.
PartitionOffsets find_held_back(Connection connection, const PartitionOffsets& positions) {
  PartitionOffsets held;
  const auto metadata = metadata_of(connection, positions);
  if (!metadata) return held;
  for (const auto& broker : metadata->brokers) {
    wire::ListOffsetsRequest request;
    for (const auto& topic : metadata->topics) {
      wire::Topic<wire::ListOffsetsRequest::Partition> led{topic.name.value_or("")};
      for (const auto& one : topic.partitions)
        if (one.leader == broker.id && positions.contains({led.name, one.index}))
          led.partitions.push_back({.index = one.index, .timestamp = RD_KAFKA_OFFSET_END});
      if (!led.partitions.empty()) request.topics.push_back(std::move(led));
    }
    if (request.topics.empty()) continue;
    connection.brokers = {{broker.host, std::to_string(broker.port)}};
    const auto leader = WireClient::connect(connection);
    if (!leader) continue;
    // In this order, records that arrive between the two requests do not look hidden.
    PartitionOffsets ends = listed_ends(**leader, request);
    request.isolation = 1;
    for (const auto& [id, stable] : listed_ends(**leader, request))
      if (stable < ends[id] && positions.contains(id) && stable <= positions.at(id))
        held[id] = ends[id] - stable;
  }
  return held;
}

}  // namespace

PartitionOffsets held_back_in(const Client& client, const std::vector<std::string>& topics) {
  Result<PartitionOffsets> positions = client.partitions(topics);
  if (!positions || positions->empty()) return {};
  for (auto& entry : *positions) entry.second = std::numeric_limits<std::int64_t>::max();
  return find_held_back(for_probes(client.connection()), *positions);
}

void warn_of_open_transactions(const Connection& connection, const PartitionOffsets& positions,
                               std::string_view flag) {
  if (positions.empty()) return;
  const PartitionOffsets held = find_held_back(for_probes(connection), positions);
  if (held.empty()) return;
  const auto& [id, count] = *held.begin();
  complain(fmt::format(
      "warning: an open transaction holds back {} in partition {} of topic '{}'{}; see 'varve "
      "transaction list'{}{}",
      counted(static_cast<std::uint64_t>(count), "offset"), id.partition, id.topic,
      held.size() > 1 ? ", and more in " + counted(held.size() - 1, "other partition") : "",
      flag.empty() ? "" : ", or add ", flag));
}

}  // namespace varve::cli
