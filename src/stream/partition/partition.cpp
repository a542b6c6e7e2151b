// What local and replicated partitions share: settings, replies and what readers see.
#include "stream/partition/partition.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/base/invariant.hpp"
#include "stream/partition/local_partition.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/replicated_partition.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {

std::shared_ptr<Partition> make_partition(Context& context, const PartitionPorts& ports,
                                          TopicPartition id, const Uuid& topic_id,
                                          std::shared_ptr<const TopicSettings> settings) {
  if (!ports.replicate) {
    auto local = std::make_shared<LocalPartition>(context, ports, std::move(id), topic_id,
                                                  std::move(settings));
    local->damage().attach(local);
    return local;
  }
  auto replica = std::make_shared<ReplicatedPartition>(context, ports, std::move(id), topic_id,
                                                       std::move(settings));
  replica->damage().attach(replica);
  replica->start();
  return replica;
}

Result<void> erase_partition(Volume& volume, const TopicPartition& id, const Uuid& topic_id) {
  const std::string folder = Partition::folder_name(id, topic_id);
  VARVE_TRY(volume.remove(folder));
  return remove_producer_snapshot(volume, folder);
}

Partition::Partition(Context& context, const PartitionPorts& ports, TopicPartition id,
                     const Uuid& topic_id, std::shared_ptr<const TopicSettings> settings)
    : context_(context),
      ports_(ports),
      id_(std::move(id)),
      topic_id_(topic_id),
      folder_(folder_name(id_, topic_id)),
      strand_(context.executor),
      settings_(std::move(settings)) {}

std::string Partition::folder_name(const TopicPartition& id, const Uuid& topic_id) {
  // A file name has at most 255 bytes. The topic's id keeps a shortened name unique.
  return fmt::format("{:.200}-{}.{}", id.topic, id.partition, to_text(topic_id));
}

PartitionLogSpec Partition::log_spec() const {
  PartitionLogSpec spec{id_, topic_id_, folder_};
  Options& options = spec.options;
  options.segment_bytes = settings_->segment_bytes;
  options.batch_bytes_max = settings_->segment_bytes - TopicSettings::segment_overhead_bytes;
  options.segment_age = settings_->segment_age;
  options.reserve_bytes = 16u << 10;
  options.codecs = compress::all_codecs();
  options.codecs.push_back(batch_codec());
  options.cipher = context_.options.cipher;
  options.logger = context_.options.logger;
  options.environment = context_.options.environment;
  return spec;
}

Result<void> Partition::apply_policies() {
  if (!log_) return {};
  // A cluster of release 0.1 did not store a tiering default with its topics.
  const bool was_tiered = ports_.replicate && ports_.tiering && !settings_->compaction &&
                          ports_.tiering->was_tiered(*log_);
  if (settings_->tiered || was_tiered) return apply_tiering();
  std::optional<Compaction> compaction = settings_->compaction;
  if (compaction) {
    // The hooks may use `this`, because the log is closed before the partition is destroyed.
    // Rewritten batches lose their producer, so compaction also stays below the snapshot.
    compaction->limit = [this] {
      const std::lock_guard lock(mutex_);
      const std::int64_t limit =
          producers_.stable_offset(std::min(snapshot_offset_, high_watermark_));
      return Offset{static_cast<std::uint64_t>(limit)};
    };
    compaction->discard = [this](const BatchView& view) {
      const auto stored = view_stored(view);
      if (!stored || !stored->header.transactional() || stored->header.control()) return false;
      const std::lock_guard lock(mutex_);
      return producers_.is_aborted(stored->header.producer.id, stored->header.base_offset);
    };
  }
  return log_->set_policies(settings_->retention, compaction);
}

// Readers must know the archive before local retention deletes anything.
Result<void> Partition::apply_tiering() {
  if (!archive_) {
    VARVE_TRY_ASSIGN(auto archive, ports_.tiering->attach(weak_from_this(), folder_));
    VARVE_TRY(archive->configure(*log_, settings_->retention));
    const std::lock_guard lock(mutex_);
    archive_ = std::move(archive);
  } else {
    VARVE_TRY(archive_->configure(*log_, settings_->retention));
  }
  return log_->set_policies(settings_->local_retention, std::nullopt);
}

