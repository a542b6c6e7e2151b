// The members of Partition that apply its retention, and begin, end and list its holds.
#include <algorithm>
#include <utility>

#include "stream/partition/partition.hpp"
#include "stream/partition/partition_space.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// An estimate, as if all records of the segment had the same size.
std::int64_t bytes_of_offsets(const SegmentInfo& segment, std::int64_t begin, std::int64_t end) {
  const std::int64_t count = std::min(end, as_number(segment.offsets.end)) -
                             std::max(begin, as_number(segment.offsets.begin));
  if (count <= 0) return 0;
  return static_cast<std::int64_t>(segment.bytes * static_cast<std::uint64_t>(count) /
                                   segment.offsets.size());
}

}  // namespace

HoldList Partition::holds() const {
  HoldList all = state_.list_holds();
  if ((has_retention() || deletes_finished_) && ports_.add_queue_holds)
    ports_.add_queue_holds(id_, topic_id_, !expires_letters_, all);
  return all;
}

bool Partition::may_expire() const {
  if (!has_retention() && !deletes_finished_) return false;
  const PartitionView now = replica_view();
  if (!now.log) return false;
  return now.archive || std::ranges::any_of(now.log->core().segments(), &SegmentInfo::sealed) ||
         has_finished_below(now.high_watermark);
}

// The next append reports a failure of the log.
void Partition::follow_holds() {
  post([this] {
    if (!state_.log()) return;
    if (ports_.queue_use(id_.topic) == queue_use_) return move_pin();
    if (apply_retention()) space_->fit_segments(state_.log()->core());
  });
}

Backlog Partition::backlog(std::int64_t begin, std::int64_t end, bool holds) const {
  const PartitionView now = replica_view();
  if (!now.log || now.archive) return {};  // an archive keeps them instead of this disk
  Backlog all{.limit_bytes = holds ? retention_bytes_.load() : 0};
  const Millis age_max = holds ? retention_age_.load() : Millis(0);
  const Timestamp time = context_.expiry_time();
  std::int64_t expired_bytes = 0;
  for (const SegmentInfo& one : now.log->core().segments()) {
    const std::int64_t size = bytes_of_offsets(one, std::max(begin, now.start), end);
    if (size == 0) continue;
    all.bytes += size;
    if (age_max == Millis(0) || !one.newest || *one.newest >= time - age_max) continue;
    expired_bytes += size;
    const Millis grace = std::max<Millis>(age_max, std::chrono::hours(1));
    all.is_overdue = all.is_overdue || *one.newest < time - age_max - grace;
  }
  const std::int64_t excess_bytes = all.limit_bytes != 0 ? all.bytes - all.limit_bytes : 0;
  all.kept_bytes = deletes_finished_ ? all.bytes : std::max(expired_bytes, excess_bytes);
  return all;
}

void Partition::list_kept(Holds& all) const {
  const PartitionView now = replica_view();
  if (!now.log) return;
  const Log& log = now.log->core();
  const HoldList held = state_.list_holds();
  const auto add = [&](HoldKind kind, const std::string& owner, std::int64_t size) {
    if (size > 0) all.push_back({kind, owner, id_.topic, size});
  };
  const bool any_could_go =
      now.archive || compacts_ || (is_evictable() && context_.deletion.evicts_when_full());
  const auto kept_by = [&](const detail::Hold& hold) {
    const std::int64_t begin = as_number({hold.offset});
    if (!any_could_go) return backlog(begin, now.high_watermark, true).kept_bytes;
    std::int64_t size = 0;
    for (const SegmentInfo& one : log.segments())
      size += bytes_of_offsets(one, begin, now.high_watermark);
    return size;
  };
  for (const detail::Hold& hold : held) {
    if (hold.kind == detail::HoldKind::transaction)
      add(HoldKind::transaction, hold.owner, kept_by(hold));
    if (hold.kind == detail::HoldKind::restore_window)
      add(HoldKind::restore_window, hold.owner, kept_by(hold));
  }
  const auto archived = now.archive ? now.archive->archived_end(log) : std::nullopt;
  if (!archived) return;
  // The store is not at fault for what another hold keeps from it.
  std::vector<SegmentInfo> sealed = log.segments();
  std::erase_if(sealed, [](const SegmentInfo& one) { return !one.sealed; });
  const Offset due = as_offset(permitted(Deletion::offload, held, now.high_watermark));
  add(HoldKind::pending_upload, "the object store", segment_bytes(sealed, *archived, due));
}

void Partition::set_pressure(HoldPressure pressure) { space_->set_pressure(std::move(pressure)); }

