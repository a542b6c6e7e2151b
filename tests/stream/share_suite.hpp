// The rules of share groups, for a single node and a cluster. Each check has its own group, which
// reads the topic of the same name.
#pragma once

#include <fmt/format.h>

#include "stream/share/share_session.hpp"
#include "stream/transactional_client.hpp"

namespace varve::stream::suite {

inline Errc configure_group(ServiceCalls& rig, const std::string& group,
                            const GroupConfig& config) {
  AlterConfigRequest request{group};
  for (const auto& [key, value] : config) request.changes.push_back({key, ConfigOp::set, value});
  const auto status = wait_for<Status>(
      [&](const auto& done) { alter_group_config(rig.service().catalog(), request, done); });
  return status.code;
}

// A member that reads partition 0. Its locks outlast the coordinator of a cluster, and a single node
// only with `outlasts_node`.
struct ShareWorker {
  ShareWorker(ServiceCalls& at, const std::string& name, const std::string& member = "a",
              bool outlasts_node = false)
      : rig(at),
        beat{name, member, ShareHeartbeat::join, Strings{name}, 10min},
        id{rig.service().catalog().topic(name)->id, 0},
        session(std::make_shared<ShareSession>(
            rig.service(), rig.service(), name, member,
            GroupSettings{.start = ListOffset::earliest, .lock_duration = 10min}, outlasts_node)) {
    REQUIRE(comes_true([&] {
      const auto assigned = rig.ask(beat).assignment;
      return assigned && assigned->size() == 1 && assigned->front().id == id.topic;
    }));
  }

  // Such as "0-2x1 5-6x2": half-open ranges with their delivery counts.
  std::future<std::string> start_take(std::int32_t count, Millis wait) const {
    const auto promise = std::make_shared<std::promise<std::string>>();
    auto future = promise->get_future();
    session->fetch({{id}, wait, count, true}, [promise](const ShareFetchResult& result) {
      std::string all(result.error == Errc::none ? "" : to_text(result.error));
      for (const ShareFetched& one : result.items) {
        if (!one.status.ok()) all += to_text(one.status.code);
        for (const auto& [begin, end, deliveries] : one.acquired)
          all += fmt::format("{}{}-{}x{}", all.empty() ? "" : " ", begin, end, deliveries);
      }
      promise->set_value(all);
    });
    return future;
  }
  std::string take(std::int32_t count = 100) const { return start_take(count, patience).get(); }
  bool finds_nothing() const { return start_take(100, 0ms).get().empty(); }

  Errc say(ShareVerdict verdict, std::int64_t begin, std::int64_t end) const {
    const ShareVerdicts item{id, {{begin, end, verdict}}};
    return wait_for<ItemErrors>([&](const auto& done) { session->acknowledge({item}, done); })
        .items.at(0);
  }
  void leave() const {
    wait_for<ItemErrors>([&](const auto& done) { session->close({}, done); });
    REQUIRE(rig.ask(ShareHeartbeat{beat.group, beat.member, ShareHeartbeat::leave}).status.ok());
  }
  ShareProgress progress() const { return rig.ask(DescribeShareGroup{beat.group}).progress.at(0); }

