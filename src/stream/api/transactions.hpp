// Requests of Kafka's transaction protocol. A stale epoch is Errc::producer_fenced; the
// gateway turns that into Errc::invalid_producer_epoch for old request versions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/request.hpp"

namespace varve::inline v0::stream {

// The numbers are stored.
enum class TransactionState : std::uint8_t {
  empty = 0,
  ongoing = 1,
  prepare_commit = 2,
  prepare_abort = 3,
  complete_commit = 4,
  complete_abort = 5
};

// Kafka's name: "Empty", "Ongoing", "PrepareCommit", ...
VARVE_EXPORT std::string_view to_text(TransactionState state) noexcept;

struct TransactionRef {
  std::string transactional_id{};
  ProducerId producer{};
  SentAfter sent_after{};  // too early: late_request

  Subject subject() const { return {{}, "transaction/" + transactional_id}; }
  void fields(auto& io) { io(transactional_id, producer); }
};

struct InitProducerResult {
  Status status{};
  ProducerId producer{};

  void fields(auto& io) { io(status, producer); }
};

struct InitProducer {
  using Reply = InitProducerResult;
  static constexpr RequestTraits traits{.kind = 18, .needs_barrier = true};
  std::optional<std::string> transactional_id{};  // nullopt: idempotence only
  Millis transaction_timeout{60'000};
  ProducerId current{};  // of a producer that asks for its next epoch

  static Reply failed(const Status& why) { return {why}; }
  std::optional<Subject> subject() const {
    if (!transactional_id) return {};  // an id that nobody gets is merely unused
    return TransactionRef{*transactional_id}.subject();
  }
  void fields(auto& io) { io(transactional_id, transaction_timeout, current); }
};

struct AddPartitionsToTransaction {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 19, .needs_barrier = true};
  TransactionRef transaction{};
  std::vector<TopicPartition> partitions{};

  Reply failed(const Status& why) const { return Reply::all(why.code, partitions.size()); }
  std::optional<Subject> subject() const { return transaction.subject(); }
  void fields(auto& io) { io(transaction, partitions); }
};

struct AddOffsetsToTransaction {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 20, .needs_barrier = true};
  TransactionRef transaction{};
  std::string group{};

  static Reply failed(const Status& why) { return why.code; }
  std::optional<Subject> subject() const { return transaction.subject(); }
  void fields(auto& io) { io(transaction, group); }
};

// Completes when all markers are on disk.
struct EndTransaction {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 21, .needs_barrier = true};
  TransactionRef transaction{};
  bool commit = false;

  static Reply failed(const Status& why) { return why.code; }
  std::optional<Subject> subject() const { return transaction.subject(); }
  void fields(auto& io) { io(transaction, commit); }
};

// In version 2 of the protocol (KIP-890) each transaction has its own producer epoch, so a late
// request cannot reach the next one.

// Adds a partition or a group at its first write, and begins the transaction if necessary. A stale
// epoch is Errc::invalid_producer_epoch.
struct JoinTransaction {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 60, .needs_barrier = true, .may_repeat = true};
  TransactionRef transaction{};
  std::optional<TopicPartition> partition{};
  std::optional<std::string> group{};

  static Reply failed(const Status& why) { return why.code; }
  void fields(auto& io) { io(transaction, partition, group); }
};

// EndTransaction of version 2. The reply has the producer id and epoch of the next transaction.
struct EndTransactionEpoch {
  using Reply = InitProducerResult;
  static constexpr RequestTraits traits{.kind = 61, .needs_barrier = true, .may_repeat = true};
  TransactionRef transaction{};
  bool commit = false;

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(transaction, commit); }
};

// From a partition, for AbortTransaction. Aborts the transaction that includes the partition, and
// fences its producer. Errc::invalid_txn_state: there is none, as for OwesMarker.
// Errc::operation_not_attempted: it is committed. Without a partition it means the open transaction.
struct FenceTransaction {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 62, .needs_barrier = true};
  ProducerId producer{};
  TopicPartition partition{};

  static Reply failed(const Status& why) { return why.code; }
  std::optional<Subject> subject() const {
    return Subject{{}, "fence/" + std::to_string(producer.id), {partition}};
  }
  void fields(auto& io) { io(producer, partition); }
};

// The coordinator's reply to a request that may belong to an earlier transaction.
inline constexpr Errc late_request = Errc::request_timed_out;

struct TransactionDescription {
  std::string transactional_id{};
  Errc error = Errc::none;
  TransactionState state = TransactionState::empty;
  ProducerId producer{};
  Millis timeout{0};
  std::int64_t start_time = -1;
  std::vector<TopicPartition> partitions{};  // sorted

  void fields(auto& io) {
    io(transactional_id, error, state, producer, timeout, start_time, partitions);
  }
};

// Ordered by id.
struct ListTransactions {
  using Reply = Listing<TransactionDescription>;
  static constexpr RequestTraits traits{
      .kind = 22, .patience = Patience::report, .may_repeat = true};

  static Reply failed(const Status& why) { return {why.code}; }
  static void fields(auto& /*io*/) {}
};

struct DescribeTransaction {
  using Reply = TransactionDescription;
  static constexpr RequestTraits traits{
      .kind = 23, .patience = Patience::report, .may_repeat = true};
  std::string id{};

  Reply failed(const Status& why) const { return {id, why.code}; }
  void fields(auto& io) { io(id); }
};

// From a partition. Errc::none if the producer's ongoing transaction includes it.
struct CheckTransaction {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 24, .needs_barrier = true, .may_repeat = true};
  ProducerId producer{};
  TopicPartition partition{};

  static Reply failed(const Status& why) { return why.code; }
  void fields(auto& io) { io(producer, partition); }
};

// From a partition. Errc::none if a marker is going to be sent, Errc::invalid_txn_state if not. Any
// other result means that it is not known.
struct OwesMarker {
  using Reply = Errc;
  static constexpr RequestTraits traits{.kind = 25, .needs_barrier = true, .may_repeat = true};
  std::int64_t producer_id = -1;
  TopicPartition partition{};

  static Reply failed(const Status& why) { return why.code; }
  void fields(auto& io) { io(producer_id, partition); }
};

}  // namespace varve::inline v0::stream
