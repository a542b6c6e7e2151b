// A restored copy and the store of its original.
#include <future>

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

std::optional<stream::SignOfLife> sign_in(tier::ObjectStore& store) {
  return stream::SignOfLife::read(store, {}).value();
}

Result<stream::Broker> rebuild_from(const std::shared_ptr<HookedStore>& store, bool force = false) {
  stream::BrokerOptions options;
  options.tier = {.store = store, .restore = true, .interval = 10ms, .force_restore = force};
  return stream::Broker::open(stream::make_memory_volume(), options);
}

// A single broker, and a copy of it that has not claimed its store. Both are running.
struct Rehearsal {
  Rehearsal() {
    original.stop_claiming();
    original.create();
    original.back_up("copy");
    original.start();
    REQUIRE(comes_true([&] { return sign_in(*original.store).has_value(); }));
    copy.stop_claiming();
    copy.nodes.node(1).broker_options.tier.store = original.store;
    Site::copy(original.backup_of("copy", 1), copy.nodes.node(1).directory);
    copy.start();
    id = await_claim_id(copy);
  }
  std::string advice() { return copy.findings(1, "store-unclaimed").at(0).remedy; }
  bool is_advised() { return advice().find("claim") != std::string::npos; }

  Site original{1};
  Site copy{1};
  std::string id;
};

// Its second write of a sign of life hangs until it is cancelled.
struct HangingStore final : tier::ObjectStore {
  std::string describe() const override { return inner.describe(); }
  Result<void> put(std::string_view key, const tier::Body& body,
                   const std::stop_token& stop) override {
    const int number = key == stream::SignOfLife::key ? ++writes : 0;
    if (number == 2) {
      reads = 0;
      std::promise<void> cancelled;
      const std::stop_callback on_stop(stop, [&] { cancelled.set_value(); });
      cancelled.get_future().wait();
      return Errc::timed_out;
    }
    if (number == 3) turns_until_next = reads.load();
    return inner.put(key, body, stop);
  }
  Result<std::uint64_t> get(std::string_view key, const tier::Sink& sink,
                            const std::stop_token& stop) override {
    if (key == stream::SignOfLife::key) ++reads;
    return inner.get(key, sink, stop);
  }
  Result<std::vector<tier::ObjectInfo>> list(std::string_view prefix,
                                             const std::stop_token& stop) override {
    return inner.list(prefix, stop);
  }
  Result<void> remove(std::string_view key, const std::stop_token& stop) override {
    return inner.remove(key, stop);
  }

  HookedStore inner;
  std::atomic<int> writes{0};
  std::atomic<int> reads{0};
  std::atomic<int> turns_until_next{0};
};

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

TEST_CASE("claim: a disk snapshot beside its running original changes no object", "[tier]") {
  const std::int32_t size = GENERATE(1, 3);
  Site site(size);
  site.stop_claiming();
  site.create();
  site.write("some", 80);
  site.await_trimmed();
  REQUIRE(comes_true([&] { return sign_in(*site.store).has_value(); }));
  site.stop();
  // A start on the same directories is what a snapshot looks like. This thread is the original.
  const std::jthread original([&, sign = *sign_in(*site.store)](const auto& stop) mutable {
    for (sign.nonce = 0; !stop.stop_requested(); ++sign.nonce) {
      (void)sign.write(*site.store, {});
      std::this_thread::sleep_for(100ms);
    }
  });
  const Strings before = site.segments();
  site.start();
  site.write("more", 40);
  site.broker().remove_topic("t").value();
  const std::string id = await_claim_id(site);
  site.stop();
  site.start();
  CHECK(await_claim_id(site) == id);
  CHECK(site.segments() == before);
}

TEST_CASE("claim: a snapshot that takes itself for its stopped original deletes nothing",
          "[tier]") {
  Site site = each_kind_of_site();
  const std::string deletion = GENERATE("topic", "records", "retention");
  CAPTURE(deletion);
  site.stop_claiming();
  site.create(Site::tiered(), {2, 3, 1});
  const Strings values = site.write("some", 80);
  site.await_trimmed();
  site.back_up("original");
  // The directories themselves are the snapshot, and so must the files that return be.
  for (const std::int32_t id : site.ids()) {
    std::filesystem::remove_all(site.backup_of("original", id) / "_stamp");
    site.nodes.node(id).broker_options.tier.deletion_delay = stream::TierOptions().deletion_delay;
  }
  const Strings before = site.segments();
  site.start();
  site.write("rehearsed", 30);
  if (deletion == "topic") site.broker().remove_topic("t").value();
  if (deletion == "records") site.delete_records(site.end());
  if (deletion == "retention")
    site.alter({{"remote.storage.enable", "true"}, {"retention.ms", "1"}});
  REQUIRE(comes_true([&] { return site.events("tier_deletion_delayed") > 0; }));
  if (deletion == "records") {
    const Strings more = site.write("more", 40);
    site.await_archived();
    CHECK(site.read(110) == more);
  }
  std::this_thread::sleep_for(2s);
  CHECK(site.has_all(before));

  site.restore("original");
  site.start();
  const Strings later = site.write("later", 40);
  site.await_archived();
  CHECK(site.read() == values + later);
}

