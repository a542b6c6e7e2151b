// LocalPartition: a partition of a single node. See docs/internals/partitions.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "stream/base/outcomes.hpp"
#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// The log is created by the first batch. A request reopens a partition that is offline.
class LocalPartition final : public Partition {
 public:
  using Partition::Partition;

  // An append on the thread that waits for it.
  struct OwnAppend {
    std::shared_ptr<Outcomes::Attempt> attempt{};
    ProduceResult result{};
    std::shared_ptr<PartitionLog> log{};  // if it must be synced below `end`
    std::int64_t end = 0;
    std::future<Status> failure{};  // if a worker deals with one
  };
  // For a thread of the application; both may wait for the disk, and neither calls a callback of
  // another request. The first is produce() without the sync, for a request that has no
  // `transactional_id`. Unless the log is open and the strand idle, it only returns false.
  bool try_append(const ProduceRequest& request, OwnAppend& own);
  void finish(OwnAppend& own);  // `own.result` is then the reply
  // In the same way, for a commit marker that has no stored decision, and so is applied only once it
  // is on disk. After false, it may or may not be in the log.
  bool try_commit(ProducerId producer);

  void produce(ProduceRequest request, Done<ProduceResult> done) override;
  void write_marker(const MarkerRequest& request, Done<Status> done) override;
  using Partition::handle;
  void handle(const AbortTransaction& request, Done<Status> done) override;
  void settle(Done<Status> done) override;
  bool is_unsettled(std::int64_t offset, bool impatient) const override;
  void watch(std::shared_ptr<Watcher> watcher) override;

 private:
  static constexpr Clock::time_point never = Clock::time_point::max();
  // Stores the offset of a DeleteRecords while a backup keeps the records below it in the log.
  static constexpr std::string_view deletion_pin = "varve.deleted";

  std::shared_ptr<LocalPartition> shared() {
    return std::static_pointer_cast<LocalPartition>(shared_from_this());
  }
  Flusher& flusher() const { return *ports().flusher; }
  void on_sync_failure(const std::shared_ptr<PartitionLog>& log, const Error& error);
  Status sync_own(const OwnAppend& append);

  // On the strand (local_partition_open.cpp).
  Status ensure_online();
  Result<void> load();
  Result<void> open_log(bool create);
  Result<void> close_log(PartitionLog& log);
  Result<void> reopen();
  Result<void> abort_orphans();
  void rewind_offsets(RewindOffsets::Loss loss);
  Status note_failure(const Error& error);
  void go_offline(const Error& error) override;
  Result<void> shut_down(const Status& reason) override;
  Status reconfigure(bool reopens) override;

  // On the strand (local_partition.cpp).
  bool is_ready() const { return state().status().ok() && state().log() && rewinds_ == 0; }
  void join_and_produce(ProduceRequest request, Done<ProduceResult> done);
  void run_produce(ProduceRequest request, Done<ProduceResult> done);
  Result<void> append_request(const ProduceRequest& request, ProduceResult& result,
                              std::int64_t& end);
  Result<void> append(StoredBatch& batch, const std::optional<Marker>& marker,
                      const SentAfter& sent_after = {}, bool syncs_first = false);
  void delete_below(std::int64_t offset, std::int64_t start,
                    const Done<OffsetResult>& done) override;
  void resume_deletion() override;

  Flusher::Member flushes_{*this, state(), std::bind_front(&LocalPartition::on_sync_failure, this)};
  // From then on a request opens the partition. `never` while it is online, and once it is closed.
  std::atomic<Clock::time_point> load_at_{Clock::time_point::min()};

  // For the strand: a log that is opened again must reach it, or its offsets would be issued twice.
  std::int64_t durable_end_ = 0;

  // For the strand. Batches are held back until the offsets of the groups are within the log.
  std::uint32_t rewinds_ = 0;
  std::vector<Task> held_back_;
  // By producer id: the batches behind one that waits for JoinTransaction.
  std::map<std::int64_t, std::vector<Task>> joining_;
};

}  // namespace varve::inline v0::stream
