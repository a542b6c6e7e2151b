#include "cluster/golden_samples.hpp"
#include "cluster/routing/calls.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/queue_space_suite.hpp"
#include "stream/way_out_model.hpp"

namespace varve::stream::suite {
namespace {

struct ClusterQueues final : QueueRig {
  cluster::TestCluster members;

  ClusterQueues() {
    for (std::int32_t id = 1; id <= members.size(); ++id) {
      auto& node = members.node(id);
      node.volume = make_memory_volume();
      node.broker_options.environment = clock;
      node.broker_options.disk = queue_disk;
      node.options.handover_timeout = 0ms;
      node.options.snapshot_spread = 200ms;
      node.options.balance_leaders = false;
      volumes.push_back(node.volume);
    }
    members.start();
  }
  void restart() override {
    members.stop_all();
    members.start();
  }
  Broker& broker() override { return members[3]; }
  Service& service() override { return members.service(3); }
  std::vector<Service*> nodes() override {
    return {&members.service(1), &members.service(2), &members.service(3)};
  }
  int events(const std::string& name) override { return members.node(3).events->count(name); }
};

TEST_CASE("cluster queue space: a queue that keeps up stays small", "[cluster][disk]") {
  ClusterQueues rig;
  check_queue_stays_small(rig);
}

TEST_CASE("cluster queue space: finished jobs stay for those that need them", "[cluster][disk]") {
  ClusterQueues rig;
  check_finished_jobs_stay(rig);
}

TEST_CASE(
    "cluster queue space: a backlog above retention.bytes stops only its topic, until a remedy",
    "[cluster][disk]") {
  ClusterQueues rig;
  check_size_limit_stops_owner(rig);
}

TEST_CASE("cluster queue space: a hold in the headroom stops only its topic, until a remedy",
          "[cluster][disk]") {
  ClusterQueues rig;
  check_headroom_stops_owner(rig);
}

TEST_CASE("cluster queue space: jobs finish on a full disk", "[cluster][disk]") {
  ClusterQueues rig;
  check_jobs_finish_on_full_disk(rig);
}

TEST_CASE("cluster queue space: a resend reaches only its own queue", "[cluster][disk]") {
  ClusterQueues rig;
  check_resend_reaches_own_queue(rig);
}

TEST_CASE("cluster queue space: another queue's resent jobs do not count as ready",
          "[cluster][disk]") {
  ClusterQueues rig;
  check_foreign_resends_are_not_ready(rig);
}

TEST_CASE("cluster queue space: a resend does not wait for a refused batch", "[cluster][disk]") {
  ClusterQueues rig;
  rig.create("t", 1, {{"retention.bytes", "4000000"}});
  rig.create_queue("q", "t");
  REQUIRE(rig.produce(batch_of({"ann"})).status.ok());
  rig.fail_all("q");
  const int stored = rig.write_until_held("t", 12);
  auto refused = rig.ServiceCalls::start<ProduceResult>(
      &Service::produce, make_produce_request({"t", 0}, batch_of({"late"}), Ack::disk));
  CHECK(rig.resend("q").resent == 1);
  CHECK(refused.wait_for(0s) == std::future_status::timeout);
  Strings jobs = rig.work("q");
  CHECK(refused.get().status.ok());
  for (std::string& job : rig.work("q")) jobs.push_back(std::move(job));
  CHECK(std::ssize(jobs) == stored + 2);
}

TEST_CASE("cluster queue space: a job of any size becomes a dead letter, and returns",
          "[cluster][disk]") {
  ClusterQueues rig;
  check_large_job_returns(rig);
}

TEST_CASE("cluster queue space: a queue is listed until it is deleted", "[cluster][disk]") {
  ClusterQueues rig;
  check_queue_is_never_hidden(rig);
}

TEST_CASE("routing: the calls for the space of queues keep their encoding", "[cluster][routing]") {
  namespace routing = cluster::routing;
  cluster::Samples samples;
  const auto add = [&]<class R>(const std::string& name, const R& request,
                                const typename R::Reply& result) {
    const Buffer call = routing::encode_call(request);
    const Buffer reply = routing::encode_reply(result);
    CHECK(routing::encode_call(routing::decode_call(call).value()) == call);
    CHECK(routing::encode_reply(routing::decode_reply(request, reply).value()) == reply);
    samples[name] = text(call);
    samples[name + "-reply"] = text(reply);
  };
  const DeadLetterClaim claim{{}, {{{2, 3}, 4}, 5, 6}, {{7, 8}}, 9, 10};
  add("claim", ClaimDeadLetters{{"g", "m", 1}, {}, claim}, claim);
  add("fetch", routing::FetchCall{2, {.queue = "q"}}, {});
  add("produce", routing::ProduceCall{{2, 3}, {}, Purpose::resend}, {});
  add("readers", FindReaders{{{"t", 1}}}, {Errc::not_coordinator, {{{"t", 2}, "g", 3}}});
  cluster::check_golden(samples, "queues_level6.txt");
}

TEST_CASE("way out: remedies end every refusal of a cluster, and lose no job", "[cluster][disk]") {
  check_way_out(2, [](std::uint64_t seed) {
    ClusterQueues rig;
    return WayOutModel(rig, seed).run();
  });
}

}  // namespace
}  // namespace varve::stream::suite
