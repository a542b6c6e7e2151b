// Requests that read and write partitions.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "stream/api/request.hpp"
#include "varve/options.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

// The bytes of a client's batch. The broker copies them, unless the sender sets `writable`.
struct SentBatch : Bytes {
  static constexpr std::size_t headroom_bytes = 8;

  SentBatch() = default;
  template <std::convertible_to<Bytes> Source>
  SentBatch(const Source& source) : Bytes(source) {}

  // Points `headroom_bytes` before the batch. The broker may overwrite the memory from there to the
  // end of the batch, on any thread, so the sender must not read it again.
  std::shared_ptr<std::byte[]> writable{};
};

// Why a batch is appended. All but the first move a job that a topic has accepted once, so they
// are exempt from the limits of a batch's size. Each may use more of a full disk's reserve than the
// one before, so that none can take the space of the step that would free it. The number is on the
// wire.
enum class Purpose : std::uint8_t {
  records,
  dead_letter,
  first_dead_letter,  // no earlier job of its partition is unfinished
  resend,             // see resent_job.hpp
};

struct ProduceRequest {
  TopicPartition to{};
  SentBatch batch{};                    // exactly one RecordBatch of magic 2
  std::shared_ptr<const void> owner{};  // keeps `batch` alive; released before or with `done`
  Ack ack = Ack::disk;                  // acks=0 and acks=1 are Ack::os
  bool allow_zstd = true;               // false: Errc::unsupported_compression_type
  SentAfter sent_after{};               // too early: Errc::not_enough_replicas
  std::int32_t leader_epoch = -1;       // if set, no other leadership may append the batch
  // Set for a batch that adds the partition to its transaction; see JoinTransaction. Only for
  // Service::direct().
  std::string transactional_id{};
  Purpose purpose = Purpose::records;  // between nodes, ProduceCall has it

  void fields(auto& io) { io(to, static_cast<Bytes&>(batch), ack, allow_zstd); }
};

// Ends a producer's transaction in one partition. Only a coordinator sends it.
struct MarkerRequest {
  using Reply = Status;
  static constexpr RequestTraits traits{.kind = 7, .owner = Owner::leader};
  TopicPartition to{};
  ProducerId producer{};
  bool commit = false;
  std::int32_t coordinator_epoch = 0;
  std::int32_t leader_epoch = -1;  // as in ProduceRequest; it is not sent between nodes

  static Reply failed(const Status& why) { return why; }
  std::optional<Subject> subject() const {
    return partition_subject("marker", static_cast<std::uint64_t>(producer.id), to);
  }
  void fields(auto& io) { io(to, producer, commit, coordinator_epoch); }
};

// For an operator: aborts the transaction that is open in the partition, in all its partitions.
// Succeeds if none is open. Errc::invalid_txn_state: it is committed.
struct AbortTransaction {
  using Reply = Status;
  static constexpr RequestTraits traits{.kind = 63, .owner = Owner::leader};
  TopicPartition of{};
  ProducerId producer{};
  std::int32_t coordinator_epoch = 0;  // at least that of the ProducerDescription

  static Reply failed(const Status& why) { return why; }
  std::optional<Subject> subject() const {
    return partition_subject("abort", static_cast<std::uint64_t>(producer.id), of);
  }
  void fields(auto& io) { io(of, producer, coordinator_epoch); }
};

struct RecordError {
  std::int32_t index = 0;  // within the batch
  std::string message{};

  void fields(auto& io) { io(index, message); }
};

struct ProduceResult {
  Status status{};
  std::int64_t base_offset = -1;      // of the original, if the batch is a duplicate
  std::int64_t log_append_time = -1;  // only with message.timestamp.type=LogAppendTime
  std::int64_t log_start_offset = -1;
  std::vector<RecordError> record_errors{};

  void fields(auto& io) {
    io(status, base_offset, log_append_time, log_start_offset, record_errors);
  }
};

struct FetchPartition {
  TopicPartition from{};
  std::int64_t offset = 0;
  std::int32_t bytes_max = 1 << 20;
  std::int32_t leader_epoch = -1;  // the one that the client believes is current

  void fields(auto& io) { io(from, offset, bytes_max, leader_epoch); }
};

class ReplicaSelector;

// Completes when `bytes_min` are available, a partition has an error, or `wait` is over. The first
// partition with data returns at least one batch, whatever the limits.
struct FetchRequest {
  std::vector<FetchPartition> partitions{};
  Isolation isolation = Isolation::read_uncommitted;
  Millis wait{0};
  std::int32_t bytes_min = 1;
  std::int32_t bytes_max = 16 << 20;
  bool may_borrow = false;  // allows FetchedPartition::borrowed; it is not sent between nodes
  // From DirectService::open_replica_selector(), for one fetch at a time. Null: only leaders serve.
  std::shared_ptr<ReplicaSelector> selector{};
  // The queue whose resent jobs it returns. Those of other queues are gaps. Not with `may_borrow`.
  std::string queue{};

