// ReplicaWriter: a log as its replicator sees it. What it does to the end of the log, which only
// replication may do, is here; appending, flushing and the rest are the parts' that every log has.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "compaction/cleaner.hpp"
#include "maintenance/position_copies.hpp"
#include "replica/image_receiver.hpp"
#include "replica/replica_positions.hpp"
#include "replica/replica_reader.hpp"
#include "replica/replica_repair.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/keys/key_guard.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/replica/staged.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

class ReplicaWriter final : public ReplicaLog {
 public:
  ReplicaWriter(LogImpl& log, Cleaner& cleaner, std::shared_ptr<ReplicaState> state);
  ReplicaWriter(const ReplicaWriter&) = delete;
  ReplicaWriter& operator=(const ReplicaWriter&) = delete;

  Result<ReplicaPoint> start() const override { return reader_.start(); }
  ReplicaPoint end() const override { return reader_.end(); }
  Result<void> append(std::span<const ReplicaEntry> entries) override;
  Result<void> sync() override;
  Result<void> truncate(std::uint64_t index) override;
  Result<void> restart(const ReplicaPoint& start) override;
  Result<ReplicaEntries> read(const ReplicaPoint& from, std::size_t bytes_max) const override {
    auto entries = reader_.read(from, bytes_max);
    if (!entries) core_->tell_failure();  // a read may repair a segment's first frame
    return entries;
  }
  Result<void> repair(const ReplicaPoint& from, std::span<const ReplicaEntry> entries) override;
  void commit(Offset high_watermark) noexcept override;
  Offset committed() const noexcept override { return {core_->visible_end(Visible::committed)}; }
  void release(const ReplicaPoint& needed) noexcept override;
  bool awaits_release() const noexcept override;
  Result<void> save(Bytes state) override;
  Bytes saved() const noexcept override { return state_->state(); }
  Result<void> stage(Bytes bytes) override { return answer(store_staged(*core_->storage, bytes)); }
  Result<std::vector<std::byte>> staged() const override { return load_staged(*core_->storage); }
  std::uint64_t synced_index() const noexcept override { return state_->synced_index(); }
  void set_notes(Bytes notes) noexcept override { state_->set_notes(notes); }
  std::vector<std::byte> notes() const override { return state_->notes(); }
  std::optional<Offset> take_damaged_offset() noexcept override;
  Result<ReplicaPoint> point_before(Offset offset) const override {
    return reader_.point_before(offset);
  }
  bool is_compacted() const override { return reader_.is_compacted(); }
  Result<std::optional<Offset>> verify_compacted(Offset from,
                                                 std::size_t bytes_max) const override {
    return reader_.verify_compacted(from, bytes_max);
  }
  Result<std::unique_ptr<ReplicaImage>> image(const ReplicaPoint& end) const override;
  Result<void> receive_image(Bytes part) override;
  std::optional<Offset> received_image_start() const override;
  Result<void> install_image() override;
  void discard_image() override;
  std::optional<Offset> checkpoint_offset() const override;
  Result<void> verify_checkpoint(std::size_t bytes_max) const override;
  const Cipher* configured_cipher() const noexcept override {
    return keys_ != nullptr ? &keys_->configured() : nullptr;
  }
  Result<void> key_status() const override { return encoder_.check_cipher(); }
  void set_positions(std::span<const ReplicaPosition> positions) override;
  OffsetRange expired() const noexcept override;

  const std::shared_ptr<KnownPositions>& positions() const noexcept { return positions_; }

  // Writes the positions for backups; see position_copies.hpp. Not at the same time as save().
  void copy_positions();

  // See Log::truncate_prefix. Any thread.
  Result<void> truncate_prefix(Offset new_start);

 private:
  Result<void> answer(const Result<void>& result) const;
  Result<void> answer_state(const Result<void>& written);
  // Plans an edit for the current version, whose appends are paused.
  using Plan = std::function<Result<VersionEdit>(const LogVersion&, const PausedEnd&)>;
  Result<void> exclusively(const std::function<Result<void>(const MutexLock&)>& change);
  Result<Changes> cut(const Plan& plan, const std::function<Result<void>()>& then = {});
  Result<VersionEdit> plan_truncation(const LogVersion& version, const PausedEnd& paused,
                                      std::uint64_t index);
  Result<VersionEdit> plan_image(const LogVersion& version, const PausedEnd& paused);
  bool expects_plain_text() const noexcept;
  Result<void> note_encrypted_data();
  Result<void> list_keys(std::span<const ReplicaEntry> entries);
  void verify_keys_after(std::span<const ReplicaEntry> entries);
  void verify_keys();
  Result<void> begin_image();
  void resume_compaction(bool log_replaced);
  Result<void> install_received();
  void tell_rewritten(std::string_view why) const;
  void tell_skipped(Offset committed_before) const;
  Result<void> set_requested_start(std::uint64_t offset);
  Result<void> limit_requested_start(std::uint64_t offset);

  const std::shared_ptr<LogCore> core_;
  BatchEncoder& encoder_;
  KeyGuard* const keys_;  // null without a cipher
  LogEditor& editor_;
  VersionSet& versions_;
  Appender& appender_;
  Cleaner& cleaner_;
  const std::shared_ptr<ReplicaState> state_;
  const ReplicaReader reader_;
  const ReplicaRepair repair_;
  const std::shared_ptr<KnownPositions> positions_ = new_shared<KnownPositions>();
  PositionCopies position_copies_{};
  std::unique_ptr<ImageReceiver> receiver_{};  // compaction is suspended while there is one
  bool lacks_room_ = false;                    // since the last append
  std::optional<Epoch> verified_epoch_{};      // of the records that the keys were last tried on
};

}  // namespace varve::inline v0::detail
