#include "leaders.hpp"

#include <fmt/format.h>

#include "damage.hpp"

namespace varve::cli {

void Leaders::forget() {
  addresses_.clear();
  clients_.clear();
}

Result<WireClient*> Leaders::client_for(const TopicPartition& id) {
  if (!addresses_.contains(id)) {
    const auto metadata = metadata_of(connection_, {{id, 0}});
    if (!metadata) return metadata.error();
    for (const auto& topic : metadata->topics)
      for (const auto& partition : topic.partitions)
        for (const auto& broker : metadata->brokers)
          if (broker.id == partition.leader)
            addresses_[{id.topic, partition.index}] = {broker.host, std::to_string(broker.port)};
  }
  const auto address = addresses_.find(id);
  if (address == addresses_.end())
    return broker_error(
        fmt::format("partition {} of topic '{}' has no leader", id.partition, id.topic));
  std::unique_ptr<WireClient>& client = clients_[address->second.text()];
  if (!client) {
    Connection to_leader = connection_;
    to_leader.brokers = {address->second};
    auto connected = WireClient::connect(to_leader);
    if (!connected.has_value()) {
      forget();
      return connected.error();
    }
    client = *std::move(connected);
  }
  return client.get();
}

}  // namespace varve::cli
