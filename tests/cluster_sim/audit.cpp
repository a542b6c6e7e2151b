#include "cluster_sim/audit.hpp"

#include "cluster_sim/clients.hpp"
#include "cluster_sim/custody.hpp"
#include "cluster_sim/keepsakes.hpp"
#include "stream/api/service.hpp"
#include "varve/cluster/admin.hpp"

namespace varve::cluster_sim {
namespace {

constexpr Time patience = 3min;
constexpr const char* makes_progress = "the cluster makes progress once the faults stop";

// `find_problem` returns an empty text once there is none.
void require_soon(std::string_view rule, const std::function<std::string()>& find_problem) {
  std::string problem;
  if (!await(patience, [&] { return (problem = find_problem()).empty(); })) violate(rule, problem);
}

// Each attempt closes the replicas without a leader, so it must leave time for elections.
void recover_if_due(World& world, stream::Broker& broker) {
  if (scheduler().now() < world.repairs.forced_recovery_at) return;
  (void)cluster::Admin(broker).recover_partitions();
  world.repairs.forced_recovery_at = scheduler().now() + 15s;
}

std::string health_problem(World& world, stream::Broker& broker) {
  if (const auto failure = cluster::status(broker).failure) return failure->message();
  const cluster::Admin admin(broker);
  recover_if_due(world, broker);
  for (const cluster::NodeHealth& one : admin.health().value_or(std::vector<cluster::NodeHealth>()))
    if (one.state != "up" && one.state != "disk-full")
      return fmt::format("node {} is {}", one.node, one.state);
  const auto partitions = admin.partitions();
  if (!partitions) return partitions.error().message();
  for (const cluster::PartitionDescription& one : *partitions) {
    std::string problem = one.leader < 0 ? " has no leader" : one.moving ? " is moving" : "";
    if (one.replicas.size() < one.replication_factor) problem += " lacks replicas";
    for (const cluster::ReplicaDescription& replica : one.replicas)
      if (!replica.in_sync) problem += fmt::format(" lags on {}", replica.node);
    if (!problem.empty()) return fmt::format("{}-{}{}", one.topic, one.partition, problem);
  }
  return {};
}

// A fetch may fail where the archive has lost records.
std::int64_t next_readable(const Ledger& ledger, PartitionId in, std::int64_t from,
                           std::int64_t end) {
  const Fetched& records = ledger.partitions()[in].records;
  for (auto at = records.lower_bound(from); at != records.end(); ++at)
    if (ledger.must_be_readable(at->second)) return at->first;
  return end;
}

void read_all(World& world, PartitionId id) {
  const std::int64_t end = world.ledger.partitions()[id].end();
  std::int64_t from = 0;
  const auto read_on = [&](stream::Broker& broker) -> Result<void> {
    while (from < end) {
      const auto next = read_once(world, broker, id, from);
      const std::int64_t before = from;
      if (next.has_value()) from = *next;
      if (!next.has_value() && world.ledger.has_excuses(id))
        from = next_readable(world.ledger, id, from, end);
      if (from == before) return next.has_value() ? Result<void>() : next.error();
    }
    return {};
  };
  require_soon("every acknowledged record is readable", [&] {
    world.operate(read_on);
    return from >= end ? ""
                       : fmt::format("{} stops at {} of {}", world.ledger.partitions()[id].name(),
                                     from, end);
  });
}

void check_start(World& world, PartitionId id) {
  const Ledger::Partition& partition = world.ledger.partitions()[id];
  if (partition.deleted_end == 0) return;
  require_success(world, "the start of " + partition.name(), [&](stream::Broker& broker) {
    const auto start = broker.service()->ask(
        stream::ListOffset{partition.address(), stream::ListOffset::earliest});
    if (start.status.ok() && start.offset < partition.deleted_end)
      violate("deleted records stay deleted",
              fmt::format("{} starts at {}, not {}", partition.name(), start.offset,
                          partition.deleted_end));
    return start.status.result();
  });
}

std::int64_t segment_bytes_in(const fs::path& folder) {
  std::error_code missing;
  std::uintmax_t total = 0;
  for (const auto& file : fs::directory_iterator(folder, missing))
    if (file.path().extension() == ".log" || file.path().extension() == ".ring")
      total += file.file_size();
  return static_cast<std::int64_t>(total);
}

// Of the topics that steps delete, only the last "scratch" may remain.
std::string leftover_problem(const World& world) {
  std::set<std::string> scratches;
  for (const Node& node : world.nodes) {
    for (const auto& entry : fs::directory_iterator(node.disk.root())) {
      if (entry.path().stem() == "scratch-0") scratches.insert(entry.path().filename());
      if (entry.path().stem() == "flood-0" || scratches.size() > 1)
        return "a deleted topic remains: " + entry.path().string();
      // It waits while only the leader's disk has records that the archive has lost.
      if (entry.path().filename().string().starts_with("_retired") &&
          !world.features.archive_faults)
        return "a retired replica remains: " + entry.path().string();
    }
  }
  return {};
}

std::string disk_problem(World& world) {
  for (const Topic& topic : world.topics) {
    const std::int64_t slack_bytes = 50'000 + 3 * std::int64_t{topic.segment_bytes};
    const std::int64_t limit =
        topic.is_tiered && topic.local_bytes >= 0 ? topic.local_bytes : topic.retention_bytes;
    for (int index = 0; index < topic.partitions; ++index) {
      const PartitionId id = world.ledger.find(topic.name, static_cast<std::uint32_t>(index));
      int replicas = 0;
      for (const Node& node : world.nodes) {
        const fs::path folder = world.folder_of(node.disk.root(), id);
        if (folder.empty()) continue;
        if (++replicas > topic.replicas)
          return fmt::format("{}-{} has too many folders", topic.name, index);
        if (limit >= 0 && segment_bytes_in(folder) > 2 * limit + slack_bytes)
          return fmt::format("{} has {} bytes", folder.string(), segment_bytes_in(folder));
      }
    }
  }
  return {};
}

// Each kind of client has completed a round since then.
std::string client_problem(World& world, Time since) {
  const Features& features = world.features;
  for (const auto& [runs, round] : {std::pair{true, "client.sequence_continued"},
                                    {features.transactions, "client.committed"},
                                    {features.transactions, "client.processed"},
                                    {features.consumer_group, "client.generation_committed"},
                                    {features.consumer_group, "client.heartbeat"},
                                    {features.consumer_group, "client.offsets_kept"}})
    if (runs && !features.is_light && world.counted_at[round] < since)
      return fmt::format("there is no {}", round);
  return {};
}

// Consumers stop at records that the archive has lost, until an operator deletes them.
void delete_lost_records(World& world) {
  Ledger& ledger = world.ledger;
  if (!world.features.share_group && !world.features.consumer_group) return;
  for (PartitionId id = 0; id < ledger.partitions().size(); ++id) {
    if (!ledger.has_excuses(id)) continue;
    const Ledger::Partition& partition = ledger.partitions()[id];
    const std::int64_t end = std::min(partition.excused_end, partition.end());
    note(Detail::steps, fmt::format("delete {} below {}", partition.name(), end));
    ledger.allow_deletion(id, end);
    require_success(world, "deleting lost records", [&](stream::Broker& broker) {
      return broker.service()->ask(stream::DeleteRecords{partition.address(), end}).status.result();
    });
    count("check.delivery_after_loss");
  }
}

void finish_upgrade(World& world) {
  if (!world.upgrade.may_be_held()) return;
  world.upgrade.request(0s);
  require_soon("the level rises on request",
               [&] { return world.upgrade.may_be_held() ? "no attempt succeeds" : ""; });
  require_no_finding(world, patience);
}

}  // namespace

void require_success(World& world, const std::string& what,
                     const std::function<Result<void>(stream::Broker&)>& task) {
  require_soon(makes_progress, [&] { return world.operate(task) ? "" : what + " fails"; });
}

bool claim_store(World& world) {
  std::string id;
  for (Node& node : world.nodes)
    if (world.features.store && id.empty() && node.answers() && !node.is_troubled)
      node.call([&](const stream::Broker& broker) { id = broker.store_claim_id(); });
  if (id.empty()) return false;
  const auto checked = stream::check_claim(*world.store, id);
  if (!checked && checked.error() == varve::Errc::locked)
    violate("a stopped original does not keep its store", checked.error().message());
  if (!checked) return false;
  world.store->is_unclaimed = false;
  return stream::force_claim(*world.store, id).has_value();
}

void require_no_finding(World& world, Time within) {
  if (world.features.is_light) return;
  const Time deadline = scheduler().now() + within;
  for (std::string found; !(found = world.diagnoses.any_finding()).empty(); scheduler().sleep(2s))
    if (scheduler().now() >= deadline) violate("without a fault there is no finding", found);
}

void check_budgets(World& world) {
  for (const Node& node : world.nodes) {
    if (node.descriptors() > World::descriptors_max)
      violate("budgets hold",
              fmt::format("node {} has {} descriptors", node.host.id, node.descriptors()));
    std::int64_t used = 0;
    for (const auto& folder : fs::directory_iterator(node.disk.root()))
      used += segment_bytes_in(folder);
    if (world.features.disk_limit && used > static_cast<std::int64_t>(World::disk_bytes_max))
      violate("budgets hold", fmt::format("node {} has {} bytes of segments", node.host.id, used));
    // Its files are preallocated, and a write-back copies what unopened logs need.
    const std::int64_t journal = segment_bytes_in(node.disk.root() / "_journal");
    if (journal > 12 * std::max<std::int64_t>(world.features.sizes.journal_bytes, 256 << 10))
      violate("budgets hold",
              fmt::format("node {} has a journal of {} bytes", node.host.id, journal));
  }
}

void await_health(World& world) {
  world.aim.disarm();
  if (std::exchange(world.repairs.needs_recovery, false))
    world.repairs.forced_recovery_at = scheduler().now() + 1min;
  world.heal_all();
  const auto find_problem = [&] {
    for (Node& node : world.nodes) {
      std::string problem = node.answers() ? "" : "it is not ready: " + node.last_failure;
      if (problem.empty() && node.membership)
        node.call([&](stream::Broker& broker) { problem = health_problem(world, broker); });
      if (!problem.empty()) return fmt::format("node {}: {}", node.host.id, problem);
    }
    return std::string(claim_store(world) || world.store->is_unclaimed ? "the store is unclaimed"
                                                                       : "");
  };
  // A node's view can be some seconds old.
  require_soon(makes_progress, find_problem);
  scheduler().sleep(3s);
  require_soon(makes_progress, find_problem);
}

void settle(World& world) {
  await_health(world);
  const auto write_and_read = [&](PartitionId id) {
    const std::string name = world.ledger.partitions()[id].name();
    require_success(world, "writing to " + name, [&](stream::Broker& broker) {
      recover_if_due(world, broker);
      return write_once(world, broker, id);
    });
    read_all(world, id);
  };
  for (PartitionId id = 0; id < world.ledger.partitions().size(); ++id) {
    const std::string name = world.ledger.partitions()[id].name();
    write_and_read(id);
    check_start(world, id);
    require_success(world, "the group's offset of " + name,
                    [&](stream::Broker& broker) { return check_group_offset(world, broker, id); });
  }
  world.ledger.check_transactions(write_and_read);
  check_keepsakes(world);
  check_custody(world);
  if (std::exchange(world.repairs, {}).may_lack_replicas()) ++world.era;
  world.durability.check_all();
  world.durability.check_tombstones();
}

void audit_finally(World& world) {
  const Time healed_at = scheduler().now();
  settle(world);
  world.causes.see_repair();
  require_soon("no client is stuck once the faults stop",
               [&] { return client_problem(world, healed_at); });
  require_no_finding(world, patience);
  finish_upgrade(world);
  world.clients_write = false;
  if (!world.endangered.empty()) scheduler().sleep(20s);  // time for a wrong deletion
  check_custody(world);
  const auto require_bounded_disks = [&] {
    require_soon("disk use levels off",
                 [&] { return disk_problem(world) + leftover_problem(world); });
  };
  if (!world.features.queues) require_bounded_disks();
  delete_lost_records(world);
  if (world.features.queues) raise_queue_budget(world);
  require_soon(makes_progress, [&] {
    const auto missed = world.ledger.first_undelivered(world.features);
    return missed ? "a group does not get " + world.ledger.describe(*missed) : "";
  });
  if (!world.features.queues) return;
  require_soon("a job is accepted or becomes a dead letter", [&] { return queue_problem(world); });
  require_bounded_disks();  // a queue holds back retention until its jobs are finished
  require_no_finding(world, patience);
}

}  // namespace varve::cluster_sim