  void fields(auto& io) {
    io(partitions, isolation, wait, bytes_min, bytes_max);
    io.since_if_set(protocol_level_queues, queue);
  }
};

struct AbortedTransaction {
  std::int64_t producer_id = -1;
  std::int64_t first_offset = -1;
  std::int64_t marker_offset = -1;

  void fields(auto& io) { io(producer_id, first_offset, marker_offset); }
};

// Keeps borrowed batches mapped. Any thread. Release it before the Service is destroyed; that never
// blocks.
class Lender {
 public:
  // Whether the batches are surely still as they were verified. It neither reads them nor blocks.
  virtual bool is_current() const noexcept = 0;
  // Runs `task` on a thread that may wait for the disk.
  virtual void post(std::function<void()> task) const = 0;

 protected:
  ~Lender() = default;
};

// A verified batch that is still in a mapped file. Use it soon, because the kernel may evict its
// pages. If the file fails, they give EFAULT or zeros.
struct BorrowedBatch {
  std::size_t position = 0;  // in FetchedPartition::batches, which has only the batch's header
  Bytes records{};           // what belongs at that position
  Bytes stored{};            // the records with their stored header, for checking the CRC
  std::shared_ptr<const Lender> owner{};
};

struct FetchedPartition {
  Status status{};
  std::int64_t high_watermark = -1;
  std::int64_t last_stable_offset = -1;
  std::int64_t log_start_offset = -1;
  std::vector<AbortedTransaction> aborted{};  // only with Isolation::read_committed
  Buffer batches{};  // whole RecordBatches; the first may begin before the requested offset
  std::vector<BorrowedBatch> borrowed{};  // in order; only with FetchRequest::may_borrow
  // Only with FetchRequest::selector, and instead of batches: the node to fetch from.
  std::int32_t preferred_replica = -1;

  // The size of all batches, with the borrowed parts.
  std::size_t size_bytes() const noexcept {
    std::size_t size = batches.size();
    for (const BorrowedBatch& one : borrowed) size += one.records.size();
    return size;
  }
  // Frees the batches and their aborted transactions. The status and the offsets stay.
  void drop_batches() noexcept {
    batches = Buffer();
    borrowed.clear();
    aborted.clear();
  }

  void fields(auto& io) {
    io(status, high_watermark, last_stable_offset, log_start_offset);
    status.code == Errc::storage_error ? damage_fields(io) : io(aborted);
    io(batches);
  }

  // A failed fetch has no use for aborted transactions, so a last entry without a producer holds
  // Status::damaged.
  void damage_fields(auto& io) {
    if constexpr (requires { io.done(); }) {
      io(aborted);
      if (aborted.empty() || aborted.back().producer_id != -1) return;
      status.damaged = OffsetRange{{static_cast<std::uint64_t>(aborted.back().first_offset)},
                                   {static_cast<std::uint64_t>(aborted.back().marker_offset)}};
      aborted.pop_back();
    } else {
      std::vector<AbortedTransaction> entries = aborted;
      if (status.damaged)
        entries.push_back({-1, static_cast<std::int64_t>(status.damaged->begin.value),
                           static_cast<std::int64_t>(status.damaged->end.value)});
      io(entries);
    }
  }
};
using FetchResult = std::vector<FetchedPartition>;  // in the order of the request

// Completes a waiting fetch now. Callable from any thread, at any time, more than once.
using Cancel = std::function<void()>;

// The partitions that one client fetches again and again (KIP-227). A fetch does no work for those
// in which nothing has happened. Call no member while a fetch is in progress.
class FetchSession {
 public:
  struct Member {
    FetchPartition wanted{};
    Uuid topic_id{};  // only passed on to the results
  };
  // The partitions that are new, or have batches, an error or other offsets than the last time.
  struct Changes {
    std::vector<Member> members{};
    FetchResult results{};  // in the same order
    bool is_last = false;   // a partition may have been closed: discard the session
  };

  virtual ~FetchSession() = default;

  // Removes partitions, and adds or updates others. After false, discard the session: this node
  // lacks a partition, or BrokerOptions::fetch_cache_partitions_max is reached.
  virtual bool update(const std::vector<Member>& members,
                      const std::vector<TopicPartition>& removed) = 0;
  virtual bool empty() const = 0;
  // As Service::fetch(), for a request without partitions. Partitions take turns at being first.
  virtual Cancel fetch(FetchRequest request, Done<Changes> done) = 0;
};

// Nothing found: success, with -1.
struct OffsetResult {
  Status status{};
  std::int64_t offset = -1;
  std::int64_t timestamp = -1;
  std::int32_t leader_epoch = -1;

  void fields(auto& io) { io(status, offset, timestamp, leader_epoch); }
};

