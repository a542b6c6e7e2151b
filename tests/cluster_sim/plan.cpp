#include "cluster_sim/plan.hpp"

#include <algorithm>

namespace varve::cluster_sim {
namespace {

using Actions = std::vector<std::string_view>;

// A plan is a series of episodes. Each begins a fault, lets other things happen, and ends the fault.
class Planner {
 public:
  Planner(std::uint64_t seed, const Switches& switches)
      : random_(seed),
        switches_(switches),
        is_busy_(seed % 2 == 1 && !switches.contains("archive")),
        plan_{.seed = seed, .name = "long"} {}

  Plan draw() {
    draw_features();
    draw_sizes();
    const int topics = archive_ ? 1 : pick<int>(random_, {is_busy_ ? 2 : 1, 2, 2, 2, 3});
    for (int i = 0; i < topics; ++i) draw_topic();
    add("wait", 1, 6s);
    const int episodes = pick<int>(random_, {2, 2, 3});
    const int stormy = pick_number(random_, 1, episodes);
    for (int number = 1; number <= episodes; ++number) number == stormy ? storm() : episode();
    if (queues_ && chance()) add(chance() ? "delay_jobs" : "block_dead_letters", 1, 0s);
    if (features_.is_cluster && has("held-level", 6)) hold_level();
    return plan_;
  }

 private:
  bool chance(std::uint64_t one_in = 2) { return random_.one_in(one_in); }
  bool has(const char* name, std::uint64_t one_in) {
    return chance(one_in) || switches_.contains(name);
  }
  int any_node() { return pick_number(random_, 1, features_.nodes); }
  Time any_pause() { return pick<Time>(random_, {5ms, 100ms, 1s, 3s, 8s, 20s}); }

  void draw_features() {
    Features& drawn = features_;
    drawn.nodes =
        archive_ ? pick_number(random_, 3, 5) : pick<int>(random_, {1, 1, 2, 3, 3, 3, 3, 4, 5, 5});
    if (is_busy_) drawn.nodes = pick<int>(random_, {3, 3, 3, 4});
    drawn.is_cluster = drawn.nodes > 1 || has("held-level", 4);
    if (drawn.nodes >= 3 && !archive_ && chance()) drawn.fragile_node = any_node();
    drawn.archive_faults = archive_;
    drawn.write_caching = has("write-caching", is_busy_ ? 8 : 3);
    drawn.journal = !chance(3);
    drawn.encryption = chance(3);
    drawn.compression = chance(4);
    drawn.store = archive_ || is_busy_ || !chance(loses_partitions_ ? 4 : 3);
    drawn.transactions = is_busy_ || (!loses_partitions_ && !chance(3));
    drawn.consumer_group = !loses_partitions_ && chance(4) != is_busy_;
    drawn.queues = queues_;
    drawn.share_group = drawn.queues || (!loses_partitions_ && chance(is_busy_ ? 2 : 6));
    drawn.disk_limit = !archive_ && chance(8);
    drawn.evicts = drawn.disk_limit && !drawn.queues && chance();
    drawn.fetch_sessions = chance();
    drawn.trims = chance(4) != is_busy_;
    drawn.self_healing = chance(3);
    drawn.sync_latency = pick<Time>(random_, {200us, 2ms, 10ms});
    drawn.link_latency = pick<Time>(random_, {100us, 1ms, 8ms});
  }

