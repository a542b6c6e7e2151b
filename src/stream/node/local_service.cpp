#include "stream/node/local_service.hpp"

#include <map>
#include <utility>

#include "stream/base/missing_folder.hpp"
#include "stream/format/wire.hpp"
#include "stream/group/group_coordinator.hpp"
#include "stream/node/basic_service.hpp"
#include "stream/node/catalog.hpp"
#include "stream/transaction/restores.hpp"
#include "stream/transaction/transaction_coordinator.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* cluster_key = "cluster";

// Connects the catalog and the coordinators, and routes each request to one of them.
class LocalService final : public BasicService {
 public:
  LocalService(std::shared_ptr<Volume> volume, BrokerOptions options)
      : BasicService(std::move(volume), std::move(options)),
        catalog_(context_, metadata_, partition_ports_,
                 [this](const Uuid& id) { groups_.drop_topic(id); }),
        groups_(context_, group_table_,
                {[this](const auto& id) { return catalog_.topic_id(id); },
                 [this](const auto& transaction, const auto& group) {
                   return transactions_.check_offsets(transaction, group);
                 },
                 [this](auto producer, const auto& group) {
                   return transactions_.owes_offsets(producer, group);
                 },
                 false, [this](const auto& id) { return log_end(id); }}),
        transactions_(context_, transaction_table_, producer_ids_,
                      {[this](const auto& id) { return catalog_.topic_id(id).has_value(); },
                       [this](const auto& id, auto producer, bool commit, auto done) {
                         write_marker(id, producer, commit, std::move(done));
                       },
                       [this](const auto& group, auto producer, bool commit, auto done) {
                         groups_.complete_transaction(group, producer.id, commit, std::move(done));
                       }}) {
    partition_ports_.flusher = std::make_unique<Flusher>(context_);
    partition_ports_.check_transaction = [this](auto producer, const auto& id) {
      return transactions_.check_write(producer, id);
    };
    partition_ports_.owes_marker = [this](auto producer, const auto& id) {
      return transactions_.owes_marker(producer, id);
    };
    partition_ports_.rewind_offsets = [this](const auto& request, auto done) {
      groups_.rewind(request, std::move(done));
    };
  }
  ~LocalService() override { (void)LocalService::close(); }

