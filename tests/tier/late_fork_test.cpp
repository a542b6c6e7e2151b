// A leader's fork that reaches the store after another replica has taken over.
#include "hung_requests.hpp"
#include "site.hpp"
#include "stream/tiering/tier_context.hpp"

namespace varve::test {
namespace {

struct LateForkSite : Site {
  LateForkSite() : Site(3) {}

  // Restores the backup "old". Node 3 begins a fork, and node 1 leads before the store has it.
  void depose_during_fork() {
    restore("old");
    store->go_down();
    start();
    move_to({3, 1, 2});
    const auto forks = std::make_shared<std::atomic<int>>(0);
    late_fork.emplace(*store, [forks](std::string_view operation, std::string_view key) {
      return operation == "put" && key.find("/fork_") != std::string_view::npos && ++*forks == 1;
    });
    REQUIRE(comes_true([&] { return late_fork->count() > 0; }));
    move_to({1, 2, 3});
  }

  void deliver_fork() {
    late_fork.reset();
    REQUIRE(comes_true([&] { return nodes.node(3).events->count("tier_history_forked") > 0; }));
  }

  tier::Archive newest() {
    const std::string prefix = stream::archive_prefix(folder(1).filename().string());
    return tier::Archive::open(store, {.prefix = prefix}).value();
  }

  std::optional<HungRequests> late_fork;
};

TEST_CASE("late fork: it does not replace the successor's fork", "[tier]") {
  LateForkSite site;
  site.create();
  const Strings before = site.write("before", 30);
  site.back_up("old");
  site.start();
  site.write("undone", 40);
  site.await_archived();
  site.depose_during_fork();
  const Strings after = site.write("after", 60);
  site.await_archived_on(1);
  const std::uint64_t successors = site.newest().history();

  site.deliver_fork();
  CHECK(site.events("tier_history_forked") == 2);
  CHECK(site.newest().history() == successors);
  CHECK(site.newest().prune().value() > 0);
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read() == before + after); });
}

TEST_CASE("late fork: a successor that needed none forks past it", "[tier]") {
  LateForkSite site;
  site.create(Site::tiered("-1"));
  site.write("before", 80);
  site.await_archived();
  site.nodes.stop(3);
  site.alter(Site::tiered());
  site.await_trimmed();
  site.back_up("old");  // only node 3 has the records that are deleted next
  site.start();
  site.delete_records(30);
  REQUIRE(comes_true([&] { return site.segments().size() <= 5; }));
  site.depose_during_fork();
  const Strings after = site.write("after", 40);
  site.await_archived_on(1);
  REQUIRE(site.newest().history() == 0);

  site.deliver_fork();
  // A prune and a rebuild use the newest history.
  CHECK(comes_true([&] { return site.newest().offsets().end >= Offset{100}; }, 90s));
  const Strings later = site.write("later", 20);
  site.await_trimmed();  // node 3 too
  CHECK(site.events("tier_records_kept") == 1);
  site.newest().prune().value();
  const Strings before = tagged("before", 80);
  site.with_each_leader(
      [&] { CHECK(site.read(30) == Strings(before.begin() + 30, before.end()) + after + later); });
}

}  // namespace
}  // namespace varve::test