  void draw_sizes() {
    using Millis = std::chrono::milliseconds;
    features_.sizes = {
        .journal_bytes = pick<std::uint32_t>(random_, {64 << 10, 128 << 10, 256 << 10, 1 << 20}),
        .fetch_bytes_max = pick<std::uint32_t>(random_, {4096, 16 << 20}),
        .tier_cache_bytes = pick<std::uint32_t>(random_, {1 << 20, 1 << 30}),
        .threads = pick<std::uint32_t>(random_, {3, 4, 6}),
        .flush_delay = pick<Millis>(random_, {1ms, 50ms, 800ms}),
        .expiration_interval = pick<Millis>(random_, {1s, 5s, 20s}),
        .balance_delay = pick<Millis>(random_, {2s, 10s}),
        .election = pick<Millis>(random_, {600ms, 1s, 1s}),
        .heartbeat = pick<Millis>(random_, {100ms, 150ms}),
        .snapshot_spread = pick<Millis>(random_, {4s, 20s}),
        .rebalance_after = pick<Millis>(random_, {0s, 0s, 0s, 10s}),
        .auto_moves_max = pick<std::uint32_t>(random_, {1, 8}),
        .auto_move_bytes_per_second = pick<std::uint64_t>(random_, {100'000, 64 << 20})};
  }

  void draw_sizes(Topic& topic) {
    // Constant rolls would sync what other code forgets, but only sealed segments are archived or compacted.
    const bool needs_rolls = topic.is_tiered || topic.becomes_tiered || topic.is_compacted;
    if (!archive_)
      topic.segment_bytes =
          pick<int>(random_, {16, 16, 32, needs_rolls ? 16 : 128, needs_rolls ? 64 : 1024}) << 10;
    if (chance()) topic.tombstone_ms = 3000;
    auto& config = topic.other_config;
    if (topic.retention_bytes < 0 && chance(5)) config["segment.ms"] = chance() ? "3000" : "15000";
    if (topic.flush_ms > 0 && chance(4)) config["flush.bytes"] = "8192";
    if (topic.is_compacted && chance(3)) config["max.compaction.lag.ms"] = "10000";
    if (features_.compression && chance(3))
      config["compression.type"] =
          pick<const char*>(random_, {"uncompressed", "gzip", "snappy", "lz4", "zstd"});
  }

  void draw_topic() {
    Topic topic{fmt::format("t{}", features_.topics.size()),
                chance(12) ? 6 : pick_number(random_, 1, 2)};
    const bool survives_loss = features_.fragile_node != 0 || archive_;
    topic.replicas = chance() ? std::min(3, features_.nodes)
                              : pick_number(random_, survives_loss ? 3 : 1, features_.nodes);
    topic.write_quorum = archive_ || !chance(3)
                             ? topic.replicas / 2 + 1
                             : pick_number(random_, survives_loss ? 2 : 1, topic.replicas);
    if (features_.store && (archive_ || (is_busy_ ? features_.topics.empty() : chance()))) {
      topic.becomes_tiered = chance(archive_ ? 2 : is_busy_ ? 8 : 3);
      topic.is_tiered = !topic.becomes_tiered;
      topic.local_bytes = pick<std::int64_t>(random_, {1, 1, 40'000, 40'000, -2});
    } else {
      topic.is_compacted = is_busy_ ? features_.topics.size() == 1 : chance(3);
    }
    if (!topic.is_compacted && chance(archive_ ? 8 : 2)) {
      if (!chance(3))
        topic.retention_ms = pick_number(random_, 20'000, 90'000);
      else
        topic.retention_bytes = pick_number(random_, 50'000, 300'000);
    }
    if (features_.write_caching && (features_.topics.empty() || chance())) {
      topic.flush_ms = pick<std::int64_t>(random_, {200, 3000, 8000});
      topic.caches_writes = !chance(6);
    }
    topic.has_append_times = chance(6);
    draw_sizes(topic);
    features_.topics.push_back(topic);
  }

  void add(std::string_view action, int node, Time pause) {
    const std::uint64_t seed = random_.bits();
    plan_.steps.push_back({action, node, seed, pause + pause * pick_number(random_, 0, 50) / 100,
                           static_cast<int>(plan_.steps.size()) + 1});
  }
  void add(std::string_view action, int node) { add(action, node, any_pause()); }
  void add_one_of(const Actions& actions, int node) { add(pick(random_, actions), node); }

  // If the plan has no request, the final audit makes it.
  void hold_level() {
    features_.level_holders = chance() ? 1u << any_node() : (2u << features_.nodes) - 2;
    if (chance(5)) return;
    add("finish_upgrade", 1, 0s);
    std::vector<Step>& steps = plan_.steps;
    const int place = pick_number(random_, 1, static_cast<int>(steps.size()) - 1);
    std::rotate(steps.begin() + place, steps.end() - 1, steps.end());
  }

  void aim_last_step() {
    Actions cues{"", "request.produce", "request.offset"};
    if (features_.transactions) cues.insert(cues.end(), 3, "request.commit");
    if (features_.trims) cues.emplace_back("request.delete");
    plan_.steps.back().role = pick<Role>(random_, {Role::none, Role::coordinator, Role::leader});
    plan_.steps.back().cue = pick(random_, cues);
  }

  // Many short faults, some of which overlap.
  void storm() {
    Actions faults{"kill", "kill", "cut_power", "cut_power", "stop", "fill_disk", "cut_all_power"};
    if (features_.nodes > 1)
      faults.insert(faults.end(), {"isolate", "isolate", "isolate", "pause", "cut_link", "prefer",
                                   "slow_disk", "reset_connections", "reset_connections"});
    if (features_.store) faults.emplace_back("stop_store");
    if (features_.transactions && chance()) add("abandon_transaction", 1, 0s);
    for (int left = pick_number(random_, 6, 12); left > 0; --left) {
      add(pick(random_, faults), any_node(), pick<Time>(random_, {50ms, 1s, 2500ms}));
      aim_last_step();
      if (left == 1 || !chance(4)) add("heal_all", 1, pick<Time>(random_, {0s, 1s, 2s}));
    }
  }

  // One partition is unavailable for longer than a call between nodes is repeated.
  void stranded_partition() {
    const int node = any_node();
    add(chance() ? "kill" : "isolate", node, 35s);
    plan_.steps.back().role = Role::leader;
    plan_.steps.back().cue = "request.commit";
    add("heal_all", node);
  }

  // Clients wait for longer than Diagnoses::limit.
  void lasting_outage() {
    Actions faults{"fill_disk", "hang_disk", "fail_disk"};
    if (features_.nodes > 1) faults.insert(faults.end(), {"kill", "pause", "isolate", "cut_link"});
    if (features_.store) faults.insert(faults.end(), {"stop_store", "hang_store"});
    for (int left = features_.nodes > 2 ? 2 : 1; left > 0; --left)
      add(pick(random_, faults), any_node(), left == 1 ? 38s : 1s);
    add("settle", 1, 0s);
  }

  // The operator asks soon after a fault, which the nodes may not have noticed yet.
  void maintenance() {
    const Actions faults{"wait",      "kill",      "pause",     "isolate",   "cut_link", "cut_link",
                         "fill_disk", "hang_disk", "fail_disk", "slow_disk", "move"};
    add(pick(random_, faults), any_node(), pick<Time>(random_, {0s, 100ms, 2s, 8s}));
    for (int left = 2; left > 0; --left) add("stop_if_allowed", any_node(), 0s);
    add("settle", 1, 0s);
  }

  void episode() {
    const auto needs_all = [](const Topic& one) { return one.write_quorum == one.replicas; };
    if (features_.nodes > 2 && std::ranges::any_of(features_.topics, needs_all) && chance(3))
      return stranded_partition();
    if (chance(6)) return lasting_outage();
    if (features_.nodes > 2 && chance(5)) return maintenance();
    if (chance(3)) return aimed_faults();
    if (features_.write_caching && chance()) return lost_caches();
    if (archive_) return chance(3) ? outage(2) : chance(3) ? restore() : lost_objects();
    if (loses_partitions_ && !chance(4)) return lost_partition();
    if (features_.disk_limit && chance(3))
      return add(chance() ? "flood" : "outrun_backup", any_node());
    if (features_.encryption && chance(8)) return add("rotate_key", 1);
    if (features_.nodes == 4 && chance(4)) return add("drain", any_node());
    if (!features_.is_cluster && chance(6)) {
      add("import", 1, 0s);
      return add("settle", 1, 0s);
    }
    switch (random_.below(10)) {
      case 0:
      case 1:
        return restore();
      case 2:
      case 3:
      case 4:
        return features_.fragile_node != 0 ? lost_disk() : lost_majority();
      case 5:
        add_one_of({"kill_all", "cut_all_power"}, 1);
        return add("heal_all", 1);
      default:
        return outage(2);
    }
  }

  void outage(int depth) {
    Actions faults{"stop", "kill", "cut_power", "cut_power", "pause", "fill_disk", "slow_disk"};
    if (features_.nodes > 1)
      faults.insert(faults.end(), {"isolate", "isolate", "cut_link", "slow_link", "delay_messages",
                                   "reset_connections"});
    if (features_.nodes > 3) faults.insert(faults.end(), {"split", "rotate_links"});
    if (features_.encryption) faults.emplace_back("wrong_key");
    if (features_.store)
      faults.insert(faults.end(), {"cut_store", "stop_store", "hang_store", "shake_store"});
    faults.insert(faults.end(), {"hang_disk", "fail_disk", "fail_disk", "crawl", "remount"});
    // A node that restarts alone cannot tell a wrong clock from downtime.
    if (features_.nodes > 1) faults.insert(faults.end(), 3, "shift_clock");
    const int node = any_node();
    const std::string_view fault = pick(random_, faults);
    // Only a fault that lasts shows whether the others make progress.
    add(fault, node, depth == 2 && features_.nodes > 2 && chance() ? 18s : any_pause());
    meanwhile(depth);
    add(fault == "split" ? "heal_all" : "heal", node);
    if (fault != "fail_disk") return;
    // Lost pages show only once the cache is gone.
    if (chance()) {
      add("cut_power", node, 100ms);
      add("heal", node, 0s);
    }
    add("settle", node, 0s);
  }

  void meanwhile(int depth) {
    Actions changes{"delete_records", "replace_topic", "idle"};
    if (chance(3)) changes.emplace_back(chance() ? "flood_offsets" : "flood_values");
    if (features_.nodes > 1)
      changes.insert(changes.end(), {"move", "prefer", "move_away", "rebalance", "cancel_moves",
                                     "stop_if_allowed"});
    if (features_.transactions && chance()) changes.emplace_back("abort_transactions");
    if (features_.store) changes.emplace_back("alter_tiering");
    for (int left = pick_number(random_, 0, 2); left > 0; --left) {
      if (depth > 0 && !chance(3))
        outage(depth - 1);
      else
        add_one_of(changes, any_node());
      // The first one only creates it.
      if (plan_.steps.back().action == "replace_topic") add("replace_topic", any_node());
    }
  }

  void aimed_faults() {
    for (int left = pick_number(random_, 1, 2); left > 0; --left) {
      // A node that returns has to recover, to catch up, and to take over.
      const int node = any_node();
      const bool returns = chance();
      if (returns) {
        add_one_of({"kill", "cut_power", "isolate", "stop"}, node);
        meanwhile(0);
      }
      add("aim", node, 0s);
      if (returns) add("heal", node, 4s);
      meanwhile(0);
      add("wait", node, 4s);
    }
    add("end_aim", 1, 0s);
  }

  void lost_caches() {
    if (chance(3)) add_one_of({"stop", "kill", "isolate", "move"}, any_node());
    for (int left = pick_number(random_, 1, 3); left > 0; --left) {
      if (chance(3)) add_one_of({"toggle_caching", "delete_records"}, 1);
      // The marks go during the pause, and return after it.
      if (chance(4)) add("idle", 1, pick<Time>(random_, {0ms, 5ms, 100ms, 1s}));
      add_one_of({"remount", "cut_power", "cut_all_power", "remount_all", "kill_all"}, any_node());
      add_one_of({"heal", "start_all", "start_all"}, any_node());
    }
    add(chance() ? "settle" : "heal_all", 1);
  }

  void lost_disk() {
    const int node = features_.fragile_node;
    const std::string_view loss = pick(random_, Actions{"wipe_disk", "damage_file", "revert_disk"});
    if (loss == "revert_disk") add("copy_disk", node);
    meanwhile(1);
    add(loss, node);
    if (chance()) add("aim", node, 0s);
    add("heal", node);
    meanwhile(1);
    add("settle", node, 0s);
  }

  void lost_majority() { features_.nodes == 5 ? add("lose_majority", 1) : outage(2); }

  void lost_partition() {
    add("settle", 1, 0s);  // a log that has crashed cannot be restored without its journal
    add("copy_directories", 1, 0s);
    add("heal_all", 1, 20s);
    if (!chance(4)) add("delete_records", 1);
    add("restore_partition", 1);
  }

  void restore() {
    Actions copies{"copy_directories"};
    if (!archive_) copies.insert(copies.end(), {"back_up", "snapshot_disks"});
    // Replicas that differ at the time of the copy also differ after the restore.
    if (archive_ && chance()) add(pick(random_, Actions{"stop", "cut_store"}), any_node(), 15s);
    if (features_.store && !chance(3)) add(chance(4) ? "alter_tiering" : "enable_tiering", 1, 6s);
    const std::string_view copy = pick(random_, copies);
    add(copy, any_node(), 0s);
    add("heal_all", 1, 10s);
    if (chance() || archive_) add("delete_records", 1, 4s);
    meanwhile(archive_ ? 0 : 1);
    add("restore", 1, 0s);
    if (features_.store && chance())
      add("stop_store", 1, 0s);
    else if (archive_ && !chance(4))
      add("hold_request", 1, 0s);
    for (int left = copy == "snapshot_disks" ? pick_number(random_, 0, 3) : 0; left > 0; --left) {
      add("heal", any_node());
      add("start_all", 1, pick_number(random_, 100, 2500) * 1ms);
      const int node = any_node();
      add(pick(random_, Actions{"kill", "cut_power", "cut_all_power"}), node, 100ms);
    }
    if (chance(3)) add("aim", 1, 0s);
    add("start_all", 1, 15s);
    if (features_.store && !chance(4)) add("claim", 1);
    if (features_.store && !chance(3)) add("alter_tiering", 1, 5s);
    meanwhile(1);
    add("heal_all", 1);
    if (features_.store) add("prune", 1, 10s);
    add("settle", 1, 0s);
  }

  void lost_objects() {
    const int node = any_node();
    add("cut_store", node, 100ms);
    const bool lags = !chance(3);
    // A follower that has never lost its leader trusts the head, as the leader trusts its uploads.
    add(chance(3) || !lags ? pick(random_, Actions{"stop", "kill", lags ? "pause" : "kill"})
                           : "isolate",
        node, 4s);
    if (!lags) add("start_all", node, 4s);
    add("alter_tiering", node, 20s);
    if (lags && !chance(6)) add("idle", node, 0s);
    if (chance(4)) add("move_away", node);
    add("lose_objects", node, lags ? 0s : 12s);
    if (lags && !chance(4)) add("rotate_links", node);
    add("heal", node);
    if (!lags) {
      add("prefer", node, 0s);
      if (!chance(4)) add("hold_request", node, 15s);
      add("deliver_request", node);
      add("prune", node);
      add("heal_all", node);
    }
    meanwhile(1);
    add("settle", node, 0s);
  }

  Random random_;
  const Switches& switches_;
  // Every other seed has most features at once, so that a few seeds in a row cover them all.
  const bool is_busy_;
  const bool archive_ = switches_.contains("archive") || (!is_busy_ && chance(4));
  const bool queues_ = has("queues", 5);
  // Such a loss tears transactions and rewinds groups, so these seeds have neither.
  const bool loses_partitions_ = !is_busy_ && !archive_ && !queues_ && chance(4);
  Plan plan_;
  Features& features_ = plan_.features;
};

}  // namespace

Plan draw_long_plan(std::uint64_t seed, const Switches& switches) {
  return Planner(seed, switches).draw();
}

Plan draw_scenario(std::uint64_t seed, std::string name) {
  Features features{.nodes = name == "healing" ? 4 : 3,
                    .is_cluster = true,
                    .journal = true,
                    .self_healing = name == "healing",
                    .sync_latency = 2ms,
                    .link_latency = 200us,
                    .topics = {{"t0", 6, 3, 2}},
                    .is_light = true};
  const bool may_be_single = name == "low-budget" || name == "unforeseen-error";
  if (name == "clock-jump" || name == "disk-model" || (may_be_single && seed % 2 == 0)) {
    features.nodes = 1;
    features.is_cluster = false;
    features.topics = {{"t0", 2, 1, 1}};
  }
  features.disk_limit = name == "backup-yields";
  if (name == "old-sole-voter") features.topics = {{"t0", 1, 3, 1}};
  if (name == "restore")
    features.topics = {{.name = "t0", .replicas = 3, .write_quorum = 2, .retention_bytes = 20'000}};
  return {seed, features, {{"wait", 1, 0, 12s, 1}}, 0, std::move(name)};
}

std::string Features::describe() const {
  std::string text = is_cluster ? fmt::format("a cluster of {}", nodes) : "a single broker";
  const auto add = [&text](bool has, std::string_view name) {
    if (has) text += fmt::format(", {}", name);
  };
  add(journal, fmt::format("journal of {} bytes", sizes.journal_bytes));
  add(encryption, "encryption");
  add(compression, "compression");
  add(store, "store");
  add(archive_faults, "lost objects");
  add(transactions, "transactions");
  add(consumer_group, "consumer group");
  add(share_group, "share group");
  add(queues, "dead letters");
  add(fetch_sessions, "fetch sessions");
  add(trims, "frequent DeleteRecords");
  add(self_healing, "self-healing");
  add(level_holders != 0, "held level");
  add(disk_limit, evicts ? "disk limit that deletes" : "disk limit");
  for (const Topic& topic : topics) {
    text += fmt::format("; {}: {} partitions, RF {}, W {}, segment.bytes {}", topic.name,
                        topic.partitions, topic.replicas, topic.write_quorum, topic.segment_bytes);
    for (const auto& [name, value] : topic.other_config)
      add(true, fmt::format("{} {}", name, value));
    add(topic.caches_writes, "write caching");
    add(topic.flush_ms > 0, fmt::format("flush.ms {}", topic.flush_ms));
    add(topic.is_compacted, "compacted");
    add(topic.is_tiered, fmt::format("tiered, local.retention.bytes {}", topic.local_bytes));
    add(topic.retention_bytes >= 0, fmt::format("retention.bytes {}", topic.retention_bytes));
    add(topic.retention_ms >= 0, fmt::format("retention.ms {}", topic.retention_ms));
  }
  return text;
}

}  // namespace varve::cluster_sim
