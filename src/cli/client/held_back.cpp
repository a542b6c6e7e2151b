#include "held_back.hpp"

#include <algorithm>
#include <chrono>
#include <limits>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "cli/words.hpp"
#include "damage.hpp"
#include "diagnosis.hpp"
#include "findings.hpp"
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

// Includes the findings that the check could not run.
Result<Findings> transaction_findings_of(Connection connection,
                                         const std::set<std::string>& topics) {
  // The broker waits up to 7 s for its leaders.
  connection.timeout = std::min(connection.timeout, std::chrono::milliseconds(10'000));
  const auto client = WireClient::connect(connection);
  if (!client.has_value()) return client.error();
  const std::vector<std::string> names(topics.begin(), topics.end());
  auto response = (*client)->call(wire::VarveHealthRequest{.of_data = true, .topics = names}, 0);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, "cannot get its findings"));
  std::erase_if(response->findings, [](const Finding& one) {
    return one.check != "open-transaction" && one.check != "incomplete" &&
           one.check != "unavailable";
  });
  return std::move(response->findings);
}

std::set<std::string> show_findings_about(const Connection& connection,
                                          const PartitionOffsets& held, std::string_view flag) {
  // The broker's check sends requests to all leaders, so it is not asked without a reason.
  std::set<std::string> topics;
  for (const auto& [id, count] : held) topics.insert(id.topic);
  if (topics.empty()) return {};
  const std::string bypass = flag.empty() ? "" : fmt::format(", or add {}", flag);
  const Result<Findings> findings = transaction_findings_of(connection, topics);
  if (!findings) {
    complain(
        fmt::format("warning: records of topic '{}' cannot be read yet, and the broker does "
                    "not tell why: {}; see 'varve transaction list'{}",
                    *topics.begin(), detail::without_advice(findings.error()).context(), bypass));
    return topics;
  }
  std::set<std::string> warned;
  std::set<std::string> shown;
  for (const Finding& one : *findings) {
    if (shown.insert(one.problem).second)
      complain(fmt::format("warning: {}; {}{}", one.problem, one.remedy, bypass));
    if (one.topic)
      warned.insert(*one.topic);
    else
      warned = topics;
  }
  return warned;
}

}  // namespace

PartitionOffsets held_back_in(const Client& client, const std::vector<std::string>& topics) {
  Result<PartitionOffsets> positions = client.partitions(topics);
  if (!positions || positions->empty()) return {};
  for (auto& entry : *positions) entry.second = std::numeric_limits<std::int64_t>::max();
  return find_held_back(for_probes(client.connection()), *positions);
}

std::set<std::string> warn_of_open_transactions(const Connection& connection,
                                                const PartitionOffsets& positions,
                                                std::string_view flag) {
  if (positions.empty()) return {};
  return show_findings_about(connection, find_held_back(for_probes(connection), positions), flag);
}

void tell_of_early_stop(const Connection& connection, const PartitionOffsets& ends,
                        std::string_view flag) {
  if (ends.empty()) return;
  const PartitionOffsets held = find_held_back(for_probes(connection), ends);
  const std::set<std::string> warned = show_findings_about(connection, held, flag);
  std::map<std::string, std::uint64_t> unread;
  for (const auto& [id, count] : held)
    if (!warned.contains(id.topic)) unread[id.topic] += static_cast<std::uint64_t>(count);
  for (const auto& [topic, count] : unread)
    complain(
        fmt::format("stopped before the end of topic '{}': an open transaction holds back {}; "
                    "read again after it has ended, or add {}",
                    topic, counted(count, "offset"), flag));
}

}  // namespace varve::cli
