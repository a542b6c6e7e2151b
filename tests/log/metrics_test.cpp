#include <chrono>
#include <cstddef>
#include <filesystem>
#include <future>
#include <memory>
#include <regex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "support/log_tools.hpp"
#include "support/paths.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/prometheus.hpp"

namespace varve::test {
namespace {

TEST_CASE("metrics: count what happened", "[log][metrics]") {
  Log log = open_log(make_memory_storage());
  CHECK(log.metrics().records_appended == 0);
  REQUIRE(append_text(log, std::string(100, 'x')));
  const std::vector<Record> batch(3, Record{.value = bytes("y")});
  REQUIRE(log.append(batch, {Ack::disk}));
  CHECK(!log.append(std::span<const Record>()));
  CHECK(!append_text(log, std::string(20'000, 'x')));
  Metrics metrics = log.metrics();
  CHECK(metrics.records_appended == 4);
  CHECK(metrics.batches_appended == 2);
  CHECK(metrics.appends_refused == 2);
  CHECK(metrics.sync_time.count() == 1);
  CHECK(metrics.bytes_appended >= 103);
  CHECK(metrics.bytes_appended < 250);
  CHECK(metrics.segments == 1);
  CHECK(metrics.bytes > 4096);
  CHECK(metrics.bytes <= small_segment);
  CHECK(metrics.end_offset == 4);
  CHECK(metrics.durable_offset == 4);

  fill_segments(log, 3);
  REQUIRE(log.truncate_prefix(log.segments()[1].offsets.begin));
  metrics = log.metrics();
  CHECK(metrics.segments_rolled == 2);
  CHECK(metrics.segments_removed == 1);
  CHECK(metrics.segments == 2);
  CHECK(metrics.start_offset == log.start_offset().value);
}

std::string prometheus_name(const MetricInfo& info) {
  return std::string(info.field == &Metrics::compaction_milliseconds ? "compaction_duration_seconds"
                                                                     : info.name);
}

TEST_CASE("metrics: the table has every field once, with a name and a help text", "[metrics]") {
  std::set<std::string_view> names;
  std::set<std::uint64_t> values;
  Metrics metrics;
  std::uint64_t next = 0;
  for (const MetricInfo& info : metric_table()) {
    CAPTURE(info.name);
    REQUIRE(info.field != nullptr);
    CHECK(metrics.*info.field == 0);  // no field twice
    metrics.*info.field = ++next;
    CHECK(names.insert(info.name).second);
    CHECK(!info.help.empty());
    CHECK(info.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string_view::npos);
    CHECK(info.name.ends_with("_total") == !info.gauge);
  }
  for (const HistogramInfo& info : histogram_table()) {
    CAPTURE(info.name);
    REQUIRE(info.field != nullptr);
    CHECK((metrics.*info.field).sum_nanoseconds == 0);
    (metrics.*info.field).sum_nanoseconds = 1;
    CHECK(names.insert(info.name).second);
    CHECK(!info.help.empty());
    CHECK(info.name.ends_with("_seconds"));
    next += sizeof(Histogram) / sizeof(std::uint64_t);
  }
  CHECK(next == sizeof(Metrics) / sizeof(std::uint64_t));
}

TEST_CASE("metrics: a histogram's bucket takes what is not longer than its bound", "[metrics]") {
  using namespace std::chrono_literals;
  CHECK(Histogram::bound(0) == 16us);
  CHECK(Histogram::bound(19) == 8'388'608us);
  CHECK(Histogram::bucket_of(-1ns) == 0);  // no clock does that
  CHECK(Histogram::bucket_of(0ns) == 0);
  for (std::size_t i = 0; i < Histogram::bounds_count; ++i) {
    CAPTURE(i);
    CHECK(Histogram::bucket_of(Histogram::bound(i)) == i);
    CHECK(Histogram::bucket_of(Histogram::bound(i) + 1ns) == i + 1);
  }
  CHECK(Histogram::bucket_of(std::chrono::nanoseconds::max()) == Histogram::bounds_count);
}

TEST_CASE("metrics: flushes and durable appends are timed, others are not", "[log][metrics]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(append_text(log, "x"));
  CHECK(log.metrics().durable_append_time.count() == 0);
  REQUIRE(append_text(log, "x", {Ack::disk}));
  CHECK(!append_text(log, std::string(20'000, 'x'), {Ack::disk}));
  REQUIRE(log.sync());  // with nothing to do
  const Metrics metrics = log.metrics();
  CHECK(metrics.sync_time.count() == 1);
  CHECK(metrics.durable_append_time.count() == 1);
  CHECK(metrics.durable_append_time.sum_nanoseconds >= metrics.sync_time.sum_nanoseconds);
}

TEST_CASE("metrics: wait for no append that waits for the medium, nor do segments",
          "[log][metrics]") {
  std::future<std::uint64_t> looked;
  bool answered = false;
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "x"));
  // The append that fills the segment makes the next one itself.
  storage->on_call([&](StorageOp op, std::string_view) {
    if (op != StorageOp::sync || looked.valid()) return;
    looked = std::async(std::launch::async,
                        [&] { return log.metrics().segments + log.segments().size(); });
    answered = looked.wait_for(std::chrono::seconds(30)) == std::future_status::ready;
  });
  while (log.metrics().segments_rolled == 0) REQUIRE(append_text(log, std::string(1000, 'x')));
  REQUIRE(looked.valid());
  CHECK(answered);
  CHECK(looked.get() == 2);
}

TEST_CASE("metrics: as Prometheus reads them", "[metrics]") {
  std::vector<LogMetrics> logs{{"a", {}}, {"quo\"te\\back\nslash", {}}};
  logs[0].metrics.records_appended = 7;
  logs[0].metrics.sync_time.counts[0] = 2;
  logs[0].metrics.sync_time.counts[2] = 1;
  logs[0].metrics.sync_time.counts[Histogram::bounds_count] = 1;
  logs[0].metrics.sync_time.sum_nanoseconds = 1'500'000'000;
  const std::string text = prometheus_text(logs);
  CAPTURE(text);
  for (const std::string_view line :
       {"# HELP varve_records_appended_total Records appended.\n"
        "# TYPE varve_records_appended_total counter\n"
        "varve_records_appended_total{log=\"a\"} 7\n"
        "varve_records_appended_total{log=\"quo\\\"te\\\\back\\nslash\"} 0\n",
        "# TYPE varve_segments gauge\n", "# TYPE varve_sync_seconds histogram\n",
        "varve_sync_seconds_bucket{log=\"a\",le=\"1.6e-05\"} 2\n"
        "varve_sync_seconds_bucket{log=\"a\",le=\"3.2e-05\"} 2\n"
        "varve_sync_seconds_bucket{log=\"a\",le=\"6.4e-05\"} 3\n",
        "varve_sync_seconds_bucket{log=\"a\",le=\"+Inf\"} 4\n"
        "varve_sync_seconds_sum{log=\"a\"} 1.5\n"
        "varve_sync_seconds_count{log=\"a\"} 4\n"})
    CHECK(text.find(line) != std::string::npos);
  for (const MetricInfo& info : metric_table()) {  // each is said what it is once
    const std::string type = "# TYPE varve_" + prometheus_name(info) + ' ';
    CHECK(text.find(type) != std::string::npos);
    CHECK(text.find(type) == text.rfind(type));
  }
}

TEST_CASE("metrics: the duration of compaction is exported only in seconds", "[metrics]") {
  std::vector<LogMetrics> logs{{"a\xff", {}}};
  logs[0].metrics.compaction_milliseconds = 1250;
  const std::string text = prometheus_text(logs);
  CHECK(text.find(R"(varve_compaction_duration_seconds{log="a\\xff"} 1.25)") != std::string::npos);
  CHECK(text.find("milliseconds") == std::string::npos);
  CHECK(prometheus_text(logs, MetricKinds::gauges).find("duration") == std::string::npos);
}

TEST_CASE("metrics: how replicas fare, as Prometheus reads it", "[metrics][replica]") {
  using std::chrono::milliseconds;
  std::vector<LogReplication> logs{{"led", {}}, {"followed", {}}};
  Replication& led = logs[0].replication;
  led.role = Replication::Role::leader;
  led.epoch = {5};
  led.high_watermark = {70};
  led.repaired = 3;
  led.members = {{"1", "a:1", true, true, 0, milliseconds(0), true},
                 {"2", "b:1", true, false, 9, milliseconds(1500), false},
                 {"3", "c:1", false, false, 9, std::nullopt, false}};
  logs[1].replication.role = Replication::Role::follower;
  logs[1].replication.members = {{"1", "a:1", true, true}, {"2", "b:1", true}};
  logs[1].replication.failure.emplace(Errc::corrupt);
  const std::string text = prometheus_text(logs);
  CAPTURE(text);
  for (const std::string_view lines :
       {"varve_replication_role{log=\"led\",role=\"follower\"} 0\n"
        "varve_replication_role{log=\"led\",role=\"candidate\"} 0\n"
        "varve_replication_role{log=\"led\",role=\"leader\"} 1\n"
        "varve_replication_role{log=\"led\",role=\"none\"} 0\n"
        "varve_replication_role{log=\"followed\",role=\"follower\"} 1\n",
        "varve_replication_failed{log=\"led\"} 0\nvarve_replication_failed{log=\"followed\"} 1\n",
        "varve_replication_epoch{log=\"led\"} 5\n",
        "varve_replication_high_watermark{log=\"led\"} 70\n",
        "# TYPE varve_replication_repaired_total "
        "counter\nvarve_replication_repaired_total{log=\"led\"} 3\n",
        "varve_replication_voters{log=\"led\"} 2\nvarve_replication_voters{log=\"followed\"} 2\n",
        "# TYPE varve_replication_member_lag_entries gauge\n"
        "varve_replication_member_lag_entries{log=\"led\",member=\"a:1\"} 0\n"
        "varve_replication_member_lag_entries{log=\"led\",member=\"b:1\"} 9\n"
        "varve_replication_member_lag_entries{log=\"led\",member=\"c:1\"} 9\n#",
        "_last_contact_seconds{log=\"led\",member=\"a:1\"} 0\n"
        "varve_replication_member_last_contact_seconds{log=\"led\",member=\"b:1\"} 1.5\n#",
        "varve_replication_member_in_sync{log=\"led\",member=\"a:1\"} 1\n"
        "varve_replication_member_in_sync{log=\"led\",member=\"b:1\"} 0\n"
        "varve_replication_member_in_sync{log=\"led\",member=\"c:1\"} 0\n"})
    CHECK(text.find(lines) != std::string::npos);

  const std::string document = read_file(docs_dir / "reference/metrics.md");
  const std::regex head("# TYPE varve_([a-z_]+) gauge");
  for (std::sregex_iterator at(text.begin(), text.end(), head), end; at != end; ++at) {
    CAPTURE(at->str());
    CHECK(document.find("| `" + (*at)[1].str() + "` | gauge |") != std::string::npos);
  }
}

TEST_CASE("metrics: the dashboard asks for what there is, and the document names all",
          "[metrics]") {
  const std::string document = read_file(docs_dir / "reference/metrics.md");
  std::set<std::string> names;
  for (const MetricInfo& info : metric_table()) names.insert(prometheus_name(info));
  for (const HistogramInfo& info : histogram_table()) {
    names.insert(std::string(info.name));
    for (const char* suffix : {"_bucket", "_count", "_sum"})
      names.insert(std::string(info.name) + suffix);
    CHECK(document.find("| `" + std::string(info.name) + "` | histogram |") != std::string::npos);
  }
  for (const MetricInfo& info : metric_table())
    CHECK(document.find("| `" + std::string(info.name) + "` | " +
                        (info.gauge ? "gauge |" : "counter |")) != std::string::npos);

  const std::string dashboard = read_file(docs_dir / "reference/grafana.json");
  const std::regex metric("varve_([a-z_]+)");
  std::size_t asked = 0;
  for (std::sregex_iterator at(dashboard.begin(), dashboard.end(), metric), end; at != end; ++at) {
    CAPTURE(at->str());
    CHECK(names.contains((*at)[1].str()));
    ++asked;
  }
  CHECK(asked > metric_table().size());
}

TEST_CASE("metrics: of a read-only log have its gauges", "[log][metrics]") {
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage);
    fill_segments(log, 3);
  }
  const Log log = open_log(storage, read_only());
  const Metrics metrics = log.metrics();
  CHECK(metrics.records_appended == 0);
  CHECK(metrics.segments == 3);
  CHECK(metrics.end_offset == log.end_offset().value);
  CHECK(metrics.durable_offset == log.end_offset().value);
  CHECK(metrics.bytes > 2 * 12'000);
}

}  // namespace
}  // namespace varve::test
