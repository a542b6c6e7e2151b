// Deletion, compaction and tiering in a replicated partition, and replicas that join afterwards.
#include "stream/backup/partition_copy.hpp"
#include "stream/replicated/replicas.hpp"
#include "support/temp_dir.hpp"

#ifdef VARVE_TEST_TIER
#include "varve/stream/codec.hpp"
#include "varve/tier/archive.hpp"
#include "varve/tier/stores.hpp"
#endif

namespace varve::stream {
namespace {

void await_trimmed(Replicas& group, std::int64_t offset) {
  REQUIRE(comes_true([&] {
    for (std::size_t i = 0; i < Replicas::count; ++i) {
      if (!group.at(i)) continue;
      const auto log = group.at(i)->replica_view().log;
      if (!log || log->start_offset() < offset) return false;
    }
    return true;
  }));
}

TEST_CASE("replica: DeleteRecords holds on every replica", "[stream]") {
  Replicas group;
  const std::size_t absent = group.follower();
  group.stop(absent);
  group.fill(12);
  const auto remove = [&](std::int64_t offset) {
    return group.on_leader([&](std::size_t i) {
      return wait_for<OffsetResult>(
          [&](const auto& done) { group.at(i)->handle(DeleteRecords{.offset = offset}, done); });
    });
  };
  CHECK(remove(13).status.code == Errc::offset_out_of_range);
  CHECK(remove(7).offset == 7);
  CHECK(remove(3).offset == 7);
  CHECK(group.fetch(6).status.code == Errc::offset_out_of_range);
  group.start(absent);
  group.make_leader(absent);
  CHECK(group.offset(ListOffset::earliest).offset == 7);
  CHECK(group.read().size() == 5);
  await_trimmed(group, 7);
}

TEST_CASE("replica: a backup that begins during a deletion copies the rest", "[stream]") {
  Replicas group;
  group.fill(12);
  const std::size_t leader = group.leader();
  const auto partition = group.at(leader);
  group.deletions.close();
  partition->handle(DeleteRecords{.offset = 7}, [](const OffsetResult&) {});
  REQUIRE(comes_true([&] { return group.deletions.holds_any(); }));
  const BackupHold hold = wait_for<std::optional<BackupHold>>([&](const auto& done) {
                            partition->hold_for_backup(1, [done](const Result<BackupHold>& begun) {
                              done(begun ? std::optional(*begun) : std::nullopt);
                            });
                          }).value();
  const BackupPartition held{.end = 12, .leader_epoch = hold.leader_epoch};
  group.deletions.open();
  REQUIRE(comes_true([&] { return partition->view().start == 7; }));
  // The deletion may also have passed the point at which a hold stops it.
  const bool was_late = GENERATE(false, true);
  if (was_late) {
    partition->end_hold(1);
    await_trimmed(group, 7);
  }
  const auto copy = make_memory_storage();
  write_partition(group.context(leader), partition->view(), held, hold.deleting_below, copy)
      .value();
  const Log log = Log::open(copy).value();
  CHECK(log.start_offset() == Offset{was_late ? 7u : 0u});
  CHECK(log.end_offset() == Offset{12});
}

TEST_CASE("replica: one that joins a trimmed log has the right producers and transactions",
          "[stream]") {
  Replicas group(TopicConfig{{"retention.bytes", "20000"}});
  group.produce(idempotent("trimmed", 1, 0));
  group.produce(in_transaction("ends while it is away", {2, 0}, 0));
  const std::size_t joiner = group.follower();
  group.await_applied(joiner, 2);
  GENERATE(false, true) ? group.wipe(joiner) : group.stop(joiner);
  group.mark({2, 0}, true);
  group.fill(40);
  await_trimmed(group, 20);
  // After a restart the others no longer have the entries in memory.
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) group.stop(other);
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) group.start(other);
  group.produce(in_transaction("aborted", {3, 0}, 0));
  group.mark({3, 0}, false);
  const std::int64_t open = group.produce(in_transaction("open", {4, 0}, 0)).base_offset;

  group.start(joiner);
  group.await_applied(joiner, open + 1);
  CHECK(group.at(joiner)->replica_view().local_start >= 20);
  group.make_leader(joiner);
  CHECK(group.offset(ListOffset::latest, Isolation::read_committed).offset == open);
  CHECK(group.produce(idempotent("trimmed", 1, 0)).base_offset == 0);
  group.mark({4, 0}, true);
  Strings values = group.read();
  std::erase(values, std::string(3000, 'f'));
  CHECK(values == Strings{"open"});
}

