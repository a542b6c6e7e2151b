// What a violated invariant does.
#include "stream/base/table.hpp"
#include "stream/partition/partition.hpp"
#include "stream/rig.hpp"

namespace varve::stream {
namespace {

struct BareContext {
  std::shared_ptr<EventNames> events = std::make_shared<EventNames>();
  Context context;

  BareContext() {
    context.volume = make_memory_volume();
    context.options.environment = std::make_shared<TestClock>();
    context.options.logger = events;
    context.executor.start(3).value();
  }
};

TEST_CASE("invariants: a violation takes the partition offline until it is reopened") {
  const PartitionPorts ports;
  BareContext host;
  const auto settings =
      std::make_shared<TopicSettings>(resolve_settings({}, host.context.options).value());
  const auto partition = make_partition(host.context, ports, {"t", 0}, Uuid{1}, settings);
  const auto produce = [&] {
    return wait_for<ProduceResult>([&](auto done) {
      partition->produce(make_produce_request({"t", 0}, batch_of({"a"}), Ack::disk), done);
    });
  };
  CHECK(partition->ensure(true, "all is well"));
  CHECK(produce().base_offset == 0);
  CHECK(host.events->count("invariant_violated") == 0);

  CHECK_FALSE(partition->ensure(false, "all is well"));
  CHECK(host.events->count("invariant_violated") == 1);
  REQUIRE(comes_true([&] { return host.context.counters.partitions_offline == 1; }));
  REQUIRE(comes_true([&] { return !partition->view().status.ok(); }));
  CHECK(partition->view().status.code == Errc::storage_error);
  CHECK_THAT(partition->view().status.message, Catch::Contains("all is well"));
  CHECK(comes_true([&] { return produce().base_offset == 1; }));
  wait_for<Status>([&](auto done) { partition->close(closed_status(), done); });
}

TEST_CASE("invariants: a violation makes a coordinator's table refuse requests") {
  BareContext host;
  Table table(host.context, "_table");
  const bool holds = GENERATE(true, false);
  {
    Deferred after;
    CHECK(table.ensure(holds, "all is well", after) == holds);
  }
  CHECK(table.refusal() == (holds ? Errc::none : Errc::coordinator_not_available));
  CHECK(host.events->count("invariant_violated") == (holds ? 0 : 1));
}

}  // namespace
}  // namespace varve::stream
