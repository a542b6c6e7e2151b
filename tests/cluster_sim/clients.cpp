#include "cluster_sim/clients.hpp"

#include "cluster_sim/writes.hpp"
#include "stream/api/service.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

using stream::Broker;

Random& dice() { return scheduler().random(); }

PartitionId any_partition(const World& world) {
  return dice().below(world.ledger.partitions().size());
}

std::vector<std::string> topic_names(const World& world) {
  std::vector<std::string> names;
  names.reserve(world.topics.size());
  for (const Topic& topic : world.topics) names.push_back(topic.name);
  return names;
}

Result<stream::Producer> producer_of(const World& world, Broker& broker,
                                     std::string transactional_id = {}) {
  stream::ProducerOptions options{.transactional_id = std::move(transactional_id),
                                  .transaction_timeout = 10s};
  options.partitioner = [](const Record& record, std::uint32_t) {
    return static_cast<std::uint32_t>(text(*record.key).front() - '0');
  };
  options.compression = draw_compression(world.features);
  return broker.producer(std::move(options));
}

// Returns the offset of the first record.
Result<std::int64_t> append(World& world, stream::Producer& producer, WriteId write,
                            PartitionId to) {
  const Batch batch = draw_batch(world, write, to, dice().one_in(4) ? 3 : 1, /*has_keys=*/true);
  const std::deque<Contents> contents = contents_of(world, batch);
  std::vector<Record> records;
  records.reserve(contents.size());
  for (const Contents& one : contents) records.push_back(one.record());
  const std::string topic = world.ledger.partitions()[to].topic.name;
  stream::Location first;
  if (records.size() == 1) {
    VARVE_TRY_ASSIGN(first, producer.append(topic, records[0]));
  } else {
    VARVE_TRY_ASSIGN(const auto places, producer.append_batch(topic, records));
    first = places.at(0);
  }
  const auto offset = static_cast<std::int64_t>(first.offset.value);
  see_stored(world, batch, offset);
  return offset;
}

Result<void> append_alone(World& world, stream::Producer& producer, PartitionId to) {
  VARVE_TRY(append(world, producer, world.ledger.begin_write(false), to));
  count("client.appended");
  return {};
}

Result<void> append_without_waiting(World& world, stream::Producer& producer, PartitionId to) {
  for (int left = 3; left > 0; --left) {
    const Batch batch =
        draw_batch(world, world.ledger.begin_write(false), to, 1, /*has_keys=*/true);
    VARVE_TRY(producer.append_async(
        world.ledger.partitions()[to].topic.name, contents_of(world, batch)[0].record(),
        [&world, batch](const Result<stream::Location>& place) {
          if (place) see_stored(world, batch, static_cast<std::int64_t>(place->offset.value));
        }));
  }
  return producer.flush();
}

Result<void> produce(World& world, Broker& broker, int node) {
  VARVE_TRY_ASSIGN(auto producer, producer_of(world, broker));
  for (;;) {
    pace(world, world.features.is_light ? 200ms : 500ms);
    const Time began = scheduler().now();
    const auto write =
        !world.features.is_light && dice().one_in(6) ? append_without_waiting : append_alone;
    const auto appended = write(world, producer, any_partition(world));
    if (!world.node(node).is_troubled) world.append_times.push_back(scheduler().now() - began);
    if (!appended && dice().one_in(3)) return appended.error();
  }
}

