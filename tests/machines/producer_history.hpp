// The reference for ProducerState: a list of all that has happened, which each question reads again.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "stream/partition/producer_state.hpp"

namespace varve::test::machines {

struct ProducerEvent {
  // Only the first two are in the log.
  enum class Kind : std::uint8_t { batch, marker, refused_write, deleted };

  Kind kind{};
  stream::BatchHeader header{};
  stream::Marker marker{};
  std::int64_t time_ms = 0;

  bool is_logged() const { return kind == Kind::batch || kind == Kind::marker; }
};

inline std::int32_t wrapped_sequence(std::int64_t sequence) {
  return static_cast<std::int32_t>(sequence % (std::int64_t{1} << 31));
}

// What the events say about one producer.
struct KnownProducer {
  stream::ProducerDescription description{};
  std::optional<std::int32_t> next_sequence{};  // nullopt: any
  std::vector<stream::BatchHeader> batches{};   // of its epoch
  bool wrote_outside_transactions = false;      // in its last batch
};

inline std::optional<KnownProducer> known_producer(std::span<const ProducerEvent> events,
                                                   std::int64_t id) {
  using Kind = ProducerEvent::Kind;
  std::optional<KnownProducer> known;
  for (const ProducerEvent& event : events) {
    const stream::BatchHeader& header = event.header;
    if (header.producer.id != id) continue;
    if (event.kind == Kind::deleted) {
      known.reset();
      continue;
    }
    if (!known) known = KnownProducer{{.producer = header.producer, .coordinator_epoch = 0}};
    stream::ProducerDescription& now = known->description;
    if (header.producer.epoch > now.producer.epoch) {
      now.producer = header.producer;
      now.last_sequence = -1;
      known->next_sequence = 0;
      known->batches.clear();
    }
    now.last_timestamp = event.time_ms;
    if (event.kind == Kind::refused_write) known->next_sequence = header.base_sequence;
    if (event.kind == Kind::marker) {
      now.coordinator_epoch = std::max(now.coordinator_epoch, event.marker.coordinator_epoch);
      now.transaction_first_offset = -1;
    }
    if (event.kind != Kind::batch) continue;
    known->batches.push_back(header);
    known->wrote_outside_transactions = !header.transactional();
    known->next_sequence = wrapped_sequence(std::int64_t{header.base_sequence} + header.count);
    now.last_sequence = wrapped_sequence(std::int64_t{header.base_sequence} + header.count - 1);
    if (header.transactional() && now.transaction_first_offset < 0)
      now.transaction_first_offset = header.base_offset;
  }
  return known;
}

// In the order of their markers.
inline std::vector<stream::AbortedTransaction> aborted_in(std::span<const ProducerEvent> events) {
  std::vector<stream::AbortedTransaction> all;
  std::map<std::int64_t, std::int64_t> first_offsets;
  for (const ProducerEvent& event : events) {
    const std::int64_t id = event.header.producer.id;
    if (event.kind == ProducerEvent::Kind::batch && event.header.transactional())
      first_offsets.emplace(id, event.header.base_offset);
    if (event.kind != ProducerEvent::Kind::marker) continue;
    const auto ended = first_offsets.extract(id);
    if (ended && !event.marker.commit)
      all.push_back({id, ended.mapped(), event.header.base_offset});
  }
  return all;
}

// Kafka's rules for a batch. A producer's last `window` batches are recognized.
inline stream::ProducerState::Verdict expected_verdict(const std::optional<KnownProducer>& known,
                                                       const stream::BatchHeader& batch,
                                                       std::size_t window) {
  if (!known) return {};
  const std::int16_t epoch = known->description.producer.epoch;
  if (batch.producer.epoch < epoch) return {{stream::Errc::invalid_producer_epoch}};
  const bool is_new_epoch = batch.producer.epoch > epoch;
  const std::size_t recognized = is_new_epoch ? 0 : std::min(window, known->batches.size());
  for (const stream::BatchHeader& stored : std::span(known->batches).last(recognized))
    if (stored.base_sequence == batch.base_sequence && stored.count == batch.count)
      return {{}, stored.base_offset};
  if (batch.base_sequence !=
      (is_new_epoch ? 0 : known->next_sequence.value_or(batch.base_sequence)))
    return {{stream::Errc::out_of_order_sequence_number}};
  if (known->description.transaction_first_offset >= 0 && !batch.transactional())
    return {{stream::Errc::invalid_txn_state}};
  return {};
}

}  // namespace varve::test::machines
