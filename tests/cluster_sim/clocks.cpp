// Scenarios with wrong clocks. The ledger notices each record that expires early.
#include "cluster_sim/actions.hpp"
#include "cluster_sim/audit.hpp"
#include "stream/api/service.hpp"
#include "varve/cluster/admin.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve::cluster_sim {
namespace {

void require_of_clocks(bool holds, const char* otherwise) {
  if (!holds) violate("no single clock decides what expires", otherwise);
}

// Only the offsets of a group without members expire.
void commit_idle_offset(Node& node, const std::string& group) {
  node.call([&](stream::Broker& broker) {
    (void)broker.service()->ask(stream::CommitOffsets{{group}, {{{"t0", 0}, 1}}});
  });
}

void require_idle_offset(Node& node, const std::string& group) {
  node.call([&](stream::Broker& broker) {
    const stream::TopicPartition partition{"t0", 0};
    const auto reply = broker.service()->ask(stream::FetchOffsets{group, {{partition}}});
    require_of_clocks(reply.offsets.at(0).offset == 1, "a fresh offset has expired");
  });
}

void require_agreed_time(Node& node) {
  const Time error = node.host.clock_error;
  node.call([&](stream::Broker& broker) {
    const Time date = scheduler().now() + simos::Scheduler::wall_offset() - error;
    Environment& clock = *broker.service()->options().environment;
    for (const Timestamp time : {clock.now(), clock.expiry_horizon()})
      require_of_clocks(std::chrono::abs(time.time_since_epoch() - date) < 1s,
                        "a node does not use the majority's time");
  });
}

void require_reported_skew(Node& asked, const Node& wrong) {
  asked.call([&](stream::Broker& broker) {
    const auto all = cluster::Admin(broker).health().value();
    for (const cluster::NodeHealth& one : all) {
      const Time error = one.node == wrong.id ? wrong.host.clock_error : Time();
      require_of_clocks(one.clock_skew && std::chrono::abs(*one.clock_skew - error) < 1s,
                        "the reported skew is wrong");
    }
  });
}

void require_plausible_epochs(Node& asked) {
  asked.call([](stream::Broker& broker) {
    const auto since = broker.service()->options().environment->now() -
                       std::chrono::sys_days(std::chrono::year(2026) / 1 / 1);
    const auto all = cluster::Admin(broker).partitions("t0").value();
    for (const auto& one : all)
      require_of_clocks(one.leader_epoch < (since + 1h) / 1s, "an epoch is from the future");
  });
}

void jump_under_plain_log(simos::Host& host) {
  struct Jumps final : Logger {
    void log(const LogEvent& event) override { seen += event.name == "clock_jumped" ? 1 : 0; }
    int seen = 0;
  };
  const auto jumps = std::make_shared<Jumps>();
  Options options;
  options.retention.age = 2h;
  options.logger = jumps;
  Log log = Log::open(make_memory_storage(), options).value();
  (void)log.append({.value = bytes("a")}).value();
  host.clock_error += 25h;
  (void)log.roll().value();
  scheduler().sleep(59min);
  require_of_clocks(log.start_offset() == Offset{0}, "a log has deleted after a jump");
  require_of_clocks(jumps->seen == 1, "a log has not warned once");
  scheduler().sleep(59min);
  require_of_clocks(log.start_offset() == Offset{0},
                    "a log has counted a jump as its records' age");
  scheduler().sleep(4min);
  require_of_clocks(log.start_offset() == Offset{1}, "a log's retention has not resumed");
}

}  // namespace

void wrong_clock(Scene& scene) {
  World& world = scene.world;
  for (const Time error : {Time(200h), Time(-200h)}) {
    // One of them is the coordinator.
    for (Node& node : world.nodes) {
      const std::string group = fmt::format("job{}{}", node.id, error / 1h);
      node.host.clock_error = error;
      commit_idle_offset(node, group);
      scheduler().sleep(6s);
      require_agreed_time(node);
      require_reported_skew(scene.node, node);
      node.host.clock_error = {};
      scheduler().sleep(6s);
      require_idle_offset(node, group);
    }
    world.kill_all();
    scene.node.host.clock_error = error;
    for (Node& node : world.nodes) node.start();
    for (int i = 0; i < 6000 && !scene.node.answers(); ++i) scheduler().sleep(10ms);
    require_of_clocks(scene.node.answers(), "a node with a wrong clock does not start");
    scheduler().sleep(8s);
    require_plausible_epochs(scene.node);
    world.isolate(scene.node);
    scheduler().sleep(10s);
    require_agreed_time(scene.node);
    await_health(world);
  }
}

void clock_jump(Scene& scene) {
  Node& node = scene.node;
  for (const Time error : {Time(200h), Time(-200h)}) {
    commit_idle_offset(node, "before");
    node.host.clock_error = error;
    commit_idle_offset(node, "during");
    scheduler().sleep(10s);
    node.host.clock_error = {};
    scheduler().sleep(10s);
    for (const char* group : {"before", "during"}) require_idle_offset(node, group);
  }
  node.call([](stream::Broker& broker) {
    require_of_clocks(broker.service()->counters().expiry_delay_seconds > 199 * 3600,
                      "the delay is not reported");
  });
  node.stop();
  simos::Thread& thread = scheduler().spawn(scheduler().start_process(node.host),
                                            [&] { jump_under_plain_log(node.host); });
  scheduler().join(thread);
}

}  // namespace varve::cluster_sim
