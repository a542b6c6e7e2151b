#include "cluster_sim/durability.hpp"

#include "cluster_sim/coverage.hpp"
#include "cluster_sim/custody.hpp"
#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {
namespace {

constexpr const char* is_synced_first = "what is acknowledged or shown is on enough disks";
constexpr const char* keeps_quorum = "an acknowledged record is on the write quorum that was set";
constexpr const char* stays_synced = "what was acknowledged stays on enough disks";

// Every leader has a committed record, although a move may leave it on fewer than the write quorum.
int committed_copies(const Topic& topic) {
  return std::min(topic.write_quorum, topic.replicas / 2 + 1);
}

// The folder of a table, and the prefix of its keys there.
std::pair<std::string, std::string> place_of(Table table, const Node& node) {
  if (table == Table::metadata) return {node.membership ? "_cluster" : "_metadata", ""};
  if (node.membership) return {"_coordinator", table == Table::groups ? "g/" : "t/"};
  return {table == Table::groups ? "_groups" : "_transactions", ""};
}

}  // namespace

Durability::Durability(World& world) : world_(world), logs_(world.root / "synced") {}

int Durability::still_needed(int copies) const {
  if (world_.repairs.may_lack_replicas()) return 1;
  return std::max(1, copies - (world_.repairs.has_lost_disk ? 1 : 0));
}

// With write caching, a node need not have synced the record yet, and may have lost it.
bool Durability::is_excused_on(const Node& node, RecordId id) const {
  if (!world_.ledger.may_be_cached(id)) return false;
  const Ledger::Record& record = world_.ledger.record(id);
  const Topic& topic = world_.ledger.partitions()[record.partition].topic;
  return record.placed_at >= node.synced_until - topic.flush_ms * 1ms ||
         (record.lost_on & (1u << node.host.id)) != 0;
}

const Durability::Archived& Durability::archived(const std::string& key, std::string_view bytes) {
  const auto [known, is_new] = archived_.try_emplace(key);
  if (is_new) {
    const simos::Outside at_once;
    const std::string file = fs::path(key).filename();
    known->second = {std::stoll(file), std::stoll(file.substr(file.find('_') + 1)),
                     records_stored_in(bytes)};
  }
  return known->second;
}

// `ids` are in the order of their offsets.
void Durability::require_records(PartitionId in, const std::vector<RecordId>& ids, int copies,
                                 std::string_view rule, const Node* only) {
  const Ledger& ledger = world_.ledger;
  const std::string name = ledger.partitions()[in].name();
  std::vector<std::pair<RecordId, int>> lacking;
  for (const RecordId id : ids)
    if (!released_.contains(id)) lacking.emplace_back(id, copies);
  const std::string prefix = "partitions/" + name + ".";
  const auto& objects = world_.store->objects;
  for (auto at = objects.lower_bound(prefix); at != objects.end() && at->first.starts_with(prefix);
       ++at)
    if (at->first.ends_with(".segment"))
      std::erase_if(lacking, [&, &object = archived(at->first, at->second.bytes)](const auto& one) {
        // Only a record with a value can be told from that of another history.
        const Ledger::Record& record = ledger.record(one.first);
        return object.begin <= record.offset && record.offset < object.end &&
               (record.shape.value_bytes <= 0 || object.records.contains(one.first));
      });
  for (Node& node : world_.nodes) {
    if (lacking.empty()) return;
    if (only != nullptr && &node != only) continue;
    const simos::Outside at_once;
    const Fetched found = logs_.records(node, name, ledger.record(lacking[0].first).offset);
    for (auto& [id, missing] : lacking) {
      const auto at = found.find(ledger.record(id).offset);
      if ((at != found.end() && at->second == id) || is_excused_on(node, id)) --missing;
    }
    std::erase_if(lacking, [](const auto& one) { return one.second == 0; });
  }
  for (const auto& [id, missing] : lacking) {
    if (!ledger.record(id).is_excused && !ledger.may_be_gone(id))
      violate(rule,
              only != nullptr
                  ? fmt::format("node {} lacks {}", only->host.id, ledger.describe(id))
                  : fmt::format("{} lacks {} of {} copies", ledger.describe(id), missing, copies));
    if (only == nullptr) released_.insert(id);
  }
}

