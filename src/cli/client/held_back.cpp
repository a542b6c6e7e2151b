#include "held_back.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "cli/words.hpp"
#include "diagnosis.hpp"
#include "findings.hpp"
#include "kafka/wire/reports.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

// By topic, the hidden offsets of the partitions that are blocked at their offset in `positions`.
std::map<std::string, std::uint64_t> hidden_after(const Connection& connection,
                                                  const PartitionOffsets& positions) {
  wire::VarveTopicsRequest request{.with_partitions = true, .awaits_leaders = false};
  auto& names = request.names.emplace();
  for (const auto& [id, offset] : positions)
    if (names.empty() || names.back() != id.topic) names.push_back(id.topic);
  std::map<std::string, std::uint64_t> hidden;
  if (names.empty()) return hidden;
  const auto client = WireClient::connect(for_probes(connection));
  if (!client.has_value()) return hidden;
  const auto response = (*client)->call(std::move(request), 0);
  if (!response) return hidden;
  for (const auto& topic : response->topics)
    for (const auto& one : topic.partitions)
      if (const auto at = positions.find({topic.name, one.index});
          at != positions.end() && one.held_back > 0 &&
          one.end_offset - one.held_back <= at->second)
        hidden[topic.name] += static_cast<std::uint64_t>(one.held_back);
  return hidden;
}

std::set<std::string> topics_among(const std::map<std::string, std::uint64_t>& hidden) {
  std::set<std::string> topics;
  for (const auto& entry : hidden) topics.insert(entry.first);
  return topics;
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

}  // namespace

std::set<std::string> warn_of_blocked_topics(const Connection& connection,
                                             const std::set<std::string>& topics,
                                             std::string_view flag) {
  // The broker's check sends requests to all leaders, so it is not asked without a reason.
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

std::set<std::string> warn_of_open_transactions(const Connection& connection,
                                                const PartitionOffsets& positions,
                                                std::string_view flag) {
  return warn_of_blocked_topics(connection, topics_among(hidden_after(connection, positions)),
                                flag);
}

void tell_of_early_stop(const Connection& connection, const PartitionOffsets& ends,
                        std::string_view flag) {
  std::map<std::string, std::uint64_t> unread = hidden_after(connection, ends);
  for (const std::string& topic : warn_of_blocked_topics(connection, topics_among(unread), flag))
    unread.erase(topic);
  for (const auto& [topic, count] : unread)
    complain(
        fmt::format("stopped before the end of topic '{}': an open transaction holds back {}; "
                    "read again after it has ended, or add {}",
                    topic, counted(count, "offset"), flag));
}

}  // namespace varve::cli
