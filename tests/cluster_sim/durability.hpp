// Durability: checks that what was acknowledged would survive if all nodes lost power now.
#pragma once

#include "cluster_sim/promises.hpp"
#include "cluster_sim/synced_logs.hpp"

namespace varve::cluster_sim {

struct World;

// No member takes simulated time. Each reports a contradiction with violate().
class Durability {
 public:
  explicit Durability(World& world);

  // A producer's record is on the write quorum, and one that a reader has got on a majority.
  void check_acknowledged(RecordId id);
  void check_visible(RecordId id);

  // This node's disk has the log up to `durable`, and in it the ledger's records in [begin,
  // committed), unless the archive has them.
  void check_replica(Node& node, PartitionId in, std::int64_t begin, std::int64_t committed,
                     std::int64_t durable);

  // Checks the entry now. After promise() it must stay, also through a restore.
  void check_entry(const TablePromise& entry);
  void promise(TablePromise entry);
  // As check_entry() for the decision to commit. `last` has an offset of the transaction in each of
  // its partitions. If a single broker has only one, a marker after that offset decides too.
  void check_commit(const TablePromise& decision, const std::map<PartitionId, std::int64_t>& last);
  // The promised entries, and the ledger's offsets.
  void check_table(Table table);

  void check_all();
  // No replica has a record without the tombstone that deleted it.
  void check_tombstones();
  // These check the log again if the node may have deleted something of it.
  void see_change(const Node& node, std::string_view call, const fs::path& path);
  void see_event(const LogEvent& event);

 private:
  struct Archived {
    std::int64_t begin = 0;
    std::int64_t end = 0;
    std::set<RecordId> records{};
  };

  const Archived& archived(const std::string& key, std::string_view bytes);
  int still_needed(int copies) const;
  bool is_excused_on(const Node& node, RecordId id) const;
  bool skips_record();
  // `only`: count the copies of no other node.
  void require_records(PartitionId in, const std::vector<RecordId>& ids, int copies,
                       std::string_view rule, const Node* only = nullptr);
  void require_entries(Table table, const std::vector<TablePromise>& entries);
  void check_partition(PartitionId id);
  void check_folder(const std::string& folder);

  World& world_;
  SyncedLogs logs_;
  std::vector<TablePromise> promises_;
  std::set<RecordId> released_;  // they need no copy any more
  std::set<RecordId> checked_;
  std::map<std::string, Archived> archived_;  // by the key of a segment object
  std::map<fs::path, Time> deleted_at_;
};

}  // namespace varve::cluster_sim
