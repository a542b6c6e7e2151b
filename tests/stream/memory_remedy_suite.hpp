// Each refusal for lack of memory ends when an operator does what its message says, on a single node
// and in a cluster.
#pragma once

#include "stream/id_limit_suite.hpp"

namespace varve::stream::suite {

// Changes the options of every node, and restarts them.
using Reconfigure = std::function<void(const std::function<void(BrokerOptions&)>&)>;

struct MemoryRefusal {
  std::string remedy;  // a part of the message
  void (*limit)(BrokerOptions&);
  // One more use under this name.
  std::function<Status(ServiceCalls&, const std::string&)> use;
  std::function<void(ServiceCalls&, TestClock&, const Reconfigure&)> follow;
};

// The Kafka reply of a commit has no message, so clients and health give the text.
inline Status commit_as_new_group(ServiceCalls& rig, const std::string& name) {
  const Errc error = rig.commit({name}, 0);
  return {error, error == Errc::policy_violation ? group_limit_advice : ""};
}

inline Status join_as_new_group(ServiceCalls& rig, const std::string& name) {
  ConsumerHeartbeat join{.member = {name, ConsumerHeartbeat::joining}};
  join.rebalance_timeout = 1min;
  join.topics = Strings{"t"};
  join.owned.emplace();
  return rig.ask(join).status;
}

inline Status init_new_id(ServiceCalls& rig, const std::string& name) {
  return rig.ask(InitProducer{name, 1min}).status;
}

inline Status write_as_new_producer(ServiceCalls& rig, const std::string& /*name*/) {
  return rig.produce(batch_of({"v"}, {{}, rig.init(), 0})).status;
}

inline Status create_new_topic(ServiceCalls& rig, const std::string& name) {
  return rig.call<TopicResult>(&Catalog::create_topic, CreateTopicRequest{name, 8}).status;
}

inline void delete_idle_groups(ServiceCalls& rig, TestClock& clock, const Reconfigure& /*unused*/) {
  clock.advance(24h);
  for (const GroupDescription& group : rig.ask(ListGroups{}).items)
    if (group.group.starts_with("leak-") && Millis(group.idle_ms) >= 24h)
      REQUIRE(comes_true([&] { return rig.ask(DeleteGroup{group.group}) == Errc::none; }));
}

inline std::vector<MemoryRefusal> memory_refusals() {
  // Idle transactional ids would be evicted if more time passed.
  const auto set = [](void (*change)(BrokerOptions&)) {
    return [change](ServiceCalls&, TestClock& clock, const Reconfigure& reconfigure) {
      clock.advance(30s);
      reconfigure(change);
    };
  };
  const auto group_memory = [](BrokerOptions& o) { o.groups.memory_bytes = 20'000; };
  const auto group_count = [](BrokerOptions& o) { o.groups.groups_max = 5; };
  const auto producer_memory = [](BrokerOptions& o) {
    o.transactions.producer_memory_bytes = 4000;
  };
  const auto id_memory = [](BrokerOptions& o) { o.transactions.memory_bytes = 10'000; };
  const std::string delete_groups = "varve group delete --regex PATTERN --idle DURATION";
  return {
      {delete_groups, group_memory, commit_as_new_group, delete_idle_groups},
      {delete_groups, group_count, commit_as_new_group, delete_idle_groups},
      {"raise groups.memory_bytes", group_memory, join_as_new_group,
       set([](BrokerOptions& o) { o.groups.memory_bytes *= 2; })},
      {"raise groups.groups_max", group_count, join_as_new_group,
       set([](BrokerOptions& o) { o.groups.groups_max *= 2; })},
      {"raise transactions.ids_max", [](BrokerOptions& o) { o.transactions.ids_max = 5; },
       init_new_id, set([](BrokerOptions& o) { o.transactions.ids_max *= 2; })},
      {"raise transactions.memory_bytes", id_memory, init_new_id,
       set([](BrokerOptions& o) { o.transactions.memory_bytes *= 2; })},
      {"raise transactions.producer_memory_bytes", producer_memory, write_as_new_producer,
       set([](BrokerOptions& o) { o.transactions.producer_memory_bytes *= 2; })},
      {"lower transactions.producer_expiration", producer_memory, write_as_new_producer,
       set([](BrokerOptions& o) { o.transactions.producer_expiration = 20s; })},
      {"broker.memory_bytes", [](BrokerOptions& o) { o.memory_bytes = 32u << 20; },
       create_new_topic, set([](BrokerOptions& o) { o.memory_bytes *= 2; })},
  };
}

// The broker has the options of `refusal.limit`.
inline void check_memory_remedy(const MemoryRefusal& refusal, ServiceCalls& rig, TestClock& clock,
                                const Reconfigure& reconfigure) {
  CAPTURE(refusal.remedy);
  rig.create();
  Status last;
  leak([&](const std::string& name) { return (last = refusal.use(rig, name)).code; });
  CHECK_THAT(last.message, Catch::Contains(refusal.remedy));
  refusal.follow(rig, clock, reconfigure);
  CHECK(comes_true([&] { return refusal.use(rig, "leak-1000").ok(); }));
}

}  // namespace varve::stream::suite
