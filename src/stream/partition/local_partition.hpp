// LocalPartition: a partition of a single node, with its flushes and the requests that wait for them.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// One flush at a time runs beside the strand. The log is created by the first batch. A request
// reopens a partition that is offline.
class LocalPartition final : public Partition {
 public:
  LocalPartition(Context& context, const PartitionPorts& ports, TopicPartition id,
                 const Uuid& topic_id, std::shared_ptr<const TopicSettings> settings)
      : Partition(context, ports, std::move(id), topic_id, std::move(settings)) {}

  void produce(ProduceRequest request, Done<ProduceResult> done) override;
  void write_marker(const MarkerRequest& request, Done<Status> done) override;
  void handle(const DeleteRecords& request, Done<OffsetResult> done) override;
  void configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done) override;
  void settle(Done<Status> done) override;
  void close(Status reason, Done<Status> done) override;
  bool is_unsettled(std::int64_t offset, bool impatient) const override;
  void watch(std::shared_ptr<Watcher> watcher) override;

 private:
  enum class State : std::uint8_t { unloaded, online, offline, closed };
  class Rolls;

  std::shared_ptr<LocalPartition> shared() {
    return std::static_pointer_cast<LocalPartition>(shared_from_this());
  }

  // On the strand (local_partition_open.cpp).
  Status ensure_online();
  Result<void> load();
  Result<void> open_log(bool create);
  Result<void> reopen();
  Result<void> abort_orphans();
  void rewind_offsets(RewindOffsets::Loss loss);
  Result<void> store_snapshot();
  Status note_failure(const Error& error);
  void go_offline(const Error& error) override { (void)note_failure(error); }
  Result<void> shut_down(State state, Status reason);

  // On the strand (local_partition.cpp).
  void run_produce(ProduceRequest request, Done<ProduceResult> done);
  ProduceResult append_request(const ProduceRequest& request, std::int64_t& end);
  Result<void> append(StoredBatch& batch, std::optional<bool> marker_commit);

  // On any thread.
  void when_visible(std::int64_t end, Done<Status> done);
  bool claim_flush();
  void start_flush();
  void flush();
  void publish(const PartitionLog& log);

  std::atomic<bool> snapshot_due_{false};

  // For the strand. Batches are held back until the offsets of the groups are within the log.
  std::uint32_t rewinds_ = 0;
  std::vector<Task> held_back_;

  // Under the lock. Only the strand changes the first two.
  State state_ = State::unloaded;
  Clock::time_point retry_at_{};
  std::multimap<std::int64_t, Done<Status>> waiters_;  // by the end offset that they wait for
  bool flushing_ = false;
  bool flush_scheduled_ = false;
};

}  // namespace varve::inline v0::stream
