#include "stream/node/local_catalog.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/api/service.hpp"
#include "stream/format/wire.hpp"
#include "stream/node/settled_bounds.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/write_cache.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* cluster_key = "cluster";
constexpr std::size_t concurrent_opens = 2;

std::string deleted_key(const TopicMetadata& topic) {
  return std::string(deleted_prefix) + to_text(topic.id);
}

Status check_one_copy(std::int32_t replicas) {
  if (replicas <= 1) return {};
  return {Errc::invalid_replication_factor,
          "the topic asks for " + std::to_string(replicas) +
              " replicas, but this broker is not part of a cluster and keeps one copy; start a "
              "cluster, or use 1"};
}

void close_partitions(const LocalCatalog::Partitions& partitions, const Status& reason,
                      Done<Status> done) {
  const Gather<Status> closed(partitions.size(), [done = std::move(done)](const auto& statuses) {
    done(first_failure(statuses));
  });
  for (std::size_t i = 0; i < partitions.size(); ++i) partitions[i]->close(reason, closed.slot(i));
}

}  // namespace

LocalCatalog::LocalCatalog(Context& context, Table& metadata, const PartitionPorts& ports,
                           std::function<void(const Uuid&)> on_deleted)
    : Catalog(context.options),
      context_(context),
      metadata_(metadata),
      ports_(ports),
      on_deleted_(std::move(on_deleted)),
      strand_(context.executor) {}

Result<void> LocalCatalog::load_cluster_id() {
  if (!metadata_.get(cluster_key)) {
    std::string value = WireWriter::versioned().uuid(context_.random_uuid()).take();
    VARVE_TRY(metadata_.write_now({{cluster_key, std::move(value)}}).result());
  }
  const std::string stored = *metadata_.get(cluster_key);
  WireReader in = WireReader::versioned(stored);
  cluster_id_ = to_text(in.uuid());
  if (!in.done()) return metadata_.undecodable();
  return {};
}

Result<void> LocalCatalog::load() {
  context_.capacity.open(false);
  for (const KeyValue& entry : metadata_.scan(topic_prefix)) {
    auto topic = decode_topic(*entry.value);
    if (!topic) return metadata_.undecodable();
    const auto settings = resolve_settings(topic->config, context_.options);
    if (!settings) {
      return Error(varve::Errc::invalid_argument,
                   fmt::format("topic '{}': {}", topic->name, settings.error().context()));
    }
    if (settings->tiered && !is_tiered(topic->config)) {  // by a new default, which update() stores
      VARVE_TRY(update(*std::move(topic), false));
      continue;
    }
    install(std::make_shared<const TopicMetadata>(*std::move(topic)), *settings);
  }
  context_.capacity.set_load(partition_count_);
  if (!Restore::is_due(context_, metadata_)) return {};
  // Any log of a restored or salvaged directory may be shorter than its readers have seen it.
  for (const TopicPtr& one : topics())
    for (std::int32_t i = 0; i < std::ssize(one->partitions); ++i)
      begin_epoch_at_opening(context_, Partition::folder_name({one->name, i}, one->id));
  return {};
}

void LocalCatalog::start() {
  const auto all = std::make_shared<const Partitions>(partitions());
  if (!all->empty()) context_.reserve.establish(*context_.volume);
  for (std::size_t i = 0; i < concurrent_opens; ++i) open_next(all, i);
  for (const KeyValue& entry : metadata_.scan(deleted_prefix)) {
    if (auto topic = decode_topic(*entry.value))
      strand_.post([this, deleted = *std::move(topic)] { erase_files(deleted); });
  }
}

// A few at a time, so that a request for one partition does not queue behind all the others.
void LocalCatalog::open_next(const std::shared_ptr<const Partitions>& all, std::size_t index) {
  if (index >= all->size() || context_.closed) return;
  (*all)[index]->settle(
      [this, all, index](const Status&) { open_next(all, index + concurrent_opens); });
}

Status LocalCatalog::close() {
  return wait_for<Status>([&](const Done<Status>& done) {
    strand_.post([this, done] { close_partitions(partitions(), closed_status(), done); });
  });
}

std::vector<TopicPtr> LocalCatalog::topics() const {
  std::vector<TopicPtr> all;
  const std::lock_guard lock(mutex_);
  all.reserve(topics_.size());
  for (const auto& [name, topic] : topics_) all.push_back(topic.metadata);
  return all;
}

TopicPtr LocalCatalog::topic(std::string_view name) const {
  const std::lock_guard lock(mutex_);
  const auto found = topics_.find(name);
  return found == topics_.end() ? nullptr : found->second.metadata;
}

TopicPtr LocalCatalog::topic(const Uuid& id) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

