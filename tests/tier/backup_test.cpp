// Backups that include archived records.
#include "varve/stream/backup.hpp"

#include <bit>

#include "site.hpp"
#include "stream/backup/backup_messages.hpp"
#include "stream/idle_group_suite.hpp"
#include "varve/cluster/restore.hpp"

namespace varve::test {
namespace {

stream::BackupOptions with_archived() { return {.time_percent = 100}; }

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
  options.share = true;
  const auto backup = root.path() / "new";
  stream::backup(site.broker(), backup, options).value();
  const auto folder = backup / site.folder(1).filename();
  const auto segments = Log::open(folder, {.access = Access::read_only}).value().segments();
  CHECK(segments.at(0).offsets.begin == Offset{5});  // a copy without the deleted records
  const auto second = fmt::format("{:020}.log", segments.at(1).offsets.begin.value);
  CHECK(std::filesystem::hard_link_count(folder / second) == 2);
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

struct SiteCalls final : stream::ServiceCalls {
  explicit SiteCalls(Site& of) : site(of) {}
  stream::Service& service() override { return *site.broker().service(); }
  Site& site;
};

TEST_CASE("backup: it has the offsets of packed groups", "[tier]") {
  Site site(GENERATE(1, 3));
  const auto clock = std::make_shared<stream::TestClock>();
  for (const std::int32_t id : site.ids()) site.nodes.node(id).broker_options.environment = clock;
  site.create({});
  site.write("read", 9);
  SiteCalls calls(site);
  REQUIRE(calls.commit({"idle"}, 7) == stream::Errc::none);
  const auto counters = [&] {
    stream::BrokerCounters found;
    for (const std::int32_t id : site.ids())
      if (const auto one = site.nodes.service(id).counters(); one.groups != 0) found = one;
    return found;
  };
  stream::suite::IdleGroupRig{calls, *clock, {}, counters}.await_packing();
  const TempDir backup;
  stream::backup(site.broker(), backup.path(), with_archived()).value();

  Site restored(1);
  auto& node = restored.nodes.node(1);
  node.broker_options.environment = clock;
  if (site.is_single()) {
    stream::restore_broker(backup.path(), node.directory).value();
    restored.start();
  } else {
    cluster::restore_cluster(backup.path(), node.directory, node.options).value();
    restored.nodes.start();
  }
  CHECK(comes_true([&] { return SiteCalls(restored).committed("idle").offset == 7; }));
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
  CHECK(stream::backup(site.broker(), to.path(), {.include_archived = false}).has_value());
}

TEST_CASE("backup: it says which archived records it lacks, also after a restore", "[tier]") {
  Site site(1);
  site.create();
  site.write("first", 60);
  site.await_trimmed();
  site.delete_records(5);
  const TempDir root;
  const auto lacked = [&](const char* name) {
    return stream::backup_omissions(root.path() / name).value();
  };
  stream::backup(site.broker(), root.path() / "whole", with_archived()).value();
  CHECK(lacked("whole").empty());

  stream::backup(site.broker(), root.path() / "part",
                 {.time_percent = 100, .include_archived = false})
      .value();
  const std::string folder = site.folder(1).filename();
  const Offset start = Log::open(root.path() / "part" / folder, {.access = Access::read_only})
                           .value()
                           .start_offset();
  stream::restore_broker(root.path() / "part", root.path() / "restored").value();
  for (const char* name : {"part", "restored"}) {
    REQUIRE(lacked(name).size() == 1);
    CHECK(lacked(name)[0].folder == folder);
    CHECK(lacked(name)[0].offsets == OffsetRange{{5}, start});
    CHECK(lacked(name)[0].is_certain);
  }

  std::fstream(root.path() / "part/_archived/contents").seekp(9).put('!');
  site.stop();
  CHECK(stream::backup_omissions(site.nodes.node(1).directory).value().empty());
  stream::restore_broker(site.nodes.node(1).directory, root.path() / "stopped").value();
  for (const char* name : {"part", "stopped"}) CHECK_FALSE(lacked(name).at(0).is_certain);
}

// Counts the objects that a backup has the broker read, and can act before the first.
struct ArchiveBackup {
  Strings take(const char* name) {
    objects = 0;
    const auto channel = [&](const std::string& encoded) {
      auto request = stream::decode_backup<stream::BackupRequest>(encoded).value();
      for (stream::BackupStep& step : request.steps) {
        if (before) before(step);
        objects += step.action == stream::BackupAction::prepare_archived ? 1 : 0;
      }
      return stream::answer_backup(site.broker(), stream::encode_backup(request));
    };
    stream::backup_through(channel, root.path() / name, options).value();
    options.previous = root.path() / name;
    return Site::values_of(options.previous / site.folder(1).filename());
  }

