// Stops a node if Admin::explain_stop allows it, and checks that this stops no partition.
#include "cluster_sim/actions.hpp"
#include "simos/network.hpp"
#include "stream/api/service.hpp"
#include "varve/cluster/admin.hpp"

namespace varve::cluster_sim {
namespace {

// Returns those that have taken no write in time.
std::set<PartitionId> await_writes(World& world, std::set<PartitionId> waiting, Time limit) {
  const Time began = scheduler().now();
  while (!waiting.empty() && scheduler().now() < began + limit) {
    for (const PartitionId id : waiting) world.progress.probe(id);
    scheduler().sleep(1s);
    std::erase_if(waiting, [&](PartitionId id) { return world.written_at[id] > began; });
  }
  return waiting;
}

bool has_leader_of(World& world, std::int32_t stream::ClusterView::*role) {
  bool has = false;
  for (Node& node : world.nodes) {
    if (!node.answers()) continue;
    node.call([&](stream::Broker& broker) {
      const auto view = broker.service()->catalog().cluster();
      has = has || (*view).*role == view->self;
    });
  }
  return has;
}

// A quorum across such a link works, but owes no write within Progress::limit. One that leads to
// the node to stop ends with it.
bool has_crawling_link(const Scene& scene) {
  const World& world = scene.world;
  return std::ranges::any_of(world.nodes, [&](const Node& from) {
    return std::ranges::any_of(world.nodes, [&](const Node& to) {
      return &to != &scene.node &&
             simos::network().link(from.host.id, to.host.id).bytes_per_second < 100'000;
    });
  });
}

// No test finds a damaged file that nothing has read yet.
bool has_hidden_damage(Scene& scene) {
  const Repairs& repairs = scene.world.repairs;
  if (!repairs.has_lost_disk || repairs.lost_node == scene.node.host.id) return false;
  if (repairs.is_wiped) return false;
  if (repairs.lost_node == 0) return true;
  const simos::Disk& disk = scene.world.node(repairs.lost_node).disk;
  return !disk.has_failed && !disk.fails_reads;
}

std::optional<cluster::StopExplanation> ask_any_node(Scene& scene) {
  Node& asked = scene.world.node(pick_number(scene.random, 1, scene.world.features.nodes));
  std::optional<cluster::StopExplanation> check;
  if (!asked.answers()) return check;
  asked.call([&](stream::Broker& broker) {
    const cluster::Admin admin(broker);
    const std::int32_t id = scene.node.id;
    if (auto found = scene.random.one_in(2) ? admin.reserve_stop(id) : admin.explain_stop(id))
      check = *std::move(found);
  });
  return check;
}

}  // namespace

bool stop_if_allowed(Scene& scene) {
  constexpr const char* rule = "a node that may be stopped is not needed";
  World& world = scene.world;
  if (!scene.node.answers() || world.repairs.may_lack_replicas() || has_crawling_link(scene) ||
      has_hidden_damage(scene))
    return false;
  const auto check = ask_any_node(scene);
  if (check && !check->blocking.empty()) count("check.stop_refused");
  if (!check || !check->blocking.empty()) return false;
  const auto is_protected = [&](std::string_view topic, int index) {
    return std::ranges::none_of(check->unprotected, [&](const cluster::PartitionDescription& one) {
      return one.topic == topic && one.partition == index;
    });
  };
  std::set<PartitionId> working;
  for (PartitionId id = 0; id < world.ledger.partitions().size(); ++id) {
    const Ledger::Partition& partition = world.ledger.partitions()[id];
    if (is_protected(partition.topic.name, partition.index)) working.insert(id);
  }
  for (const PartitionId id : await_writes(world, working, 2s)) working.erase(id);
  std::vector roles{std::pair{cluster::metadata_topic, &stream::ClusterView::controller},
                    std::pair{cluster::coordinator_topic, &stream::ClusterView::coordinator}};
  std::erase_if(roles, [&](const auto& role) {
    return !is_protected(role.first, 0) || !has_leader_of(world, role.second);
  });

  scene.node.stop();
  scheduler().sleep(1s);  // for the replies to earlier writes
  for (const PartitionId id : await_writes(world, working, Progress::limit))
    violate(rule, fmt::format("{} takes no write without node {}",
                              world.ledger.partitions()[id].name(), scene.node.host.id));
  for (const auto& role : roles)
    if (!await(Progress::limit, [&] { return has_leader_of(world, role.second); }))
      violate(rule,
              fmt::format("{} has no leader without node {}", role.first, scene.node.host.id));
  scene.node.start();
  return true;
}

}  // namespace varve::cluster_sim
