#include "diagnosis.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include <fmt/format.h>

#include "broker_status.hpp"
#include "damage.hpp"
#include "findings.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

// Replaces the remedy of Connection::unreachable(), which doubts flags that are known to work.
std::string explain_probe(const Error& error, std::string_view remedy) {
  const bool was_accepted = detail::cause_of(error) == detail::Cause::connection_closed;
  return fmt::format("{}; {}", detail::without_advice(error).context(),
                     was_accepted ? connection_limit_remedy : remedy);
}

// librdkafka retries a refused batch, and drops the broker's message. A producer's position is the
// greatest offset.
std::optional<std::string> refusal_of_producer(const Connection& probe,
                                               const PartitionOffsets& positions) {
  if (positions.empty() || positions.begin()->second != INT64_MAX) return std::nullopt;
  const std::string& topic = positions.begin()->first.topic;
  Findings all =
      findings_of_topics(probe, {topic}, false).value_or(TopicFindings::value_type())[topic];
  // A full node of a cluster is no finding about a topic, and needs a permission on the cluster.
  if (const auto client = WireClient::connect(probe); client.has_value()) {
    if (const auto health = (*client)->call(wire::VarveHealthRequest{}, 0))
      for (const Finding& one : health->findings)
        if (!one.topic) all.push_back(one);
  }
  for (const std::string_view check : {"hold-blocking", "disk-full"}) {
    const auto found = std::ranges::find(all, check, &Finding::check);
    if (found != all.end()) return fmt::format("{}; {}", found->problem, found->remedy);
  }
  return std::nullopt;
}

}  // namespace

Connection for_probes(Connection connection) {
  connection.timeout = std::min(connection.timeout, std::chrono::milliseconds(3000));
  return connection;
}

std::optional<std::string> own_descriptor_shortage() {
  std::array<int, 3> spare{};  // librdkafka takes a socket and a pipe for each broker
  bool lacking = false;
  for (int& descriptor : spare) {
    descriptor = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    lacking = lacking || (descriptor < 0 && (errno == EMFILE || errno == ENFILE));
  }
  for (const int descriptor : spare)
    if (descriptor >= 0) ::close(descriptor);
  if (!lacking) return std::nullopt;
  return "this command has run out of file descriptors; raise the limit with 'ulimit -n'";
}

std::string diagnose(const Connection& connection, const PartitionOffsets& positions) {
  if (const auto shortage = own_descriptor_shortage()) return *shortage;
  Connection probe = for_probes(connection);
  const auto metadata = metadata_of(probe, positions);
  if (!metadata && detail::cause_of(metadata.error()) == detail::Cause::no_response)
    return "the broker no longer answers new connections, so it is out of file descriptors, "
           "stalled or cut off; check its log and its 'ulimit -n'";
  if (!metadata)
    return explain_probe(metadata.error(), "check that the broker is running, and its log");
  for (const auto& topic : metadata->topics)
    for (const auto& partition : topic.partitions)
      if (partition.leader < 0 && positions.contains({topic.name.value_or(""), partition.index}))
        return fmt::format(
            "partition {} of topic '{}' has no leader; start the nodes that are down",
            partition.index, topic.name.value_or(""));
  if (const auto found = find_obstacles(probe, positions); !found.empty()) {
    const auto& [id, obstacle] = *found.begin();
    return fmt::format("partition {} of topic '{}': {}", id.partition, id.topic, obstacle.text);
  }
  if (const auto refusal = refusal_of_producer(probe, positions)) return *refusal;
  if (!cluster_outage(connection).empty()) return "the cluster is unavailable";
  for (const auto& broker : metadata->brokers) {
    probe.brokers = {{broker.host, std::to_string(broker.port)}};
    if (const auto reached = metadata_of(probe, {}); !reached)
      return explain_probe(reached.error(),
                           fmt::format("node {} advertises this address, so check that it is "
                                       "running, and its --advertise",
                                       broker.id));
  }
  return "the broker is reachable; see its log for the cause, or raise --timeout";
}

}  // namespace varve::cli
