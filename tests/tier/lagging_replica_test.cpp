// A tiered replica whose log ends before its leader's begins.
#include "raft/consensus/state_keeper.hpp"
#include "site.hpp"
#include "troubled_volume.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/file_storage.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

// Leaves the archive with only its first two objects.
void lose_later_objects(Site& site) {
  const Strings objects = site.segments();
  for (std::size_t i = 2; i < objects.size(); ++i) site.store->remove(objects[i], {}).value();
}

// The offset below which a replica knows its records to be committed after a restart.
std::uint64_t stored_commit_offset(const std::filesystem::path& folder) {
  const TempDir copy;  // opening the file may repair it
  std::filesystem::copy(folder / "REPLICA", copy.path());
  const auto storage = open_file_storage(copy.path(), false).value();
  const auto file = detail::ReplicaState::open(*storage);
  if (!file) return 0;
  raft::PersistentState state;
  raft::Decoder decoder((*file)->state());
  decoder(state);
  return state.offset;
}

Strings first_values(const std::filesystem::path& folder, std::size_t count) {
  Strings values = Site::values_of(folder);
  values.resize(count);
  return values;
}

bool was_reset(Site& site) {
  const auto log = Log::open(site.folder(3), {.access = Access::read_only});
  return log && log->start_offset() > Offset{40};
}

void await_reset(Site& site) {
  REQUIRE(comes_true([&] { return was_reset(site); }));
}

// Node 3 is stopped with the first 40 records, and the others have deleted more from their disks.
struct LaggingSite : Site {
  explicit LaggingSite(stream::TopicConfig later = tiered()) : Site(3) {
    create(tiered("-1"));
    write("before", 40);
    await_end(3, 40);
    await_archived();
    nodes.stop(3);
    write("missed", 60);
    alter(std::move(later));
    await_trimmed();
  }

  // Otherwise node 3 may trim its log before the leader reaches it, and so keep a shorter copy.
  void lift_local_limit(stream::TopicConfig config = tiered()) {
    config.erase("local.retention.bytes");
    alter(std::move(config));
  }
};

// Node 3 has run from the beginning, but could store only the first 40 records. The others have
// deleted more from their disks, and are stopped.
struct FailedDiskSite : Site {
  explicit FailedDiskSite(stream::TopicConfig at_first = tiered("-1")) : Site(3) {
    third.volume = disk;
    create(std::move(at_first));
    write("before", 40);
    await_end(3, 40);
    disk->fail_writes();
    write("missed", 60);
    alter(tiered());
    REQUIRE(comes_true([&] { return local_start(1) > 60 && local_start(2) > 60; }));
    alter(tiered("-1"));
    REQUIRE(comes_true([&] {  // or node 3 would trim its log once it can
      return nodes.service(3).catalog().topic("t")->config.at("local.retention.bytes") == "-1";
    }));
    for (const std::int32_t id : {1, 2}) nodes.stop(id);
  }

  cluster::TestCluster::Node& third = nodes.node(3);
  const std::shared_ptr<TroubledVolume> disk =
      std::make_shared<TroubledVolume>(third.directory, "t-");
};

// The same, but node 3 could not store metadata either, so it is unaware of the `later` settings.
struct UninformedSite : Site {
  explicit UninformedSite(stream::TopicConfig later) : Site(3) {
    third.volume = disk;
    third.options.request_timeout = 2s;
    create({});
    write("before", 40);
    await_end(3, 40);
    disk->fail_writes();
    write("missed", 60);
    metadata->fail_writes();
    // Small entries go to the journal, so only an election writes to that folder.
    for (const std::int32_t id : {1, 2}) nodes.stop(id);
    REQUIRE(comes_true([&] { return nodes.service(3).catalog().cluster()->controller < 0; }));
    nodes.start({1, 2});
    REQUIRE(comes_true([&] { return events("table_failed") > 0; }));
    alter(std::move(later));
    REQUIRE(comes_true([&] { return local_start(1) > 60 && local_start(2) > 60; }));
    for (const std::int32_t id : {1, 2}) nodes.stop(id);
  }

