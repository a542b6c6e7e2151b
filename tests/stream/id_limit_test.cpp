#include "stream/base/id_budget.hpp"
#include "stream/id_limit_suite.hpp"
#include "stream/memory_remedy_suite.hpp"
#include "stream/partition/partition_state.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

TEST_CASE("id limits: generated names have one family") {
  CHECK(name_family("sink-0-17") == "sink-");
  CHECK(name_family("app-fe3a") == name_family("app-03bc"));
  CHECK(name_family("c0ffee").empty());
  CHECK(name_family("billing") == "billing");
}

TEST_CASE("id limits: leaked groups cost no offsets and leave room for others") {
  Rig rig(suite::set_id_limits);
  suite::check_leaked_groups(rig, [&] { rig.cut_power(); });
}

TEST_CASE("id limits: only idle transactional ids are evicted, and zombies stay fenced") {
  Rig rig(suite::set_id_limits);
  suite::check_leaked_transactional_ids(rig, *rig.clock, [&] { rig.cut_power(); });
}

TEST_CASE("id limits: leaked producers are refused, and retries are still recognized") {
  Rig rig(suite::set_id_limits);
  suite::check_leaked_producers(rig, [&] { rig.cut_power(); });
}

TEST_CASE("id limits: the remedy of each refusal for lack of memory ends it") {
  for (const suite::MemoryRefusal& refusal : suite::memory_refusals()) {
    Rig rig(refusal.limit);
    rig.options.expiration_interval = 20ms;
    suite::check_memory_remedy(refusal, rig, *rig.clock, [&](const auto& change) {
      change(rig.options);
      rig.restart();
    });
  }
}

TEST_CASE("id limits: a replay does not fill the producer memory with expired producers") {
  Context context{{}, make_memory_volume(), {}, {}, {}, {}};
  const auto clock = std::make_shared<TestClock>();
  context.options.environment = clock;
  context.options.transactions.producer_memory_bytes = 4000;
  Options options{.segment_bytes = 65536, .codecs = {batch_codec()}};
  options.environment = clock;
  const auto log = std::make_shared<PartitionLog>(
      std::make_shared<Log>(Log::open(make_memory_storage(), options).value()));
  for (std::int64_t id = 0; id <= 40; ++id) {
    if (id == 40) clock->advance(25h);
    std::vector<RecordError> errors;
    const Buffer sent = batch_of({"v"}, {{}, {id, 0}, 0});
    const StoredBatch batch = accept_batch(sent, {}, context.now_ms(), errors).value();
    const EncodedBatch encoded = batch.encoded();
    log->core().submit({&encoded, 1}, log->core().end_offset(), Ack::os).value();
  }
  PartitionState state(context, {"t", 0}, "t-0", GENERATE(false, true));
  state.replace_log(log);
  state.replay(41).value();
  CHECK(state.producers().size() == 1);
  CHECK(state.producers().contains(40));
  CHECK(state.admit_producer({41, 0}).ok());
}

TEST_CASE("id limits: a job with a new id for each checkpoint outlasts the producer memory") {
  Rig rig([](BrokerOptions& options) {
    options.transactions.producer_memory_bytes = 4000;  // for 12 new producers of one topic
    options.expiration_interval = 5ms;
  });
  rig.create();
  const ProducerId idempotent = rig.init();
  const auto repeat = [&] { return rig.produce(batch_of({"v"}, {{}, idempotent, 0})).base_offset; };
  REQUIRE(repeat() == 0);
  TransactionalClient returns(rig, "returns");
  const Clock::time_point connected = Clock::now();
  returns.write("first");
  REQUIRE(returns.end(true) == Errc::none);
  TransactionalClient open(rig, "open");
  open.write("open");
  for (int i = 0; i < 20; ++i) {
    TransactionalClient sink(rig, "sink-0-" + std::to_string(i));
    sink.write("v");
    REQUIRE(sink.end(true) == Errc::none);
    rig.clock->advance(16min);
    REQUIRE(comes_true([&] { return rig.service().counters().producer_memory_bytes < 2000; }));
  }
  CHECK(repeat() == 0);
  CHECK(open.end(true) == Errc::none);

  REQUIRE(returns.add(0) == Errc::none);
  ProduceRequest late = make_produce_request(
      {"t", 0}, batch_of({"first"}, {{}, returns.ref.producer, 0, true}), Ack::disk);
  late.sent_after = connected;
  const auto refused = rig.call<ProduceResult>(&Service::produce, std::move(late));
  CHECK(refused.status.code == Errc::not_enough_replicas);
  returns.write("second");
  CHECK(returns.end(true) == Errc::none);
  CHECK(rig.read().size() == 24);
}

