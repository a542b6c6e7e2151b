// TieredPartition: the archive of one partition, for its readers and for its turns.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "stream/partition/tiering.hpp"
#include "stream/tiering/head_follower.hpp"
#include "stream/tiering/head_leader.hpp"
#include "stream/tiering/overdue_retention.hpp"
#include "stream/tiering/tier_context.hpp"
#include "stream/tiering/uploader.hpp"

namespace varve::inline v0::stream {

class TieredPartition final : public PartitionArchive,
                              public std::enable_shared_from_this<TieredPartition> {
 public:
  // A replica's start offset is in the cluster's metadata. A single node's is stored here.
  TieredPartition(TierContext& context, std::weak_ptr<tier::Cache> cache,
                  std::weak_ptr<Partition> partition, std::string folder, bool is_replica);

  std::int64_t start_offset() const override { return std::max(deleted_.load(), expired_.load()); }
  std::uint64_t size_bytes() const override;
  Result<void> configure(Log& log) override;
  Result<void> set_retention(Log& log, const Retention& local, const Retention& total) override {
    return uploader_.set_retention(log, local, total);
  }
  Result<void> truncate_prefix(std::int64_t offset) override;
  void list_holds(const PartitionView& view, const std::string& topic, HoldList others,
                  Holds& all) override;
  std::optional<Offset> archived_end(const Log& log) const override;
  Result<ArchivedPart> try_open(std::int64_t offset, Task ready) override;
  // Also refuses a search that needs the store while too many are waiting for it.
  std::optional<OffsetResult> find_locally(const PartitionView& view,
                                           const ListOffset& request) const override;
  std::optional<TimeRangePart> find_range(const PartitionView& view, const FindTimeRange& request,
                                          std::int64_t begin, bool may_wait) override;
  void post(Task lookup) override;
  Result<ArchivedPart> open(std::int64_t offset) override;
  Result<ObjectKeys> keys_from(std::int64_t offset, std::size_t count_max) override;
  Result<std::int64_t> find(Timestamp time, Log& local) override;
  Result<std::optional<Timestamp>> max_timestamp() override;
  Result<std::int64_t> end_offset(const Log& local) override;
  void drop_listing() override;
  void detach() override;

  // Starts a turn of uploads and expiry and one of deletions, unless they are running. Unless the
  // broker owns the store, they change nothing there.
  void schedule();
  // Never waits for the store. One thread at a time.
  void check_retention();
  const std::string& folder() const { return folder_; }
  bool is_detached() const { return stop_.stop_requested(); }
  bool is_running() const { return task_.is_running() || deletion_.is_running(); }
  bool is_failing() const { return task_.is_failing() || deletion_.is_failing(); }
  void add_metrics(TierMetrics& metrics) const;

 private:
  struct Listing {
    tier::Archive archive;
    Offset trusted_end = offset_max;  // later objects may be foreign
    // Where the log began when it was taken. nullopt once the leader has taken over, because it
    // then has all uploads.
    std::optional<Offset> local_start{};

    bool serves(Offset offset) const { return !local_start || offset < *local_start; }
  };

  Result<void> load_start(const Log& log, const ArchiveLink& link);
  std::int64_t free_archived(Log& log, Offset archived, std::int64_t wanted);

  std::optional<Listing> listed() const;
  void drop_own_listing();  // the leader's, but not a reader's
  Result<KnownArchive> list_for_reading(Partition& partition, const PartitionView& view) const;
  bool install(const Listing& listing, std::uint64_t drops, const PartitionView& view);
  std::optional<KnownArchive> known_for(const PartitionView& view) const;
  Result<Listing> listing_for(Offset offset);
  void list_for_fetches(Offset offset);
  Result<ArchivedPart> to_part(const Listing& listing, Offset offset,
                               Result<std::shared_ptr<const tier::LoadedSegment>> loaded) const;

  Result<void> take_turn(bool& more);
  Result<tier::Archive> led_archive(Partition& partition, const PartitionView& view);
  Result<void> expire(Partition& partition, const PartitionView& view,
                      const tier::Archive& archive);

  TierContext& context_;
  const std::weak_ptr<Partition> partition_;
  const std::string folder_;
  const bool is_replica_;
  std::stop_source stop_;
  std::mutex start_mutex_;  // to change `deleted_`, which is stored first
  std::atomic<std::int64_t> deleted_{-1};
  TierTask task_;
  TierTask deletion_;
  ObjectDeleter deleter_;
  ObjectTimes times_;
  OverdueRetention overdue_;
  Uploader uploader_;
  std::atomic<std::int64_t> expired_{0};  // where the listing begins, or is about to
  std::mutex listing_mutex_;              // readers list one at a time

  // For the turn.
  HeadLeader head_leader_{uploader_};
  HeadFollower head_follower_{uploader_};
  Clock::time_point relist_at_{};

  mutable std::mutex mutex_;
  std::optional<Listing> listing_;
  // The last listing and its log. It outlasts drop_listing(), because the next may be long in coming.
  std::optional<KnownArchive> known_;
  std::weak_ptr<PartitionLog> known_log_;
  bool listing_for_fetches_ = false;
  std::vector<Task> waiting_fetches_;
  std::optional<Error> listing_error_;              // until a fetch has reported it
  std::atomic<std::uint64_t> listings_dropped_{0};  // one that was requested earlier is outdated
};

}  // namespace varve::inline v0::stream