std::shared_ptr<Partition> LocalCatalog::partition(const TopicPartition& id) const {
  const std::lock_guard lock(mutex_);
  const auto found = topics_.find(id.topic);
  const auto index = static_cast<std::size_t>(id.partition);
  if (found == topics_.end() || index >= found->second.partitions.size()) return nullptr;
  return found->second.partitions[index];
}

LocalCatalog::Partitions LocalCatalog::partitions() const {
  Partitions all;
  const std::lock_guard lock(mutex_);
  for (const auto& [name, topic] : topics_)
    all.insert(all.end(), topic.partitions.begin(), topic.partitions.end());
  return all;
}

std::optional<Uuid> LocalCatalog::topic_id(const TopicPartition& id) const {
  const TopicPtr found = topic(id.topic);
  if (!found || static_cast<std::size_t>(id.partition) >= found->partitions.size())
    return std::nullopt;
  return found->id;
}

// One copy of the metadata serves all partitions that have opened meanwhile.
void LocalCatalog::publish_epoch(const TopicPartition& id, std::int32_t epoch) {
  strand_.post([this, id, epoch] {
    if (!topic_id(id)) return;
    Topic& entry = topics_.find(id.topic)->second;
    if (entry.metadata->partitions[static_cast<std::size_t>(id.partition)].leader_epoch == epoch)
      return;
    const auto next = std::make_shared<TopicMetadata>(*entry.metadata);
    for (std::size_t i = 0; i < entry.partitions.size(); ++i)
      if (const PartitionView view = entry.partitions[i]->view(); view.status.ok())
        next->partitions[i].leader_epoch = view.leader_epoch;
    const std::lock_guard lock(mutex_);
    entry.metadata = by_id_[next->id] = next;
  });
}

void LocalCatalog::count(BrokerCounters& counters) const {
  const std::lock_guard lock(mutex_);
  counters.topics = topics_.size();
  counters.partitions = partition_count_;
}

Result<TopicPtr> LocalCatalog::update(TopicMetadata topic, bool validate_only) {
  if (context_.closed) return closed_status().error();
  const TopicPtr old = this->topic(topic.name);
  VARVE_TRY_ASSIGN(
      const TopicSettings settings,
      accept_config(topic.config, old ? old->config : TopicConfig(), context_.options));
  VARVE_TRY(check_cluster_config(topic.config, old ? &old->config : nullptr, context_.options, 1)
                .result());
  auto next = std::make_shared<const TopicMetadata>(std::move(topic));
  if (validate_only) return next;
  const Table::Changes changes{{topic_key(*next), encode_topic(*next)}};
  const bool is_new = !this->topic(next->name);
  // Lowering a retention is a remedy for a full disk, and a new topic is none.
  const auto reserve = is_new ? Table::Reserve::spare : Table::Reserve::use;
  VARVE_TRY(metadata_.write_now(changes, reserve).result());
  if (is_new) context_.reserve.establish(*context_.volume);
  install(next, settings);
  context_.capacity.set_load(partition_count_);
  return next;
}

void LocalCatalog::install(const TopicPtr& topic, const TopicSettings& settings) {
  const auto shared = std::make_shared<const TopicSettings>(settings);
  const std::lock_guard lock(mutex_);
  Topic& entry = topics_[topic->name];
  entry.metadata = by_id_[topic->id] = topic;
  for (; entry.partitions.size() < topic->partitions.size(); ++partition_count_) {
    TopicPartition id{topic->name, static_cast<std::int32_t>(entry.partitions.size())};
    entry.partitions.push_back(make_partition(context_, ports_, std::move(id), topic->id, shared));
  }
}

Status LocalCatalog::check_growth(std::int32_t total, std::size_t existing) const {
  Status status = check_partition_count(total, existing, partition_count_, context_.options);
  if (!status.ok()) return status;
  return context_.capacity.admit_partitions(static_cast<std::size_t>(total) - existing);
}

void LocalCatalog::create_topic(CreateTopicRequest request, Done<TopicResult> done) {
  if (Status status = check_topic_name(request.name); !status.ok())
    return done({std::move(status)});
  apply_declaration(request);
  if (request.partitions == -1)
    request.partitions = static_cast<std::int32_t>(context_.options.default_partitions);
  strand_.post([this, request = std::move(request), done = std::move(done)] {
    if (topic(request.name)) return done({topic_exists(request.name)});
    if (Status status = check_not_internal(request.name); !status.ok())
      return done({std::move(status)});
    if (Status status = check_one_copy(request.replicas); !status.ok())
      return done({std::move(status)});
    if (Status status = check_growth(request.partitions, 0); !status.ok())
      return done({std::move(status)});
    TopicMetadata next{request.name, request.validate_only ? Uuid() : context_.random_uuid(),
                       std::vector<PartitionMetadata>(static_cast<std::size_t>(request.partitions)),
                       request.config};
    const auto created = update(std::move(next), request.validate_only);
    if (!created) return done({to_status(created.error())});
    if (!request.validate_only) {
      context_.log(LogLevel::info, "topic_created",
                   {{"topic", request.name}, {"partitions", std::int64_t{request.partitions}}});
    }
    done({{}, *created});
  });
}

