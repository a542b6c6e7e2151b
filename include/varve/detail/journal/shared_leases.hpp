// SharedLeases: the LeaseTable of an open journal.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/replay/lease_table.hpp"

namespace varve::inline v0::detail {

// A lease that no open log holds.
struct UnusedLease {
  std::uint64_t id = 0;
  std::string path{};
};

// Thread-safe. Its lock is never held during I/O.
class SharedLeases {
 public:
  std::size_t size() const noexcept { return size_; }

  // Calls change(LeaseTable&) under the lock.
  template <class Change>
  void update(const Change& change) {
    const std::lock_guard lock(mutex_);
    change(table_);
    size_ = table_.size();
  }

  // Adds a lease that is in use and not stored yet. Returns its id, which is `id` if that is free.
  std::uint64_t add(std::uint64_t id, std::string path) {
    update([&](LeaseTable& table) {
      while (id == 0 || table.contains(id)) ++id;
      added_.push_back(id);
      table.emplace(id, Lease{.path = std::move(path), .in_use = true, .is_stored = false});
    });
    return id;
  }

  // The ids that were added since the last call.
  std::vector<std::uint64_t> take_added() noexcept {
    const std::lock_guard lock(mutex_);
    return std::exchange(added_, {});
  }

  void erase(std::uint64_t id) noexcept {
    update([&](LeaseTable& table) { table.erase(id); });
  }

  void set_in_use(std::uint64_t id, bool in_use) noexcept {
    change(id, [&](Lease& lease) { lease.in_use = in_use; });
  }

  // The lease no longer needs its records below `offset`.
  void written_back(std::uint64_t id, std::uint64_t offset, bool renews) noexcept {
    change(id, [&](Lease& lease) {
      if (lease.drop_frames_below(offset) && renews) ++lease.renewals;
    });
  }

  // The record has become durable.
  void note_stored(const JournalRecord& record, const RecordPlace& place) {
    change(record.lease, [&](Lease& lease) {
      if (record.kind == JournalKind::frames) lease.frames.push_back(place);
      if (record.kind != JournalKind::lease) return;
      lease.is_stored = true;
      lease.drop_frames_below(record.needed_from);
    });
  }

  // A copy with only the frames below `end`.
  std::optional<Lease> find(std::uint64_t id, std::uint64_t end = ~std::uint64_t{0}) const {
    const std::lock_guard lock(mutex_);
    const auto found = table_.find(id);
    if (found == table_.end()) return std::nullopt;
    const Lease& lease = found->second;
    const auto last = std::partition_point(lease.frames.begin(), lease.frames.end(),
                                           [&](const auto& one) { return one.offset < end; });
    return Lease{lease.path,   lease.needed_from, lease.renewals, {lease.frames.begin(), last},
                 lease.in_use, lease.is_stored};
  }

  // Nullopt if there is no such lease.
  std::optional<std::uint32_t> renewals(std::uint64_t id) const {
    const std::lock_guard lock(mutex_);
    const auto found = table_.find(id);
    return found != table_.end() ? std::optional(found->second.renewals) : std::nullopt;
  }

  // Sorted, so that the journal's files do not depend on the hash function.
  std::vector<std::uint64_t> ids() const {
    std::vector<std::uint64_t> ids;
    const std::lock_guard lock(mutex_);
    ids.reserve(table_.size());
    for (const auto& [id, lease] : table_) ids.push_back(id);
    std::sort(ids.begin(), ids.end());
    return ids;
  }

  // `wanted` is called under the lock, with the id and the lease.
  template <class Wanted>
  std::vector<UnusedLease> unused(const Wanted& wanted) const {
    std::vector<UnusedLease> found;
    const std::lock_guard lock(mutex_);
    for (const auto& [id, lease] : table_)
      if (!lease.in_use && wanted(id, lease)) found.push_back({id, *lease.path});
    return found;
  }

 private:
  template <class Change>
  void change(std::uint64_t id, const Change& apply) {
    const std::lock_guard lock(mutex_);
    if (const auto found = table_.find(id); found != table_.end()) apply(found->second);
  }

  mutable std::mutex mutex_;
  LeaseTable table_;
  std::vector<std::uint64_t> added_;
  std::atomic<std::size_t> size_{0};
};

}  // namespace varve::inline v0::detail
