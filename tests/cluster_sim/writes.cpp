#include "cluster_sim/writes.hpp"

#include "stream/api/service.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {

Batch draw_batch(World& world, WriteId write, PartitionId to, int records_max, bool has_keys) {
  Batch batch{write, to};
  const Topic& topic = world.ledger.partitions()[to].topic;
  for (const Shape& shape : draw_shapes(world.features, topic, records_max, has_keys))
    batch.records.push_back(world.ledger.send(write, to, shape));
  return batch;
}

std::deque<Contents> contents_of(const World& world, const Batch& batch) {
  std::deque<Contents> all;
  for (const RecordId id : batch.records)
    all.emplace_back(id, world.ledger.partitions()[batch.to].index, world.ledger.record(id).shape);
  return all;
}

Compression draw_compression(const Features& features) {
  static const auto codecs = compress::all_codecs();
  if (!features.compression || scheduler().random().one_in(4)) return {};
  return {pick(scheduler().random(), codecs)};
}

stream::Buffer encode(const World& world, const Batch& batch, stream::BatchOptions options) {
  stream::BatchBuilder builder;
  for (const Contents& one : contents_of(world, batch)) builder.add(one.record(), {});
  options.compression = draw_compression(world.features);
  return builder.finish(options).value();
}

stream::ProduceRequest request_for(const World& world, const Batch& batch,
                                   const stream::BatchOptions& options) {
  return stream::make_produce_request(world.ledger.partitions()[batch.to].address(),
                                      encode(world, batch, options), Ack::disk);
}

void see_stored(World& world, const Batch& batch, std::int64_t base_offset) {
  for (const RecordId id : batch.records) world.ledger.place(id, base_offset++);
  world.ledger.acknowledge_end(batch.to, base_offset);
  world.durability.check_acknowledged(batch.records.back());
  world.progress.see_write(batch.to);
  world.written_at[batch.to] = scheduler().now();
  if (!world.ledger.record(batch.records[0]).is_transactional)
    world.ledger.acknowledge(batch.write);
}

Result<std::int64_t> see_fetched(World& world, PartitionId in, std::int64_t from,
                                 stream::FetchedPartition fetched) {
  if (const std::int64_t start = fetched.log_start_offset; start > from) {
    world.ledger.see_range(in, from, start, {});
    return start;
  }
  VARVE_TRY(fetched.status.result());
  stream::FetchedRecords records(std::move(fetched), from);
  Fetched found;
  while (const auto record = records.next().value())
    found[static_cast<std::int64_t>(record->offset.value)] = world.ledger.see(in, *record);
  world.ledger.see_range(in, from, records.next_offset(), found);
  if (!found.empty()) world.durability.check_visible(found.rbegin()->second);
  count("client.fetched");
  return records.next_offset();
}

void start_write(World& world, stream::Service& service, PartitionId to, Ack ack) {
  const Batch batch = draw_batch(world, world.ledger.begin_write(false), to, 3);
  stream::ProduceRequest request = request_for(world, batch);
  request.ack = ack;
  // In a cluster, every reply waits for the write quorum.
  const bool is_promise = ack != Ack::os || service.catalog().cluster();
  service.produce(std::move(request),
                  [&world, batch, is_promise](const stream::ProduceResult& result) {
                    if (result.status.code == stream::Errc::not_leader_or_follower)
                      world.ledger.refuse(batch.write);
                    if (result.status.ok() && is_promise)
                      see_stored(world, batch, result.base_offset);
                  });
}

}  // namespace varve::cluster_sim
