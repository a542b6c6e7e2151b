#include "topic_watch.hpp"

#include <algorithm>
#include <utility>

#include "diagnosis.hpp"

namespace varve::cli {

TopicWatch::TopicWatch(Connection connection, const std::vector<std::string>& names,
                       TopicFilter more)
    : connection_(for_probes(std::move(connection))), more_(std::move(more)) {
  for (const std::string& name : names) topics_[name].exists = true;
}

Result<wire::MetadataResponse> TopicWatch::ask() {
  wire::MetadataRequest request{.allow_creation = false};
  if (!more_) {
    request.topics.emplace();
    for (const auto& entry : topics_) request.topics->push_back({.name = entry.first});
  }
  constexpr int version = 10;  // the first with topic IDs
  auto& brokers = connection_.brokers;
  if (client_) {
    if (auto response = client_->call(request, version)) return response;
    client_.reset();
  }
  auto connected = WireClient::connect(connection_);
  std::rotate(brokers.begin(), brokers.begin() + 1, brokers.end());
  if (!connected.has_value()) return connected.error();
  auto response = (*connected)->call(request, version);
  if (!response) return response;
  client_ = *std::move(connected);
  for (const auto& broker : response->brokers) {
    const BrokerAddress address{broker.host, std::to_string(broker.port)};
    if (std::ranges::count(brokers, address.text(), &BrokerAddress::text) == 0)
      brokers.push_back(address);
  }
  return response;
}

TopicWatch::Changes TopicWatch::check() {
  const auto began = std::chrono::steady_clock::now();
  const Result<wire::MetadataResponse> response = ask();
  const auto now = std::chrono::steady_clock::now();
  // Reading gets most of the time.
  rested_ = now + 4 * std::min<std::chrono::nanoseconds>(now - began, connection_.timeout);
  if (!response) return {};
  epochs_.clear();
  Changes changes;
  std::set<std::string> listed;
  for (const auto& topic : response->topics) {
    const std::string name = topic.name.value_or("");
    if (topic.error == wire::Code::unknown_topic_or_partition || (more_ && !more_(name))) continue;
    listed.insert(name);
    if (topic.error != wire::Code::none) continue;
    for (const auto& one : topic.partitions) epochs_[{name, one.index}] = one.leader_epoch;
    Watched& watched = topics_[name];
    if (!std::exchange(watched.exists, true)) changes[name] = Change::appeared;
    if (topic.id != wire::Uuid{} && watched.ids.insert(topic.id).second && watched.ids.size() > 1)
      changes[name] = Change::recreated;
  }
  // A topic without an ID may be so new that this node has yet to learn of it.
  for (auto& [name, watched] : topics_)
    if (!listed.contains(name) && !watched.ids.empty() && std::exchange(watched.exists, false))
      changes[name] = Change::deleted;
  return changes;
}

bool TopicWatch::is_due(std::chrono::milliseconds interval) const {
  return std::chrono::steady_clock::now() >= rested_ + interval;
}

std::vector<std::string> TopicWatch::existing() const {
  std::vector<std::string> names;
  for (const auto& [name, watched] : topics_)
    if (watched.exists) names.push_back(name);
  return names;
}

}  // namespace varve::cli