struct ListOffset {
  using Reply = OffsetResult;
  static constexpr RequestTraits traits{.kind = 3, .owner = Owner::leader, .may_repeat = true};
  static constexpr std::int64_t latest = -1;
  static constexpr std::int64_t earliest = -2;
  static constexpr std::int64_t max_timestamp = -3;
  static constexpr std::int64_t earliest_local = -4;
  static constexpr std::int64_t latest_tiered = -5;  // lower values find nothing
  // As `leader_epoch`: like -1, but a leader with write caching syncs its records first.
  static constexpr std::int32_t any_epoch_synced = -2;

  TopicPartition of{};
  std::int64_t timestamp = latest;  // or milliseconds: the first record at or after that time
  Isolation isolation = Isolation::read_uncommitted;
  std::int32_t leader_epoch = -1;

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(of, timestamp, isolation, leader_epoch); }
};

// OffsetForLeaderEpoch.
struct EndOfEpoch {
  using Reply = OffsetResult;
  static constexpr RequestTraits traits{.kind = 4, .owner = Owner::leader, .may_repeat = true};
  TopicPartition of{};
  std::int32_t epoch = -1;
  std::int32_t current_epoch = -1;  // checked unless it is -1

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(of, epoch, current_epoch); }
};

// Deletes the records below `offset` (-1: the high watermark) and returns the new start.
struct DeleteRecords {
  using Reply = OffsetResult;
  static constexpr RequestTraits traits{.kind = 5, .owner = Owner::leader};
  TopicPartition of{};
  std::int64_t offset = -1;

  static Reply failed(const Status& why) { return {why}; }
  std::optional<Subject> subject() const { return partition_subject("delete", 0, of); }
  void fields(auto& io) { io(of, offset); }
};

struct ProducerDescription {
  ProducerId producer{};
  std::int32_t last_sequence = -1;
  std::int64_t last_timestamp = -1;
  std::int32_t coordinator_epoch = -1;
  std::int64_t transaction_first_offset = -1;

  void fields(auto& io) {
    io(producer, last_sequence, last_timestamp, coordinator_epoch, transaction_first_offset);
  }
};

// Offsets that a reader has found unreadable.
struct DamagedRange {
  std::int64_t begin = 0;
  std::int64_t end = 0;
  bool archived = false;  // in the tier store, not on the disk
  std::string cause{};

  friend bool operator==(const DamagedRange&, const DamagedRange&) = default;
};

struct PartitionDescription {
  TopicPartition id{};
  Status status{};  // on success, the message is describe_damage() of the leader's damage
  std::int64_t log_start_offset = -1;
  std::int64_t high_watermark = -1;
  std::int64_t last_stable_offset = -1;
  std::uint64_t size_bytes = 0;
  std::string folder{};  // within the broker's directory
  // Since the broker was opened.
  std::uint64_t records_in = 0;
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  std::vector<ProducerDescription> producers{};  // only if requested
  std::vector<DamagedRange> damage{};            // of this node's replica; never sent to another
  // This node has a replica that does not lead, and `producers` are its own. Not sent either.
  bool is_follower = false;
  // In the tier store, as last listed. Only DescribePartitionsV2 sends it to another node.
  std::uint64_t archived_bytes = 0;

  // The retained offsets that an open transaction hides from Isolation::read_committed.
  std::int64_t held_back() const {
    return std::max<std::int64_t>(high_watermark - std::max(last_stable_offset, log_start_offset),
                                  0);
  }
  void fields(auto& io) {
    io(id, status, log_start_offset, high_watermark, last_stable_offset, size_bytes, folder,
       records_in, bytes_in, bytes_out, producers);
  }
};

// Each partition goes to its own leader.
struct DescribePartitions {
  using Reply = std::vector<PartitionDescription>;
  static constexpr RequestTraits traits{.kind = 6, .owner = Owner::leader, .may_repeat = true};
  std::vector<TopicPartition> partitions{};
  bool with_producers = false;

  Reply failed(const Status& why) const {
    Reply reply;
    for (const TopicPartition& one : partitions) reply.push_back({one, why});
    return reply;
  }
  void fields(auto& io) { io(partitions, with_producers); }
};

// What routing sends instead.
struct DescribePartitionsV2 {
  struct Item {
    PartitionDescription description{};

    void fields(auto& io) { io(description, description.archived_bytes); }
  };
  using Reply = std::vector<Item>;
  static constexpr RequestTraits traits{.kind = 95, .owner = Owner::leader, .may_repeat = true};
  DescribePartitions request{};

  static Reply reply_of(DescribePartitions::Reply all) {
    Reply reply;
    reply.reserve(all.size());
    for (PartitionDescription& one : all) reply.push_back({std::move(one)});
    return reply;
  }
  Reply failed(const Status& why) const { return reply_of(request.failed(why)); }
  void fields(auto& io) { io(request); }
};

}  // namespace varve::inline v0::stream
