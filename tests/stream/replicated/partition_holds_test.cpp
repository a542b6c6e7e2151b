// Which holds stop which deletions, on a single node and on a replica.
#include "stream/node/node_service.hpp"
#include "stream/replicated/replicas.hpp"
#include "stream/transactional_client.hpp"

namespace varve::stream {
namespace {

enum class Deleter : std::uint8_t { retention, delete_records, eviction, compaction };

// Each test takes its hold at this offset or before, and then writes as many records again.
constexpr std::int32_t held_offset = 12;

TopicConfig config_for(Deleter deleter) {
  if (deleter == Deleter::retention) return {{"retention.bytes", "1"}};
  if (deleter == Deleter::compaction) return {{"cleanup.policy", "compact"}};
  return {};
}

Deleter each_deleter() {
  return GENERATE(Deleter::retention, Deleter::delete_records, Deleter::eviction,
                  Deleter::compaction);
}

// A replica compacts only below its restart point, which moves every 10 s.
Deleter each_prompt_deleter() {
  return GENERATE(Deleter::retention, Deleter::delete_records, Deleter::eviction);
}

// Repeats the request if retention was faster, as a backup does.
void begin_backup(Partition& partition) {
  const auto request = [&](const auto& done) {
    partition.hold_for_backup(1,
                              [done](const Result<BackupHold>& hold) { done(hold.has_value()); });
  };
  REQUIRE(comes_true([&] { return wait_for<bool>(request); }));
}

// Whether a record after `held_offset` leaves the log within that time.
bool passes_hold(Deleter deleter, Partition& partition, std::chrono::seconds time) {
  constexpr std::int64_t watched = held_offset + 2;
  Log& log = partition.view().log->core();
  if (deleter == Deleter::delete_records) {
    const auto result = wait_for<OffsetResult>(
        [&](const auto& done) { partition.handle(DeleteRecords{.offset = -1}, done); });
    REQUIRE(result.status.ok());
  }
  const auto is_gone = [&] {
    if (deleter == Deleter::compaction) (void)log.compact();
    if (const auto segments = log.segments(); deleter == Deleter::eviction && segments.size() > 1) {
      const SegmentInfo& last = segments[segments.size() - 2];
      wait_for<Status>([&](const auto& done) { partition.evict(last, last.bytes, done); });
    }
    Reader reader = log.reader(as_offset(watched));
    for (const RecordView& record : reader) return record.offset != as_offset(watched);
    return log.start_offset() > as_offset(watched);
  };
  return comes_true(is_gone, time);
}

// `end_hold` may be null.
void check_cell(Deleter deleter, Partition& partition, bool stops, const Task& end_hold) {
  CAPTURE(deleter);
  if (stops) {
    CHECK_FALSE(passes_hold(deleter, partition, 1s));
    if (!end_hold) return;
    end_hold();
  }
  CHECK(passes_hold(deleter, partition, 30s));
}

struct HeldTopic {
  Rig rig{[](BrokerOptions& options) { options.topic_defaults = {{"segment.bytes", "16384"}}; }};
  std::shared_ptr<Partition> partition;

  explicit HeldTopic(Deleter deleter) {
    rig.create("t", 1, config_for(deleter));
    fill();
    partition = dynamic_cast<NodeService&>(rig.service().direct()).node().find_partition({"t", 0});
  }
  void fill() {
    for (std::int32_t i = 0; i < held_offset; ++i)
      REQUIRE(rig.produce(batch_of({std::string(3000, 'f')})).status.ok());
  }
};

TEST_CASE("holds: on a single node, a transaction stops all but DeleteRecords", "[stream]") {
  const Deleter deleter = each_deleter();
  HeldTopic topic(deleter);
  TransactionalClient client(topic.rig, "id");
  client.write("open");
  topic.fill();
  check_cell(deleter, *topic.partition, deleter != Deleter::delete_records,
             [&] { REQUIRE(client.end(true) == Errc::none); });
}

TEST_CASE("holds: on a single node, a backup stops every deletion", "[stream]") {
  const Deleter deleter = each_deleter();
  HeldTopic topic(deleter);
  begin_backup(*topic.partition);
  topic.fill();
  check_cell(deleter, *topic.partition, true, [&] { topic.partition->end_hold(1); });
}

TEST_CASE("holds: on a replica, a transaction stops all but DeleteRecords", "[stream]") {
  const Deleter deleter = each_prompt_deleter();
  Replicas group(config_for(deleter));
  group.fill(held_offset);
  group.produce(in_transaction("open", {1, 0}, 0));
  group.fill(held_offset);
  check_cell(deleter, *group.at(group.leader()), deleter != Deleter::delete_records, [&] {
    REQUIRE(group.mark({1, 0}, true) == Errc::none);
  });
}

TEST_CASE("holds: on a replica, a backup stops every deletion", "[stream]") {
  const Deleter deleter = each_prompt_deleter();
  Replicas group(config_for(deleter));
  group.fill(held_offset);
  const auto partition = group.at(group.leader());
  begin_backup(*partition);
  group.fill(held_offset);
  check_cell(deleter, *partition, true, [&] { partition->end_hold(1); });
}

TEST_CASE("holds: the restore window stops every deletion after a commit", "[stream]") {
  const Deleter deleter = each_prompt_deleter();
  const bool commits = GENERATE(true, false);
  Replicas group(config_for(deleter), nullptr, {}, {}, 1h);
  // The window stays, but DeleteRecords does not wait that long for its first attempt.
  for (std::size_t i = 0; i < Replicas::count; ++i) group.ports(i).snapshot_spread = 0ms;
  group.fill(held_offset);
  group.produce(in_transaction("ends", {1, 0}, 0));
  REQUIRE(group.mark({1, 0}, commits) == Errc::none);
  group.fill(held_offset);
  check_cell(deleter, *group.at(group.leader()), commits, nullptr);
}

TEST_CASE("holds: a replica's holds limit compaction, uploads and the archive's expiry",
          "[stream]") {
  Replicas group({}, nullptr, {}, {}, 1h);
  group.fill(held_offset);
  group.produce(in_transaction("open", {1, 0}, 0));
  const std::int64_t end = group.fill(held_offset);
  const auto partition = group.at(group.leader());
  using Limits = std::array<std::int64_t, 3>;
  const auto limits = [&] {
    const HoldList holds = partition->holds();
    return Limits{permitted(Deletion::compaction, holds, end),
                  permitted(Deletion::offload, holds, end),
                  permitted(Deletion::expiry, holds, end)};
  };
  // Compaction also waits for the snapshot of a sealed segment.
  CHECK(comes_true([&] { return limits() == Limits{held_offset, held_offset, held_offset}; }));
  REQUIRE(group.mark({1, 0}, true) == Errc::none);
  CHECK(limits() == Limits{held_offset, held_offset, end});
  begin_backup(*partition);
  CHECK(limits() == Limits{0, held_offset, 0});
}

TEST_CASE("holds: the restore window is listed beside an older transaction", "[stream]") {
  Replicas group({}, nullptr, {}, {}, 1h);
  group.produce(in_transaction("open", {1, 0}, 0));
  group.produce(in_transaction("committed", {2, 0}, 0));
  REQUIRE(group.mark({2, 0}, true) == Errc::none);
  Holds listed;
  group.at(group.leader())->list_holds(listed);
  REQUIRE(listed.size() == 3);
  CHECK(listed[1].owner == "producer 1");
  CHECK(listed[2].kind == HoldKind::restore_window);  // it stops DeleteRecords, unlike the other
  CHECK(listed[2].bytes == listed[0].bytes);
}

}  // namespace
}  // namespace varve::stream
