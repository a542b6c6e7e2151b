#include "varve/stream/broker.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "stream/admin/group_lag.hpp"
#include "stream/admin/open_transactions.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/base/context.hpp"
#include "stream/client/consumer_impl.hpp"
#include "stream/client/producer_impl.hpp"
#include "stream/node/local_node.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/share/queue_topics.hpp"
#include "stream/topic/cleanup_policy.hpp"
#include "stream/topic/topic_settings.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::int32_t partition_count_of(const TopicOptions& options) {
  constexpr std::uint32_t count_max = std::numeric_limits<std::int32_t>::max();
  return static_cast<std::int32_t>(std::min(options.partitions, count_max));
}

Offset public_offset(std::int64_t offset) {
  return {static_cast<std::uint64_t>(std::max<std::int64_t>(offset, 0))};
}

// Fits `config`, which would create a topic with `options`, to a topic that has settings already.
Result<void> keep_unnamed_settings(TopicConfig& config, const TopicOptions& options,
                                   const Catalog& catalog, const TopicMetadata& topic) {
  // A field of Compaction that has its default names nothing.
  if (options.compaction)
    for (const auto& [key, value] : to_config({.compaction = Compaction()}))
      if (key != "cleanup.policy" && topic.config.contains(key) && config[key] == value &&
          !options.config.contains(key))
        config.erase(key);
  if (options.config.contains("cleanup.policy")) return {};
  const std::vector<ConfigEntry> entries = catalog.describe_config(topic);
  const std::string policy =
      std::ranges::find(entries, "cleanup.policy", &ConfigEntry::name)->value;
  const bool limits = options.retention.bytes != 0 || options.retention.age.count() > 0;
  if (options.compaction && !limits) {
    TopicConfig own = config;
    own.insert(topic.config.begin(), topic.config.end());
    config["cleanup.policy"] = with_compaction(policy, own);
  }
  if (options.compaction || !limits || policy_deletes(policy)) return {};
  return Error(Errc::invalid_config,
               "a retention has no effect, because the topic's cleanup.policy lacks 'delete'; also "
               "set TopicOptions::compaction to have both, or cleanup.policy=delete");
}

// A producer that a handler has destroyed may still be flushing.
Result<void> close_after_clients(Service& service) {
  detail::await_disposals();
  return service.close();
}

}  // namespace

Result<Broker> Broker::open(const std::filesystem::path& directory, BrokerOptions options) {
  VARVE_TRY_ASSIGN(auto volume, open_file_volume(directory));
  return open(std::move(volume), std::move(options));
}

Result<Broker> Broker::open(std::shared_ptr<Volume> volume, BrokerOptions options) {
  VARVE_TRY_ASSIGN(auto service, open_local_node(std::move(volume), std::move(options)));
  return Broker(std::move(service));
}

Broker::Broker(std::shared_ptr<Service> service) noexcept : service_(std::move(service)) {}
Broker::Broker(Broker&&) noexcept = default;

Broker& Broker::operator=(Broker&& other) noexcept {
  if (this != &other) {
    const Broker replaced(std::move(*this));
    service_ = std::move(other.service_);
  }
  return *this;
}

Broker::~Broker() {
  if (service_ && service_->is_inherited()) abandon(service_);
  detail::dispose(service_, [](Service& service) { (void)close_after_clients(service); });
}

std::string Broker::store_claim_id() const {
  return service_->is_inherited() ? std::string() : service_->direct().store_claim_id();
}

TierMetrics Broker::tier_metrics() const {
  return service_->is_inherited() ? TierMetrics() : service_->tier_metrics();
}

Result<void> Broker::close() {
  VARVE_TRY(service_->check_process());
  return close_after_clients(*service_);
}

