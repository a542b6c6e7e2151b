#include "stream/node/disk_keeper.hpp"

#include <sys/statvfs.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "stream/base/disk_budget.hpp"
#include "stream/node/disk_eviction.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Check disk_held{"disk-held", Severity::warning};

// A few are not enough for a new partition. Some file systems do not count them.
bool lacks_inodes(const Volume& volume) {
  const std::string directory = volume.describe();
  struct statvfs status {};
  return directory.starts_with('/') && ::statvfs(directory.c_str(), &status) == 0 &&
         status.f_files != 0 && status.f_favail < 8;
}

bool is_of_backup(const Hold& hold) {
  return hold.kind == HoldKind::backup || hold.kind == HoldKind::backup_copy;
}

// The holds that keep at least `bytes_min` although no retention asks for that, and cannot yield.
Holds largest_holds(const Holds& holds, std::int64_t bytes_min, const DiskBudget& budget) {
  constexpr std::size_t holds_max = 10;
  Holds all = merge_holds(holds);
  std::erase_if(all, [&](const Hold& hold) {
    // DiskLimits::bytes_max does not count a backup's copy.
    return hold.bytes < bytes_min || hold.kind == HoldKind::retention ||
           hold.kind == HoldKind::archived || hold.kind == HoldKind::backup ||
           (hold.kind == HoldKind::backup_copy && !budget.is_limited_by_volume());
  });
  all.resize(std::min(all.size(), holds_max));
  return all;
}

Findings findings_of_holds(const Holds& holds) {
  Findings all;
  for (const Hold& hold : holds) {
    const HoldRule& rule = rule_of(hold.kind);
    all.emplace_back(
        disk_held,
        fmt::format("disk space is low, and a hold of the kind {}{} keeps {} bytes{}", rule.name,
                    hold.owner.empty() ? "" : " (" + hold.owner + ")", hold.bytes,
                    hold.topic.empty() ? "" : " of topic '" + hold.topic + "'"),
        std::string(rule.remedy), FindingScope{.topic = hold.topic});
  }
  return all;
}

// Its timer or its running pass owns it. Passes do not overlap.
class DiskKeeper final : public std::enable_shared_from_this<DiskKeeper> {
 public:
  DiskKeeper(Context& context, DiskContents contents)
      : context_(context), budget_(*context.disk), contents_(std::move(contents)) {}

  Result<void> start() {
    if (!measure()) {
      return Error(varve::Errc::invalid_argument,
                   "disk.bytes_max is set, but the size of " + context_.volume->describe() +
                       " cannot be measured; make all of it readable, or implement "
                       "Volume::used_bytes");
    }
    budget_.on_outdated([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->hurry();
    });
    finish_pass(false);
    return {};
  }

 private:
  static constexpr std::int64_t mib = 1 << 20;

