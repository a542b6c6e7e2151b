// What continues while a store is down, hangs, or refuses to delete an object.
#include "hung_requests.hpp"
#include "site.hpp"
#include "stream/backup/backup_messages.hpp"

namespace varve::test {
namespace {

void hold_object(HookedStore& store, const std::string& held) {
  store.before([held](std::string_view operation, std::string_view key) -> Result<void> {
    if (key != held || (operation != "remove" && operation != "put")) return {};
    return Error(std::make_error_code(std::errc::io_error), "it is under a hold");
  });
}

stream::TopicConfig tiered_with(const char* name, const char* value) {
  stream::TopicConfig config = Site::tiered();
  config[name] = value;
  return config;
}

void write_at(Site& site, std::int64_t time, int count) {
  stream::Producer producer = site.broker().producer().value();
  const std::string value(1000, ' ');
  Record record{.value = bytes(value)};
  record.timestamp = Timestamp(std::chrono::milliseconds(time));
  for (int i = 0; i < count; ++i) producer.append("t", record).value();
}

std::int64_t earliest_of(Site& site) { return site.offset(stream::ListOffset::earliest); }

TEST_CASE("outage: total retention continues, and uploads resume without a gap", "[tier]") {
  Site site(GENERATE(1, 3));
  const bool hangs = GENERATE(false, true);
  site.create(tiered_with("retention.bytes", "80000"));
  Strings all = site.write("before", 40);
  site.await_archived();
  {
    const HungRequests hung(*site.store, [](auto, auto) { return true; });
    if (!hangs) site.store->go_down();
    all = all + site.write("during", 140);
    REQUIRE(comes_true([&] { return earliest_of(site) >= 100; }));
    CHECK(site.read(130) == Strings(all.begin() + 130, all.end()));
    CHECK(site.events("tier_expired_before_upload") > 0);
    if (site.is_single()) CHECK(comes_true([&] { return site.local_start(1) >= 100; }));
  }
  if (!hangs) {
    site.stop();
    site.start();
    CHECK(earliest_of(site) >= 100);
  }
  site.alter(Site::tiered());
  site.store->before({});
  site.await_archived();
  const std::int64_t start = earliest_of(site);
  CHECK(site.read(start) == Strings(all.begin() + start, all.end()));
  for (const char* event : {"tier_records_missing", "invariant_violated"})
    CHECK(site.events(event) == 0);
}

TEST_CASE("outage: a slow listing does not hide an object that was put back", "[tier]") {
  Site site(1);
  site.create();
  const Strings values = site.write("some", 60);
  site.await_trimmed();
  site.stop();
  const std::string key = site.segments().at(0);
  const std::string intact = get_all(*site.store, key);
  site.store->remove(key, {}).value();
  site.store->reports_listings = true;
  site.nodes.node(1).broker_options.expiration_interval = 500ms;
  site.start();
  REQUIRE_FALSE(site.fetch(0).status.ok());
  std::this_thread::sleep_for(200ms);  // so that the next listing is the uploader's, after a check
  {
    const auto seen = std::make_shared<std::atomic<int>>(0);
    const HungRequests hung(*site.store, [seen](auto operation, std::string_view prefix) {
      return operation == "listed" && prefix.ends_with("/") && ++*seen == 1;
    });
    REQUIRE(comes_true([&] { return hung.count() == 1; }));
    put_text(*site.store, key, intact).value();
    // On a slow machine it may be the check itself that hangs.
    for (int i = 0; i < 200 && site.events("records_repaired") == 0; ++i)
      std::this_thread::sleep_for(10ms);
  }
  REQUIRE(comes_true([&] { return site.events("records_repaired") == 1; }));
  const Strings more = site.write("more", 40);
  site.await_archived();
  CHECK(site.read() == values + more);
}

TEST_CASE("outage: retention stops at an open transaction", "[tier]") {
  Site site(1);
  site.create(tiered_with("retention.bytes", "1"));
  site.store->go_down();
  site.write("before", 30);
  auto producer = site.broker().producer({.transactional_id = "x"}).value();
  auto transaction = producer.begin().value();
  Site::write(producer, tagged("open", 40));
  const std::uint64_t errors = site.metric(&stream::TierMetrics::errors);
  REQUIRE(comes_true([&] {
    return earliest_of(site) > 0 && site.metric(&stream::TierMetrics::errors) > errors + 4;
  }));
  CHECK(earliest_of(site) <= 30);
  transaction.commit().value();
  CHECK(comes_true([&] { return earliest_of(site) > 50; }));
}

TEST_CASE("outage: old local timestamps do not expire a newer archived record", "[tier]") {
  Site site(1);
  site.create();
  site.write("recent", 40);
  write_at(site, 1000, 50);
  site.await_trimmed();
  site.store->go_down();
  site.broker()
      .alter_topic("t", {.retention = {.by_timestamp = true},
                         .config = tiered_with("retention.ms", "3600000")})
      .value();
  write_at(site, 1000, 40);
  const std::uint64_t errors = site.metric(&stream::TierMetrics::errors);
  REQUIRE(comes_true([&] { return site.metric(&stream::TierMetrics::errors) > errors + 4; }));
  CHECK(earliest_of(site) == 0);
  site.delete_records(60);
  CHECK(comes_true([&] { return earliest_of(site) > 110; }));
}

TEST_CASE("outage: hung searches of the archive stop neither local ones nor uploads", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  write_at(site, 2000, 20);
  write_at(site, 1000, 40);
  site.await_trimmed();
  site.alter(Site::tiered("-1"));
  const auto answered = std::make_shared<std::atomic<int>>(0);
  {
    const HungRequests hung(*site.store,
                            [first = site.segments().front()](auto operation, auto key) {
                              return operation == "get" && key == first;
                            });
    write_at(site, 3000, 30);
    site.await_archived();
    for (int i = 0; i < 10; ++i) {
      site.broker().service()->send(stream::ListOffset{{"t", 0}, 2000},
                                    [answered](const stream::OffsetResult& found) {
                                      *answered += found.offset == 0 ? 1 : 0;
                                    });
    }
    REQUIRE(comes_true([&] { return hung.count() > 0; }));
    CHECK(site.offset(2001) == 60);
    CHECK(site.offset(stream::ListOffset::max_timestamp) == 60);
    write_at(site, 3000, 30);
    site.await_archived();
  }
  CHECK(comes_true([&] { return *answered == 10; }));

  site.store->go_down();
  site.alter(Site::tiered("1000000"));  // this makes the leader list the archive again
  CHECK(site.offset(2001) == 60);
}

TEST_CASE("outage: searches beyond the limit are refused, but not local ones", "[tier]") {
  constexpr int searches = 4200;
  Site site(1);
  const auto answered = std::make_shared<std::atomic<int>>(0);
  const auto refused = std::make_shared<std::atomic<int>>(0);
  {
    const HungRequests hung(*site.store,
                            [](auto, auto key) { return key.starts_with("partitions/"); });
    site.create();
    write_at(site, 1000, 1);
    for (int i = 0; i < searches; ++i) {
      site.broker().service()->send(stream::ListOffset{{"t", 0}, stream::ListOffset::latest_tiered},
                                    [answered, refused](const stream::OffsetResult& found) {
                                      if (found.status.ok()) ++*answered;
                                      if (found.status.code == stream::Errc::storage_error)
                                        ++*refused;
                                    });
    }
    REQUIRE(comes_true([&] { return *refused > 0; }));
    CHECK(site.metric(&stream::TierMetrics::waiting_lookups) > 4000);
    CHECK(site.offset(1000) == 0);
  }
  REQUIRE(comes_true([&] { return *answered + *refused == searches; }));
  CHECK(answered->load() >= 4096);
  CHECK(site.metric(&stream::TierMetrics::waiting_lookups) == 0);
  CHECK(site.offset(stream::ListOffset::latest_tiered) == -1);
}

TEST_CASE("outage: total retention waits for a backup, with or without the store", "[tier]") {
  Site site(1);
  site.create(tiered_with("retention.bytes", "80000"));
  site.write("before", 40);
  site.await_trimmed();
  const auto back_up = [&](stream::BackupAction action) {
    const auto& service = site.broker().service();
    const stream::TopicPartition id{"t", 0};
    const stream::BackupStep step{action, {id, service->catalog().topic("t")->id}};
    // As a backup does, since local retention may pass the start before it is pinned.
    REQUIRE(comes_true([&] {
      return service->ask(stream::PartitionBackup{id, stream::encode_backup(step)}).status.ok();
    }));
  };
  back_up(stream::BackupAction::hold);
  if (GENERATE(false, true)) {
    site.store->go_down();
    site.write("during", 140);
    const std::uint64_t errors = site.metric(&stream::TierMetrics::errors);
    REQUIRE(comes_true([&] { return site.metric(&stream::TierMetrics::errors) > errors + 4; }));
  } else {
    site.write("during", 140);
    site.await_archived();
  }
  CHECK(earliest_of(site) == 0);
  CHECK(site.events("tier_expired_before_upload") == 0);
  back_up(stream::BackupAction::release);
  CHECK(comes_true([&] { return earliest_of(site) >= 80; }));
}

TEST_CASE("outage: an undeletable object is reported, passed over and deleted later", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create(tiered_with("retention.bytes", "80000"));
  site.write("before", 40);
  REQUIRE(comes_true([&] { return site.segments().size() >= 2; }));
  const Strings first = site.segments();
  hold_object(*site.store, first[0]);
  site.write("after", 80);
  site.await_archived();
  const auto undeleted = [&] { return site.metric(&stream::TierMetrics::undeleted_objects); };
  CHECK(comes_true([&] { return !site.has_all({first[1]}) && undeleted() > 0; }));
  CHECK(site.events("tier_delete_refused") > 0);
  CHECK(site.events("tier_failed") == 0);

  site.broker().remove_topic("t").value();
  CHECK(comes_true([&] { return site.segments() == Strings{first[0]}; }));
  site.store->before({});
  CHECK(comes_true([&] { return site.segments().empty() && undeleted() == 0; }));
}

TEST_CASE("outage: uploads pass a hung deletion and a hung or refused description", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  site.write("before", 40);
  site.await_archived();
  {
    const HungRequests hung(*site.store, [](auto operation, auto key) {
      return operation == "remove" || key == "topics/t.topic";
    });
    site.delete_records(30);
    site.alter(Site::tiered("2"));
    REQUIRE(comes_true([&] { return hung.count() >= 2; }));
    site.write("hung", 40);
    site.await_archived();
  }
  hold_object(*site.store, "topics/t.topic");
  site.alter(Site::tiered("3"));
  REQUIRE(comes_true([&] { return site.events("tier_failed") > 0; }));
  site.write("refused", 40);
  site.await_archived();
}

TEST_CASE("archive: truncation passes over an undeletable object, and tries it again", "[tier]") {
  ArchiveRig rig;
  rig.fill(60);
  const auto segments = rig.archive.segments();
  const auto exists = [&](std::size_t i) {
    return !rig.store->list(segments[i].key, {}).value().empty();
  };
  hold_object(*rig.store, segments[0].key);
  CHECK(error_of(rig.archive.truncate_prefix(segments[1].offsets.end)).code() ==
        std::errc::io_error);
  CHECK((exists(0) && !exists(1) && exists(2)));
  rig.store->before({});
  rig.archive.truncate_prefix({}).value();
  CHECK_FALSE(exists(0));
}

}  // namespace
}  // namespace varve::test