TEST_CASE("claim: a delayed deletion happens, however often the broker restarts", "[tier]") {
  Site site = each_kind_of_site();
  const bool deletes_topic = GENERATE(true, false);
  const bool restarts = GENERATE(true, false);
  CAPTURE(deletes_topic, restarts);
  for (const std::int32_t id : site.ids())
    site.nodes.node(id).broker_options.tier.deletion_delay = 12s;
  site.create(Site::tiered(), {2, 3, 1});
  site.write("some", 40);
  site.await_archived();
  site.stop();
  site.start();
  const std::string oldest = site.segments().at(0);
  deletes_topic ? site.broker().remove_topic("t").value() : site.delete_records(30);
  REQUIRE(comes_true([&] { return site.events("tier_deletion_delayed") > 0; }));
  CHECK(site.has_all({oldest}));
  for (int round = 0; restarts && site.has_all({oldest}); ++round) {
    REQUIRE(round < 10);
    site.stop();
    site.start();
    std::this_thread::sleep_for(5s);
  }
  CHECK(comes_true([&] { return !site.has_all({oldest}); }));
}

TEST_CASE("claim: a start tells a twin from its own nodes and from a late write", "[tier]") {
  using Verdict = stream::TwinWatch::Verdict;
  stream::SignOfLife sign{{1}, 0, 10s};
  stream::TwinWatch watch(sign.owner);
  stream::ClusterView view{.ready = true, .self = 1};
  for (const std::int32_t id : {1, 2}) {
    view.nodes.push_back({.id = id, .alive = true, .release = {"0.6.0"}});
    view.nodes.back().boot = static_cast<std::uint64_t>(id) << 40;
  }
  stream::Clock::time_point now{};
  const auto after = [&](std::chrono::seconds time, bool has_changed) {
    now += time;
    sign.nonce += has_changed ? 1 : 0;
    return watch.observe(sign, now, now, &view);
  };
  CHECK(after(0s, false) == Verdict::undecided);
  CHECK(after(20s, true) == Verdict::undecided);
  CHECK(after(29s, false) == Verdict::undecided);
  SECTION("the sign stands still") { CHECK(after(1s, false) == Verdict::alone); }
  SECTION("another node writes it") {
    view.self = 2;
    sign.nonce = stream::SignOfLife::draw_nonce(&view);
    view.self = 1;
    CHECK(after(0s, false) == Verdict::alone);
  }
  SECTION("it keeps changing") {
    view.nodes[1].alive = GENERATE(true, false);
    CHECK(after(10s, true) == Verdict::undecided);
    CHECK(after(10s, true) == (view.nodes[1].alive ? Verdict::twin : Verdict::suspected));
  }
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
  Rehearsal rig;
  const auto& store = rig.original.store;
  CHECK(error_of(stream::claim_store(*store, rig.id)) == Errc::locked);
  CHECK(error_of(rebuild_from(store)) == Errc::locked);
  CHECK(stream::check_forced_claim(*store, rig.id).has_value());
  CHECK_FALSE(rig.is_advised());
  CHECK(rig.copy.broker().store_claim_id() == rig.id);

  rig.original.stop();
  stream::check_claim(*store, rig.id).value();
  CHECK(comes_true([&] { return rig.advice().find(rig.id) != std::string::npos; }));
  stream::force_claim(*store, rig.id).value();
  CHECK(comes_true([&] { return rig.copy.findings(1, "store-unclaimed").empty(); }));
}

TEST_CASE("claim: it is not advised, but works, if the owner shows no sign", "[tier]") {
  Rehearsal rig;
  const auto& store = rig.original.store;
  rig.original.stop();
  SECTION("it has gone back to release 0.3, whose start deletes this object") {
    store->remove("probe", {}).value();
  }
  SECTION("the sign is that of an earlier owner") {
    stream::force_claim(*store, rig.id.substr(0, 16) + std::string(16, '3')).value();
  }
  CHECK(comes_true([&] { return rig.advice().find("has no sign of life") != std::string::npos; }));
  CHECK_FALSE(rig.is_advised());
  stream::claim_store(*store, rig.id).value();
  CHECK(comes_true([&] { return rig.copy.findings(1, "store-unclaimed").empty(); }));
}

TEST_CASE("claim: a node that leaves the sign alone still checks its permissions", "[tier]") {
  Site site(3);
  site.create();
  REQUIRE(comes_true([&] { return sign_in(*site.store).has_value(); }));
  site.nodes.stop(3);
  site.store->before([](std::string_view operation, std::string_view) -> Result<void> {
    if (operation != "remove") return {};
    return Error(std::make_error_code(std::errc::permission_denied), "AccessDenied");
  });
  site.start();
  CHECK(comes_true([&] { return site.nodes.node(3).events->count("tier_unreachable") == 1; }));
}

TEST_CASE("claim: a write of the sign that hangs is cancelled, and repeated at once", "[tier]") {
  const auto store = std::make_shared<HangingStore>();
  stream::BrokerOptions options;
  options.tier = {.store = store, .interval = 10ms};
  const stream::Broker broker = stream::Broker::open(stream::make_memory_volume(), options).value();
  REQUIRE(comes_true([&] { return store->turns_until_next > 0; }));
  CHECK(store->turns_until_next == 1);
}

TEST_CASE("claim: an owner that a forced rebuild has displaced stops its sign", "[tier]") {
  Site site(1);
  site.create();
  REQUIRE(comes_true([&] { return sign_in(*site.store).has_value(); }));
  const stream::Uuid displaced = sign_in(*site.store).value().owner;
  {
    const stream::Broker rebuilt = rebuild_from(site.store, true).value();
    REQUIRE(comes_true([&] {
      return site.events("tier_failed") > 0 && sign_in(*site.store).value().owner != displaced;
    }));
  }
  CHECK(rebuild_from(site.store).has_value());
}

TEST_CASE("claim: the sign of life keeps its encoding", "[tier]") {
  HookedStore store;
  const stream::SignOfLife sign{{1, 2, 3}, 7, 10s};
  sign.write(store, {}).value();
  cluster::check_golden({{"probe", store.get_text("probe", 100).value()}}, "sign_of_life_v1.txt");
  CHECK(sign_in(store) == sign);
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
