#include "cluster_sim/tiny_plan.hpp"

#include <algorithm>

namespace varve::cluster_sim {
namespace {

using Words = std::vector<std::string_view>;

struct Operation {
  std::string_view name;
  int nodes;                 // 0: one or three
  std::string_view feature;  // empty: any simple one
  // Actions for one node. A number after a colon is the pause in seconds. "crash" is a kill or a
  // power cut, "fault" is any short fault with its repair, and "A|B" is one of the two. An action
  // that ends in @ hits a leader instead, during a write.
  std::string_view steps;
  std::string_view targets;  // events for the action "aim"
  std::string_view proof;    // a counter that shows the operation
};

constexpr Operation operations[] = {
    {"commit", 0, "transactions", "aim:2 fault aim:2 fault", "request.commit", "client.committed"},
    {"abort", 0, "transactions", "abandon_transaction fault aim:8 fault",
     "event.transaction_timed_out", "event.transaction_timed_out"},
    {"rebalance-group", 0, "groups", "aim:2 fault aim:2 fault",
     "event.group_changed request.offset", "client.offsets_committed"},
    {"trim-table", 0, "groups", "fault aim flood_offsets|flood_values:2 fault",
     "event.segment_rolled deletion.segment.table_trim", "deletion.segment.table_trim"},
    {"share", 0, "shares", "aim:2 fault aim:2 fault", "client.shared", "client.shared"},
    {"dead-letter", 0, "queues", "aim:2 fault aim:2 fault", "client.rejected client.delayed",
     "client.dead_letters"},
    {"block-dead-letters", 1, "queues", "fault block_dead_letters", "",
     "explained.dead-letters-blocked"},
    {"fill-queue", 1, "queues", "fault delay_jobs", "", "explained.queue-full"},
    {"compact", 0, "compaction", "fault aim:5 fault aim:3", "rename.compact event.compacted",
     "event.compacted"},
    {"expire", 0, "retention", "fault aim:4 fault aim:3",
     "event.segment_rolled deletion.segment.retention", "deletion.segment.retention"},
    {"delete-records", 0, "", "wait:2 delete_records fault aim delete_records:4 fault",
     "deletion.segment.start_offset", "deletion.segment.start_offset"},
    {"replace-topic", 0, "", "replace_topic fault aim replace_topic:1 fault",
     "event.topic_deleted event.topic_created", "event.topic_deleted"},
    {"upload", 0, "tiering", "aim:3 stop_store|shake_store|cut_store:2 fault aim:3 fault",
     "event.segment_rolled event.segment_removed", "event.segment_removed"},
    {"enable-tiering", 0, "later-tiering", "wait:3 fault aim alter_tiering:3 fault",
     "event.segment_removed", "step.alter_tiering"},
    {"cut-conflict", 3, "", "isolate@:3 aim heal_all:2 isolate@:3 aim heal_all:2 fault",
     "deletion.raft.conflict", "deletion.raft.conflict"},
    // A leader that has not restarted still has the deleted entries in memory.
    {"skip-deleted", 3, "retention", "crash:13 kill_all aim heal_all:4 fault",
     "message.forgotten deletion.raft.reset", "deletion.raft.reset"},
    {"copy-snapshot", 3, "compaction", "crash:13 kill_all aim heal_all:4 fault",
     "message.image_part rename.compact deletion.raft.image", "deletion.raft.image"},
    {"move", 4, "", "aim move_away:3 fault aim move|prefer:3 fault",
     "event.partition_moving message.fetched message.timeout_now event.partition_moved",
     "event.partition_moved"},
    {"cancel-move", 4, "", "aim cancel_moves:2 fault aim cancel_moves:2 fault",
     "event.partition_moving message.fetched", "step.cancel_moves"},
    {"drain", 4, "", "drain fault", "event.partition_moving message.timeout_now", "step.drain"},
    {"heal", 4, "self-healing", "crash aim:16 heal fault",
     "event.healing_started event.partition_moving event.partition_moved", "event.healing_started"},
    {"wipe-disk", 3, "fragile", "wait:1 wipe_disk aim heal:4 fault",
     "event.node_disk_replaced event.node_ready message.fetched", "event.node_disk_replaced"},
    {"damage-file", 3, "fragile", "wait:2 damage_file aim heal:4 fault",
     "restart.replica event.replica_discarded event.replication_damage", "step.damage_file"},
    {"fail-sync", 0, "", "fail_disk:1 crash crash_again heal:3 settle fault", "", "event.failed"},
    {"restore-backup", 0, "", "wait:1 back_up:1 fault restore aim start_all:4 settle",
     "restart.replica event.node_ready", "step.restore"},
    {"restore-snapshots", 3, "", "wait:1 snapshot_disks:1 fault restore aim start_all:5 settle",
     "event.restore_planned event.restore_truncated restart.replica", "event.restore_planned"},
    {"restore-archive", 3, "archive",
     "wait:3 copy_directories heal_all:4 delete_records:3 restore aim start_all:4 claim:3 settle "
     "prune",
     "event.tier_unclaimed event.tier_claimed event.tier_history_forked", "step.claim"},
    {"lose-objects", 3, "archive",
     "cut_store:1 isolate|stop:12 lose_objects kill_all aim heal_all:4 fault",
     "message.forgotten event.replica_kept", "step.lose_objects"},
    {"force-recovery", 3, "plain", "fault settle copy_directories heal_all:5 restore_partition", "",
     "event.partition_recovered"},
    {"lose-cache", 0, "write-caching",
     "wait:1 remount_all|cut_all_power aim start_all:3 toggle_caching|idle|wait fault",
     "event.replica_cache_lost event.write_cache_lost restart.replica", "event.write_cache_lost"},
    {"upgrade", 3, "held-level", "fault finish_upgrade fault aim:3 fault", "event.cluster_upgraded",
     "event.cluster_upgraded"},
    {"rotate-key", 0, "encryption", "fault rotate_key fault", "", "step.rotate_key"},
    {"import", 1, "", "wait:1 fault import crash_again heal:3 fault", "", "step.import"},
    {"routine", 4, "", "change_routinely", "", "step.change_routinely"},
    {"raise-quorum", 4, "quorum",
     "crash|fill_disk|slow_disk|slow_disk grow set_quorum:3 heal_all aim "
     "grow|shrink|move|move_away|cancel_moves|rebalance|drain_with_quorum set_quorum:2 fault "
     "cut_link|pause|slow_link set_quorum:2 shrink|move_away:2 fault",
     "event.partition_moving message.fetched message.timeout_now event.partition_moved",
     "check.raised_quorum"},
    {"restore-quorum", 3, "quorum",
     "slow_disk|wait grow set_quorum:1 back_up|back_up|snapshot_disks|copy_directories restore "
     "start_first:3 aim start_all:1 set_quorum:3 settle",
     "restart.replica event.node_ready event.partition_moving", "check.restored_quorum"}};

Words split(std::string_view text, char separator) {
  Words words;
  for (std::size_t at = 0; at < text.size(); at += words.back().size() + 1)
    words.push_back(text.substr(at, text.find(separator, at) - at));
  return words;
}

const Operation* find_operation(std::string_view name) {
  const auto* const found = std::ranges::find(operations, name, &Operation::name);
  return found != std::end(operations) ? found : nullptr;
}

// No call draws two of its arguments, because their order would depend on the compiler.
class TinyPlanner {
 public:
  TinyPlanner(std::uint64_t seed, const Operation& operation, Switches switches)
      : random_(~seed),
        operation_(operation),
        switches_(std::move(switches)),
        plan_{.seed = seed, .name = operation.name} {}

