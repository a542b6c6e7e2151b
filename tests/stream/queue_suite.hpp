// What a queue keeps by default, on a single node and in a cluster.
#pragma once

#include "stream/admin/queue_changes.hpp"
#include "stream/node/node_service.hpp"
#include "stream/share_retry_suite.hpp"

namespace varve::stream::suite {

inline const std::string letters_setting = "errors.deadletterqueue.topic.name";
inline const TopicConfig least_retention{{"segment.bytes", "16384"}, {"retention.bytes", "1"}};

// As the gateways do.
inline Status apply_queue_change(ServiceCalls& rig, QueueChange change) {
  Catalog& catalog = rig.service().catalog();
  change.add_defaults(catalog);
  change.new_topics = change.missing_topics(catalog);
  const auto changed = wait_for<QueueChanged>([&](const auto& done) {
    change_queue(rig.service(), change, std::bind_front(&Catalog::create_topic, &catalog), done);
  });
  return changed.status;
}

// About five fit a segment.
inline void add_large_jobs(ServiceCalls& rig, const std::string& topic, int count) {
  for (int i = 0; i < count; ++i)
    REQUIRE(rig.produce(batch_of({std::string(3000, 'j')}), {topic, 0}).status.ok());
}

// The replicas of partition 0 of a topic.
struct TopicReplicas {
  std::function<std::vector<Service*>()> nodes;
  std::string topic;

  // The least and the greatest start of their logs; -1 for one that is not open.
  std::pair<std::int64_t, std::int64_t> starts() const {
    std::set<std::int64_t> all;
    for (Service* node : nodes()) {
      const auto partition =
          dynamic_cast<NodeService&>(node->direct()).node().find_partition({topic, 0});
      const auto log = partition ? partition->replica_view().log : nullptr;
      all.insert(log ? log->start_offset() : -1);
    }
    return {*all.begin(), *all.rbegin()};
  }
  bool all_pass(std::int64_t offset) const {
    return comes_true([&] { return starts().first > offset; });
  }
  // Long enough for each node to ask the coordinator.
  bool all_keep(std::int64_t offset) const {
    return !comes_true([&] { return starts().second > offset; }, 5s);
  }
  bool all_list(const std::string& queue) const {
    return comes_true([&] {
      return std::ranges::all_of(nodes(), [&](Service* node) {
        const auto report =
            wait_for<DiskReport>([&](const auto& done) { node->direct().describe_disk(done); });
        return std::ranges::any_of(report.holds, [&](const Hold& one) {
          return one.kind == HoldKind::queue && one.owner == queue && one.topic == topic &&
                 one.bytes > 0;
        });
      });
    });
  }
};

// `broker` returns a running node, and `restart` restarts all of them.
inline void check_queue_holds(ServiceCalls& rig, const std::function<Broker&()>& broker,
                              const std::function<std::vector<Service*>()>& nodes,
                              const Task& restart) {
  const TopicReplicas jobs{nodes, "held"};
  const TopicReplicas letters{nodes, "held-dead"};
  rig.create(jobs.topic, 1, least_retention);
  rig.create(letters.topic, 1, {{"segment.bytes", "16384"}, {finished_jobs_setting, "true"}});
  {
    auto worker = broker().share_consumer({"held"}, {.group = "held", .records_max = 1}).value();
    REQUIRE(comes_true([&] {
      return std::ranges::all_of(
          nodes(), [](Service* node) { return !node->catalog().values("queues").empty(); });
    }));
    add_large_jobs(rig, "held", 40);
    for (std::uint64_t offset = 0; offset < 40; ++offset) {
      const Location job = worker.next(patience).value().value().location();
      REQUIRE(job.offset.value == offset);
      if (offset == 20)
        worker.release_after(job, 1h).value();
      else
        worker.acknowledge(job, Disposition::reject).value();
    }
    REQUIRE(comes_true([&] {
      return !worker.next(0ms).value() &&
             rig.offset(ListOffset::latest, {letters.topic, 0}).offset == 39;
    }));
  }
  CHECK(jobs.all_pass(10));
  restart();
  CHECK(jobs.all_keep(20));
  CHECK(letters.starts().second == 0);
  CHECK(jobs.all_list("held"));
  CHECK(letters.all_list("held"));
  broker().remove_group("held").value();
  CHECK(jobs.all_pass(20));
  CHECK(letters.starts().second == 0);
  const AlterConfigRequest limit{letters.topic, {{"retention.bytes", ConfigOp::set, "1"}}};
  REQUIRE(rig.call<Status>(&Catalog::alter_config, limit).ok());
  CHECK(letters.all_pass(20));
}

}  // namespace varve::stream::suite
