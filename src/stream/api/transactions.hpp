// Requests of Kafka's transaction protocol, version 1. A stale epoch is Errc::producer_fenced; the
// gateway turns that into Errc::invalid_producer_epoch for old request versions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/common.hpp"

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

struct InitProducerRequest {
  std::optional<std::string> transactional_id{};  // nullopt: idempotence only
  Millis transaction_timeout{60'000};
  ProducerId current{};  // of a producer that asks for its next epoch
};

struct InitProducerResult {
  Status status{};
  ProducerId producer{};
};

struct TransactionRef {
  std::string transactional_id{};
  ProducerId producer{};
  SentAfter sent_after{};  // too early: late_request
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
};

}  // namespace varve::inline v0::stream
