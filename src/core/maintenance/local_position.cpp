#include "maintenance/local_position.hpp"

#include <algorithm>
#include <utility>

#include "maintenance/reader_pins.hpp"
#include "varve/detail/base/clock.hpp"

namespace varve::inline v0::detail {
namespace {

using std::chrono::milliseconds;

// A reader that waits syncs its unsynced commits after this long, so that records can be deleted.
constexpr milliseconds unsynced_wait_max{1000};

milliseconds age_of(const ReaderPin& stored, Timestamp now) {
  return age_at(now.time_since_epoch().count(), stored.pin.updated.time_since_epoch().count());
}

// Zero: never. A pin that expires after 1 ms is meant to protect nothing.
milliseconds renewal_interval(const NamedPin& pin) {
  if (pin.expire_after <= milliseconds(1)) return milliseconds(0);
  return std::max(pin.expire_after / 4, milliseconds(5));
}

}  // namespace

LocalPosition::LocalPosition(std::shared_ptr<LogCore> core, std::string_view name,
                             const NamedReaderOptions& options)
    : core_(std::move(core)),
      name_(name),
      file_name_(reader_pin_file(name)),
      options_{options.expire_after},
      ack_(options.ack) {
  renewer_.add(Work::maintain, [this](Deadline& /*next*/) {
    const std::lock_guard lock(mutex_);
    renew_if_due();
  });
}

Result<void> LocalPosition::resume(const NamedPin& pin, Epoch epoch) {
  const std::lock_guard lock(mutex_);
  if (options_.expire_after || pin.expire_after.count() != 0) {
    // If its records are gone, the first read reports that.
    auto renewed = move_to(pin.offset, epoch, Ack::disk);
    return !renewed && renewed.error() == Errc::offset_out_of_range ? Result<void>() : renewed;
  }
  // After an error here the reader can still read, and its first commit rewrites the file.
  const auto settled = settle_reader_pin(*core_->storage, name_, core_->log);
  if (!settled.has_value() || !*settled) return {};
  const SettledPin& found = **settled;
  core_->position_moved(pin.offset);
  // The file's last user may have crashed before it synced the file or its name.
  const auto file = ReaderFile::open(*core_->storage, file_name_, core_->log, OpenMode::write);
  if (!file.has_value() || !*file || !(*file)->sync() || !sync_pin_names(*core_->storage))
    return {};
  note_stored(found.stored, found.slot);
  return {};
}

Result<void> LocalPosition::store(Offset offset, Epoch epoch) {
  const std::lock_guard lock(mutex_);
  return move_to(offset, epoch, ack_);
}

Result<void> LocalPosition::move_to(Offset offset, Epoch epoch, Ack ack) {
  if (core_->failure.happened()) return core_->failure.answer();
  const auto advanced = try_advance(offset, epoch, ack);
  if (advanced.has_value() && *advanced) return {};
  slots_ = {};
  kept_file_.reset();
  return advanced.has_value() ? rewrite(offset, epoch) : advanced.error();
}

// Returns false if the position needs rewrite().
Result<bool> LocalPosition::try_advance(Offset offset, Epoch epoch, Ack ack) {
  const Timestamp time = now();
  if (!can_advance(offset, epoch, time)) return false;
  VARVE_TRY_ASSIGN(auto file, open_unchanged());
  if (!file) return false;
  ReaderPin next{{name_, offset, time, latest_.pin.expire_after}, epoch.value, /*is_commit=*/true};
  const std::size_t spare = 1 - durable_slot_;
  VARVE_TRY(file->write(spare, next));
  slots_.at(spare) = next;
  latest_ = std::move(next);
  if (ack != Ack::os || passes_segment(offset)) {  // deletion follows only what is synced
    VARVE_TRY(file->sync());
    VARVE_TRY(file->retire(durable_slot_));
    slots_.at(std::exchange(durable_slot_, spare)).reset();
  } else {
    may_keep_file_ = may_keep_file_ || file->knows_its_name();
    if (may_keep_file_) kept_file_ = std::move(file);
    return true;
  }
  // If the old position has expired during the sync, retention may have missed the new one.
  const milliseconds expire_after = durable_.pin.expire_after;
  if (expire_after.count() != 0 && age_of(durable_, now()) >= expire_after) return false;
  durable_ = latest_;
  core_->position_moved(offset);
  return true;
}

// The records from the durable position on must be protected, also until this commit has ended.
// A copy from an earlier epoch may stand for a lower offset than it holds, so it is rewritten.
bool LocalPosition::can_advance(Offset offset, Epoch epoch, Timestamp now) const {
  const milliseconds expire_after = durable_.pin.expire_after;
  return slots_.at(durable_slot_) && epoch.value == latest_.epoch && offset >= latest_.pin.offset &&
         offset.value <= core_->visible_end(Visible::committed) &&
         (durable_.pin.offset.value >= core_->marks.start.load() || core_->options.drop_oldest) &&
         (expire_after.count() == 0 || age_of(durable_, now) < expire_after / 2);
}

bool LocalPosition::passes_segment(Offset offset) const {
  const auto list = core_->current.list();
  const std::size_t passed = list->sealed.count_before(
      [&](const SegmentMeta& meta) { return meta.end_offset <= durable_.pin.offset.value; });
  return passed < list->sealed.size() && list->sealed[passed].end_offset <= offset.value;
}

// Returns nullopt if Log::pin, or another program, has changed or deleted the file.
Result<std::optional<ReaderFile>> LocalPosition::open_unchanged() {
  std::optional<ReaderFile> file = std::exchange(kept_file_, std::nullopt);
  if (file && file->is_named() && file->is_unchanged()) return file;
  VARVE_TRY_ASSIGN(file,
                   ReaderFile::open(*core_->storage, file_name_, core_->log, OpenMode::write));
  if (!file) return file;
  const auto found = file->read();
  if (!found || *found != slots_) file.reset();
  return file;
}

// Makes the last commit durable in both slots. One of them has it already.
Result<void> LocalPosition::write_both(ReaderFile& file) {
  const std::size_t other = slots_[0] == latest_ ? 1 : 0;
  if (other == durable_slot_) VARVE_TRY(file.sync());
  VARVE_TRY(file.write(other, latest_));
  VARVE_TRY(file.sync());
  slots_.at(other) = latest_;
  return {};
}

Result<void> LocalPosition::rewrite(Offset offset, Epoch epoch) {
  VARVE_TRY_ASSIGN(NamedPin pin, pin_as_reader(*core_, name_, offset, epoch, options_));
  note_stored({std::move(pin), epoch.value}, 0);
  core_->position_moved(offset);
  return {};
}

void LocalPosition::note_stored(const ReaderPin& stored, std::size_t slot) {
  latest_ = durable_ = stored;
  durable_slot_ = slot;
  slots_ = {stored, stored};
  milliseconds interval = renewal_interval(stored.pin);
  if (ack_ == Ack::os && (interval.count() == 0 || interval > unsynced_wait_max))
    interval = unsynced_wait_max;
  tend_interval_ = interval;
}

Deadline LocalPosition::tend() noexcept {
  const milliseconds interval = tend_interval_.load();
  if (interval.count() == 0) return std::nullopt;
  Deadline next;
  be_called_in(next, interval / 2);
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock.owns_lock()) return next;  // a commit is running
  if (closed_ || core_->closed.load()) return std::nullopt;
  (void)guarded([&] {
    if (is_renewal_due() && !renewer_.wake(Work::maintain)) renew_if_due();
  });
  return next;
}

