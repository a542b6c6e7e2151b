// The single node's suites for topics, groups and transactions, in a cluster.
#include "cluster/test_cluster.hpp"
#include "cluster/unfinished_upgrade.hpp"
#include "stream/capacity_suite.hpp"
#include "stream/cleanup_suite.hpp"
#include "stream/group_suite.hpp"
#include "stream/id_limit_suite.hpp"
#include "stream/idle_group_suite.hpp"
#include "stream/memory_remedy_suite.hpp"
#include "stream/search_suite.hpp"
#include "stream/topic_suite.hpp"
#include "stream/transaction_suite.hpp"

namespace varve::stream {
namespace {

// Three nodes with the options of a Rig. The requests go to a node that does not coordinate.
struct ClusterRig final : ServiceCalls {
  std::shared_ptr<TestClock> clock = std::make_shared<TestClock>();
  cluster::TestCluster nodes;
  std::int32_t asked = 1;

  explicit ClusterRig(const std::function<void(BrokerOptions&)>& adjust = {}) {
    for (std::int32_t id = 1; id <= nodes.size(); ++id) {
      BrokerOptions& options = nodes.node(id).broker_options;
      options.environment = clock;
      options.topic_defaults = {{"segment.bytes", "65536"}};
      options.groups.session_timeout_min = 1ms;
      nodes.node(id).options.balance_leaders = false;
      nodes.node(id).options.handover_timeout = 0ms;
      if (adjust) adjust(options);
    }
    restart();
  }

  void restart() {
    nodes.stop_all();
    nodes.start();
    REQUIRE(ask(ListGroups{}).error == Errc::none);
    const auto at_first = nodes.service(1).direct().ask(ListGroups{});
    asked = at_first.error == Errc::none ? 2 : 1;
  }

  suite::IdleGroupRig for_idle_groups() {
    const auto of_coordinator = [this] {
      BrokerCounters counters;
      for (std::int32_t id = 1; id <= 3 && counters.groups_max == 0; ++id)
        counters = nodes.service(id).counters();
      return counters;
    };
    return {*this, *clock, [this] { restart(); }, of_coordinator};
  }

