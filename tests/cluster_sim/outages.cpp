// Faults that destroy nothing which was synced.
#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "simos/network.hpp"
#include "stream/api/service.hpp"

namespace varve::cluster_sim {
namespace {

int other_node(Scene& scene) {
  const int nodes = scene.world.features.nodes;
  return (scene.node.host.id + pick_number(scene.random, 0, std::max(0, nodes - 2))) % nodes + 1;
}

// Most instants have nothing unsynced, and no message under way.
void await_activity(Scene& scene) {
  if (scene.random.one_in(4)) return;
  scheduler().wait(&scene.node.disk, scheduler().now() + 1s);
  const Features& features = scene.world.features;
  scheduler().sleep((features.sync_latency + features.link_latency) *
                    pick_number(scene.random, 0, 30) / 10);
}

double kept_share(Scene& scene) { return scene.random.one_in(2) ? 0 : scene.random.fraction(); }

void kill_node(Scene& scene) {
  await_activity(scene);
  scene.node.kill();
}

void cut_power(Scene& scene) {
  await_activity(scene);
  scene.world.lose_cache(scene.node);
  scene.node.cut_power(kept_share(scene));
}

void remount(Scene& scene) {
  await_activity(scene);
  scene.world.lose_cache(scene.node);
  scene.node.kill();
  scene.node.disk.lose_cache(kept_share(scene));
}

void cut_all_power(Scene& scene) {
  await_activity(scene);
  for (Node& node : scene.world.nodes) scene.world.lose_cache(node);
  for (Node& node : scene.world.nodes) node.cut_power(kept_share(scene));
}

void remount_all(Scene& scene) {
  await_activity(scene);
  for (Node& node : scene.world.nodes) scene.world.lose_cache(node);
  for (Node& node : scene.world.nodes) node.kill();
  for (Node& node : scene.world.nodes) node.disk.lose_cache(kept_share(scene));
}

void pause_node(Scene& scene) {
  await_activity(scene);
  scene.node.pause();
}

void isolate_node(Scene& scene) {
  await_activity(scene);
  scene.world.isolate(scene.node);
}

void cut_link(Scene& scene) {
  const int other = other_node(scene);
  scene.world.cut_link(scene.node.host.id, other);
  if (!scene.random.one_in(3)) scene.world.cut_link(other, scene.node.host.id);
}

void slow_link(Scene& scene) {
  simos::network().link(other_node(scene), scene.node.host.id) = {.latency = 80ms,
                                                                  .bytes_per_second = 500'000};
}

void crawl(Scene& scene) {
  scene.node.disk.sync_latency = 500ms;
  simos::network().link(other_node(scene), scene.node.host.id).bytes_per_second = 10'000;
}

void delay_messages(Scene& scene) {
  const Time delay = pick_number(scene.random, 1, 20) * 1s;
  simos::network().stall_connections(scene.node.host, delay);
  scene.node.delayed_until = std::max(scene.node.delayed_until, scheduler().now() + delay * 3 / 2);
}

void reset_connections(Scene& scene) {
  simos::network().stall_connections(scene.node.host, 2s);
  scene.node.delayed_until = std::max<Time>(scene.node.delayed_until, scheduler().now() + 3s);
  scheduler().sleep(900ms);
  simos::network().reset_connections(scene.node.host, pick_number(scene.random, 0, 10'000) * 1ms);
}

void shift_clock(Scene& scene) {
  for (Node& node : scene.world.nodes) node.host.clock_error = {};
  scheduler().sleep(4s);  // two that are wrong within one poll would be no minority
  scene.world.queue.distrust_clocks();
  scene.world.trusts_clocks = false;
  scene.node.host.clock_error = pick<Time>(scene.random, {-200h, -25h, -2min, 2min, 25h, 200h});
  if (!scene.node.answers() || !scene.random.one_in(3)) return;
  scene.node.kill();
  scene.node.start();
}

// A node is cut off while its request is on the way to the store.
void hold_request(Scene& scene) {
  World& world = scene.world;
  world.store->held_text =
      pick<const char*>(scene.random, {"/fork_", "/fork_", "/fork_", "/start_", ".segment"});
  world.store->on_hold = [&world](int host) {
    note(Detail::steps, "is isolated during a request to the store");
    world.isolate(world.node(host));
  };
}

void heal_node(Scene& scene) {
  scene.world.store->is_down = scene.world.store->hangs = scene.world.store->is_shaky = false;
  scene.world.heal(scene.node);
}

// The node and one other against the rest. Some partitions can have their majority on that side.
void split(Scene& scene) {
  const std::set<int> side{scene.node.host.id, other_node(scene)};
  for (const Node& from : scene.world.nodes)
    for (const Node& to : scene.world.nodes)
      if (side.contains(from.host.id) != side.contains(to.host.id))
        scene.world.cut_link(from.host.id, to.host.id);
}

// The node reaches one other at a time, except the controller, so it meets leaders with old metadata.
void rotate_links(Scene& scene) {
  World& world = scene.world;
  for (int other = world.features.nodes; other > 0; --other) {
    world.isolate(scene.node);
    std::int32_t controller = -1;
    world.operate([&](stream::Broker& broker) {
      controller = broker.service()->catalog().cluster()->controller;
      return Result<void>();
    });
    if (other == scene.node.host.id || world.node(other).id == controller) continue;
    world.heal_link(scene.node.host.id, other);
    scheduler().sleep(5s);
  }
}

// Groups fall asleep, and leaders release the entries that they keep in memory.
void idle(Scene& scene) {
  scene.world.clients_write = false;
  scheduler().sleep(14s);
  scene.world.clients_write = true;
}

void end_aim(Scene& scene) {
  scene.world.aim.disarm();
  if (scene.world.repairs.has_lost_disk) settle(scene.world);
}

void start_all(Scene& scene) {
  for (Node& node : scene.world.nodes) node.start();
}

void cut_store(Scene& scene) {
  scene.world.store->cut_since.emplace(scene.node.host.id, scheduler().now());
}

}  // namespace

ActionTable outage_actions() {
  const std::map<std::string_view, void (*)(Scene&)> all{
      {"wait", [](Scene&) {}},
      {"stop", [](Scene& s) { s.node.stop(); }},
      {"kill", kill_node},
      {"kill_all", [](Scene& s) { s.world.kill_all(); }},
      {"cut_power", cut_power},
      {"cut_all_power", cut_all_power},
      {"remount", remount},
      {"remount_all", remount_all},
      {"pause", pause_node},
      {"isolate", isolate_node},
      {"cut_link", cut_link},
      {"slow_link", slow_link},
      {"delay_messages", delay_messages},
      {"reset_connections", reset_connections},
      {"fill_disk", [](Scene& s) { s.node.disk.is_full = true; }},
      {"slow_disk", [](Scene& s) { s.node.disk.sync_latency = 60ms; }},
      {"hang_disk", [](Scene& s) { s.node.disk.hangs = true; }},
      {"crawl", crawl},
      {"shift_clock", shift_clock},
      {"cut_store", cut_store},
      {"stop_store", [](Scene& s) { s.world.store->is_down = true; }},
      {"hang_store", [](Scene& s) { s.world.store->hangs = true; }},
      {"shake_store", [](Scene& s) { s.world.store->is_shaky = true; }},
      {"hold_request", hold_request},
      {"deliver_request", [](Scene& s) { s.world.store->heal(); }},
      {"aim", [](Scene& s) { s.world.aim.arm(s.random.bits()); }},
      {"crash_again", [](Scene& s) { s.world.aim.arm_for_restart(s.random.bits()); }},
      {"end_aim", end_aim},
      {"heal", heal_node},
      {"split", split},
      {"rotate_links", rotate_links},
      {"idle", idle},
      {"heal_all", [](Scene& s) { s.world.heal_all(); }},
      {"start_first", [](Scene& s) { s.world.node(1).start(); }},
      {"start_all", start_all},
      {"settle", [](Scene& s) { settle(s.world); }}};
  ActionTable table;
  for (const auto& one : all) {
    table[one.first] = [act = one.second](Scene& scene) {
      act(scene);
      return true;
    };
  }
  return table;
}

}  // namespace varve::cluster_sim
