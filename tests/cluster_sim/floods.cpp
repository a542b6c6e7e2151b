// Clients that write far more than the others.
#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "stream/api/service.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

// Writes as much as the disk limit. Returns false if a record is refused.
bool write_flood(World& world, Time pause) {
  return world.operate([&](stream::Broker& broker) -> Result<void> {
    VARVE_TRY_ASSIGN(auto producer, broker.producer());
    const std::string value(500'000, 'f');
    for (std::uint64_t sent = 0; sent < World::disk_bytes_max; sent += value.size()) {
      VARVE_TRY(producer.append("flood", {.value = bytes(value)}));
      scheduler().sleep(pause);
    }
    return {};
  });
}

// Runs `flood` while the topic of that name exists, on one node.
bool with_flood_topic(World& world, const char* retention_bytes,
                      const std::function<void()>& flood) {
  await_health(world);
  if (world.features.evicts) world.ledger.allow_eviction(simos::never);
  world.is_flooded = true;
  stream::TopicOptions options{.partitions = 1};
  options.replicas = 1;
  options.config = {{"segment.bytes", "1048576"}, {"retention.bytes", retention_bytes}};
  const bool done =
      world.operate([&](stream::Broker& broker) { return broker.create_topic("flood", options); });
  if (done) flood();
  check_budgets(world);
  require_success(world, "deleting a topic on a full disk", [](stream::Broker& broker) {
    return broker.service()->catalog().topic("flood") ? broker.remove_topic("flood")
                                                      : Result<void>();
  });
  if (world.features.evicts) world.ledger.allow_eviction(scheduler().now() + 10s);
  world.is_flooded = false;
  return done;
}

// Tries to exceed the disk limit of one node.
bool flood_disk(Scene& scene) {
  return with_flood_topic(scene.world, "-1", [&] { write_flood(scene.world, 100ms); });
}

// A backup stalls after its cut, while a topic with a small retention gets more than the disk holds.
// Returns whether both succeed.
bool outrun_backup(Scene& scene) {
  World& world = scene.world;
  std::optional<bool> was_written;
  bool was_copied = false;
  stream::BackupOptions options{.time_percent = 100, .include_archived = false};
  options.progress = [&](std::uint64_t, std::uint64_t) {
    if (!was_written) was_written = write_flood(world, 300ms);
  };
  with_flood_topic(world, "1048576", [&] {
    const fs::path to = world.root / "outrun";
    was_copied = stream::backup_through(backup_channel(world), to, options).has_value();
    fs::remove_all(to);
  });
  return was_written.value_or(false) && was_copied;
}

// Makes the coordinator rewrite and trim its table.
bool flood_offsets(Scene& scene) {
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    stream::CommitOffsets commit{{"flood"}, {{{scene.world.topics[0].name, 0}, 0}}};
    std::string& metadata = commit.offsets[0].metadata;
    metadata.resize(4000);
    const Time deadline = scheduler().now() + 2min;  // on a slow disk
    for (int left = 300; left > 0 && scheduler().now() < deadline; --left) {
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

void backup_yields(Scene& scene) {
  if (!outrun_backup(scene)) violate("a backup yields to producers", "one of the two has failed");
  for (Node& node : scene.world.nodes) {
    node.call([](stream::Broker& broker) {
      if (broker.service()->counters().disk_refusals != 0)
        violate("a backup yields to producers", "a batch was refused");
    });
  }
}

ActionTable flood_actions() {
  return {{"flood", flood_disk},
          {"outrun_backup", outrun_backup},
          {"flood_offsets", flood_offsets},
          {"flood_values", flood_values}};
}

}  // namespace varve::cluster_sim
