// Prints the records of topics as values, keys and values, JSON, or by a format string.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command_line.hpp"
#include "cli/record_output.hpp"
#include "cli/terminal.hpp"
#include "export_order.hpp"
#include "record_format.hpp"

namespace varve::cli {

struct PrintOptions {
  OutputFormat lines{};
  std::optional<RecordFormat> format{};
};

// The result borrows from `message` and `headers`.
Record record_of(const rd_kafka_message_t& message, std::vector<Header>& headers);

// --json, --keys and --format.
void add_print_flags(Command& command, PrintOptions& options);

// Borrows its options and its output.
class RecordPrinter {
 public:
  RecordPrinter(const PrintOptions& options, Output& output);

  void print(std::string_view topic, std::int32_t partition, std::int64_t offset,
             const Record& record);
  std::uint64_t printed() const { return printed_; }

  // For a read that ends. From the first record with a key in a topic with several of these
  // partitions, JSON waits for finish(). See ExportOrder.
  void keep_order_of_keys(const PartitionOffsets& partitions);
  bool has_failed() const { return !held_all_; }
  Result<void> finish();

 private:
  const PrintOptions& options_;
  Output& output_;
  bool terminal_;
  std::string text_;
  std::uint64_t printed_ = 0;
  std::set<std::string, std::less<>> split_topics_;
  ExportOrder held_;
  Result<void> held_all_;
};

}  // namespace varve::cli
