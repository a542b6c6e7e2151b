#include "cluster_sim/replicas.hpp"

#include <algorithm>

#include "stream/node/node_service.hpp"
#include "varve/stream/codec.hpp"

namespace varve::cluster_sim {
namespace {

// What the batches of one log imply. It uses no code of the broker's producer state.
struct LogSummary {
  struct Ended {
    stream::AbortedTransaction range;
    bool commits = false;
  };

  void add(const stream::StoredView& stored) {
    const stream::BatchHeader& header = stored.header;
    const std::int64_t producer = header.producer.id;
    if (const auto commits = stream::marker_commits(stored.batch, header)) {
      if (const auto first = open.extract(producer))
        ended.push_back({{producer, first.mapped(), header.base_offset}, *commits});
    } else if (producer >= 0) {
      last_batches[producer] = header;
      if (header.transactional()) open.emplace(producer, header.base_offset);
    }
  }

  std::map<std::int64_t, stream::BatchHeader> last_batches;  // by producer
  std::map<std::int64_t, std::int64_t> open;                 // first offsets, by producer
  std::vector<Ended> ended;
};

std::optional<LogSummary> summarize_log(const stream::PartitionView& view) {
  LogSummary summary;
  Reader reader = view.log->core().reader(stream::as_offset(view.local_start),
                                          {stream::as_offset(view.end), Visible::appended});
  for (;;) {
    const auto batch = reader.next_batch(stream::batch_codec_id);
    if (!batch.has_value()) return std::nullopt;
    if (!*batch) return summary;
    if (const auto stored = stream::view_stored(**batch)) summary.add(*stored);
  }
}

// These two return an empty text if the state agrees with the log.

std::string transaction_problem(const LogSummary& log, const stream::PartitionView& view,
                                const std::vector<stream::AbortedTransaction>& aborted,
                                bool is_compacted) {
  // It shows nothing, as after a Raft snapshot, or while a transaction with deleted records is open.
  if (view.stable == view.local_start) return {};
  std::int64_t stable = view.high_watermark;
  for (const auto& [producer, first] : log.open) stable = std::min(stable, first);
  // A snapshot may have an open transaction whose batches were compacted once it had ended.
  if (is_compacted ? view.stable > stable : view.stable != stable)
    return fmt::format("has the last stable offset {}, not {}", view.stable, stable);
  for (const LogSummary::Ended& one : log.ended) {
    const bool is_listed = std::ranges::count(aborted, one.range.marker_offset,
                                              &stream::AbortedTransaction::marker_offset) != 0;
    if (is_listed == one.commits)
      return fmt::format("has the wrong outcome for the transaction in [{}, {}]",
                         one.range.first_offset, one.range.marker_offset);
  }
  return {};
}

std::string sequence_problem(const LogSummary& log, const stream::ProducerState& state) {
  for (const auto& [producer, batch] : log.last_batches) {
    const auto known = state.describe(producer);
    if (known && known->producer.epoch > batch.producer.epoch) continue;
    if (!known || known->producer != batch.producer ||
        known->last_sequence != batch.base_sequence + batch.count - 1)
      return fmt::format("does not know the batch at {} as the last of producer {}",
                         batch.base_offset, producer);
  }
  return {};
}

void check_producers(const stream::Partition& replica, const stream::PartitionView& view,
                     bool is_compacted, const std::string& name) {
  const auto aborted = replica.aborted(view.local_start, view.end);
  std::int64_t state_end = 0;
  const auto state =
      stream::ProducerState::decode(replica.export_producers().value_or(""), state_end);
  const auto log = summarize_log(view);
  // Other threads have run meanwhile.
  const stream::PartitionView later = replica.replica_view();
  if (!log || later.log != view.log || later.local_start != view.local_start ||
      later.aborted_revision != view.aborted_revision)
    return;
  std::string problem = transaction_problem(*log, view, aborted, is_compacted);
  if (problem.empty() && state && state_end == view.end && !state->is_partial() && !is_compacted)
    problem = sequence_problem(*log, *state);
  if (!problem.empty()) violate("a replica's producers agree with its log", name + " " + problem);
}

// `deleted_end` was acknowledged before the process started.
void check_replica(World& world, Node& node, PartitionId id, const stream::Partition& replica,
                   const stream::PartitionView& view, std::int64_t deleted_end) {
  const Ledger::Partition& partition = world.ledger.partitions()[id];
  const std::string name = fmt::format("{} on node {}", partition.name(), node.host.id);
  const bool is_compacted = partition.topic.is_compacted;
  count("check.replica");
  if (!world.repairs.may_lack_replicas()) {
    if (view.start < std::min({deleted_end, partition.deleted_end, view.high_watermark}))
      violate("a replica hides deleted records from its start",
              fmt::format("{} starts at {}, not {}", name, view.start, deleted_end));
    const std::int64_t durable = stream::as_number(view.log->core().durable_offset());
    world.durability.check_replica(node, id, view.local_start, view.end, durable);
  }
  check_producers(replica, view, is_compacted, name);
}

}  // namespace

void watch_replicas(World& world, Node& node, stream::Broker& broker, const bool& is_open) {
  const stream::BrokerNode& parts =
      dynamic_cast<stream::NodeService&>(broker.service()->direct()).node();
  // A node of a cluster registers later than this, and then waits for the metadata.
  std::vector<std::int64_t> deleted_ends(world.ledger.partitions().size());
  std::ranges::transform(world.ledger.partitions(), deleted_ends.begin(),
                         &Ledger::Partition::deleted_end);
  std::vector<std::weak_ptr<stream::PartitionLog>> checked(deleted_ends.size());
  const Time interval = world.features.is_tiny ? 4s : 30s;
  Time due_at = scheduler().now() + interval;
  Time delay = 1ms;  // a replica shows its log a little after the event
  while (is_open) {
    const bool is_due = scheduler().now() >= due_at;
    if (is_due) due_at = scheduler().now() + interval;
    for (PartitionId id = 0; id < checked.size(); ++id) {
      const auto replica = parts.find_partition(world.ledger.partitions()[id].address());
      const stream::PartitionView view =
          replica ? replica->replica_view() : stream::PartitionView();
      // A single broker has its log before it has replayed it.
      if (!view.log || !(view.replicated || view.status.ok())) continue;
      const bool is_new = std::exchange(checked[id], view.log).lock() != view.log;
      if (is_new || is_due) check_replica(world, node, id, *replica, view, deleted_ends[id]);
      if (is_new && view.end > 0) count("restart.replica");
    }
    const bool is_opening = scheduler().wait(&node, std::min(scheduler().now() + delay, due_at));
    delay = is_opening ? 1ms : std::min(2 * delay, interval);
  }
}

}  // namespace varve::cluster_sim
