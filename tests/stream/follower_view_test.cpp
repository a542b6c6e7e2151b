// What a follower shows to consumers, with a replicator that the test controls.
#include "stream/partition/partition.hpp"
#include "stream/rig.hpp"
#include "stream/topic/topic_settings.hpp"
#include "support/lone_replicator.hpp"

namespace varve::stream {
namespace {

// Reports a leader elsewhere, and stores records without committing them.
struct UninformedFollower final : Replicator {
  UninformedFollower() { lone.agrees = false; }

  Result<void> start(ReplicaLog& log) override { return lone.start(log); }
  void stop() noexcept override { lone.stop(); }
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override {
    return lone.append(batch, ack);
  }
  Result<Offset> read_barrier(Millis timeout) override { return lone.read_barrier(timeout); }
  Replication status() const override { return {Replication::Role::follower, {1}, "leader"}; }
  Result<void> set_write_quorum(std::uint32_t /*members*/) override { return {}; }
  Result<void> watch(ReplicationListener listener) override {
    listener.on_changed(status());
    return {};
  }

  test::LoneReplicator lone;
};

TEST_CASE("follower view: a snapshot ahead of the log's high watermark is not served") {
  BrokerOptions options;
  options.environment = std::make_shared<TestClock>();
  const auto volume = make_memory_volume();
  Context context{options, volume, {}, {}, {}, {}};
  context.executor.start(3).value();
  const auto replicator = std::make_shared<UninformedFollower>();
  PartitionPorts ports;
  ports.replicate = [&](auto&&, auto&&) -> Result<std::shared_ptr<Replicator>> {
    return std::shared_ptr<Replicator>(replicator);
  };
  const TopicPartition id{"t", 0};
  const Uuid topic_id{1};
  const auto settings = std::make_shared<TopicSettings>(resolve_settings({}, options, 3).value());
  const auto with_partition = [&](const std::function<void(const Partition&)>& use) {
    const auto partition = make_partition(context, ports, id, topic_id, settings);
    // Two turns of the strand: it opens the log, and then learns of the leader.
    for (int i = 0; i < 2; ++i)
      wait_for<Status>([&](const auto& done) { partition->settle(done); });
    use(*partition);
    wait_for<Status>([&](const auto& done) { partition->close(closed_status(), done); });
  };

  with_partition([](const Partition& partition) {
    CHECK(partition.follower_view().has_value());
    CHECK(partition.replica_view().log->core().append(Record{.value = bytes("a")}).has_value());
  });
  // As after a power loss: a snapshot is synced, but the log's high watermark is not.
  const std::string snapshot = ProducerState().encode(1);
  const auto folder = volume->open("_producers", true).value();
  folder->open(Partition::folder_name(id, topic_id), OpenMode::create)
      .value()
      ->write_at({0}, bytes(snapshot))
      .value();
  with_partition([&](const Partition& partition) {
    CHECK(partition.replica_view().high_watermark == 1);
    CHECK_FALSE(partition.follower_view().has_value());
    replicator->lone.log().commit({1});
    CHECK(partition.follower_view().has_value());
  });
  context.executor.stop();
}

}  // namespace

}  // namespace varve::stream