TEST_CASE("id limits: a larger family in use does not keep a job from replacing its idle ids") {
  Rig rig(suite::set_id_limits);
  for (int i = 0; i < 12; ++i) rig.init("busy-" + std::to_string(i), 15min);
  for (int i = 0; i < 12; ++i) {
    rig.clock->advance(1s);
    REQUIRE(rig.ask(InitProducer{"sink-" + std::to_string(i), 1s}).status.ok());
  }
  CHECK(rig.service().counters().transactional_ids_evicted == 6);
}

TEST_CASE("id limits: members and open transactions count") {
  Rig rig([](BrokerOptions& options) {
    options.groups.memory_bytes = options.transactions.memory_bytes = 20'000;
  });
  const JoinResult member = suite::join(rig, suite::joining("", "static"));
  suite::sync(rig, member);
  JoinGroup request = suite::joining();
  request.require_member_id = true;
  suite::leak([&](const std::string&) {
    const Errc error = rig.ask(request).error;
    return error == Errc::member_id_required ? Errc::none : error;
  });
  CHECK(suite::join(rig, suite::joining("", "static")).error == Errc::none);

  TransactionalClient client(rig, "id");
  suite::leak([&](const std::string& group) {
    return rig.ask(AddOffsetsToTransaction{client.ref, group});
  });
  CHECK(client.end(true) == Errc::none);
  CHECK(rig.ask(AddOffsetsToTransaction{client.ref, "g"}) == Errc::none);
}

TEST_CASE("id limits: an open transaction can grow again once its memory is raised") {
  Rig rig([](BrokerOptions& options) { options.transactions.memory_bytes = 20'000; });
  TransactionalClient client(rig, "id");
  const auto add = [&](const std::string& group) {
    return rig.ask(AddOffsetsToTransaction{client.ref, group});
  };
  suite::leak(add);
  rig.options.transactions.memory_bytes *= 2;
  rig.restart();
  CHECK(add("leak-1000") == Errc::none);
}

TEST_CASE("id limits: a warning comes first, and expiry is logged and frees all memory") {
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) {
    suite::set_id_limits(options);
    options.logger = events;
    options.expiration_interval = 5ms;
    options.groups.offset_retention = 7 * 24h;
  });
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("v");
  client.commit_offset(1);
  REQUIRE(client.end(true) == Errc::none);
  REQUIRE(comes_true([&] { return client.state() == TransactionState::complete_commit; }));
  const int leaked = suite::leak([&](const std::string& name) { return rig.commit({name}, 0); });
  CHECK(events->count("id_limit_near") == 1);
  CHECK(events->count("id_limit_reached") == 1);
  CHECK(rig.service().counters().group_refusals == 1);
  rig.clock->advance(8 * 24h);
  CHECK(comes_true([&] {
    const BrokerCounters now = rig.service().counters();
    return now.group_memory_bytes + now.transaction_memory_bytes + now.producer_memory_bytes == 0 &&
           events->count("offsets_expired") == leaked + 1 &&
           events->count("producers_expired") == 1;
  }));
}

TEST_CASE("id limits: the pages of a list have each group once") {
  Rig rig;
  Strings names;
  std::vector<std::future<ItemErrors>> created;
  for (std::size_t i = 0; i < 2 * ListGroupPage::size; ++i) {
    const std::string& name = names.emplace_back(std::to_string(10'000 + i));
    created.push_back(i % 9 == 0 ? rig.send(AlterShareOffsets{name})
                                 : rig.send(CommitOffsets{{name}}));
  }
  for (auto& one : created) REQUIRE(one.get().error == Errc::none);
  CHECK(rig.ask(ListGroupPage{}).items.size() == ListGroupPage::size);
  CHECK(std::ranges::equal(rig.ask(ListGroups{}).items, names, {}, &GroupDescription::group));
}

}  // namespace
}  // namespace varve::stream
