#include "cluster_sim/progress.hpp"

#include "cluster_sim/writes.hpp"
#include "simos/network.hpp"
#include "stream/api/service.hpp"
#include "varve/cluster/admin.hpp"

namespace varve::cluster_sim {
namespace {

bool is_healthy(const World& world, const Node& node) {
  const simos::Disk& disk = node.disk;
  return node.answers() && !disk.is_full && !disk.has_failed && !disk.fails_reads &&
         disk.sync_latency == world.features.sync_latency && node.host.clock_error == Time() &&
         node.delayed_until < scheduler().now() && world.repairs.lost_node != node.host.id;
}

}  // namespace

void Progress::see_event(const LogEvent& event) {
  if (event.name != "partition_moving" && event.name != "partition_moved") return;
  moved_at_ = scheduler().now();
  may_miss_move_ = true;
}

void Progress::sample_faults() {
  for (const Node& from : world_.nodes) {
    auto& started = started_[from.host.id];
    if (started.first != from.session()) started = {from.session(), scheduler().now()};
    for (const Node& to : world_.nodes) {
      const simos::Link& link = simos::network().link(from.host.id, to.host.id);
      const bool works = &from == &to ? is_healthy(world_, from)
                                      : !link.is_cut && link.bytes_per_second >= 100'000'000;
      if (!works) faulty_at_[{from.host.id, to.host.id}] = scheduler().now();
    }
  }
}

bool Progress::is_sound(Side side) const {
  return std::ranges::none_of(faulty_at_, [side](const auto& fault) {
    const Side ends = (1u << fault.first.first) | (1u << fault.first.second);
    return (side & ends) == ends && fault.second >= scheduler().now() - limit;
  });
}

// As Kafka's clients do, it writes to a node that claims to lead.
void Progress::probe(PartitionId id) {
  for (Node& node : world_.nodes) {
    if (!node.answers()) continue;
    node.post(node.session(), [&world = world_, id](stream::Broker& broker) {
      const stream::TopicPartition address = world.ledger.partitions()[id].address();
      const stream::Catalog& catalog = broker.service()->catalog();
      const auto topic = catalog.topic(address.topic);
      if (!topic || (catalog.cluster() &&
                     catalog.cluster()->self !=
                         topic->partitions.at(static_cast<std::size_t>(address.partition)).leader))
        return;
      count("check.probe");
      start_write(world, broker.service()->direct(), id, Ack::disk);
    });
  }
}

void Progress::judge(PartitionId id, Side side) {
  const Ledger::Partition& partition = world_.ledger.partitions()[id];
  const auto is_inside = [side](const Node& node) { return (side & (1u << node.host.id)) != 0; };
  Node& asked = *std::ranges::find_if(world_.nodes, is_inside);
  std::vector<cluster::PartitionDescription> all;
  if (asked.membership)
    asked.call(
        [&](stream::Broker& broker) { all = cluster::Admin(broker).partitions().value_or(all); });
  // Whether the side can elect a leader, and has `copies` of the group's replicas.
  const auto can_serve = [&](std::string_view topic, int index, int copies) {
    if (!asked.membership) return true;
    const auto group = std::ranges::find_if(
        all, [&](const auto& one) { return one.topic == topic && one.partition == index; });
    if (group == all.end()) return false;
    int margin = 0;
    for (const cluster::ReplicaDescription& replica : group->replicas) {
      const auto node = std::ranges::find(world_.nodes, replica.node, &Node::id);
      const bool has = node != world_.nodes.end() && is_inside(*node);
      if (!has && group->moving) return false;
      if (has) --copies;
      if (replica.votes) margin += has ? 1 : -1;
    }
    return margin > 0 && copies <= 0;
  };
  // Without the controller, the side may not know of a move. A sole voter cannot tell whether its
  // log is whole, so it needs the coordinator after a restart.
  const bool has_restarted = std::ranges::any_of(world_.nodes, [&](const Node& node) {
    return is_inside(node) && started_[node.host.id].second >= waiting_since_[id];
  });
  const int quorum = std::max(partition.topic.write_quorum, world_.topic_of(id).asked_quorum);
  if (!can_serve(partition.topic.name, partition.index, quorum) ||
      (may_miss_move_ && !can_serve(cluster::metadata_topic, 0, 1)) ||
      (partition.topic.write_quorum == 1 && has_restarted &&
       !can_serve(cluster::coordinator_topic, 0, 1)))
    return;
  const Time stalled = scheduler().now() - waiting_since_[id];
  if (stalled > limit && is_sound(side) && moved_at_ < scheduler().now() - limit)
    violate("a partition with a healthy quorum accepts writes",
            fmt::format("{} has accepted none for {} s, although the nodes {:b} (a bit each, from "
                        "the right) are healthy",
                        partition.name(), stalled / 1s, side >> 1));
}

void Progress::watch() {
  constexpr int samples_per_round = 10;
  for (;;) {
    for (int i = 0; i < samples_per_round; ++i) {
      scheduler().sleep(100ms);
      sample_faults();
    }
    const Side all = (2u << world_.features.nodes) - 2;
    if (is_sound(all) && moved_at_ < scheduler().now() - 3s) may_miss_move_ = false;
    const bool is_due =
        world_.clients_write && !world_.is_flooded && !world_.repairs.may_lack_replicas();
    for (PartitionId id = 0; id < world_.ledger.partitions().size(); ++id) {
      if (!is_due || world_.ledger.partitions()[id].topic.flush_ms > 0) see_write(id);
      const Time stalled =
          scheduler().now() - waiting_since_.try_emplace(id, scheduler().now()).first->second;
      if (stalled > limit / 3) probe(id);
      if (stalled <= limit) continue;
      for (Side side = all; side != 0; side -= 2) {
        bool is_largest = is_sound(side);
        for (Side more = 2; is_largest && more <= all; more *= 2)
          is_largest = (side & more) != 0 || !is_sound(side | more);
        if (is_largest) judge(id, side);
      }
    }
  }
}

}  // namespace varve::cluster_sim
