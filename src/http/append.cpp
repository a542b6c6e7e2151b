#include "http/append.hpp"

#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "stream/format/records.hpp"
#include "stream/topic/batch_check.hpp"
#include "varve/stream/partitioner.hpp"

namespace varve::inline v0::http {

void authorize_append(const Call& call, const std::string& topic) {
  call.authorize(Operation::write, ResourceType::topic, topic);
  if (call.service().topic(topic)) return;
  if (const stream::Status valid = stream::check_topic_name(topic); !valid.ok())
    throw Failure(valid, "topic");
  if (!call.service().options().auto_create_topics)
    throw Failure(404, "unknown_topic",
                  fmt::format("the topic {} does not exist; create it first", in_quotes(topic)));
  call.authorize_creation(topic);
}

void open_topic(Call& call, const std::string& topic, std::function<void(stream::TopicPtr)> next) {
  authorize_append(call, topic);
  if (stream::TopicPtr found = call.service().topic(topic)) return next(std::move(found));
  call.authorize_creation(topic);  // it may have been deleted since the check above
  call.service().resolve_topic(
      topic, true,
      call.then<stream::TopicResult>([next = std::move(next)](stream::TopicResult result) {
        require_ok(result.status);
        next(std::move(result.topic));
      }));
}

void Append::prepare(const stream::Service& service, stream::TopicPtr topic) {
  topic_ = std::move(topic);
  if (partition) existing_partition(*topic_, *partition);
  encode(service);
  records = std::vector<json_form::JsonRecord>();
  for (const Batch& batch : batches_) check(service, batch);
}

void Append::check_new_topic(const stream::Service& service, const std::string& name) const {
  if (service.topic(name)) return;
  const auto planned = std::make_shared<stream::TopicMetadata>();
  planned->name = name;
  planned->partitions.resize(service.options().default_partitions);
  Append trial = *this;
  trial.prepare(service, planned);
}

// A partition gets several batches if its records exceed the topic's max.message.bytes.
void Append::encode(const stream::Service& service) {
  constexpr std::size_t batch_header_bytes = 61;
  struct Open {
    stream::BatchBuilder builder{};
    std::vector<std::size_t> records{};
  };
  const auto seal = [this](std::int32_t to, Open& open) {
    auto encoded = open.builder.finish();
    if (!encoded) throw Failure(stream::to_status(encoded.error()));
    batches_.push_back({to, std::exchange(open.records, {}), *std::move(encoded)});
  };
  const std::size_t bytes_max = stream::batch_bytes_max(service, *topic_);
  const auto count = static_cast<std::uint32_t>(topic_->partitions.size());
  const Timestamp now = service.options().environment->now();
  std::map<std::int32_t, Open> filling;
  std::vector<Header> headers;
  for (std::size_t index = 0; index < records.size(); ++index) {
    const Record record = records[index].view(headers);
    const std::int64_t chosen =
        record.key ? stream::partition_for_key(*record.key, count) : turn % count;
    const auto to = static_cast<std::int32_t>(partition.value_or(chosen));
    Open& open = filling[to];
    const std::size_t size =
        batch_header_bytes + open.builder.size_bytes() + stream::BatchBuilder::bytes_max(record);
    if (!open.records.empty() && size > bytes_max) seal(to, open);
    open.builder.add(record, now);
    open.records.push_back(index);
    stored.push_back({to, -1, record.timestamp.value_or(now).time_since_epoch().count()});
  }
  for (auto& [to, open] : filling) seal(to, open);
}

void Append::check(const stream::Service& service, const Batch& batch) const {
  stream::ProduceResult checked = stream::check_batch(service, *topic_, batch.bytes);
  if (checked.status.ok()) return;
  std::size_t index = batch.records.front();
  if (!checked.record_errors.empty()) {
    // The broker's message, "record N ...", counts within the batch.
    const stream::RecordError& error = checked.record_errors.front();
    index = batch.records.at(static_cast<std::size_t>(error.index));
    const std::size_t prefix = fmt::formatted_size("record {}", error.index);
    checked.status.message = fmt::format("record {}{}", index, error.message.substr(prefix));
  }
  throw Failure(checked.status, fmt::format("records[{}]", index));
}

// Otherwise each retry of a request would append again to the partitions that are online.
void Append::send(Call& call, const std::function<void()>& next) {
  using Described = std::vector<stream::PartitionDescription>;
  std::set<stream::TopicPartition> used;
  for (const Batch& batch : batches_) used.insert({topic_->name, batch.partition});
  if (used.size() <= 1) return send_batches(call, next);
  const auto described = [self = shared_from_this(), &call, next](const Described& all) {
    for (const stream::PartitionDescription& one : all) require_ok(one.status);
    self->send_batches(call, next);
  };
  call.service().describe_partitions(std::vector<stream::TopicPartition>(used.begin(), used.end()),
                                     false, call.then<Described>(described));
}

void Append::send_batches(Call& call, const std::function<void()>& next) {
  pending_ = batches_.size();
  if (pending_ == 0) return next();
  for (Batch& batch : batches_) {
    const auto done = [self = shared_from_this(), &batch, next](stream::ProduceResult result) {
      self->note_result(batch, std::move(result));
      if (--self->pending_ == 0) next();
    };
    call.service().produce(
        stream::make_produce_request({topic_->name, batch.partition}, std::move(batch.bytes), ack),
        call.then<stream::ProduceResult>(done));
  }
}

void Append::note_result(const Batch& batch, stream::ProduceResult result) {
  if (!result.status.ok()) {
    if (status.ok()) status = std::move(result.status);
    return;
  }
  for (const std::size_t index : batch.records) {
    stored[index].offset = result.base_offset++;
    if (result.log_append_time >= 0) stored[index].timestamp = result.log_append_time;
  }
}

}  // namespace varve::inline v0::http