std::optional<StoredBatch> Partition::accept(const ProduceRequest& request,
                                             ProduceResult& result) const {
  BatchRules rules = settings_->rules;
  rules.allow_zstd = request.allow_zstd;
  auto batch = accept_batch(request.batch, rules, context_.now_ms(), result.record_errors);
  if (batch) return *std::move(batch);
  result.status = to_status(batch.error());
  return std::nullopt;
}

ProduceResult Partition::produced(const BatchHeader& header, std::int64_t base_offset) const {
  ProduceResult result{{}, base_offset};
  result.log_start_offset = log_ ? log_->start_offset() : 0;
  if (archive_)
    result.log_start_offset = std::min(result.log_start_offset, archive_->start_offset());
  result.log_start_offset = std::max(result.log_start_offset, deleted_below_.load());
  if (header.log_append_time()) result.log_append_time = header.max_timestamp;
  return result;
}

OffsetResult Partition::check_deletion(const PartitionView& now, std::int64_t offset) const {
  if (!now.status.ok()) return {now.status};
  if (!settings_->deletes)
    return {{Errc::policy_violation, "the topic's cleanup.policy lacks 'delete'"}};
  const std::int64_t start = offset == -1 ? now.high_watermark : offset;
  if (start >= 0 && start <= now.high_watermark) return {{}, start};
  return {{Errc::offset_out_of_range,
           fmt::format("offset {} is outside [0, {}]", offset, now.high_watermark)}};
}

Result<void> Partition::check_state(std::optional<std::int64_t> producer_id) const {
  std::unique_lock lock(mutex_);
  auto rule = producer_id ? producers_.violation(end_, *producer_id) : producers_.violation(end_);
  if (high_watermark_ > end_) rule = "the high watermark is not beyond the applied batches";
  // A follower's log may be in the middle of a reset.
  if (status_.ok() && log_ && end_ > log_->end_offset()) rule = "the log holds all applied batches";
  lock.unlock();
  return check_invariant(context_, folder_, !rule, rule.value_or(""));
}

std::int32_t Partition::coordinator_epoch(std::int64_t producer_id) const {
  const std::lock_guard lock(mutex_);
  const auto producer = producers_.describe(producer_id);
  return producer ? producer->coordinator_epoch : 0;
}

void Partition::count_append(const BatchHeader& header) {
  const auto count = static_cast<std::uint64_t>(header.count);
  records_in_ += count;
  bytes_in_ += header.size;
  context_.counters.records_in += count;
  context_.counters.bytes_in += header.size;
  ++context_.counters.batches_in;
}

void Partition::log_offline(const Status& status) {
  ++context_.counters.partitions_offline;
  context_.log(LogLevel::error, "partition_offline",
               {{"topic", id_.topic},
                {"partition", std::int64_t{id_.partition}},
                {"error", status.message}});
}

void Partition::log_online() {
  --context_.counters.partitions_offline;
  context_.log(LogLevel::info, "partition_online",
               {{"topic", id_.topic}, {"partition", std::int64_t{id_.partition}}});
}

void Partition::log_orphan(std::int64_t first_offset) const {
  context_.log(LogLevel::warn, "orphan_transaction_aborted",
               {{"topic", id_.topic},
                {"partition", std::int64_t{id_.partition}},
                {"first_offset", first_offset}});
}

void Partition::log_snapshot_failure(const Error& error) const {
  context_.log(LogLevel::warn, "producer_snapshot_failed",
               {{"folder", folder_}, {"error", error.message()}});
}

void Partition::expire_producers() {
  strand_.post([this, self = shared_from_this()] {
    if (!log_) return;
    const std::int64_t idle_since =
        context_.now_ms() - context_.options.transactions.producer_expiration.count();
    const std::lock_guard lock(mutex_);
    producers_.expire(idle_since, log_->start_offset());
  });
}

