// The tiering of a broker or of a cluster's node: its threads, and the round that gives them work.
#include <algorithm>
#include <functional>
#include <map>
#include <mutex>
#include <set>

#include "stream/partition/producer_snapshots.hpp"
#include "stream/tiering/bucket.hpp"
#include "stream/tiering/continuation.hpp"
#include "stream/tiering/copy_check.hpp"
#include "stream/tiering/tiered_partition.hpp"
#include "stream/tiering/topic_upkeep.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::string_view cache_folder = "_tier_cache";
// Time for the other nodes to hear of a deletion and end their uploads.
constexpr std::uint64_t rounds_before_erasure = 10;
// Time for a partition's own turn to expire records between two checks.
constexpr int rounds_per_retention_check = 2;
constexpr std::uint32_t deletion_threads = 3;

// Whether the partition would begin with a new log. One whose folder is known to be missing stays
// offline instead, because the folder may come back.
Result<bool> is_given_up(Volume& volume, const std::string& folder) {
  const auto storage = volume.open(folder, false);
  if (!storage && !detail::is_missing(storage.error())) return storage.error();
  if (!storage) return has_producer_snapshot(volume, folder).transform(std::logical_not());
  VARVE_TRY_ASSIGN(const auto files, (*storage)->list());
  return std::ranges::none_of(files, [](const FileEntry& file) {
    return file.name == "MANIFEST" || file.name == "MANIFEST.2" || file.name.ends_with(".log");
  });
}

class TierManager final : public Tiering {
 public:
  TierManager(Context& broker, Table& metadata)
      : context_{broker, broker.options.tier.store}, table_(&metadata) {
    context_.metadata = local_tier_records(metadata);
  }
  TierManager(Context& broker, ClusterTierPorts ports)
      : context_{broker, broker.options.tier.store},
        is_controller_(ports.is_controller),
        mark_tiered_(ports.mark_tiered),
        cluster_(ports.cluster),
        is_member_(ports.is_member) {
    context_.metadata = cluster_tier_records(std::move(ports), context_.stop.get_token());
  }
  ~TierManager() override { TierManager::stop(); }

  Result<void> open() {
    const TierOptions& options = context_.broker.options.tier;
    VARVE_TRY(in_cluster() ? check_store() : bucket_.open(*table_));
    VARVE_TRY_ASSIGN(auto folder, context_.broker.volume->open(cache_folder, true));
    cache_ = std::make_shared<tier::Cache>(
        tier::CacheOptions{options.cache_bytes, std::move(folder), options.download_threads});
    return {};
  }

  Result<void> start(std::function<std::vector<TopicPtr>()> topics) override {
    topics_ = std::move(topics);
    const TierOptions& options = context_.broker.options.tier;
    VARVE_TRY(context_.lookups.start(std::max(options.download_threads, 2u)));
    VARVE_TRY(context_.upkeep.start(deletion_threads + 2));
    VARVE_TRY(context_.executor.start(options.upload_threads + 2));
    VARVE_TRY(life_.start(1));
    schedule_round(Millis(0));
    schedule_retention();
    return {};
  }

  void stop() override {
    std::shared_ptr<tier::Cache> cache;
    {
      const std::lock_guard lock(mutex_);
      cache.swap(cache_);
    }
    context_.stop.request_stop();
    for (const auto& partition : partitions()) partition->detach();
    life_.stop();
    context_.executor.stop();
    context_.upkeep.stop();
    context_.lookups.stop();
  }

  Result<std::shared_ptr<PartitionArchive>> attach(std::weak_ptr<Partition> partition,
                                                   const std::string& folder) override {
    const std::lock_guard lock(mutex_);
    auto& attached = partitions_[folder];
    attached = std::make_shared<TieredPartition>(context_, cache_, std::move(partition), folder,
                                                 in_cluster());
    (in_cluster() ? unmarked_ : undescribed_).insert(folder);
    return attached;
  }

  bool was_tiered(Log& log) const override {
    const auto link = read_link(log);
    return link.has_value() && link->has_value();
  }

  Offset archived_below(const Log& log) const override {
    const auto link = read_link(log).value_or(std::nullopt);
    if (!has_restores_ || !link || !link->history || link->history == ArchiveLink::lost) return {};
    if (!is_link_confirmed(log, context_.restore_token())) return {};
    return link->verified;
  }

