// Findings from the outcomes of requests, and their ages and causes. They are here for the
// simulated time.
#include "stream/base/outcomes.hpp"

#include <thread>

#include "cluster/test_cluster.hpp"
#include "stream/base/context.hpp"
#include "stream/base/finding_history.hpp"
#include "stream/base/watched_request.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::cluster {
namespace {

using stream::Finding;
using stream::Findings;
using stream::Outcomes;
using stream::Severity;

Findings reported_by(const Outcomes& outcomes) {
  Findings all;
  outcomes.report(all);
  return all;
}

// Once a second, and without a pause at the end.
void fail_appends(Outcomes& outcomes, stream::Errc code, int times, std::int32_t partitions = 1) {
  for (int i = 0; i < times; ++i) {
    if (i > 0) std::this_thread::sleep_for(1s);
    for (stream::TopicPartition of{"t", 0}; of.partition < partitions; ++of.partition)
      outcomes.note(stream::work::appends, of, {code, "why\nmore"});
  }
}

void succeed_append(Outcomes& outcomes) {
  outcomes.note(stream::work::appends, stream::TopicPartition{"t", 0}, {});
}

Findings errors_of(stream::Service& service) {
  Findings all = stream::known_findings(service);
  std::erase_if(all, [](const Finding& one) { return one.severity != Severity::error; });
  return all;
}

TEST_CASE("outcomes: a lasting failure is a finding and a log line, whatever its code",
          "[health]") {
  const auto events = std::make_shared<NodeEvents>(1);
  stream::Context context{{}, stream::make_memory_volume(), {}, {}, {}, {}};
  context.options.logger = events;
  Outcomes& outcomes = *context.outcomes;
  const auto code = GENERATE(stream::Errc::storage_error, stream::Errc::election_not_needed);
  fail_appends(outcomes, code, 1, 2);
  CHECK(reported_by(outcomes).empty());
  fail_appends(outcomes, code, 7, 2);
  REQUIRE(reported_by(outcomes).size() == 1);
  const Finding found = reported_by(outcomes).at(0);
  CHECK(found.check == "offline");
  CHECK(found.age >= 6s);
  CHECK(found.cause ==
        fmt::format("appends fail in 2 partitions of 't', such as partition 0 with {}: why",
                    to_text(code)));
  outcomes.review(context);
  outcomes.review(context);
  CHECK(events->count("requests_failing") == 1);

  succeed_append(outcomes);
  CHECK(reported_by(outcomes).at(0).scope.partition == 1);
  outcomes.mark_explained(found);
  std::this_thread::sleep_for(4s);
  CHECK(reported_by(outcomes).empty());
}

TEST_CASE("outcomes: a client's own mistakes are a finding if it never succeeds", "[health]") {
  Outcomes outcomes;
  for (int i = 0; i < 3; ++i) {
    fail_appends(outcomes, stream::Errc::invalid_record, 10);
    CHECK(reported_by(outcomes).empty());
    succeed_append(outcomes);
  }
  fail_appends(outcomes, stream::Errc::invalid_record, 17);
  CHECK(reported_by(outcomes).at(0).key() == stream::FindingKey{"client-failing", -1, "t"});
  SECTION("it succeeds") { succeed_append(outcomes); }
  SECTION("it gives up") { std::this_thread::sleep_for(61s); }
  CHECK(reported_by(outcomes).empty());
}

TEST_CASE("outcomes: other clients do not hide one whose appends all fail", "[health]") {
  const stream::Context context{{}, stream::make_memory_volume(), {}, {}, {}, {}};
  Outcomes& outcomes = *context.outcomes;
  for (int second = 0; second < 17; ++second) {
    outcomes.note_answer(stream::work::appends, "t", 1, stream::Errc::message_too_large);
    outcomes.note_answer(stream::work::appends, "u", 1, stream::Errc::not_leader_or_follower);
    for (std::size_t other = 2; other < 100; ++other)
      outcomes.note_answer(stream::work::appends, "t", other, stream::Errc::none);
    succeed_append(outcomes);
    std::this_thread::sleep_for(1s);
    outcomes.review(context);
  }
  REQUIRE(reported_by(outcomes).size() == 1);
  CHECK(reported_by(outcomes).at(0).check == "client-failing");
  CHECK(reported_by(outcomes).at(0).scope.topic == "t");
  outcomes.note_answer(stream::work::appends, "t", 1, stream::Errc::none);
  CHECK(reported_by(outcomes).empty());
  outcomes.review(context);
  CHECK(!outcomes.has_refusals());
}

TEST_CASE("outcomes: a member that can never commit is a finding, and rebalances are none",
          "[health]") {
  const stream::Context context{{}, stream::make_memory_volume(), {}, {}, {}, {}};
  Outcomes& outcomes = *context.outcomes;
  const auto answer = [&]<class R>(const R& request, stream::Errc code) {
    stream::Sent<R> sent{request, [](const auto&) {}};
    stream::watch_request(outcomes, Outcomes::Role::owner, sent);
    sent.done(request.failed({code}));
  };
  const auto commit = [&](std::initializer_list<std::int32_t> partitions, stream::Errc code) {
    stream::CommitOffsets request{{"billing"}};
    for (const std::int32_t index : partitions) request.offsets.push_back({{"t", index}});
    answer(request, code);
  };
  for (int round = 0; round < 5; ++round) {
    answer(stream::Heartbeat{{"billing"}}, stream::Errc::rebalance_in_progress);
    commit({1}, stream::Errc::rebalance_in_progress);
    commit({1}, stream::Errc::illegal_generation);
    std::this_thread::sleep_for(20s);
    CHECK(reported_by(outcomes).empty());
    commit({0, 1}, stream::Errc::none);
  }
  for (int round = 0; round < 3; ++round) {
    commit({1}, stream::Errc::unknown_member_id);
    commit({0}, stream::Errc::none);
    std::this_thread::sleep_for(6min);  // above the default of max.poll.interval.ms
    outcomes.review(context);
  }
  CHECK(reported_by(outcomes).at(0).key() ==
        stream::FindingKey{"client-failing", -1, "", "billing"});
  commit({1}, stream::Errc::none);
  CHECK(reported_by(outcomes).empty());
}

TEST_CASE("outcomes: a fail-over is no finding", "[health]") {
  Outcomes outcomes;
  fail_appends(outcomes, stream::Errc::not_enough_replicas, 8);
  CHECK(reported_by(outcomes).empty());
  fail_appends(outcomes, stream::Errc::not_enough_replicas, 10);
  CHECK(reported_by(outcomes).size() == 1);
  succeed_append(outcomes);
  CHECK(reported_by(outcomes).empty());
}

TEST_CASE("outcomes: the successes of one client do not hide the failures of another", "[health]") {
  Outcomes outcomes;
  for (int i = 0; i < 4; ++i) {
    fail_appends(outcomes, stream::Errc::storage_error, 3);
    succeed_append(outcomes);
  }
  CHECK_THAT(reported_by(outcomes).at(0).cause, Catch::StartsWith("some appends fail"));
  CHECK(comes_true([&] { return reported_by(outcomes).empty(); }));
}

TEST_CASE("outcomes: other requests to the coordinator do not hide a stuck transaction",
          "[health]") {
  Outcomes outcomes;
  const auto answer = [&]<class R>(const R& request, stream::Errc code) {
    stream::Sent<R> sent{request, [](const auto&) {}};
    stream::watch_request(outcomes, Outcomes::Role::owner, sent);
    sent.done(request.failed({code}));
  };
  for (int second = 0; second < 17; ++second) {
    answer(stream::EndTransaction{{"stuck"}}, stream::Errc::concurrent_transactions);
    answer(stream::EndTransaction{{"other"}}, stream::Errc::none);
    answer(stream::ListGroups{}, stream::Errc::none);
    std::this_thread::sleep_for(1s);
  }
  CHECK(reported_by(outcomes).size() == 1);
  answer(stream::EndTransaction{{"stuck"}}, stream::Errc::none);
  CHECK(reported_by(outcomes).empty());
}

TEST_CASE("findings: one group's failure is not the cause of another's", "[health]") {
  Findings all{{stream::checks::offline, "cause", "remedy", {.group = "a"}},
               {stream::checks::offline, "cause", "remedy", {.group = "b"}}};
  stream::group_by_cause(all);
  CHECK_FALSE(all[1].caused_by);
  all.emplace_back(stream::checks::offline, "the table cannot be written", "remedy");
  stream::group_by_cause(all);
  CHECK(all[2].caused_by == all[0].key());
}

TEST_CASE("outcomes: a request is late only after the wait that it asks for", "[health]") {
  static constexpr stream::Work polls{"polls", 1s};
  Outcomes outcomes;
  auto brief = outcomes.begin(polls, {.group = "brief"});
  const auto patient = outcomes.begin(polls, {.group = "patient"}, 1h);
  REQUIRE(comes_true([&] { return reported_by(outcomes).size() == 1; }));
  CHECK(reported_by(outcomes).at(0).key() == stream::FindingKey{"stalled", -1, "", "brief"});
  SECTION("it ends") { outcomes.end(*brief, stream::Errc::none, "", Outcomes::Role::owner); }
  SECTION("it is dropped") { brief.reset(); }
  CHECK(reported_by(outcomes).empty());
}

TEST_CASE("outcomes: the finding about a fenced producer names its id", "[health]") {
  Outcomes outcomes;
  for (int second = 0; second < 17; ++second) {
    stream::Sent<stream::EndTransaction> commit{{{"nightly-sum"}, true}, [](const auto&) {}};
    stream::watch_request(outcomes, Outcomes::Role::owner, commit);
    commit.done(stream::Errc::producer_fenced);
    std::this_thread::sleep_for(1s);
  }
  CHECK_THAT(reported_by(outcomes).at(0).cause, Catch::Contains("transactional id 'nightly-sum'"));
  CHECK_THAT(reported_by(outcomes).at(0).remedy, Catch::Contains("fence each other"));
}

TEST_CASE("outcomes: a rebalance that waits for a member is a warning", "[health]") {
  TestCluster cluster(1);
  cluster.start();
  cluster.settle();
  stream::Service& service = cluster.service(1);
  const stream::JoinGroup join{{"billing"}, "client", "host", 10min, 10min, "app", {{"any"}}};
  REQUIRE(service.ask(join).error == stream::Errc::none);
  service.send(join, [](const stream::JoinResult&) {});
  std::this_thread::sleep_for(31s);
  const Findings all = stream::known_findings(service);
  REQUIRE(all.size() == 1);
  CHECK(all[0].key() == stream::FindingKey{"stalled", 1, "", "billing"});
  CHECK(all[0].severity == Severity::warning);
  CHECK(stream::why_not_ready(service).empty());
  CHECK(comes_true([&] { return cluster.node(1).events->count("requests_failing") == 1; }));
}

TEST_CASE("findings: a grace period ends, and does not begin again while they last", "[health]") {
  stream::FindingHistory history;
  const auto seen_at = [&](std::chrono::seconds time, bool has_cause = false) {
    Findings all{{stream::checks::leaderless, "cause", "remedy", {"t"}}};
    all[0].grace = 30s;
    if (has_cause) all[0].caused_by = {"down", 2};
    history.update(all, stream::Clock::time_point(time));
    return all[0];
  };
  CHECK(seen_at(100s).severity == Severity::warning);
  CHECK(seen_at(129s).severity == Severity::warning);
  CHECK(seen_at(130s).severity == Severity::error);
  CHECK(seen_at(140s).age == 40s);
  Findings none;
  history.update(none, stream::Clock::time_point(150s));
  CHECK(seen_at(160s, true).severity == Severity::error);
  CHECK(seen_at(161s).severity == Severity::error);
  CHECK(seen_at(162s).age == 2s);
}

TEST_CASE("findings: consequences follow the first cause of their chain", "[health]") {
  const auto make = [](const char* check, std::int32_t node, const char* topic) {
    Finding one({check, Severity::error}, "", "", {topic});
    one.node = node;
    return one;
  };
  Findings all{make("stalled", 1, "a"),  make("offline", 1, "b"),        make("clock-skew", 2, ""),
               make("disk-hung", 2, ""), make("replica-failed", 2, "a"), make("offline", 3, "c")};
  stream::group_by_cause(all);
  Strings lines;
  for (const Finding& one : all)
    lines.push_back(one.check + (one.caused_by ? " by " + one.caused_by->check : ""));
  CHECK(lines == Strings{"offline", "clock-skew", "disk-hung", "stalled by disk-hung",
                         "replica-failed by disk-hung", "offline"});
}

TEST_CASE("findings: a dead node is one error with its consequences", "[health]") {
  TestCluster cluster;
  cluster.start();
  for (const char* topic : {"a", "b"}) cluster[1].create_topic(topic, {.partitions = 3}).value();
  cluster[1].create_topic("single", {.partitions = 3, .replicas = 1}).value();
  cluster.settle();
  REQUIRE(comes_true([&] { return stream::known_findings(cluster.service(1)).empty(); }));
  cluster.stop(3);
  std::this_thread::sleep_for(5s);
  const Findings all = errors_of(cluster.service(1));
  REQUIRE(all.size() >= 6);
  CHECK(all[0].key() == stream::FindingKey{"down", 3});
  CHECK(all[0].age >= 2s);
  for (std::size_t i = 1; i < all.size(); ++i) CHECK(all[i].caused_by == all[0].key());
}

TEST_CASE("findings: a new topic and a new node raise no error", "[health]") {
  TestCluster cluster;
  cluster.start();
  cluster.settle();
  stream::Service& service = cluster.service(1);
  REQUIRE(comes_true([&] { return stream::known_findings(service).empty(); }));
  std::atomic<bool> is_done{false};
  std::size_t warnings = 0;
  Strings errors;
  std::thread monitor([&] {
    for (; !is_done; std::this_thread::sleep_for(1ms))
      for (const Finding& one : stream::known_findings(service))
        one.severity == Severity::error ? errors.push_back(one.cause) : void(++warnings);
  });
  CHECK(cluster[2].create_topic("wide", {.partitions = 20}));
  cluster.settle();
  cluster.join();
  cluster.settle();
  is_done = true;
  monitor.join();
  CHECK(errors == Strings());
  CHECK(warnings > 0);
}

TEST_CASE("findings: every node knows the disk space of the others", "[health]") {
  TestCluster cluster;
  cluster.node(2).broker_options.disk.bytes_max = 200u << 20;
  cluster.start();
  const auto space = [&] {
    return cluster.service(1).catalog().cluster()->find(2)->condition.space;
  };
  REQUIRE(comes_true([&] { return space().total_bytes == 200 << 20; }));
  CHECK(space().usable_bytes > 0);
  CHECK(space().usable_bytes < space().total_bytes);
}

}  // namespace
}  // namespace varve::cluster
