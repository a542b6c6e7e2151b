#include "batch_sender.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>

#include "kafka/wire/records.hpp"
#include "kafka/wire/transactions.hpp"

namespace varve::cli {
namespace {

constexpr std::size_t unsent_bytes_max = 512 << 10;

bool may_succeed_later(wire::Code code) {
  constexpr std::array codes{RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION,
                             RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,
                             RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
                             RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT,
                             RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
                             RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
                             RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR,
                             RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS,
                             RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE,
                             RD_KAFKA_RESP_ERR_NOT_COORDINATOR};
  return std::ranges::count(codes, static_cast<rd_kafka_resp_err_t>(code)) != 0;
}

}  // namespace

std::int32_t BatchSender::add(std::int32_t partition, const Record& record) {
  stream::BatchBuilder& batch = batches_[partition];
  batch.add(record, Timestamp());
  size_bytes_ += stream::BatchBuilder::bytes_max(record);
  return batch.count() - 1;
}

bool BatchSender::lacks_room_for(const Record& record) const {
  return size_bytes_ + stream::BatchBuilder::bytes_max(record) > unsent_bytes_max;
}

// Returns the last result of `attempt`.
template <class Attempt>
auto BatchSender::repeat(const Attempt& attempt) {
  for (const auto deadline = std::chrono::steady_clock::now() + timeout_;;) {
    auto answer = attempt();
    if ((answer && !may_succeed_later(answer->error)) ||
        std::chrono::steady_clock::now() >= deadline)
      return answer;
    leaders_.forget();
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

Result<std::int64_t> BatchSender::send_batch(std::int32_t partition,
                                             stream::BatchBuilder& records) {
  const TopicPartition id{topic_, partition};
  const bool is_idempotent = ack_ != Ack::os;
  if (is_idempotent && producer_.id < 0) {
    const auto given = repeat([&] { return leaders_.call(id, wire::InitProducerIdRequest(), 1); });
    if (!given) return given.error();
    if (given->error != wire::Code::none)
      return kafka_error("cannot get a producer ID", static_cast<int>(given->error));
    producer_ = {given->producer_id, given->epoch};
  }
  const std::int64_t sequence =
      std::exchange(sequences_[partition], sequences_[partition] + records.count());
  const Result<stream::Buffer> batch = records.finish(
      {.producer = producer_,
       .base_sequence = is_idempotent ? static_cast<std::int32_t>(sequence & INT32_MAX) : -1});
  if (!batch) return broker_error(batch.error().message());
  const wire::ProduceRequest request{.acks = static_cast<wire::Int16>(is_idempotent ? -1 : 1),
                                     .timeout_ms = static_cast<wire::Int32>(timeout_.count())};
  const auto answer = repeat([&] { return leaders_.ask(id, request, {.records = {*batch}}, 8); });
  if (!answer) return answer.error();
  VARVE_CLI_TRY(check_outcome(*answer, "cannot store the record"));
  return answer->base_offset;
}

Result<void> BatchSender::send(std::map<std::int32_t, std::int64_t>& stored) {
  size_bytes_ = 0;
  for (auto& [partition, records] : std::exchange(batches_, {})) {
    const Result<std::int64_t> first = send_batch(partition, records);
    if (!first.has_value()) return first.error();
    stored[partition] = *first;
  }
  return {};
}

}  // namespace varve::cli
