#include "stream/local_service.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "stream/base/missing_folder.hpp"
#include "stream/catalog.hpp"
#include "stream/format/wire.hpp"
#include "stream/group/group_coordinator.hpp"
#include "stream/partition/fetch.hpp"
#include "stream/transaction/transaction_coordinator.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* cluster_key = "cluster";
constexpr std::size_t values_bytes_max = 256u << 10;

std::string value_key(std::string_view space, std::string_view key) {
  return "value/" + std::string(space) + "/" + std::string(key);
}

class SystemEnvironment final : public Environment {
 public:
  Timestamp now() noexcept override {
    return Timestamp(Millis(detail::now_ms(nullptr, detail::Precision::exact)));
  }
  std::uint64_t random() noexcept override { return detail::random_bits(nullptr); }
};

Result<void> check_broker_options(const BrokerOptions& options) {
  const auto bad = [](const std::string& what) {
    return Error(varve::Errc::invalid_argument, "BrokerOptions::" + what);
  };
  constexpr std::uint32_t count_max = std::numeric_limits<std::int32_t>::max();
  if (options.threads < 3 || options.threads > 1024) return bad("threads must be 3 to 1024");
  if (options.default_partitions == 0 ||
      options.default_partitions > std::min(options.partitions_max, count_max))
    return bad("default_partitions must be 1 to partitions_max");
  if (options.uncompressed_batch_bytes_max > records_bytes_limit)
    return bad("uncompressed_batch_bytes_max must be at most 256 MiB");
  if (options.expiration_interval <= Millis(0)) return bad("expiration_interval must be positive");
  const std::pair<const char*, Millis> times[] = {
      {"flush_delay", options.flush_delay},
      {"expiration_interval", options.expiration_interval},
      {"groups.initial_rebalance_delay", options.groups.initial_rebalance_delay},
      {"groups.session_timeout_min", options.groups.session_timeout_min},
      {"groups.session_timeout_max", options.groups.session_timeout_max},
      {"groups.offset_retention", options.groups.offset_retention},
      {"transactions.timeout_max", options.transactions.timeout_max},
      {"transactions.id_expiration", options.transactions.id_expiration},
      {"transactions.producer_expiration", options.transactions.producer_expiration}};
  for (const auto& [name, time] : times) {
    if (time < Millis(0) || time > std::chrono::hours(100 * 366 * 24))
      return bad(std::string(name) + " must be between zero and 100 years");
  }
  if (const auto settings = resolve_settings({}, options); !settings)
    return bad("topic_defaults: " + settings.error().context());
  return {};
}

// Connects the catalog and the coordinators, and routes each request to one of them.
class LocalService final : public Service {
 public:
  LocalService(std::shared_ptr<Volume> volume, BrokerOptions options, OpenPartitionLog open_log)
      : context_{std::move(options), std::move(volume), {}, {}, {}, {}},
        partition_ports_{std::move(open_log),
                         [this](auto producer, const auto& id) {
                           return transactions_.check_write(producer, id);
                         },
                         [this](auto producer, const auto& id) {
                           return transactions_.owes_marker(producer, id);
                         }},
        catalog_(context_, metadata_, partition_ports_,
                 [this](const Uuid& id) { groups_.drop_topic(id); }),
        groups_(context_, group_table_,
                {[this](const auto& id) { return catalog_.topic_id(id); },
                 [this](const auto& transaction, const auto& group) {
                   return transactions_.check_offsets(transaction, group);
                 },
                 [this](auto producer, const auto& group) {
                   return transactions_.owes_offsets(producer, group);
                 }}),
        transactions_(context_, transaction_table_, producer_ids_,
                      {[this](const auto& id) { return catalog_.topic_id(id).has_value(); },
                       [this](const auto& id, auto producer, bool commit, auto done) {
                         write_marker(id, producer, commit, std::move(done));
                       },
                       [this](const auto& group, auto producer, bool commit, auto done) {
                         groups_.complete_transaction(group, producer.id, commit, std::move(done));
                       }}) {}
  ~LocalService() override { (void)LocalService::close(); }

