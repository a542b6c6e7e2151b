// What an operator does to a running cluster.
#include <algorithm>

#include <fmt/ranges.h>

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "cluster_sim/coverage.hpp"
#include "cluster_sim/custody.hpp"
#include "cluster_sim/writes.hpp"
#include "stream/api/service.hpp"
#include "varve/cluster/admin.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/encrypt/keys.hpp"
#include "varve/tier/archive.hpp"

namespace varve::cluster_sim {
namespace {

bool reassign(Scene& scene, const Node* avoided, const Node* preferred = nullptr) {
  const Topic topic = pick(scene.random, scene.world.topics);
  const int partition = pick_number(scene.random, 0, topic.partitions - 1);
  std::vector<std::int32_t> ids;
  for (const Node& node : scene.world.nodes)
    if (&node != avoided)
      ids.insert(ids.begin() + pick_number(scene.random, 0, static_cast<int>(ids.size())), node.id);
  if (preferred != nullptr) std::iter_swap(ids.begin(), std::ranges::find(ids, preferred->id));
  if (std::ssize(ids) < topic.replicas) return false;
  ids.resize(static_cast<std::size_t>(topic.replicas));
  note(Detail::steps, fmt::format("{}-{} goes to {}", topic.name, partition, fmt::join(ids, ",")));
  return scene.world.operate([&](stream::Broker& broker) {
    return cluster::Admin(broker).reassign(topic.name, partition, ids);
  });
}

// Every partition gets `replicas`. One is on the step's node, so its fault holds the move back.
bool resize(Scene& scene, int replicas) {
  Topic& topic = scene.world.topics.front();
  topic.replicas = std::max(topic.replicas, replicas);
  std::vector<std::int32_t> ids;
  for (const Node& node : scene.world.nodes)
    if (&node != &scene.node)
      ids.insert(ids.begin() + pick_number(scene.random, 0, static_cast<int>(ids.size())), node.id);
  ids.resize(static_cast<std::size_t>(replicas - 1));
  ids.push_back(scene.node.id);
  note(Detail::steps, fmt::format("{} goes to {}", topic.name, fmt::join(ids, ",")));
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    for (int partition = 0; partition < topic.partitions; ++partition)
      VARVE_TRY(cluster::Admin(broker).reassign(topic.name, partition, ids));
    return {};
  });
}

// By either setting. A request that fails may have taken effect.
bool set_quorum(Scene& scene) {
  Topic& topic = scene.world.topics.front();
  if (topic.replicas < 2) return false;
  const int quorum = scene.random.one_in(8) ? 1 : pick_number(scene.random, 2, topic.replicas);
  stream::TopicOptions options{.config = {{"write.quorum", "1"}, {"min.insync.replicas", "1"}}};
  const char* const name = scene.random.one_in(3) ? "write.quorum" : "min.insync.replicas";
  options.config[name] = std::to_string(quorum);
  note(Detail::steps, fmt::format("{} gets {}={}", topic.name, name, quorum));
  topic.asked_quorum = std::max(topic.asked_quorum, quorum);
  topic.confirmed_quorum = std::min(topic.confirmed_quorum, quorum);
  if (!scene.world.operate(
          [&](stream::Broker& broker) { return broker.alter_topic(topic.name, options); }))
    return false;
  topic.confirmed_quorum = quorum;
  topic.confirmed_at = scheduler().now();
  return true;
}

bool rebalance(Scene& scene) {
  return scene.world.operate([](stream::Broker& broker) -> Result<void> {
    VARVE_TRY(cluster::Admin(broker).rebalance());
    return {};
  });
}

bool cancel_moves(Scene& scene) {
  reassign(scene, &scene.node);
  scheduler().sleep(pick_number(scene.random, 0, 1500) * 1ms);
  return scene.world.operate([](stream::Broker& broker) -> Result<void> {
    for (const stream::Reassignment& one : broker.service()->catalog().reassignments())
      VARVE_TRY(
          cluster::Admin(broker).cancel_reassignment(one.partition.topic, one.partition.partition));
    return {};
  });
}

