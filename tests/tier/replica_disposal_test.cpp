// A tiered replica that is moved away or rebuilt while it has records from before its node's start.
#include "site.hpp"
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
      nodes.admin().reassign("t", 0, {1, 2}).value();
      REQUIRE(comes_true([&] { return nodes.replicas("t") == cluster::Ids{1, 2}; }));
    } else {
      std::ofstream(folder(3) / "REPLICA") << "damaged";
    }
    stop();
  }
};

TEST_CASE("replica disposal: one with records that the archive lacks is kept", "[tier]") {
  const bool moves = GENERATE(true, false);
  DisposalSite site(moves);
  site.store->remove(site.segments().at(0), {}).value();
  site.start();
  const std::filesystem::path copy = site.await_kept_copy(3);
  if (!moves) salvage(copy).value();
  CHECK(Site::values_of(copy) == tagged("before", 40));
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
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("replica disposal: in an outage a replica that has moved stays on disk", "[tier]") {
  DisposalSite site(true);
  site.store->go_down();
  site.start();
  REQUIRE(comes_true([&] { return site.events("tier_replica_unchecked") > 0; }));
  CHECK(Site::values_of(site.folder(3)) == tagged("before", 40));
  SECTION("the store returns") { site.store->before({}); }
  SECTION("the topic is deleted") { site.broker().remove_topic("t").value(); }
  CHECK(comes_true([&] { return site.folder(3).empty(); }));
  CHECK(site.events("tier_replica_unchecked") == 1);
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("replica disposal: a rebuild that cannot compare keeps the replica", "[tier]") {
  DisposalSite site(false);
  SECTION("the store is down") { site.store->go_down(); }
  SECTION("the log cannot be opened") { std::ofstream(site.folder(3) / "MANIFEST") << "damaged"; }
  site.start();
  CHECK(std::filesystem::exists(site.await_kept_copy(3) / "00000000000000000000.log"));
  site.move_to({3, 1, 2});
  CHECK(site.read() == tagged("before", 40));
}

}  // namespace
}  // namespace varve::test
