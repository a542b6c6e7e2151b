// Lost and damaged disks, copies of the cluster, and restores.
#include <algorithm>
#include <fstream>

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "cluster_sim/custody.hpp"
#include "stream/api/service.hpp"
#include "varve/cluster/restore.hpp"

namespace varve::cluster_sim {
namespace {

void copy_tree(const fs::path& from, const fs::path& to) {
  fs::remove_all(to);
  fs::copy(from, to, fs::copy_options::recursive);
}

void wipe(Node& node) {
  node.kill();
  fs::remove_all(node.disk.root());
  fs::create_directory(node.disk.root());
  node.disk.settle(true);
}

void replace_disk(Node& node, const fs::path& copy) {
  node.kill();
  copy_tree(copy, node.disk.root());
  node.disk.settle(true);
}

bool wipe_disk(Scene& scene) {
  if (!scene.world.repairs.lose_disk(scene.node)) return false;
  wipe(scene.node);
  return scene.world.repairs.is_wiped = true;
}

// Its replicas count as damaged, and are rebuilt when it works again.
bool fail_disk(Scene& scene) {
  if (!scene.world.repairs.lose_disk(scene.node)) return false;
  simos::Disk& disk = scene.node.disk;
  if (scene.random.one_in(4)) return disk.fails_reads = true;
  scheduler().wait(&disk, scheduler().now() + 1s);  // for a sync
  if (scene.random.one_in(2)) return disk.fails_once = true;
  disk.fails_reads = scene.random.one_in(2);
  return disk.has_failed = true;
}

bool damage_file(Scene& scene) {
  if (!scene.world.repairs.lose_disk(scene.node)) return false;
  scene.random.one_in(2) ? scene.node.stop() : scene.node.kill();
  std::vector<fs::path> files;
  for (const auto& file : fs::recursive_directory_iterator(scene.node.disk.root())) {
    // Damage to this folder needs an operator.
    const bool is_identity = file.path().parent_path().filename() == "_node";
    if (file.is_regular_file() && file.file_size() != 0 && !is_identity)
      files.push_back(file.path());
  }
  if (files.empty()) return false;
  std::sort(files.begin(), files.end());
  const fs::path file = pick(scene.random, files);
  std::string contents = simos::contents_of(file);
  const std::size_t used = std::max<std::size_t>(1, contents.find_last_not_of('\0') + 1);
  // The last bytes may be a checksum, which differs between runs with OpenSSL's random numbers.
  const std::size_t at = scene.random.below(std::min(contents.size(), (used + 63) / 64 * 64));
  const bool deletes = scene.random.one_in(4);
  note(Detail::steps, deletes ? "delete " + file.string()
                              : fmt::format("change byte {} of {}", at, file.string()));
  contents[at] = static_cast<char>(~contents[at]);
  std::ofstream(file, std::ios::binary) << contents;
  if (deletes) fs::remove(file);
  scene.node.disk.settle(false);
  return true;
}

bool copy_disk(Scene& scene) {
  copy_tree(scene.node.disk.root(), scene.world.root / "disk");
  return scene.world.has_disk_copy = true;
}

// The stamp shows the copy, so the node must wait if another one is down.
bool revert_disk(Scene& scene) {
  World& world = scene.world;
  if (!std::exchange(world.has_disk_copy, false)) return false;
  settle(world);
  world.repairs.lose_disk(scene.node);
  if (scene.random.one_in(2)) {
    const int next = scene.node.host.id % world.features.nodes + 1;
    Node& behind = world.node(next);
    behind.kill();
    scheduler().sleep(5s);
    copy_tree(scene.node.disk.root(), world.root / "disk");
    scheduler().sleep(15s);
    world.node(next % world.features.nodes + 1).kill();
    replace_disk(scene.node, world.root / "disk");
    scene.node.start();
    behind.start();
    scheduler().sleep(20s);
  } else {
    replace_disk(scene.node, world.root / "disk");
  }
  settle(world);
  return true;
}

// Two of five disks are lost while all replicas are in sync, so a forced recovery loses nothing.
bool lose_majority(Scene& scene) {
  World& world = scene.world;
  const auto has_few_replicas = [](const Topic& topic) { return topic.replicas < 3; };
  if (world.features.fragile_node != 0 ||
      std::any_of(world.topics.begin(), world.topics.end(), has_few_replicas))
    return false;
  world.clients_write = false;
  settle(world);
  scheduler().sleep(35s);  // for the retries of the last writes
  await_health(world);
  const int first = pick_number(scene.random, 1, 4);
  wipe(world.node(first));
  wipe(world.node(pick_number(scene.random, first + 1, 5)));
  world.clients_write = true;
  world.repairs.forced_recovery_at = scheduler().now() + 10s;
  settle(world);
  return true;
}

bool copy_directories(Scene& scene) {
  World& world = scene.world;
  if (world.repairs.has_lost_disk) return false;
  for (Node& node : world.nodes) node.stop();
  for (const Node& node : world.nodes) copy_tree(node.disk.root(), world.copy_path(node.host.id));
  world.copy = Copy{Copy::Kind::directories, world.ledger, world.topics};
  return true;
}

bool copy_while_running(World& world, Copy::Kind kind, const std::function<bool()>& copy) {
  const Ledger before = world.ledger;
  world.copy.reset();
  if (world.repairs.has_lost_disk || !copy()) return false;
  world.copy = Copy{kind, world.ledger, world.topics};
  world.copy->ledger.keep_promises_of(before);
  return true;
}

// One node may restart meanwhile.
bool take_backup(Scene& scene, const fs::path& to, stream::BackupOptions options) {
  bool restarts = scene.random.one_in(2);
  options.progress = [&](std::uint64_t, std::uint64_t) {
    if (!scene.node.answers() || !scene.random.one_in(3) || !std::exchange(restarts, false)) return;
    scene.random.one_in(2) ? scene.node.stop() : scene.node.kill();
    scene.node.start();
  };
  fs::remove_all(to);
  const auto report = stream::backup_through(backup_channel(scene.world), to, options);
  if (!report) note(Detail::steps, "refused: " + report.error().message());
  return report.has_value();
}

bool back_up(Scene& scene) {
  World& world = scene.world;
  stream::BackupOptions options{.include_archived = !scene.random.one_in(3)};
  const fs::path previous = world.root / "previous";  // it may be from before a restore
  if (scene.random.one_in(2)) take_backup(scene, previous, options);
  if (stream::directory_kind(previous) == stream::DirectoryKind::broker)
    options.previous = previous;
  const auto copy = [&] { return take_backup(scene, world.copy_path(1), options); };
  if (!copy_while_running(world, Copy::Kind::backup, copy)) return false;
  world.copy->has_archived_records = options.include_archived;
  return true;
}

bool snapshot_disks(Scene& scene) {
  World& world = scene.world;
  return copy_while_running(world, Copy::Kind::snapshots, [&] {
    for (int i = 0; i < world.features.nodes; ++i) {
      const Node& node = world.node((scene.node.host.id + i) % world.features.nodes + 1);
      copy_tree(node.disk.root(), world.copy_path(node.host.id));
      scheduler().sleep(world.features.sizes.snapshot_spread * pick_number(scene.random, 0, 250) /
                        1000);
    }
    return true;
  });
}

void restore_backup(World& world) {
  for (Node& node : world.nodes) wipe(node);
  Node& first = world.node(1);
  if (first.membership) {
    first.membership->peers = {first.membership->listen};
    first.membership->join.clear();
  }
  const auto restored = first.membership
                            ? cluster::restore_cluster(world.copy_path(1), first.disk.root(),
                                                       *first.membership, first.options.cipher)
                            : stream::restore_broker(world.copy_path(1), first.disk.root());
  if (!restored) violate("a backup can be restored", restored.error().message());
  first.disk.settle(true);
  if (world.nodes.size() == 1) return;
  for (Node& node : world.nodes) {
    node.membership->peers.clear();
    node.membership->join.clear();
    for (const Node& other : world.nodes)
      if (&other != &node) node.membership->join.push_back(other.membership->listen);
  }
}

// Leaves all nodes stopped.
bool restore(Scene& scene) {
  World& world = scene.world;
  const std::optional<Copy> copy = std::exchange(world.copy, std::nullopt);
  if (!copy) return false;
  check_custody(world);
  world.kill_all();
  world.store->heal();
  ++world.era;
  ++world.restores;
  scheduler().sleep(30s);  // for the messages that are under way
  if (copy->kind == Copy::Kind::backup) {
    restore_backup(world);
  } else {
    for (Node& node : world.nodes) replace_disk(node, world.copy_path(node.host.id));
  }
  if (copy->kind == Copy::Kind::snapshots)
    for (Node& node : world.nodes)
      node.options.restore_name = std::to_string(scheduler().now() / 1s);
  world.store->is_unclaimed = world.features.store;
  world.ledger.go_back_to(copy->ledger);
  ++world.era;  // for the clients that have begun meanwhile
  world.topics = copy->topics;
  world.queue.drop_promises();
  world.upgrade.see_restore();
  world.repairs.has_lost_disk = world.repairs.is_restoring = true;
  world.has_disk_copy = false;
  if (!copy->has_archived_records) note_restored_archive(world);
  return true;
}

// All replicas of one partition go back or are lost. That is beyond the fault model, but what the
// cluster acknowledges afterwards must be safe.
bool restore_partition(Scene& scene, int copies) {
  World& world = scene.world;
  if (!world.copy || world.copy->kind != Copy::Kind::directories) return false;
  world.copy.reset();
  await_health(world);
  const auto copy_of = [&](const Node& node) {
    return world.folder_of(world.copy_path(node.host.id), 0);
  };
  for (const Node& node : world.nodes)
    if (copy_of(node).filename() != world.folder_of(node.disk.root(), 0).filename()) return false;
  for (Node& node : world.nodes) node.stop();
  for (Node& node : world.nodes) {
    if (copy_of(node).empty()) continue;
    const fs::path folder = node.disk.root() / copy_of(node).filename();
    note(Detail::steps, (copies > 0 ? "revert " : "delete ") + folder.string());
    fs::remove_all(folder);
    if (copies-- > 0) copy_tree(copy_of(node), folder);
    node.disk.settle(false);
  }
  world.ledger.disregard(0);
  ++world.era;
  world.repairs.is_restoring = true;
  if (scene.node.membership) world.repairs.forced_recovery_at = scheduler().now() + 10s;
  settle(world);
  return true;
}

bool restore_some_replicas(Scene& scene) {
  const int all = scene.world.features.nodes;
  return restore_partition(scene,
                           scene.node.membership ? pick<int>(scene.random, {0, 1, all, all}) : all);
}

}  // namespace

stream::BackupChannel backup_channel(World& world) {
  return [&world](const std::string& request) {
    Result<std::string> response = Error(stream::Errc::request_timed_out, "no node answers");
    world.operate([&](stream::Broker& broker) {
      response = stream::answer_backup(broker, request);
      return Result<void>();
    });
    return response;
  };
}

void old_sole_voter(Scene& scene) {
  World& world = scene.world;
  settle(world);
  copy_directories(scene);
  world.heal_all();
  scheduler().sleep(20s);
  const std::int64_t end = world.ledger.partitions()[0].end();
  world.ledger.allow_deletion(0, end);
  require_success(world, "deleting records", [&](stream::Broker& broker) {
    return broker.service()->ask(stream::DeleteRecords{{"t0", 0}, end}).status.result();
  });
  if (!restore_partition(scene, world.features.nodes))
    violate("replicas stay in place", "the partition has moved");
}

ActionTable loss_actions() {
  return {{"wipe_disk", wipe_disk},
          {"fail_disk", fail_disk},
          {"damage_file", damage_file},
          {"copy_disk", copy_disk},
          {"revert_disk", revert_disk},
          {"lose_majority", lose_majority},
          {"lose_objects", [](Scene& s) { return lose_objects(s.world, s.node); }},
          {"copy_directories", copy_directories},
          {"back_up", back_up},
          {"snapshot_disks", snapshot_disks},
          {"restore", restore},
          {"restore_partition", restore_some_replicas}};
}

}  // namespace varve::cluster_sim
