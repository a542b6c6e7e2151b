// Backups that include archived records.
#include "varve/stream/backup.hpp"

#include "site.hpp"
#include "varve/cluster/restore.hpp"

namespace varve::test {
namespace {

stream::BackupOptions with_archived() { return {.time_percent = 100, .include_archived = true}; }

TEST_CASE("backup: archived records are restored without their objects", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  Strings values = site.write("first", 30);
  {
    stream::Producer producer = site.broker().producer({.transactional_id = "id"}).value();
    stream::Transaction transaction = producer.begin().value();
    Site::write(producer, tagged("aborted", 15));
    transaction.abort().value();
  }
  site.with_each_leader([&] { values = values + site.write("more", 40); });
  site.await_trimmed();
  site.delete_records(5);
  values.erase(values.begin(), values.begin() + 5);

  const TempDir root;
  stream::BackupOptions options = with_archived();
  stream::backup(site.broker(), root.path() / "old", options).value();
  values = values + site.write("last", 20);
  options.previous = root.path() / "old";
  const auto backup = root.path() / "new";
  stream::backup(site.broker(), backup, options).value();
  const auto folder = backup / site.folder(1).filename();
  CHECK(std::filesystem::hard_link_count(folder / "00000000000000000000.log") == 2);
  const auto pins = Log::open(folder, {.access = Access::read_only}).value().pins().value();
  CHECK_FALSE(pins.empty());
  for (const NamedPin& pin : pins) CHECK(pin.offset == Offset{5});
  std::filesystem::remove_all(options.previous);
  site.delete_records(site.end());
  REQUIRE(comes_true([&] { return site.segments().size() <= 1; }));
  site.stop();

  Site restored(1);
  auto& node = restored.nodes.node(1);
  const bool has_old_store = GENERATE(true, false);
  CAPTURE(site.is_single(), has_old_store);
  if (has_old_store) node.broker_options.tier.store = site.store;
  if (site.is_single()) {
    stream::restore_broker(backup, node.directory).value();
    restored.start();
  } else {
    cluster::restore_cluster(backup, node.directory, node.options).value();
    restored.nodes.start();
  }
  CHECK(restored.offset(stream::ListOffset::earliest) == 5);
  CHECK(restored.read(5) == values);
}

TEST_CASE("backup: an unreadable archive fails only a backup that includes it", "[tier]") {
  Site site(1);
  site.create();
  site.write("first", 60);
  site.await_trimmed();
  const bool is_down = GENERATE(true, false);
  is_down ? site.store->go_down() : site.store->remove(site.segments().at(1), {}).value();
  const TempDir to;
  stream::BackupOptions options = with_archived();
  options.retry_time = 500ms;
  CHECK(cluster::fails_with(stream::backup(site.broker(), to.path(), options), "archive"));
  CHECK(std::filesystem::is_empty(to.path()));
  CHECK(stream::backup(site.broker(), to.path()).has_value());
}

}  // namespace
}  // namespace varve::test
