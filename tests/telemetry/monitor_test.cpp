#include "varve/telemetry/monitor.hpp"

#include <atomic>
#include <chrono>
#include <string>
#include <utility>

#include "stream/api/service.hpp"
#include "stream/group_suite.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

using Catch::Contains;
using telemetry::Monitor;

struct Monitored {
  explicit Monitored(std::size_t series_max = 100)
      : monitor(
            Monitor::start(broker, {.metrics = {series_max, std::chrono::minutes(1)}}).value()) {}

  void commit(const std::string& group, const std::string& topic) const {
    stream::CommitOffsets request;
    request.member.group = group;
    request.offsets.push_back({{topic, 0}, 0});
    broker.service()->ask(request);
  }

  TempDir directory;
  stream::Broker broker = stream::Broker::open(directory.path()).value();
  std::shared_ptr<Monitor> monitor;
};

// While `stalled`, opening a partition of the topic "stuck" waits.
class StallingVolume final : public stream::Volume {
 public:
  std::string describe() const override { return "stalling"; }
  Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) override {
    if (folder.find("stuck") != std::string_view::npos) stalled.wait(true);
    return memory_->open(folder, create);
  }
  Result<void> remove(std::string_view folder) override { return memory_->remove(folder); }

  std::atomic<bool> stalled{false};

 private:
  std::shared_ptr<stream::Volume> memory_ = stream::make_memory_volume();
};

std::size_t occurrences(const std::string& page, const std::string& part) {
  std::size_t count = 0;
  for (auto at = page.find(part); at != std::string::npos; at = page.find(part, at + 1)) ++count;
  return count;
}

TEST_CASE("monitor: counts requests, errors, bytes and latency", "[telemetry]") {
  const Monitored rig;
  stream::CompletedRequest request{.gateway = "g", .operation = "o", .request_bytes = 7};
  request.latency = std::chrono::milliseconds(250);
  rig.monitor->completed(request);
  request.error = "404";
  request.latency = std::chrono::seconds(20);
  rig.monitor->completed(request);

  const std::string page = rig.monitor->metrics();
  const std::string labels = R"({gateway="g",operation="o",kind="other")";
  CHECK_THAT(page, Contains("varve_gateway_requests_total" + labels + "} 2\n"));
  CHECK_THAT(page, Contains("varve_gateway_request_bytes_total" + labels + "} 14\n"));
  CHECK_THAT(page, Contains("varve_gateway_errors_total" + labels + ",code=\"404\"} 1\n"));
  CHECK_THAT(page, Contains("_seconds_bucket" + labels + ",le=\"0.1\"} 0\n"));
  CHECK_THAT(page, Contains("_seconds_bucket" + labels + ",le=\"0.25\"} 1\n"));
  CHECK_THAT(page, Contains("_seconds_bucket" + labels + ",le=\"10\"} 1\n"));
  CHECK_THAT(page, Contains("_seconds_bucket" + labels + ",le=\"+Inf\"} 2\n"));
  CHECK_THAT(page, Contains("_seconds_sum" + labels + "} 20.25\n"));
}

TEST_CASE("monitor: bounds the operations and the error codes", "[telemetry]") {
  const Monitored rig;
  for (int i = 0; i < 1000; ++i) {
    const std::string name = std::to_string(i);
    rig.monitor->completed({.gateway = "g", .operation = "o", .error = name});
    rig.monitor->completed({.gateway = "g", .operation = name});
  }
  const std::string page = rig.monitor->metrics();
  CHECK(occurrences(page, "varve_gateway_requests_total{") == 257);
  CHECK(occurrences(page, "varve_gateway_errors_total{") == 33);
  CHECK_THAT(page, Contains("code=\"other\"} 968\n"));
}

TEST_CASE("monitor: escapes group names and never repeats a series", "[telemetry]") {
  Monitored rig;
  REQUIRE(rig.broker.create_topic("t").has_value());
  rig.commit("a\"b\\c\nd", "t");
  rig.commit("\xff", "t");
  CHECK_THAT(rig.monitor->metrics(), Contains("varve_metrics_truncated 0\n"));
  rig.commit("\\xff", "t");
  rig.commit(std::string(256, 'x'), "t");

  const std::string page = rig.monitor->metrics();
  CHECK_THAT(page, Contains(R"(varve_group_lag_records{group="a\"b\\c\nd",topic="t"} 0)"));
  CHECK_THAT(page, Contains(R"(varve_group_lag_records{group="\\xff",topic="t"} 0)"));
  CHECK(occurrences(page, "varve_group_lag_records{") == 2);
  CHECK_THAT(page, Contains("varve_metrics_truncated 1\n"));
}

