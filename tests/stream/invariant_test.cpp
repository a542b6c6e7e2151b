// What a violated invariant does.
#include "stream/partition/partition.hpp"
#include "stream/table/table.hpp"
#include "stream/transaction/transaction_record.hpp"
#include "stream/transactional_client.hpp"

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
  PartitionPorts ports;
  BareContext host;
  ports.flusher = std::make_unique<Flusher>(host.context);
  const auto settings =
      std::make_shared<TopicSettings>(resolve_settings({}, host.context.options).value());
  const auto partition = make_partition(host.context, ports, {"t", 0}, Uuid{1}, settings);
  const auto produce = [&] {
    return wait_for<ProduceResult>([&](const auto& done) {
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
  wait_for<Status>([&](const auto& done) { partition->close(closed_status(), done); });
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

TEST_CASE("invariants: a partition does not serve a producer state that contradicts its log") {
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) { options.logger = events; });
  rig.create();
  rig.produce(batch_of({"a"}));
  const std::string folder =
      Partition::folder_name({"t", 0}, rig.service().catalog().topic("t")->id);
  rig.broker.reset();
  ProducerState state;
  state.add_batch({.base_offset = 5,
                   .attributes = BatchHeader::transactional_bit,
                   .producer = {1, 0},
                   .base_sequence = 0,
                   .count = 1},
                  0);
  CHECK_FALSE(state.violation(6));
  const std::string snapshot = state.encode(1);
  rig.volume->folder("_producers")
      ->open(folder, OpenMode::create)
      .value()
      ->write_at({0}, bytes(snapshot))
      .value();
  rig.restart();
  CHECK_THAT(rig.fetch(0).status.message, Catch::Contains("open transactions begin below the end"));
  CHECK(rig.produce(batch_of({"b"})).status.code == Errc::storage_error);
  CHECK(events->count("invariant_violated") >= 1);

  rig.broker.reset();
  rig.volume->remove("_producers").value();
  rig.restart();
  CHECK(rig.read() == Strings{"a"});
}

TEST_CASE("invariants: a coordinator stops before it gives a producer id to a second owner") {
  struct RepeatingEnvironment final : Environment {
    Timestamp now() noexcept override { return Timestamp(1s); }
    std::uint64_t random() noexcept override { return 7; }
  };
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) {
    options.environment = std::make_shared<RepeatingEnvironment>();
    options.logger = events;
  });
  rig.create();
  TransactionalClient first(rig, "first");
  rig.broker.reset();
  Log::open(rig.volume->folder("_metadata")).value().append({.key = "producer_ids"}).value();
  rig.restart();
  CHECK(rig.ask(InitProducer{"second"}).status.code == Errc::coordinator_not_available);
  CHECK(events->count("invariant_violated") == 1);
  CHECK(first.add(0) == Errc::coordinator_not_available);
  CHECK(rig.produce(batch_of({"a"})).status.ok());
}

TEST_CASE("invariants: a decision is final, and an open transaction keeps its partitions") {
  using enum TransactionState;
  const auto record = [](TransactionState state, std::int16_t epoch = 3) {
    return TransactionRecord{.producer = {1, epoch}, .state = state, .partitions = {{"t", 0}}};
  };
  CHECK(record(ongoing).may_become(record(prepare_commit)));
  CHECK(record(ongoing).may_become(record(ongoing).revoked()));
  CHECK_FALSE(record(ongoing).may_become(record(prepare_commit, 4)));
  CHECK_FALSE(record(ongoing).may_become(record(complete_commit)));
  CHECK_FALSE(record(ongoing).may_become({.producer = {1, 3}, .state = ongoing}));
  CHECK_FALSE(record(ongoing).may_become({.producer = {2, 0}}));
  CHECK_FALSE(record(prepare_commit).may_become(record(prepare_abort)));
  CHECK_FALSE(record(prepare_abort).may_become(record(complete_commit)));
  CHECK_FALSE(record(complete_commit).may_become(record(prepare_commit)));
  CHECK_FALSE(record(empty).may_become(record(empty)));
  CHECK_FALSE(record(empty).may_become(record(empty, 2)));
}

}  // namespace
}  // namespace varve::stream