  Plan draw() {
    draw_features();
    draw_topic();
    Words kinds{"fill_disk", "stop", "cut_all_power"};
    if (features_.nodes > 1)
      kinds.insert(kinds.end(), {"isolate", "isolate", "pause", "cut_link", "reset_connections"});
    faults_ = {pick<std::string_view>(random_, {"kill", "cut_power"}), pick(random_, kinds)};
    faults_.emplace_back(random_.one_in(3) ? "cut_all_power" : "cut_power");
    add("wait", node_, 1s);
    for (const std::string_view word : split(operation_.steps, ' ')) add_word(word);
    return plan_;
  }

 private:
  bool has(const char* feature) const { return switches_.contains(feature); }

  void draw_features() {
    const Words simple{"transactions", "transactions",   "groups",
                       "shares",       "fetch-sessions", "plain"};
    switches_.emplace(operation_.feature.empty() ? pick(random_, simple) : operation_.feature);
    // Only an open transaction makes compaction, retention and a rebuild delicate.
    if ((has("compaction") || has("retention") || has("fragile")) && random_.one_in(2))
      switches_.emplace("transactions");
    if (has("quorum") && random_.one_in(2)) switches_.emplace("transactions");
    const Features drawn = draw_long_plan(plan_.seed, {}).features;
    const int nodes = operation_.nodes != 0 ? operation_.nodes : random_.one_in(4) ? 1 : 3;
    node_ = pick_number(random_, 1, nodes);
    features_ = {.nodes = nodes,
                 .is_cluster = nodes > 1 || has("held-level"),
                 .fragile_node = has("fragile") ? node_ : 0,
                 .journal = drawn.journal,
                 .encryption = has("encryption"),
                 .store = has("tiering") || has("later-tiering") || has("archive"),
                 .transactions = has("transactions"),
                 .consumer_group = has("groups"),
                 .share_group = has("shares") || has("queues"),
                 .queues = has("queues"),
                 .fetch_sessions = has("fetch-sessions"),
                 .self_healing = has("self-healing"),
                 .archive_faults = has("archive"),
                 .sync_latency = drawn.sync_latency,
                 .link_latency = drawn.link_latency,
                 .write_caching = has("write-caching"),
                 .sizes = drawn.sizes,
                 .is_tiny = true,
                 .targets = split(operation_.targets, ' ')};
    features_.sizes.snapshot_spread = 2s;
    if (has("held-level"))
      features_.level_holders = random_.one_in(2) ? 1u << node_ : (2u << nodes) - 2;
  }