Result<void> transact(World& world, Broker& broker, int node) {
  // Sometimes it fences the producer of another node.
  const int owner = dice().one_in(4) ? pick_number(dice(), 1, world.features.nodes) : node;
  const std::string id = fmt::format("writer{}", owner);
  VARVE_TRY_ASSIGN(auto producer, producer_of(world, broker, id));
  const int number = ++world.producers_started[id];
  for (;;) {
    pace(world, 1500ms);
    VARVE_TRY_ASSIGN(auto transaction, producer.begin());
    const WriteId write = world.ledger.begin_write(true);
    std::map<PartitionId, std::int64_t> last;
    for (int left = pick_number(dice(), 1, 4); left > 0; --left) {
      const PartitionId to = any_partition(world);
      VARVE_TRY_ASSIGN(last[to], append(world, producer, write, to));
      scheduler().sleep(scheduler().vary(100ms));
    }
    // Long ones overlap each other, and the rolls and compactions of their partitions.
    if (!world.features.is_light && dice().one_in(3))
      scheduler().sleep(pick_number(dice(), 1, 8) * 1s);
    if (dice().one_in(3)) {
      VARVE_TRY(transaction.abort());
      count("client.aborted");
      continue;
    }
    world.ledger.request_commit(write);
    count("request.commit");
    VARVE_TRY(transaction.commit());
    world.ledger.acknowledge(write);
    count("client.committed");
    // Another producer may have the next epoch, but only one that has started can use it.
    using enum stream::TransactionState;
    if (world.producers_started[id] == number)
      world.durability.check_commit(
          transaction_promise(id, {prepare_commit, complete_commit, empty}), last);
  }
}

Result<void> read_around(World& world, Broker& broker, int /*node*/) {
  for (;;) {
    pace(world, world.features.is_light ? 500ms : 1s);
    const PartitionId partition = any_partition(world);
    const auto end = static_cast<int>(world.ledger.partitions()[partition].end());
    const int from = pick_number(dice(), dice().one_in(3) ? 0 : std::max(0, end - 5), end);
    VARVE_TRY(read_once(world, broker, partition, from));
    if (world.features.consumer_group) VARVE_TRY(check_group_offset(world, broker, partition));
  }
}

// Calls between nodes may arrive late or twice, but never after a later one of the same sender.
Result<void> count_in_offset(World& world, Broker& broker, int /*node*/) {
  const std::string group = fmt::format("counter{}", dice().bits());
  const stream::TopicPartition partition = world.ledger.partitions()[0].address();
  std::uint64_t era = world.era;
  for (std::int64_t next = 1, committed = 0;; ++next) {
    count("request.offset");
    const stream::CommitOffsets commit{{group}, {{partition, 0, -1, std::to_string(next)}}};
    if (broker.service()->ask(commit).items.at(0) == stream::Errc::none) committed = next;
    pace(world, 600ms);
    const auto reply = broker.service()->ask(stream::FetchOffsets{group, {{partition}}});
    if (std::exchange(era, world.era) != world.era || world.repairs.may_lack_replicas())
      committed = 0;
    const stream::CommittedOffset& found = reply.offsets.at(0);
    if (reply.error == stream::Errc::none && found.error == stream::Errc::none &&
        std::stoll("0" + found.metadata) < committed)
      violate("offsets do not go back",
              fmt::format("{} has the commit '{}', not {}", group, found.metadata, committed));
  }
}

template <class Message>
RecordId see(Ledger& ledger, const Message& message) {
  return ledger.see(ledger.find(message.topic, message.partition), message.record);
}

// The transaction also has a record, which is visible only together with the offsets.
Result<void> commit_in_transaction(World& world, Broker& broker, int node,
                                   stream::Consumer& consumer) {
  VARVE_TRY_ASSIGN(auto producer, producer_of(world, broker, fmt::format("copier{}", node)));
  VARVE_TRY_ASSIGN(auto transaction, producer.begin());
  const WriteId write = world.ledger.begin_write(true);
  VARVE_TRY(append(world, producer, write, any_partition(world)));
  world.ledger.request_commit(write);
  VARVE_TRY(transaction.commit(consumer));
  world.ledger.acknowledge(write);
  count("client.committed_with_consumer");
  return {};
}

// The ledger checks that only records that may be gone are passed over. Damage is left to its repair.
Result<void> skip_missing(stream::Consumer& consumer, const Error& error) {
  const auto available = error.available_offsets();
  for (const stream::Location& one : consumer.resume_points())
    if (available && one.offset == available->begin) VARVE_TRY(consumer.seek(one));
  return {};
}