void LocalCatalog::add_partitions(std::string name, std::int32_t total, bool validate_only,
                                  Done<Status> done) {
  strand_.post([this, name = std::move(name), total, validate_only, done = std::move(done)] {
    const TopicPtr old = topic(name);
    if (!old) return done(unknown_topic(name));
    if (Status status = check_growth(total, old->partitions.size()); !status.ok())
      return done(std::move(status));
    TopicMetadata next = *old;
    next.partitions.resize(static_cast<std::size_t>(total));
    const auto updated = update(std::move(next), validate_only);
    done(updated ? Status() : to_status(updated.error()));
  });
}

void LocalCatalog::alter_config(AlterConfigRequest request, Done<Status> done) {
  strand_.post([this, request = std::move(request), done = std::move(done)] {
    const TopicPtr old = topic(request.topic);
    if (!old) return done(unknown_topic(request.topic));
    const auto updated =
        apply_changes(old->config, request, context_.options).and_then([&](TopicConfig config) {
          return update({old->name, old->id, old->partitions, std::move(config)},
                        request.validate_only);
        });
    if (!updated) return done(to_status(updated.error()));
    if (request.validate_only) return done({});
    const auto settings = std::make_shared<const TopicSettings>(
        *resolve_settings((*updated)->config, context_.options));
    const Partitions& affected = topics_.find(request.topic)->second.partitions;
    // The change is stored. A partition that fails here gets it when it is reopened.
    const Gather<Status> applied(affected.size(), [done](const auto&) { done({}); });
    for (std::size_t i = 0; i < affected.size(); ++i)
      affected[i]->configure(settings, applied.slot(i));
  });
}

void LocalCatalog::delete_topic(std::string name, Done<Status> done) {
  strand_.post([this, name = std::move(name), done = std::move(done)] {
    if (context_.closed) return done(closed_status());
    const TopicPtr old = topic(name);
    if (!old) return done(unknown_topic(name));
    Status stored =
        metadata_.write_now({{topic_key(*old)}, {deleted_key(*old), encode_topic(*old)}});
    if (!stored.ok()) return done(std::move(stored));
    std::unique_lock lock(mutex_);
    const Partitions closing = std::move(topics_.extract(name).mapped().partitions);
    by_id_.erase(old->id);
    partition_count_ -= closing.size();
    lock.unlock();
    context_.capacity.set_load(partition_count_);
    on_deleted_(old->id);
    context_.log(LogLevel::info, "topic_deleted", {{"topic", name}});
    close_partitions(closing, unknown_topic(name), [this, old, done](const Status&) {
      context_.executor.post_flush([this, old, done] {
        erase_files(*old);
        done({});
      });
    });
  });
}

void LocalCatalog::write_values(std::string space, std::vector<KeyValue> changes,
                                Done<Status> done) {
  if (Status refused = prepare_values(space, changes); !refused.ok())
    return done(std::move(refused));
  metadata_.write(std::move(changes), [this, done = std::move(done)](Status status) {
    if (status.ok()) ++values_revision_;
    done(std::move(status));
  });
}

// After a failure, the next start tries again.
void LocalCatalog::erase_files(const TopicMetadata& topic) {
  for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i) {
    const std::string folder = Partition::folder_name({topic.name, i}, topic.id);
    const auto removed =
        context_.journal.remove_log(context_, folder).and_then([&]() -> Result<void> {
          VARVE_TRY(remove_cache_mark(*context_.volume, folder));
          return remove_producer_snapshot(*context_.volume, folder);
        });
    if (removed) continue;
    return context_.log(LogLevel::warn, "topic_files_kept",
                        {{"folder", folder}, {"error", removed.error().message()}});
  }
  // A topic that is not tiered has objects if it was restored from before it became so.
  if (ports_.tiering ? !ports_.tiering->remove_topic(topic) : is_tiered(topic.config)) return;
  (void)metadata_.write_now({{deleted_key(topic)}});
}

std::optional<PartitionDescription> settled_bounds(const Service& service,
                                                   const TopicPartition& id) {
  const auto* const catalog = dynamic_cast<const LocalCatalog*>(&service.catalog());
  const std::shared_ptr<Partition> partition = catalog ? catalog->partition(id) : nullptr;
  if (!partition) return std::nullopt;
  const PartitionView view = partition->view();
  if (!view.status.ok() || !view.log || view.stable != view.end) return std::nullopt;
  return PartitionDescription{id, {}, view.start, view.high_watermark, view.stable};
}

}  // namespace varve::inline v0::stream