TEST_CASE("monitor: limits the series of topics, partitions and groups", "[telemetry]") {
  Monitored rig(2);
  for (const char* name : {"a", "b", "c"}) {
    REQUIRE(rig.broker.create_topic(name, {.partitions = 3}).has_value());
    rig.commit(name, name);
  }
  const std::string page = rig.monitor->metrics();
  CHECK(occurrences(page, "varve_topic_size_bytes{") == 2);
  CHECK(occurrences(page, "varve_partition_high_watermark{") == 2);
  CHECK(occurrences(page, "varve_group_members{") == 2);
  CHECK_THAT(page, Contains("varve_broker_partitions 9\n"));
  CHECK_THAT(page, Contains("varve_metrics_truncated 1\n"));
}

TEST_CASE("monitor: idle groups do not displace the series of live ones", "[telemetry]") {
  stream::Rig rig;
  const auto monitor = Monitor::start(*rig.broker, {.metrics = {20, stream::patience}}).value();
  rig.create("t", 4);
  const stream::JoinResult member = stream::suite::join(rig, stream::suite::joining());
  stream::suite::sync(rig, member);
  REQUIRE(rig.commit(stream::suite::ref_of(member), 0) == stream::Errc::none);
  for (int i = 10; i < 40; ++i) {
    rig.clock->advance(std::chrono::seconds(1));
    rig.commit({"a" + std::to_string(i)}, 0);
  }
  const auto lags = [](const std::string& page, const std::string& group) {
    return occurrences(page, "varve_group_partition_lag_records{group=\"" + group);
  };
  const std::string crowded = monitor->metrics();
  CHECK(lags(crowded, "g") == 4);
  CHECK(lags(crowded, "a39") == 4);

  rig.clock->advance(std::chrono::hours(1));
  rig.commit({"without-members"}, 0);
  const std::string later = monitor->metrics();
  CHECK(lags(later, "g") == 4);
  CHECK(lags(later, "without-members") == 4);
  CHECK(lags(later, "a") == 0);
  CHECK(occurrences(later, "varve_group_committed_offset{") == 2);
  CHECK(occurrences(later, "varve_group_lag_records{group=\"a") == 2);
  CHECK_THAT(later, Contains(R"(varve_group_lag_records{group="a39",topic="t"})"));
  CHECK_THAT(later, Contains("varve_metrics_truncated 1\n"));
}

TEST_CASE("monitor: a stalled partition hides only its own topic", "[telemetry]") {
  const auto volume = std::make_shared<StallingVolume>();
  {
    stream::Broker first = stream::Broker::open(volume).value();
    for (const char* name : {"stuck", "well"}) REQUIRE(first.create_topic(name).has_value());
  }
  volume->stalled = true;
  stream::Broker broker = stream::Broker::open(volume).value();
  const auto monitor =
      Monitor::start(broker, {.metrics = {.timeout = std::chrono::milliseconds(50)}}).value();
  std::string page;
  const auto shows = [&](const std::string& part) {
    return comes_true([&] { return occurrences(page = monitor->metrics(), part) == 1; });
  };
  CHECK(shows("varve_topic_partitions{topic=\"well\"} 1\n"));
  CHECK_THAT(page, Contains("varve_metrics_timed_out 1\n"));

  volume->stalled = false;
  volume->stalled.notify_all();
  CHECK(shows("varve_topic_partitions{topic=\"stuck\"} 1\n"));
}

TEST_CASE("monitor: outlives its broker", "[telemetry]") {
  Monitored rig;
  rig.monitor->add_metrics([] { return std::string("app_up 1\n"); });
  { const stream::Broker last = std::move(rig.broker); }
  const std::string page = rig.monitor->metrics();
  CHECK_THAT(page, Catch::EndsWith("app_up 1\n"));
  CHECK_THAT(page, !Contains("varve_broker_"));
}

}  // namespace
}  // namespace varve::test
