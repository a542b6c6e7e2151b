// A tiered replica that is moved away or rebuilt.
#include "site.hpp"
#include "troubled_volume.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

// All nodes are stopped. Node 3 has 40 records, of which the last few are not uploaded.
struct DisposalSite : Site {
  explicit DisposalSite(bool moves) : Site(3) {
    create(tiered("-1"));
    write("before", 40);
    await_end(3, 40);
    await_archived();
    nodes.stop(3);
    if (moves) {
      drop_third_replica();
    } else {
      std::ofstream(folder(3) / "REPLICA") << "damaged";
    }
    stop();
  }
};

void delete_third_replica(Site& site) {
  const int deleted = site.events("replica_deleted");
  site.drop_third_replica();
  REQUIRE(comes_true([&] { return site.events("replica_deleted") > deleted; }));
}

void fill_store(Site& site) {
  site.store->before([](std::string_view operation, std::string_view key) -> Result<void> {
    if (operation != "put" || !key.starts_with("partitions/")) return {};
    return Error(std::make_error_code(std::errc::io_error), "the store is full");
  });
}

// Backs up five records as "old".
void back_up_first_records(Site& site) {
  stream::TopicConfig config = Site::tiered("-1");
  config["segment.bytes"] = "65536";
  site.create(std::move(config));
  site.write("before", 5);
  site.back_up("old");
  site.start();
}

// Restores "old" after an upload. Node 3 stays stopped.
void fork_archive(Site& site) {
  site.write("undone", 70);
  REQUIRE(comes_true([&] { return site.archive().offsets().end > Offset{40}; }));
  site.restore("old");
  site.nodes.start({1, 2});
  REQUIRE(comes_true([&] { return site.archive().abandoned_bytes() != 0; }));
}

TEST_CASE("replica disposal: one with records that the archive lacks is kept", "[tier]") {
  const bool moves = GENERATE(true, false);
  DisposalSite site(moves);
  site.nodes.start({1, 2});
  site.alter(Site::tiered());
  site.await_trimmed();
  site.store->remove(site.segments().at(0), {}).value();
  site.start();
  const std::filesystem::path copy = site.await_kept_copy(3);
  if (!moves) salvage(copy).value();
  CHECK(Site::values_of(copy) == tagged("before", 40));
}

TEST_CASE("replica disposal: a running one stays until a lost object is uploaded again", "[tier]") {
  const bool lost = GENERATE(true, false);
  Site site(3);
  site.create(Site::tiered("-1"));
  site.write("before", 40);
  site.await_end(3, 40);
  site.await_archived();
  fill_store(site);
  if (lost) site.store->remove(site.segments().at(0), {}).value();
  delete_third_replica(site);
  if (lost) {
    CHECK_FALSE(comes_true([&] { return site.retired_copy(3).empty(); }, 2s));
    CHECK(Site::values_of(site.retired_copy(3)) == tagged("before", 40));
  }
  site.store->before({});
  site.move_to({2, 1});
  site.await_collection(3);
  CHECK(site.events("replica_kept") == 0);
  site.alter(Site::tiered());
  site.await_trimmed();
  CHECK(site.read() == tagged("before", 40));
}

TEST_CASE("replica disposal: one is not kept for records that await their upload", "[tier]") {
  Site site(3);
  SECTION("the leader has not written to the archive yet") {
    fill_store(site);
    site.create();
    site.write("before", 5);
  }
  SECTION("the archive has forked, and a new replica has not listed it yet") {
    back_up_first_records(site);
    fork_archive(site);
    site.start();
    site.nodes.settle();
    delete_third_replica(site);
    site.move_to({1, 2, 3});
  }
  site.write("after", 1);
  site.await_end(3, 6);
  delete_third_replica(site);
  site.await_collection(3);
  CHECK(site.events("replica_kept") == 0);
  CHECK(site.read() == tagged("before", 5) + tagged("after", 1));
}

TEST_CASE("replica disposal: one from a later backup than the others is kept", "[tier]") {
  Site site(3);
  back_up_first_records(site);
  const Strings all = tagged("before", 5) + site.write("later", 3);
  site.await_end(3, 8);
  site.back_up("later");
  site.start();
  fork_archive(site);
  Site::copy(site.backup_of("later", 3) / site.folder(3).filename(), site.folder(3));
  site.drop_third_replica();
  site.start();
  CHECK(Site::values_of(site.await_kept_copy(3)) == all);
}

TEST_CASE("replica disposal: one whose records are archived or deleted is not kept", "[tier]") {
  DisposalSite site(GENERATE(true, false));
  site.nodes.start({1, 2});
  REQUIRE(site.end() == 40);
  const std::string first = site.segments().at(0);
  site.delete_records(15);
  REQUIRE(comes_true([&] { return !site.has_all({first}); }));
  site.start();
  REQUIRE(comes_true(
      [&] { return site.events("replica_deleted") + site.events("replica_discarded") > 0; }));
  site.await_collection(3);
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("replica disposal: one that is not tiered does not need the store", "[tier]") {
  Site site(3);
  site.create({});
  site.write("before", 40);
  site.await_end(3, 40);
  site.nodes.stop(3);
  std::ofstream(site.folder(3) / "REPLICA") << "damaged";
  site.store->go_down();
  site.start();
  REQUIRE(comes_true([&] { return site.events("replica_discarded") > 0; }));
  site.await_end(3, 40);
  delete_third_replica(site);
  site.await_collection(3);
  CHECK(site.events("replica_kept") + site.events("tier_replica_unchecked") == 0);
}

TEST_CASE("replica disposal: in an outage it is set aside", "[tier]") {
  const bool moves = GENERATE(true, false);
  DisposalSite site(moves);
  const auto volume = std::make_shared<TroubledVolume>(site.nodes.node(3).directory, "none");
  volume->renames = GENERATE(true, false);
  site.nodes.node(3).volume = volume;
  site.store->go_down();
  site.start();
  REQUIRE(comes_true([&] { return site.events("tier_replica_unchecked") > 0; }));
  if (moves) CHECK(Site::values_of(site.retired_copy(3)) == tagged("before", 40));
  if (!moves) site.await_end(3, 40);
  CHECK(std::filesystem::exists(site.retired_copy(3) / "00000000000000000000.log"));
  SECTION("the store returns") { site.store->before({}); }
  SECTION("the topic is deleted") { site.broker().remove_topic("t").value(); }
  site.await_collection(3);
  CHECK(site.events("tier_replica_unchecked") == 1);
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("replica disposal: one that cannot be opened is kept", "[tier]") {
  DisposalSite site(false);
  for (const char* name : {"MANIFEST", "MANIFEST.2"})
    std::ofstream(site.folder(3) / name) << "damaged";
  site.start();
  CHECK(std::filesystem::exists(site.await_kept_copy(3) / "00000000000000000000.log"));
  site.move_to({3, 1, 2});
  CHECK(site.read() == tagged("before", 40));
}

}  // namespace
}  // namespace varve::test
