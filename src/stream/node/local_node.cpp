#include "stream/node/local_node.hpp"

#include <functional>
#include <map>
#include <utility>

#include "stream/backup/broker_directory.hpp"
#include "stream/base/anchored_volume.hpp"
#include "stream/base/watched_request.hpp"
#include "stream/coordinator/coordinator_shard.hpp"
#include "stream/node/disk_keeper.hpp"
#include "stream/node/local_catalog.hpp"
#include "stream/node/node_service.hpp"
#include "stream/partition/local_partition.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/topic/broker_options.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

class LocalNode final : public BrokerNode, public EmbeddedAccess {
 public:
  LocalNode(std::shared_ptr<Volume> volume, BrokerOptions options)
      : BrokerNode(std::move(volume), std::move(options)),
        catalog_(context_, metadata_, partition_ports_,
                 [this](const Uuid& id) { shard_.drop_topic(id); }),
        shard_(context_, {group_table_, transaction_table_, metadata_},
               {.topic_id = [this](const auto& id) { return catalog_.topic_id(id); },
                .write_marker = std::bind_front(&LocalNode::write_marker, this),
                .log_end = [this](const auto& id) { return log_end(id); },
                .backup = [this](auto& sent, const auto& stores) { backups().serve(sent, stores); },
                .retry_rules = std::bind_front(&LocalNode::retry_rules, this),
                .may_pack = [] { return true; },
                .find_start = [this](const auto& id, const auto& done) { done(log_start(id)); }}) {
    partition_ports_.flusher = std::make_unique<Flusher>(context_);
    partition_ports_.check_transaction = [this](auto producer, const auto& id) {
      return shard_.transactions().check_write(producer, id);
    };
    partition_ports_.join_transaction = [this](const auto& request, auto done) {
      shard_.transactions().handle(request, std::move(done));
    };
    partition_ports_.fence_transaction = [this](const auto& request, auto done) {
      shard_.transactions().handle(request, std::move(done));
    };
    partition_ports_.owes_marker = [this](auto producer, const auto& id) {
      return shard_.transactions().handle(OwesMarker{producer, id}) == Errc::none;
    };
    partition_ports_.on_epoch = [this](const auto& id, auto epoch) {
      catalog_.publish_epoch(id, epoch);
    };
    partition_ports_.rewind_offsets = [this](const auto& request, auto done) {
      shard_.rewind(request, std::move(done));
    };
  }
  ~LocalNode() override { (void)LocalNode::close(); }

  Result<void> open(const PrepareTopics& prepare) {
    if (context_.volume->open(node_folder, false)) {
      return Error(varve::Errc::invalid_argument,
                   context_.volume->describe() +
                       " belongs to a node of a cluster; start it with its cluster "
                       "address (--cluster, or cluster::open_broker)");
    }
    VARVE_TRY(AnchoredVolume::check_start(*context_.volume, "_metadata"));
    VARVE_TRY(check_broker_directory(*context_.volume));
    VARVE_TRY(metadata_.open(true));  // its lock is the broker's
    context_.volume = std::make_shared<AnchoredVolume>(context_.volume, "_metadata",
                                                       AnchoredVolume::NextStart::refused);
    context_.stamp.open(*context_.volume);
    VARVE_TRY(group_table_.open(false));
    VARVE_TRY(transaction_table_.open(false));
    VARVE_TRY_ASSIGN(partition_ports_.tiering, open_tiering(context_, metadata_));
    // Not earlier: a rebuild that is refused for its keys must have written nothing with them.
    VARVE_TRY(catalog_.load_cluster_id());
    VARVE_TRY(catalog_.load());
    for (const TopicPtr& one : catalog_.topics())
      stored_partitions_[one->id] = one->partitions.size();
    VARVE_TRY(context_.executor.start(context_.options.threads));
    if (prepare) VARVE_TRY(prepare(catalog_));
    VARVE_TRY(shard_.load());
    const auto restore = Restore::find(context_, metadata_, shard_.transactions().size() != 0);
    shard_.transactions().start(restore.needs_fencing(), [this, restore] {
      if (!restore.entries.empty()) metadata_.write(restore.entries, nullptr);
      Restore::confirm(context_);
    });
    VARVE_TRY(
        start_disk_keeper(context_, {[this] { return catalog_.partitions(); },
                                     [this] { return holds(); }, partition_ports_.review_holds}));
    catalog_.start();
    if (partition_ports_.tiering)
      VARVE_TRY(partition_ports_.tiering->start([this] { return catalog_.topics(); }));
    backups().start({[this] { return backup_entries(); }});
    schedule_maintenance();
    return {};
  }

  Result<void> close() override {
    const std::lock_guard lock(closing_);
    if (context_.closed.exchange(true)) return closed_;
    shard_.close();
    if (partition_ports_.tiering) partition_ports_.tiering->stop();
    closed_ = catalog_.close().result();
    context_.executor.stop();
    transaction_table_.kick();  // on this thread, for the writes that nobody waits for
    for (Table* table : {&transaction_table_, &group_table_, &metadata_})
      if (auto closed = table->close(); closed_) closed_ = std::move(closed);
    context_.journal.close();
    return closed_;
  }

