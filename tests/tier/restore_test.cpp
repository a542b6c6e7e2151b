// Tiered topics whose logs go back in time, on a single node and in a cluster.
#include "hung_requests.hpp"
#include "site.hpp"
#include "stream/tiering/sign_of_life.hpp"
#include "support/paths.hpp"
#include "varve/stream/codec.hpp"

namespace varve::test {
namespace {

using stream::TierMetrics;

// The backup "old" has the result. After it, 80 more records were written and archived.
Strings write_beyond_backup(Site& site, int before = 30) {
  site.create();
  Strings values = site.write("before", before);
  site.await_trimmed();
  site.back_up("old");
  site.start();
  site.write("undone", 80);
  site.await_archived();
  return values;
}

// The backup "old" has the result on disk, released. The archive has deleted most of it since.
Strings delete_beyond_backup(Site& site) {
  site.create(Site::tiered("-1"));
  Strings values = site.write("before", 80);
  site.await_archived();
  site.back_up("old");
  site.start();
  site.delete_records(65);
  REQUIRE(comes_true([&] { return site.segments().size() <= 2; }));
  return values;
}

// A leader that is deposed while it forks adds a history, so no fork begins until leadership is in
// place.
void start_with_one_leader(Site& site) {
  if (site.is_single()) return site.start();
  const HungRequests comparisons(*site.store, [](std::string_view operation, std::string_view key) {
    return operation == "list" && key.starts_with("partitions/");
  });
  site.start();
  site.move_to({1, 2, 3});
}

HookedStore::Hook refusing_forks(std::shared_ptr<std::atomic<int>> listings) {
  return [listings = std::move(listings)](std::string_view operation, std::string_view key) {
    *listings += operation == "list" ? 1 : 0;
    return key.find("/fork_") == std::string_view::npos ? Result<void>() : Errc::no_space;
  };
}

TEST_CASE("restore: tiering continues in a new history, and the old one can come back", "[tier]") {
  Site site = each_kind_of_site();
  // With 3 records, nothing was archived before the backup.
  const Strings before = write_beyond_backup(site, site.is_single() ? GENERATE(3, 30) : 30);
  // One log has no archived record left and ends inside an object, so only its link shows its history.
  const Strings more = site.write("more", site.is_single() ? GENERATE(0, 3, 6, 9) : 0);
  site.await_trimmed();
  REQUIRE(comes_true([&] {
    return !site.is_single() || (site.metric(&TierMetrics::pending_bytes) == 0 &&
                                 site.local_start(1) == site.released(1));
  }));
  site.back_up("new");
  const Strings old_objects = site.segments();

  site.restore("old");
  start_with_one_leader(site);
  CHECK(site.read() == before);
  const Strings after = site.write("after", 120);
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read() == before + after); });
  CHECK(site.events("tier_history_forked") == 1);
  CHECK(comes_true([&] { return site.metric(&TierMetrics::abandoned_bytes) > 50'000; }));
  CHECK(site.has_all(old_objects));

  site.restore("new");
  start_with_one_leader(site);
  REQUIRE(comes_true([&] { return site.events("tier_history_forked") == 2; }));
  const Strings again = site.write("again", 40);
  site.await_archived();
  site.with_each_leader(
      [&] { CHECK(site.read() == before + tagged("undone", 80) + more + again); });
  CHECK(site.events("tier_history_forked") == 2);
  CHECK(site.events("tier_failed") + site.events("invariant_violated") == 0);

  site.broker().remove_topic("t").value();
  CHECK(comes_true([&] { return site.store->list("partitions/", {}).value().empty(); }));
}

TEST_CASE("restore: a rebuild and an import keep to the newest history", "[tier]") {
  Site site(1);
  const Strings before = write_beyond_backup(site);
  site.restore("old");
  site.start();
  Strings values = before + site.write("after", 50);
  site.await_trimmed();
  site.nodes.wipe(1);
  cluster::TestCluster::Node& node = site.nodes.node(1);
  node.broker_options.tier.restore = true;
  site.start();
  values.resize(static_cast<std::size_t>(site.end()));
  REQUIRE(values.size() > 50);
  values = values + site.write("rebuilt", 30);
  site.await_trimmed();
  site.stop();

  node.broker_options.tier.restore = false;
  cluster::import_broker(node.directory, node.options).value();
  node.options.peers.clear();
  site.nodes.start();
  REQUIRE(comes_true([&] { return site.metric(&TierMetrics::abandoned_bytes) > 0; }));
  CHECK(site.read() == values);
  CHECK(site.events("tier_history_forked") == 1);
}

TEST_CASE("restore: until the fork, no replica deletes or serves anything by the old history",
          "[tier]") {
  Site site = each_kind_of_site();
  const Strings before = write_beyond_backup(site);
  site.restore("old");
  const bool diverges_first = GENERATE(false, true);
  if (diverges_first) site.store->go_down();
  const auto listings = std::make_shared<std::atomic<int>>(0);
  const auto refuse_forks = refusing_forks(listings);
  if (!diverges_first) site.store->before(refuse_forks);
  site.start();
  const Strings after = site.write("after", 120);
  site.store->before(refuse_forks);
  CHECK(comes_true([&] { return site.metric(&TierMetrics::failing) == 1; }));
  CHECK(comes_true([&, seen = listings->load()] { return *listings > seen + 20; }));
  for (const std::int32_t id : site.ids()) CHECK(site.released(id) <= 30);
  site.with_each_leader([&] { CHECK(site.read() == before + after); });

  site.store->before({});
  site.await_archived();
  CHECK(site.read() == before + after);
  CHECK(comes_true([&] { return site.metric(&TierMetrics::failing) == 0; }));
}

TEST_CASE("restore: a transaction that ends the other way is another history", "[tier]") {
  Site site = each_kind_of_site();
  site.create();
  const auto service = [&]() -> stream::Service& { return *site.broker().service(); };
  const stream::ProducerId producer = service().ask(stream::InitProducer{"x", 10min}).producer;
  const stream::TransactionRef transaction{"x", producer};
  REQUIRE(service().ask(stream::AddPartitionsToTransaction{transaction, {{"t", 0}}}).items.at(0) ==
          stream::Errc::none);
  const auto open = stream::make_produce_request(
      {"t", 0}, stream::batch_of({"open"}, {{}, producer, 0, true}), Ack::disk);
  stream::wait_for<stream::ProduceResult>([&](const auto& done) { service().produce(open, done); })
      .status.result()
      .value();
  const Strings plain = site.write("plain", 40);
  const auto finish = [&](bool commit) {
    site.start();
    REQUIRE(comes_true([&] {
      return service().ask(stream::EndTransaction{transaction, commit}) == stream::Errc::none;
    }));
    REQUIRE(comes_true([&] { return site.end() >= 42; }));
  };
  site.back_up("open");
  finish(true);
  site.await_archived();
  CHECK(site.read() == Strings{"open"} + plain);

  // The objects have the same batches as the log by the time that they are compared.
  // Only a restore that looks like a restart lets the producer end its transaction again.
  for (const std::int32_t id : site.ids())
    std::filesystem::remove_all(site.backup_of("open", id) / "_stamp");
  site.restore("open");
  site.store->go_down();
  finish(false);
  site.store->before({});
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read() == plain); });
}

