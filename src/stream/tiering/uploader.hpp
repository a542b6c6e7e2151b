// Uploader: what the leader of a partition writes to its archive.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>

#include "stream/partition/partition.hpp"
#include "stream/tiering/history_match.hpp"
#include "stream/tiering/object_deleter.hpp"
#include "stream/tiering/object_times.hpp"

namespace varve::inline v0::stream {

// The view must have a log. `deleted` is read after it, because it rises before the log's start.
Result<LocalHistory> local_history(const Partition& partition, const PartitionView& view,
                                   const std::atomic<std::int64_t>& deleted);

// Takes the partition offline unless `holds`. Errors: varve::Errc::closed in that case.
Result<void> check_tiering(Partition& partition, bool holds, std::string_view invariant);

// One thread at a time. All members block. They return varve::Errc::closed if the replica has
// stopped leading.
class Uploader {
 public:
  // `deleted` is the offset below which the partition has deleted its records.
  Uploader(TierContext& context, std::string folder, std::stop_token stop,
           const std::atomic<std::int64_t>& deleted, ObjectDeleter& deleter, ObjectTimes& times)
      : context_(context),
        folder_(std::move(folder)),
        stop_(std::move(stop)),
        deleted_(deleted),
        deleter_(deleter),
        times_(times) {}

  // Returns the history that this log may write to, which is the newest and has only its records.
  // Forks one if there is none; a fork becomes the newest with its first upload. `epoch` is the
  // leader epoch from before the listing.
  Result<tier::Archive> claim(Partition& partition, std::int32_t epoch, const tier::Archive& listed,
                              const Retention& total);

  enum class Outcome : std::uint8_t {
    done,
    more,     // further segments are due
    foreign,  // another broker has written to the history; claim again
  };
  // Deletes what the partition has deleted, uploads a few segments, and lets local retention have
  // them. `archive` is the result of the last claim().
  Result<Outcome> upload(Partition& partition, tier::Archive& archive);

  // Moves the archive's start, and leaves the objects before it to the deleter.
  Result<void> expire(tier::Archive& archive, Offset start);

  // Stores the least timestamps that the store lacks, and deletes those of expired objects.
  Result<void> update_times(const tier::Archive& archive);

 private:
  struct Decision {
    HistoryMatch match;
    Offset local_start{};
    std::optional<Offset> fork{};
  };

  Result<Decision> decide(Partition& partition, const PartitionView& view,
                          const tier::Archive& listed, const Fingerprints& fingerprints,
                          const Retention& total) const;
  Result<void> confirm_leadership(Partition& partition, std::int32_t epoch) const;
  Result<tier::Archive> fork(Partition& partition, std::int32_t epoch,
                             const Decision& decision) const;
  Result<Outcome> push(Partition& partition, const PartitionView& view, tier::Archive& archive,
                       Offset until);
  Result<void> release(Partition& partition, const PartitionView& view,
                       const tier::Archive& archive, Offset end);

  TierContext& context_;
  const std::string folder_;
  const std::stop_token stop_;
  const std::atomic<std::int64_t>& deleted_;
  ObjectDeleter& deleter_;
  ObjectTimes& times_;

  ArchiveLink link_;     // `verified` is the end of the history, as far as this leader has made it
  Offset known_end_{};   // of the history's fingerprints at the claim, whose objects may be lost
  bool pushed_ = false;  // since the claim
};

}  // namespace varve::inline v0::stream