  void heal_partition() {
    nodes.start({1, 2});
    disk->heal();
    REQUIRE(comes_true([&] { return events("tier_replica_unchecked") > 0 && was_reset(*this); }));
    REQUIRE_FALSE(nodes.service(3).catalog().topic("t")->config.contains("remote.storage.enable"));
  }

  cluster::TestCluster::Node& third = nodes.node(3);
  const std::shared_ptr<TroubledVolume> metadata =
      std::make_shared<TroubledVolume>(third.directory, "_cluster");
  const std::shared_ptr<TroubledVolume> disk = std::make_shared<TroubledVolume>(metadata, "t-");
};

TEST_CASE("lagging replica: restored records that nobody else has are kept", "[tier]") {
  stream::TopicConfig config = Site::tiered();
  config["retention.bytes"] = "280000";  // more than the topic's objects have
  LaggingSite site(config);
  site.lift_local_limit(config);
  site.back_up("old");
  site.nodes.start({1, 2});
  REQUIRE(site.end() == 100);
  REQUIRE(site.offset(stream::ListOffset::earliest) == 0);
  const std::string first = site.segments().at(0);
  SECTION("they were deleted") { site.delete_records(50); }
  SECTION("later records made them expire") { site.write("undone", 100); }
  SECTION("the topic was deleted") { site.broker().remove_topic("t").value(); }
  SECTION("an object was lost") { site.store->remove(first, {}).value(); }
  REQUIRE(comes_true([&] { return !site.has_all({first}); }));
  site.restore("old");
  site.start();
  await_reset(site);
  CHECK(Site::values_of(site.await_kept_copy(3)) == tagged("before", 40));
  CHECK(site.events("replica_kept") == 1);
}

TEST_CASE("lagging replica: it is kept if the object with its last records is lost", "[tier]") {
  LaggingSite site;
  site.lift_local_limit();
  site.stop();
  lose_later_objects(site);
  site.start();
  CHECK(Site::values_of(site.await_kept_copy(3)) == tagged("before", 40));
}

TEST_CASE("lagging replica: without a leader it trims nothing", "[tier]") {
  Site site(5);
  site.create(Site::tiered("-1"), {4, 5, 3});
  site.write("before", 40);
  site.await_end(3, 40);
  // Without a leader, a replica trims only by its stored commit index. A trim stores that early.
  site.alter(Site::tiered("40000"));
  REQUIRE(comes_true([&] { return site.local_start(3) > 0; }));
  REQUIRE(comes_true([&] { return site.released(3) > 25; }));  // beyond two objects
  REQUIRE(comes_true([&] { return stored_commit_offset(site.folder(3)) == 40; }));
  site.nodes.stop(3);
  const std::int64_t old_start = site.local_start(3);
  site.write("missed", 60);
  site.alter(Site::tiered());
  site.await_trimmed();
  site.stop();
  lose_later_objects(site);

  site.nodes.start({1, 2, 3});
  REQUIRE_FALSE(comes_true([&] { return site.local_start(3) > old_start; }, 15s));
  site.start();
  const Strings kept = Site::values_of(site.await_kept_copy(3));
  CHECK(tagged("before", static_cast<int>(old_start)) + kept == tagged("before", 40));
}

TEST_CASE("lagging replica: on a running node it is kept if its objects are lost", "[tier]") {
  const bool tiered_later = GENERATE(false, true);
  FailedDiskSite site(tiered_later ? stream::TopicConfig() : Site::tiered("-1"));
  lose_later_objects(site);
  site.start();
  // Time for a wrong reset, while the log is open and not yet linked to its archive.
  if (tiered_later) site.disk->delay_pins(3s);
  site.disk->heal();
  await_reset(site);
  CHECK(first_values(site.await_kept_copy(3), 40) == tagged("before", 40));
}