TEST_CASE("restore: records that were deleted after the backup are archived again", "[tier]") {
  Site site = each_kind_of_site();
  site.create(Site::tiered("-1"));
  const Strings before = site.write("before", 60);
  REQUIRE(comes_true([&] { return site.segments().size() >= 4; }));
  site.back_up("old");
  site.start();
  if (GENERATE(false, true)) {
    site.delete_records(55);
    REQUIRE(comes_true([&] { return site.segments().size() <= 1; }));
  } else {
    site.broker().remove_topic("t").value();
    REQUIRE(comes_true([&] { return site.store->list("partitions/", {}).value().empty(); }));
  }
  site.restore("old");
  site.start();
  REQUIRE(comes_true([&] { return site.segments().size() >= 4; }));
  site.alter(Site::tiered());
  const Strings after = site.write("after", 30);
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read() == before + after); });
}

TEST_CASE("restore: a size limit that the backup had not reached deletes nothing", "[tier]") {
  Site site = each_kind_of_site();
  stream::TopicConfig config = Site::tiered("130000");
  config["retention.bytes"] = "130000";
  site.create(config);
  const Strings before = site.write("before", 60);
  site.await_archived();
  site.back_up("old");
  site.start();
  const std::string first = site.segments().at(0);
  SECTION("records were deleted") { site.delete_records(12); }
  SECTION("later records made them expire") { site.write("undone", 60); }
  SECTION("the undone objects alone exceed it") {
    site.alter(Site::tiered("-1"));
    site.write("undone", 120);
    site.await_archived();
    site.delete_records(12);
  }
  REQUIRE(comes_true([&] { return !site.has_all({first}); }));
  site.restore("old");
  site.start();
  CHECK(comes_true([&] {
    return std::ranges::any_of(site.segments(), [](const std::string& key) {
      return key.find("/00000000000000000000_") != std::string::npos;
    });
  }));
  CHECK(site.read() == before);
  // With a second fork, local retention could have deleted the records in between.
  if (site.is_single()) CHECK(site.events("tier_history_forked") == 1);
}

