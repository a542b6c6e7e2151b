// Clients that write far more than the others.
#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "stream/api/service.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

// Tries to exceed the disk limit of one node.
bool flood_disk(Scene& scene) {
  World& world = scene.world;
  await_health(world);
  if (world.features.evicts) world.ledger.allow_eviction(simos::never);
  world.is_flooded = true;
  stream::TopicOptions options{.partitions = 1};
  options.replicas = 1;
  options.config = {{"segment.bytes", "1048576"}};
  const bool done = world.operate([&](stream::Broker& broker) -> Result<void> {
    VARVE_TRY(broker.create_topic("flood", options));
    VARVE_TRY_ASSIGN(auto producer, broker.producer());
    const std::string value(500'000, 'f');
    for (std::uint64_t sent = 0; sent < World::disk_bytes_max; sent += value.size()) {
      if (!producer.append("flood", {.value = bytes(value)})) break;
      scheduler().sleep(100ms);
    }
    return {};
  });
  check_budgets(world);
  require_success(world, "deleting a topic on a full disk", [](stream::Broker& broker) {
    return broker.service()->catalog().topic("flood") ? broker.remove_topic("flood")
                                                      : Result<void>();
  });
  if (world.features.evicts) world.ledger.allow_eviction(scheduler().now() + 10s);
  world.is_flooded = false;
  return done;
}

// Makes the coordinator rewrite and trim its table.
bool flood_offsets(Scene& scene) {
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    stream::CommitOffsets commit{{"flood"}, {{{scene.world.topics[0].name, 0}, 0}}};
    std::string& metadata = commit.offsets[0].metadata;
    metadata.resize(4000);
    for (int left = 300; left > 0; --left) {
      for (char& letter : metadata) letter = static_cast<char>(pick_number(scene.random, 'a', 'z'));
      VARVE_TRY(stream::Status{broker.service()->ask(commit).items.at(0)}.result());
    }
    return {};
  });
}

// Does the same to the metadata's table.
bool flood_values(Scene& scene) {
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    for (int left = 14; left > 0; --left) {
      VARVE_TRY(stream::wait_for<stream::Status>([&](const auto& done) {
                  broker.service()->catalog().write_values(
                      "flood", {{"key", scene.random.text(100'000)}}, done);
                }).result());
    }
    return {};
  });
}

}  // namespace

ActionTable flood_actions() {
  return {{"flood", flood_disk}, {"flood_offsets", flood_offsets}, {"flood_values", flood_values}};
}

}  // namespace varve::cluster_sim
