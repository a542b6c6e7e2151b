#include "cluster_sim/run.hpp"

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "cluster_sim/clients.hpp"
#include "cluster_sim/coverage.hpp"
#include "cluster_sim/keepsakes.hpp"
#include "cluster_sim/outsider.hpp"
#include "cluster_sim/replicas.hpp"
#include "cluster_sim/votes.hpp"

namespace varve::cluster_sim {
namespace {

void connect_checks(World& world) {
  for (Node& node : world.nodes) {
    node.clients = clients_of(world, node.host.id);
    node.disk.on_change = [&world, &node](std::string_view call, const fs::path& path) {
      count_change(call, path);
      world.durability.see_change(node, call, path);
    };
    node.on_event = [&world, &node](const LogEvent& event) {
      if (world.features.is_light) return;
      if (event.name == "partition_recovered" || event.name == "producers_incomplete") ++world.era;
      if (event.name == "opened" && text_field(event, "log").find("/_") == std::string_view::npos)
        scheduler().wake(&node);
      if (event.name == "partition_recovered") world.ledger.undo_deletions();
      if (event.name == "failed")
        world.see_failed_log(node, fs::path(text_field(event, "log")).filename().native());
      world.causes.see_event(event, node.host.id);
      world.durability.see_event(event);
      world.progress.see_event(event);
    };
  }
  if (world.features.is_light) return;
  for (Node& node : world.nodes)
    node.watcher = std::bind_front(watch_replicas, std::ref(world), std::ref(node));
  watch_votes(world);
  on_each_count([&world](std::string_view event) {
    if (event.starts_with("client.")) world.counted_at[std::string(event)] = scheduler().now();
    world.aim.see(event);
  });
  scheduler().spawn(*simos::this_thread->process, [&world] { world.progress.watch(); });
  scheduler().spawn(*simos::this_thread->process, [&world] { world.diagnoses.watch(); });
}

void start_outsiders(World& world) {
  if (world.features.is_light) return;
  Outsider::start(world, produce_in_sequence);
  Outsider::start(world, inspect_partitions);
  if (world.features.trims) Outsider::start(world, trim_partitions);
  if (world.features.transactions) Outsider::start(world, read_process_write());
  if (!world.features.consumer_group) return;
  Outsider::start(world, keep_offsets);
  Outsider::start(world, join_classic_group);
  Outsider::start(world, join_consumer_group);
}

bool needs_steady_nodes(std::string_view action) {
  return loss_actions().contains(action) || action == "import" || action == "rotate_key" ||
         action == "wrong_key" || action == "stop_if_allowed";
}

void set_up(World& world) {
  await_health(world);
  world.upgrade.hold();
  if (world.features.share_group) set_up_queue(world);
  for (const Topic& topic : world.topics) {
    stream::TopicOptions options = options_of(topic);
    options.replicas = static_cast<std::uint32_t>(topic.replicas);
    if (!world.operate(
            [&](stream::Broker& broker) { return broker.create_topic(topic.name, options); }))
      violate("a healthy cluster serves requests", "creating " + topic.name);
    world.durability.promise({Table::metadata, "topic/" + topic.name});
  }
  if (world.features.queues) create_queue(world);
  if (!world.features.is_light) store_keepsakes(world);
  await_health(world);
}

}  // namespace

void run(const Plan& plan, const fs::path& directory) {
  simos::Scheduler threads(plan.seed + (plan.schedule << 48));
  World world(plan, directory);
  note(Detail::steps, plan.features.describe());
  connect_checks(world);
  set_up(world);
  world.clients_write = true;
  start_outsiders(world);
  scheduler().spawn(*simos::this_thread->process, [&world] { world.aim.watch(); });
  const ActionTable actions = all_actions();
  Time checked_at{};
  bool is_untouched = true;
  for (const Step& step : plan.steps) {
    Node& node = world.aim.await_turn(step);
    note(Detail::steps, fmt::format("step {}: {} n{}", step.number, step.action, node.host.id));
    for (Node& one : world.nodes) one.note_syncing();
    if (needs_steady_nodes(step.action)) world.aim.disarm();
    for (const Node& one : world.nodes)
      if (one.answers() && !one.disk.is_full) world.causes.see_free_space(one.host.id);
    const Causes causes = world.causes;
    const Time began = scheduler().now();
    world.causes.see_action(step.action, node.host.id);
    Scene scene{world, node, Random(step.seed)};
    if (actions.at(step.action)(scene))
      count(fmt::format("step.{}", step.action));
    else if (scheduler().now() == began)
      world.causes = causes;  // its precondition has failed
    if (step.action == "settle") world.causes.see_repair();
    scheduler().sleep(step.pause);
    is_untouched = is_untouched && step.action == "wait";
    if (is_untouched) require_no_finding(world, 0s);
    check_budgets(world);
    if (scheduler().now() < checked_at + 4s) continue;
    checked_at = scheduler().now();
    world.durability.check_all();
  }
  if (!plan.scenario.empty()) {
    const int node = std::min(static_cast<int>(plan.seed % 3) + 1, plan.features.nodes);
    Scene scene{world, world.node(node), Random(plan.seed)};
    scenarios().at(plan.scenario)(scene);
  }
  note(Detail::steps, "the faults end");
  audit_finally(world);
  pass();
}

}  // namespace varve::cluster_sim
