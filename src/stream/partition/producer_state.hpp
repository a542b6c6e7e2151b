// ProducerState: a partition's view of idempotent producers and their transactions. No I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/base/executor.hpp"
#include "stream/format/batch.hpp"

namespace varve::inline v0::stream {

// It is a function of the batch headers in the log, so it can be rebuilt from them. The exception
// is the time before which a producer's requests count as abandoned, which is not stored.
class VARVE_EXPORT ProducerState {
 public:
  // How many batches of a producer are recognized as duplicates. Kafka clients have five in flight,
  // and a node that forwards batches to the leader has more.
  static constexpr std::size_t local_window = 5;
  static constexpr std::size_t replica_window = 32;

  struct Verdict {
    Status status{};
    std::optional<std::int64_t> duplicate_of{};  // the base offset of the original
  };

  // Whether a client's batch may be appended.
  Verdict check(const BatchHeader& batch, const SentAfter& sent_after = {}) const;
  // Errors: Errc::invalid_producer_epoch, Errc::transaction_coordinator_fenced.
  Status check_marker(ProducerId producer, std::int32_t coordinator_epoch) const;

  // Records a batch or a transaction marker that is in the log at its base offset.
  void add_batch(const BatchHeader& batch, std::int64_t now_ms, std::size_t window = local_window);
  void add(const BatchHeader& header, const std::optional<Marker>& marker, std::int64_t now_ms,
           std::size_t window) {
    marker ? add_marker(header, *marker, now_ms) : add_batch(header, now_ms, window);
  }

  // After add_batch(): the producer has left any connection that it used before `sent_after`.
  void note_sender(std::int64_t producer_id, const SentAfter& sent_after);
  // For a state that replaces one with such times.
  void distrust_earlier_requests();

  // A valid batch could not be stored. The producer's later batches must wait for its retry.
  void add_failure(const BatchHeader& batch, std::int64_t now_ms);

  // For a replay that meets damage, or batches that lost their header in compaction.
  void reset_sequences();
  // Whether that has happened, so that some duplicates would not be recognized.
  bool is_partial() const { return partial_; }
  // Takes the sequences from the state of another replica at `offset`. This state must have seen
  // all batches from there to its own end.
  void complete_from(const ProducerState& other, std::int64_t offset);

  // Replaces the open and aborted transactions by those of a replay up to the same offset.
  void take_transactions(const ProducerState& replayed);

  // Copies what `from` knows of a producer, unless this state knows the producer.
  void copy_producer(const ProducerState& from, std::int64_t producer_id);

  // Deletes producers without a write since `idle_since_ms`, and transactions that ended before
  // `log_start`.
  void expire(std::int64_t idle_since_ms, std::int64_t log_start);
  // Deletes the producers whose only transaction here ended by `ended_by_ms`, and returns their
  // number. They have no batch left to retry, and check() still refuses one that arrives late.
  std::size_t evict_finished(std::int64_t ended_by_ms);

  // The first offset of the oldest open transaction, or `limit` if that is less.
  std::int64_t stable_offset(std::int64_t limit) const;
  // Its first offset and its producer's id.
  std::optional<std::pair<std::int64_t, std::int64_t>> oldest_transaction() const {
    if (open_.empty()) return std::nullopt;
    return *open_.begin();
  }

  // The aborted transactions that overlap [begin, end).
  std::vector<AbortedTransaction> aborted(std::int64_t begin, std::int64_t end) const;
  bool is_aborted(std::int64_t producer_id, std::int64_t offset) const;
  std::size_t aborted_count() const { return aborted_.size(); }
  // Whether the coordinator of a cluster has ended a transaction of a known producer.
  bool has_coordinator_epochs() const;
  // Whether the marker's producer is known, and has neither a later batch nor a later epoch.
  bool ends_with(const BatchHeader& marker) const;

  std::size_t size() const { return producers_.size(); }
  bool contains(std::int64_t producer_id) const { return producers_.contains(producer_id); }
  std::int64_t newest_id() const { return producers_.empty() ? -1 : producers_.rbegin()->first; }
  std::vector<ProducerDescription> describe() const;
  std::optional<ProducerDescription> describe(std::int64_t producer_id) const;
  std::vector<ProducerDescription> open_transactions() const;  // the oldest first

  // The invariant that does not hold for a log that ends at `end_offset`, if there is one.
  std::optional<std::string_view> violation(std::int64_t end_offset) const;
  // The same in constant time, for what a batch or a marker of one producer can change.
  std::optional<std::string_view> violation(std::int64_t end_offset,
                                            std::int64_t producer_id) const;

  // A snapshot of the state after all batches below `end_offset`, with a checksum.
  std::string encode(std::int64_t end_offset) const;
  static std::optional<ProducerState> decode(std::string_view snapshot, std::int64_t& end_offset);

 private:
  struct Batch {
    std::int32_t first_sequence = 0;
    std::int32_t count = 0;
    std::int64_t base_offset = 0;
  };
  struct Entry {
    std::int16_t epoch = -1;
    std::int32_t next_sequence = -1;  // -1: any; -2: any, also in a later epoch
    std::int64_t last_write_ms = 0;
    std::int64_t transaction_first_offset = -1;
    std::vector<Batch> batches{};  // the latest ones
    std::int32_t coordinator_epoch = 0;
    Clock::time_point requests_from = Clock::time_point::min();  // the least SentAfter
    bool has_one_transaction = false;  // and no other batch; snapshots do not store it
  };
  struct Aborted {
    AbortedTransaction transaction{};
    std::int64_t marker_offset = 0;
    std::int64_t stable_offset = 0;  // no transaction with a later marker begins below it
  };

  void add_marker(const BatchHeader& header, Marker marker, std::int64_t now_ms);
  Entry& entry_at_epoch(ProducerId producer, std::int64_t now_ms);

  std::map<std::int64_t, Entry> producers_;
  std::map<std::int64_t, std::int64_t> open_;  // first offset -> producer id
  std::deque<Aborted> aborted_;                // ordered by marker offset
  bool partial_ = false;
  // The `requests_from` of the unknown producers up to this id, which may have been evicted.
  std::int64_t evicted_id_max_ = -1;
  Clock::time_point evicted_at_ = Clock::time_point::min();
};

}  // namespace varve::inline v0::stream
