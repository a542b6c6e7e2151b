// Produce.
#include <fmt/format.h>

#include "kafka/handlers/support.hpp"
#include "stream/format/batch.hpp"

namespace varve::inline v0::kafka {
namespace {

using ProduceAnswer = wire::ProduceResponse::Partition;

bool is_transactional_batch(Bytes batch) {
  constexpr std::size_t attributes_low_byte = 22;
  return batch.size() > attributes_low_byte &&
         (batch[attributes_low_byte] & std::byte{0x10}) != std::byte{0};
}

// Nullopt unless the batch is part of a transaction.
std::optional<Presence::Write> transactional_write(const Call& call,
                                                   const stream::ProduceRequest& request) {
  if (!is_transactional_batch(request.batch)) return std::nullopt;
  const auto header = stream::parse_batch_header(request.batch);
  if (!header) return std::nullopt;
  return Presence::Write{request.to, header->base_sequence, call.header().correlation_id};
}

Code check_produce(const Call& call, const wire::ProduceRequest& request) {
  if (call.version() < 3) return Code::unsupported_for_message_format;
  if (request.acks < -1 || request.acks > 1) return Code::invalid_required_acks;
  return request.transactional_id ? authorize_transaction(call, *request.transactional_id)
                                  : Code::none;
}

// With acks=0 there is no response. Closing the connection makes the client reload its metadata.
void report_unacknowledged(Call& call, Code error) {
  if (call.outcome.respond || error == Code::none) return;
  call.outcome.disconnect =
      fmt::format("a Produce request with acks=0 failed with error {}", static_cast<int>(error));
}

void set_produced(Call& call, ProduceAnswer& answer, stream::ProduceResult result) {
  set_status(answer, std::move(result.status));
  answer.error = answer.error == Code::producer_fenced
                     ? Code::invalid_producer_epoch
                     : partition_error(answer.error, call.version() >= 4);
  answer.base_offset = result.base_offset;
  answer.append_time_ms = result.log_append_time;
  answer.start_offset = result.log_start_offset;
  for (stream::RecordError& error : result.record_errors)
    answer.record_errors.push_back({error.index, std::move(error.message)});
  report_unacknowledged(call, answer.error);
}

}  // namespace

void handle(Call& call, wire::ProduceRequest& request, wire::ProduceResponse& response) {
  call.outcome.respond = request.acks != 0;
  if (call.is_traced())
    for (const auto& topic : request.topics)
      for (const auto& partition : topic.partitions)
        call.trace.note(topic.name, partition.records.data);
  const auto append = [&](const std::string& topic, const auto& partition, ProduceAnswer& answer) {
    // The ACL of a transaction is checked by its ID, so such a batch must come with one.
    if (!request.transactional_id && is_transactional_batch(partition.records.data)) {
      answer.error = wire::code::transactional_id_authorization_failed;
      return;
    }
    stream::ProduceRequest produce{.to = {topic, partition.index},
                                   .batch = partition.records.data,
                                   .owner = call.buffer(),
                                   .ack = request.acks < 0 ? Ack::disk : Ack::os,
                                   .allow_zstd = call.version() >= 7};
    const auto write = transactional_write(call, produce);
    if (write) produce.sent_after = call.session().presence.sent_after(*write);
    call.service().produce(std::move(produce),
                           call.then<stream::ProduceResult>([&call, &answer, write](auto result) {
                             if (write && result.status.code == Code::not_enough_replicas)
                               call.session().presence.note_refused(*write);
                             set_produced(call, answer, std::move(result));
                           }));
  };
  for_each_partition(request.topics, response.topics,
                     topic_check(call, Operation::write, check_produce(call, request)), append);
  for (const auto& topic : response.topics)
    for (const ProduceAnswer& answer : topic.partitions) report_unacknowledged(call, answer.error);
}

}  // namespace varve::inline v0::kafka
