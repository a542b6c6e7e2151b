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
                                    const Source& source) {
  constexpr std::size_t batch_header_bytes = 61;
  struct Open {
    stream::BatchBuilder builder{};
    std::vector<std::size_t> records{};
  };
  stream::Status status;
  const auto seal = [this, &status](std::int32_t partition, Open& batch) {
    auto encoded = batch.builder.finish(options_.batch);
    if (encoded)
      batches_.push_back({partition, std::exchange(batch.records, {}), *std::move(encoded)});
    else
      status = stream::to_status(encoded.error());
  };
  const std::size_t bytes_max =
      options_.split ? rules.of(service, *topic_).value_or(stream::BatchRules()).bytes_max : 0;
  const Timestamp now = service.options().environment->now();
  std::map<std::int32_t, Open> filling;
  source([&](const Record& record, std::optional<std::int32_t> asked) {
    if (options_.partition) asked = static_cast<std::int32_t>(*options_.partition);
    const std::int32_t to = asked ? *asked : choose_partition(*topic_, record.key, options_.turn);
    Open& open = filling[to];
    if (status.ok() && options_.split && !open.records.empty() &&
        batch_header_bytes + open.builder.size_bytes() + stream::BatchBuilder::bytes_max(record) >
            bytes_max)
      seal(to, open);
    open.builder.add(record, now);
    open.records.push_back(stored_.size());
    stored_.push_back({to, -1, record.timestamp.value_or(now).time_since_epoch().count()});
  });
  for (auto& [to, open] : filling)
    if (status.ok()) seal(to, open);
  return status;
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
