// What tiered topics keep on a disk that fills, and a store that refuses its key.
#include "site.hpp"
#include "stream/backup/backup_messages.hpp"
#include "troubled_volume.hpp"

namespace varve::test {
namespace {

using stream::HoldKind;

// Takes all the space that `disk.bytes_max` leaves to records on that node, from its next start on.
void leave_no_space(Site& site, std::int32_t id) {
  constexpr std::uint64_t limit = 32u << 20;
  cluster::TestCluster::Node& node = site.nodes.node(id);
  node.broker_options.disk = {limit, stream::WhenFull::refuse, limit / 2};
  const std::uint64_t used = stream::open_file_volume(node.directory).value()->used_bytes().value();
  std::filesystem::create_directory(node.directory / "_salvaged.filler");
  std::ofstream(node.directory / "_salvaged.filler/00000000000000000000.log")
      << std::string(limit / 2 - std::min(used, limit / 2), 'x');
}

void hold_for_backup(Site& site) {
  stream::Service& service = *site.broker().service();
  const stream::BackupStep step{stream::BackupAction::hold,
                                {{"t", 0}, service.catalog().topic("t")->id}};
  service.ask(stream::PartitionBackup{{"t", 0}, stream::encode_backup(step)})
      .status.result()
      .value();
}

void refuse_uploads(Site& site) {
  site.store->before([](std::string_view operation, std::string_view key) -> Result<void> {
    if (operation == "put" && key.starts_with("partitions/")) return Errc::no_space;
    return {};
  });
}

TEST_CASE("holds: archived segments yield to a full disk, and pending ones do not", "[tier]") {
  Site site(1);
  site.create(Site::tiered("-1"));
  Strings values = site.write("archived", 60);
  site.await_archived();
  site.store->before([](std::string_view operation, std::string_view key) -> Result<void> {
    if (operation == "put" && key.ends_with(".segment")) return Errc::no_space;
    return {};
  });
  values = values + site.write("pending", 60);
  CHECK(site.held(1, HoldKind::archived) > 30'000);
  site.stop();
  leave_no_space(site, 1);
  site.start();
  REQUIRE(site.end() == 120);
  REQUIRE(comes_true([&] { return site.held(1, HoldKind::archived) == 0; }));
  CHECK(comes_true([&] { return site.local_start(1) > 30; }));  // the files go last
  CHECK(site.local_start(1) <= 60);
  CHECK(site.held(1, HoldKind::pending_upload) > 50'000);
  CHECK(site.read() == values);
}

TEST_CASE("holds: a queue keeps its jobs in the archive, but not on the disk", "[tier]") {
  Site site(GENERATE(1, 3));
  stream::TopicConfig config = Site::tiered();
  config["retention.bytes"] = "1";
  site.create(config);
  auto worker = site.broker().share_consumer({"t"}, {.group = "q", .records_max = 1}).value();
  const Strings values = site.write("job", 60);
  for (int i = 0; i < 30; ++i) worker.acknowledge(worker.next(1min).value()->location()).value();
  worker.commit().value();
  const auto start = [&] { return site.offset(stream::ListOffset::earliest); };
  CHECK(comes_true([&] { return site.local_start(1) > 40 && start() > 15; }));
  CHECK_FALSE(comes_true([&] { return start() > 30; }, 2s));
  CHECK(site.read(30) == Strings(values.begin() + 30, values.end()));
}

TEST_CASE("holds: in an outage a retired copy yields only what was archived", "[tier]") {
  Site site(3);
  site.create(Site::tiered("-1"));
  const Strings values = site.write("before", 40);
  site.await_end(3, 40);
  site.await_archived();
  site.nodes.stop(3);
  const std::int64_t archived = site.released(3);
  site.drop_third_replica();
  site.stop();
  const bool is_restored = GENERATE(false, true);
  if (is_restored) {  // the archive may have lost these records since the copy was made
    site.back_up("copy");
    site.restore("copy");
  }
  leave_no_space(site, 3);
  site.store->go_down();
  site.start();
  REQUIRE(comes_true([&] { return site.events("tier_replica_unchecked") > 0; }));
  const auto has_shrunk = [&] { return site.events("replica_shrunk") > 0; };
  REQUIRE((is_restored ? !comes_true(has_shrunk, 2s) : comes_true(has_shrunk)));
  CHECK(Site::values_of(site.retired_copy(3)) ==
        Strings(values.begin() + (is_restored ? 0 : archived), values.end()));
  CHECK(std::filesystem::exists(site.retired_copy(3) / "00000000000000000000.log") == is_restored);
  CHECK(site.held(3, HoldKind::retired_copy) > 0);
  site.store->before({});
  site.await_collection(3);
  CHECK(site.events("replica_kept") == 0);
  CHECK(site.read() == values);
}

TEST_CASE("holds: a retired copy does not take its leader's start for archived", "[tier]") {
  Site site(3);
  site.create(Site::tiered("-1"));
  Strings values = site.write("archived", 40);
  site.await_archived();
  site.store->go_down();
  values = values + site.write("pending", 50);
  site.await_end(3, 90);
  site.nodes.stop(3);
  const std::int64_t archived = site.released(3);
  site.drop_third_replica();
  site.store->before({});
  site.alter(Site::tiered());
  site.await_trimmed();
  leave_no_space(site, 3);
  site.store->go_down();
  site.start();
  REQUIRE(comes_true([&] { return site.events("replica_shrunk") > 0; }));
  CHECK(Site::values_of(site.retired_copy(3)) == Strings(values.begin() + archived, values.end()));
}

TEST_CASE("holds: a copy with records that the archive lacks stays whole after a restart",
          "[tier]") {
  Site site(3);
  const auto own_store = std::make_shared<HookedStore>(*site.store);
  site.nodes.node(3).broker_options.tier.store = own_store;
  site.create(Site::tiered("-1"));
  const Strings values = site.write("before", 40);
  site.await_end(3, 40);
  site.await_archived();
  refuse_uploads(site);
  site.store->remove(site.segments().at(0), {}).value();
  site.drop_third_replica();
  REQUIRE(comes_true([&] { return site.events("replica_retired") > 0; }));
  // The repeated inquiries show that the first one has ended.
  const auto listings = std::make_shared<std::atomic<int>>(0);
  own_store->before([listings](std::string_view operation, std::string_view) {
    if (operation == "list") ++*listings;
    return Result<void>();
  });
  REQUIRE(comes_true([&] { return *listings >= 5; }));

  site.nodes.stop(3);
  leave_no_space(site, 3);
  own_store->go_down();
  const int warnings = site.events("tier_replica_unchecked");
  site.start();
  REQUIRE(comes_true([&] { return site.events("tier_replica_unchecked") > warnings; }));
  CHECK_FALSE(comes_true([&] { return site.events("replica_shrunk") > 0; }, 1s));
  CHECK(Site::values_of(site.retired_copy(3)) == values);
}

TEST_CASE("holds: a change of settings does not undo a deletion during a backup", "[tier]") {
  Site site(1);
  refuse_uploads(site);
  site.create(Site::tiered("-1"));
  const Strings values = site.write("pending", 40);
  hold_for_backup(site);
  site.delete_records(30);
  site.alter(Site::tiered("1000000"));
  site.write("later", 1);                       // the partition has the new settings
  for (int starts = 0; starts < 2; ++starts) {  // the first one removes the deletion's pin
    site.stop();
    site.start();
    CHECK(site.offset(stream::ListOffset::earliest) == 30);
  }
  CHECK(site.read(30) == Strings(values.begin() + 30, values.end()) + tagged("later", 1));
}

TEST_CASE("holds: archived segments that a backup keeps do not stand in for others", "[tier]") {
  Site site(1);
  const auto volume = std::make_shared<TroubledVolume>(site.nodes.node(1).directory, "none");
  volume->set_space(1u << 30, 1u << 29);
  site.nodes.node(1).volume = volume;
  site.create(Site::tiered("-1"));
  site.broker().create_topic("u", {.config = Site::tiered("-1")}).value();
  const std::string value(1000, 'u');
  stream::Producer producer = site.broker().producer().value();
  for (int i = 0; i < 30; ++i) producer.append("u", {.value = bytes(value)}).value();
  site.write("held", 100);
  REQUIRE(comes_true([&] { return site.held(1, HoldKind::pending_upload) == 0; }));
  hold_for_backup(site);
  const std::int64_t before = site.held(1, HoldKind::archived);
  volume->set_space(1'000'000, 250'000 + 110'000);  // the reserve, and 1.1 headrooms
  CHECK(comes_true([&] { return site.held(1, HoldKind::archived) < before; }));
  CHECK(site.local_start(1) == 0);
  CHECK(site.events("backup_yielded") == 0);
}

TEST_CASE("holds: a quarantined copy is listed until it is deleted", "[tier]") {
  Site site(3);
  site.create();
  site.write("before", 5);
  site.await_end(3, 5);
  site.nodes.stop(3);
  for (const char* name : {"MANIFEST", "MANIFEST.2"})
    std::ofstream(site.folder(3) / name) << "damaged";
  site.start();
  const std::string folder = site.await_kept_copy(3).filename();
  const auto report = stream::wait_for<stream::DiskReport>(
      [&](const auto& done) { site.nodes.service(3).direct().describe_disk(done); });
  const auto hold =
      std::ranges::find(report.holds, HoldKind::quarantined_copy, &stream::Hold::kind);
  REQUIRE(hold != report.holds.end());
  CHECK(hold->owner == folder);
  CHECK(hold->topic == "t");
  CHECK(hold->bytes > 5000);
  std::filesystem::remove_all(site.nodes.node(3).directory / folder);
  CHECK(site.held(3, HoldKind::quarantined_copy) == 0);
}

TEST_CASE("holds: archived segments go with a lower local retention", "[tier]") {
  Site site(1);
  site.create(Site::tiered("-1"));
  const Strings values = site.write("archived", 60);
  REQUIRE(comes_true([&] { return site.held(1, HoldKind::archived) > 50'000; }));
  site.alter(Site::tiered());
  CHECK(comes_true([&] { return site.held(1, HoldKind::archived) < 20'000; }));
  CHECK(site.read() == values);
}

TEST_CASE("outage: nodes start with a key that has expired, and report it", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  Strings values = site.write("before", 30);
  site.await_archived();
  site.stop();
  site.store->before([](std::string_view, std::string_view) -> Result<void> {
    return Error(std::make_error_code(std::errc::permission_denied), "InvalidAccessKeyId");
  });
  site.start();
  values = values + site.write("after", 30);
  CHECK(std::cmp_equal(site.events("tier_unreachable"), site.ids().size()));
  CHECK(comes_true([&] { return site.findings(1, "store-refuses-key").size() == 1; }));
  site.store->before({});
  CHECK(comes_true([&] { return site.findings(1, "store-refuses-key").empty(); }));
  site.await_archived();
  CHECK(site.read() == values);
}

}  // namespace
}  // namespace varve::test
