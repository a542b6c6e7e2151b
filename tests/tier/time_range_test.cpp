#include <random>

#include "site.hpp"
#include "stream/tiering/object_times.hpp"
#include "support/paths.hpp"

namespace varve::test {
namespace {

using RecordTimes = std::vector<std::int64_t>;  // by offset

// Rising times in batches of three. Some records in the middle of a batch have any time instead.
RecordTimes write_timed(Site& site, int count, bool with_strays) {
  std::mt19937 random(5);
  const std::string value(1000, ' ');
  RecordTimes times;
  stream::BatchBuilder builder;
  for (std::int64_t i = 0; i < count; ++i) {
    times.push_back(with_strays && i % 27 == 1 ? static_cast<std::int64_t>(random() % 120) : i);
    builder.add({.value = bytes(value)}, Timestamp(stream::Millis(times.back())));
    if (builder.count() < 3) continue;
    const auto request =
        stream::make_produce_request({"t", 0}, builder.finish().value(), Ack::disk);
    const auto produce = [&](const auto& done) { site.broker().service()->produce(request, done); };
    stream::wait_for<stream::ProduceResult>(produce).status.result().value();
  }
  return times;
}

// Checks that no record of the range is left out, and returns how many offsets are to be read.
std::int64_t range_cost(Site& site, const RecordTimes& times, std::int64_t from,
                        std::int64_t until) {
  std::int64_t cost = 0;
  stream::FindTimeRange request{{"t", 0}, from, until};
  for (stream::TimeRangePart part; !part.is_last; request.offset = part.end) {
    part = site.broker().service()->ask(request);
    part.status.result().value();
    CAPTURE(from, until, request.offset, part.begin);
    REQUIRE(std::none_of(times.begin() + request.offset, times.begin() + part.begin,
                         [&](std::int64_t time) { return time >= from && time < until; }));
    cost += part.end - part.begin;
  }
  CHECK(request.offset == std::ssize(times));
  return cost;
}

Strings oldest_keys(const Site& site) {
  Strings keys;
  const auto objects = site.store->list("partitions/", {}).value();
  for (const tier::ObjectInfo& object : objects)
    if (object.key.find("/oldest_") != std::string::npos) keys.push_back(object.key);
  return keys;
}

TEST_CASE("time range: no record is hidden, whichever node leads", "[tier]") {
  Site site(GENERATE(1, 3));
  const bool tiered = GENERATE(false, true);
  site.create(tiered ? Site::tiered() : stream::TopicConfig{{"compression.type", "lz4"}});
  const RecordTimes times = write_timed(site, 120, true);
  if (tiered) site.is_single() ? site.await_trimmed() : site.await_archived();
  const auto check = [&] {
    for (std::int64_t from = 0; from < 120; from += 3) range_cost(site, times, from, from + 3);
    CHECK(range_cost(site, times, 500, 600) == 0);
    CHECK(range_cost(site, times, INT64_MIN, INT64_MAX) == 120);
    for (const std::int32_t id : site.ids()) {
      CHECK(comes_true([&] {
        const auto all = site.nodes.service(id).ask(stream::DescribePartitions{{{"t", 0}}, false});
        return (all.at(0).archived_bytes > 90'000) == tiered;
      }));
    }
  };
  check();
  if (site.is_single()) {
    site.stop();
    site.start();
  } else {
    site.move_to({2, 3, 1});
  }
  check();
}

TEST_CASE("time range: ten times the history costs the same, and no download", "[tier]") {
  Site site(1);
  site.create();
  const RecordTimes times = write_timed(site, GENERATE(60, 600), false);
  site.await_trimmed();
  // A restart downloads the object of an interrupted upload to verify it.
  REQUIRE(comes_true([&] { return site.metric(&stream::TierMetrics::pending_bytes) == 0; }));
  site.stop();
  site.start();
  CHECK(range_cost(site, times, 1, 3) <= 12);
  CHECK(site.metric(&stream::TierMetrics::downloads) == 0);
  site.store->go_down();
  CHECK(range_cost(site, times, times.back(), times.back() + 1) <= 12);
}

TEST_CASE("time range: missing least timestamps are stored, and expire with objects", "[tier]") {
  Site site(1);
  site.create();
  const RecordTimes times = write_timed(site, 120, true);
  site.await_trimmed();
  site.stop();
  for (const std::string& key : oldest_keys(site)) site.store->remove(key, {}).value();
  site.start();
  for (std::int64_t from = 0; from < 120; ++from) range_cost(site, times, from, from + 1);
  CHECK(range_cost(site, times, 0, 1) < 40);
  CHECK(comes_true([&] { return oldest_keys(site).size() >= 7; }));
  site.stop();
  site.start();
  site.delete_records(120);
  CHECK(comes_true([&] { return oldest_keys(site).empty(); }));
}

TEST_CASE("time range: the key of a least timestamp keeps its format", "[tier]") {
  HookedStore store;
  stream::ObjectTimes times(store, "t-0.id", {});
  times.add({"key", {{1}, {6}}}, -1);
  times.store_added().value();
  std::string golden;
  std::ifstream(tests_dir / "tier/golden/oldest_v1.txt") >> golden;
  CHECK(store.list("", {}).value().at(0).key == golden);
}

}  // namespace
}  // namespace varve::test