Result<void> consume(World& world, Broker& broker, int node) {
  VARVE_TRY_ASSIGN(auto consumer, broker.consumer(topic_names(world),
                                                  {.group = "readers", .session_timeout = 8s}));
  for (;;) {
    const auto next = consumer.next(2s);
    if (!next.has_value()) {
      if (next.error() != stream::Errc::offset_out_of_range) return next.error();
      VARVE_TRY(skip_missing(consumer, next.error()));
      continue;
    }
    const auto& message = *next;
    if (!message) continue;
    world.ledger.see_in_group(see(world.ledger, *message));
    if (!dice().one_in(6)) continue;
    const auto positions = consumer.positions();
    const bool is_transactional = world.features.transactions && dice().one_in(4);
    if (!(is_transactional ? commit_in_transaction(world, broker, node, consumer)
                           : consumer.commit()))
      continue;
    count("client.offsets_committed");
    for (const stream::Location& one : positions)
      world.ledger.commit_offset(world.ledger.find(one.topic, one.partition),
                                 static_cast<std::int64_t>(one.offset.value));
    if (dice().one_in(3)) world.durability.check_table(Table::groups);
  }
}

struct HeldRecord {
  stream::Location place;
  RecordId id = 0;
  int node = 0;
  Time since = scheduler().now();
};

Result<void> accept_or_release(World& world, stream::ShareConsumer& consumer,
                               const HeldRecord& held) {
  // As in Kafka, anyone may acknowledge a record that is finished or deleted.
  const auto is_taken = [&] {
    const Ledger::Record& record = world.ledger.record(held.id);
    return record.shared_to != 0 && record.shared_to != held.node &&
           record.shared_at > held.since && !world.ledger.may_be_gone(held.id);
  };
  const bool was_taken = is_taken();
  if (!was_taken) world.ledger.allow_finish(held.id);
  const bool accepts = !dice().one_in(10);
  VARVE_TRY(consumer.acknowledge(
      held.place, accepts ? stream::Disposition::accept : stream::Disposition::release));
  VARVE_TRY(consumer.commit());
  if (was_taken && is_taken())
    violate("only the holder of a lock acknowledges a record", world.ledger.describe(held.id));
  if (accepts) world.ledger.accept(held.id);
  count("client.shared");
  return {};
}

void check_accepted(World& world, Broker& broker, PartitionId in) {
  const Ledger::Partition& partition = world.ledger.partitions()[in];
  const auto topic = broker.service()->catalog().topic(partition.topic.name);
  // After a loss, the group may be rewound at any time.
  if (!topic || partition.lost_end > 0 || world.repairs.may_lack_replicas()) return;
  std::vector<std::int64_t> accepted;
  for (const auto& [offset, one] : partition.records)
    if (world.ledger.record(one).accepted_at != simos::never) accepted.push_back(offset);
  count("check.accepted");
  TablePromise promise = share_promise("workers", topic->id, partition.index, accepted);
  bool has_pages = false;
  promise.part_holds = [&, holds = promise.part_holds](auto key, auto value) {
    has_pages = true;
    return holds(key, value);
  };
  world.durability.check_entry(promise);
  if (has_pages) count("check.share_pages");
}