TEST_CASE("replica: one that joins a compacted log has the right producers", "[stream]") {
  Replicas group(TopicConfig{{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0"}});
  group.produce(idempotent("kept", 1, 0));
  const std::size_t joiner = group.follower();
  group.await_applied(joiner, 1);
  GENERATE(false, true) ? group.wipe(joiner) : group.stop(joiner);
  const std::int64_t superseded = group.produce(idempotent("f", 1, 1)).base_offset;
  group.produce(in_transaction("kept not", {2, 0}, 0));
  group.mark({2, 0}, false);
  group.produce(in_transaction("committed", {2, 0}, 1));
  group.mark({2, 0}, true);
  const std::int64_t end = group.fill(30);
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) {
    group.make_leader(other);
    REQUIRE(comes_true([&] { return group.read().size() < 12; }));
  }
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) group.stop(other);
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) group.start(other);
  group.leader();

  group.start(joiner);
  group.await_applied(joiner, end);
  group.make_leader(joiner);
  CHECK(group.produce(idempotent("f", 1, 1)).base_offset == superseded);
  CHECK(group.produce(idempotent("next", 1, 2)).base_offset == end);
  Strings values = group.read();
  std::erase(values, std::string(3000, 'f'));
  CHECK(values == Strings{"kept", "committed", "next"});
}

TEST_CASE("replica: one that leads before it has the producers asks its followers", "[stream]") {
  Replicas group(TopicConfig{{"retention.bytes", "20000"}});
  group.produce(idempotent("trimmed", 1, 0));
  const std::size_t joiner = group.follower();
  group.wipe(joiner);
  const std::int64_t end = group.fill(40);
  await_trimmed(group, 20);
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) group.stop(other);
  for (const std::size_t other : {(joiner + 1) % 3, (joiner + 2) % 3}) group.start(other);
  group.leader();

  group.leader_donates = false;
  const bool all_lack = GENERATE(false, true);
  group.followers_lack_producers = all_lack;
  group.followers_donate = all_lack;
  group.start(joiner);
  group.await_applied(joiner, end);
  // Two followers stay silent for more rounds than a leader waits for a minority.
  auto released = std::async(std::launch::async, [&] {
    const bool was_asked =
        all_lack || comes_true([&] { return group.unanswered_by_followers > 14; });
    group.followers_donate = true;
    return was_asked;
  });
  group.make_leader(joiner);
  CHECK(released.get());
  if (!all_lack) CHECK(group.produce(idempotent("trimmed", 1, 0)).base_offset == 0);
  CHECK(group.produce(idempotent("next", 1, 1)).base_offset == end);
  CHECK((group.events->count("producers_incomplete") > 0) == all_lack);
}

