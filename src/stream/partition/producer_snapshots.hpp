// Snapshots of ProducerState, one file for each partition, and recovery from them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "stream/partition/partition_log.hpp"
#include "stream/partition/producer_state.hpp"

namespace varve::inline v0::stream {

struct RecoveredProducers {
  ProducerState state{};
  std::int64_t snapshot_offset = 0;  // the log's start if no snapshot was usable
  std::int64_t known_end = 0;  // the log had reached this offset; above its end, records are lost
};

// Loads the snapshot named `name`. A snapshot is only a cache: if it is missing, damaged or outside
// the log, the result is the empty state at the log's start.
Result<RecoveredProducers> load_producer_snapshot(Volume& volume, const std::string& name,
                                                  const PartitionLog& log);

// Applies the next batch of the log to `state`, which has seen the offsets below `end`. Returns
// false if compaction has removed or rewritten batches, so that their producers are unknown.
bool replay_batch(ProducerState& state, const BatchView& view, std::int64_t end,
                  std::size_t window);

// Loads the snapshot and replays the batches after it.
Result<RecoveredProducers> recover_producers(Volume& volume, const std::string& name,
                                             const PartitionLog& log);

// Atomically replaces the snapshot. It must describe committed batches only.
Result<void> store_producer_snapshot(Volume& volume, const std::string& name,
                                     std::string_view snapshot);

// A snapshot is stored when a log is created, so it shows that the partition had a folder.
Result<bool> has_producer_snapshot(Volume& volume, const std::string& name);

Result<void> remove_producer_snapshot(Volume& volume, const std::string& name);

}  // namespace varve::inline v0::stream
