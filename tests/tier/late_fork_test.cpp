// A leader's fork that reaches the store after another replica has taken over, without heads.
#include "hung_requests.hpp"
#include "site.hpp"

namespace varve::test {
namespace {

bool is_in_fork(std::string_view key, std::string_view name) {
  return key.find(name, key.find("/history_")) != std::string_view::npos;
}

struct LateForkSite : Site {
  LateForkSite() : Site(3, Level::second) {}

  // Restores the backup "old". Node 3 begins a fork, and node 1 leads before the store has the first
  // of its keys that contains `name`.
  void depose_during_fork(const std::string& name = "/fork_") {
    restore("old");
    store->go_down();
    start();
    move_to({3, 1, 2});
    const auto puts = std::make_shared<std::atomic<int>>(0);
    late_request.emplace(*store, [puts, name](std::string_view operation, std::string_view key) {
      return operation == "put" && is_in_fork(key, name) && ++*puts == 1;
    });
    REQUIRE(comes_true([&] { return late_request->count() > 0; }));
    move_to({1, 2, 3});
  }

  void deliver(const std::string& name = "/fork_") {
    const auto before = count_keys(name);
    late_request.reset();
    REQUIRE(comes_true([&] { return count_keys(name) > before; }));
  }

  // Writes a backup "old" in which only node 3 has the records that are deleted afterwards. So node
  // 3 has to fork, and node 1 does not. Returns the values that node 1 has.
  Strings delete_after_backup() {
    create(Site::tiered("-1"));
    const Strings before = write("before", 80);
    await_archived();
    nodes.stop(3);
    alter(Site::tiered());
    await_trimmed();
    back_up("old");
    start();
    delete_records(30);
    REQUIRE(comes_true([&] { return segments().size() <= 5; }));
    return {before.begin() + 30, before.end()};
  }

  // Node 3 holds its restored records until, as a follower, it has seen the leader's history grow.
  // Returns the values written to get it there.
  Strings write_until_adopted() {
    const std::int64_t old_end = end();
    Strings written;
    REQUIRE(comes_true([&] {
      written = written + write(fmt::format("later{}", written.size()), 11);
      return released(3) > old_end;
    }));
    return written;
  }

  std::ptrdiff_t count_keys(const std::string& name) const {
    return std::ranges::count_if(store->list("partitions/", {}).value(),
                                 [&](const auto& object) { return is_in_fork(object.key, name); });
  }

  std::optional<HungRequests> late_request;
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
  const std::uint64_t successors = site.archive().history();

  site.deliver();
  CHECK(site.archive().history() == successors);
  CHECK(site.archive().prune().value() > 0);
  site.await_trimmed();
  CHECK(site.events("tier_history_forked") == 1);
  site.with_each_leader([&] { CHECK(site.read() == before + after); });
}

TEST_CASE("late fork: it does not replace the history that the successor continues", "[tier]") {
  LateForkSite site;
  const Strings before = site.delete_after_backup();
  site.depose_during_fork();
  const Strings after = site.write("after", 40);
  site.await_archived_on(1);
  const Strings uploaded = site.segments();

  // A prune and a rebuild use the newest history.
  site.deliver();
  CHECK(site.archive().history() == 0);
  CHECK(site.archive().prune().value() == 0);
  const Strings later = site.write_until_adopted();
  site.await_trimmed();  // node 3 too, so it has finished its turn as the leader
  CHECK(site.events("tier_records_kept") == 1);
  CHECK(site.archive().history() == 0);
  CHECK(site.archive().prune().value() == 0);
  CHECK(site.has_all(uploaded));
  site.with_each_leader([&] { CHECK(site.read(30) == before + after + later); });
}

TEST_CASE("late fork: the successor forks past one whose first push is late", "[tier]") {
  LateForkSite site;
  const Strings before = site.delete_after_backup();
  site.depose_during_fork("/start_");
  const Strings after = site.write("after", 40);
  site.await_archived_on(1);
  const std::uint64_t successors = site.archive().history();

  site.deliver("/start_");
  CHECK(site.archive().history() == successors);
  site.archive().prune().value();
  const Strings later = site.write_until_adopted();
  site.await_trimmed();
  site.with_each_leader([&] { CHECK(site.read(30) == before + after + later); });
}

TEST_CASE("late fork: its writer joins the successor's history after a prune", "[tier]") {
  LateForkSite site;
  const Strings before = site.delete_after_backup();
  site.depose_during_fork("/start_");
  const Strings after = site.write("after", 40);
  site.await_archived_on(1);
  const std::string successors = fmt::format("{:016x}", site.archive().history());

  // The prune deletes node 3's second object before node 3 has confirmed it.
  Strings unseen;
  {
    const auto lists = std::make_shared<std::atomic<int>>(0);
    const HungRequests check(*site.store, [=](std::string_view operation, std::string_view key) {
      return operation == "list" && is_in_fork(key, ".segment") && !is_in_fork(key, successors) &&
             ++*lists == 2;
    });
    site.deliver("/start_");
    REQUIRE(comes_true([&] { return check.count() > 0; }));
    CHECK(site.archive().prune().value() > 0);
    unseen = site.write("unseen", 20);
    site.await_archived_on(1);
  }
  const Strings later = site.write_until_adopted();
  site.await_trimmed();
  CHECK(site.events("tier_records_kept") == 1);
  site.with_each_leader([&] { CHECK(site.read(30) == before + after + unseen + later); });
}

}  // namespace
}  // namespace varve::test