  Broker& broker() { return nodes[asked]; }
  Service& service() override { return nodes.service(asked); }
};

TEST_CASE("cluster suite: bad topics are refused", "[cluster][suite]") {
  ClusterRig rig([](BrokerOptions& options) { options.partitions_max = 10; });
  suite::check_bad_topics(rig, rig.broker());
}

TEST_CASE("cluster suite: a full node refuses partitions", "[cluster][suite]") {
  ClusterRig rig([](BrokerOptions& options) { options.node_partitions_max = 4; });
  suite::check_full_node(rig);
}

TEST_CASE("cluster suite: a topic is created on first use", "[cluster][suite]") {
  const bool allowed = GENERATE(true, false);
  ClusterRig rig([&](BrokerOptions& options) { options.auto_create_topics = allowed; });
  suite::check_first_use(rig, allowed);
}

TEST_CASE("cluster suite: a node reports its own id and default replicas", "[cluster][suite]") {
  ClusterRig rig;
  rig.asked = 2;
  REQUIRE(comes_true([&] { return rig.service().catalog().cluster()->nodes.size() == 3; }));
  suite::check_broker_settings(rig, 2, 3);
}

TEST_CASE("cluster suite: a search reaches every leader", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_search_model(rig);
  suite::check_search_from_newest(rig);
  suite::check_search_of_escaped_text(rig);
  suite::check_search_transactions(rig);
  suite::check_search_of_changing_topic(rig);
}

TEST_CASE("cluster suite: settings change one by one", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_settings(rig);
}

TEST_CASE("cluster suite: settings change while a topic is in use", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_changes_in_use(rig);
}

TEST_CASE("cluster suite: Kafka's settings are accepted", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_kafka_settings(rig, "2");
}

TEST_CASE("cluster suite: quiet topics are compacted and expire", "[cluster][suite]") {
  ClusterRig rig([](BrokerOptions& options) { options.expiration_interval = 200ms; });
  suite::check_retention_by_record_time(rig, *rig.clock,
                                        [&] { suite::check_quiet_compaction(rig, *rig.clock); });
}

TEST_CASE("cluster suite: a topic that is created again is empty", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_created_again(rig, rig.broker());
}

TEST_CASE("cluster suite: a rebalance waits for all members", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_rebalance(rig);
}

TEST_CASE("cluster suite: bad joins are refused", "[cluster][suite]") {
  ClusterRig rig([](BrokerOptions& options) { options.groups.members_max = 2; });
  suite::check_bad_joins(rig);
}

TEST_CASE("cluster suite: leaked groups do not stop other clients", "[cluster][suite]") {
  ClusterRig rig(suite::set_id_limits);
  suite::check_leaked_groups(rig, [&] { rig.restart(); });
}

TEST_CASE("cluster suite: leaked transactional ids do not stop other clients", "[cluster][suite]") {
  ClusterRig rig(suite::set_id_limits);
  suite::check_leaked_transactional_ids(rig, *rig.clock, [&] { rig.restart(); });
}

TEST_CASE("cluster suite: leaked producers do not stop other clients", "[cluster][suite]") {
  ClusterRig rig(suite::set_id_limits);
  suite::check_leaked_producers(rig, [&] { rig.restart(); });
}

TEST_CASE("cluster suite: the remedy of each refusal for memory ends it", "[cluster][suite]") {
  for (const suite::MemoryRefusal& refusal : suite::memory_refusals()) {
    ClusterRig rig(refusal.limit);
    suite::check_memory_remedy(refusal, rig, *rig.clock, [&](const auto& change) {
      for (std::int32_t id = 1; id <= rig.nodes.size(); ++id) {
        suite::set_quick_expiry(rig.nodes.node(id).broker_options);
        change(rig.nodes.node(id).broker_options);
      }
      rig.restart();
    });
  }
}

TEST_CASE("cluster suite: a packed group looks as before", "[cluster][suite]") {
  ClusterRig rig(suite::set_quick_expiry);
  suite::check_packed_group_is_unchanged(rig.for_idle_groups());
}

TEST_CASE("cluster suite: changes of a packed group outlast a restart", "[cluster][suite]") {
  ClusterRig rig(suite::set_quick_expiry);
  suite::check_packed_group_changes(rig.for_idle_groups());
}

TEST_CASE("cluster suite: a rewind reaches packed groups", "[cluster][suite]") {
  ClusterRig rig(suite::set_quick_expiry);
  suite::check_packed_groups_are_rewound(rig.for_idle_groups());
}

TEST_CASE("cluster suite: only groups without records are evicted", "[cluster][suite]") {
  ClusterRig rig(suite::set_small_group_memory);
  suite::check_idle_groups_are_evicted(rig.for_idle_groups());
}

TEST_CASE("cluster suite: groups are packed only at protocol level 6", "[cluster][suite]") {
  ClusterRig rig(suite::set_quick_expiry);
  rig.create();
  cluster::undo_upgrade(rig.nodes, 5);
  const suite::IdleGroupRig idle = rig.for_idle_groups();
  REQUIRE(rig.commit({"kept"}, 0) == Errc::none);
  rig.ask(CommitOffsets{.member = {"empty"}});
  rig.clock->advance(1h);
  // The pass that erases the empty group would have packed the other.
  REQUIRE(comes_true([&] { return suite::group_count(rig) == 1; }));
  REQUIRE(rig.committed("kept").offset == 0);
  CHECK(idle.counters().group_memory_bytes > 1200);
  rig.nodes.start();
  idle.await_packing();
}

TEST_CASE("cluster suite: a silent member is removed", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_silent_member(rig);
}

TEST_CASE("cluster suite: a static member returns without a rebalance", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_static_member(rig);
}

TEST_CASE("cluster suite: a group continues after a restart", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_group_continues(rig, [&]() -> Broker& {
    rig.restart();
    return rig.broker();
  });
}

TEST_CASE("cluster suite: only unused groups and offsets can be deleted", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_group_deletion(rig, rig.broker());
}

TEST_CASE("cluster suite: consumers see only committed records", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_isolation(rig, [&] {
    if (GENERATE(false, true)) rig.restart();
  });
}

TEST_CASE("cluster suite: requests out of turn are refused", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_out_of_turn(rig);
}

TEST_CASE("cluster suite: only an unused transactional id gets epoch 0", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_used_ids(rig, [&] { rig.restart(); });
}

TEST_CASE("cluster suite: a commit of version 2 can be repeated in version 1", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_repeated_commit(rig, [&] { rig.restart(); });
}

TEST_CASE("cluster suite: a new producer or the timeout fences the old one", "[cluster][suite]") {
  ClusterRig rig;
  suite::check_fencing(rig, [&] {
    rig.clock->advance(11min);
    rig.restart();
  });
}

}  // namespace
}  // namespace varve::stream
