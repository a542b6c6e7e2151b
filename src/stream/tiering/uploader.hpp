// Uploader: the steps by which a replica changes its archive and frees its disk. Its caller decides
// when each is safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "stream/partition/partition.hpp"
#include "stream/tiering/archive_link.hpp"
#include "stream/tiering/log_comparison.hpp"
#include "stream/tiering/object_deleter.hpp"
#include "stream/tiering/object_times.hpp"

namespace varve::inline v0::stream {

// Takes the partition offline unless `holds`. Errors: varve::Errc::closed in that case.
Result<void> check_tiering(Partition& partition, bool holds, std::string_view invariant);

// The next few sealed segments that end after one offset, and not after another.
struct DueSegments {
  DueSegments(const PartitionView& view, Offset after, std::int64_t limit);

  Offset end;  // of the last; `after` if there is none
  bool any = false;
  bool leaves_more = false;
};

// Members with a Result block. Those that change the archive are for one thread at a time.
class Uploader {
 public:
  // `deleted` is the offset below which the partition has deleted its records.
  Uploader(TierContext& context, std::string folder, std::weak_ptr<tier::Cache> cache,
           std::stop_token stop, const std::atomic<std::int64_t>& deleted, ObjectDeleter& deleter,
           ObjectTimes& times)
      : context_(context),
        folder_(std::move(folder)),
        cache_(std::move(cache)),
        stop_(std::move(stop)),
        deleted_(deleted),
        deleter_(deleter),
        times_(times) {}

  TierContext& context() const { return context_; }
  const std::string& folder() const { return folder_; }
  const std::stop_token& stop() const { return stop_; }
  Offset deleted() const { return as_offset(deleted_); }
  ObjectDeleter& deleter() const { return deleter_; }

  Retention total() const;
  // A restore can bring back a pin whose objects are gone, so `local` applies from the first
  // release() on.
  Result<void> set_retention(Log& log, const Retention& local, const Retention& total);
  // Lets local retention delete the records that `link` covers.
  Result<void> release(Log& log, const ArchiveLink& link);

  // While space is short, lets local retention keep only about `bytes_max`. Returns false if it may
  // delete nothing yet.
  bool limit_local(Log& log, std::uint64_t bytes_max);
  // Ends that limit once it has not been renewed for some seconds.
  void review_limit(Log& log);

  // The newest history in the store.
  Result<tier::Archive> list() const;

  // The smallest range with all undeleted records of `offsets` that `known` lacks. If there are any,
  // it asks the controller whether they have just been deleted.
  Result<OffsetRange> find_missing(const Partition& partition, OffsetRange offsets,
                                   const KnownArchive& known) const;

  // Passes a barrier. Errors: varve::Errc::closed unless the replica still leads in `epoch`.
  Result<void> confirm_leadership(Partition& partition, std::int32_t epoch) const;

  void log_fork(const tier::Archive& forked, std::uint64_t parent, Offset at,
                const std::string& reason) const;

  // Uploads the segments of `offsets`, which begin where the history is known to end. It also marks
  // the start of a new history.
  using Uploaded = std::function<Result<void>(const tier::ArchivedSegment&)>;
  Result<void> push(Partition& partition, const PartitionView& view, tier::Archive& archive,
                    OffsetRange offsets, const Uploaded& uploaded);

  // Moves the archive's start as far as that is due, and leaves the earlier objects to the deleter.
  Result<void> expire(tier::Archive& archive, Offset start);

  // Stores the least timestamps that the store lacks, and deletes those of expired objects.
  Result<void> update_times(const tier::Archive& archive);

 private:
  Retention local_retention() const;  // requires the lock

  TierContext& context_;
  const std::string folder_;
  const std::weak_ptr<tier::Cache> cache_;
  const std::stop_token stop_;
  const std::atomic<std::int64_t>& deleted_;
  ObjectDeleter& deleter_;
  ObjectTimes& times_;

  mutable std::mutex mutex_;
  Retention local_;
  Retention total_;
  bool has_released_ = false;
  std::uint64_t local_bytes_max_ = 0;  // from limit_local(); 0: none
  Clock::time_point limited_at_{};
};

}  // namespace varve::inline v0::stream
