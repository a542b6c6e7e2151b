// TieredPartition: uploads, expires and reads the archive of one partition.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "stream/tiering/tier_context.hpp"
#include "stream/tiering/tiering.hpp"

namespace varve::inline v0::stream {

class TieredPartition : public PartitionArchive,
                        public std::enable_shared_from_this<TieredPartition> {
 public:
  TieredPartition(TierContext& context, std::shared_ptr<tier::Cache> cache,
                  std::weak_ptr<Partition> partition, std::string folder);

  std::int64_t start_offset() const override { return start_; }
  Result<void> configure(PartitionLog& log, const Retention& total) override;
  Result<void> truncate_prefix(std::int64_t offset) override;
  Result<ArchivedPart> try_open(std::int64_t offset, Task ready) override;
  void post(Task lookup) override { context_.executor.post(std::move(lookup)); }
  Result<ArchivedPart> open(std::int64_t offset) override;
  Result<std::int64_t> find(Timestamp time, PartitionLog& local) override;
  Result<std::optional<Timestamp>> max_timestamp() override;
  void detach() override;

  // Starts a turn of uploads and expiry, unless one is running.
  void schedule();
  bool is_detached() const { return stop_.stop_requested(); }
  bool is_running() const { return task_.is_running(); }
  void add_metrics(TierMetrics& metrics) const;

 protected:
  virtual Result<void> load_start(const PartitionLog& log);
  // Called before a new listing is used.
  virtual void on_listed(const tier::Archive& /*archive*/) {}
  virtual Result<void> take_turn(bool& more);

  Result<tier::Archive> list();
  // The next list() asks the store again.
  void drop_listing();
  Result<void> expire(tier::Archive& archive, const Log& log);

  const std::weak_ptr<Partition> partition_;
  std::mutex start_mutex_;  // to change `start_`, which is stored first
  std::atomic<std::int64_t> start_{-1};
  std::atomic<std::uint64_t> archived_end_{0};

 private:
  std::optional<tier::Archive> listed() const;
  void list_for_fetches();
  Result<ArchivedPart> to_part(const tier::Archive& archive, std::int64_t offset,
                               Result<std::shared_ptr<const tier::LoadedSegment>> loaded) const;

  TierContext& context_;
  const std::string folder_;
  std::stop_source stop_;
  TierTask task_;
  std::mutex listing_mutex_;

  mutable std::mutex mutex_;
  std::shared_ptr<tier::Cache> cache_;
  std::optional<tier::Archive> archive_;
  Retention total_;
  bool listing_for_fetches_ = false;
  std::vector<Task> waiting_fetches_;
  std::optional<Error> listing_error_;  // until a fetch has reported it
  std::uint64_t listings_dropped_ = 0;
};

}  // namespace varve::inline v0::stream
