#include "stream/node/basic_service.hpp"

#include <algorithm>
#include <utility>

#include "stream/partition/fetch.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t values_bytes_max = 256u << 10;

}  // namespace

std::string value_key(std::string_view space, std::string_view key) {
  return std::string(value_prefix) + std::string(space) + "/" + std::string(key);
}

Status prepare_values(std::string_view space, std::vector<KeyValue>& changes) {
  if (space.empty() || space.find('/') != std::string::npos)
    return {Errc::invalid_request, "a space needs a name without '/'"};
  std::size_t size = 0;
  for (KeyValue& change : changes) {
    size += change.key.size() + (change.value ? change.value->size() : 0);
    change.key = value_key(space, change.key);
  }
  if (size > values_bytes_max)
    return {Errc::message_too_large, "one write of values is limited to 256 KiB"};
  return {};
}

BasicService::BasicService(std::shared_ptr<Volume> volume, BrokerOptions options)
    : context_{std::move(options), std::move(volume), {}, {}, {}, {}} {}

Status BasicService::missing(const TopicPartition& id) const { return unknown_partition(id); }

void BasicService::schedule_expiration() {
  context_.executor.at(Clock::now() + context_.options.expiration_interval, [this] {
    context_.executor.post([this] {
      schedule_expiration();
      expire();
    });
  });
}

TierMetrics BasicService::tier_metrics() const {
  return partition_ports_.tiering ? partition_ports_.tiering->metrics() : TierMetrics();
}

void BasicService::resolve_topic(std::string name, bool create, Done<TopicResult> done) {
  if (TopicPtr found = topic(name)) return done({{}, std::move(found)});
  if (Status status = check_topic_name(name); !status.ok()) return done({std::move(status)});
  if (!create || !context_.options.auto_create_topics) return done({unknown_topic(name)});
  create_topic({name}, [this, name, done = std::move(done)](TopicResult result) {
    if (result.status.code != Errc::topic_already_exists) return done(std::move(result));
    resolve_topic(name, false, done);
  });
}

std::vector<ConfigEntry> BasicService::describe_config(const TopicMetadata& topic) const {
  return describe_settings(topic.config, context_.options);
}

std::vector<ConfigEntry> BasicService::describe_broker_config() const {
  return describe_broker_settings(context_.options);
}

void BasicService::produce(ProduceRequest request, Done<ProduceResult> done) {
  const auto partition = find_partition(request.to);
  if (partition) return partition->produce(std::move(request), std::move(done));
  ++context_.counters.batches_refused;
  done({missing(request.to)});
}

Cancel BasicService::fetch(FetchRequest request, Done<FetchResult> done) {
  std::vector<std::shared_ptr<Partition>> partitions;
  std::vector<Status> reasons;
  for (const FetchPartition& one : request.partitions) {
    if (partitions.emplace_back(find_partition(one.from))) continue;
    reasons.resize(request.partitions.size());
    reasons[partitions.size() - 1] = missing(one.from);
  }
  return start_fetch(context_, std::move(request), std::move(partitions), std::move(done),
                     std::move(reasons));
}

void BasicService::list_offset(ListOffsetRequest request, Done<OffsetResult> done) {
  const auto partition = find_partition(request.of);
  if (!partition) return done({missing(request.of)});
  partition->list_offset(std::move(request), std::move(done));
}

void BasicService::end_of_epoch(TopicPartition of, std::int32_t epoch, std::int32_t current_epoch,
                                Done<OffsetResult> done) {
  const auto partition = find_partition(of);
  if (!partition) return done({missing(of)});
  partition->end_of_epoch(epoch, current_epoch, std::move(done));
}

void BasicService::delete_records(TopicPartition of, std::int64_t offset, Done<OffsetResult> done) {
  const auto partition = find_partition(of);
  if (!partition) return done({missing(of)});
  partition->delete_records(offset, std::move(done));
}

void BasicService::describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                                       Done<std::vector<PartitionDescription>> done) {
  const Gather<PartitionDescription> all(partitions.size(), std::move(done));
  for (std::size_t i = 0; i < partitions.size(); ++i) {
    if (const auto partition = find_partition(partitions[i])) {
      partition->settle([partition, with_producers, slot = all.slot(i)](const Status&) {
        slot(partition->describe(with_producers));
      });
    } else {
      all.slot(i)({partitions[i], missing(partitions[i])});
    }
  }
}

void BasicService::group_lag(std::string group, Done<std::vector<PartitionLag>> done) {
  fetch_offsets(
      {std::move(group)}, [this, done = std::move(done)](const FetchOffsetsResult& fetched) {
        const Gather<PartitionLag> all(fetched.offsets.size(), done);
        std::size_t index = 0;
        for (const CommittedOffset& one : fetched.offsets) {
          const auto partition = find_partition(one.partition);
          if (!partition) {
            all.slot(index++)({one.partition, one.offset});
            continue;
          }
          partition->with_view([one, slot = all.slot(index++)](const PartitionView& view) {
            if (!view.status.ok()) return slot({one.partition, one.offset});
            const std::int64_t next = std::clamp(one.offset, view.start, view.high_watermark);
            slot({one.partition, one.offset, view.high_watermark, view.high_watermark - next});
          });
        }
      });
}

std::vector<KeyValue> BasicService::values(std::string_view space) const {
  const std::string prefix = value_key(space, "");
  std::vector<KeyValue> found = scan_metadata(prefix);
  for (KeyValue& one : found) one.key.erase(0, prefix.size());
  return found;
}

}  // namespace varve::inline v0::stream
