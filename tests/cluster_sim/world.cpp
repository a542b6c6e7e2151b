#include "cluster_sim/world.hpp"

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "cluster_sim/clients.hpp"
#include "simos/network.hpp"
#include "varve/encrypt/keys.hpp"

namespace varve::cluster_sim {

World::World(const Plan& plan, fs::path directory)
    : features(plan.features), root(std::move(directory)), topics(features.topics), ledger(topics) {
  std::vector<std::string> peers;
  for (int number = 1; number <= features.nodes; ++number) peers.push_back(address_of_node(number));
  const encrypt::Key keys[] = {{1, {std::byte{1}}}};
  for (const std::string& address : peers) {
    const int number = static_cast<int>(nodes.size()) + 1;
    Node& added = nodes.emplace_back(number, root / fmt::format("n{}", number));
    added.clients = clients_of(*this, number);
    stream::BrokerOptions& options = added.options;
    options.auto_create_topics = false;
    options.threads = 4;
    options.expiration_interval = 5s;
    // By default these depend on the real machine.
    options.memory_bytes = 256u << 20;
    options.descriptors_max = descriptors_max;
    if (!plan.scenario.empty()) options.node_partitions_max = 2000;
    options.disk.reserve_bytes = 4u << 20;
    if (features.disk_limit)
      options.disk = {disk_bytes_max,
                      features.evicts ? stream::WhenFull::delete_oldest : stream::WhenFull::refuse,
                      disk_bytes_max / 2};
    options.journal_bytes = features.journal ? journal_bytes : 0;
    if (features.encryption) options.cipher = encrypt::make_cipher(keys, 1).value();
    if (features.store) options.tier = {.store = store, .download_threads = 2};
    if (!features.is_cluster) continue;
    added.membership = cluster::Options{.listen = address, .peers = peers};
    if (features.self_healing) added.membership->heal_after = 10s;
  }
}

fs::path World::folder_of(const fs::path& directory, PartitionId partition) const {
  const std::string name = ledger.partitions()[partition].name();
  for (const auto& entry : fs::directory_iterator(directory))
    if (entry.path().stem() == name) return entry.path();
  return {};
}

bool World::operate(const std::function<Result<void>(stream::Broker&)>& task) {
  std::vector<Node*> usable;
  for (Node& one : nodes)
    if (one.answers() && !one.is_troubled) usable.push_back(&one);
  if (usable.empty()) return false;
  Result<void> result;
  pick(scheduler().random(), usable)->call([&](stream::Broker& broker) { result = task(broker); });
  if (!result) note(Detail::steps, "refused: " + result.error().message());
  return result.has_value();
}

void World::cut_link(int from, int to) { simos::network().link(from, to).is_cut = from != to; }

void World::isolate(Node& one) {
  one.is_troubled = true;
  for (const Node& other : nodes) {
    cut_link(one.host.id, other.host.id);
    cut_link(other.host.id, one.host.id);
  }
}

void World::heal_link(int one, int other) {
  simos::network().link(one, other) = simos::network().link(other, one) = {
      .latency = features.link_latency, .bytes_per_second = 100'000'000};
}

void World::heal(Node& one) {
  for (const Node& other : nodes) heal_link(one.host.id, other.host.id);
  store->cut_since.erase(one.host.id);
  one.disk.sync_latency = features.sync_latency;
  one.disk.is_full = one.disk.has_failed = one.disk.hangs = one.is_troubled = false;
  one.host.clock_error = {};
  one.start();
}

void World::heal_all() {
  store->heal();
  for (Node& one : nodes) heal(one);
}

void World::lose_cache(Node& one) {
  if (!features.write_caching) return;
  one.note_syncing();
  for (PartitionId id = 0; id < ledger.partitions().size(); ++id)
    if (!folder_of(one.disk.root(), id).empty())
      ledger.lose_cache(id, one.host.id, one.synced_until);
  // With a replica that must be rebuilt, too few intact ones may remain.
  if (has_unrepaired_loss && one.membership) needs_recovery = true;
}

void World::kill_all() {
  for (Node& one : nodes) one.kill();
}

stream::TopicOptions options_of(const Topic& topic) {
  stream::TopicOptions options{.partitions = static_cast<std::uint32_t>(topic.partitions),
                               .write_quorum = static_cast<std::uint32_t>(topic.write_quorum)};
  options.config = {{"segment.bytes", "16384"},
                    {"retention.bytes", std::to_string(topic.retention_bytes)},
                    {"retention.ms", std::to_string(topic.retention_ms)}};
  // No run lasts a day, so only a wrong clock gets there.
  if (topic.retention_ms < 0 && !topic.is_compacted) options.config["retention.ms"] = "86400000";
  if (topic.is_compacted) options.compaction = Compaction{.min_dirty_ratio = 0.1};
  if (topic.flush_ms > 0) {
    options.config["write.caching"] = topic.caches_writes ? "true" : "false";
    options.config["flush.ms"] = std::to_string(topic.flush_ms);
  }
  if (topic.is_tiered) {
    options.config["remote.storage.enable"] = "true";
    options.config["local.retention.bytes"] = std::to_string(topic.local_bytes);
  }
  return options;
}

void run(const Plan& plan, const fs::path& directory) {
  simos::Scheduler threads(plan.seed + (plan.schedule << 48));
  World world(plan, directory);
  note(Detail::steps, plan.features.describe());
  await_health(world);
  for (const Topic& topic : world.topics) {
    stream::TopicOptions options = options_of(topic);
    options.replicas = static_cast<std::uint32_t>(topic.replicas);
    if (!world.operate(
            [&](stream::Broker& broker) { return broker.create_topic(topic.name, options); }))
      violate("a healthy cluster serves requests", "creating " + topic.name);
  }
  if (world.features.queues) set_up_queue(world);
  await_health(world);
  world.clients_write = true;
  const ActionTable actions = all_actions();
  for (const Step& step : plan.steps) {
    note(Detail::steps, fmt::format("step {}: {} n{}", step.number, step.action, step.node));
    for (Node& one : world.nodes) one.note_syncing();
    Scene scene{world, world.node(step.node), Random(step.seed)};
    if (actions.at(step.action)(scene)) count(fmt::format("step.{}", step.action));
    scheduler().sleep(step.pause);
    check_budgets(world);
  }
  if (!plan.scenario.empty()) {
    const int node = std::min(static_cast<int>(plan.seed % 3) + 1, plan.features.nodes);
    Scene scene{world, world.node(node), Random(plan.seed)};
    scenarios().at(plan.scenario)(scene);
  }
  note(Detail::steps, "the faults end");
  audit_finally(world);
  pass();
}

}  // namespace varve::cluster_sim
