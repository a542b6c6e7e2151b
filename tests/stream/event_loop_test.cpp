// The calls of producers and consumers that do not wait.
#include "stream/event_loop_suite.hpp"

namespace varve::stream {
namespace {

// Blocks every sync while it is closed.
class GatedVolume final : public Volume {
 public:
  std::string describe() const override { return "gated"; }
  Result<void> remove(std::string_view name) override { return inner_.remove(name); }
  Result<std::shared_ptr<StorageBackend>> open(std::string_view name, bool create) override {
    auto folder = inner_.open(name, create);
    if (!folder) return folder;
    const auto gated = std::make_shared<FaultyStorage>(*folder);
    gated->on_call([this](StorageOp op, std::string_view) {
      if (op == StorageOp::sync) closed.wait(true);
    });
    return std::shared_ptr<StorageBackend>(gated);
  }

  std::atomic<bool> closed{false};

 private:
  FaultyVolume inner_;
};

TEST_CASE("event loop: records are appended, followed and committed through callbacks") {
  Rig rig;
  rig.create();
  check_event_loop_clients(*rig.broker);
}

TEST_CASE("event loop: all kinds of append keep the order of the calls") {
  Rig rig([](BrokerOptions& options) { options.auto_create_topics = true; });
  if (GENERATE(true, false)) rig.create();
  check_producer_order(*rig.broker, "t");
}

TEST_CASE("event loop: a handler may hold the last reference to any client") {
  Rig rig;
  rig.create();
  check_handler_owns_clients(*rig.broker, "t");
}

TEST_CASE("event loop: a handler may hold the last reference to the broker") {
  struct Application {
    Broker broker;
    Producer producer = broker.producer().value();
  };
  const auto volume = make_memory_volume();
  auto application = std::make_shared<Application>(Application{Broker::open(volume).value()});
  for (const char* topic : {"t", "other"}) application->broker.create_topic(topic).value();
  Producer& producer = application->producer;
  producer.send("t", {.value = bytes("batched")}).value();
  std::future<Result<void>> ended;
  auto end = [last = std::move(application), report = handler_of(ended)](const auto&) mutable {
    last.reset();
    report({});
  };
  // The second fails inside the call.
  producer.append_async(GENERATE(as<std::string>(), "other", "no name"), {}, std::move(end))
      .value();
  get_in_time(ended).value();
  Broker reopened = Broker::open(volume).value();
  Consumer consumer = reopened.consumer({"t"}).value();
  CHECK(follow(consumer, 1) == Strings{"batched"});
}

TEST_CASE("event loop: a stalled disk causes EAGAIN, and a new topic keeps the order") {
  const auto volume = std::make_shared<GatedVolume>();
  BrokerOptions options;
  options.auto_create_topics = true;
  Broker broker = Broker::open(volume, options).value();
  if (GENERATE(true, false)) broker.create_topic("t").value();
  std::optional<Producer> producer(broker.producer({.async_bytes_max = 20'000}).value());

  volume->closed = true;
  std::vector<std::future<Result<Location>>> stored;
  Result<void> accepted;
  while (accepted && stored.size() < 1000)
    accepted = producer->append_async("t", {bytes("key")}, handler_of(stored.emplace_back()));
  stored.pop_back();
  const bool completed_early = std::ranges::any_of(stored, is_ready<Result<Location>>);
  volume->closed = false;
  volume->closed.notify_all();

  CHECK_FALSE(completed_early);
  REQUIRE_FALSE(accepted);
  CHECK(accepted.error().code() == std::errc::resource_unavailable_try_again);
  REQUIRE(stored.size() > 10);
  stored.front().wait();
  producer->append_async("t", {bytes("key")}, handler_of(stored.emplace_back())).value();
  producer.reset();
  for (std::uint64_t i = 0; i < stored.size(); ++i) {
    REQUIRE(is_ready(stored[i]));
    CHECK(stored[i].get().value().offset == Offset{i});
  }
}

TEST_CASE("event loop: a handler that appends again neither recurses nor outlives the producer") {
  Rig rig([](BrokerOptions& options) { options.auto_create_topics = false; });
  rig.create();
  const std::string topic = GENERATE("missing", "t");
  std::atomic<int> handled = 0;
  std::atomic<Errc> refusal = Errc::none;
  AppendHandler again;
  {
    Producer producer = rig.broker->producer({.ack = Ack::os}).value();
    again = [&](const Result<Location>&) {
      if (const auto next = producer.append_async(topic, {}, again); !next) refusal = code_of(next);
      ++handled;
    };
    producer.append_async(topic, {}, again).value();
    REQUIRE(test::comes_true([&] { return handled > 0; }));
  }
  CHECK(refusal == (topic == "t" ? Errc::broker_not_available : Errc::unknown_topic_or_partition));
}

TEST_CASE("event loop: each error of an append is reported once") {
  Rig rig([](BrokerOptions& options) { options.auto_create_topics = false; });
  rig.create("compacted", 1, {{"cleanup.policy", "compact"}});
  Producer producer = rig.broker->producer().value();
  const auto handled = [&](std::string_view topic) {
    std::future<Result<Location>> stored;
    producer.append_async(topic, {.value = bytes("a")}, handler_of(stored)).value();
    return code_of(get_in_time(stored));
  };
  CHECK(handled("missing") == Errc::unknown_topic_or_partition);
  CHECK(handled("no name") == Errc::invalid_topic);
  CHECK(handled("compacted") == Errc::invalid_record);

  bool called = false;
  const auto refused = [&](auto&& by) {
    return code_of(by.append_async("compacted", {}, [&](const auto&) { called = true; }));
  };
  const auto beyond = [](const Record&, std::uint32_t count) { return count; };
  CHECK(refused(rig.broker->producer({beyond}).value()) == Errc::unknown_topic_or_partition);
  CHECK(refused(rig.broker->producer({.transactional_id = "id"}).value()) ==
        Errc::invalid_txn_state);
  rig.broker->close().value();
  CHECK(refused(producer) == Errc::broker_not_available);
  CHECK_FALSE(called);
}

TEST_CASE("event loop: one thread drives two members through a rebalance") {
  Rig rig;
  rig.create("t", 2);
  Consumer first = rig.broker->consumer({"t"}, {.group = "g"}).value();
  rig.produce(batch_of({"a"}));
  CHECK(follow(first, 1) == Strings{"a"});
  Consumer second = rig.broker->consumer({"t"}, {.group = "g"}).value();
  CHECK(comes_true([&] {
    for (Consumer* member : {&first, &second}) (void)member->try_next().value();
    return first.positions().size() == 1 && second.positions().size() == 1;
  }));
}

TEST_CASE("event loop: a consumer passes deleted records only after a seek") {
  Rig rig;
  rig.create();
  Consumer consumer = rig.broker->consumer({"t"}).value();
  for (const char* value : {"a", "b"}) rig.produce(batch_of({value}));
  rig.ask(DeleteRecords{TopicPartition{"t", 0}, std::int64_t{1}});
  CHECK(comes_true([&] { return code_of(consumer.try_next()) == Errc::offset_out_of_range; }));
  for (const auto& point : consumer.resume_points()) consumer.seek(point).value();
  CHECK(follow(consumer, 1) == Strings{"b"});
}

TEST_CASE("event loop: an idle consumer waits in one fetch, and learns of the broker's end") {
  Rig rig;
  rig.create();
  Consumer consumer = rig.broker->consumer({"t"}).value();
  CHECK(code_of(consumer.commit_async({})) == Errc::invalid_group_id);
  CHECK(comes_true([&] {
    return !consumer.try_next().value() && rig.service().counters().fetches_waiting == 1;
  }));

  std::future<Result<void>> cancelled;
  Watch watch = consumer.watch(handler_of(cancelled)).value();
  const bool prevented = watch.cancel();
  std::future<Result<void>> ready;
  watch = consumer.watch(handler_of(ready)).value();
  rig.broker.reset();
  CHECK(get_in_time(ready));
  CHECK(code_of(consumer.try_next()) == Errc::broker_not_available);
  CHECK(code_of(consumer.watch([](const auto&) {})) == Errc::broker_not_available);
  if (prevented) CHECK_THROWS_AS(cancelled.get(), std::future_error);
}

}  // namespace
}  // namespace varve::stream