  Result<void> open() {
    // These are created after the metadata, so the directory is not a new one.
    for (const char* folder : {"_groups", "_transactions", "_producers", "_reserve"})
      if (context_.volume->open(folder, false))
        VARVE_TRY(require_folder(*context_.volume, "_metadata"));
    VARVE_TRY(metadata_.open(true));  // its lock is the broker's
    VARVE_TRY(load_cluster_id());
    VARVE_TRY(group_table_.open(false));
    VARVE_TRY(transaction_table_.open(false));
    VARVE_TRY_ASSIGN(partition_ports_.tiering, open_tiering(context_, metadata_));
    VARVE_TRY(catalog_.load());
    VARVE_TRY(producer_ids_.load());
    VARVE_TRY(transactions_.load());
    VARVE_TRY(context_.executor.start(context_.options.threads));
    VARVE_TRY(groups_.load());
    transactions_.start();
    catalog_.start();
    if (partition_ports_.tiering)
      VARVE_TRY(partition_ports_.tiering->start([this] { return catalog_.topics(); }));
    schedule_expiration();
    return {};
  }

  Result<void> close() override {
    const std::lock_guard lock(closing_);
    if (context_.closed.exchange(true)) return closed_;
    groups_.close();
    if (partition_ports_.tiering) partition_ports_.tiering->stop();
    closed_ = catalog_.close().result();
    context_.executor.stop();
    for (Table* table : {&transaction_table_, &group_table_, &metadata_})
      if (auto closed = table->close(); closed_) closed_ = std::move(closed);
    return closed_;
  }

  const BrokerOptions& options() const override { return context_.options; }
  std::string cluster_id() const override { return cluster_id_; }
  std::string location() const override { return context_.volume->describe(); }

  BrokerCounters counters() const override {
    const Counters& now = context_.counters;
    BrokerCounters all{now.records_in,
                       now.batches_in,
                       now.bytes_in,
                       now.bytes_out,
                       now.batches_refused,
                       now.batches_duplicate,
                       now.fetches,
                       now.flushes,
                       now.storage_errors,
                       now.rebalances,
                       now.offset_commits,
                       now.transactions_committed,
                       now.transactions_aborted};
    catalog_.count(all);
    all.partitions_offline = now.partitions_offline;
    all.groups = groups_.size();
    all.transactions_open = transactions_.open_count();
    all.fetches_waiting = now.fetches_waiting;
    return all;
  }

  TierMetrics tier_metrics() const override {
    return partition_ports_.tiering ? partition_ports_.tiering->metrics() : TierMetrics();
  }

  bool is_closed() const override { return context_.closed; }

  std::vector<TopicPtr> topics() const override { return catalog_.topics(); }
  TopicPtr topic(std::string_view name) const override { return catalog_.topic(name); }
  TopicPtr topic(const Uuid& id) const override { return catalog_.topic(id); }

  void resolve_topic(std::string name, bool create, Done<TopicResult> done) override {
    if (TopicPtr found = catalog_.topic(name)) return done({{}, std::move(found)});
    if (Status status = check_topic_name(name); !status.ok()) return done({std::move(status)});
    if (!create || !context_.options.auto_create_topics) return done({unknown_topic(name)});
    catalog_.create({name}, [this, name, done = std::move(done)](TopicResult result) {
      if (result.status.code != Errc::topic_already_exists) return done(std::move(result));
      resolve_topic(name, false, done);
    });
  }
  void create_topic(CreateTopicRequest request, Done<TopicResult> done) override {
    catalog_.create(std::move(request), std::move(done));
  }
  void delete_topic(std::string name, Done<Status> done) override {
    catalog_.remove(std::move(name), std::move(done));
  }
  void add_partitions(std::string name, std::int32_t total, bool validate_only,
                      Done<Status> done) override {
    catalog_.add_partitions(std::move(name), total, validate_only, std::move(done));
  }
  std::vector<ConfigEntry> describe_config(const TopicMetadata& topic) const override {
    return describe_settings(topic.config, context_.options);
  }
  std::vector<ConfigEntry> describe_broker_config() const override {
    return describe_broker_settings(context_.options);
  }
  void alter_config(AlterConfigRequest request, Done<Status> done) override {
    catalog_.alter(std::move(request), std::move(done));
  }

