#include "cluster/golden_samples.hpp"
#include "network.hpp"

namespace varve::stream {
namespace {

TEST_CASE("routing: time ranges and archived sizes keep their encodings", "[cluster][routing]") {
  cluster::Samples samples;
  const auto add = [&](const std::string& name, const cluster::routing::Call& call,
                       const cluster::routing::Reply& reply) {
    samples[name] = text(cluster::routing::encode_call(call));
    samples[name + "-reply"] = text(cluster::routing::encode_reply(reply));
  };
  add("find-time-range", FindTimeRange{{"t", 1}, 2, 3, 4}, TimeRangePart{{}, 5, 6, true});
  add("describe-partitions-v2", DescribePartitionsV2{DescribePartitions{{{"t", 1}}, true}},
      DescribePartitionsV2::reply_of({PartitionDescription{.id = {"t", 1}, .archived_bytes = 7}}));
  cluster::check_golden(samples, "time_ranges_level2.txt");
}

TEST_CASE("routing: the leader finds a time range", "[cluster][routing]") {
  Network network;
  network.produce(batch_of({"a", "b"}), {"t", 1}).status.result().value();
  const auto begin_of = [&](std::int64_t from, std::int64_t offset) {
    const TimeRangePart part = network.ask(FindTimeRange{{"t", 1}, from, from + 1, offset});
    CHECK((part.status.ok() && part.end == 2 && part.is_last));
    return part.begin;
  };
  CHECK(begin_of(1000, 0) == 0);
  CHECK(begin_of(1000, 1) == 1);
  CHECK(begin_of(1001, 0) == 2);
  CHECK(begin_of(999, 0) == 2);
  CHECK(network.ask(DescribePartitions{{{"t", 1}}, false}).at(0).high_watermark == 2);
}

}  // namespace
}  // namespace varve::stream
