#include "stream/partition/partition_space.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::stream {
namespace {

constexpr std::int64_t fitted_bytes_min = 1 << 20;  // a roll costs several syncs

// A large partition gets more than an equal share, so that idle ones do not make it roll often.
std::int64_t space_share(const DiskBudget& budget, std::int64_t log_bytes) {
  const std::int64_t all = budget.available();
  return std::min(all, std::max(2 * all / budget.partitions(), log_bytes));
}

// Twice the size that the share gives a new segment.
std::int64_t oversize_bytes(const DiskBudget& budget, std::int64_t log_bytes, std::int64_t most) {
  return std::clamp(space_share(budget, log_bytes) / 2, fitted_bytes_min, most);
}

}  // namespace

PartitionSpace::PartitionSpace(std::shared_ptr<DiskBudget> budget, const TopicSettings& settings)
    : budget_(std::move(budget)) {
  budget_->count_partitions(1);
  configure(settings);
}

// Compaction would join small segments again, and an archive would get small objects.
void PartitionSpace::configure(const TopicSettings& settings) {
  constexpr std::uint64_t smallest = fitted_bytes_min;
  constexpr std::uint64_t largest = 1u << 30;
  evictable_ = settings.deletes && !settings.compaction && !settings.tiered;
  const std::uint64_t limit = evictable_ ? settings.retention.bytes : 0;
  segment_bytes_max_ =
      static_cast<std::int64_t>(limit == 0 ? largest : std::clamp(limit / 4, smallest, largest));
  if (settings.deletes_finished) drains_ = true;  // before the log allocates its first segment
  changed_ = true;
}

void PartitionSpace::set_queue(bool is_read, bool drains) {
  has_queue_ = is_read;
  if (drains_.exchange(drains) != drains) changed_ = true;
}

std::int64_t PartitionSpace::segment_bytes_max() const {
  if (!drains_ || !evictable_) return segment_bytes_max_;
  const auto most = std::clamp<std::int64_t>(budget_->reserve() / 16, fitted_bytes_min, 16 << 20);
  return std::min(most, segment_bytes_max_.load());
}

void PartitionSpace::set_pressure(HoldPressure pressure) {
  const std::lock_guard lock(mutex_);
  refusal_ = std::move(pressure.refusal);
  space_min_ = pressure.space_min;
  is_judged_ = true;
}

// Before the first verdict, as after a restart, a queue must not take the headroom.
std::string PartitionSpace::hold_refusal(std::int64_t ahead) const {
  const std::int64_t left = budget_->available() - ahead;
  if (!is_judged_ && has_queue_ && left < budget_->headroom())
    return "disk space is low, and it is not known yet how much of it this topic's queues keep; "
           "try again";
  if (left >= space_min_) return {};
  const std::lock_guard lock(mutex_);
  return refusal_;
}

// Only a review finds a new hold.
bool PartitionSpace::count_admitted(std::int64_t size) {
  const std::int64_t much = budget_->headroom() / 2;
  if ((unreviewed_bytes_ += size) < (has_queue_ ? std::min(segment_bytes_max(), much) : much))
    return false;
  unreviewed_bytes_ = 0;
  return true;
}

void PartitionSpace::fit_segments(Log& log) {
  if (!changed_) return;
  changed_ = false;
  const std::vector<SegmentInfo> segments = log.segments();
  std::uint64_t total = 0;
  for (const SegmentInfo& one : segments) total += one.bytes;
  log_bytes_ = static_cast<std::int64_t>(total);
  // The first ones may have been allocated before the queue was known, and then never grow.
  if (drains_ && segments.size() <= 3) changed_ = true;
  if (segments.empty() || segments.back().sealed) return;
  const std::int64_t oversize = oversize_bytes(*budget_, log_bytes_, segment_bytes_max());
  // The next append reports a failure of the log.
  if (std::cmp_greater(segments.back().bytes, oversize)) (void)log.roll();
}

Result<void> PartitionSpace::grow(std::int64_t growth, std::int64_t size) {
  // Markers and elections need a little space even if something else has used up the reserve.
  constexpr std::int64_t overdraft_bytes_max = 128 << 10;
  constexpr std::int64_t free_bytes_min = 512 << 10;
  if (recovering_ || budget_->allows_growth(growth) ||
      (has_queue_ && budget_->allows_growth_of_queue(growth))) {
    overdraft_bytes_ = 0;
  } else if (overdraft_bytes_ + growth <= overdraft_bytes_max &&
             budget_->free_on_volume() - growth >= free_bytes_min) {
    overdraft_bytes_ += growth;
  } else {
    return Error(varve::Errc::no_space, budget_->shortage());
  }
  budget_->charge(growth);
  if (size > oversize_bytes(*budget_, log_bytes_, segment_bytes_max())) changed_ = true;
  return {};
}

// A new segment gets a quarter of this.
std::int64_t PartitionSpace::available() noexcept {
  changed_ = true;
  return std::min(space_share(*budget_, log_bytes_), 4 * segment_bytes_max());
}

// With the smallest segments, files that are kept for reuse would take more than retention.bytes.
std::int64_t PartitionSpace::unused() noexcept {
  return segment_bytes_max() > fitted_bytes_min ? budget_->available() : available();
}

}  // namespace varve::inline v0::stream
