#include "gateway/record_append.hpp"

#include <map>
#include <set>

#include "common/legacy_error_texts.hpp"
#include "varve/stream/partitioner.hpp"

namespace varve::inline v0::gateway {

stream::TopicPtr planned_topic(const stream::Service& service, const std::string& name) {
  auto planned = std::make_shared<stream::TopicMetadata>();
  planned->name = name;
  planned->partitions.resize(service.options().default_partitions);
  return planned;
}

std::int32_t choose_partition(const stream::TopicMetadata& topic, const std::optional<Bytes>& key,
                              std::uint32_t turn) {
  const auto count = static_cast<std::uint32_t>(topic.partitions.size());
  if (key) return static_cast<std::int32_t>(stream::partition_for_key(*key, count));
  return static_cast<std::int32_t>(turn % count);
}

stream::Status RecordAppend::encode(const stream::Service& service, TopicRules& rules,
                                    std::size_t count, const RecordAt& at,
                                    const PartitionAt& partition_at) {
  constexpr std::size_t batch_header_bytes = 61;
  struct Open {
    stream::BatchBuilder builder{};
    std::vector<std::size_t> records{};
  };
  const auto seal = [this](std::int32_t partition, Open& batch) -> stream::Status {
    auto encoded = batch.builder.finish(options_.batch);
    if (!encoded) return stream::to_status(encoded.error());
    batches_.push_back({partition, std::exchange(batch.records, {}), *std::move(encoded)});
    return {};
  };
  const std::size_t bytes_max =
      options_.split ? rules.of(service, *topic_).value_or(stream::BatchRules()).bytes_max : 0;
  const Timestamp now = service.options().environment->now();
  std::map<std::int32_t, Open> filling;
  std::vector<Header> headers;
  stored_.reserve(count);
  for (std::size_t index = 0; index < count; ++index) {
    const Record record = at(index, headers);
    std::optional<std::int64_t> asked = options_.partition;
    if (!asked && partition_at) asked = partition_at(index);
    const std::int32_t to = asked ? static_cast<std::int32_t>(*asked)
                                  : choose_partition(*topic_, record.key, options_.turn);
    Open& open = filling[to];
    if (options_.split && !open.records.empty() &&
        batch_header_bytes + open.builder.size_bytes() + stream::BatchBuilder::bytes_max(record) >
            bytes_max) {
      if (stream::Status sealed = seal(to, open); !sealed.ok()) return sealed;
    }
    open.builder.add(record, now);
    open.records.push_back(index);
    stored_.push_back({to, -1, record.timestamp.value_or(now).time_since_epoch().count()});
  }
  for (auto& [to, open] : filling)
    if (stream::Status sealed = seal(to, open); !sealed.ok()) return sealed;
  return {};
}

std::optional<Refusal> RecordAppend::check(const stream::Service& service,
                                           TopicRules& rules) const {
  const Result<stream::BatchRules> resolved = rules.of(service, *topic_);
  for (const Batch& batch : batches_) {
    if (!resolved) return refusal_of(batch, {stream::to_status(resolved.error())});
    const stream::ProduceResult checked = stream::check_batch(service, *resolved, batch.bytes);
    if (!checked.status.ok()) return refusal_of(batch, checked);
  }
  return std::nullopt;
}

std::optional<Refusal> RecordAppend::failure() const {
  for (const Batch& batch : batches_)
    if (!batch.result.status.ok()) return refusal_of(batch, batch.result);
  return std::nullopt;
}

std::vector<stream::TopicPartition> RecordAppend::partitions() const {
  std::set<stream::TopicPartition> used;
  for (const Batch& batch : batches_) used.insert({topic_->name, batch.partition});
  return {used.begin(), used.end()};
}

void RecordAppend::note_result(Batch& batch, stream::ProduceResult result) {
  batch.result = std::move(result);
  if (!batch.result.status.ok()) return;
  std::int64_t offset = batch.result.base_offset;
  for (const std::size_t index : batch.records) {
    stored_[index].offset = offset++;
    if (batch.result.log_append_time >= 0) stored_[index].timestamp = batch.result.log_append_time;
  }
}

Refusal RecordAppend::refusal_of(const Batch& batch, const stream::ProduceResult& result) {
  if (result.record_errors.empty()) return {result.status, batch.records.front()};
  // The broker's message, "record N ...", counts within the batch.
  const stream::RecordError& error = result.record_errors.front();
  return {result.status, batch.records.at(static_cast<std::size_t>(error.index)),
          legacy::without_record_index(error.message, error.index)};
}

}  // namespace varve::inline v0::gateway
