// ExportOrder: holds the lines of an export, and prints them in an order that keeps each key's, also
// if the key has moved when partitions were added. The console's record_export.js has the same rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal.hpp"
#include "client.hpp"
#include "varve/record.hpp"

namespace varve::cli {

class ExportOrder {
 public:
  ExportOrder() = default;
  ExportOrder(const ExportOrder&) = delete;
  ExportOrder& operator=(const ExportOrder&) = delete;
  ~ExportOrder();

  // Copies `line`, to a temporary file if there are many. Each partition's come in order.
  Result<void> add(const TopicPartition& id, const Record& record, std::string_view line);
  bool empty() const { return lines_.empty(); }

  // Call it once.
  Result<void> print(Output& output);

 private:
  struct Line {
    std::int64_t time = 0;
    std::int64_t newest = 0;     // for merge(): the greatest time so far in its partition
    std::size_t key = 0;         // a hash of the topic and the key; 0 without a key
    std::uint64_t position = 0;  // in the file, followed by `buffer_`
    std::size_t size = 0;
    const TopicPartition* partition = nullptr;  // in `partitions_`
  };

  static void merge(std::vector<Line>& lines);
  void merge_each_key();
  Result<void> spill();

  std::set<TopicPartition> partitions_;
  std::vector<Line> lines_;
  std::string buffer_;
  int file_ = -1;
  std::uint64_t file_bytes_ = 0;
};

}  // namespace varve::cli
