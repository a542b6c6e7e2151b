// A client that looks up offsets, reads uncommitted records and sends malformed batches.
#include "cluster_sim/outsider.hpp"
#include "stream/format/batch.hpp"

namespace varve::cluster_sim {
namespace {

constexpr const char* lookups_are_right = "lookups find what was acknowledged";
constexpr const char* fetches_are_valid = "fetches follow Kafka's rules";

// A follower may show a record before the leader, which waits for the whole write quorum.
std::int64_t end_at_leader(const World& world, PartitionId id) {
  const Ledger::Partition& partition = world.ledger.partitions()[id];
  return world.features.fetch_sessions ? std::min(partition.end(), partition.acknowledged_end)
                                       : partition.end();
}

void look_up_ends(Outsider& client, PartitionId id) {
  Ledger& ledger = client.world.ledger;
  const std::int64_t end = end_at_leader(client.world, id);
  const auto latest = client.ask(stream::ListOffset{client.address_of(id)}, id);
  client.require_success(latest.status.code, "ListOffset");
  client.require(
      latest.offset >= end, lookups_are_right,
      fmt::format("{} ends at {}, not {}", ledger.partitions()[id].name(), latest.offset, end));
  const std::int64_t deleted_end = ledger.partitions()[id].deleted_end;
  const auto earliest =
      client.ask(stream::ListOffset{client.address_of(id), stream::ListOffset::earliest}, id);
  client.require_success(earliest.status.code, "ListOffset");
  client.require(earliest.offset >= deleted_end, "deleted records stay deleted",
                 fmt::format("{} starts at {}, not {}", ledger.partitions()[id].name(),
                             earliest.offset, deleted_end));
  ledger.see_range(id, 0, earliest.offset, {});
}

void look_up_time(Outsider& client, PartitionId id) {
  const Ledger& ledger = client.world.ledger;
  const Ledger::Partition& partition = ledger.partitions()[id];
  const std::int64_t end = end_at_leader(client.world, id);
  if (end == 0 || partition.topic.has_append_times || ledger.has_excuses(id)) return;
  const RecordId wanted =
      partition.records.lower_bound(pick_number(Outsider::random(), 0, static_cast<int>(end) - 1))
          ->second;
  const std::int64_t time = ledger.record(wanted).shape.timestamp;
  const auto found = client.ask(stream::ListOffset{client.address_of(id), time}, id);
  client.require_success(found.status.code, "ListOffset");
  for (const auto& [offset, record] : partition.records) {
    const bool is_match = ledger.record(record).shape.timestamp >= time;
    const bool is_passed = offset < end && (found.offset < 0 || offset < found.offset);
    if (offset == found.offset ? !is_match
                               : is_passed && is_match && ledger.must_be_readable(record))
      client.require(
          false, lookups_are_right,
          fmt::format("time {} is at {}, despite {}", time, found.offset, ledger.describe(record)));
  }
  count("client.time_found");
}

void look_up_time_range(Outsider& client, PartitionId id) {
  const Ledger& ledger = client.world.ledger;
  const Fetched& all = ledger.partitions()[id].records;
  const Fetched known(all.begin(), all.lower_bound(end_at_leader(client.world, id)));
  if (known.empty() || ledger.partitions()[id].topic.has_append_times || ledger.has_excuses(id))
    return;
  const auto wanted = std::next(
      known.begin(), pick_number(Outsider::random(), 0, static_cast<int>(known.size()) - 1));
  const std::int64_t from = ledger.record(wanted->second).shape.timestamp;
  stream::FindTimeRange request{client.address_of(id), from,
                                from + pick<int>(Outsider::random(), {1, 5000}), 0,
                                stream::Isolation::read_uncommitted};
  for (bool is_last = false; !is_last;) {
    const stream::TimeRangePart part = client.ask(request, id);
    client.require_success(part.status.code, "FindTimeRange");
    is_last = part.is_last;
    for (auto at = known.lower_bound(request.offset); at != known.end(); ++at) {
      const std::int64_t time = ledger.record(at->second).shape.timestamp;
      const bool is_passed = at->first < part.begin || (is_last && at->first >= part.end);
      if (is_passed && from <= time && time < request.until && ledger.must_be_readable(at->second))
        client.require(false, lookups_are_right,
                       fmt::format("the time range is in [{}, {}), despite {}", part.begin,
                                   part.end, ledger.describe(at->second)));
    }
    request.offset = part.end;
  }
  count("client.time_range_found");
}

// Returns the header of the last batch.
std::optional<stream::BatchHeader> check_batches(Outsider& client,
                                                 const stream::FetchedPartition& fetched) {
  client.require(fetched.log_start_offset <= fetched.last_stable_offset &&
                     fetched.last_stable_offset <= fetched.high_watermark,
                 fetches_are_valid, "its offsets are out of order");
  std::optional<stream::BatchHeader> last;
  for (Bytes rest = fetched.batches; !rest.empty(); rest = rest.subspan(last->size)) {
    const auto header = stream::parse_batch_header(rest);
    client.require(header && stream::has_valid_crc(rest.first(header->size)), fetches_are_valid,
                   "a batch is malformed");
    client.require(!last || header->base_offset >= last->end_offset(), fetches_are_valid,
                   "batches overlap");
    client.require(header->end_offset() <= fetched.high_watermark, fetches_are_valid,
                   "a batch is above the high watermark");
    last = header;
  }
  return last;
}

void read_uncommitted(Outsider& client, PartitionId id) {
  Ledger& ledger = client.world.ledger;
  const std::int64_t end = ledger.partitions()[id].end();
  const bool is_beyond = Outsider::random().one_in(6);
  const std::int64_t from =
      is_beyond ? end + 100'000 : pick_number(Outsider::random(), 0, static_cast<int>(end));
  stream::FetchedPartition fetched = client.fetch(id, from, stream::Isolation::read_uncommitted);
  if (is_transient(fetched.status.code)) return;
  if (is_beyond)
    return client.require(fetched.status.code == stream::Errc::offset_out_of_range,
                          fetches_are_valid, "an offset beyond the end is not out of range");
  if (fetched.log_start_offset > from)
    return ledger.see_range(id, from, fetched.log_start_offset, {});
  client.require_success(fetched.status.code, fmt::format("a fetch at {} of {}", from, end));
  const auto last = check_batches(client, fetched);
  stream::FetchedRecords records(std::move(fetched), from);
  Fetched found;
  while (const auto record = records.next().value())
    found[static_cast<std::int64_t>(record->offset.value)] = ledger.see_uncommitted(id, *record);
  ledger.see_range(id, from, records.next_offset(), found);
  if (!last || last->count == 0) return;
  // Otherwise a consumer would take these records for truncated.
  const auto epoch_end =
      client.ask(stream::EndOfEpoch{client.address_of(id), last->leader_epoch}, id);
  client.require_success(epoch_end.status.code, "EndOfEpoch");
  client.require(epoch_end.offset < 0 || epoch_end.offset >= last->end_offset(), lookups_are_right,
                 fmt::format("epoch {} ends at {}, but has offset {}", last->leader_epoch,
                             epoch_end.offset, last->end_offset() - 1));
}

void send_malformed(Outsider& client, PartitionId to) {
  World& world = client.world;
  const bool lacks_key =
      world.ledger.partitions()[to].topic.is_compacted && Outsider::random().one_in(2);
  const WriteId write = world.ledger.begin_write(false);
  world.ledger.refuse(write);
  const Batch batch{write, to, {world.ledger.send(write, to, {.value_bytes = 100})}};
  stream::Buffer encoded = encode(world, batch);
  if (!lacks_key) encoded[encoded.size() - 9] ^= std::byte{1};
  client.require_refusal(
      lacks_key ? "no key" : "a wrong checksum", to,
      stream::make_produce_request(client.address_of(to), std::move(encoded), Ack::disk),
      lacks_key ? stream::Errc::invalid_record : stream::Errc::corrupt_message);
}

void write_without_producer(Outsider& client, PartitionId to) {
  Node& node = *client.route_to(to).node;
  node.post(node.session(), [&world = client.world, to](stream::Broker& broker) {
    start_write(world, *broker.service(), to, Ack::os);
  });
}

}  // namespace

void trim_partitions(Outsider& client) {
  Ledger& ledger = client.world.ledger;
  for (;; client.pace(4s)) {
    const PartitionId id = client.any_partition();
    const Ledger::Partition& partition = ledger.partitions()[id];
    // A late request must not find new records at the offsets of lost ones.
    if (partition.topic.is_compacted || partition.topic.flush_ms > 0) continue;
    const std::int64_t end =
        end_at_leader(client.world, id) * pick_number(Outsider::random(), 3, 7) / 10;
    ledger.allow_deletion(id, end);
    count("request.delete");
    const stream::Errc error =
        error_of(client.ask(stream::DeleteRecords{partition.address(), end}, id));
    client.require_success(error, "DeleteRecords");
    ledger.confirm_deletion(id, end);
    count("client.trimmed");
  }
}

void inspect_partitions(Outsider& client) {
  const std::vector acts{look_up_ends,       look_up_ends,          look_up_time,
                         look_up_time_range, read_uncommitted,      read_uncommitted,
                         send_malformed,     write_without_producer};
  for (;; client.pace(600ms)) pick(Outsider::random(), acts)(client, client.any_partition());
}

}  // namespace varve::cluster_sim