Result<void> Broker::create_topic(std::string_view name, const TopicOptions& options) {
  VARVE_TRY(service_->check_process());
  VARVE_TRY_ASSIGN(CreateTopicRequest request, make_create_request(*service_, name, options));
  const auto created = wait_for<TopicResult>(
      [&](auto done) { service_->catalog().create_topic(std::move(request), std::move(done)); });
  return created.status.result();
}

Result<void> Broker::create_topic_if_missing(std::string_view name, const TopicOptions& options) {
  auto created = create_topic(name, options);
  if (!created && created.error() == Errc::topic_already_exists) return {};
  return created;
}

Result<void> Broker::alter_topic(std::string_view name, const TopicOptions& options) {
  VARVE_TRY(service_->check_process());
  const auto alter = [&](AlterConfigRequest request) {
    const auto status = wait_for<Status>(
        [&](auto done) { service_->catalog().alter_config(std::move(request), std::move(done)); });
    return status.result();
  };
  // The new policy depends on the current settings, which a node has after any request to change them.
  if (options.compaction)
    if (auto current = alter({.topic = std::string(name), .validate_only = true});
        !current && is_retriable(current.error()))
      return current;
  const TopicPtr topic = service_->catalog().topic(name);
  const std::int32_t total = partition_count_of(options);
  const auto grow = [&](bool validate_only) -> Result<void> {
    if (!topic || total <= std::ssize(topic->partitions)) return {};
    const auto status = wait_for<Status>([&](auto done) {
      service_->catalog().add_partitions(topic->name, total, validate_only, std::move(done));
    });
    return status.result();
  };
  const std::uint32_t replicas = topic ? describe_replication(*service_, *topic).replicas : 1;
  if (topic && options.replicas != 0 && options.replicas != replicas) {
    return Error(Errc::invalid_replication_factor,
                 "the topic has " + std::to_string(replicas) +
                     " replicas; in a cluster, reassign its partitions to change that");
  }
  VARVE_TRY_ASSIGN(TopicConfig config, config_for(options, replicas));
  if (topic) VARVE_TRY(keep_unnamed_settings(config, options, service_->catalog(), *topic));
  VARVE_TRY(grow(true));
  AlterConfigRequest request{std::string(name)};
  for (const auto& [key, value] : config) request.changes.push_back({key, ConfigOp::set, value});
  VARVE_TRY(alter(std::move(request)));
  return grow(false);
}

Result<void> Broker::remove_topic(std::string_view name) {
  VARVE_TRY(service_->check_process());
  const auto status = wait_for<Status>(
      [&](auto done) { service_->catalog().delete_topic(std::string(name), std::move(done)); });
  return status.result();
}

Result<std::vector<TopicInfo>> Broker::topics() const {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  std::vector<TopicInfo> all;
  for (const TopicPtr& topic : service_->catalog().topics()) {
    std::vector<TopicPartition> ids;
    ids.reserve(topic->partitions.size());
    for (std::int32_t i = 0; i < std::ssize(topic->partitions); ++i)
      ids.push_back({topic->name, i});
    const auto described = service_->ask(DescribePartitions{std::move(ids), false});
    TopicInfo& info = all.emplace_back(
        TopicInfo{topic->name,
                  {},
                  topic->config,
                  describe_replication(*service_, *latest_metadata(*service_, topic))});
    for (const PartitionDescription& one : described)
      info.partitions.push_back(
          {public_offset(one.log_start_offset), public_offset(one.high_watermark)});
  }
  return all;
}

