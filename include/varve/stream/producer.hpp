// Producer and Transaction: write to topics.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/compression.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"
#include "varve/stream/consumer.hpp"
#include "varve/stream/error.hpp"
#include "varve/stream/partitioner.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

struct ProducerOptions {
  Partitioner partitioner{};  // empty: key_hash()
  Ack ack = Ack::disk;        // transactions always wait for the disk
  Compression compression{};  // a codec of varve::compress

  // Enables transactions. A new producer with the same id aborts the open transaction of the old
  // one, whose calls then fail with Errc::producer_fenced.
  std::string transactional_id{};
  std::chrono::milliseconds transaction_timeout = std::chrono::minutes(1);

  // send() writes a partition's batch when it reaches this size.
  std::uint32_t batch_bytes = 256u << 10;

  // How many bytes the unfinished calls of append_async() may hold; one call always may. A call
  // counts for its record and about 550 bytes more.
  std::uint64_t async_bytes_max = 16u << 20;
};

// Receives the result of Producer::append_async.
using AppendHandler = std::function<void(const Result<Location>&)>;

class Transaction;

// Appends records. Any threads may share it, and appends that wait for the disk overlap. Moving and
// destroying it must not overlap with a call. The partitioner is called by one thread at a time. It
// may outlive its Broker; calls then fail with Errc::broker_not_available.
class VARVE_EXPORT Producer {
 public:
  Producer(Producer&&) noexcept;
  Producer& operator=(Producer&&) noexcept;
  ~Producer();  // flushes, and waits for the handlers of append_async(); flush() reports errors

  // Appends one record after all that were sent, and waits for ProducerOptions::ack.
  //
  // Errors: Errc::unknown_topic_or_partition, Errc::invalid_topic, Errc::message_too_large,
  // Errc::invalid_record (no key in a compacted topic), Errc::storage_error, Errc::producer_fenced,
  // Errc::invalid_txn_state (a transactional producer outside a transaction).
  //
  // In a cluster the record is stored once, also if the leader changes meanwhile. Retries end after
  // 30 seconds: with Errc::request_timed_out if the record may be stored, and otherwise with
  // Errc::leader_not_available, Errc::not_leader_or_follower or Errc::not_enough_replicas.
  Result<Location> append(std::string_view topic, const AnyRecord& record);

  // Appends records, such as those of a Batch, and returns their locations in the same order. The
  // records that go to one partition are stored atomically, and together must fit the topic's
  // max.message.bytes. After an error those of other partitions may be stored; a transaction makes
  // all of them atomic. Errors: as for append().
  Result<std::vector<Location>> append_batch(std::string_view topic,
                                             std::span<const Record> records);

  // Like append(), but copies the record and returns without waiting for the disk, the network or
  // another call. Records for one partition are stored in the order of the calls, including those
  // of send(), append() and append_batch().
  //
  // If this succeeds, `done` (which may be empty) is called exactly once, with the location or an
  // error of append(). Handlers run in any order and possibly at the same time: on the broker's
  // threads, or before this call returns. They may call append_async(), but must not block or close
  // the Broker: append(), append_batch() and flush() return EDEADLK there. They may destroy the
  // Producer or the Broker, which then ends in the background and still calls the other handlers.
  //
  // Errors, after which nothing is stored and `done` is not called: EAGAIN (more than
  // ProducerOptions::async_bytes_max would be in flight; try again after a handler has run),
  // Errc::invalid_txn_state (the producer is transactional), Errc::broker_not_available (also while the
  // Producer is destroyed), or an error of the partitioner or the codec. A call from a handler also
  // returns any other error that occurs at once.
  Result<void> append_async(std::string_view topic, const AnyRecord& record, AppendHandler done);

  // Copies the record into a batch, which is written when it is full or by flush(). There is no
  // timer. An error in writing it is returned by the next flush().
  Result<void> send(std::string_view topic, const AnyRecord& record);

  // Writes all batches, waits for them, and returns the first error since the last flush(). If
  // several threads have sent records since then, each gets that error from its own next flush().
  // Also waits for the handlers of earlier append_async() calls, which get their own errors.
  Result<void> flush();

  // Begins a transaction, which contains all records until it ends. Errors:
  // Errc::invalid_txn_state if one is open or there is no ProducerOptions::transactional_id.
  Result<Transaction> begin();

  struct Impl;

 private:
  friend class Broker;
  explicit Producer(std::shared_ptr<Impl> impl) noexcept;

  std::shared_ptr<Impl> impl_;
};

// Records in any partitions, and a consumer's offsets, that take effect together or not at all.
// It contains what any thread has given to the Producer. One thread at a time may use this object.
class VARVE_EXPORT Transaction {
 public:
  Transaction(Transaction&&) noexcept;
  Transaction& operator=(Transaction&&) = delete;
  ~Transaction();  // aborts unless it has ended

  // Flushes and commits. If a record could not be written, it aborts and returns that error. After
  // Errc::coordinator_not_available or Errc::broker_not_available the outcome is unknown: create a
  // new producer with the same id, and continue from the committed offsets.
  Result<void> commit();

  // The same, and commits the positions of `consumer` for its group in the transaction. It aborts
  // with Errc::rebalance_in_progress, Errc::illegal_generation or Errc::unknown_member_id if the group
  // has rebalanced meanwhile. After any error, `consumer` returns to the group's committed offsets.
  Result<void> commit(Consumer& consumer);

  // Discards the transaction's records. `consumer` returns to the group's committed offsets.
  Result<void> abort();
  Result<void> abort(Consumer& consumer);

 private:
  friend class Producer;
  explicit Transaction(std::shared_ptr<Producer::Impl> producer) noexcept;

  std::shared_ptr<Producer::Impl> producer_;  // null once it has ended
};

}  // namespace varve::inline v0::stream