  void draw_topic() {
    Topic topic{"t0", pick_number(random_, 1, 2), std::min(features_.nodes, 3)};
    const bool may_lose_copy = has("fragile") || has("archive");
    topic.write_quorum = random_.one_in(4) ? pick_number(random_, may_lose_copy ? 2 : 1, 3) : 2;
    if (has("quorum")) topic.replicas = 1;
    topic.write_quorum = std::min(topic.write_quorum, topic.replicas);
    topic.is_compacted = has("compaction");
    topic.becomes_tiered = has("later-tiering");
    topic.is_tiered = features_.store && !topic.becomes_tiered;
    if (topic.is_tiered) topic.local_bytes = 1;
    if (has("retention")) topic.retention_bytes = 30'000;
    if (random_.one_in(2)) topic.tombstone_ms = 3000;
    if (features_.write_caching) topic.flush_ms = pick<std::int64_t>(random_, {200, 3000, 8000});
    topic.caches_writes = features_.write_caching;
    features_.topics = {topic};
  }

  Step& add(std::string_view action, int node, Time pause) {
    const int number = static_cast<int>(plan_.steps.size()) + 1;
    return plan_.steps.emplace_back(Step{action, node, random_.bits(), pause, number});
  }

  void add_word(std::string_view word) {
    const Words parts = split(word, ':');
    const std::string_view choice = pick(random_, split(parts[0], '|'));
    const std::string_view action = split(choice, '@')[0];
    if (action == "fault") return add_fault();
    Step& step = add(action == "crash" ? faults_[0] : action, node_,
                     parts.size() > 1 ? std::stoi(std::string(parts[1])) * 1s : 0s);
    if (action == choice) return;
    step.role = Role::leader;
    step.cue = "request.produce";
  }

  // Sometimes two overlap.
  void add_fault() {
    bool restarts = false;
    for (int left = features_.nodes > 1 && random_.one_in(3) ? 2 : 1; left > 0; --left) {
      const std::string_view fault = pick(random_, faults_);
      const int node = pick_number(random_, 1, features_.nodes);
      Step& step = add(fault, node, pick<Time>(random_, {50ms, 50ms, 500ms, 2s}));
      step.role = pick<Role>(random_, {Role::none, Role::coordinator, Role::leader});
      if (random_.one_in(2))
        step.cue = features_.transactions ? "request.commit" : "request.produce";
      restarts = restarts || fault == "kill" || fault == "stop" || fault.ends_with("power");
    }
    if (restarts && !random_.one_in(4)) add("crash_again", node_, 0s);
    add("heal_all", node_, pick<Time>(random_, {1500ms, 2500ms}));
  }

  Random random_;
  const Operation& operation_;
  Switches switches_;  // with the operation's feature
  Plan plan_;
  Features& features_ = plan_.features;
  int node_ = 1;
  Words faults_;
};

}  // namespace

std::vector<std::string_view> operation_names(const Switches& switches) {
  Words names;
  for (const Operation& one : operations)
    if (switches.empty() || switches.contains(std::string(one.feature))) names.push_back(one.name);
  return names;
}

Plan draw_tiny_plan(std::uint64_t seed, std::string_view operation, const Switches& switches) {
  return TinyPlanner(seed, *find_operation(operation), switches).draw();
}

bool has_reached_operation(const Plan& plan, const Outcome& outcome) {
  const Operation* const operation = find_operation(plan.name);
  return operation != nullptr && outcome.counters.contains(std::string(operation->proof));
}

}  // namespace varve::cluster_sim
