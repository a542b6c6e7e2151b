// World: the machines of one run, and what is known of their data.
#pragma once

#include <algorithm>

#include "cluster_sim/aim.hpp"
#include "cluster_sim/causes.hpp"
#include "cluster_sim/diagnoses.hpp"
#include "cluster_sim/durability.hpp"
#include "cluster_sim/ledger.hpp"
#include "cluster_sim/machines.hpp"
#include "cluster_sim/progress.hpp"
#include "cluster_sim/queues.hpp"
#include "cluster_sim/upgrade.hpp"

namespace varve::cluster_sim {

// The last copy of the whole cluster, in World::copy_path().
struct Copy {
  enum class Kind : std::uint8_t { directories, backup, snapshots };
  Kind kind;
  Ledger ledger;
  std::vector<Topic> topics;
  bool has_archived_records = false;
};

// What the cluster has to repair before the next settle() ends.
struct Repairs {
  bool has_lost_disk = false;
  int lost_node = 0;  // whose disk it is; 0: all, or none
  bool is_wiped = false;
  bool is_restoring = false;
  bool needs_recovery = false;  // if partitions stay without a leader
  Time forced_recovery_at = simos::never;

  // Returns false if another disk is lost already.
  bool lose_disk(const Node& node) {
    if (std::exchange(has_lost_disk, true)) return false;
    lost_node = node.host.id;
    return true;
  }
  bool may_lack_replicas() const {
    return is_restoring || needs_recovery || forced_recovery_at != simos::never;
  }
};

struct World : Machines {
  World(const Plan& plan, fs::path directory)
      : Machines(plan, std::move(directory)), topics(features.topics), ledger(topics) {}

  fs::path copy_path(int node) const { return root / fmt::format("copy{}", node); }
  // The folder of a replica in a node's directory, or an empty path.
  fs::path folder_of(const fs::path& directory, PartitionId partition) const;
  const Topic& topic_of(PartitionId partition) const {
    return *std::ranges::find(topics, ledger.partitions()[partition].topic.name, &Topic::name);
  }
  // Call it before a power cut.
  void lose_cache(Node& one);
  // After a failed sync, the log in that folder may have lost its cached records.
  void see_failed_log(const Node& one, std::string_view folder);

  std::vector<Topic> topics;  // with their present settings
  Ledger ledger;
  QueueLedger queue;
  Durability durability{*this};
  Progress progress{*this};
  Diagnoses diagnoses{*this};
  Aim aim{*this};
  Upgrade upgrade{*this};
  Causes causes;
  Repairs repairs;

  std::uint64_t era = 0;  // rises whenever acknowledged state may be lost or go back
  std::uint64_t restores = 0;
  std::set<std::pair<std::int64_t, int>> issued_producers;  // ids and epochs
  std::map<std::string, int> producers_started;             // by transactional id
  stream::ProducerId fenced_producer;                       // see keepsakes.hpp
  bool trusts_clocks = true;
  bool clients_write = false;
  bool is_flooded = false;  // disks may be at their limit
  std::map<std::string, Time, std::less<>>
      counted_at;                          // when clients have last counted each outcome
  std::map<PartitionId, Time> written_at;  // of the last acknowledgement
  std::optional<Copy> copy;
  std::vector<Time> append_times;  // on untroubled nodes
  bool has_rotated_key = false;
  bool has_disk_copy = false;
  std::set<RecordId> endangered;  // see custody.hpp
};

stream::TopicOptions options_of(const Topic& topic);

}  // namespace varve::cluster_sim