Result<void> share(World& world, Broker& broker, int node) {
  // With more, next() may return a record whose lock has long ended.
  VARVE_TRY_ASSIGN(auto consumer, broker.share_consumer(topic_names(world),
                                                        {.group = "workers", .records_max = 1}));
  JobLocks locks(world, node);
  std::vector<HeldRecord> slow;  // they leave gaps between finished ones
  const auto finish_slow_ones = [&]() -> Result<void> {
    for (const HeldRecord& held : std::exchange(slow, {})) {
      locks.give_up(held.id);
      VARVE_TRY(accept_or_release(world, consumer, held));
    }
    return {};
  };
  for (;;) {
    const Time asked_at = scheduler().now();
    VARVE_TRY_ASSIGN(const auto message, consumer.next(2s));
    if (world.features.queues) notice_full_queue(broker);
    if (!message) {
      VARVE_TRY(finish_slow_ones());
      continue;
    }
    const RecordId id = see(world.ledger, *message);
    world.diagnoses.see_job();
    world.ledger.see_in_share_group(id, node, asked_at);
    locks.take(id, asked_at);
    if (message->delivery_count >= 5) world.ledger.allow_finish(id);  // the default limit
    if (!world.features.queues && dice().one_in(6)) {
      slow.push_back({message->location(), id, node});
      if (slow.size() > 3) VARVE_TRY(finish_slow_ones());
      continue;
    }
    locks.give_up(id);
    VARVE_TRY(world.features.queues
                  ? world.queue.work_on(world.ledger, consumer, *message, id)
                  : accept_or_release(world, consumer, {message->location(), id, node}));
    if (world.ledger.record(id).accepted_at == scheduler().now() && dice().one_in(12))
      check_accepted(world, broker, world.ledger.record(id).partition);
  }
}

}  // namespace

void pace(const World& world, Time interval) {
  do {
    scheduler().sleep(scheduler().vary(world.features.paced(interval) * world.features.nodes));
  } while (!world.clients_write);
}

std::vector<Node::Task> clients_of(World& world, int node) {
  std::vector<Node::Task> clients;
  const auto add = [&](const char* name, Result<void> (*client)(World&, Broker&, int)) {
    clients.emplace_back([&world, node, name, client](Broker& broker) {
      note(Detail::events,
           fmt::format("{}: {}", name, client(world, broker, node).error().message()));
    });
  };
  add("producer", produce);
  add("reader", read_around);
  if (world.features.consumer_group) add("counter", count_in_offset);
  if (world.features.fetch_sessions) add("fetch session", read_in_session);
  if (world.features.transactions) add("transaction", transact);
  if (world.features.consumer_group && node <= 3) add("consumer", consume);
  if (world.features.has_share_consumer(node)) add("share consumer", share);
  if (!world.features.is_light)
    clients.emplace_back(
        [&world, node](Broker& broker) { world.diagnoses.insist(world.node(node), broker); });
  return clients;
}

Result<void> write_once(World& world, Broker& broker, PartitionId to) {
  VARVE_TRY_ASSIGN(auto producer, producer_of(world, broker));
  return append_alone(world, producer, to);
}

Result<std::int64_t> read_once(World& world, Broker& broker, PartitionId in, std::int64_t from) {
  const int bytes_max = pick<int>(dice(), {1, 4000, 16'000, 16'000});
  const stream::FetchRequest request{{{world.ledger.partitions()[in].address(), from, bytes_max}},
                                     stream::Isolation::read_committed,
                                     500ms};
  auto all = stream::wait_for<stream::FetchResult>(
      [&](const auto& done) { broker.service()->fetch(request, done); });
  return see_fetched(world, in, from, std::move(all.at(0)));
}

Result<void> check_group_offset(World& world, Broker& broker, PartitionId of) {
  const std::int64_t promised = world.ledger.partitions()[of].group_offset;
  const auto reply = broker.service()->ask(
      stream::FetchOffsets{"readers", {{world.ledger.partitions()[of].address()}}});
  VARVE_TRY(stream::Status{reply.error}.result());
  const stream::CommittedOffset& stored = reply.offsets.at(0);
  VARVE_TRY(stream::Status{stored.error}.result());
  if (stored.offset < promised)
    violate("offsets do not go back",
            fmt::format("the group has committed {} of {}, but gets {}", promised,
                        world.ledger.partitions()[of].name(), stored.offset));
  return {};
}

}  // namespace varve::cluster_sim
