#include "cluster_sim/situations.hpp"

#include <sstream>

#include "cluster_sim/actions.hpp"
#include "cluster_sim/coverage.hpp"

namespace varve::cluster_sim {
namespace {

// Besides all actions and all kinds of deletion.
const std::map<std::string, std::string> situations_by_prefix{
    {"check",
     "accepted delivery_after_loss endangered probe raised_quorum removed_tombstone replica "
     "restored_quorum share_pages stop_refused "
     "stuck_client "
     "stuck_queue vote"},
    {"client",
     "commit_resolved committed committed_v1 committed_v2 committed_with_consumer "
     "dead_letters fenced follower_fetched offsets_deleted session_fetched time_range_found "
     "trimmed "
     "fenced_by_restore gave_up_waiting offsets_committed partitions_divided pipelined "
     "queue_full refused repeated shared stale_generation time_found upgrade_refused"},
    {"event",
     "backup_yielded "
     "disk_full group_rewound healing_finished journal_damaged link_broken node_clock_wrong "
     "node_disk_replaced partition_moved partition_recovered records_overwritten "
     "replica_cache_lost replica_damaged replica_kept replication_repaired "
     "restore_truncated tier_history_forked torn_tail transaction_timed_out write_cache_lost"},
    {"explained", "dead-letters-blocked queue-full"},
    {"ledger", "may_be_lost"},
    {"message", "asleep fetched forgotten image_part install_snapshot suspect_vote timeout_now"},
    {"step", "cued"},
    {"store", "failure held"},
    {"strike", "after_restart cut_all_power cut_power fail_disk fill_disk isolate kill pause"}};

}  // namespace

std::vector<std::string> situations_not_in(const Outcome& total) {
  std::vector<std::string> missing;
  const auto expect = [&](std::string_view prefix, std::string_view name) {
    std::string counter = fmt::format("{}.{}", prefix, name);
    if (!total.counters.contains(counter)) missing.push_back(std::move(counter));
  };
  for (const auto& action : all_actions()) expect("step", action.first);
  for (const char* const name : deletion_names) expect("deletion", name);
  for (const auto& [prefix, names] : situations_by_prefix) {
    std::istringstream words(names);
    for (std::string name; words >> name;) expect(prefix, name);
  }
  return missing;
}

}  // namespace varve::cluster_sim