  Result<void> open() {
    if (context_.volume->open(node_folder, false)) {
      return Error(varve::Errc::invalid_argument,
                   location() +
                       " belongs to a node of a cluster; start it with its cluster "
                       "address (--cluster, or cluster::open_broker)");
    }
    // These are created after the metadata, so the directory is not a new one.
    for (const char* folder : {"_groups", "_transactions", "_producers", "_reserve"})
      if (context_.volume->open(folder, false))
        VARVE_TRY(require_folder(*context_.volume, "_metadata"));
    VARVE_TRY(metadata_.open(true));  // its lock is the broker's
    context_.stamp.open(*context_.volume);
    VARVE_TRY(load_cluster_id());
    VARVE_TRY(group_table_.open(false));
    VARVE_TRY(transaction_table_.open(false));
    VARVE_TRY_ASSIGN(partition_ports_.tiering, open_tiering(context_, metadata_));
    VARVE_TRY(catalog_.load());
    for (const TopicPtr& one : catalog_.topics())
      stored_partitions_[one->id] = one->partitions.size();
    VARVE_TRY(producer_ids_.load(context_.options.environment->random()));
    VARVE_TRY(transactions_.load());
    VARVE_TRY(context_.executor.start(context_.options.threads));
    VARVE_TRY(groups_.load());
    const auto restore = Restore::find(context_, metadata_);
    transactions_.start(restore.needs_fencing(), [this, restore] {
      if (restore.entry) metadata_.write({*restore.entry}, nullptr);
      Restore::confirm(context_);
    });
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

  std::string cluster_id() const override { return cluster_id_; }

  BrokerCounters counters() const override {
    BrokerCounters all = basic_counters();
    catalog_.count(all);
    all.groups = groups_.size();
    all.transactions_open = transactions_.open_count();
    return all;
  }

  std::vector<TopicPtr> topics() const override { return catalog_.topics(); }
  TopicPtr topic(std::string_view name) const override { return catalog_.topic(name); }
  TopicPtr topic(const Uuid& id) const override { return catalog_.topic(id); }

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
  void alter_config(AlterConfigRequest request, Done<Status> done) override {
    catalog_.alter(std::move(request), std::move(done));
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
  // Opening a partition may rewind its offsets.
  void fetch_offsets(FetchOffsetsRequest request, Done<FetchOffsetsResult> done) override {
    Catalog::Partitions unopened;
    for (const TopicPartition& id : request.partitions.value_or(std::vector<TopicPartition>())) {
      if (auto one = catalog_.partition(id); one && one->is_unsettled(0, false))
        unopened.push_back(std::move(one));
    }
    const Gather<Status> opened(
        unopened.size(), [this, request = std::move(request), done = std::move(done)](const auto&) {
          groups_.fetch(request, done);
        });
    for (std::size_t i = 0; i < unopened.size(); ++i) unopened[i]->settle(opened.slot(i));
  }
  void delete_offsets(std::string group, std::vector<TopicPartition> partitions,
                      Done<ItemErrors> done) override {
    groups_.remove_offsets(group, partitions, std::move(done));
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
  std::uint64_t values_revision() const override { return values_revision_; }

  void write_values(std::string space, std::vector<KeyValue> changes, Done<Status> done) override {
    if (Status refused = prepare_values(space, changes); !refused.ok())
      return done(std::move(refused));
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

  void write_marker(const TopicPartition& id, ProducerId producer, bool commit, Done<Status> done) {
    const auto partition = catalog_.partition(id);
    if (!partition) return done({});  // the topic was deleted
    partition->write_marker({id, producer, commit}, std::move(done));
  }

  // A partition that was created since the start is empty until it is opened.
  std::optional<std::int64_t> log_end(const TopicPartition& id) const {
    const auto partition = catalog_.partition(id);
    const auto topic_id = catalog_.topic_id(id);
    if (!partition || !topic_id) return std::nullopt;
    const PartitionView view = partition->view();
    if (view.status.ok()) return view.end;
    const auto stored = stored_partitions_.find(*topic_id);
    const bool is_new = stored == stored_partitions_.end() ||
                        static_cast<std::size_t>(id.partition) >= stored->second;
    if (is_new && view.status.code == Errc::not_leader_or_follower) return 0;
    return std::nullopt;
  }

  std::shared_ptr<Partition> find_partition(const TopicPartition& id) const override {
    return catalog_.partition(id);
  }
  std::vector<KeyValue> scan_metadata(std::string_view prefix) const override {
    return metadata_.scan(prefix);
  }

  void expire() override {
    if (!catalog_.topics().empty()) context_.reserve.keep(*context_.volume);
    groups_.expire();
    transactions_.expire();
    for (const auto& partition : catalog_.partitions()) partition->expire_producers();
  }

  Table metadata_{context_, "_metadata"};
  Table group_table_{context_, "_groups", &metadata_};
  Table transaction_table_{context_, "_transactions", &metadata_};
  ProducerIds producer_ids_{metadata_};
  Catalog catalog_;
  GroupCoordinator groups_;
  TransactionCoordinator transactions_;
  std::string cluster_id_;
  std::map<Uuid, std::size_t> stored_partitions_;  // how many each topic had at the start
  std::atomic<std::uint64_t> values_revision_{0};
  std::mutex closing_;
  Result<void> closed_;
};

}  // namespace

Result<std::shared_ptr<Service>> open_local_service(std::shared_ptr<Volume> volume,
                                                    BrokerOptions options) {
  if (!volume) return Error(varve::Errc::invalid_argument, "the broker's volume is null");
  VARVE_TRY_ASSIGN(options, prepare_options(std::move(options)));
  auto service = std::make_shared<LocalService>(std::move(volume), std::move(options));
  VARVE_TRY(service->open());
  return std::shared_ptr<Service>(std::move(service));
}

}  // namespace varve::inline v0::stream
