// ExpectedLog: what a log with checkpoints, pins and compaction must hold after a series of calls.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "support/disk_audit.hpp"
#include "support/log_tools.hpp"
#include "varve/values.hpp"

namespace varve::test {

struct ExpectedLog {
  struct Checkpoint {
    std::uint64_t offset = 0;
    std::uint64_t keep_from = 0;
    std::string state{};
  };

  OffsetRange append(const std::vector<OwnedRecord>& batch) {
    const Offset begin{end};
    for (const OwnedRecord& record : batch) records.emplace(end++, record);
    batch_ends.insert(end);
    return {begin, {end}};
  }

  void make_durable(std::uint64_t offset) { durable = std::max(durable, offset); }

  void start_at(std::uint64_t offset) {
    start_min = std::max(start_min, offset);
    start_max = std::max(start_max, offset);
    make_durable(offset);
    if (offset > end) batch_ends.insert(end = offset);
  }

  void end_at(std::uint64_t offset) {
    records.erase(records.lower_bound(offset), records.end());
    batch_ends.erase(batch_ends.lower_bound(offset), batch_ends.end());
    batch_ends.insert(end = offset);
    durable = std::min(durable, end);
    for (auto& pin : pins) pin.second = std::min(pin.second, end);
  }

  void truncate_at(std::uint64_t offset) {
    for (auto at = records.lower_bound(offset); at != records.end(); ++at)
      truncated.add(at->second, "the truncated record at " + std::to_string(at->first));
    end_at(offset);
  }

  // The truncated records, and those below an offset.
  RemovedRecords removed(Offset below) const {
    RemovedRecords all = truncated;
    for (auto at = records.begin(); at != records.lower_bound(below.value); ++at)
      all.add(at->second, "the trimmed record at " + std::to_string(at->first));
    return all;
  }

  void restart_at(std::uint64_t offset) {
    for (const auto& [at, record] : records)
      truncated.add(record, "the record at " + std::to_string(at) + " before a restart");
    records.clear();
    end_at(offset);
    start_min = start_max = durable = offset;
  }

  bool pins_a_record(std::uint64_t start) const {
    return std::ranges::any_of(pins,
                               [&](const auto& pin) { return std::max(pin.second, start) < end; });
  }

  // After a change of the checkpoint or of a pin.
  void allow_trim() {
    if (!checkpoint) return;
    std::uint64_t limit = checkpoint->keep_from;
    for (const auto& pin : pins) limit = std::min(limit, pin.second);
    start_max = std::max(start_max, limit);
  }

  void require_equal(const Log& log) const {
    REQUIRE(log.recovery().lost.empty());
    REQUIRE(log.end_offset().value == end);
    REQUIRE(log.start_offset().value >= start_min);
    REQUIRE(log.start_offset().value <= start_max);
    require_records(log);

    auto stored = log.last_checkpoint().value();
    REQUIRE(stored.has_value() == checkpoint.has_value());
    if (stored) {
      REQUIRE(stored->info().offset.value == checkpoint->offset);
      REQUIRE((stored->read_all().value() == checkpoint->state));
    }
    std::map<std::string, std::uint64_t> stored_pins;
    for (const NamedPin& pin : log.pins().value()) stored_pins[pin.name] = pin.offset.value;
    REQUIRE(stored_pins == pins);
    REQUIRE((load_value(log, "vote").value() == vote));
  }

  // A record may be absent only if compaction has seen a later one with its key.
  void require_records(const Log& log) const {
    std::set<std::uint64_t> present;
    Reader reader = log.reader({start_max}, {.visible = Visible::committed});
    for (const RecordView& record : reader) {
      const std::uint64_t offset = record.offset.value;
      if (!present.empty() && offset <= *present.rbegin()) FAIL("out of order: " << offset);
      if (!same(records.at(offset), record)) FAIL("wrong record: " << offset);
      present.insert(offset);
    }
    reader.status().value();
    std::set<std::optional<std::string>> later_keys;
    for (auto at = records.rbegin(); at != records.rend() && at->first >= start_max; ++at) {
      const bool superseded = compacts && !later_keys.insert(at->second.key).second;
      const bool is_replayed = checkpoint && at->first >= checkpoint->offset;
      if (!present.contains(at->first) && (!superseded || is_replayed))
        FAIL("lost record: " << at->first);
    }
  }

  bool compacts = false;
  std::uint64_t start_min = 0;  // records below it are gone
  std::uint64_t start_max = 0;  // those below it may go at any time
  std::uint64_t durable = 0;
  std::uint64_t end = 0;
  std::map<std::uint64_t, OwnedRecord> records{};
  RemovedRecords truncated{};
  std::set<std::uint64_t> batch_ends{0};
  std::optional<Checkpoint> checkpoint{};
  std::map<std::string, std::uint64_t> pins{};
  std::optional<std::string> vote{};
};

}  // namespace varve::test
