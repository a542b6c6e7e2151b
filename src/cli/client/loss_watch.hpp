// Notices when a partition has lost records that a reader has had, so that others get their offsets.
// Such a partition has a new leader epoch, but librdkafka 2.0 does not show the epochs of records.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "leaders.hpp"
#include "topic_watch.hpp"
#include "varve/record.hpp"

namespace varve::cli {

class LossWatch {
 public:
  // Of a partition with a new epoch.
  struct Verdict {
    std::int64_t next = 0;  // the reader's position; what it has fetched from there on may be lost
    std::optional<std::int64_t> lost_from{};
  };

  // Also watches these positions, at which the reader has had no record yet.
  void begin_at(const Connection& connection, const PartitionOffsets& from);
  // The reader has had this record.
  void note(const TopicPartition& id, std::int64_t offset, const Record& record);
  void forget_positions();
  void forget_topic(const std::string& name);

  // Asks the leaders whose epoch has risen. One that does not answer is asked in a later call.
  std::map<TopicPartition, Verdict> check(const Connection& connection,
                                          const TopicWatch::Epochs& epochs);

 private:
  struct Known {
    std::int32_t epoch = -1;
    std::optional<std::int64_t> next{};
    std::optional<std::size_t> last_record{};  // a hash of the one before `next`
  };

  static Result<Verdict> judge(Leaders& leaders, const TopicPartition& id, const Known& known);

  std::map<TopicPartition, Known> known_;
  std::chrono::steady_clock::time_point ask_at_;
};

}  // namespace varve::cli
