// PartitionFindings: the background work of one partition that is failing.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "stream/api/common.hpp"
#include "stream/base/finding_board.hpp"

namespace varve::inline v0::stream {

// Each task has at most one finding. Any thread, under any lock.
class PartitionFindings {
 public:
  PartitionFindings(FindingBoard& board, TopicPartition id) : id_(std::move(id)), slot_(board) {}

  void fail(std::string_view task, const Check& check, const Error& error, const char* remedy);
  void recover(std::string_view task);
  bool is_failing(std::string_view task) const;
  // For a log that is closed.
  void clear();

 private:
  void publish();

  const TopicPartition id_;
  mutable std::mutex mutex_;
  std::map<std::string, Finding, std::less<>> by_task_;
  FindingSlot slot_;
};

}  // namespace varve::inline v0::stream