  Service& service() { return service_; }
  Catalog& catalog() override { return catalog_; }

  std::shared_ptr<Partition> find_partition(const TopicPartition& id) const override {
    return catalog_.partition(id);
  }
  Status missing(const TopicPartition& id) const override { return unknown_partition(id); }

  std::shared_ptr<LocalPartition> local_partition(const TopicPartition& id) const override {
    return std::static_pointer_cast<LocalPartition>(catalog_.partition(id));
  }
  ProducerId begin_transaction(const TransactionRef& caller) override {
    return shard_.transactions().begin_embedded(caller);
  }
  Errc commit_transaction(const TransactionRef& caller) override {
    const auto write_here = [&](const TopicPartition& id) {
      const auto partition = local_partition(id);
      return partition && partition->try_commit(caller.producer);
    };
    return wait_for<Errc>([&](Done<Errc> done) {
      Sent<EndTransaction> sent{{caller, true}, std::move(done)};
      watch_request(*context_.outcomes, Outcomes::Role::owner, sent);
      shard_.transactions().commit_embedded(caller, write_here, std::move(sent.done));
    });
  }

  void coordinate(CoordinatorRequest sent) override {
    // Opening a partition may rewind its offsets.
    LocalCatalog::Partitions unopened;
    if (const auto* fetch = sent.get_if<Sent<FetchOffsets>>();
        fetch != nullptr && fetch->request.partitions) {
      for (const TopicPartition& id : *fetch->request.partitions) {
        if (auto one = catalog_.partition(id); one && one->is_unsettled(0, false))
          unopened.push_back(std::move(one));
      }
    }
    if (unopened.empty()) return shard_.dispatch(std::move(sent));
    const Gather<Status> opened(
        unopened.size(), [this, sent = std::move(sent)](const auto&) { shard_.dispatch(sent); });
    for (std::size_t i = 0; i < unopened.size(); ++i) unopened[i]->settle(opened.slot(i));
  }

  void describe_shares(const std::string& group, Done<ShareGroupDescription> done) override {
    service_.send(DescribeShareGroup{group}, std::move(done));
  }

  void find_readers(const FindReaders& request, Done<FindReaders::Reply> done) override {
    service_.send(request, std::move(done));
  }

  void count(BrokerCounters& counters) const override {
    catalog_.count(counters);
    shard_.count(counters);
  }
  Holds holds() override { return holds_in(catalog_.partitions()); }

 private:
  // The level is that of a cluster that this node was restored from, and no longer fits its data.
  Store::Changes backup_entries() const {
    Store::Changes entries = metadata_.scan("");
    std::erase_if(entries, [](const KeyValue& one) {
      return one.key == saved_level_key || one.key.starts_with(share_lock_prefix);
    });
    return entries;
  }

  ShareRetryRules retry_rules(const std::string& group) const {
    return group_settings(catalog_, group).retry_rules();
  }

  void write_marker(const MarkerRequest& marker, Done<Status> done) {
    const auto partition = catalog_.partition(marker.to);
    if (!partition) return done({});  // the topic was deleted
    partition->write_marker(marker, std::move(done));
  }

  OffsetResult log_start(const TopicPartition& id) const {
    const auto partition = catalog_.partition(id);
    if (!partition) return {unknown_partition(id)};
    const PartitionView view = partition->view();
    return {view.status, view.start};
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

  void expire() override {
    shard_.expire();
    for (const auto& partition : catalog_.partitions()) partition->expire_producers();
  }

  void close_idle_files() override {
    for (const auto& partition : catalog_.partitions()) partition->close_idle_files();
  }

  Table metadata_{context_, "_metadata"};
  Table group_table_{context_, "_groups", &metadata_};
  Table transaction_table_{context_, "_transactions", &metadata_};
  LocalCatalog catalog_;
  CoordinatorShard shard_;
  NodeService service_{*this};
  std::map<Uuid, std::size_t> stored_partitions_;  // how many each topic had at the start
  std::mutex closing_;
  Result<void> closed_;
};

}  // namespace

Result<std::shared_ptr<Service>> open_local_node(std::shared_ptr<Volume> volume,
                                                 BrokerOptions options,
                                                 const PrepareTopics& prepare) {
  if (!volume) return Error(varve::Errc::invalid_argument, "the broker's volume is null");
  VARVE_TRY_ASSIGN(options, prepare_options(std::move(options)));
  const auto node = std::make_shared<LocalNode>(std::move(volume), std::move(options));
  VARVE_TRY(node->open(prepare));
  return std::shared_ptr<Service>(node, &node->service());
}

EmbeddedAccess* embedded_access(Service& service) {
  const auto* const direct = dynamic_cast<NodeService*>(&service);
  return direct != nullptr ? dynamic_cast<LocalNode*>(&direct->node()) : nullptr;
}

}  // namespace varve::inline v0::stream