// The coordinator moves too.
bool drain_node(Scene& scene, bool sets_quorum) {
  World& world = scene.world;
  await_health(world);
  const std::int32_t id = scene.node.id;
  if (!world.operate(
          [id](stream::Broker& broker) { return cluster::Admin(broker).decommission_node(id); }))
    return false;
  world.aim.arm(scene.random.bits());
  if (sets_quorum) set_quorum(scene);
  scheduler().sleep(pick_number(scene.random, 1, 12) * 1s);
  world.aim.disarm();
  require_success(world, "recommissioning a node", [id](stream::Broker& broker) {
    return cluster::Admin(broker).recommission_node(id);
  });
  if (world.repairs.has_lost_disk) settle(world);
  return true;
}

bool abort_transactions(Scene& scene) {
  return scene.world.operate([](stream::Broker& broker) -> Result<void> {
    for (int left = 20; left > 0; --left, scheduler().sleep(200ms)) {
      VARVE_TRY_ASSIGN(const auto open, broker.transactions());
      for (const stream::TransactionInfo& one : open)
        if (one.transactional_id.starts_with("writer"))
          (void)broker.abort_transaction(one.transactional_id);
    }
    return {};
  });
}

// Nobody uses its id again, so only its timeout ends it.
bool abandon_transaction(Scene& scene) {
  World& world = scene.world;
  const std::string id = fmt::format("abandoned{}", scene.random.bits());
  const PartitionId to = scene.random.below(world.ledger.partitions().size());
  return world.operate([&](stream::Broker& broker) -> Result<void> {
    stream::Service& service = *broker.service();
    const auto started = service.ask(stream::InitProducer{id, 8s});
    VARVE_TRY(started.status.result());
    const stream::AddPartitionsToTransaction add{{id, started.producer},
                                                 {world.ledger.partitions()[to].address()}};
    VARVE_TRY(stream::Status{service.ask(add).items.at(0)}.result());
    const Batch batch = draw_batch(world, world.ledger.begin_write(true), to, 3);
    const auto request = request_for(world, batch, {{}, started.producer, 0, true});
    return stream::wait_for<stream::ProduceResult>(
               [&](const auto& done) { service.produce(request, done); })
        .status.result();
  });
}

bool delete_records(Scene& scene) {
  Ledger& ledger = scene.world.ledger;
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    for (PartitionId id = 0; id < ledger.partitions().size(); ++id) {
      if (id != 0 && scene.random.one_in(2)) continue;
      const Ledger::Partition& partition = ledger.partitions()[id];
      if (partition.topic.is_compacted) continue;
      const std::int64_t end =
          partition.end() * std::min(pick_number(scene.random, 1, 18), 10) / 10;
      note(Detail::steps, fmt::format("delete {} below {}", partition.name(), end));
      ledger.allow_deletion(id, end);
      const stream::DeleteRecords request{{partition.topic.name, partition.index}, end};
      VARVE_TRY(broker.service()->ask(request).status.result());
      ledger.confirm_deletion(id, end);
    }
    return {};
  });
}

// Enables tiering. `lowers`: it also sets the least local retention.
bool alter_tiering(Scene& scene, bool lowers) {
  for (Topic& topic : scene.world.topics) {
    if (topic.is_tiered ? !lowers || topic.local_bytes == 1 : !topic.becomes_tiered) continue;
    Topic altered = topic;
    altered.is_tiered = true;
    if (lowers) altered.local_bytes = 1;
    const bool done = scene.world.operate([&](stream::Broker& broker) {
      return broker.alter_topic(topic.name, options_of(altered));
    });
    if (done) topic = altered;
    return done;
  }
  return false;
}

bool toggle_caching(Scene& scene) {
  Topic& topic = scene.world.topics.front();
  if (topic.flush_ms == 0) return false;
  topic.caches_writes = !topic.caches_writes;
  scene.world.ledger.set_cached_until(topic.name, simos::never);
  const bool done = scene.world.operate(
      [&](stream::Broker& broker) { return broker.alter_topic(topic.name, options_of(topic)); });
  if (done && !topic.caches_writes && scene.random.one_in(2)) {
    await_health(scene.world);  // so that every leader knows
    scene.world.ledger.set_cached_until(topic.name, scheduler().now());
  }
  return done;
}

