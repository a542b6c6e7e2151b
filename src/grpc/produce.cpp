// Produce, ProduceStream and InitProducer.
#include <atomic>
#include <map>
#include <vector>

#include <fmt/format.h>

#include "grpc/handlers.hpp"
#include "stream/format/records.hpp"
#include "stream/topic/batch_check.hpp"
#include "varve/stream/partitioner.hpp"
#include "varve/v1/broker.pb.h"

namespace varve::inline v0::grpc {
namespace {

constexpr int request_records_max = 100'000;

// The records of a request that go to one partition.
struct Part {
  stream::BatchBuilder builder{};
  std::vector<int> indexes{};  // in the request
  stream::Buffer batch{};
  stream::ProduceResult result{};
};
using Parts = std::map<std::int32_t, Part>;

struct Appending {
  std::string topic{};
  Ack ack = Ack::disk;
  Parts parts{};
  int records = 0;
  std::atomic<std::size_t> pending{0};
};

void check_fields(const v1::ProduceRequest& request) {
  if (request.records().empty() || request.records_size() > request_records_max)
    throw invalid("records", fmt::format("send 1 to {} records", request_records_max));
  if (!v1::Ack_IsValid(request.ack())) throw invalid("ack", "use ACK_DISK or ACK_OS");
  for (int index = 0; index < request.records_size(); ++index)
    if (request.records(index).timestamp_ms() < 0)
      throw invalid(fmt::format("records[{}].timestamp_ms", index), "must not be negative");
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

void require_accepted(const Part& part, stream::ProduceResult result) {
  if (result.status.ok()) return;
  if (result.record_errors.empty()) {
    const bool of_sequence = result.status.code == stream::Errc::out_of_order_sequence_number;
    throw to_failure(result.status, of_sequence ? "producer.sequence" : "records");
  }
  // The broker's message, "record N ...", counts within the batch.
  const stream::RecordError& error = result.record_errors.front();
  const std::size_t prefix = fmt::formatted_size("record {}", error.index);
  result.status.message = "the record" + error.message.substr(prefix);
  const int index = part.indexes.at(static_cast<std::size_t>(error.index));
  throw to_failure(result.status, fmt::format("records[{}]", index));
}

Parts encode(const Call& call, const v1::ProduceRequest& request,
             const stream::TopicMetadata& topic) {
  if (request.has_partition()) require_partition(topic, request.partition());
  const auto count = static_cast<std::uint32_t>(topic.partitions.size());
  const std::uint32_t keyless = call.context.turn++ % count;
  const Timestamp now = call.service().options().environment->now();
  Parts parts;
  std::vector<Header> headers;
  for (int index = 0; index < request.records_size(); ++index) {
    const Record record = view_of(request.records(index), headers);
    std::int32_t partition = request.partition();
    if (!request.has_partition())
      partition = static_cast<std::int32_t>(
          record.key ? stream::partition_for_key(*record.key, count) : keyless);
    Part& part = parts[partition];
    part.builder.add(record, now);
    part.indexes.push_back(index);
  }
  stream::BatchOptions options;
  if (request.has_producer()) {
    options.producer = {request.producer().producer_id(), 0};
    options.base_sequence = request.producer().sequence();
  }
  for (auto& [partition, part] : parts) {
    auto batch = part.builder.finish(options);
    if (!batch) throw to_failure(stream::to_status(batch.error()), "records");
    part.batch = *std::move(batch);
  }
  return parts;
}

void check_parts(const Call& call, const Parts& parts, const stream::TopicMetadata& topic) {
  for (const auto& [partition, part] : parts)
    require_accepted(part, stream::check_batch(call.service(), topic, part.batch));
}

void reply_with_locations(Call& call, const Appending& appending) {
  v1::ProduceResponse response;
  for (int index = 0; index < appending.records; ++index) response.add_records();
  for (const auto& [partition, part] : appending.parts) {
    require_accepted(part, part.result);
    std::int64_t offset = part.result.base_offset;
    for (const int index : part.indexes) {
      response.mutable_records(index)->set_partition(partition);
      response.mutable_records(index)->set_offset(offset++);
    }
  }
  call.reply(response);
}

void submit(Call& call, const std::shared_ptr<Appending>& appending) {
  appending->pending = appending->parts.size();
  const std::shared_ptr<stream::Service> service = call.context.service;
  for (auto& entry : appending->parts) {
    Part* const part = &entry.second;
    service->produce(
        stream::make_produce_request({appending->topic, entry.first}, std::move(part->batch),
                                     appending->ack),
        call.then<stream::ProduceResult>([&call, appending, part](stream::ProduceResult result) {
          part->result = std::move(result);
          if (--appending->pending == 0) reply_with_locations(call, *appending);
        }));
  }
}

void append(Call& call, const v1::ProduceRequest& request, const stream::TopicMetadata& topic) {
  using Descriptions = std::vector<stream::PartitionDescription>;
  const auto appending = std::make_shared<Appending>();
  appending->topic = topic.name;
  appending->ack = request.ack() == v1::ACK_OS ? Ack::os : Ack::disk;
  appending->parts = encode(call, request, topic);
  appending->records = request.records_size();
  if (appending->parts.size() == 1) return submit(call, appending);

  // Nothing is appended if one batch is invalid or one partition is offline.
  check_parts(call, appending->parts, topic);
  std::vector<stream::TopicPartition> partitions;
  partitions.reserve(appending->parts.size());
  for (const auto& entry : appending->parts) partitions.push_back({topic.name, entry.first});
  const auto described = [&call, appending](const Descriptions& all) {
    for (const stream::PartitionDescription& one : all) require_ok(one.status, "topic");
    submit(call, appending);
  };
  call.service().describe_partitions(std::move(partitions), false,
                                     call.then<Descriptions>(described));
}

void create_and_append(Call& call, v1::ProduceRequest request) {
  require_ok(stream::check_topic_name(request.topic()), "topic");
  call.authorize_creation(request.topic());
  // A request that the new topic would refuse does not create it.
  stream::TopicMetadata planned{.name = request.topic()};
  planned.partitions.resize(call.service().options().default_partitions);
  check_parts(call, encode(call, request, planned), planned);
  const auto kept = std::make_shared<v1::ProduceRequest>(std::move(request));
  call.service().resolve_topic(
      planned.name, true,
      call.then<stream::TopicResult>([&call, kept](const stream::TopicResult& result) {
        require_ok(result.status, "topic");
        append(call, *kept, *result.topic);
      }));
}

}  // namespace

void produce(Call& call) {
  auto request = call.request<v1::ProduceRequest>();
  if (call.first_topic.empty()) call.first_topic = request.topic().substr(0, 255);
  call.authorize(Operation::write, ResourceType::topic, request.topic(), "topic");
  check_fields(request);
  if (call.service().options().auto_create_topics && !call.service().topic(request.topic()))
    return create_and_append(call, std::move(request));
  append(call, request, *call.find_topic(Operation::write, request.topic()));
}

void init_producer(Call& call) {
  call.request<v1::InitProducerRequest>();
  const auto& access = call.context.options.security.access;
  if (access && !access->allows_any(call.principal, Operation::write, ResourceType::topic))
    call.authorize(Operation::idempotent_write, ResourceType::cluster, auth::cluster_name, "");
  call.service().init_producer(
      {}, call.then<stream::InitProducerResult>([&call](const stream::InitProducerResult& result) {
        require_ok(result.status, "");
        v1::InitProducerResponse response;
        response.set_producer_id(result.producer.id);
        call.reply(response);
      }));
}

}  // namespace varve::inline v0::grpc