// Opening the logs for each record would take half of a run's time.
bool Durability::skips_record() {
  return world_.features.is_light || (world_.features.is_tiny && !scheduler().random().one_in(8));
}

void Durability::check_acknowledged(RecordId id) {
  const Ledger::Record& record = world_.ledger.record(id);
  const Topic& now = world_.topic_of(record.partition);
  const bool is_just_set = now.confirmed_quorum > 1 && record.sent_at < now.confirmed_at + 1s;
  if (!is_just_set && skips_record()) return;
  const Topic& topic = world_.ledger.partitions()[record.partition].topic;
  // A late reply may follow a move, or the compaction of an aborted record.
  const bool is_late = scheduler().now() - record.sent_at > 5s;
  if (is_late && record.is_transactional && topic.is_compacted) return;
  checked_.insert(id);
  if (is_late)
    return require_records(record.partition, {id}, still_needed(committed_copies(topic)),
                           is_synced_first);
  // Neither a move nor a restore excuses a copy, but its disk may have been lost since.
  const int quorum =
      std::max(topic.write_quorum, record.sent_at > now.confirmed_at ? now.confirmed_quorum : 1);
  if (quorum > topic.write_quorum) count("check.raised_quorum");
  if (quorum > 1 && world_.repairs.is_restoring) count("check.restored_quorum");
  require_records(record.partition, {id},
                  std::max(1, quorum - (world_.repairs.lost_node != 0 ? 1 : 0)), keeps_quorum);
}

void Durability::check_visible(RecordId id) {
  if (!checked_.insert(id).second || skips_record()) return;
  const PartitionId in = world_.ledger.record(id).partition;
  require_records(in, {id}, still_needed(committed_copies(world_.ledger.partitions()[in].topic)),
                  is_synced_first);
}

void Durability::check_partition(PartitionId id) {
  const Ledger::Partition& partition = world_.ledger.partitions()[id];
  std::vector<RecordId> stored;
  for (const auto& entry : partition.records)
    if (world_.ledger.is_stored(entry.second)) stored.push_back(entry.second);
  require_records(id, stored, still_needed(committed_copies(partition.topic)), stays_synced);
}

void Durability::check_replica(Node& node, PartitionId in, std::int64_t begin,
                               std::int64_t committed, std::int64_t durable) {
  constexpr const char* rule = "what a replica calls durable is on its own disk";
  const Ledger::Partition& partition = world_.ledger.partitions()[in];
  if (node.host.id == world_.features.fragile_node) return;  // damage may stay unread
  if (durable > committed) {
    const std::int64_t synced = [&] {
      const simos::Outside at_once;
      return logs_.end_offset(node, partition.name());
    }();
    if (synced < durable)
      violate(rule, fmt::format("node {} has {} up to {}, not {}", node.host.id, partition.name(),
                                synced, durable));
  }
  if (partition.lost_end > 0) return;  // it may still have other records at the same offsets
  const std::int64_t end = std::min(committed, durable);
  std::vector<RecordId> stored;
  for (const auto& [offset, id] : partition.records)
    if (begin <= offset && offset < end && world_.ledger.is_stored(id)) stored.push_back(id);
  require_records(in, stored, 1, rule, &node);
}

void Durability::require_entries(Table table, const std::vector<TablePromise>& entries) {
  if (world_.features.is_light || entries.empty()) return;
  const int nodes = world_.features.nodes;
  const int copies = still_needed((nodes == 4 ? 3 : nodes) / 2 + 1);
  std::vector<int> missing(entries.size(), copies);
  for (Node& node : world_.nodes) {
    const simos::Outside at_once;
    const auto [folder, prefix] = place_of(table, node);
    SyncedLogs::Values values = logs_.table(node, folder);
    if (table == Table::groups) unpack_offsets(values, prefix);
    for (std::size_t i = 0; i < entries.size(); ++i)
      if (entries[i].is_kept_in(values, prefix)) --missing[i];
    if (std::ranges::max(missing) <= 0) return;
  }
  const auto worst = std::ranges::max_element(missing);
  violate(is_synced_first,
          fmt::format("the entry {:?} of {} lacks {} of {} copies",
                      entries[static_cast<std::size_t>(worst - missing.begin())].key,
                      place_of(table, world_.nodes[0]).first, *worst, copies));
}

