// Tiered partitions that have lost their logs.
#include "site.hpp"

namespace varve::test {
namespace {

// Stops both followers of node 3, which then appends a record and stops too. If that takes so long
// that the leader steps down first, it tries again.
bool append_uncommitted(Site& site, Offset end) {
  const auto is_stored = [&] {
    return Log::open(site.folder(3), {.access = Access::read_only}).value().end_offset() == end;
  };
  for (int attempt = 0; attempt < 5; ++attempt) {
    for (const std::int32_t id : {4, 5}) site.nodes.stop(id);
    const auto refused = std::make_shared<std::atomic<bool>>(false);
    site.nodes.service(3).direct().produce(
        stream::make_produce_request({"t", 0}, stream::batch_of({"never"}), Ack::disk),
        [refused](const auto&) { *refused = true; });
    REQUIRE(comes_true([&] { return *refused || is_stored(); }));
    site.nodes.stop(3);  // until then, a refused record may still be stored
    if (is_stored()) return true;
    site.nodes.start({3, 4, 5});
    site.move_to({3, 4, 5});
  }
  return false;
}

void recover_partition(Site& site) {
  REQUIRE(comes_true([&] {
    const auto found = site.nodes.admin().recover_partitions(false);
    return found && std::ranges::any_of(*found, [](const auto& one) { return one.topic == "t"; });
  }));
}

// The archived part of `old` is followed directly by new records, which are archived too.
void check_continuation(Site& site, const Strings& old) {
  const std::int64_t end = site.end();
  REQUIRE(end >= std::ssize(old) - 24);
  const Strings added = site.write("new", 60);
  site.await_archived();
  CHECK(site.read() == Strings(old.begin(), old.begin() + end) + added);
  CHECK(site.events("tier_log_continued") == 1);
  CHECK(site.events("tier_history_forked") + site.events("invariant_violated") == 0);
}

TEST_CASE("recovery: a re-created folder continues after the archive", "[tier]") {
  Site site(1);
  site.create();
  const Strings old = site.write("old", 80);
  site.await_archived();
  site.stop();
  const std::filesystem::path folder = site.folder(1);
  std::filesystem::remove_all(folder);
  if (GENERATE(false, true))
    std::filesystem::create_directory(folder);
  else
    std::filesystem::remove_all(folder.parent_path() / "_producers");
  // Without the store, the partition must not begin at offset 0.
  site.store->go_down();
  site.start();
  CHECK(site.fetch(0).status.code == stream::Errc::storage_error);
  site.store->before({});
  check_continuation(site, old);
}

TEST_CASE("recovery: a partition without any copy continues after the archive", "[tier]") {
  Site site(3);
  site.create(Site::tiered(), {3});
  const Strings old = site.write("old", 80);
  site.await_archived();
  site.nodes.wipe(3);
  site.start();
  site.store->go_down();
  recover_partition(site);
  REQUIRE(comes_true([&] { return site.events("replica_failed") > 0; }));
  site.store->before({});
  check_continuation(site, old);
}

TEST_CASE("recovery: a survivor that is behind the archive continues after it", "[tier]") {
  Site site(5);
  site.create(Site::tiered(), {3, 4, 5});
  Strings old = site.write("first", 15);
  const bool uncommitted_end = GENERATE(false, true);
  if (uncommitted_end) REQUIRE(append_uncommitted(site, Offset{16}));
  if (!uncommitted_end) site.nodes.stop(3);
  site.nodes.start({4, 5});
  old = old + site.write("second", 80);
  site.await_archived();
  for (const std::int32_t id : {4, 5}) site.nodes.wipe(id);
  site.start();
  recover_partition(site);
  check_continuation(site, old);
  CHECK(site.events("replica_kept") == (uncommitted_end ? 1 : 0));
  CHECK(site.nodes.folders(3, "t") == 1);
}

TEST_CASE("recovery: a survivor whose history has expired continues after the archive", "[tier]") {
  Site site(5);
  site.create(Site::tiered(), {3, 4, 5});
  site.write("first", 40);
  site.await_trimmed();
  const std::uint64_t history = site.archive(3).history();
  site.nodes.stop(3);
  site.write("second", 40);
  site.delete_records(80);
  REQUIRE(comes_true([&] { return site.segments().empty(); }));
  for (const std::int32_t id : {4, 5}) site.nodes.stop(id);
  site.nodes.start({4, 5});
  Strings third = site.write("third", 60);
  site.await_archived();
  REQUIRE(comes_true([&] { return !site.archive(3).select(history); }));
  for (const std::int32_t id : {4, 5}) site.nodes.wipe(id);
  site.start();
  recover_partition(site);
  REQUIRE(site.end() > 110);
  third.resize(static_cast<std::size_t>(site.end() - 80));
  CHECK(site.read(80) == third);
}

TEST_CASE("recovery: a survivor that is ahead of the archive keeps its records", "[tier]") {
  Site site(5);
  site.create(Site::tiered(), {3, 4, 5});
  const Strings old = site.write("old", 50);
  site.await_archived();
  for (const std::int32_t id : {4, 5}) site.nodes.wipe(id);
  site.nodes.stop(3);
  site.start();
  recover_partition(site);
  const Strings added = site.write("new", 40);
  site.await_archived();
  CHECK(site.read() == old + added);
  CHECK(site.events("tier_log_continued") + site.events("tier_history_forked") == 0);
}

TEST_CASE("recovery: a survivor that is moved away is compared with the archive", "[tier]") {
  Site site(5);
  site.create(Site::tiered("-1"), {3, 4, 5});
  site.write("old", 50);
  site.await_archived();
  for (const std::int32_t id : {4, 5}) site.nodes.wipe(id);
  site.nodes.stop(3);
  site.start();
  recover_partition(site);
  site.move_to({3, 4, 5});
  site.store->go_down();
  site.nodes.admin().reassign("t", 0, {4, 5}).value();
  REQUIRE(comes_true([&] { return site.events("tier_replica_unchecked") > 0; }));
  std::this_thread::sleep_for(1s);  // time for a wrong deletion
  CHECK_FALSE(site.retired_copy(3).empty());
  site.store->before({});
  site.await_collection(3);
  CHECK(site.events("replica_kept") == 0);
}

TEST_CASE("recovery: old copies that end before the start offset accept no records", "[tier]") {
  const cluster::Ids replicas = GENERATE(cluster::Ids{1}, cluster::Ids{1, 2, 3});
  Site site(3);
  site.create({}, replicas);
  site.write("before", 3);
  site.back_up("old");
  site.start();
  site.write("undone", 20);
  site.delete_records(20);
  site.stop();
  for (const std::int32_t id : replicas)
    Site::copy(site.backup_of("old", id) / site.folder(id).filename(), site.folder(id));
  site.start();
  REQUIRE(comes_true([&] { return site.events("replica_damaged") > 0; }));
  recover_partition(site);
  const Strings after = site.write("after", 5);
  CHECK(site.read(3) == after);
}

}  // namespace
}  // namespace varve::test