  Site& site;
  TempDir root{};
  stream::BackupOptions options = with_archived();
  std::function<void(stream::BackupStep&)> before{};
  std::size_t objects = 0;
};

TEST_CASE("backup: only objects that the previous one lacks are read", "[tier]") {
  Site site(1);
  site.create();
  Strings values = site.write("first", 100);
  site.await_trimmed();
  ArchiveBackup backup{site};
  CHECK(backup.take("first") == values);
  REQUIRE(backup.objects >= 6);
  CHECK(backup.objects <= site.segments().size());
  bool reuses = false;
  SECTION("the archive has grown, and lost its beginning") {
    site.delete_records(15);
    values.erase(values.begin(), values.begin() + 15);
    reuses = true;
  }
  SECTION("the previous backup is damaged") {
    const auto folder = backup.options.previous / site.folder(1).filename();
    std::fstream(folder / "00000000000000000000.log").seekp(6000).put('!');
  }
  values = values + site.write("last", 15);
  site.await_trimmed();
  CHECK(backup.take("second") == values);
  CHECK((backup.objects <= 4) == reuses);
  CHECK(backup.take("third") == values);
  CHECK(backup.objects <= 2);
}

TEST_CASE("backup: the objects of another history are not reused", "[tier]") {
  Site site(1);
  site.create();
  const Strings shared = site.write("shared", 30);
  site.await_trimmed();
  site.back_up("copy");
  site.start();
  site.write("undone", 60);
  site.await_trimmed();
  ArchiveBackup backup{site};
  backup.take("first");
  site.restore("copy");
  site.start();
  const Strings values = shared + site.write("others", 60);
  site.await_trimmed();
  CHECK(backup.take("second") == values);
}

TEST_CASE("backup: it keeps its cut if records leave the disk for the archive", "[tier]") {
  Site site(1);
  site.create();
  Strings values = site.write("first", 60);
  site.await_trimmed();
  site.alter(Site::tiered("-1"));
  values = values + site.write("last", 60);
  ArchiveBackup backup{site};
  std::set<std::uint32_t> attempts;
  backup.before = [&](const stream::BackupStep& step) {
    if (step.action != stream::BackupAction::prepare || step.partition.id.topic.empty() ||
        !attempts.insert(step.attempt).second)
      return;
    stream::BackupStep release = step;  // as when the hold yields
    release.action = stream::BackupAction::release;
    stream::answer_backup(site.broker(), stream::encode_backup(stream::BackupRequest{{release}}))
        .value();
    site.alter(Site::tiered());
    REQUIRE(comes_true([&] { return site.local_start(1) > step.partition.start; }));
  };
  CHECK(backup.take("backup") == values);
  CHECK(attempts.size() == 1);
}

TEST_CASE("backup: the copy of an archived segment is listed while it is downloaded", "[tier]") {
  Site site(GENERATE(1, 3));
  site.create();
  site.write("first", 60);
  site.await_trimmed();
  ArchiveBackup backup{site};
  std::int64_t listed = 0;
  backup.before = [&](const stream::BackupStep& step) {
    if (step.action == stream::BackupAction::read && listed == 0 && backup.objects == 1)
      listed = site.held(1, stream::HoldKind::backup_copy);
  };
  backup.take("backup");
  CHECK(listed > 10'000);
  CHECK(comes_true([&] { return site.held(1, stream::HoldKind::backup_copy) == 0; }));
}

TEST_CASE("backup: nothing is held while the archive is read", "[tier]") {
  Site site(1);
  site.create();
  Strings values = site.write("first", 60);
  site.await_trimmed();
  ArchiveBackup backup{site};
  backup.before = [&](const stream::BackupStep& step) {
    if (step.action != stream::BackupAction::prepare_archived || backup.objects != 1) return;
    CHECK(site.held(1, stream::HoldKind::backup) == 0);
    site.delete_records(30);
    values = Strings(values.begin() + 30, values.end()) + site.write("meanwhile", 40);
    site.await_trimmed();
  };
  const Strings copied = backup.take("backup");
  CHECK(copied == values);
}

}  // namespace
}  // namespace varve::test
