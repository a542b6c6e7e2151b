// QueueHolds: keeps retention from the unfinished jobs and the dead letters of queues.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/shares.hpp"
#include "stream/partition/partition_holds.hpp"

namespace varve::inline v0::stream {

class BrokerNode;

// The catalog says which queues hold a topic, and the coordinator how far they are. Every node asks
// for itself and stores nothing: without an answer, a queue holds the whole partition. Any thread;
// no member blocks.
class VARVE_EXPORT QueueHolds {
 public:
  static constexpr Millis interval{3000};

  explicit QueueHolds(BrokerNode& node) : node_(node) {}

  void add_to(const TopicPartition& id, const Uuid& topic_id, HoldList& holds);
  // Call it once per `interval`. It asks only about partitions with records that could expire.
  void refresh();

 private:
  struct Holder {
    std::string queue{};
    std::string group{};  // the queue, or for its dead letters the group that resends them
  };
  using Holders = std::map<std::string, std::vector<Holder>>;  // by topic
  using TopicIds = std::map<std::string, Uuid>;
  struct Progress {
    std::map<ShareId, std::int64_t> starts{};
    bool is_asked = false;
  };

  const Holders& holders();  // requires the lock
  void ask(const std::string& group, const TopicIds& topics);

  BrokerNode& node_;

  std::mutex mutex_;
  std::optional<std::uint64_t> revision_;  // of the catalog's values in `holders_`
  Holders holders_;
  std::map<std::string, Progress> progress_;  // by group
};

}  // namespace varve::inline v0::stream
