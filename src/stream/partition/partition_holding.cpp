// The members of Partition that begin, end and list its holds.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/partition/partition.hpp"
#include "varve/detail/base/clock.hpp"

namespace varve::inline v0::stream {

// On the strand, so that no deletion is beginning meanwhile.
void Partition::hold_for_backup(std::uint64_t backup, Done<Result<BackupHold>> done) {
  settle([this, self = shared_from_this(), backup, done = std::move(done)](const Status& settled) {
    if (!settled.ok()) return done(settled.error());
    post([this, backup, done] {
      const PartitionView now = view();
      if (!now.status.ok()) return done(now.status.error());
      if (auto earlier = unbroken_hold(backup)) return done(*std::move(earlier));
      BackupHold hold{detail::random_bits(nullptr) | 1,
                      now.leader_epoch,
                      {as_offset(now.local_start), as_offset(now.high_watermark)},
                      deleting_below(),
                      settings_->compaction && !settings_->deletes};
      if (now.log) {
        auto pin = now.log->core().pin(hold.offsets.begin);
        // Retention was faster, or the log is being reopened. The sender retries.
        if (!pin) return done(Error(Errc::leader_not_available, pin.error().message()));
        hold.pin = std::make_shared<Pin>(*std::move(pin));
      }
      state_.holds().add_backup(backup, hold);
      done(std::move(hold));
    });
  });
}

std::optional<BackupHold> Partition::unbroken_hold(std::uint64_t backup) const {
  auto hold = holds().find_backup(backup);
  const PartitionView now = view();
  if (!hold || !now.status.ok() || now.leader_epoch != hold->leader_epoch) return std::nullopt;
  return hold;
}

void Partition::end_hold(std::uint64_t backup) {
  if (!state_.holds().remove_backup(backup)) return;
  post([this] {
    if (!state_.log()) return;
    resume_deletion();
    // The end of a pin does not wake retention. The next append reports a failure of the log.
    if (state_.log()) (void)apply_retention();
  });
}

void Partition::list_holds(Holds& all) const {
  const PartitionView now = replica_view();
  if (!now.log) return;
  const std::vector<SegmentInfo> segments = now.log->core().segments();
  const auto add = [&](HoldKind kind, std::string owner, std::int64_t begin) {
    all.push_back({kind, std::move(owner), id_.topic, segment_bytes(segments, as_offset(begin)),
                   age_at(*now.log, begin, context_.now_ms())});
  };
  add(HoldKind::retention, {}, 0);
  if (now.stable < now.high_watermark) {
    const auto open =
        state_.read_producers([](const ProducerState& known) { return known.open_transactions(); });
    if (!open.empty()) {
      add(HoldKind::transaction, fmt::format("producer {}", open.front().producer.id),
          open.front().transaction_first_offset);
    }
  }
  // A replica also keeps the records that it has hidden, until a restore cannot bring them back.
  const std::int64_t start = now.log->start_offset();
  const bool hides = start < holds().first_for_backups(now.local_start);
  const std::int64_t undoable = first_held(now.stable);
  if (undoable < now.stable) add(HoldKind::restore_window, {}, undoable);
  if (hides && now.replicated) {
    all.push_back({HoldKind::restore_window,
                   {},
                   id_.topic,
                   segment_bytes(segments, {}, as_offset(std::min(now.local_start, undoable)))});
  }
  if (now.archive) now.archive->list_holds(now, id_.topic, all);
}

}  // namespace varve::inline v0::stream