TEST_CASE("lagging replica: on a running node it is emptied if its objects exist", "[tier]") {
  FailedDiskSite site;
  site.start();
  site.disk->heal();
  await_reset(site);
  site.move_to({3, 1, 2});
  CHECK(site.read() == tagged("before", 40) + tagged("missed", 60));
  site.await_collection(3);
  CHECK(site.events("replica_diverged") + site.events("replica_kept") == 0);
}

TEST_CASE("lagging replica: a rebuild on a running node keeps it if objects are lost", "[tier]") {
  const bool lost = GENERATE(true, false);
  FailedDiskSite site;
  if (lost) lose_later_objects(site);
  std::ofstream(site.folder(3) / "REPLICA") << "damaged";
  site.start();
  site.disk->heal();
  await_reset(site);
  site.await_collection(3);
  CHECK(site.events("replica_discarded") == 1);
  // The event follows the renaming.
  CHECK(comes_true([&] { return site.events("replica_kept") == (lost ? 1 : 0); }));
}

TEST_CASE("lagging replica: with old metadata it is kept if the topic is tiered now", "[tier]") {
  UninformedSite site(Site::tiered());
  for (const std::string& key : site.segments()) site.store->remove(key, {}).value();
  const bool rebuilt = GENERATE(false, true);
  if (rebuilt) std::ofstream(site.folder(3) / "REPLICA") << "damaged";
  site.heal_partition();
  site.metadata->heal();
  const std::filesystem::path copy = site.await_kept_copy(3);
  if (rebuilt) salvage(copy).value();
  CHECK(first_values(copy, 40) == tagged("before", 40));
}

TEST_CASE("lagging replica: with old metadata it is emptied if the topic is not tiered", "[tier]") {
  UninformedSite site(stream::TopicConfig{{"retention.bytes", "1"}});
  site.heal_partition();
  CHECK(first_values(site.retired_copy(3), 40) == tagged("before", 40));
  site.metadata->heal();
  site.await_collection(3);
  CHECK(site.events("tier_replica_unchecked") == 1);
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("lagging replica: it is kept if the store has gone back in time", "[tier]") {
  const bool moves = GENERATE(false, true);
  LaggingSite site;
  site.lift_local_limit();
  if (moves) site.drop_third_replica();
  site.stop();
  // Neither the store nor node 3 shows that later records were ever uploaded.
  const auto objects = site.archive().segments();
  for (const tier::ArchivedSegment& object : objects)
    if (object.offsets.end >= Offset{40}) site.store->remove(object.key, {}).value();
  site.start();
  CHECK(Site::values_of(site.await_kept_copy(3)) == tagged("before", 40));
}

TEST_CASE("lagging replica: expired records are not kept", "[tier]") {
  using Limit = std::pair<const char*, const char*>;
  const auto [name, value] = GENERATE(Limit{"retention.bytes", "30000"},
                                      Limit{"retention.bytes", "100"}, Limit{"retention.ms", "1"});
  CAPTURE(name, value);
  stream::TopicConfig config = Site::tiered();
  config[name] = value;
  LaggingSite site(config);
  REQUIRE(comes_true([&] { return site.offset(stream::ListOffset::earliest) > 40; }));
  site.stop();  // so that no leader has the missed records in memory
  site.start();
  await_reset(site);
  site.await_collection(3);
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("lagging replica: in an outage it gets in sync, and its old records wait", "[tier]") {
  LaggingSite site;
  site.stop();
  site.store->go_down();
  site.start();
  site.write("during", 20);
  await_reset(site);
  site.nodes.settle();
  site.nodes.stop(3);
  site.start();
  site.move_to({3, 1, 2});
  REQUIRE(comes_true([&] { return site.events("tier_replica_unchecked") > 0; }));
  CHECK(Site::values_of(site.retired_copy(3)) == tagged("before", 40));
  SECTION("the store returns") { site.store->before({}); }
  SECTION("the records are deleted") { site.delete_records(40); }
  site.await_collection(3);
  CHECK(site.read(100) == tagged("during", 20));
  CHECK(site.events("replica_kept") == 0);
}

}  // namespace
}  // namespace varve::test
