// Steps that measure how a small cluster copes with a sick node or link.
#include <malloc.h>

#include <algorithm>

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "simos/network.hpp"
#include "varve/cluster/admin.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

void require_at_most(std::string_view what, std::int64_t value, std::int64_t limit) {
  const std::string line = fmt::format("{}: {}, of at most {}", what, value, limit);
  note(Detail::none, line);
  if (value > limit) violate("the cluster routes around a sick node", line);
}

void must(World& world, const std::function<Result<void>(stream::Broker&)>& task) {
  if (!world.operate(task)) violate("a healthy majority serves requests", "one has failed");
}

std::int64_t sum_over_partitions(
    World& world, const std::function<std::int64_t(const cluster::PartitionDescription&)>& of) {
  std::int64_t sum = 0;
  must(world, [&](stream::Broker& broker) -> Result<void> {
    VARVE_TRY_ASSIGN(const auto all, cluster::Admin(broker).partitions());
    for (const cluster::PartitionDescription& one : all) sum += of(one);
    return {};
  });
  return sum;
}

std::int64_t sum_of_terms(World& world) {
  return sum_over_partitions(world, [](const auto& one) { return one.leader_epoch; });
}

std::int64_t led_by(World& world, std::int32_t node) {
  return sum_over_partitions(world, [node](const auto& one) { return one.leader == node; });
}

// In microseconds, of the appends that untroubled nodes have ended since the last call.
std::int64_t take_latency(World& world, std::size_t percentile) {
  std::vector<Time> all = std::exchange(world.append_times, {});
  std::sort(all.begin(), all.end());
  return all.empty() ? INT32_MAX : all[(all.size() - 1) * percentile / 100] / 1us;
}

std::int64_t watch_p99(World& world) {
  world.append_times.clear();
  scheduler().sleep(30s);
  return take_latency(world, 99);
}

void create_bulk_topic(World& world, std::uint32_t partitions) {
  stream::TopicOptions options{.partitions = partitions};
  options.config = {{"segment.bytes", partitions == 1 ? "16777216" : "1048576"}};
  if (partitions == 1) options.config["max.message.bytes"] = "8000000";
  must(world, [&](stream::Broker& broker) { return broker.create_topic("bulk", options); });
  await_health(world);
  scheduler().sleep(15s);  // for the preferred leaders
}

void fill_bulk_topic(World& world, int records, std::size_t record_bytes) {
  must(world, [&](stream::Broker& broker) -> Result<void> {
    VARVE_TRY_ASSIGN(auto producer, broker.producer());
    const std::string value(record_bytes, 'b');
    for (int i = 0; i < records; ++i) {
      const std::string key = std::to_string(i);
      VARVE_TRY(producer.append("bulk", {bytes(key), bytes(value)}));
    }
    return {};
  });
}

void require_health(stream::Broker& asked, const Node& node, std::string_view state) {
  const auto health =
      cluster::Admin(asked).health().value().at(static_cast<std::size_t>(node.id - 1));
  if (health.state != state || health.reason.empty() != (state == "up"))
    violate("a node's health is known", fmt::format("it is {}, not {}", health.state, state));
}

void require_health(Scene& scene, std::string_view state) {
  must(scene.world, [&](stream::Broker& broker) {
    require_health(broker, scene.node, state);
    return Result<void>();
  });
}

void require_recovery(Scene& scene) {
  await_health(scene.world);
  scheduler().sleep(5s);
  require_health(scene, "up");
}

void sick_disk(Scene& scene, std::string_view state, void (*sicken)(simos::Disk&)) {
  create_bulk_topic(scene.world, 3);  // idle leaders do not notice the disk by themselves
  const std::int64_t healthy = watch_p99(scene.world);
  scene.node.is_troubled = true;
  sicken(scene.node.disk);
  scheduler().sleep(15s);
  require_at_most("groups that it leads after 15 s", led_by(scene.world, scene.node.id), 0);
  require_health(scene, state);
  require_at_most("p99 in us, against twice the healthy one", watch_p99(scene.world), 2 * healthy);
  require_recovery(scene);
}