  void produce(ProduceRequest request, Done<ProduceResult> done) override {
    const auto partition = catalog_.partition(request.to);
    if (partition) return partition->produce(std::move(request), std::move(done));
    ++context_.counters.batches_refused;
    done({unknown_partition(request.to)});
  }

  Cancel fetch(FetchRequest request, Done<FetchResult> done) override {
    Catalog::Partitions partitions;
    for (const FetchPartition& one : request.partitions)
      partitions.push_back(catalog_.partition(one.from));
    return start_fetch(context_, std::move(request), std::move(partitions), std::move(done));
  }

  void list_offset(ListOffsetRequest request, Done<OffsetResult> done) override {
    const auto partition = catalog_.partition(request.of);
    if (!partition) return done({unknown_partition(request.of)});
    partition->list_offset(std::move(request), std::move(done));
  }

  void end_of_epoch(TopicPartition of, std::int32_t epoch, std::int32_t current_epoch,
                    Done<OffsetResult> done) override {
    const auto partition = catalog_.partition(of);
    if (!partition) return done({unknown_partition(of)});
    partition->end_of_epoch(epoch, current_epoch, std::move(done));
  }

  void delete_records(TopicPartition of, std::int64_t offset, Done<OffsetResult> done) override {
    const auto partition = catalog_.partition(of);
    if (!partition) return done({unknown_partition(of)});
    partition->delete_records(offset, std::move(done));
  }

