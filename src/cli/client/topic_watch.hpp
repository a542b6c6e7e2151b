// Notices when followed topics are created, deleted or created again. It compares topic IDs over a
// connection of its own, because librdkafka 2.0 knows topics only by name.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kafka/wire/cluster.hpp"
#include "topic_selection.hpp"
#include "wire_client.hpp"

namespace varve::cli {

class TopicWatch {
 public:
  enum class Change { appeared, deleted, recreated };
  using Changes = std::map<std::string, Change>;
  using Epochs = std::map<TopicPartition, std::int32_t>;

  // `names` are taken to exist. If `more` is set, the topics that it accepts are watched too.
  TopicWatch(Connection connection, const std::vector<std::string>& names, TopicFilter more);

  // What has changed since the last call. Nothing if no broker responds.
  Changes check();

  // Whether `interval` has passed since check(). It takes longer after a slow one.
  bool is_due(std::chrono::milliseconds interval) const;

  std::vector<std::string> existing() const;
  // The leader epochs that the last successful check() has found.
  const Epochs& epochs() const { return epochs_; }

 private:
  struct Watched {
    bool exists = false;
    std::set<wire::Uuid> ids{};  // also earlier ones, which a node that lags may report again
  };

  Result<wire::MetadataResponse> ask();

  Connection connection_;
  TopicFilter more_;
  std::map<std::string, Watched> topics_;
  Epochs epochs_;
  std::unique_ptr<WireClient> client_;
  std::chrono::steady_clock::time_point rested_;
};

}  // namespace varve::cli