TEST_CASE("restore: one old timestamp does not make earlier records expire", "[tier]") {
  Site site(1);
  stream::TopicConfig config = Site::tiered("-2");
  config["retention.ms"] = "86400000";
  config["retention.timestamp.type"] = "CreateTime";
  site.create(config);
  site.write("new", 30);
  site.broker()
      .producer()
      .value()
      .append("t", {.value = bytes("old"), .timestamp = Timestamp(1s)})
      .value();
  site.write("new", 30);
  site.await_archived();
  site.back_up("old");
  site.start();
  const std::string first = site.segments().at(0);
  site.delete_records(31);
  REQUIRE(comes_true([&] { return !site.has_all({first}); }));
  site.restore("old");
  site.start();
  CHECK(comes_true([&] { return site.events("tier_history_forked") == 1; }));
}

TEST_CASE("restore: local retention waits until deleted records are archived again", "[tier]") {
  Site site = each_kind_of_site();
  const Strings before = delete_beyond_backup(site);
  site.restore("old");
  const auto listings = std::make_shared<std::atomic<int>>(0);
  site.store->before(refusing_forks(listings));
  site.start();
  site.alter(Site::tiered());
  // A replica deletes nothing until its first checkpoint, after 10 s.
  CHECK_FALSE(comes_true(
      [&] { return std::ranges::any_of(site.ids(), [&](int id) { return site.local_start(id); }); },
      site.is_single() ? 1s : 12s));
  CHECK(comes_true([&] { return *listings > 0; }));

  site.store->before({});
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read() == before); });
}

TEST_CASE("restore: an interrupted upload that undoes a deletion begins again", "[tier]") {
  Site site(1);
  const Strings before = delete_beyond_backup(site);
  site.restore("old");
  site.store->before([uploads = std::make_shared<std::atomic<int>>(0)](std::string_view operation,
                                                                       std::string_view key) {
    const bool refused = operation == "put" && key.ends_with(".segment") && ++*uploads > 3;
    return refused ? Errc::no_space : Result<void>();
  });
  site.start();
  REQUIRE(comes_true([&] { return site.metric(&TierMetrics::uploads) == 3; }));

  site.alter(Site::tiered());
  site.stop();
  site.store->before({});
  site.start();
  site.await_trimmed();
  CHECK(site.read() == before);
}

TEST_CASE("restore: records that only a follower has are kept", "[tier]") {
  Site site(3);
  site.create(Site::tiered("-1"));
  const Strings before = site.write("before", 80);
  site.await_archived();
  site.nodes.stop(3);
  // With the second limit the leader has none of the deleted records, and does not fork.
  site.alter(Site::tiered(GENERATE("40000", "1")));
  REQUIRE(comes_true([&] { return site.local_start(1) > 0 && site.local_start(2) > 0; }));
  site.write("missed", 1);  // so that node 3 cannot be elected
  site.back_up("old");
  site.start();
  site.delete_records(65);
  REQUIRE(comes_true([&] { return site.segments().size() <= 2; }));
  site.restore("old");
  site.start();
  REQUIRE(comes_true([&] {
    site.write("after", 11);
    return site.released(3) > 80;
  }));

  Strings quarantined = Site::values_of(site.await_kept_copy(3));
  quarantined.resize(before.size());
  CHECK(quarantined == before);
}

TEST_CASE("restore: a stored folder of kept records is deleted with its topic", "[tier][golden]") {
  Site site(1);
  site.create();
  site.write("some", 30);
  site.await_archived();
  std::string golden;
  std::ifstream(tests_dir / "tier/golden/kept_v1.txt") >> golden;
  const std::string prefix = stream::archive_prefix(site.folder(1).filename().string());
  site.store->put(prefix + golden.substr(golden.find("kept_")) + "a.segment", tier::Body(), {})
      .value();
  site.broker().remove_topic("t").value();
  CHECK(comes_true([&] { return site.store->list(prefix, {}).value().empty(); }));
}