TEST_CASE("replica: a new segment size reopens the replicas", "[stream]") {
  Replicas group;
  group.fill(3);
  group.configure("segment.bytes", "1048576");
  CHECK(group.produce(idempotent(std::string(100'000, 'x'), 1, 0)).base_offset == 3);
  CHECK(group.read().size() == 4);
}

#ifdef VARVE_TEST_TIER

TopicConfig tiered_topic() {
  return {{"remote.storage.enable", "true"}, {"local.retention.bytes", "1"}};
}

bool has_only_its_owner(tier::ObjectStore& store) {
  auto objects = store.list("", {}).value();
  std::erase_if(objects, [](const tier::ObjectInfo& one) { return one.key == "probe"; });
  return objects.size() == 1;
}

TEST_CASE("replica: leaders take turns uploading, and a new replica reads the archive",
          "[stream]") {
  const test::TempDir dir;
  const auto store = tier::open_store("file://" + (dir.path() / "store").string()).value();
  Replicas group(tiered_topic(), nullptr, {.store = store, .interval = 10ms});
  group.produce(in_transaction("aborted", {1, 0}, 0));
  group.fill(2);
  group.mark({1, 0}, false);
  std::int64_t end = 0;
  for (std::size_t turn = 0; turn < Replicas::count; ++turn) {
    group.make_leader(turn);
    // So that the replicas seal at different offsets.
    group.at((turn + 1) % 3)->replica_view().log->core().roll().value();
    end = group.fill(13);
    await_trimmed(group, end - 10);
  }
  group.wipe(0);
  group.start(0);
  group.await_applied(0, end);
  group.make_leader(0);
  CHECK(group.offset(ListOffset::earliest).offset == 0);
  CHECK(group.read() == Strings(41, std::string(3000, 'f')));

  const auto archive =
      tier::Archive::open(store, {.prefix = "partitions/" + group.folder()}).value();
  const auto restored = archive.restore(dir.path() / "log").value();
  CHECK(restored.offsets.begin == Offset{0});
  CHECK(restored.offsets.end.value >= static_cast<std::uint64_t>(end - 10));
  CHECK(verify(dir.path() / "log").value().intact());
  const Log log = Log::open(dir.path() / "log", {.codecs = {batch_codec()}}).value();
  Offset next{};
  Reader reader = log.reader({});
  for (const RecordView& record : reader) CHECK(record.offset.value == next.value++);
  CHECK(next == restored.offsets.end);

  group.delete_topic();
  for (std::size_t i = 0; i < Replicas::count; ++i)
    wait_for<Status>([&](const auto& done) { group.at(i)->close(unknown_topic("t"), done); });
  CHECK(comes_true([&] { return has_only_its_owner(*store); }));
}

TEST_CASE("replica: the archive learns of a deletion with each batch that is applied", "[stream]") {
  const test::TempDir dir;
  const auto store = tier::open_store("file://" + (dir.path() / "store").string()).value();
  // As the leader, it would take a log that ends before the start offset for an old copy.
  constexpr std::size_t behind = 2;
  Replicas group(tiered_topic(), nullptr, {.store = store, .interval = 10ms}, behind);
  const std::shared_ptr<Partition> replica = group.at(behind);
  // A replica that is behind receives the deletion before the records, and may lead right after.
  constexpr std::int64_t deleted_below = 12;
  replica->set_start_offset(deleted_below);
  // A retry timer tells the archive too, but it backs off and cannot keep up with every step.
  for (std::int64_t end = 0; end <= deleted_below;) {
    end = group.fill(1);
    group.await_applied(behind, end);
    // Waits for the task that applied the batch.
    wait_for<Status>([&](const auto& done) { replica->settle(done); });
    const PartitionView view = replica->replica_view();
    CAPTURE(view.status.message);
    REQUIRE(view.archive);
    CHECK(view.archive->start_offset() == std::min(end, deleted_below));
  }
}

TEST_CASE("replica: records that the archive has deleted are uploaded again", "[stream]") {
  const test::TempDir dir;
  const auto store = tier::open_store("file://" + (dir.path() / "store").string()).value();
  Replicas group({{"remote.storage.enable", "true"}, {"local.retention.bytes", "-1"}}, nullptr,
                 {.store = store, .interval = 10ms});
  const auto archive = [&] {
    return tier::Archive::open(store, {.prefix = "partitions/" + group.folder()}).value();
  };
  group.fill(30);
  REQUIRE(comes_true([&] { return archive().offsets().end >= Offset{20}; }));
  for (std::size_t i = 0; i < Replicas::count; ++i) group.stop(i);
  archive().truncate_prefix(Offset{12}).value();  // as if after a backup of these logs
  group.configure("local.retention.bytes", "1");
  for (std::size_t i = 0; i < Replicas::count; ++i) group.start(i);
  await_trimmed(group, 20);
  CHECK(group.read().size() == 30);
}

TEST_CASE("replica: nothing is uploaded to another's store, or deleted from the disk", "[stream]") {
  const test::TempDir dir;
  const auto store = tier::open_store("file://" + (dir.path() / "store").string()).value();
  const Rig owner([&](BrokerOptions& options) {
    options.tier.store = store;
    options.environment.reset();
  });
  Replicas group(tiered_topic(), nullptr, {.store = store, .interval = 10ms});
  const std::int64_t end = group.fill(20);
  CHECK(comes_true([&] { return group.events->count("tier_failed") > 0; }));
  for (std::size_t i = 0; i < Replicas::count; ++i) {
    group.await_applied(i, end);
    CHECK(group.at(i)->replica_view().local_start == 0);
  }
  CHECK(has_only_its_owner(*store));
}

#endif

}  // namespace
}  // namespace varve::stream