  ServiceCalls& rig;
  ShareHeartbeat beat;
  ShareId id;
  std::shared_ptr<ShareSession> session;
};

inline void enqueue_records(ServiceCalls& rig, const std::string& name, std::size_t count,
                            std::int32_t partition = 0) {
  if (!rig.service().catalog().topic(name)) rig.create(name);
  REQUIRE(rig.produce(batch_of(Strings(count, "v")), {name, partition}).status.ok());
}

inline void check_share_verdicts(ServiceCalls& rig) {
  enqueue_records(rig, "verdicts", 6);
  const ShareWorker a(rig, "verdicts");
  const ShareWorker b(rig, "verdicts", "b");
  CHECK(a.take(4) == "0-4x1");
  CHECK(b.take() == "4-6x1");
  CHECK(a.say(ShareVerdict::accept, 3, 5) == Errc::invalid_record_state);
  CHECK(a.say(ShareVerdict::accept, 0, 1) == Errc::none);
  CHECK(a.say(ShareVerdict::reject, 2, 3) == Errc::none);
  auto waiting = b.start_take(100, patience);
  CHECK(a.say(ShareVerdict::release, 1, 2) == Errc::none);
  CHECK(waiting.get() == "1-2x2");
  a.leave();
  CHECK(b.take() == "3-4x2");
  waiting = b.start_take(100, patience);
  enqueue_records(rig, "verdicts", 1);
  CHECK(waiting.get() == "6-7x1");
  CHECK(b.progress().start == 1);
  CHECK(b.progress().lag(7) == 5);
}

inline void check_share_locks(ServiceCalls& rig) {
  enqueue_records(rig, "locks", 3);
  REQUIRE(configure_group(rig, "locks",
                          {{"share.record.lock.duration.ms", "20"},
                           {"share.partition.max.record.locks", "2"},
                           {"share.delivery.count.limit", "3"}}) == Errc::none);
  const ShareWorker a(rig, "locks");
  for (const char* expected : {"0-2x1", "0-2x2", "0-1x3", "1-2x3", "2-3x1"})
    CHECK(a.take() == expected);
  CHECK(comes_true([&] { return a.progress().start == 2; }));
}

// `interrupt` replaces the coordinator.
inline void check_share_recovery(ServiceCalls& rig, const std::function<void()>& interrupt) {
  enqueue_records(rig, "recovery", 6);
  {
    const ShareWorker a(rig, "recovery");
    CHECK(a.take(5) == "0-5x1");
    CHECK(a.say(ShareVerdict::accept, 1, 2) == Errc::none);
    CHECK(a.say(ShareVerdict::reject, 2, 3) == Errc::none);
    CHECK(a.say(ShareVerdict::release, 0, 1) == Errc::none);
    CHECK(a.take(1) == "0-1x2");
  }
  interrupt();
  const ShareWorker b(rig, "recovery", "b");
  if (!rig.service().catalog().cluster()) {
    CHECK(b.take() == "0-1x3 3-5x2 5-6x1");
    return;
  }
  CHECK(b.take() == "5-6x1");
  CHECK(b.say(ShareVerdict::accept, 3, 4) == Errc::invalid_record_state);
  const ShareWorker a(rig, "recovery");
  CHECK(a.say(ShareVerdict::release, 0, 1) == Errc::none);
  CHECK(a.say(ShareVerdict::release, 3, 5) == Errc::none);
  CHECK(b.take() == "0-1x3 3-5x2");
}

// The topic "t" must exist and be empty.
inline void check_share_transactions(ServiceCalls& rig) {
  REQUIRE(configure_group(rig, "t", {{"share.isolation.level", "read_committed"}}) == Errc::none);
  TransactionalClient client(rig, "id");
  client.write("aborted");
  REQUIRE(client.end(false) == Errc::none);
  client.write("committed");
  const ShareWorker a(rig, "t");
  CHECK(a.finds_nothing());
  REQUIRE(client.end(true) == Errc::none);
  CHECK(a.take() == "2-3x1");
  CHECK(a.say(ShareVerdict::accept, 2, 3) == Errc::none);
  CHECK(a.progress().lag(4) == 0);
}

inline void check_share_topic_changes(ServiceCalls& rig) {
  enqueue_records(rig, "changes", 2);
  REQUIRE(configure_group(rig, "changes", {{"share.auto.offset.reset", "latest"}}) == Errc::none);
  ShareWorker a(rig, "changes");
  CHECK(a.finds_nothing());
  enqueue_records(rig, "changes", 4);
  CHECK(a.take(1) == "2-3x1");
  CHECK(a.say(ShareVerdict::release, 2, 3) == Errc::none);
  REQUIRE(rig.ask(DeleteRecords{{"changes", 0}, 5}).status.ok());
  CHECK(a.take() == "5-6x1");

  REQUIRE(rig.call<Status>(&Catalog::add_partitions, "changes", 2, false).ok());
  enqueue_records(rig, "changes", 1, 1);
  REQUIRE(comes_true([&] { return rig.ask(a.beat).assignment->at(0).partitions.size() == 2; }));
  a.id.partition = 1;
  CHECK(a.take() == "0-1x1");

  REQUIRE(rig.call<Status>(&Catalog::delete_topic, "changes").ok());
  enqueue_records(rig, "changes", 1);
  CHECK(a.take() == "unknown_topic_id");
  REQUIRE(configure_group(rig, "changes", {{"share.auto.offset.reset", "earliest"}}) == Errc::none);
  CHECK(ShareWorker(rig, "changes").take() == "0-1x1");
}

inline void check_share_administration(ServiceCalls& rig) {
  enqueue_records(rig, "admin", 3);
  const ShareWorker a(rig, "admin");
  CHECK(a.take() == "0-3x1");
  CHECK(rig.commit({"admin"}, 1, {"admin", 0}) == Errc::group_id_not_found);
  REQUIRE(rig.commit({"classic"}, 1, {"admin", 0}) == Errc::none);
  CHECK(rig.ask(AlterShareOffsets{"classic"}).error == Errc::group_id_not_found);

  const AlterShareOffsets alter{"admin", {{{"admin", 0}, 1}, {{"admin", 7}, 1}}};
  CHECK(rig.ask(alter).error == Errc::non_empty_group);
  CHECK(rig.ask(DeleteGroup{"admin"}) == Errc::non_empty_group);
  a.leave();
  CHECK(rig.ask(alter).items == std::vector{Errc::none, Errc::unknown_topic_or_partition});
  ShareWorker b(rig, "admin", "b");
  CHECK(b.take() == "1-3x1");
  b.beat.session_timeout = 1ms;
  rig.ask(b.beat);
  CHECK(comes_true([&] { return rig.ask(DescribeGroup{"admin"}).state == GroupState::empty; }));
  CHECK(rig.ask(DeleteShareOffsets{"admin", {"admin"}}).items.at(0) == Errc::none);
  CHECK(rig.ask(DescribeShareGroup{"admin"}).progress.empty());
  CHECK(rig.ask(DeleteGroup{"admin"}) == Errc::none);
  CHECK(rig.commit({"admin"}, 1, {"admin", 0}) == Errc::none);
}

// Four consumers release each record once, and then accept it.
inline void check_share_consumers(ServiceCalls& rig, Broker& broker) {
  constexpr int total = 120;
  rig.create("jobs", 2);
  broker.configure_group("jobs", {{"share.record.lock.duration.ms", "600000"}}).value();
  std::atomic<int> finished{0};
  const auto work = [&] {
    std::vector<std::uint32_t> counts;
    auto consumer = broker.share_consumer({"jobs"}, {.group = "jobs", .records_max = 7}).value();
    const auto deadline = std::chrono::steady_clock::now() + patience;
    while (finished < total && std::chrono::steady_clock::now() < deadline) {
      const auto job = consumer.next(20ms).value();
      if (!job) continue;
      const bool again = counts.emplace_back(job->delivery_count) == 1;
      consumer.acknowledge(job->location(), again ? Disposition::release : Disposition::accept)
          .value();
      if (!again) ++finished;
    }
    return counts;
  };
  std::vector<std::future<std::vector<std::uint32_t>>> workers(4);
  for (auto& worker : workers) worker = std::async(std::launch::async, work);
  for (int i = 0; i < total / 10; ++i) enqueue_records(rig, "jobs", 10, i % 2);
  std::map<std::uint32_t, int> deliveries;
  for (auto& worker : workers)
    for (const std::uint32_t count : worker.get()) ++deliveries[count];
  CHECK(deliveries == std::map<std::uint32_t, int>{{1, total}, {2, total}});
  const auto groups = broker.groups().value();
  const auto group = std::ranges::find(groups, std::string("jobs"), &GroupInfo::name);
  REQUIRE(group != groups.end());
  CHECK(group->positions.at(0).lag + group->positions.at(1).lag == 0);
}

inline void check_share_groups(ServiceCalls& rig, Broker& broker) {
  check_share_verdicts(rig);
  check_share_locks(rig);
  check_share_transactions(rig);
  check_share_topic_changes(rig);
  check_share_administration(rig);
  check_share_consumers(rig, broker);
}

}  // namespace varve::stream::suite
