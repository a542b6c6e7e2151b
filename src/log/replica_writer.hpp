// ReplicaWriter: a log as its replicator sees it. What it does to the end of the log, which only
// replication may do, is here; appending, flushing and the rest are the parts' that every log has.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "append/appender.hpp"
#include "log/replica_reader.hpp"
#include "log/replica_repair.hpp"
#include "maintenance/chores.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/manifest/staged.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

class ReplicaWriter final : public ReplicaLog {
 public:
  ReplicaWriter(std::shared_ptr<LogCore> core, std::shared_ptr<ManifestKeeper> manifest,
                Appender& appender, Chores& chores, std::unique_ptr<ReplicaState> state);
  ReplicaWriter(const ReplicaWriter&) = delete;
  ReplicaWriter& operator=(const ReplicaWriter&) = delete;

  Result<ReplicaPoint> start() const override { return reader_.start(); }
  ReplicaPoint end() const override { return reader_.end(); }
  Result<void> append(std::span<const ReplicaEntry> entries) override;
  Result<void> sync() override { return answer(appender_.sync()); }
  Result<void> truncate(std::uint64_t index) override;
  Result<void> restart(const ReplicaPoint& start) override;
  Result<ReplicaEntries> read(const ReplicaPoint& from, std::size_t bytes_max) const override {
    return reader_.read(from, bytes_max);
  }
  Result<void> repair(const ReplicaPoint& from, std::span<const ReplicaEntry> entries) override;
  void commit(Offset high_watermark) noexcept override;
  Offset committed() const noexcept override { return {core_->visible_end(Visible::committed)}; }
  void release(const ReplicaPoint& needed) noexcept override;
  Result<void> save(Bytes state) override;
  Bytes saved() const noexcept override { return state_->state(); }
  Result<void> stage(Bytes bytes) override { return answer(store_staged(*core_->storage, bytes)); }
  Result<std::vector<std::byte>> staged() const override { return load_staged(*core_->storage); }

 private:
  Result<void> answer(const Result<void>& result) const;
  Result<Appender::NewEnd> truncate_after(std::uint64_t index, bool& begun);
  Result<Appender::NewEnd> begin_at(const ReplicaPoint& start, std::vector<SegmentMeta>& gone,
                                    bool& begun);
  Result<void> cut(const std::function<void(Manifest&)>& change, bool& begun);

  const std::shared_ptr<LogCore> core_;
  const std::shared_ptr<ManifestKeeper> manifest_;
  Appender& appender_;
  Chores& chores_;
  const std::unique_ptr<ReplicaState> state_;
  const ReplicaReader reader_;
  const ReplicaRepair repair_;
  bool lacks_room_ = false;  // since the last append
};

}  // namespace varve::inline v0::detail
