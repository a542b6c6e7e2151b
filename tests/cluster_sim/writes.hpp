// Batches of the ledger's records, and what their replies promise.
#pragma once

#include "cluster_sim/world.hpp"
#include "stream/format/records.hpp"

namespace varve::cluster_sim {

struct Batch {
  WriteId write = 0;
  PartitionId to = 0;
  std::vector<RecordId> records{};

  std::int32_t size() const { return static_cast<std::int32_t>(records.size()); }
};

// Enters a new batch in the ledger.
Batch draw_batch(World& world, WriteId write, PartitionId to, int records_max,
                 bool has_keys = false);
std::deque<Contents> contents_of(const World& world, const Batch& batch);
stream::Buffer encode(const World& world, const Batch& batch, stream::BatchOptions options = {});
stream::ProduceRequest request_for(const World& world, const Batch& batch,
                                   const stream::BatchOptions& options = {});
Compression draw_compression(const Features& features);

// Call it at the moment of the acknowledgement. A transaction's batch needs its commit too.
void see_stored(World& world, const Batch& batch, std::int64_t base_offset);

// Checks a read-committed fetch, and returns the offset to continue at.
Result<std::int64_t> see_fetched(World& world, PartitionId in, std::int64_t from,
                                 stream::FetchedPartition fetched);

// Appends a batch without a producer, and does not wait.
void start_write(World& world, stream::Service& service, PartitionId to, Ack ack);

}  // namespace varve::cluster_sim