  static std::int64_t amount(std::uint64_t size) {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(size, DiskBudget::unlimited));
  }
  const DiskLimits& limits() const { return context_.options.disk; }
  std::int64_t headroom() const { return budget_.headroom(); }
  bool evicts() const { return context_.deletion.evicts_when_full(); }

  // After a failure the budget goes on from the previous measurement.
  bool measure() {
    DiskBudget::Measurement next{budget_.charged()};
    std::int64_t capacity = DiskBudget::unlimited;
    if (const auto space = context_.volume->disk_space(); space && space->capacity != 0) {
      capacity = amount(space->capacity);
      next.free_on_volume = amount(space->available);
    }
    if (limits().bytes_max != 0) {
      const auto used = context_.volume->used_bytes();
      if (!used) return false;
      context_.counters.disk_used_bytes = *used;
      capacity = std::min(capacity, amount(limits().bytes_max));
      next.free_in_limit = amount(limits().bytes_max) - amount(*used);
    }
    next.reserve = limits().reserve_bytes != 0
                       ? amount(limits().reserve_bytes)
                       : std::min(std::clamp(capacity / 16, 8 * mib, 256 * mib), capacity / 4);
    next.capacity = capacity;
    next.lacks_inodes = lacks_inodes(*context_.volume);
    measured_ = next;
    budget_.update(next);
    report();
    return true;
  }

  void report() {
    if (measured_.capacity == DiskBudget::unlimited) return;
    const std::string directory = context_.volume->describe();
    const bool full = budget_.is_full();
    const std::int64_t left = full ? 0 : std::max<std::int64_t>(budget_.available(), 0);
    context_.counters.disk_available_bytes = static_cast<std::uint64_t>(left);
    const std::int64_t watched = evicts() ? measured_.free_on_volume - measured_.reserve : left;
    if (watched > 2 * headroom()) warned_ = false;
    if (watched < headroom() && !std::exchange(warned_, true)) {
      context_.log(LogLevel::warn, "disk_space_low",
                   {{"directory", directory}, {"available_bytes", left}});
    }
    if (full == (context_.counters.disk_full != 0)) return;
    if (full) {
      context_.log(LogLevel::error, "disk_full",
                   {{"directory", directory}, {"error", budget_.shortage()}});
    } else {
      context_.log(LogLevel::info, "disk_available", {{"directory", directory}});
    }
    context_.counters.disk_full = full ? 1 : 0;
  }

  bool is_tight() const { return budget_.is_tight(); }

  // What costs nothing goes first: copies of archived records, and then the progress of backups.
  void make_holds_yield(Holds& holds, bool ends_backups) {
    std::int64_t wanted = headroom() * 3 / 2 - budget_.available();
    std::ranges::stable_sort(holds, std::greater(), [](const Hold& one) {
      return std::pair(one.kind == HoldKind::retired_copy, one.bytes);
    });
    for (const Hold& hold : holds) {
      if (hold.yield && (is_of_backup(hold) ? ends_backups : wanted > 0))
        wanted -= hold.yield(wanted);
    }
  }

  // Returns whether that has changed the free space.
  bool adjust_reserve() {
    if (measured_.free_on_volume < 2 * mib) {
      lacks_reserve_ = true;
      return context_.reserve.shrink(*context_.volume);
    }
    // A table may have released it for a quota, which the free space does not show.
    if (!lacks_reserve_ && Clock::now() < renew_at_) return false;
    renew_at_ = Clock::now() + context_.options.expiration_interval;
    return context_.reserve.renew(*context_.volume) && std::exchange(lacks_reserve_, false);
  }

  void run_pass() {
    // First, so that a segment or a copy that disappears meanwhile cannot cause another deletion.
    const Clock::time_point began = Clock::now();
    const bool was_tight = is_tight();
    Holds holds = was_tight ? contents_.holds() : Holds();
    std::int64_t pending = eviction_.pending_bytes();
    for (const Hold& hold : holds)  // no record is evicted to make room for these
      if (hold.kind == HoldKind::retired_copy) pending += hold.bytes;
    const bool is_measured = measure();
    cost_ = Clock::now() - began;
    if (!is_measured) return finish_pass(false);
    if (adjust_reserve()) return finish_pass(true);
    // With evictions the space is always near the headroom, so a backup may use half of that.
    const bool is_low = budget_.available() < (evicts() ? headroom() / 2 : headroom());
    const Holds largest = is_low ? largest_holds(holds, headroom() / 2, budget_) : Holds();
    budget_.set_holder(largest.empty() ? nullptr : &rule_of(largest.front().kind));
    findings_.set(findings_of_holds(largest));
    if (!is_tight()) return finish_pass(false);
    if (!was_tight) return finish_pass(true);
    contents_.review_holds();
    make_holds_yield(holds, is_low);
    // Only the limit counts. Another program that fills the volume must not cost any records.
    const std::int64_t left = measured_.free_in_limit - measured_.reserve + pending;
    if (!evicts() || left >= headroom()) return finish_pass(false);
    eviction_.evict(contents_.partitions(), headroom() * 5 / 4 - left,
                    [self = shared_from_this()](bool any) { self->finish_pass(any); });
  }

  // Listing a large directory takes a while, so the pauses grow with it.
  void finish_pass(bool repeat) {
    const std::int64_t left = budget_.available();
    const Millis interval(is_tight() ? 200 : left < 1024 * mib ? 1000 : 5000);
    const auto after = [&](Millis least, int factor) {
      return Clock::now() + std::max<Clock::duration>(least, factor * cost_);
    };
    const std::lock_guard lock(mutex_);
    earliest_ = after(Millis(5), 4);
    running_ = false;
    schedule(std::exchange(hurried_, false) || repeat ? earliest_ : after(interval, 50));
  }

  void hurry() {
    const std::lock_guard lock(mutex_);
    hurried_ = running_;
    if (!running_) schedule(earliest_);
  }

  // The caller holds mutex_.
  void schedule(Clock::time_point when) {
    context_.executor.at(when, [self = shared_from_this(), turn = ++turn_] {
      {
        const std::lock_guard lock(self->mutex_);
        if (turn != self->turn_ || self->context_.closed) return;
        self->running_ = true;
      }
      self->context_.executor.post_flush([self] {
        if (!detail::guarded([&] { self->run_pass(); })) self->finish_pass(false);
      });
    });
  }

  Context& context_;
  DiskBudget& budget_;
  const DiskContents contents_;
  FindingSlot findings_{context_.findings};

  // For the running pass.
  DiskEviction eviction_;
  DiskBudget::Measurement measured_;
  Clock::duration cost_{};
  bool warned_ = false;
  bool lacks_reserve_ = false;
  Clock::time_point renew_at_ = Clock::now() + context_.options.expiration_interval;

  std::mutex mutex_;
  std::uint64_t turn_ = 0;  // only the latest timer starts a pass
  Clock::time_point earliest_{};
  bool running_ = true;
  bool hurried_ = false;
};

}  // namespace

Result<void> start_disk_keeper(Context& context, DiskContents contents) {
  return std::make_shared<DiskKeeper>(context, std::move(contents))->start();
}

Holds merge_holds(const Holds& holds) {
  std::map<std::tuple<HoldKind, std::string_view, std::string_view>, std::size_t> indexes;
  Holds merged;
  for (const Hold& hold : holds) {
    const auto [found, is_new] =
        indexes.try_emplace({hold.kind, hold.owner, hold.topic}, merged.size());
    if (is_new) merged.push_back({hold.kind, hold.owner, hold.topic});
    Hold& sum = merged[found->second];
    sum.bytes += hold.bytes;
    sum.age = std::max(sum.age, hold.age);
  }
  std::ranges::stable_sort(merged, std::greater(), &Hold::bytes);
  return merged;
}

}  // namespace varve::inline v0::stream