// Deletes a topic and creates it again. None of its records may come back.
bool replace_topic(Scene& scene) {
  const int replicas = std::min(3, scene.world.features.nodes);
  const Topic topic{"scratch", 1, replicas, replicas / 2 + 1, false, scene.world.features.store};
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    if (broker.remove_topic(topic.name) && !scene.node.membership)
      count_deletion(Deletion::folder_of_topic);
    VARVE_TRY(broker.create_topic(topic.name, options_of(topic)));
    VARVE_TRY_ASSIGN(auto producer, broker.producer());
    const std::string value(4000, 's');
    for (std::uint64_t expected = 0; expected < 8; ++expected) {
      VARVE_TRY_ASSIGN(const auto place, producer.append(topic.name, {.value = bytes(value)}));
      if (place.offset.value != expected)
        violate("a new topic is empty",
                fmt::format("record {} has offset {}", expected, place.offset.value));
    }
    return {};
  });
}

// A single broker becomes a cluster of one.
bool import_broker(Scene& scene) {
  Node& node = scene.node;
  if (node.membership) return false;
  node.stop();
  node.membership = {.listen = address_of_node(1), .peers = {address_of_node(1)}};
  const auto imported =
      cluster::import_encrypted_broker(node.disk.root(), *node.membership, node.options.cipher);
  if (!imported) violate("a broker can be imported", imported.error().message());
  node.disk.settle(false);
  scene.world.copy.reset();
  count_deletion(Deletion::imported_folder);
  return true;
}

// First every node gets the new key, and then each begins to use it.
bool rotate_key(Scene& scene) {
  if (std::exchange(scene.world.has_rotated_key, true)) return false;
  const encrypt::Key keys[] = {{1, {std::byte{1}}}, {2, {std::byte{2}}}};
  for (const encrypt::Key& active : keys) {
    for (Node& node : scene.world.nodes) {
      node.stop();
      node.options.cipher = encrypt::make_cipher(keys, active.id).value();
      await_health(scene.world);
    }
  }
  return true;
}

bool use_wrong_key(Scene& scene) {
  if (scene.world.repairs.has_lost_disk) return false;
  Node& node = scene.node;
  const encrypt::Key keys[] = {{1, {std::byte{9}}}};
  node.kill();
  const auto right = std::exchange(node.options.cipher, encrypt::make_cipher(keys, 1).value());
  node.start();
  scheduler().sleep(8s);
  node.kill();
  node.options.cipher = right;
  return true;
}

bool prune(Scene& scene) {
  std::set<std::string> prefixes;
  for (const auto& object : scene.world.store->objects)
    if (const auto at = object.first.find("history_"); at != std::string::npos)
      prefixes.insert(object.first.substr(0, at));
  const std::set<RecordId> archived = archived_records(scene.world);
  bool pruned = false;
  for (const std::string& prefix : prefixes) {
    auto archive = tier::Archive::open(scene.world.store, {.prefix = prefix});
    if (archive && archive->prune().value_or(0) != 0) pruned = true;
  }
  if (pruned) check_prune(scene.world, archived);
  return pruned;
}

}  // namespace

ActionTable operator_actions() {
  return {{"move", [](Scene& s) { return reassign(s, nullptr); }},
          {"move_away", [](Scene& s) { return reassign(s, &s.node); }},
          {"prefer", [](Scene& s) { return reassign(s, nullptr, &s.node); }},
          {"rebalance", rebalance},
          {"cancel_moves", cancel_moves},
          {"drain", [](Scene& s) { return drain_node(s, false); }},
          {"drain_with_quorum", [](Scene& s) { return drain_node(s, true); }},
          {"grow", [](Scene& s) { return resize(s, pick_number(s.random, 2, 3)); }},
          {"shrink", [](Scene& s) { return resize(s, pick_number(s.random, 1, 2)); }},
          {"set_quorum", set_quorum},
          {"abandon_transaction", abandon_transaction},
          {"abort_transactions", abort_transactions},
          {"delete_records", delete_records},
          {"alter_tiering", [](Scene& s) { return alter_tiering(s, true); }},
          {"enable_tiering", [](Scene& s) { return alter_tiering(s, false); }},
          {"toggle_caching", toggle_caching},
          {"replace_topic", replace_topic},
          {"rotate_key", rotate_key},
          {"wrong_key", use_wrong_key},
          {"import", import_broker},
          {"finish_upgrade",
           [](Scene& s) { return s.world.upgrade.request(pick_number(s.random, 0, 5000) * 1ms); }},
          {"claim", [](Scene& s) { return await(20s, [&] { return claim_store(s.world); }); }},
          {"prune", prune}};
}

}  // namespace varve::cluster_sim
