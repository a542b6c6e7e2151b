// Replica: passes the appends and named readers of a replicated log to its Replicator, which
// stores them through ReplicaWriter.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "async/async_appends.hpp"
#include "replica/replica_writer.hpp"
#include "varve/detail/replica/pending_submits.hpp"

namespace varve::inline v0::detail {

// Thread-safe after open().
class Replica final : public AppendRoute {
 public:
  static constexpr Slot slot = Slot::replica;

  explicit Replica(LogImpl& log) : log_(log), core_(*log.core) {}
  Result<void> open_state();

  [[gnu::cold]] Result<ReplicaLog*> open() override;
  Result<OffsetRange> append(const MeasuredBatch& batch, const AppendOptions& options) override;
  Result<void> propose(std::span<const Record> records, const AppendOptions& options,
                       SubmitHandler done) override;
  Result<void> submit(std::span<const FrameBody> frames, Offset expected_end,
                      SubmitHandler done) override;
  Result<void> await(Offset needed, Visible visible, const Deadline& deadline) override;
  [[gnu::cold]] Result<void> truncate_prefix(Offset start) override {
    return writer_->truncate_prefix(start);
  }
  Result<OpenedPosition> open_position(std::string_view name,
                                       const NamedReaderOptions& options) override;
  [[gnu::cold]] PinList positions() const override { return writer_->positions()->list(); }
  void close(CloseStep step) override;

 private:
  Result<ReplicaEntry> encode_entry(BatchPacker& packer, const MeasuredBatch& batch,
                                    const AppendOptions& options);

  LogImpl& log_;
  LogCore& core_;
  std::shared_ptr<ReplicaState> state_;
  std::optional<ReplicaWriter> writer_;
  AsyncAppends* async_ = nullptr;
  PendingSubmits pending_submits_;
  std::atomic<bool> is_stopped_{false};  // its replicator
};

}  // namespace varve::inline v0::detail
