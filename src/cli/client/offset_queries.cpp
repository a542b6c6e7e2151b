#include "offset_queries.hpp"

#include <functional>

#include "damage.hpp"
#include "kafka/wire/records.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

using OffsetQuery = wire::ListOffsetsRequest::Partition;
// Gets no answer at first, and then the answer to the last query. Returns nullopt to end.
using NextQuery =
    std::function<std::optional<OffsetQuery>(const TopicPartition&, const wire::ListedOffset*)>;

void add_offset_query(wire::ListOffsetsRequest& request, const std::string& topic,
                      const std::optional<OffsetQuery>& query) {
  if (!query) return;
  if (request.topics.empty() || request.topics.back().name != topic)
    request.topics.push_back({topic});
  request.topics.back().partitions.push_back(*query);
}

void query_leader(const Connection& connection, wire::ListOffsetsRequest request,
                  const NextQuery& next) {
  constexpr int first_tagged_version = 6;
  const auto leader = WireClient::connect(connection);
  while (leader && !request.topics.empty()) {
    const auto response = (*leader)->call(request, first_tagged_version);
    if (!response) return;
    request.topics.clear();
    for (const auto& topic : response->topics)
      for (const wire::ListedOffset& answer : topic.partitions)
        if (answer.error == wire::Code::none)
          add_offset_query(request, topic.name, next({topic.name, answer.index}, &answer));
  }
}

void query_leaders(const Client& client, const PartitionOffsets& partitions, const NextQuery& next,
                   bool committed = false) {
  Connection connection = client.connection();
  const auto metadata = metadata_of(connection, partitions);
  if (!metadata) return;
  for (const auto& broker : metadata->brokers) {
    wire::ListOffsetsRequest request{.isolation = static_cast<wire::Int8>(committed)};
    for (const auto& topic : metadata->topics) {
      for (const auto& partition : topic.partitions) {
        const TopicPartition id{topic.name.value_or(""), partition.index};
        if (partition.leader == broker.id && partitions.contains(id))
          add_offset_query(request, id.topic, next(id, nullptr));
      }
    }
    connection.brokers = {{broker.host, std::to_string(broker.port)}};
    if (!request.topics.empty()) query_leader(connection, std::move(request), next);
  }
}

}  // namespace

std::map<std::string, std::int32_t> partition_counts_of(const Client& client,
                                                        const std::vector<std::string>& topics) {
  PartitionOffsets asked;
  for (const std::string& name : topics) asked[{name, 0}] = 0;
  std::map<std::string, std::int32_t> counts;
  const auto metadata = metadata_of(client.connection(), asked);
  if (!metadata) return counts;
  for (const auto& topic : metadata->topics)
    if (topic.error == wire::Code::none && topic.name)
      counts[*topic.name] = static_cast<std::int32_t>(topic.partitions.size());
  return counts;
}

PartitionOffsets offsets_from_leaders(const Client& client, const PartitionOffsets& partitions,
                                      std::int64_t time, bool committed) {
  PartitionOffsets offsets;
  const auto ask = [&](const TopicPartition& id,
                       const wire::ListedOffset* answer) -> std::optional<OffsetQuery> {
    if (answer == nullptr) return OffsetQuery{.index = id.partition, .timestamp = time};
    if (partitions.contains(id)) offsets[id] = answer->offset;
    return std::nullopt;
  };
  query_leaders(client, partitions, ask, committed);
  return offsets;
}

TimeRangePlan::TimeRangePlan(const Client& client, const PartitionOffsets& begin, Timestamp from,
                             Timestamp until)
    : from_(from), until_(until) {
  PartitionOffsets asked = begin;
  const auto ask = [&](const TopicPartition& id,
                       const wire::ListedOffset* answer) -> std::optional<OffsetQuery> {
    std::int64_t& offset = asked[id];
    if (answer != nullptr) {
      if (!answer->part) return std::nullopt;
      if (answer->offset > offset) skipped_[id][answer->offset] = offset;
      if (answer->part->is_last || answer->part->end <= offset) return std::nullopt;
      offset = answer->part->end;
    }
    return OffsetQuery{.index = id.partition,
                       .timestamp = from.time_since_epoch().count(),
                       .range = wire::TimeRangeQuery{until.time_since_epoch().count(), offset}};
  };
  query_leaders(client, begin, ask);
}

std::int64_t TimeRangePlan::next(const TopicPartition& id, std::int64_t offset) const {
  const auto found = skipped_.find(id);
  if (found == skipped_.end()) return offset;
  for (auto gap = found->second.upper_bound(offset);
       gap != found->second.end() && gap->second <= offset; ++gap)
    offset = gap->first;
  return offset;
}

}  // namespace varve::cli
