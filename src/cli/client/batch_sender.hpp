// BatchSender: produces records without librdkafka, which replaces a timestamp of 0 with the current
// time. It sends one batch at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "leaders.hpp"
#include "stream/format/records.hpp"
#include "varve/options.hpp"

namespace varve::cli {

class BatchSender {
 public:
  BatchSender(const Connection& connection, std::string topic, Ack ack)
      : leaders_(connection), timeout_(connection.timeout), topic_(std::move(topic)), ack_(ack) {}

  // Copies the record, which must have a timestamp. Returns its index in the partition's batch.
  std::int32_t add(std::int32_t partition, const Record& record);
  // Whether send() should come before add().
  bool lacks_room_for(const Record& record) const;

  // Sends the batches, and tries each for up to --timeout. Adds the first offset of each that is
  // acknowledged to `stored`, and drops the others after an error.
  Result<void> send(std::map<std::int32_t, std::int64_t>& stored);

 private:
  Result<std::int64_t> send_batch(std::int32_t partition, stream::BatchBuilder& records);
  template <class Attempt>
  auto repeat(const Attempt& attempt);

  Leaders leaders_;
  const std::chrono::milliseconds timeout_;
  const std::string topic_;
  const Ack ack_;
  stream::ProducerId producer_;
  std::map<std::int32_t, std::int64_t> sequences_;
  std::map<std::int32_t, stream::BatchBuilder> batches_;
  std::size_t size_bytes_ = 0;
};

}  // namespace varve::cli
