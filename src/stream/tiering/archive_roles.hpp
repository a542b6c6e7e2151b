// What a replica does with its archive in each turn. There are implementations that use heads, and
// those of legacy/ for a cluster that is not upgraded yet.
#pragma once

#include <cstdint>

#include "stream/tiering/uploader.hpp"

namespace varve::inline v0::stream {

// One thread at a time. All members block. They return varve::Errc::closed if the replica has
// changed its role or its log.
class ArchiveLeader {
 public:
  virtual ~ArchiveLeader() = default;

  // Returns a history that has only this log's records. `view` is from before the listing.
  virtual Result<tier::Archive> take_over(Partition& partition, const PartitionView& view,
                                          const tier::Archive& listed) = 0;

  enum class Outcome : std::uint8_t {
    done,
    more,    // further segments are due
    relist,  // call take_over() with a new listing first
  };
  // Deletes what the partition has deleted, uploads a few segments, and lets local retention have
  // them. `archive` is the result of the last take_over().
  virtual Result<Outcome> upload(Partition& partition, tier::Archive& archive) = 0;
};

// The same rules apply.
class ArchiveFollower {
 public:
  virtual ~ArchiveFollower() = default;

  // Lets local retention have the records that are archived.
  virtual Result<void> follow(Partition& partition, const PartitionView& view) = 0;
};

}  // namespace varve::inline v0::stream
