#include "cluster/test_cluster.hpp"
#include "stream/disk_suite.hpp"

namespace varve::stream {
namespace {

struct ClusterDisks final : suite::DiskRig {
  cluster::TestCluster members;

  // The first `limited` nodes get the limits.
  explicit ClusterDisks(const DiskLimits& limits, std::int32_t limited = 3, Millis spread = 200ms) {
    for (std::int32_t id = 1; id <= members.size(); ++id) {
      auto& node = members.node(id);
      node.volume = make_memory_volume();
      node.broker_options.environment = clock;
      node.options.handover_timeout = 0ms;
      node.options.snapshot_spread = spread;
      node.options.balance_leaders = false;
      if (id > limited) continue;
      node.broker_options.disk = limits;
      volumes.push_back(node.volume);
    }
    members.start();
  }
  Service& service() override { return members.service(3); }
  std::vector<Service*> nodes() override {
    return {&members.service(1), &members.service(2), &members.service(3)};
  }
  int events(const std::string& name) override {
    return members.node(1).events->count(name) + members.node(2).events->count(name);
  }
};

TEST_CASE("cluster disk: full directories refuse records, but not commits", "[cluster][disk]") {
  ClusterDisks rig(suite::small_disk);
  suite::check_full_disk(rig);
}

TEST_CASE("cluster disk: each remedy frees full directories", "[cluster][disk]") {
  ClusterDisks rig(suite::small_disk);
  suite::check_disk_remedies(rig);
}

TEST_CASE("cluster disk: retention.bytes bounds the files", "[cluster][disk]") {
  ClusterDisks rig({});
  suite::check_retention_bounds_space(rig);
}

TEST_CASE("cluster disk: the oldest records go first, and state stays", "[cluster][disk]") {
  ClusterDisks rig(suite::evicting_disk);
  suite::check_eviction(rig);
}

TEST_CASE("cluster disk: a commit that a restore may undo is not evicted", "[cluster][disk]") {
  ClusterDisks rig(suite::evicting_disk, 3, 10min);
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("recent");
  REQUIRE(client.end(true) == Errc::none);
  if (GENERATE(false, true)) {
    REQUIRE(comes_true([&] { return !rig.read().empty(); }));
    rig.members.settle();
    rig.members.stop_all();
    rig.members.start();
    rig.members.settle();
  }
  rig.write_until_held_by(HoldKind::restore_window);
  CHECK(rig.events("disk_records_deleted") == 0);
  CHECK(rig.read().front() == "recent");
}

TEST_CASE("cluster disk: a follower stops at its limit, and catches up later", "[cluster][disk]") {
  ClusterDisks rig(suite::small_disk, 1);
  rig.create();
  rig.write_mib(36);
  CHECK(rig.used() <= suite::disk_limit);
  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, -1}).status.ok());
  CHECK(comes_true([&] { return rig.used() < 8u << 20; }));
  rig.members.settle();
}

TEST_CASE("cluster disk: a leader refuses what its followers cannot store", "[cluster][disk]") {
  ClusterDisks rig(suite::small_disk, 2);
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("first");
  const auto is_full = [&](int id) { return rig.members.service(id).counters().disk_full == 1; };
  REQUIRE(comes_true([&] {
    if (rig.used() < 18u << 20) rig.offer(rig.quarter_mib);
    return is_full(1) && is_full(2);
  }));
  CHECK(comes_true([&] { return rig.offer(batch_of({"x"})).message.starts_with("too few"); }));
  CHECK(client.end(true) == Errc::none);
  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, -1}).status.ok());
  rig.write_mib(1);
}

}  // namespace
}  // namespace varve::stream
