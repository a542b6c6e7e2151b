// HeadLeader: writes to a history of its own, and commits how far that goes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "stream/tiering/head_listing.hpp"
#include "stream/tiering/uploader.hpp"

namespace varve::inline v0::stream {

// One thread at a time. Members with a Result block. They return varve::Errc::closed if the replica
// has changed its role or its log.
class HeadLeader {
 public:
  explicit HeadLeader(Uploader& uploader) : uploader_(uploader) {}

  // Returns a history that has only this log's records. `view` is from before the listing.
  Result<tier::Archive> take_over(Partition& partition, const PartitionView& view,
                                  const tier::Archive& listed);

  enum class Outcome : std::uint8_t {
    done,
    more,    // further segments are due
    relist,  // call take_over() with a new listing first
  };
  // Deletes what the partition has deleted, uploads a few segments, and lets local retention have
  // them. `archive` is the result of the last take_over().
  Result<Outcome> upload(Partition& partition, tier::Archive& archive);

  // Commits a head that only the pins have, so that new replicas get it. Needs no store.
  Result<void> hand_on(Partition& partition, const PartitionView& view);

  // The replica does not lead.
  void resign() { term_ = {}; }

 private:
  // Records that the archive has lost are uploaded again, into a fork that lacks all later objects.
  // So the committed head stays as it is until that fork has reached its end.
  struct Refill {
    Offset end{};
    Pin pin;
  };

  // What holds for one opening of the log and one epoch.
  struct Term {
    std::weak_ptr<PartitionLog> log{};
    std::int32_t epoch = -1;
    ArchiveHead head{};  // as last committed, except for `history` and `end` during a refill
    bool has_handed_on = false;
    bool wants_to_write = false;
    std::optional<std::uint64_t> own_history{};
    std::optional<Refill> refill{};

    bool is_of(const PartitionView& view) const {
      return log.lock() == view.log && epoch == view.leader_epoch;
    }
  };

  bool can_continue(const HeadListing& listing, const tier::Archive& listed) const;
  Result<tier::Archive> fork(Partition& partition, const PartitionView& view,
                             const tier::Archive& listed, const HeadListing& listing, Offset start);
  Result<tier::Archive> begin_refill(Partition& partition, const PartitionView& view,
                                     const HeadListing& listing, const ArchiveHead& head,
                                     OffsetRange missing);
  Result<void> advance(Partition& partition, const PartitionView& view, Offset end);
  Result<void> commit(Partition& partition, const PartitionView& view, ArchiveHead head);

  Uploader& uploader_;
  Term term_;
};

}  // namespace varve::inline v0::stream