Result<std::vector<GroupInfo>> Broker::groups() const {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  std::vector<GroupInfo> all;
  const auto names = service_->ask(ListGroups{});
  if (names.error != Errc::none) return Error(names.error, "listing the groups");
  for (const GroupDescription& listed : names.items) {
    const auto group = service_->ask(DescribeGroup{listed.group});
    if (group.error != Errc::none) return Error(group.error, "group '" + listed.group + "'");
    if (group.state == GroupState::dead) continue;
    GroupInfo& info = all.emplace_back(GroupInfo{group.group, std::string(to_text(group.state))});
    for (const MemberDescription& member : group.members) info.members.push_back(member.member_id);
    const auto lags = wait_for<Listing<PartitionLag>>(
        [&](auto done) { group_lag(*service_, group.group, std::move(done)); });
    if (lags.error != Errc::none) return Error(lags.error, "group '" + listed.group + "'");
    for (const PartitionLag& one : lags.items) {
      const auto partition = static_cast<std::uint32_t>(one.partition.partition);
      if (one.lag < 0) {
        if (!service_->catalog().topic(one.partition.topic)) continue;  // deleted meanwhile
        return Error(
            service_->catalog().cluster() ? Errc::leader_not_available : Errc::storage_error,
            "the lag of group '" + listed.group + "' is unknown, because partition " +
                std::to_string(partition) + " of '" + one.partition.topic + "' is offline");
      }
      const std::int64_t next = one.committed < 0 ? one.high_watermark - one.lag : one.committed;
      info.positions.push_back({{one.partition.topic, partition, public_offset(next)},
                                static_cast<std::uint64_t>(one.lag)});
    }
  }
  return all;
}

Result<void> Broker::remove_group(std::string_view name) {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  const std::string group(name);
  const Errc error = service_->ask(DeleteGroup{group});
  // Also for a missing group, so that a repeated call completes an interrupted one.
  if (error == Errc::none || error == Errc::group_id_not_found) {
    Catalog& catalog = service_->catalog();
    const auto ended = wait_for<Status>([&](const auto& done) {
      store_queue_topics(catalog, group, stored_queue_topics(catalog, group), false, done);
    });
    VARVE_TRY(ended.result());
  }
  return Status{error, "group '" + group + "'"}.result();
}

Result<void> Broker::configure_group(std::string_view name, const GroupConfig& config,
                                     const std::vector<std::string>& resets) {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  AlterConfigRequest request{std::string(name)};
  for (const std::string& key : resets) request.changes.push_back({key, ConfigOp::remove});
  for (const auto& [key, value] : config) request.changes.push_back({key, ConfigOp::set, value});
  const auto status = wait_for<Status>(
      [&](auto done) { alter_group_config(service_->catalog(), request, std::move(done)); });
  return status.result();
}

Result<std::vector<TransactionInfo>> Broker::transactions() const {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  auto open = wait_for<OpenTransactions>(
      [&](auto done) { list_open_transactions(*service_, std::move(done)); });
  if (open.error != Errc::none) return Error(open.error, "listing the transactions");
  return std::move(open.items);
}

Result<void> Broker::abort_transaction(std::string_view transactional_id) {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  const auto status = wait_for<Status>([&](auto done) {
    abort_open_transaction(*service_, std::string(transactional_id), {}, std::move(done));
  });
  return status.result();
}

Result<Producer> Broker::producer(ProducerOptions options) {
  VARVE_TRY(service_->check_process());
  auto impl = std::make_shared<Producer::Impl>(service_, std::move(options));
  VARVE_TRY(impl->init());
  return Producer(std::move(impl));
}

Result<Consumer> Broker::consumer(std::vector<std::string> topics, ConsumerOptions options) {
  VARVE_TRY(service_->check_process());
  if (service_->is_closed()) return closed_status().error();
  if (topics.empty()) return Error(Errc::invalid_request, "a consumer needs at least one topic");
  for (const std::string& name : topics) {
    const auto resolved = wait_for<TopicResult>(
        [&](auto done) { service_->catalog().resolve_topic(name, true, std::move(done)); });
    VARVE_TRY(resolved.status.result());
  }
  auto impl = std::make_unique<Consumer::Impl>(service_, std::move(topics), std::move(options));
  // This fixes Start::latest now. next() reports a damaged partition.
  if (impl->group().empty()) (void)impl->assign_all();
  return Consumer(std::move(impl));
}

}  // namespace varve::inline v0::stream
