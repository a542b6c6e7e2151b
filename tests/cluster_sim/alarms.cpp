// Checks the diagnosis in both directions: a client that is stuck for a reason which no check looks
// for has a finding, and a routine change raises no error.
#include <algorithm>
#include <cerrno>
#include <system_error>

#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/cluster/admin.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

using ClientRequest = std::function<bool(stream::Broker&)>;  // returns whether it has succeeded

stream::Findings errors_on(Node& node) {
  stream::Findings all;
  node.call([&](stream::Broker& broker) { all = stream::known_findings(*broker.service()); });
  std::erase_if(all, [](const auto& one) { return one.severity != stream::Severity::error; });
  return all;
}

void restart_all(World& world) {
  for (Node& node : world.nodes) node.stop();
  await_health(world);
}

// The client retries on one node. Then every node must have an error that contains `cause`.
void require_alarm(Scene& scene, const ClientRequest& request, const std::string& cause) {
  World& world = scene.world;
  const Time began = scheduler().now();
  Time stuck_since = began;
  while (scheduler().now() < stuck_since + Diagnoses::limit) {
    bool has_succeeded = false;
    scene.node.call([&](stream::Broker& broker) { has_succeeded = request(broker); });
    if (has_succeeded) stuck_since = scheduler().now();
    if (stuck_since > began + 2min) violate("the scenario makes a client fail", cause);
    scheduler().sleep(has_succeeded ? 10ms : 1s);
  }
  for (Node& node : world.nodes) {
    const stream::Findings all = errors_on(node);
    const auto named = std::ranges::find_if(all, [&](const stream::Finding& one) {
      return one.cause.find(cause) != std::string::npos;
    });
    if (named == all.end())
      violate("a stuck client has a finding that names the cause",
              fmt::format("instead of '{}', node {} has {}", cause, node.host.id,
                          describe_findings(all)));
    if (&node == &scene.node) note(Detail::none, describe_findings({*named}));
  }
}

void require_end_of_alarm(World& world) {
  for (Node& node : world.nodes) {
    if (!await(90s, [&] { return errors_on(node).empty(); }))
      violate("without a fault there is no finding", describe_findings(errors_on(node)));
  }
}

struct Budget {
  const char* cause;
  void (*lower)(stream::BrokerOptions&);
  bool (*request)(stream::Service&);
};

constexpr Budget budgets[] = {
    {"groups.memory_bytes", [](stream::BrokerOptions& options) { options.groups.memory_bytes = 1; },
     [](stream::Service& service) {
       return service.ask(stream::CommitOffsets{{"stuck"}, {{{"t0", 0}, 0}}}).items.at(0) ==
              stream::Errc::none;
     }},
    {"transactions.memory_bytes",
     [](stream::BrokerOptions& options) { options.transactions.memory_bytes = 1; },
     [](stream::Service& service) {
       return service.ask(stream::InitProducer{"stuck", 10s}).status.ok();
     }},
    // This one does not report its refusals itself.
    {"group_max_size_reached",
     [](stream::BrokerOptions& options) { options.groups.members_max = 1; },
     [](stream::Service& service) {
       const stream::JoinGroup join{{"stuck"}, "client", "host", 10min, 10min, "app", {{"any"}}};
       return service.ask(join).error == stream::Errc::none;
     }}};

bool grow_topic(Scene& scene) {
  const auto replicas = static_cast<std::uint32_t>(pick_number(scene.random, 1, 3));
  return scene.world.operate([&](stream::Broker& broker) -> Result<void> {
    (void)broker.remove_topic("growing");
    VARVE_TRY(broker.create_topic("growing", {.partitions = 8, .replicas = replicas}));
    VARVE_TRY(broker.alter_topic("growing", {.partitions = 12}));
    return cluster::Admin(broker).set_replicas("growing", 3);
  });
}

// Unlike the action "drain", it aims no fault at the node.
bool drain_and_return(Scene& scene) {
  const std::int32_t id = scene.node.id;
  if (!scene.world.operate(
          [id](stream::Broker& broker) { return cluster::Admin(broker).decommission_node(id); }))
    return false;
  scheduler().sleep(pick_number(scene.random, 1, 8) * 1s);
  require_success(scene.world, "recommissioning a node", [id](stream::Broker& broker) {
    return cluster::Admin(broker).recommission_node(id);
  });
  return true;
}

}  // namespace

void low_budget(Scene& scene) {
  World& world = scene.world;
  const Budget& budget = budgets[scene.random.below(std::size(budgets))];
  const stream::BrokerOptions usual = scene.node.options;
  for (Node& node : world.nodes) budget.lower(node.options);
  restart_all(world);
  require_alarm(
      scene, [&](stream::Broker& broker) { return budget.request(*broker.service()); },
      budget.cause);
  for (Node& node : world.nodes) {
    node.call([](stream::Broker& broker) {
      if (const std::string why = stream::why_not_ready(*broker.service()); !why.empty())
        violate("a client's excess makes no node unready", why);
    });
    node.options.groups = usual.groups;
    node.options.transactions = usual.transactions;
  }
  require_end_of_alarm(world);
  restart_all(world);
}

// Files can be neither created nor extended. The test of the disk needs neither, so it succeeds.
void unforeseen_error(Scene& scene) {
  World& world = scene.world;
  const int error =
      pick<int>(scene.random, {ENOMEM, EMFILE, ENFILE, EPROTO, ESTALE, ENOLCK, EPERM});
  require_success(world, "creating a topic", [](stream::Broker& broker) {
    return broker.create_topic_if_missing("stuck", {.config = {{"segment.bytes", "65536"}}});
  });
  await_health(world);
  for (Node& node : world.nodes) node.disk.growth_error = error;
  const std::string value(8000, 's');
  const auto append = [&](stream::Broker& broker) {
    auto producer = broker.producer();
    return producer && producer->append("stuck", {.value = bytes(value)}).has_value();
  };
  require_alarm(scene, append, std::generic_category().message(error));
  for (Node& node : world.nodes) node.disk.growth_error = 0;
  bool has_succeeded = false;
  const auto retry = [&] {
    scene.node.call([&](stream::Broker& broker) { has_succeeded = append(broker); });
    return has_succeeded;
  };
  if (!await(90s, retry)) violate("no client is stuck once the faults stop", "an append fails");
  require_end_of_alarm(world);
}

bool change_routinely(Scene& scene) {
  World& world = scene.world;
  await_health(world);
  require_no_finding(world, 1min);
  const auto is_watching = std::make_shared<bool>(true);
  for (Node& node : world.nodes) {
    scheduler().spawn(*simos::this_thread->process, [&node, is_watching] {
      for (; *is_watching; scheduler().sleep(scheduler().vary(40ms))) {
        const stream::Findings errors = errors_on(node);
        if (!errors.empty() && *is_watching)
          violate("a routine change raises no error",
                  fmt::format("node {} has {}", node.host.id, describe_findings(errors)));
      }
    });
  }
  ActionTable changes = operator_actions();
  changes.merge(ActionTable{{"grow_topic", grow_topic}, {"drain_and_return", drain_and_return}});
  for (int left = 5; left > 0; --left) {
    const auto name =
        pick<std::string_view>(scene.random, {"grow_topic", "drain_and_return", "replace_topic",
                                              "move_away", "prefer", "cancel_moves", "rebalance"});
    note(Detail::steps, fmt::format("routine: {}", name));
    changes.at(name)(scene);
    scheduler().sleep(pick_number(scene.random, 0, 2000) * 1ms);
  }
  await_health(world);
  *is_watching = false;
  return true;
}

}  // namespace varve::cluster_sim