  Result<ArchiveEvidence> check_copy(const std::string& folder, const Log& log,
                                     const CopyQuery& query) override {
    // Until then, the newest history may be another broker's.
    if (!context_.owns_store)
      return Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                   "this cluster is not known to own its store");
    return stream::check_copy(context_, folder, log, query);
  }

  Result<std::optional<Continuation>> find_continuation(const std::string& folder,
                                                        const Log* survivor) override {
    VARVE_TRY_ASSIGN(const auto archive,
                     open_archive(context_, folder, nullptr, context_.stop.get_token()));
    return stream::find_continuation(context_, archive, folder, survivor);
  }

  Result<void> create_log(const std::string& into, const Continuation& after) override {
    VARVE_TRY(create_continuation(context_, into, after));
    context_.broker.log(LogLevel::warn, "tier_log_continued",
                        {{"folder", after.folder}, {"offset", as_number(after.end)}});
    return {};
  }

  Result<void> replace_lost_log(const std::string& folder) override {
    const auto start = context_.metadata->get(archive_start_key(folder));
    if (!start) return {};
    VARVE_TRY_ASSIGN(const bool lost, is_given_up(*context_.broker.volume, folder));
    if (!lost) return {};
    VARVE_TRY_ASSIGN(auto after, find_continuation(folder, nullptr));
    if (!after) return {};
    // The archive may not have heard of the last DeleteRecords.
    after->end = std::max(after->end, as_offset(WireReader::versioned(*start).i64()));
    return create_log(folder, *after);
  }

  Result<void> remove_topic(const TopicMetadata& topic) override {
    return context_.metadata->write({tier_erasure(topic)});
  }

  std::string claim_id() const override {
    const std::lock_guard lock(mutex_);
    return claim_id_;
  }

  TierMetrics metrics() const override {
    const tier::StoreStatistics store = context_.store->statistics();
    std::unique_lock lock(mutex_);
    const tier::CacheStatistics cache = cache_ ? cache_->statistics() : tier::CacheStatistics();
    lock.unlock();
    TierMetrics all{.uploads = context_.uploads,
                    .uploaded_bytes = context_.uploaded_bytes,
                    .downloads = cache.downloads,
                    .downloaded_bytes = cache.downloaded_bytes,
                    .download_errors = cache.download_errors,
                    .deferred_reads = cache.deferred,
                    .requests = store.requests,
                    .retries = store.retries,
                    .errors = context_.errors,
                    .failing = has_failing_task() ? 1u : 0u,
                    .cache_bytes = cache.bytes,
                    .undeleted_objects = upkeep_.undeleted_objects(),
                    .waiting_lookups = context_.waiting_lookups};
    for (const auto& partition : partitions()) partition->add_metrics(all);
    return all;
  }

  bool is_failing() const override {
    return has_failing_task() || std::ranges::any_of(partitions(), &TieredPartition::is_failing);
  }

 private:
  bool in_cluster() const { return table_ == nullptr; }
  ClusterViewPtr cluster() const { return cluster_ ? cluster_() : nullptr; }

  bool has_failing_task() const {
    return round_.is_failing() || updating_.is_failing() || upkeep_.is_failing() ||
           marking_.is_failing() || retention_.is_failing() || !claim_id().empty();
  }

  Result<void> check_store() {
    if (context_.broker.options.tier.restore) {
      return Error(varve::Errc::invalid_argument,
                   "a cluster cannot be rebuilt with --tier-restore (TierOptions::restore); "
                   "rebuild a single node, and import its directory");
    }
    return bucket_.check_access(is_member_);
  }

  std::vector<std::shared_ptr<TieredPartition>> partitions() const {
    std::vector<std::shared_ptr<TieredPartition>> all;
    const std::lock_guard lock(mutex_);
    all.reserve(partitions_.size());
    for (const auto& [folder, partition] : partitions_) all.push_back(partition);
    return all;
  }

  void schedule_round(Millis delay) {
    context_.executor.at(Clock::now() + delay, [this] {
      if (context_.stop.stop_requested()) return;
      schedule_round(context_.broker.options.tier.interval);
      if (round_.claim())
        context_.executor.post([this] {
          round_.finish([this] { return in_cluster() ? run_cluster_round() : run_round(); });
        });
    });
  }

  void schedule_life(Millis delay) {
    life_.at(Clock::now() + delay, [this] {
      life_.post([this] {
        if (context_.stop.stop_requested()) return;
        const Millis period = SignOfLife::period_for(context_.broker.options.tier.interval);
        if (!context_.owns_store) return schedule_life(period / 10);
        const Clock::time_point next = Clock::now() + period;
        (void)detail::guarded([&] { show_life(next); });
        schedule_life(std::max(std::chrono::floor<Millis>(next - Clock::now()), Millis(0)));
      });
    });
  }

  // A request that hangs must not make this owner look stopped.
  void show_life(Clock::time_point deadline) {
    std::stop_source stop;
    const Task cancel = [stop]() mutable { stop.request_stop(); };
    const std::stop_callback on_close(context_.stop.get_token(), cancel);
    const Executor::Timer timer = life_.at(deadline, cancel);
    // The tasks report other failures.
    context_.refusals.note(life_refusal_, bucket_.show_life(stop.get_token(), cluster().get()));
    life_.cancel(timer);
  }

  // Apart from the round, which waits for the store.
  void schedule_retention() {
    const Millis delay = rounds_per_retention_check * context_.broker.options.tier.interval;
    context_.executor.at(Clock::now() + delay, [this] {
      if (context_.stop.stop_requested()) return;
      schedule_retention();
      if (!retention_.claim()) return;
      context_.executor.post([this] {
        retention_.finish([this] {
          for (const auto& partition : partitions()) partition->check_retention();
          return Result<void>();
        });
      });
    });
  }

  std::set<std::string> undescribed() const {
    const std::lock_guard lock(mutex_);
    return undescribed_;
  }

  // Returns whether this broker may change the store.
  Result<bool> check_owner(bool stores_binding) {
    const auto checked = bucket_.check_owner(stores_binding);
    // The store is another broker's now.
    if (!checked && checked.error() == varve::Errc::invalid_argument) context_.owns_store = false;
    if (!checked) return checked.error();
    const std::string& claim = *checked;
    {
      const std::lock_guard lock(mutex_);
      claim_id_ = claim;
    }
    Result<bool> owns = claim.empty() ? bucket_.is_only_owner(stores_binding, cluster().get())
                                      : Result<bool>(false);
    context_.owns_store = owns.value_or(false);
    if (context_.owns_store && !std::exchange(shows_life_, true)) schedule_life(Millis(0));
    if (context_.owns_store || !owns.has_value()) return owns;
    for (const auto& partition : partitions()) partition->schedule();
    return false;
  }

  // The coordinator decides whether the cluster was restored, and stores that before it confirms.
  Result<bool> knows_of_restores() {
    if (Restore::is_undecided(context_.broker)) return false;
    if (!has_restores_ && context_.broker.stamp.is_confirmed())
      VARVE_TRY(context_.metadata->sync());
    has_restores_ = true;
    return true;
  }

  // Nothing is written before the owner is checked. A partition's first upload follows an attempt to
  // describe its topic.
  Result<void> run_round() {
    VARVE_TRY_ASSIGN(const bool owns, check_owner(true));
    if (!owns) return {};
    const auto due = partitions();
    const std::set<std::string> waiting = undescribed();
    for (const auto& partition : due)
      if (!waiting.contains(partition->folder())) partition->schedule();
    start_update(true);
    return {};
  }

  // Every node uploads for the partitions that it leads. The controller also does the rest.
  Result<void> run_cluster_round() {
    {
      const std::lock_guard lock(mutex_);  // replicas that have moved away
      std::erase_if(partitions_, [](const auto& item) {
        return item.second->is_detached() && !item.second->is_running();
      });
    }
    VARVE_TRY_ASSIGN(const bool knows, knows_of_restores());
    if (!knows) return {};
    const bool controls = is_controller_();
    VARVE_TRY_ASSIGN(const bool joined, bucket_.join(controls));
    if (!joined) return {};
    VARVE_TRY_ASSIGN(const bool owns, check_owner(controls));
    if (!owns) return {};
    const auto due = partitions();
    const std::set<std::string> waiting = mark_topics();
    for (const auto& partition : due)
      if (!waiting.contains(partition->folder())) partition->schedule();
    start_update(controls);
    return {};
  }

  // A topic that only this node's defaults make tiered must say so itself before anything is
  // uploaded. Otherwise other defaults would hide its history. Returns the folders that must wait.
  std::set<std::string> mark_topics() {
    std::unique_lock lock(mutex_);
    std::erase_if(unmarked_, [this](const auto& folder) { return !partitions_.contains(folder); });
    if (unmarked_.empty()) return {};
    lock.unlock();
    std::map<std::string, TopicPtr> by_id;
    for (const TopicPtr& topic : topics_()) by_id[to_text(topic->id)] = topic;
    std::set<std::string> names;
    lock.lock();
    std::erase_if(unmarked_, [&](const std::string& folder) {
      const auto topic = by_id.find(folder.substr(folder.rfind('.') + 1));
      if (topic == by_id.end()) return false;
      if (!is_tiered(topic->second->config)) names.insert(topic->second->name);
      return is_tiered(topic->second->config);
    });
    std::set<std::string> waiting = unmarked_;
    lock.unlock();
    if ((names.empty() && !marking_.is_failing()) || !marking_.claim()) return waiting;
    context_.upkeep.post([this, names] {
      marking_.finish([&] {
        Result<void> all;
        for (const std::string& name : names) {
          const Status status = wait_or_stop(context_.stop.get_token(), [&](Done<Status> done) {
            mark_tiered_(name, std::move(done));
          });
          if (context_.stop.stop_requested()) break;
          if (!status.ok())
            all = Error(make_error_code(status.code), "topic '" + name + "': " + status.message);
        }
        return all;
      });
    });
    return waiting;
  }

  void start_update(bool controls) {
    if (!updating_.claim()) return;
    context_.upkeep.post([this, controls] {
      updating_.finish([&] {
        if (controls) return update_topics();
        upkeep_.reset();
        return Result<void>();
      });
    });
  }

  Result<void> update_topics() {
    const std::set<std::string> waiting = undescribed();
    auto updated = upkeep_.update(topics_);
    const std::lock_guard lock(mutex_);
    for (const std::string& folder : waiting) undescribed_.erase(folder);
    return updated;
  }

  // Returns false while an upload of the deleted topic is still running.
  bool release_partitions(const TopicMetadata& topic) {
    const std::lock_guard lock(mutex_);
    for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i) {
      const auto found = partitions_.find(Partition::folder_name({topic.name, i}, topic.id));
      if (found == partitions_.end()) continue;
      found->second->detach();
      if (found->second->is_running()) return false;
      partitions_.erase(found);
    }
    return true;
  }

  TierContext context_;
  Table* const table_ = nullptr;  // of a single node
  const std::function<bool()> is_controller_;
  const std::function<void(std::string, Done<Status>)> mark_tiered_;
  const std::function<ClusterViewPtr()> cluster_;
  const bool is_member_ = false;
  std::atomic<bool> has_restores_{false};  // the metadata is newer than the last one
  Executor life_;                          // apart from all work that can hang
  bool shows_life_ = false;                // for the round
  StoreRefusals::Entry life_refusal_;
  Bucket bucket_{context_};
  TierTask round_{context_, "broker"};
  TopicUpkeep upkeep_{context_, bucket_, in_cluster() ? rounds_before_erasure : 0,
                      [this](const TopicMetadata& topic) { return release_partitions(topic); }};
  TierTask updating_{context_, "topics"};
  TierTask retention_{context_, "retention"};
  TierTask marking_{context_, "settings"};
  std::function<std::vector<TopicPtr>()> topics_;

  mutable std::mutex mutex_;
  std::shared_ptr<tier::Cache> cache_;
  std::string claim_id_;
  std::map<std::string, std::shared_ptr<TieredPartition>> partitions_;  // by folder
  std::set<std::string> unmarked_;  // folders whose topics may lack remote.storage.enable
  std::set<std::string>
      undescribed_;  // on a single node: folders that are new since the last update
};

}  // namespace

Result<std::unique_ptr<Tiering>> open_tiering(Context& context, Table& metadata) {
  if (!context.options.tier.store) return std::unique_ptr<Tiering>();
  auto manager = std::make_unique<TierManager>(context, metadata);
  VARVE_TRY(manager->open());
  return std::unique_ptr<Tiering>(std::move(manager));
}

Result<std::unique_ptr<Tiering>> open_cluster_tiering(Context& context, ClusterTierPorts ports) {
  if (!context.options.tier.store) return std::unique_ptr<Tiering>();
  auto manager = std::make_unique<TierManager>(context, std::move(ports));
  VARVE_TRY(manager->open());
  return std::unique_ptr<Tiering>(std::move(manager));
}

}  // namespace varve::inline v0::stream