bool Partition::ensure(bool holds, std::string_view rule) {
  if (const auto checked = check_invariant(context_, folder_, holds, rule); !checked)
    strand_.post([self = shared_from_this(), error = checked.error()] { self->go_offline(error); });
  return holds;
}

void Partition::with_view(std::function<void(const PartitionView&)> use) {
  settle([self = shared_from_this(), use = std::move(use)](const Status& status) {
    self->context_.executor.post(
        [self, use, status] { use(status.ok() ? self->view() : PartitionView{status}); });
  });
}

void Partition::handle(ListOffset request, Done<OffsetResult> done) {
  with_view([request = std::move(request), done = std::move(done)](const PartitionView& now) {
    if (!searches_archive(now, request)) return done(find_offset(now, request));
    now.archive->post([now, request, done] { done(find_offset(now, request)); });
  });
}

void Partition::handle(EndOfEpoch request, Done<OffsetResult> done) {
  with_view([request = std::move(request), done = std::move(done)](const PartitionView& now) {
    Status status = now.check(request.current_epoch);
    done(status.ok() ? find_epoch_end(now, request.epoch) : OffsetResult{std::move(status)});
  });
}

PartitionView Partition::view() const {
  const std::lock_guard lock(mutex_);
  return status_.ok() ? locked_view() : PartitionView{status_};
}

PartitionView Partition::replica_view() const {
  const std::lock_guard lock(mutex_);
  return locked_view();
}

PartitionView Partition::locked_view() const {
  if (!log_) return {status_};
  const std::int64_t deleted = std::min(deleted_below_.load(), high_watermark_);
  // Retention may have deleted records that are durable but not published yet.
  const std::int64_t start = std::max(log_->start_offset(), deleted);
  const std::int64_t high = std::max(start, high_watermark_);
  PartitionView now{status_,      log_,
                    start,        std::max(start, producers_.stable_offset(high)),
                    high,         std::max(high, end_),
                    leader_epoch_};
  now.archive = archive_;
  now.local_start = start;
  now.damage = damage_;
  now.replicated = ports_.replicate != nullptr;
  if (archive_) now.start = std::min(start, std::max(archive_->start_offset(), deleted));
  return now;
}

std::vector<AbortedTransaction> Partition::aborted(std::int64_t begin, std::int64_t end) const {
  const std::lock_guard lock(mutex_);
  return producers_.aborted(begin, end);
}

PartitionDescription Partition::describe(bool with_producers) const {
  const PartitionView now = replica_view();
  PartitionDescription description{id_, now.status};
  description.folder = folder_;
  description.records_in = records_in_;
  description.bytes_in = bytes_in_;
  description.bytes_out = bytes_out_;
  description.size_bytes = now.log ? now.log->size_bytes() : 0;
  description.damage = damage_->ranges();
  if (!now.status.ok()) return description;
  description.status.message = describe_damage(description.damage);
  description.log_start_offset = now.start;
  description.high_watermark = now.high_watermark;
  description.last_stable_offset = now.stable;
  const std::lock_guard lock(mutex_);
  if (with_producers) description.producers = producers_.describe();
  return description;
}

Result<std::string> Partition::export_producers() const {
  const std::lock_guard lock(mutex_);
  if (!status_.ok()) return status_.error();
  return producers_.encode(end_);
}

void Partition::watch(std::shared_ptr<Watcher> watcher) {
  const std::lock_guard lock(mutex_);
  watchers_.insert(std::move(watcher));
}

void Partition::unwatch(const std::shared_ptr<Watcher>& watcher) {
  const std::lock_guard lock(mutex_);
  watchers_.erase(watcher);
}

void Partition::wake_watchers(Deferred& after) const {
  for (const auto& watcher : watchers_) after.add([watcher] { watcher->wake(); });
}

}  // namespace varve::inline v0::stream
