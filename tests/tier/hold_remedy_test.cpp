// A hold that is not a queue's stops its own topic and no other, until the remedy of its refusal.
#include "site.hpp"
#include "stream/node/hold_verdicts.hpp"
#include "stream/queue_space_suite.hpp"

namespace varve::stream::suite {
namespace {

// The hold is on the topic "t".
struct HeldSite final : QueueRig {
  test::Site site;
  std::optional<TransactionalClient> client;

  HeldSite(std::int32_t size, WhenFull when_full) : site(size) {
    for (const std::int32_t id : site.ids()) {
      auto& node = site.nodes.node(id);
      volumes.push_back(node.volume = make_memory_volume());
      node.broker_options.disk = {disk_limit, when_full};
      node.broker_options.topic_defaults = {{"segment.bytes", "524288"}};
      node.options.balance_leaders = false;
    }
    site.start();
  }
  void restart() override {
    site.stop();
    site.start();
  }
  Broker& broker() override { return site.broker(); }
  Service& service() override { return *broker().service(); }
  std::vector<Service*> nodes() override {
    std::vector<Service*> all;
    for (const std::int32_t id : site.ids()) all.push_back(&site.nodes.service(id));
    return all;
  }
  int events(const std::string& name) override { return site.events(name); }

  void restart_with_spread(Millis spread) {
    for (const std::int32_t id : site.ids()) site.nodes.node(id).options.snapshot_spread = spread;
    restart();
  }
};

void open_transaction(HeldSite& rig) { rig.client.emplace(rig, "id").write("open"); }
void commit_transaction(HeldSite& rig) { REQUIRE(rig.client.value().end(true) == Errc::none); }
void abort_as_operator(HeldSite& rig) {
  REQUIRE(rig.ask(AbortTransaction{{"t", 0}, rig.client.value().ref.producer, INT32_MAX}).ok());
}
void commit_within_spread(HeldSite& rig) {
  rig.restart_with_spread(10min);
  open_transaction(rig);
  commit_transaction(rig);
}
void lower_spread(HeldSite& rig) { rig.restart_with_spread(200ms); }
void break_store(HeldSite& rig) { rig.site.store->go_down(); }
void repair_store(HeldSite& rig) { rig.site.store->before({}); }

struct HoldCase {
  std::int32_t nodes;
  HoldKind kind;
  std::string owner;  // how its name begins
  TopicConfig config;
  void (*begin)(HeldSite&);
  void (*remedy)(HeldSite&);
  WhenFull when_full = WhenFull::refuse;
};

std::vector<HoldCase> hold_cases() {
  const TopicConfig small{{"retention.bytes", "1000000"}};
  const TopicConfig brief{{"retention.ms", "1"}};
  const TopicConfig compacted{{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0"}};
  const TopicConfig tiered = test::Site::tiered();
  constexpr HoldKind transaction = HoldKind::transaction;
  return {
      {1, transaction, "(producer ", small, open_transaction, abort_as_operator},
      {3, transaction, "(producer ", small, open_transaction, abort_as_operator},
      {3, transaction, "(producer ", tiered, open_transaction, commit_transaction},
      {1, transaction, "(producer ", brief, open_transaction, commit_transaction},
      {1, transaction, "(producer ", compacted, open_transaction, commit_transaction},
      {1,
       transaction,
       "(producer ",
       {},
       open_transaction,
       abort_as_operator,
       WhenFull::delete_oldest},
      {3, HoldKind::restore_window, "", small, commit_within_spread, lower_spread},
      {1, HoldKind::pending_upload, "(the object store)", tiered, break_store, repair_store},
      {3, HoldKind::pending_upload, "(the object store)", tiered, break_store, repair_store},
  };
}

TEST_CASE("way out: a hold stops only its own topic, until its remedy", "[tier][disk]") {
  const std::size_t row = GENERATE(range(std::size_t{0}, hold_cases().size()));
  const HoldCase hold = hold_cases().at(row);
  const HoldRule& rule = rule_of(hold.kind);
  CAPTURE(row, hold.nodes, rule.name);
  HeldSite rig(hold.nodes, hold.when_full);
  rig.create("t", 1, hold.config);
  rig.create("other");
  rig.write_mib(1, "other");
  rig.write_mib(1);
  hold.begin(rig);
  rig.write_mib(9);
  REQUIRE(comes_true([&] { return rig.finding("hold-growing", "t").has_value(); }));

  Status refusal;
  std::optional<Finding> finding;
  REQUIRE(comes_true([&] {
    refusal = rig.offer(rig.quarter_mib);
    finding = rig.finding("hold-blocking", "t");
    return !refusal.ok() && finding;
  }));
  const std::string named = fmt::format("a hold of the kind {} {}", rule.name, hold.owner);
  CHECK_THAT(refusal.message, Catch::Contains(named) && Catch::EndsWith(std::string(rule.remedy)));
  CHECK_THAT(finding.value().cause, Catch::StartsWith(named));
  CHECK(finding.value().remedy == rule.remedy);
  CHECK(rig.offer(rig.quarter_mib, {"other", 0}).ok());
  CHECK(rig.events("disk_full") == 0);

  hold.remedy(rig);
  rig.write_mib(8);  // more than was left
  CHECK(comes_true([&] { return !rig.finding("hold-blocking", "t"); }));
}

TEST_CASE("holds: small ones add up by their owner or their topic, and spare others", "[tier]") {
  DiskBudget disk;
  disk.update({.free_in_limit = 50, .capacity = 1000});  // the headroom is 100
  const auto hold = [](HoldKind kind, const char* owner, const char* topic) {
    return OwnedBacklog{kind, owner, {topic, 0}, false, {30, 30}};
  };
  const auto refused = [&](const std::vector<OwnedBacklog>& all) {
    std::string topics;
    for (const auto& [topic, verdict] : judge_holds(all, disk, false))
      if (verdict.pressure(0).space_min > disk.available()) topics += topic;
    return topics;
  };
  constexpr HoldKind open = HoldKind::transaction;
  CHECK(refused({hold(open, "1", "a"), hold(open, "2", "a"), hold(open, "3", "b")}) == "a");
  CHECK(refused({hold(open, "1", "a"), hold(open, "1", "b"), hold(open, "2", "c")}) == "ab");
  constexpr HoldKind pending = HoldKind::pending_upload;
  CHECK(refused({hold(pending, "store", "a"), hold(pending, "store", "b")}) == "ab");
  constexpr HoldKind window = HoldKind::restore_window;
  CHECK(refused({hold(window, "", "a"), hold(window, "", "b")}).empty());
}

}  // namespace
}  // namespace varve::stream::suite
