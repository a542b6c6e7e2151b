// JournalStore: the log of a journal with its leases. It deletes only what no lease needs.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/journal/lease_table.hpp"
#include "varve/detail/journal/write_back_pace.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/journal.hpp"

namespace varve::inline v0::detail {

// Thread-safe, but only one thread at a time runs a write-back.
class JournalStore {
 public:
  JournalStore(std::shared_ptr<StorageBackend> storage, Log log, LeaseTable leases,
               JournalOptions options)
      : storage_(std::move(storage)),
        log_(std::move(log)),
        options_(std::move(options)),
        leases_(std::move(leases)),
        changed_(log_.start_offset() != log_.end_offset()) {
    measure_space();
  }

  const JournalOptions& options() const noexcept { return options_; }
  const StorageBackend& storage() const noexcept { return *storage_; }
  Log& log() noexcept { return log_; }

  bool accepts() const noexcept { return !stopped_ && grown_bytes_ / 2 < limit_bytes_; }
  // It accepts frames, or will after a write-back.
  bool is_working() const noexcept { return !stopped_ && limit_bytes_ != 0; }
  bool needs_write_back() const noexcept { return stopped_ || grown_bytes_ >= threshold(); }
  bool is_behind(double done) const noexcept {
    return !stopped_ && is_write_back_behind(grown_bytes_, threshold(), done);
  }
  // It has failed or is closing, so its logs should release their leases.
  bool is_stopped() const noexcept { return stopped_; }
  void stop() noexcept { stopped_ = true; }

  // Returns a new lease once it is durable. The caller must release or abandon it.
  Result<std::uint64_t> acquire(const StorageBackend& member) {
    Lease lease{.path = path_between(*storage_, member), .in_use = true};
    std::uint64_t id = random_bits(options_.environment.get());
    {
      const std::lock_guard lock(mutex_);
      while (id == 0 || leases_.contains(id)) ++id;
      lease.needed_from = log_.end_offset().value;
      VARVE_TRY(append_lease(id, lease));
      leases_.emplace(id, std::move(lease));
    }
    const auto synced = sync();
    if (synced) return id;
    release(id);
    return synced.error();
  }

  // No durable manifest has the lease any more. A power loss can bring it back until the next
  // sync; see release_leases_of().
  void release(std::uint64_t id) noexcept {
    const std::lock_guard lock(mutex_);
    leases_.erase(id);
    (void)guarded([&] { (void)append_one({JournalKind::release, id}); });
  }

  // Its log was closed and still needs it.
  void abandon(std::uint64_t id) noexcept {
    const std::lock_guard lock(mutex_);
    if (const auto found = leases_.find(id); found != leases_.end()) found->second.in_use = false;
  }

  // A lease that no open log holds.
  struct Unused {
    std::uint64_t id = 0;
    std::string path{};
  };

  // `wanted` is called under the lock, with the id and the lease.
  template <class Wanted>
  std::vector<Unused> unused(const Wanted& wanted) const {
    std::vector<Unused> found;
    const std::lock_guard lock(mutex_);
    for (const auto& [id, lease] : leases_)
      if (!lease.in_use && wanted(id, lease)) found.push_back({id, *lease.path});
    return found;
  }

  // Nullopt if there is no such lease.
  std::optional<std::uint32_t> renewals(std::uint64_t id) const {
    const std::lock_guard lock(mutex_);
    const auto found = leases_.find(id);
    return found != leases_.end() ? std::optional(found->second.renewals) : std::nullopt;
  }

  Result<void> read(std::uint64_t id, const FramesVisitor& visit) const {
    const std::shared_lock start_stays(trimming_);
    const auto lease = find(id);
    return lease ? read_frames(log_, lease->offsets, visit) : unknown_lease();
  }

  // Appends frames records of these leases, without a sync.
  Result<void> append(std::span<const Record> records, std::span<const std::uint64_t> ids,
                      std::uint64_t bytes) {
    constexpr std::uint64_t measure_bytes = 1u << 20;
    const std::lock_guard lock(mutex_);
    VARVE_TRY_ASSIGN(const OffsetRange range, noted(log_.append(records, {.ack = Ack::os})));
    changed_ = true;
    lease_count_ = leases_.size();
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (const auto found = leases_.find(ids[i]); found != leases_.end())
        found->second.offsets.push_back(range.begin.value + i);
    }
    if (grown_bytes_.fetch_add(bytes) % measure_bytes + bytes >= measure_bytes) measure_space();
    return {};
  }

  Result<void> sync() { return noted(log_.sync()); }

  // Where a write-back will trim the journal.
  struct Cut {
    std::uint64_t offset = 0;
    std::uint64_t grown_bytes = 0;
    bool renews = false;  // not every write-back does, because each log stores its manifest for it
  };

