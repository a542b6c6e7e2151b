#include "stream/partition/write_cache.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "common/clock_epoch.hpp"
#include "stream/partition/side_files.hpp"
#include "stream/partition/time_index_file.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr SideFiles cache_marks{cache_mark_files};
constexpr std::int32_t stored_epoch_max = INT32_MAX - (1 << 20);  // later ones must not overflow

// Beyond flush.ms. It bounds the syncs that the marks of a partition with little traffic cost.
constexpr Millis idle_margin{3000};
constexpr Millis flush_delay_max = std::chrono::hours(24);

void warn_of_mark(Context& context, const std::string& folder, const Error& error) {
  context.log(LogLevel::warn, "write_cache_mark_failed",
              {{"folder", folder}, {"error", error.message()}});
}

}  // namespace

std::string CacheMark::encode() const {
  std::string numbers = std::to_string(lost_epoch);
  int version = 1;
  for (std::int32_t previous = 0; const auto& [epoch, offset] : epochs.starts) {
    numbers += fmt::format(",{}", offset);
    if (epoch - 1 == std::exchange(previous, epoch)) continue;
    numbers += fmt::format("@{}", epoch);
    version = 2;
  }
  return fmt::format("{} {} {}\n", version, numbers, state);
}

CacheMark CacheMark::decode(std::string_view stored) {
  CacheMark mark;
  if (const std::size_t space = stored.find(' ', 2); space != std::string_view::npos) {
    const char* const end = stored.data() + space;
    const char* next = std::from_chars(stored.data() + 2, end, mark.lost_epoch).ptr;
    while (*next == ',' && mark.epochs.current() < stored_epoch_max) {
      std::int64_t offset = 0;
      std::int32_t epoch = 0;
      next = std::from_chars(next + 1, end, offset).ptr;
      if (*next == '@') next = std::from_chars(next + 1, end, epoch).ptr;
      mark.epochs.begin(offset, std::min(epoch, stored_epoch_max));
    }
    mark.state = stored.substr(space + 1, stored.size() - space - 2);
  }
  const bool is_valid =
      mark.encode() == stored &&
      std::ranges::is_sorted(mark.epochs.starts, {}, &EpochHistory::Start::offset);
  return is_valid ? mark : CacheMark{0, std::string(lost)};
}

Result<CacheMark> read_cache_mark(Volume& volume, const std::string& folder) {
  const auto stored = cache_marks.read(volume, folder);
  if (stored) return CacheMark::decode(*stored);
  if (detail::is_missing(stored.error())) return CacheMark();
  return stored.error();
}

Result<void> remove_cache_mark(Volume& volume, const std::string& folder) {
  return cache_marks.remove(volume, folder);
}

// find_epochs() moves the start back to the log's end. The copy does not know the epochs that were
// used after it was taken, so the clock gives one above them.
void begin_epoch_at_opening(Context& context, const std::string& folder) {
  auto mark = read_cache_mark(*context.volume, folder);
  if (!mark) return warn_of_mark(context, folder, mark.error());
  const auto by_clock = common::clock_epoch(context.options.environment->now());
  mark->epochs.begin(INT64_MAX, static_cast<std::int32_t>(by_clock.value_or(0)));
  if (const auto marked = cache_marks.store(*context.volume, folder, mark->encode()); !marked)
    warn_of_mark(context, folder, marked.error());
}

std::string WriteCache::caching_state() const {
  const std::string boot = context_.volume->boot_id();
  return boot.empty() ? std::string(CacheMark::lost) : "boot " + boot;
}

Result<void> WriteCache::before_open(const std::optional<FlushLimits>& limits) {
  window_ = UnsyncedWindow(limits.value_or(FlushLimits()));
  idle_time_ = idle_margin + std::min(limits.value_or(FlushLimits()).delay, flush_delay_max);
  VARVE_TRY_ASSIGN(const CacheMark mark, read_cache_mark(*context_.volume, folder_));
  is_enabled_ = limits.has_value();
  may_be_marked_ = mark.state != CacheMark::synced;
  if (may_be_marked_ && (mark.state == CacheMark::lost || mark.state != caching_state()))
    is_lost_ = true;
  has_cached_ = is_enabled_ || is_lost_ || mark != CacheMark();
  lost_epoch_ = mark.lost_epoch;
  epochs_ = mark.epochs;
  // It may describe lost records, whose offsets will be used again.
  return is_lost_ ? remove_time_index(*context_.volume, folder_) : Result<void>();
}