// A roll costs several syncs, so the active segment goes only when its space matters.
std::optional<SegmentInfo> Partition::last_finished(std::int64_t end) const {
  constexpr std::uint64_t active_bytes_min = 64u << 10;
  const PartitionView now = replica_view();
  if (!deletes_finished_ || !now.log) return std::nullopt;
  std::optional<SegmentInfo> last;
  for (SegmentInfo& one : now.log->core().segments()) {
    if (as_number(one.offsets.end) > std::min(end, now.high_watermark)) break;
    if (one.sealed || (one.bytes >= active_bytes_min && context_.disk->is_tight()))
      last = std::move(one);
  }
  return last;
}

// After a failure, the next review tries again.
void Partition::delete_finished(std::int64_t end) {
  post([this, end] {
    if (const auto last = last_finished(permitted(Deletion::topic_retention, holds(), end)))
      (void)delete_through(*last);
  });
}

// In a dead-letter topic that sets a limit, the broker's default for the other one would delete
// letters that nobody has asked to delete.
const Retention& Partition::retention() const {
  return queue_use_.has_letters && settings_->own_retention ? *settings_->own_retention
                                                            : settings_->retention;
}

// The hold of dead letters begins before the log has the defaults, and ends after it has lost them.
Result<void> Partition::apply_retention() {
  if (ports_.queue_use) queue_use_ = ports_.queue_use(id_.topic);
  const bool frees_letters = queue_use_.has_letters && settings_->own_retention;
  if (!frees_letters) expires_letters_ = false;
  retention_bytes_ = static_cast<std::int64_t>(retention().bytes);
  retention_age_ = retention().age;
  compacts_ = settings_->compaction.has_value();
  deletes_finished_ = settings_->deletes_finished && !state_.archive();
  space_->set_queue(queue_use_.is_read, queue_use_.has_letters || deletes_finished_);
  const bool deletes = has_retention() || state_.archive();
  if (deletes && !pin_) VARVE_TRY(pin_log_start());
  move_pin();
  VARVE_TRY(set_retention());
  if (!deletes) pin_.reset();
  if (frees_letters && !expires_letters_.exchange(true)) move_pin();
  return {};
}

Result<void> Partition::set_retention() {
  Log& log = state_.log()->core();
  if (!state_.archive()) return log.set_retention(retention());
  return state_.archive()->set_retention(log, settings_->local_retention, retention());
}

Result<void> Partition::pin_log_start() {
  const Log& log = state_.log()->core();
  for (;;) {  // retention or a replica's catch-up may move the start meanwhile
    const Offset first = log.start_offset();
    auto pin = log.pin(first);
    if (!pin && log.start_offset() == first) return pin.error();
    if (!pin) continue;
    pin_ = *std::move(pin);
    return {};
  }
}

void Partition::move_pin() {
  if (!pin_) return;
  // A queue reads archived jobs from the archive, so it needs no local copy.
  const HoldList all = state_.archive() ? state_.list_holds() : holds();
  const std::int64_t held = permitted(Deletion::topic_retention, all, state_.end());
  const Offset from = pin_->offset();
  // A Pin cannot move back. A log that refuses a new one has failed, and deletes nothing.
  if (as_offset(held) < from && from > state_.log()->core().start_offset()) (void)pin_log_start();
  pin_->move_to(as_offset(held));
  // Only the log of a replica looks at its pins every second. The next append reports a failure.
  if (!ports_.replicate && as_offset(held) > from) (void)set_retention();
  if (held == state_.end() || std::exchange(pin_move_due_, true)) return;
  context_.executor.at(Clock::now() + std::chrono::seconds(1), [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->post([&partition = *self] {
      partition.pin_move_due_ = false;
      partition.move_pin();
    });
  });
}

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
  auto hold = find_hold(backup);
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
  const auto add = [&](HoldKind kind, const detail::Hold& hold) {
    all.push_back({kind, hold.owner, id_.topic, segment_bytes(segments, {hold.offset}),
                   age_at(*now.log, as_number({hold.offset}), context_.now_ms())});
  };
  add(HoldKind::retention, {});
  const HoldList held = holds();
  for (const detail::Hold& hold : held) {
    if (as_number({hold.offset}) >= now.high_watermark) continue;
    // Without a sealed segment, nobody has asked the queue how far it is.
    if (hold.kind == detail::HoldKind::queue && may_expire()) {
      add(HoldKind::queue, hold);
      if (now.archive) all.back().bytes = 0;
    }
    if (hold.kind == detail::HoldKind::transaction) add(HoldKind::transaction, hold);
    if (hold.kind == detail::HoldKind::restore_window) add(HoldKind::restore_window, hold);
  }
  // A replica also keeps the records that it has hidden, until a restore cannot bring them back.
  const std::int64_t hidden = permitted(Deletion::truncation, held, now.local_start);
  if (now.replicated && hidden > now.log->start_offset())
    all.push_back(
        {HoldKind::restore_window, {}, id_.topic, segment_bytes(segments, {}, as_offset(hidden))});
  if (now.archive) now.archive->list_holds(now, id_.topic, state_.list_holds(), all);
}

}  // namespace varve::inline v0::stream
