// ComparingLeader: uploads as release 0.2 does, until all nodes can read heads.
#pragma once

#include "stream/tiering/archive_roles.hpp"
#include "stream/tiering/legacy/first_head.hpp"

namespace varve::inline v0::stream {

// It writes to the newest history if that has only the log's records, and forks otherwise.
class ComparingLeader final : public ArchiveLeader {
 public:
  explicit ComparingLeader(Uploader& uploader) : uploader_(uploader) {}

  Result<tier::Archive> take_over(Partition& partition, const PartitionView& view,
                                  const tier::Archive& listed) override;
  Result<Outcome> upload(Partition& partition, tier::Archive& archive) override;

 private:
  bool has_histories() const {
    return uploader_.context().broker.supports(Feature::archive_histories);
  }
  // Where to fork, if at all. It adds the reason to the match.
  std::optional<Offset> decide(Comparison& found, const tier::Archive& listed) const;
  Result<tier::Archive> fork(Partition& partition, std::int32_t epoch, const HistoryMatch& match,
                             Offset at) const;
  Result<Outcome> push(Partition& partition, const PartitionView& view, tier::Archive& archive,
                       Offset until);
  Result<void> release(Partition& partition, const PartitionView& view,
                       const tier::Archive& archive, Offset end);

  Uploader& uploader_;
  ArchiveLink link_;     // `verified` is the end of the history, as far as this leader has made it
  Offset known_end_{};   // of the history's fingerprints at first, whose objects may be lost
  bool pushed_ = false;  // since take_over()
};

}  // namespace varve::inline v0::stream
