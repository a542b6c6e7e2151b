// HoldKeeper: keeps the unfinished jobs and the dead letters of queues, deletes the finished ones,
// and refuses the producers that would make a hold of any kind too large. See
// docs/internals/partitions.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stream/api/shares.hpp"
#include "stream/base/finding_board.hpp"
#include "stream/node/hold_verdicts.hpp"
#include "stream/partition/partition_holds.hpp"

namespace varve::inline v0::stream {

class BrokerNode;
struct Context;

// The catalog says which queues read a topic, and the coordinator how far they are. Every node asks
// for itself and stores nothing: without an answer, a queue holds the whole partition. Any thread;
// no member blocks.
class VARVE_EXPORT HoldKeeper {
 public:
  static constexpr Millis interval{3000};

  HoldKeeper(BrokerNode& node, Context& context);

  QueueUse use_of(const std::string& topic);
  void add_to(const TopicPartition& id, const Uuid& topic_id, bool with_letters, HoldList& holds);
  // Adds the holds that no partition lists: those that keep only finished jobs from being deleted.
  void list_holds(Holds& all);

  // Call it once per `interval`. It asks only about partitions with records that could expire.
  void review();
  // Has a review begin soon. It may be called under any lock.
  void hurry();

 private:
  struct Reader {
    std::string queue{};
    std::string group{};  // the queue, or for its dead letters the group that resends them
    bool holds_retention = false;

    bool has_letters() const { return group != queue; }
  };
  using Readers = std::map<std::string, std::vector<Reader>>;             // by topic
  using Starts = std::map<std::string, std::map<ShareId, std::int64_t>>;  // by group
  class Review;

  const Readers& readers();  // requires the lock
  void report(Findings& all);

  BrokerNode& node_;
  Context& context_;
  std::atomic<bool> is_hurried_{false};
  std::atomic<Clock::time_point> earliest_{Clock::time_point()};  // of the next review

  std::mutex mutex_;
  std::optional<std::uint64_t> revision_;  // of the catalog's values in `readers_`
  Readers readers_;
  std::weak_ptr<Review> running_;
  // The results of the last review.
  std::set<std::string> topics_;
  Starts starts_;
  std::map<std::string, HoldVerdict> verdicts_;
  Holds unlisted_;

  // For the running review: the results of the last one that the coordinator has answered.
  std::vector<OwnedBacklog> backlogs_;
  std::map<std::string, std::int64_t> finished_bytes_;

  FindingSource findings_;
};

}  // namespace varve::inline v0::stream
