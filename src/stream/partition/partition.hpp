// Partition: one log with its producers, its flushes and the requests that wait for it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/partition/partition_reader.hpp"
#include "stream/partition/producer_state.hpp"
#include "stream/partition/topic_settings.hpp"

namespace varve::inline v0::stream {

// How a partition reaches the rest of the broker. The functions are called without a lock.
struct PartitionPorts {
  OpenPartitionLog open_log = open_local_log;
  // Errc::none if the producer's ongoing transaction includes the partition.
  std::function<Errc(ProducerId, const TopicPartition&)> check_transaction{};
  // Whether the coordinator is going to send the partition a marker for the producer.
  std::function<bool(std::int64_t producer_id, const TopicPartition&)> owes_marker{};
  std::unique_ptr<Tiering> tiering{};  // null without a store
};

// Is woken, without a lock, when a partition's high watermark or status changes.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void wake() = 0;
};

// No member blocks. Work that changes the log runs on the partition's strand; one flush at a time
// runs beside it. The log is created by the first batch. After a storage failure the partition is
// offline, and a later request reopens it.
class Partition : public std::enable_shared_from_this<Partition> {
 public:
  Partition(Context& context, const PartitionPorts& ports, TopicPartition id, const Uuid& topic_id,
            std::shared_ptr<const TopicSettings> settings);

  // The folder of a partition's log, and the name of its producer snapshot.
  static std::string folder_name(const TopicPartition& id, const Uuid& topic_id);

  void produce(ProduceRequest request, Done<ProduceResult> done);
  void write_marker(ProducerId producer, bool commit, Done<Status> done);
  void delete_records(std::int64_t offset, Done<OffsetResult> done);
  void configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done);
  void expire_producers();

  // Opens the log if necessary, and completes when all that was appended before is visible.
  void settle(Done<Status> done);

  // Later requests fail with `reason`. Unless the topic is being deleted, a snapshot is stored.
  void close(Status reason, Done<Status> done);

  // Whether settle() is due before a read. Given an offset, also if the records from there on are
  // only waiting for their flush.
  bool is_unsettled(std::optional<std::int64_t> offset) const;

  PartitionView view() const;
  std::vector<AbortedTransaction> aborted(std::int64_t begin, std::int64_t end) const;
  PartitionDescription describe(bool with_producers) const;
  void count_read(std::size_t size) { bytes_out_ += size; }

  void watch(std::shared_ptr<Watcher> watcher);
  void unwatch(const std::shared_ptr<Watcher>& watcher);

 private:
  enum class State : std::uint8_t { unloaded, online, offline, closed };
  class Rolls;

  // On the strand (partition_open.cpp).
  Status ensure_online();
  Result<void> load();
  Result<void> open_log(bool create);
  Result<void> apply_policies();
  Result<void> apply_tiering();
  Result<void> reopen();
  Result<void> abort_orphans();
  Result<void> store_snapshot();
  Status note_failure(const Error& error);
  Result<void> shut_down(State state, Status reason);

  // On the strand (partition.cpp).
  ProduceResult append_request(const ProduceRequest& request, std::int64_t& end);
  Result<void> append(StoredBatch& batch, std::optional<bool> marker_commit);

  // On any thread.
  void when_visible(std::int64_t end, Done<Status> done);
  bool claim_flush();
  void start_flush();
  void flush();
  void publish(const PartitionLog& log);

  Context& context_;
  const PartitionPorts& ports_;
  const TopicPartition id_;
  const Uuid topic_id_;
  const std::string folder_;
  const Strand strand_;
  std::shared_ptr<const TopicSettings> settings_;  // for the strand only
  std::atomic<std::uint64_t> records_in_{0};
  std::atomic<std::uint64_t> bytes_in_{0};
  std::atomic<std::uint64_t> bytes_out_{0};
  std::atomic<bool> snapshot_due_{false};

  // Only the strand changes this group, so it reads it without the lock.
  mutable std::mutex mutex_;
  State state_ = State::unloaded;
  Status status_{Errc::not_leader_or_follower, "the partition is being opened"};
  Clock::time_point retry_at_{};
  std::shared_ptr<PartitionLog> log_;
  std::shared_ptr<PartitionArchive> archive_;  // once a tiered partition has a log
  ProducerState producers_;
  std::int64_t end_ = 0;  // of what `producers_` knows
  std::int64_t snapshot_offset_ = 0;

  std::int64_t high_watermark_ = 0;
  std::multimap<std::int64_t, Done<Status>> waiters_;  // by the end offset that they wait for
  std::set<std::shared_ptr<Watcher>> watchers_;
  bool flushing_ = false;
  bool flush_scheduled_ = false;
};

}  // namespace varve::inline v0::stream