  void describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                           Done<std::vector<PartitionDescription>> done) override {
    const Gather<PartitionDescription> all(partitions.size(), std::move(done));
    for (std::size_t i = 0; i < partitions.size(); ++i) {
      if (const auto partition = catalog_.partition(partitions[i])) {
        partition->settle([partition, with_producers, slot = all.slot(i)](const Status&) {
          slot(partition->describe(with_producers));
        });
      } else {
        all.slot(i)({partitions[i], unknown_partition(partitions[i])});
      }
    }
  }

  void join_group(JoinRequest request, Done<JoinResult> done) override {
    groups_.join(std::move(request), std::move(done));
  }
  void sync_group(SyncRequest request, Done<SyncResult> done) override {
    groups_.sync(std::move(request), std::move(done));
  }
  Errc heartbeat(const MemberRef& member) override { return groups_.heartbeat(member); }
  void leave_group(std::string group, std::vector<LeavingMember> members,
                   Done<ItemErrors> done) override {
    done(groups_.leave(group, members));
  }
  std::vector<GroupDescription> list_groups() const override { return groups_.list(); }
  GroupDescription describe_group(std::string_view group) const override {
    return groups_.describe(group);
  }
  void delete_group(std::string group, Done<Errc> done) override {
    groups_.remove(group, std::move(done));
  }
  void commit_offsets(CommitRequest request, Done<ItemErrors> done) override {
    groups_.commit(std::move(request), std::move(done));
  }
  void fetch_offsets(FetchOffsetsRequest request, Done<FetchOffsetsResult> done) override {
    groups_.fetch(std::move(request), std::move(done));
  }
  void delete_offsets(std::string group, std::vector<TopicPartition> partitions,
                      Done<ItemErrors> done) override {
    groups_.remove_offsets(group, partitions, std::move(done));
  }

  void group_lag(std::string group, Done<std::vector<PartitionLag>> done) override {
    groups_.fetch(
        {std::move(group)}, [this, done = std::move(done)](const FetchOffsetsResult& fetched) {
          const Gather<PartitionLag> all(fetched.offsets.size(), done);
          std::size_t index = 0;
          for (const CommittedOffset& one : fetched.offsets) {
            with_view(one.partition, [one, slot = all.slot(index++)](const PartitionView& view) {
              if (!view.status.ok()) return slot({one.partition, one.offset});
              const std::int64_t next = std::clamp(one.offset, view.start, view.high_watermark);
              slot({one.partition, one.offset, view.high_watermark, view.high_watermark - next});
            });
          }
        });
  }

  void init_producer(InitProducerRequest request, Done<InitProducerResult> done) override {
    transactions_.init(request, std::move(done));
  }
  void add_partitions_to_transaction(TransactionRef transaction,
                                     std::vector<TopicPartition> partitions,
                                     Done<ItemErrors> done) override {
    transactions_.add_partitions(transaction, std::move(partitions), std::move(done));
  }
  void add_offsets_to_transaction(TransactionRef transaction, std::string group,
                                  Done<Errc> done) override {
    transactions_.add_group(transaction, group, std::move(done));
  }
  void end_transaction(TransactionRef transaction, bool commit, Done<Errc> done) override {
    transactions_.end(transaction, commit, std::move(done));
  }
  std::vector<TransactionDescription> list_transactions() const override {
    return transactions_.list();
  }
  TransactionDescription describe_transaction(std::string_view id) const override {
    return transactions_.describe(id);
  }

  std::optional<std::string> value(std::string_view space, std::string_view key) const override {
    return metadata_.get(value_key(space, key));
  }
  std::vector<KeyValue> values(std::string_view space) const override {
    const std::string prefix = value_key(space, "");
    std::vector<KeyValue> found = metadata_.scan(prefix);
    for (KeyValue& one : found) one.key.erase(0, prefix.size());
    return found;
  }
  std::uint64_t values_revision() const override { return values_revision_; }

  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override {
    if (space.empty() || space.find('/') != std::string::npos)
      return done({Errc::invalid_request, "a space needs a name without '/'"});
    std::size_t size = 0;
    for (KeyValue& change : changes) {
      size += change.key.size() + (change.value ? change.value->size() : 0);
      change.key = value_key(space, change.key);
    }
    if (size > values_bytes_max)
      return done({Errc::message_too_large, "one write of values is limited to 256 KiB"});
    metadata_.write(std::move(changes), [this, done = std::move(done)](Status status) {
      if (status.ok()) ++values_revision_;
      done(std::move(status));
    });
  }

 private:
  Result<void> load_cluster_id() {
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

  // Calls `use` on a worker, when all that was appended before is visible.
  void with_view(const TopicPartition& id, std::function<void(const PartitionView&)> use) {
    const auto partition = catalog_.partition(id);
    if (!partition) return use({unknown_partition(id)});
    partition->with_view(std::move(use));
  }

  void write_marker(const TopicPartition& id, ProducerId producer, bool commit, Done<Status> done) {
    const auto partition = catalog_.partition(id);
    if (!partition) return done({});  // the topic was deleted
    partition->write_marker(producer, commit, 0, std::move(done));
  }

  void schedule_expiration() {
    context_.executor.at(Clock::now() + context_.options.expiration_interval, [this] {
      context_.executor.post([this] {
        schedule_expiration();
        if (!catalog_.topics().empty()) context_.reserve.keep(*context_.volume);
        groups_.expire();
        transactions_.expire();
        for (const auto& partition : catalog_.partitions()) partition->expire_producers();
      });
    });
  }

  Context context_;
  Table metadata_{context_, "_metadata"};
  Table group_table_{context_, "_groups", &metadata_};
  Table transaction_table_{context_, "_transactions", &metadata_};
  ProducerIds producer_ids_{metadata_};
  PartitionPorts partition_ports_;
  Catalog catalog_;
  GroupCoordinator groups_;
  TransactionCoordinator transactions_;
  std::string cluster_id_;
  std::atomic<std::uint64_t> values_revision_{0};
  std::mutex closing_;
  Result<void> closed_;
};

}  // namespace

Result<std::shared_ptr<Service>> open_local_service(std::shared_ptr<Volume> volume,
                                                    BrokerOptions options,
                                                    OpenPartitionLog open_log) {
  if (!volume) return Error(varve::Errc::invalid_argument, "the broker's volume is null");
  VARVE_TRY(check_broker_options(options));
  if (!options.environment) options.environment = std::make_shared<SystemEnvironment>();
  auto service =
      std::make_shared<LocalService>(std::move(volume), std::move(options), std::move(open_log));
  VARVE_TRY(service->open());
  return std::shared_ptr<Service>(std::move(service));
}

}  // namespace varve::inline v0::stream