TEST_CASE("tiered cluster: a replica that missed a purge trims its log again", "[tier]") {
  Site site(3);
  stream::TopicConfig config = Site::tiered("-1");
  site.create(config);
  site.write("purged", 60);
  site.await_archived();
  site.nodes.stop(3);
  config["retention.bytes"] = config["local.retention.bytes"] = "1";
  site.alter(config);
  site.await_trimmed();
  REQUIRE(comes_true([&] { return site.segments().size() <= 1; }));
  config["retention.bytes"] = config["local.retention.bytes"] = "-1";
  site.alter(config);
  site.start();
  CHECK(comes_true([&] {
    site.write("more", 11);
    return site.released(3) > 60;
  }));
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("restore: an archive that was deleted and written again is not the old one", "[tier]") {
  Site site = each_kind_of_site();
  write_beyond_backup(site, 3);
  site.await_trimmed();
  site.back_up("new");
  site.start();
  site.broker().remove_topic("t").value();
  REQUIRE(comes_true([&] { return site.store->list("partitions/", {}).value().empty(); }));
  site.restore("old");
  site.start();
  site.write("other", 40);
  site.await_archived();
  const Strings other_objects = site.segments();

  site.restore("new");
  const std::int32_t shortest =
      std::ranges::max(site.ids(), {}, [&](std::int32_t id) { return site.local_start(id); });
  site.start();
  const std::int64_t end = site.end();
  const Strings after = site.write("after", 40);
  // A follower that begins before its leader has the only copy of some records, and keeps them.
  site.await_archived_on(shortest);
  const stream::Status status = site.fetch(5).status;
  CHECK(status.code == stream::Errc::storage_error);
  CHECK_THAT(status.message, Catch::Contains("missing"));
  CHECK(site.read(end) == after);
  CHECK(site.has_all(other_objects));
}

TEST_CASE("restore: a topic that is newer than the backup keeps its objects and is reported",
          "[tier]") {
  Site site(GENERATE(1, 3));
  site.start();
  site.broker().create_topic("earlier", {.config = Site::tiered()}).value();
  REQUIRE(comes_true([&] { return !site.store->list("topics/", {}).value().empty(); }));
  site.back_up("old");
  site.create();
  site.write("undone", 40);
  site.await_archived();
  const Strings objects = site.segments();
  CHECK(site.events("tier_topic_orphaned") == 0);
  site.restore("old");
  site.start();
  CHECK(comes_true([&] { return site.events("tier_topic_orphaned") > 0; }));
  CHECK(site.has_all(objects));
}

TEST_CASE("restore: an old copy of one folder does not inherit a later start offset", "[tier]") {
  Site site(1);
  const Strings before = write_beyond_backup(site, 3);
  site.delete_records(70);
  const std::filesystem::path folder = site.folder(1);
  site.stop();
  Site::copy(site.backup_of("old", 1) / folder.filename(), folder);
  site.start();
  const Strings after = site.write("after", 120);
  site.await_trimmed();
  CHECK(site.read() == before + after);
}

TEST_CASE("restore: a pin that release 0.1 moved over foreign objects is taken back", "[tier]") {
  Site site(1);
  site.create(Site::tiered("-1"));
  const Strings before = site.write("before", 3);
  site.back_up("old");
  site.start();
  site.write("undone", 80);
  REQUIRE(comes_true([&] { return site.segments().size() >= 6; }));
  site.restore("old");
  site.store->go_down();
  site.start();
  const Strings after = site.write("after", 100);
  site.stop();
  site.store->before({});
  {
    Log log = Log::open(site.folder(1)).value();
    const auto pins = log.pins().value();
    for (const NamedPin& pin : pins) log.unpin(pin.name).value();
    log.pin(tier::default_pin_name, site.archive().offsets().end).value();
  }
  site.start();
  REQUIRE(comes_true([&] { return site.events("tier_history_forked") == 1; }));
  site.alter(Site::tiered());
  site.await_trimmed();
  CHECK(site.read() == before + after);
}

TEST_CASE("restore: a copy that runs beside its original gets a history of its own", "[tier]") {
  Site original(1);
  original.create();
  const Strings before = original.write("before", 30);
  original.await_trimmed();
  original.back_up("copy");
  // Neither learns of the other, as when they start at the same moment.
  original.store->before(
      [&store = *original.store](std::string_view operation, std::string_view key) {
        const bool reads_sign = operation == "get" && key == stream::SignOfLife::key;
        return reads_sign ? store.remove(key, {}) : Result<void>();
      });
  original.start();
  Site copy(1);
  copy.nodes.node(1).broker_options.tier.store = original.store;
  Site::copy(original.backup_of("copy", 1), copy.nodes.node(1).directory);
  std::filesystem::remove_all(copy.nodes.node(1).directory /
                              "_stamp");  // as if it were the original
  copy.start();
  REQUIRE(comes_true([&] { return original.metric(&TierMetrics::archived_bytes) > 0; }));
  const Strings theirs = copy.write("theirs", 40);
  copy.await_trimmed();
  copy.stop();
  const Strings ours = original.write("ours", 60);
  original.await_trimmed();
  original.stop();
  original.start();
  CHECK(original.read() == before + ours);
  copy.start();
  CHECK(copy.read() == before + theirs);
}

TEST_CASE("tiered cluster: changes of leader and replicas abandon and keep nothing", "[tier]") {
  Site site(4);
  stream::TopicConfig config = Site::tiered();
  const char* const total = GENERATE("-1", "60000", "1");
  CAPTURE(total);
  config["retention.bytes"] = total;
  site.create(config);
  site.with_each_leader([&] {
    site.write("some", 40);
    site.await_archived();
  });
  site.delete_records(site.end() - 30);
  site.move_to({1, 2, 4});
  site.write("more", 40);
  site.await_archived();
  site.move_to({4, 1, 2});
  const std::int64_t end = site.end();
  const Strings last = site.write("last", 40);
  site.await_archived();
  site.await_collection(3);
  // An object is downloaded to adopt it, or to compare a replica that has moved.
  CHECK(site.metric(&TierMetrics::downloads) < site.metric(&TierMetrics::uploads));
  if (total[0] == '-') CHECK(site.read(end + 5) == Strings(last.begin() + 5, last.end()));
  CHECK(site.events("tier_history_forked") == 0);
  CHECK(site.events("replica_kept") == 0);
  CHECK(site.events("invariant_violated") == 0);
}

TEST_CASE("tiered cluster: a replica that leads as soon as it has caught up knows of deletions",
          "[tier]") {
  Site site(4);
  site.create(Site::tiered("-1"));
  site.write("some", 80);
  site.await_archived();
  const Strings before = site.segments();
  site.delete_records(60);
  REQUIRE(comes_true([&] { return !site.has_all(before); }));
  site.move_to({4, 1, 2});
  site.write("more", 40);
  site.await_archived();
  CHECK(site.events("tier_history_forked") == 0);
  CHECK(site.offset(stream::ListOffset::earliest) == 60);
}

TEST_CASE("tiered cluster: a default sticks to the topics that it applied to", "[tier]") {
  Site site(GENERATE(1, 3));
  const auto restart = [&](const cluster::Ids& with_default) {
    site.stop();
    for (const std::int32_t id : site.ids()) {
      stream::TopicConfig& defaults = site.nodes.node(id).broker_options.topic_defaults;
      defaults["remote.storage.enable"] =
          std::ranges::count(with_default, id) != 0 ? "true" : "false";
    }
    site.start();
  };
  site.create({{"local.retention.bytes", "1"}});
  const Strings values = site.write("some", 60);
  // With the outage, the logs are marked as tiered and the topic is not, as in release 0.1.
  const bool outage = GENERATE(false, true);
  if (outage) site.store->go_down();
  restart({site.nodes.size()});
  if (outage) site.with_each_leader([&] { site.end(); });
  if (!outage) site.await_trimmed();
  restart({});
  site.store->before({});
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read() == values); });
  CHECK(site.broker().service()->catalog().topic("t")->config.at("remote.storage.enable") ==
        "true");
  site.broker().remove_topic("t").value();
  CHECK(comes_true([&] { return site.store->list("", {}).value().size() == 2; }));
}

TEST_CASE("tiered topic: deleting a topic that is no longer tiered deletes its objects", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create({});
  site.write("some", 40);
  site.back_up("plain");
  site.start();
  site.alter(Site::tiered());
  site.await_archived();
  site.restore("plain");
  site.start();
  site.broker().remove_topic("t").value();
  CHECK(comes_true([&] { return site.store->list("", {}).value().size() == 2; }));
}

}  // namespace
}  // namespace varve::test
