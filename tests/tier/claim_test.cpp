// A restored copy and the store of its original.
#include "cluster/golden_samples.hpp"
#include "site.hpp"
#include "stream/api/service.hpp"
#include "stream/tiering/sign_of_life.hpp"

namespace varve::test {
namespace {

std::string await_claim_id(Site& site) {
  REQUIRE(comes_true([&] {
    return std::ranges::none_of(site.ids(),
                                [&](int id) { return site.nodes[id].store_claim_id().empty(); });
  }));
  return site.broker().store_claim_id();
}

TEST_CASE("claim: a rehearsal reads the original's objects, and changes none", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  const Strings values = site.write("some", 80);
  site.await_trimmed();
  site.back_up("copy");
  site.stop_claiming();
  SECTION("its files are copies") { site.restore("copy"); }
  SECTION("its first start has no store") {
    site.restore("copy");
    if (!site.is_single()) {
      for (const std::int32_t id : site.ids())
        site.nodes.node(id).broker_options.tier.store = nullptr;
      site.start();
      REQUIRE(comes_true([&] { return site.events("restore_noted") > 0; }));
      std::this_thread::sleep_for(2s);  // for the confirmation of all stamps
      site.stop();
      for (const std::int32_t id : site.ids())
        site.nodes.node(id).broker_options.tier.store = site.store;
    }
  }
  SECTION("it is named") {
    for (const std::int32_t id : site.ids())
      site.nodes.node(id).broker_options.restore_name = "drill";
  }
  const auto before = site.store->list("", {}).value();
  site.start();
  const std::string id = await_claim_id(site);
  site.with_each_leader([&] { CHECK(site.read() == values); });

  stream::TopicConfig config = Site::tiered();
  config["retention.ms"] = "1";
  site.alter(config);
  site.write("more", 40);
  REQUIRE(comes_true([&] { return site.offset(stream::ListOffset::earliest) > 80; }));
  site.broker().remove_topic("t").value();
  site.stop();
  site.start();
  CHECK(await_claim_id(site) == id);
  std::this_thread::sleep_for(1s);  // time for a wrong deletion
  CHECK(site.store->list("", {}).value() == before);
  CHECK(site.events("tier_unclaimed") > 0);
  CHECK(std::cmp_equal(site.metric(&stream::TierMetrics::failing), site.ids().size()));
  CHECK(std::ranges::count(site.broker().service()->direct().own_findings(), "tier-failing",
                           &stream::Finding::check) == 1);

  stream::claim_store(*site.store, id).value();
  CHECK(comes_true([&] { return site.segments().empty() && site.events("tier_claimed") > 0; }));
  CHECK(comes_true([&] { return site.metric(&stream::TierMetrics::failing) == 0; }));
}

TEST_CASE("claim: the original only reads once its copy has the store", "[tier]") {
  Site original(1);
  original.stop_claiming();
  original.create();
  const Strings before = original.write("before", 40);
  original.await_trimmed();
  original.back_up("copy");
  Site copy(1);
  copy.stop_claiming();
  copy.nodes.node(1).broker_options.tier.store = original.store;
  Site::copy(original.backup_of("copy", 1), copy.nodes.node(1).directory);
  copy.start();
  stream::force_claim(*original.store, await_claim_id(copy)).value();
  copy.write("theirs", 40);
  copy.await_trimmed();
  copy.stop();

  original.start();
  const Strings ours = original.write("ours", 40);
  const std::string id = await_claim_id(original);
  CHECK(original.metric(&stream::TierMetrics::uploads) == 0);
  stream::force_claim(*original.store, id).value();
  original.await_trimmed();
  CHECK(original.read() == before + ours);
}

TEST_CASE("claim: it is refused, and not advised, until the original has stopped", "[tier]") {
  Site original(1);
  original.create();
  original.back_up("copy");
  original.start();
  REQUIRE(comes_true([&] { return original.store->get_text("alive", 100).has_value(); }));
  Site copy(1);
  copy.stop_claiming();
  copy.nodes.node(1).broker_options.tier.store = original.store;
  Site::copy(original.backup_of("copy", 1), copy.nodes.node(1).directory);
  copy.start();
  const std::string id = await_claim_id(copy);
  const auto is_advised = [&] {
    return copy.findings(1, "store-unclaimed").at(0).remedy.find(id) != std::string::npos;
  };
  CHECK(error_of(stream::claim_store(*original.store, id)) == Errc::locked);
  stream::BrokerOptions rebuilding;
  rebuilding.tier = {.store = original.store, .restore = true};
  CHECK(error_of(stream::Broker::open(stream::make_memory_volume(), rebuilding)) == Errc::locked);
  CHECK(stream::check_forced_claim(*original.store, id).has_value());
  CHECK_FALSE(is_advised());
  CHECK(copy.broker().store_claim_id() == id);

  original.stop();
  stream::check_claim(*original.store, id).value();
  CHECK(comes_true(is_advised));
  original.store->remove("alive", {}).value();  // release 0.3 does not show whether it runs
  CHECK(comes_true([&] { return !is_advised(); }));
  stream::force_claim(*original.store, id).value();
  CHECK(comes_true([&] { return copy.findings(1, "store-unclaimed").empty(); }));
}

TEST_CASE("claim: the sign of life keeps its encoding", "[tier]") {
  HookedStore store;
  const stream::SignOfLife sign{7, 10s};
  sign.write(store, {}).value();
  cluster::check_golden({{"alive", store.get_text("alive", 100).value()}}, "sign_of_life_v1.txt");
  CHECK(stream::SignOfLife::read(store, {}).value() == sign);
}

TEST_CASE("claim: a wrong ID or store is refused", "[tier]") {
  Site site(1);
  site.stop_claiming();
  site.create(Site::tiered("-1"));
  const Strings values = site.write("some", 60);
  site.await_archived();
  site.back_up("copy");
  site.restore("copy");
  const auto empty = std::make_shared<HookedStore>();
  site.nodes.node(1).broker_options.tier.store = empty;
  site.start();
  const std::string id = await_claim_id(site);
  for (const std::string& bad : {std::string(), id + "0", "x" + id.substr(1)})
    CHECK(cluster::fails_with(stream::claim_store(*site.store, bad), "32 hexadecimal"));
  CHECK(cluster::fails_with(stream::claim_store(*site.store, std::string(32, 'F')),
                            "another broker"));
  CHECK(cluster::fails_with(stream::claim_store(*empty, id), "--empty"));

  stream::claim_store(*empty, id, stream::EmptyStore::accept).value();
  site.alter(Site::tiered());
  site.await_trimmed();
  CHECK(site.read() == values);
}

TEST_CASE("claim: a cluster keeps its store when one node is moved", "[tier]") {
  Site site(3);
  site.stop_claiming();
  site.create();
  site.nodes.stop(3);
  Site::copy(site.nodes.node(3).directory, site.backup_of("moved", 3));
  Site::copy(site.backup_of("moved", 3), site.nodes.node(3).directory);
  site.nodes.leader(cluster::coordinator_topic);
  site.start();
  site.move_to({3, 1, 2});
  site.write("some", 60);
  site.await_trimmed();
  CHECK(site.events("tier_unclaimed") == 0);
}

}  // namespace
}  // namespace varve::test