Result<void> WriteCache::after_open(Log& log) {
  if (may_be_marked_) VARVE_TRY(log.sync());
  is_open_ = true;
  update_mark();
  is_idle_ = true;
  return {};
}

// After a failed sync, the next opening reads what the disk has.
void WriteCache::after_failed_open(const Error& error) {
  if (!may_be_marked_ || (error != varve::Errc::failed && error.code() != std::errc::io_error))
    return;
  is_lost_ = true;
  update_mark();  // each time, because the failing disk may have refused it
}

void WriteCache::after_close(const Result<void>& closed) {
  is_active_ = false;
  context_.executor.cancel(timer_);
  const bool had_unsynced = std::exchange(has_unsynced_, false);
  if (!std::exchange(is_open_, false) || (!closed && detail::is_transient(closed.error()))) return;
  if (!closed && had_unsynced) is_lost_ = true;
  update_mark();
}

bool WriteCache::admit(const Log& log, std::int64_t end, std::uint64_t bytes) {
  return is_enabled_ && window_.admit({end, bytes, Clock::now()}, as_number(log.durable_offset()));
}

bool WriteCache::keeps_unsynced() {
  used_at_ = Clock::now();
  if (is_active_) return true;
  if (is_idle_.exchange(false)) on_due_();
  return false;
}

bool WriteCache::needs_review() {
  if (!is_open_ || !is_enabled_) return false;
  if (!is_active_ || !is_in_use()) return true;
  review_at(used_at_.load() + idle_time_);
  return false;
}

void WriteCache::review(Log& log) {
  if (!needs_review()) return;
  if (is_in_use()) {
    has_unsynced_ = true;
    is_active_ = update_mark();
    return review_at(Clock::now() + idle_time_);
  }
  // First, so that the sync covers every append for which keeps_unsynced() has returned true.
  is_active_ = false;
  // The log's observer learns of a lasting failure.
  if (has_unsynced_ && !log.sync()) return review_at(Clock::now() + idle_time_);
  has_unsynced_ = false;
  if (!update_mark()) return review_at(Clock::now() + idle_time_);
  is_idle_ = true;
}

void WriteCache::review_at(Clock::time_point when) {
  context_.executor.cancel(std::exchange(timer_, context_.executor.at(when, on_due_)));
}

// No producer appends before end_loss(), so a crash until then can repeat the epoch.
EpochHistory WriteCache::find_epochs(std::int64_t end, bool was_longer) {
  const EpochHistory stored = epochs_;
  epochs_.truncate(end);
  if (was_longer && !is_lost_ && epochs_ == stored) epochs_.begin(end);
  if (epochs_ != stored) {
    may_be_marked_ = true;
    update_mark();
  }
  EpochHistory found = epochs_;
  if (is_lost_) found.begin(end);
  return found;
}

void WriteCache::end_loss(std::uint32_t lost_epoch, EpochHistory epochs) {
  epochs_ = std::move(epochs);
  is_lost_ = false;
  lost_epoch_ = lost_epoch;
  if (!update_mark()) is_active_ = false;  // another loss would get the same epoch
}

// After an error either mark may be stored.
bool WriteCache::update_mark() {
  CacheMark mark{.lost_epoch = lost_epoch_, .epochs = epochs_};
  if (has_unsynced_) mark.state = caching_state();
  if (is_lost_) mark.state = CacheMark::lost;
  const bool is_synced = mark.state == CacheMark::synced;
  if (is_synced && !may_be_marked_) return true;
  const auto stored = mark == CacheMark()
                          ? cache_marks.remove(*context_.volume, folder_)
                          : cache_marks.store(*context_.volume, folder_, mark.encode());
  may_be_marked_ = !is_synced || !stored;
  if (!std::exchange(has_warned_, !stored) && !stored)
    warn_of_mark(context_, folder_, stored.error());
  return stored.has_value();
}

}  // namespace varve::inline v0::stream