  // Returns nullopt if the last write-back left nothing to do.
  Result<std::optional<Cut>> begin_write_back() {
    measure_space();
    if (!changed_.exchange(false)) return std::optional<Cut>();
    const std::uint64_t grown = grown_bytes_;
    VARVE_TRY_ASSIGN(const Offset sealed_end, noted(log_.roll()));
    const std::int64_t now = now_ms(options_.environment.get(), Precision::exact);
    const bool renews = now < renewed_ms_ || now - renewed_ms_ >= options_.write_back_age.count();
    if (renews) renewed_ms_ = now;
    return std::optional<Cut>({sealed_end.value, grown, renews});
  }

  // The log's own files have been synced since the write-back began.
  void written_back(std::uint64_t id, const Cut& cut) noexcept {
    const std::lock_guard lock(mutex_);
    const auto found = leases_.find(id);
    if (found == leases_.end()) return;
    const auto is_synced = [&](std::uint64_t offset) { return offset < cut.offset; };
    if (std::erase_if(found->second.offsets, is_synced) != 0 && cut.renews)
      ++found->second.renewals;
  }

  Result<void> end_write_back(const Cut& cut) {
    const std::lock_guard no_reader(trimming_);
    for (const std::uint64_t id : lease_ids()) VARVE_TRY(noted(carry_over(id, cut.offset)));
    VARVE_TRY(sync());
    VARVE_TRY(noted(log_.truncate_prefix({cut.offset})));
    grown_bytes_ -= cut.grown_bytes;
    measure_space();
    return {};
  }

 private:
  template <class T>
  Result<T> noted(Result<T> result) noexcept {
    if (result.has_value()) return result;
    changed_ = true;
    if (result.error() == Errc::no_space) limit_bytes_ = 0;  // until the next write-back
    if (!is_transient(result.error())) stopped_ = true;
    return result;
  }

  std::uint64_t threshold() const noexcept {
    return write_back_threshold(limit_bytes_, lease_count_);
  }

  // A nearly full disk is left to the logs.
  void measure_space() noexcept {
    constexpr std::uint64_t least_bytes = 64u << 20;
    const std::uint64_t available = storage_->available_bytes().value_or(~std::uint64_t{0});
    limit_bytes_ =
        available < least_bytes ? 0 : std::min(options_.write_back_bytes, available / 16);
  }

  std::optional<Lease> find(std::uint64_t id) const {
    const std::lock_guard lock(mutex_);
    const auto found = leases_.find(id);
    return found != leases_.end() ? std::optional(found->second) : std::nullopt;
  }

  std::vector<std::uint64_t> lease_ids() const {
    std::vector<std::uint64_t> ids;
    const std::lock_guard lock(mutex_);
    for (const auto& [id, lease] : leases_) ids.push_back(id);
    return ids;
  }

  // The caller holds mutex_, here and in the next function.
  Result<Offset> append_one(const JournalRecord& record) {
    if (record.kind == JournalKind::release) changed_ = true;
    const JournalKey key = journal_key(record);
    return noted(log_.append(Record{Bytes(key), record.data}, {.ack = Ack::os}));
  }

  Result<Offset> append_lease(std::uint64_t id, const Lease& lease) {
    return append_one({.kind = JournalKind::lease,
                       .lease = id,
                       .needed_from = lease.needed_from,
                       .renewals = lease.renewals,
                       .data = bytes(*lease.path)});
  }

  // Appends again all that the lease needs from below `cut`.
  Result<void> carry_over(std::uint64_t id, std::uint64_t cut) {
    const std::lock_guard lock(mutex_);
    const auto found = leases_.find(id);
    if (found == leases_.end()) return {};
    const std::vector<std::uint64_t>& offsets = found->second.offsets;
    const auto first_kept = std::lower_bound(offsets.begin(), offsets.end(), cut);
    Lease next = found->second;
    next.offsets.assign(first_kept, offsets.end());
    next.needed_from = cut;
    // An interrupted write-back leaves records twice.
    std::set<std::pair<JournalKey, std::size_t>> copied;
    const auto copy = [&](const JournalRecord& record) -> Result<void> {
      if (!copied.emplace(journal_key(record), record.data.size()).second) return {};
      VARVE_TRY_ASSIGN(const Offset offset, append_one(record));
      next.offsets.push_back(offset.value);
      return {};
    };
    VARVE_TRY(read_frames(log_, {offsets.begin(), first_kept}, copy));
    VARVE_TRY(append_lease(id, next));
    found->second = std::move(next);
    return {};
  }

  const std::shared_ptr<StorageBackend> storage_;
  Log log_;
  const JournalOptions options_;
  mutable std::shared_mutex trimming_;  // taken before mutex_
  mutable std::mutex mutex_;
  LeaseTable leases_;
  std::atomic<bool> changed_;  // since the last write-back began
  std::atomic<bool> stopped_{false};
  std::atomic<std::uint64_t> grown_bytes_{0};
  std::atomic<std::uint64_t> limit_bytes_{0};
  std::atomic<std::uint64_t> lease_count_{0};  // at the last append
  std::int64_t renewed_ms_ = 0;
};

}  // namespace varve::inline v0::detail
