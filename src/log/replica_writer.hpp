// ReplicaWriter: a log as its replicator sees it. What it does to the end of the log, which only
// replication may do, is here; appending, flushing and the rest are the parts' that every log has.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "append/appender.hpp"
#include "maintenance/chores.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

class ReplicaWriter final : public ReplicaLog {
 public:
  ReplicaWriter(std::shared_ptr<LogCore> core, std::shared_ptr<ManifestKeeper> manifest,
                Appender& appender, Chores& chores, std::unique_ptr<ReplicaState> state);
  ReplicaWriter(const ReplicaWriter&) = delete;
  ReplicaWriter& operator=(const ReplicaWriter&) = delete;

  Result<ReplicaPoint> start() const override;
  ReplicaPoint end() const override;
  Result<void> append(std::span<const ReplicaEntry> entries) override;
  Result<void> sync() override { return answer(appender_.sync()); }
  Result<void> truncate(std::uint64_t index) override;
  Result<void> restart(const ReplicaPoint& start) override;
  Result<ReplicaEntries> read(const ReplicaPoint& from, std::size_t bytes_max) const override;
  Result<void> repair(const ReplicaPoint& from, std::span<const ReplicaEntry> entries) override;
  void commit(Offset high_watermark) noexcept override;
  Offset committed() const noexcept override { return {core_->visible_end(Visible::committed)}; }
  void release(const ReplicaPoint& needed) noexcept override;
  Result<void> save(Bytes state) override;
  Bytes saved() const noexcept override { return state_->state(); }

 private:
  struct Held {  // the segment that an entry is in
    SegmentMeta meta{};
    std::shared_ptr<const SegmentFile> file{};
    std::optional<IndexEntry> near{};  // where to begin to look
  };
  Result<Held> find(const ReplicaPoint& from) const;  // the entry after that
  static Result<SegmentWalk> find(const Held& held, ByteSource& source, std::uint64_t index);
  Result<void> answer(const Result<void>& result) const;
  std::shared_ptr<const void> leave(const Held& held) const;
  Result<Appender::NewEnd> truncate_after(std::uint64_t index, bool& begun);
  Result<Appender::NewEnd> begin_at(const ReplicaPoint& start, std::vector<SegmentMeta>& gone,
                                    bool& begun);
  Result<void> write_over(const ReplicaPoint& from, std::span<const ReplicaEntry> entries);
  Result<std::int64_t> time_before(std::span<const ReplicaEntry> entries, const FrameReader& frames,
                                   const SegmentState& at, const SegmentMeta& meta) const;
  Result<void> look_at_begin(const Held& held, SegmentWalk walk) const;
  Result<void> repair_begin(StorageFile& file, const Held& held, const FrameReader& frames,
                            const FrameFields& first) const;
  Result<void> cut(const std::function<void(Manifest&)>& change, bool& begun);

  const std::shared_ptr<LogCore> core_;
  const std::shared_ptr<ManifestKeeper> manifest_;
  Appender& appender_;
  Chores& chores_;
  const std::unique_ptr<ReplicaState> state_;
  bool lacks_room_ = false;  // since the last append
};

}  // namespace varve::inline v0::detail