// These two need mutex_.
bool LocalPosition::is_renewal_due() const {
  const milliseconds age = age_of(durable_, now());
  const milliseconds renewal = renewal_interval(durable_.pin);
  return (renewal.count() != 0 && age >= renewal) ||
         (latest_ != durable_ && age >= unsynced_wait_max);
}

// After an error, the next call tries again.
void LocalPosition::renew_if_due() {
  if (closed_ || core_->closed.load() || !is_renewal_due()) return;
  (void)move_to(latest_.pin.offset, Epoch{static_cast<std::uint32_t>(latest_.epoch)}, Ack::disk);
}

// A file at rest has two equal copies, so one may be damaged.
void LocalPosition::close() noexcept {
  std::unique_lock lock(mutex_);
  closed_ = true;
  (void)guarded([&] {
    if (slots_[0] == slots_[1] || core_->failure.happened()) return;
    auto file = open_unchanged();
    if (file.has_value() && *file && write_both(**file)) core_->position_moved(latest_.pin.offset);
  });
  kept_file_.reset();
  lock.unlock();
  renewer_.end();
}

Timestamp LocalPosition::now() const {
  return Timestamp(milliseconds(now_ms(core_->options.environment.get(), Precision::exact)));
}

}  // namespace varve::inline v0::detail