void Durability::check_entry(const TablePromise& entry) { require_entries(entry.table, {entry}); }

void Durability::check_commit(const TablePromise& decision,
                              const std::map<PartitionId, std::int64_t>& last) {
  Node& node = world_.nodes[0];
  if (!world_.features.is_light && !node.membership && last.size() == 1) {
    const simos::Outside at_once;
    const auto& [in, offset] = *last.begin();
    if (logs_.has_commit_marker(node, world_.ledger.partitions()[in].name(), offset)) return;
  }
  check_entry(decision);
}

void Durability::promise(TablePromise entry) {
  check_entry(promises_.emplace_back(std::move(entry)));
}

void Durability::check_table(Table table) {
  if (world_.repairs.may_lack_replicas()) return;
  std::vector<TablePromise> entries;
  for (const TablePromise& one : promises_)
    if (one.table == table) entries.push_back(one);
  for (const Ledger::Partition& one : world_.ledger.partitions())
    if (table == Table::groups && one.group_offset >= 0)
      entries.push_back(offset_promise("readers", one.address(), one.group_offset));
  require_entries(table, entries);
}

// All logs depend on the journal.
void Durability::check_folder(const std::string& folder) {
  if (world_.features.is_light || world_.repairs.may_lack_replicas()) return;
  const bool is_all = folder == "_journal";
  for (PartitionId id = 0; id < world_.ledger.partitions().size(); ++id)
    if (is_all || folder.starts_with(world_.ledger.partitions()[id].name() + "."))
      check_partition(id);
  for (const Table table : {Table::metadata, Table::groups, Table::transactions})
    if (is_all || folder == place_of(table, world_.nodes[0]).first) check_table(table);
}

void Durability::check_all() { check_folder("_journal"); }

void Durability::check_tombstones() {
  const Ledger& ledger = world_.ledger;
  for (const Ledger::Partition& partition : ledger.partitions()) {
    for (Node& node : world_.nodes) {
      if (!partition.topic.is_compacted || node.host.id == world_.features.fragile_node) continue;
      const Fetched found = [&] {
        const simos::Outside at_once;
        return logs_.records(node, partition.name(), 0);
      }();
      std::map<int, RecordId> latest;  // by key
      std::optional<RecordId> revived;
      for (const auto& [offset, id] : partition.records) {
        if (!ledger.is_stored(id)) continue;
        const Shape& shape = ledger.record(id).shape;
        if (const auto at = found.find(offset); at != found.end() && at->second == id) {
          // It has a later record, so it does not merely lag.
          if (revived)
            violate("a deleted key stays deleted",
                    fmt::format("node {} has {} without its tombstone", node.host.id,
                                ledger.describe(*revived)));
          latest[shape.key] = id;
        } else if (shape.value_bytes < 0) {
          count("check.removed_tombstone");
          if (latest.contains(shape.key)) revived = latest[shape.key];
        }
      }
    }
  }
}

void Durability::see_change(const Node& node, std::string_view call, const fs::path& path) {
  const bool is_folder = path.parent_path() == node.disk.root();
  const bool deletes = call == "unlink"
                           ? path.extension() == ".log"
                           : call == "rename" && (is_folder || path.extension() == ".compact");
  // A write-back overwrites a journal's file from its start, to erase or to reuse it.
  if (!deletes && (call != "overwrite" || path.extension() != ".ring")) return;
  // One change of a manifest deletes many files.
  const fs::path folder = is_folder ? path : path.parent_path();
  if (std::exchange(deleted_at_[folder], scheduler().now()) < scheduler().now() - 1ms)
    check_folder(folder.filename());
}

void Durability::see_event(const LogEvent& event) {
  if (event.name == "replica_rewritten")
    check_folder(fs::path(text_field(event, "log")).filename());
}

}  // namespace varve::cluster_sim