void healing(Scene& scene) {
  scene.node.is_troubled = scene.node.disk.has_failed = true;
  scheduler().sleep(45s);
  const auto on_it = [&](const cluster::PartitionDescription& one) {
    return std::ranges::count(one.replicas, scene.node.id, &cluster::ReplicaDescription::node);
  };
  require_at_most("replicas that it has after 45 s", sum_over_partitions(scene.world, on_it), 0);
  require_recovery(scene);
}

void cut_off(Scene& scene) {
  scene.world.isolate(scene.node);
  scheduler().sleep(10s);
  require_health(scene, "down");
  scene.node.call([&](stream::Broker& broker) { require_health(broker, scene.node, "cut-off"); });
  require_recovery(scene);
}

void equally_slow(Scene& scene) {
  const std::int64_t before = sum_of_terms(scene.world);
  for (Node& node : scene.world.nodes) node.disk.sync_latency = 500ms;
  scheduler().sleep(60s);
  require_at_most("new terms", sum_of_terms(scene.world) - before, 0);
}

void fail_over(Scene& scene, std::uint32_t partitions) {
  World& world = scene.world;
  create_bulk_topic(world, partitions);
  const std::int64_t before = sum_of_terms(world);
  const std::int64_t moved = led_by(world, scene.node.id);
  for (Node& node : world.nodes) node.disk.sync_latency = 300ms;
  scene.node.kill();
  const Time began = scheduler().now();
  await(2min, [&] { return led_by(world, scene.node.id) + led_by(world, -1) == 0; });
  const Time took = scheduler().now() - began;
  scheduler().sleep(30s);
  require_at_most(fmt::format("terms for {} leaders", moved), sum_of_terms(world) - before,
                  moved * 12 / 10);
  require_at_most("ms until all have leaders", took / 1ms, 20'000);
}

void slow_catch_up(Scene& scene) {
  constexpr int records = 300;
  constexpr std::int64_t record_bytes = 100'000;
  World& world = scene.world;
  create_bulk_topic(world, 8);
  scene.node.stop();
  fill_bulk_topic(world, records, record_bytes);
  const auto link_from = [&](const Node& other) -> simos::Link& {
    return simos::network().link(other.host.id, scene.node.host.id);
  };
  for (const Node& other : world.nodes)
    link_from(other) = {.latency = 1ms, .bytes_per_second = 1'000'000};
  scene.node.is_troubled = true;
  scene.node.start();
  world.append_times.clear();
  scheduler().sleep(8s);
  require_health(scene, "catching-up");
  const auto lags = [](const cluster::PartitionDescription& one) {
    return std::ranges::count(one.replicas, false, &cluster::ReplicaDescription::in_sync);
  };
  await(2min, [&] { return sum_over_partitions(world, lags) == 0; });
  std::int64_t sent = 0;
  for (const Node& other : world.nodes) sent += link_from(other).bytes;
  require_at_most("bytes that it lacks when it is in sync",
                  std::max<std::int64_t>(0, records * record_bytes - sent), 0);
  require_at_most("bytes sent", sent, records * record_bytes * 12 / 10);
  require_at_most("longest append in us", take_latency(world, 100), 5'000'000);
}

void large_batch(Scene& scene) {
  World& world = scene.world;
  create_bulk_topic(world, 1);
  const std::int64_t before = sum_of_terms(world);
  const auto leader = sum_over_partitions(
      world, [](const auto& one) { return one.topic == "bulk" ? one.leader : 0; });
  for (Node& from : world.nodes) {
    from.is_troubled = from.id != leader;  // so that the leader produces
    for (const Node& to : world.nodes)
      simos::network().link(from.host.id, to.host.id).bytes_per_second = 1'500'000;
  }
  fill_bulk_topic(world, 2, 6'000'000);
  scheduler().sleep(10s);
  require_at_most("new terms", sum_of_terms(world) - before, 0);
  const auto from = static_cast<int>(leader);
  require_at_most("bytes sent to a follower", simos::network().link(from, from % 3 + 1).bytes,
                  14'400'000);
}

// The nodes and their simulated disks share one heap.
void hung_follower(Scene& scene) {
  World& world = scene.world;
  const auto heap_mib = [&] {
    const auto heap = ::mallinfo2();
    auto used = static_cast<std::int64_t>(heap.uordblks + heap.hblkhd);
    for (const Node& node : world.nodes) used -= node.disk.durable_bytes();
    return used >> 20;
  };
  create_bulk_topic(world, 24);
  scene.node.is_troubled = scene.node.disk.hangs = true;
  const std::int64_t before = heap_mib();
  fill_bulk_topic(world, 1000, 200'000);
  require_at_most("MiB that all nodes have gained", heap_mib() - before, 128);
}

void cache_bulk_topic(World& world, const char* caches) {
  must(world, [&](stream::Broker& broker) {
    return broker.alter_topic("bulk", {.config = {{"write.caching", caches}}});
  });
}

// The scenario names no power loss as a cause, so a replica that suspects one fails it too.
void idle_cache(Scene& scene) {
  World& world = scene.world;
  create_bulk_topic(world, 3);
  cache_bulk_topic(world, "true");
  await_health(world);
  fill_bulk_topic(world, 60, 100);
  scheduler().sleep(8s);
  for (Node& node : world.nodes) node.cut_power(0);
  for (Node& node : world.nodes)
    if (&node != &scene.node) node.start();
  scheduler().sleep(10s);
  fill_bulk_topic(world, 60, 100);
}

void cache_setting(Scene& scene) {
  World& world = scene.world;
  create_bulk_topic(world, 100);
  for (Node& node : world.nodes) node.disk.sync_latency = 10ms;
  for (const char* const caches : {"true", "false"}) {
    world.append_times.clear();
    cache_bulk_topic(world, caches);
    scheduler().sleep(20s);
    require_at_most("longest append to another topic in us", take_latency(world, 100), 300'000);
    fill_bulk_topic(world, 200, 100);
  }
}

// The final audit finds an active segment that has outgrown segment.bytes.
void restore_and_write(Scene& scene) {
  for (const char* const action : {"back_up", "restore", "settle"})
    if (!all_actions().at(action)(scene)) violate("a backup can be restored", action);
  scheduler().sleep(45s);
}

}  // namespace

const std::map<std::string_view, void (*)(Scene&)>& scenarios() {
  static const std::map<std::string_view, void (*)(Scene&)> all{
      {"slow-disk",
       [](Scene& s) {
         sick_disk(s, "disk-slow", [](simos::Disk& disk) { disk.sync_latency = 500ms; });
       }},
      {"hung-disk",
       [](Scene& s) { sick_disk(s, "disk-hung", [](simos::Disk& disk) { disk.hangs = true; }); }},
      {"dead-disk",
       [](Scene& s) {
         sick_disk(s, "disk-failed", [](simos::Disk& disk) { disk.has_failed = true; });
       }},
      {"healing", healing},
      {"cut-off", cut_off},
      {"wrong-clock", wrong_clock},
      {"clock-jump", clock_jump},
      {"equally-slow", equally_slow},
      {"fail-over", [](Scene& s) { fail_over(s, 150); }},
      {"fail-over-1000", [](Scene& s) { fail_over(s, 1000); }},
      {"slow-catch-up", slow_catch_up},
      {"large-batch", large_batch},
      {"hung-follower", hung_follower},
      {"old-sole-voter", old_sole_voter},
      {"backup-yields", backup_yields},
      {"low-budget", low_budget},
      {"unforeseen-error", unforeseen_error},
      {"disk-model", disk_model},
      {"idle-cache", idle_cache},
      {"cache-setting", cache_setting},
      {"restore", restore_and_write}};
  return all;
}

}  // namespace varve::cluster_sim
