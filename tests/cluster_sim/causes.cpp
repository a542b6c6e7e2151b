#include "cluster_sim/causes.hpp"

#include <set>

#include "cluster_sim/coverage.hpp"

namespace varve::cluster_sim {
namespace {

namespace cause {
// On the node that logs the event.
constexpr unsigned own_damage = 1;
constexpr unsigned own_refusal = 2;  // its disk was full, or its key wrong
// On any node.
constexpr unsigned damage = 4;
constexpr unsigned restore = 8;
constexpr unsigned power_loss = 16;
constexpr unsigned lost_objects = 32;
constexpr unsigned move = 64;
constexpr unsigned recovery = 128;  // a forced one

constexpr unsigned own = own_damage | own_refusal;
constexpr unsigned bad_files = own_damage | restore | recovery;
constexpr unsigned lost_records = bad_files | power_loss;
constexpr unsigned io_error = bad_files | own_refusal;
}  // namespace cause

const std::map<std::string_view, unsigned> causes_of_actions{
    {"wipe_disk", cause::own_damage | cause::damage},
    {"fail_disk", cause::own_damage | cause::damage},
    {"damage_file", cause::own_damage | cause::damage},
    {"revert_disk", cause::own_damage | cause::damage},
    {"fill_disk", cause::own_refusal},
    {"wrong_key", cause::own_refusal},
    {"flood", cause::own_refusal},
    {"restore", cause::restore},
    {"restore_partition", cause::restore},
    {"lose_majority", cause::restore},
    {"cut_power", cause::power_loss},
    {"cut_all_power", cause::power_loss},
    {"remount", cause::power_loss},
    {"remount_all", cause::power_loss},
    {"lose_objects", cause::lost_objects},
    // These are events.
    {"partition_moving", cause::move},
    {"partition_recovered", cause::recovery}};

// Any one of the causes explains the event.
const std::map<std::string_view, unsigned> causes_of_events{
    {"records_lost", cause::bad_files},
    {"checkpoint_damaged", cause::bad_files},
    {"journal_damaged", cause::bad_files},
    {"replication_damage", cause::bad_files},
    {"replication_repaired", cause::bad_files},
    {"partition_replay_blocked", cause::bad_files},
    {"replica_damaged", cause::bad_files},
    {"replica_diverged", cause::bad_files},
    {"replica_missing", cause::bad_files},
    {"replica_orphaned", cause::bad_files},
    {"metadata_discarded", cause::bad_files},
    {"replica_kept", cause::bad_files | cause::lost_objects},
    {"records_damaged", cause::bad_files | cause::lost_objects},
    {"replica_discarded", cause::bad_files | cause::move | cause::lost_objects},
    {"replication_difference", cause::damage | cause::restore},
    {"node_disk_replaced", cause::damage | cause::restore},
    {"partition_recovered", cause::damage | cause::restore},
    {"restore_noted", cause::damage | cause::restore},
    {"restore_truncated", cause::restore},
    {"orphan_offset_deleted", cause::io_error},
    {"partition_truncated", cause::lost_records},
    {"replica_cache_lost", cause::lost_records},
    {"write_cache_lost", cause::lost_records | cause::damage},
    {"group_rewound", cause::lost_records | cause::damage},
    {"tier_records_missing", cause::lost_records | cause::lost_objects},
    {"tier_history_forked", cause::lost_records | cause::lost_objects},
    {"failed", cause::io_error},
    {"close_failed", cause::io_error},
    {"compaction_failed", cause::io_error},
    {"partition_offline", cause::io_error},
    {"producer_snapshot_failed", cause::io_error},
    {"replica_failed", cause::io_error | cause::damage},
    {"replication_failed", cause::io_error | cause::damage},
    {"table_failed", cause::io_error}};

// Only a read finds what they have done.
const std::set<std::string_view> lasting_actions{"damage_file", "fail_disk", "lose_objects"};

// A timer, a comparison, a stop or a fail-over may come upon the traces of an old cause.
const std::set<std::string_view> late_events{
    "close_failed",     "orphan_offset_deleted", "records_damaged",     "replica_discarded",
    "replica_diverged", "replica_kept",          "replica_orphaned",    "replication_difference",
    "restore_noted",    "tier_history_forked",   "tier_records_missing"};

constexpr Time cause_grace = 10s;

}  // namespace

void Causes::see_action(std::string_view action, int node) {
  const auto found = causes_of_actions.find(action);
  if (found != causes_of_actions.end()) expiries_[{found->first, node}] = simos::never;
}

void Causes::see_free_space(int node) {
  for (auto& [action, expiry] : expiries_)
    if (action.second == node && causes_of_actions.at(action.first) == cause::own_refusal)
      expiry = std::min(expiry, scheduler().now() + cause_grace);
}

void Causes::see_repair() {
  for (auto& [action, expiry] : expiries_)
    if (!lasting_actions.contains(action.first))
      expiry = std::min(expiry, scheduler().now() + cause_grace);
}

void Causes::see_event(const LogEvent& event, int node) {
  if (const auto found = causes_of_events.find(event.name); found != causes_of_events.end()) {
    unsigned present = 0;
    for (const auto& [action, expiry] : expiries_) {
      if (expiry < scheduler().now() && !late_events.contains(event.name)) continue;
      // The cluster chooses the node that a flood fills.
      const bool is_own = action.second == node || action.first == "flood";
      present |= causes_of_actions.at(action.first) & (is_own ? ~0u : ~cause::own);
    }
    if ((found->second & present) == 0)
      violate("every repair has a cause", fmt::format("node {} logs {}", node, describe(event)));
  }
  if (event.name == "partition_moving" || event.name == "partition_recovered")
    see_action(event.name, node);
}

}  // namespace varve::cluster_sim
