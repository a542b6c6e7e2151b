// Produce.
#include <atomic>
#include <variant>

#include <fmt/format.h>

#include "kafka/handlers/support.hpp"
#include "stream/base/task_group.hpp"
#include "stream/format/batch.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::kafka {
namespace {

using ProduceAnswer = wire::ProduceResponse::Partition;

bool is_transactional_batch(Bytes batch) {
  constexpr std::size_t attributes_low_byte = 22;
  return batch.size() > attributes_low_byte &&
         (batch[attributes_low_byte] & std::byte{0x10}) != std::byte{0};
}

// Nullopt unless the batch is part of a transaction of version 1.
std::optional<Presence::Write> transactional_write(const Call& call,
                                                   const stream::ProduceRequest& request) {
  if (!is_transactional_batch(request.batch) || !request.transactional_id.empty())
    return std::nullopt;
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

void report_produced(Call& call, const wire::ProduceResponse& response) {
  for (const auto& topic : response.topics) {
    for (const auto& answer : topic.partitions) {
      report_unacknowledged(call, answer.error);
      call.note_append(topic.name, answer.error);
    }
  }
}

void set_produced(const Call& call, ProduceAnswer& answer, stream::ProduceResult result) {
  set_status(answer, std::move(result.status));
  answer.error = answer.error == Code::producer_fenced
                     ? Code::invalid_producer_epoch
                     : partition_error(answer.error, call.version() >= 4);
  answer.base_offset = result.base_offset;
  answer.append_time_ms = result.log_append_time;
  answer.start_offset = result.log_start_offset;
  for (stream::RecordError& error : result.record_errors)
    answer.record_errors.push_back({error.index, std::move(error.message)});
}

// The appends of one request. The broker's threads fill in the answers, and only the last one wakes
// the socket thread.
class Appends : public std::enable_shared_from_this<Appends> {
 public:
  Appends(Call& call, const wire::ProduceResponse& response)
      : call_(call),
        mailbox_(call.context().mailbox),
        unused_from_(call.buffer()->data.get()),
        finished_(call.then<std::monostate>(
            [&call, &response](std::monostate) { report_produced(call, response); })) {}

  // Call it in the order of the batches in the request.
  void start(stream::ProduceRequest request, ProduceAnswer& answer) {
    const auto write = transactional_write(call_, request);
    if (write) request.sent_after = call_.session().presence.sent_after(*write);
    make_writable(request.batch);
    ++unfinished_;
    call_.service().produce(std::move(request), [self = shared_from_this(), &answer,
                                                 write](stream::ProduceResult result) {
      if (write && result.status.code == Code::not_enough_replicas) self->note_refused(*write);
      set_produced(self->call_, answer, std::move(result));
      self->finish_one();
    });
  }

  // The handler counts as one, and calls this when it has started all appends.
  void finish_one() {
    if (--unfinished_ == 0) std::exchange(finished_, nullptr)({});
  }

 private:
  // The decoded fields before a batch become its headroom. In flexible versions they are too short
  // for that if the batch has less than 16 KiB.
  void make_writable(stream::SentBatch& batch) {
    constexpr std::ptrdiff_t headroom = stream::SentBatch::headroom_bytes;
    if (batch.empty()) return;
    const std::ptrdiff_t gap = batch.data() - unused_from_;
    if (gap >= headroom) batch.writable = {call_.buffer(), unused_from_ + (gap - headroom)};
    unused_from_ += gap + std::ssize(batch);
  }

  // At once, so that the refusals of a partition keep their order across requests.
  void note_refused(const Presence::Write& write) {
    mailbox_->post([call = call_.shared_from_this(), write] {
      if (!detail::guarded([&] { call->session().presence.note_refused(write); }))
        call->outcome = {.respond = false, .disconnect = "out of memory"};
    });
  }

  Call& call_;  // `finished_` keeps it alive
  const std::shared_ptr<Mailbox> mailbox_;
  std::byte* unused_from_;  // the end of the previous batch
  stream::Done<std::monostate> finished_;
  std::atomic<std::size_t> unfinished_{1};
};

}  // namespace

void handle(Call& call, wire::ProduceRequest& request, wire::ProduceResponse& response) {
  call.outcome.respond = request.acks != 0;
  if (call.is_traced())
    for (const auto& topic : request.topics)
      for (const auto& partition : topic.partitions)
        call.trace.note(topic.name, partition.records.data);
  const auto appends = std::make_shared<Appends>(call, response);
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
    if (call.version() >= 12 && is_transactional_batch(produce.batch))
      produce.transactional_id = request.transactional_id.value_or("");
    appends->start(std::move(produce), answer);
  };
  {
    const stream::TaskGroup group;
    for_each_partition(request.topics, response.topics,
                       topic_check(call, Operation::write, check_produce(call, request)), append);
  }
  appends->finish_one();
}

}  // namespace varve::inline v0::kafka
