// Rules for clients that leak ids, which hold on a single node and in a cluster.
#pragma once

#include "stream/group_suite.hpp"
#include "stream/transactional_client.hpp"

namespace varve::stream::suite {

inline void set_id_limits(BrokerOptions& options) {
  options.groups.groups_max = options.transactions.ids_max = 20;
  options.groups.memory_bytes = 100'000;
  options.transactions.producer_memory_bytes = 20'000;
}

// Calls `use` with new names until it is refused, and returns how many were accepted.
inline int leak(const std::function<Errc(const std::string&)>& use) {
  int count = 0;
  Errc error = Errc::none;
  while (count < 200 && (error = use("leak-" + std::to_string(count))) == Errc::none) ++count;
  CHECK(error == Errc::policy_violation);
  return count;
}

inline void check_leaked_groups(ServiceCalls& rig, const std::function<void()>& restart) {
  rig.create("t", 2);
  const JoinResult member = join(rig, joining());
  sync(rig, member);
  // These have neither members nor offsets.
  for (int i = 0; i < 25; ++i) {
    REQUIRE(rig.ask(CommitOffsets{{"empty-" + std::to_string(i)}}).error == Errc::none);
    REQUIRE(rig.ask(AlterShareOffsets{"queue-" + std::to_string(i)}).error == Errc::none);
  }
  REQUIRE(rig.ask(AlterShareOffsets{"jobs", {{{"t", 0}, 0}}}).error == Errc::none);
  CHECK(leak([&](const std::string& name) { return rig.commit({name}, 0); }) == 16);
  const auto grow = [&](const std::string& name) {
    return rig.ask(CommitOffsets{{name}, {{{"t", 1}, 0, -1, std::string(4000, 'm')}}}).error;
  };
  const int grown = leak(grow);
  CHECK(grown < 12);
  CHECK(rig.commit(ref_of(member), 0) == Errc::none);
  CHECK(rig.commit({"billing"}, 0) == Errc::none);

  restart();
  CHECK(leak(grow) == grown);
  CHECK(rig.ask(DescribeShareGroup{"jobs"}).status.ok());
  for (int i = 0; i < 16; ++i) CHECK(rig.committed("leak-" + std::to_string(i)).offset == 0);
  CHECK(rig.ask(ListGroupPage::after("jobs")).items.size() == 16);
  for (const char* name : {"leak-0", "leak-1", "leak-2"})
    REQUIRE(rig.ask(DeleteGroup{name}) == Errc::none);
  CHECK(rig.commit({"leak-99"}, 0) == Errc::none);
}

inline void check_leaked_transactional_ids(ServiceCalls& rig, TestClock& clock,
                                           const std::function<void()>& restart) {
  rig.create();
  TransactionalClient quiet(rig, "quiet");
  TransactionalClient open(rig, "leak-1000");
  open.write("open");
  clock.advance(11min);
  TransactionalClient zombie(rig, "leak-1001", 1min);
  REQUIRE(rig.ask(AddOffsetsToTransaction{zombie.ref, "g"}) == Errc::none);
  rig.init("leak-1001", 1min);
  clock.advance(1s);
  const auto init = [&](const std::string& id, ProducerId current = {}) {
    return rig.ask(InitProducer{id, 1min, current}).status;
  };
  CHECK(init("unknown", {7, 0}).ok());  // as in Kafka, while nothing has been evicted
  CHECK(leak([&](const std::string& id) { return init(id).code; }) == 14);
  CHECK(init("leak-99").message.ends_with("transactions.ids_max"));
  for (int i = 100; i < 125; ++i) {
    clock.advance(1min);
    REQUIRE(init("leak-" + std::to_string(i)).ok());
  }
  CHECK(open.end(true) == Errc::none);
  quiet.write("quiet");
  CHECK(quiet.end(true) == Errc::none);

  for (const bool restarts : {false, true}) {
    if (restarts) restart();
    CHECK(zombie.add(0) == Errc::invalid_producer_id_mapping);
    CHECK(zombie.produce("zombie") == Errc::invalid_producer_id_mapping);
    CHECK(zombie.end(true) == Errc::producer_fenced);
    CHECK(rig.ask(EndTransactionEpoch{zombie.ref, true}).status.code == Errc::producer_fenced);
    CHECK(init("leak-1001", zombie.ref.producer).code == Errc::producer_fenced);
    CHECK(rig.ask(ListTransactions{}).items.size() == 18);
  }
  CHECK(rig.read() == Strings{"open", "quiet"});
}

inline void check_leaked_producers(ServiceCalls& rig, const std::function<void()>& restart) {
  rig.create();
  rig.create("other");
  const auto write = [&](ProducerId producer, std::int32_t sequence, const char* topic = "t") {
    return rig.produce(batch_of({"v"}, {{}, producer, sequence}), {topic, 0});
  };
  const ProducerId first = rig.init();
  const ProducerId silent = rig.init();
  REQUIRE(write(first, 0).status.ok());
  const int leaked = leak([&](const std::string&) { return write(rig.init(), 0).status.code; });
  restart();
  CHECK(write(rig.init(), 0).status.message.ends_with("transactions.producer_memory_bytes"));
  CHECK(write(first, 0).base_offset == 0);
  CHECK(write(first, 1).status.ok());
  CHECK(write(silent, 0).status.ok());
  CHECK(rig.produce(batch_of({"anonymous"})).status.ok());
  CHECK(write(rig.init(), 0, "other").status.ok());
  CHECK(std::ssize(rig.read()) == leaked + 4);
}

}  // namespace varve::stream::suite
