// Produce, ProduceStream and InitProducer.
#include <memory>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "gateway/record_append.hpp"
#include "grpc/handlers.hpp"
#include "varve/v1/broker.pb.h"

namespace varve::inline v0::grpc {
namespace {

constexpr int request_records_max = 100'000;

void check_fields(const v1::ProduceRequest& request) {
  if (request.records().empty() || request.records_size() > request_records_max)
    throw invalid("records", fmt::format("send 1 to {} records", request_records_max));
  if (!v1::Ack_IsValid(request.ack())) throw invalid("ack", "use ACK_DISK or ACK_OS");
  if (!request.has_producer()) return;
  if (!request.has_partition()) throw invalid("partition", "must be set if `producer` is set");
  if (request.producer().producer_id() < 0)
    throw invalid("producer.producer_id", "must come from InitProducer");
  if (request.producer().sequence() < 0) throw invalid("producer.sequence", "must not be negative");
}

// The result borrows from both arguments.
Record view_of(const v1::Record& message, std::vector<Header>& headers) {
  headers.clear();
  for (const v1::Header& header : message.headers()) {
    headers.push_back({header.name()});
    if (header.has_value()) headers.back().value = bytes(header.value());
  }
  Record record{.headers = headers};
  if (message.has_key()) record.key = bytes(message.key());
  if (message.has_value()) record.value = bytes(message.value());
  if (message.has_timestamp_ms())
    record.timestamp = Timestamp(stream::Millis(message.timestamp_ms()));
  return record;
}

void require_accepted(std::optional<gateway::Refusal> refusal) {
  if (!refusal) return;
  stream::Status& status = refusal->status;
  if (!refusal->fault) {
    const bool of_sequence = status.code == stream::Errc::out_of_order_sequence_number;
    throw to_failure(status, of_sequence ? "producer.sequence" : "records");
  }
  status.message = "the record" + *refusal->fault;
  throw to_failure(status, fmt::format("records[{}]", refusal->record));
}

// Each partition gets one batch, so that its records are appended atomically.
std::shared_ptr<gateway::RecordAppend> encode(const Call& call, const v1::ProduceRequest& request,
                                              stream::TopicPtr topic) {
  gateway::AppendOptions options;
  if (request.has_partition()) {
    require_partition(*topic, request.partition());
    options.partition = request.partition();
  }
  options.turn = call.context.turn++;
  options.ack = request.ack() == v1::ACK_OS ? Ack::os : Ack::disk;
  if (request.has_producer()) {
    options.batch.producer = {request.producer().producer_id(), 0};
    options.batch.base_sequence = request.producer().sequence();
  }
  const auto source = [&request](const gateway::RecordAppend::Add& add) {
    std::vector<Header> headers;
    for (const v1::Record& record : request.records()) add(view_of(record, headers), std::nullopt);
  };
  auto batches = std::make_shared<gateway::RecordAppend>(std::move(topic), options);
  require_ok(batches->encode(call.service(), call.context.topic_rules, source), "records");
  return batches;
}

void append(Call& call, const v1::ProduceRequest& request, stream::TopicPtr topic) {
  const auto batches = encode(call, request, std::move(topic));
  // Nothing is appended if one batch is invalid. The broker checks a single batch itself.
  if (batches->batch_count() > 1)
    require_accepted(batches->check(call.service(), call.context.topic_rules));
  batches->send(call, [&call, batches](const stream::Status& online) {
    require_ok(online, "topic");
    require_accepted(batches->failure());
    google::protobuf::Arena arena;
    auto& response = *v1::ProduceResponse::default_instance().New(&arena);
    for (const gateway::RecordAppend::Stored& stored : batches->stored()) {
      auto* const location = response.add_records();
      location->set_partition(stored.partition);
      location->set_offset(stored.offset);
    }
    call.reply(response);
  });
}

void create_and_append(Call& call, const v1::ProduceRequest& request) {
  require_ok(stream::check_topic_name(request.topic()), "topic");
  call.authorize_creation(request.topic());
  // A request that the new topic would refuse does not create it.
  const stream::TopicPtr planned = gateway::planned_topic(call.service(), request.topic());
  require_accepted(encode(call, request, planned)->check(call.service(), call.context.topic_rules));
  const auto kept = std::make_shared<v1::ProduceRequest>(request);
  call.audit().resolve_topic(planned->name, call.then<stream::TopicResult>(
                                                [&call, kept](const stream::TopicResult& result) {
                                                  require_ok(result.status, "topic");
                                                  append(call, *kept, result.topic);
                                                }));
}

}  // namespace

void produce(Call& call) {
  google::protobuf::Arena arena;
  const auto& request = call.request<v1::ProduceRequest>(arena);
  if (call.first_topic.empty()) call.first_topic = request.topic().substr(0, 255);
  call.authorize(Operation::write, ResourceType::topic, request.topic(), "topic");
  check_fields(request);
  if (call.service().options().auto_create_topics && !call.catalog().topic(request.topic()))
    return create_and_append(call, request);
  append(call, request, call.find_topic(Operation::write, request.topic()));
}

void init_producer(Call& call) {
  call.request<v1::InitProducerRequest>();
  const auto& access = call.context.options.security.access;
  if (access && !access->allows_any(call.caller.principal, Operation::write, ResourceType::topic))
    call.authorize(Operation::idempotent_write, ResourceType::cluster, auth::cluster_name, "");
  call.send(stream::InitProducer{}, [&call](const stream::InitProducerResult& result) {
    require_ok(result.status, "");
    v1::InitProducerResponse response;
    response.set_producer_id(result.producer.id);
    call.reply(response);
  });
}

}  // namespace varve::inline v0::grpc
