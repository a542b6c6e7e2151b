// DiskBudget: how much space a broker may still use, and for what. See
// docs/internals/partitions.md.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>

#include "stream/api/health.hpp"
#include "stream/api/holds.hpp"
#include "stream/api/partitions.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* inode_shortage =
    "its volume has no free inodes; delete files or topics, or use a volume with more inodes";

// The last measurement, less what the logs have allocated since. Nothing is limited before the first
// one. All amounts are bytes. Any thread; no member waits for the disk.
class VARVE_EXPORT DiskBudget {
 public:
  static constexpr std::int64_t unlimited = std::int64_t{1} << 61;

  struct Measurement {
    std::int64_t charged = 0;  // charged() before it began
    std::int64_t free_on_volume = unlimited;
    std::int64_t free_in_limit = unlimited;  // negative above DiskLimits::bytes_max
    std::int64_t reserve = 0;
    std::int64_t capacity = unlimited;  // the volume's size, or DiskLimits::bytes_max if it is less
    bool lacks_inodes = false;
  };
  void update(const Measurement& measured);

  // `request` asks for a measurement. It is called under locks, once between two updates.
  void on_outdated(std::function<void()> request);
  void request_measurement();

  void charge(std::int64_t size);
  std::int64_t charged() const { return charged_; }

  // What producers may still use. It is negative when the reserve is in use.
  std::int64_t available() const;
  bool is_limited() const { return available() < unlimited / 2; }
  bool is_full() const { return full_; }
  // The capacity, and how much of it producers may still use.
  DiskSpace space() const;
  // No file can be created, whatever the space.
  bool lacks_inodes() const { return lacks_inodes_; }
  std::int64_t reserve() const { return reserve_; }
  // The last part of available(): eviction keeps it free, and holds must not take it.
  std::int64_t headroom() const { return std::min(capacity_ / 10, std::int64_t{4} << 30); }
  // Below this, the holds are asked to give way.
  bool is_tight() const { return available() < headroom() * 5 / 4; }

  bool admits(std::int64_t size) const;
  // The same for a batch that finishes a job, behind `ahead` bytes that are not promised yet.
  bool admits_to_reserve(std::int64_t size, Purpose purpose, std::int64_t ahead) const;
  // Why admits() has failed, and the remedy.
  std::string shortage() const;
  // The kind of hold that shortage() names, or null. Producers may not see owners and other topics.
  void set_holder(const HoldRule* rule) { holder_ = rule; }
  // For admitted batches that are not allocated yet. A negative size ends the promise.
  void promise(std::int64_t size) { promised_ += size; }

  // Whether a partition's log may grow: it leaves half of the reserve to the tables.
  bool allows_growth(std::int64_t size) const { return size <= available() + reserve_ / 2; }
  // The same for the log of a queue's topic, which must fit all that admits_to_reserve().
  bool allows_growth_of_queue(std::int64_t size) const {
    return available() > -reserve_ / 8 * 7 && fits_volume(size);
  }
  std::int64_t free_on_volume() const { return volume_end_ - charged_; }
  // As available(), for files that DiskLimits::bytes_max does not count.
  std::int64_t available_on_volume() const { return free_on_volume() - reserve_ - promised_; }
  // Whether the volume leaves less space than DiskLimits::bytes_max does.
  bool is_limited_by_volume() const { return volume_end_ <= limit_end_; }

  void count_partitions(std::int64_t change) { partitions_ += change; }
  std::int64_t partitions() const { return partitions_; }

  // The nodes of the cluster whose disks are full, by address.
  void set_full_nodes(std::set<std::string> addresses);
  bool has_full_nodes() const { return has_full_nodes_; }
  bool is_node_full(const std::string& address) const;

 private:
  bool fits_volume(std::int64_t size) const { return size + (1 << 20) <= free_on_volume(); }

  std::atomic<std::int64_t> charged_{0};
  // The values of charged_ at which the volume is full, the limit is reached, and a measurement is due.
  std::atomic<std::int64_t> volume_end_{unlimited};
  std::atomic<std::int64_t> limit_end_{unlimited};
  std::atomic<std::int64_t> outdated_at_{unlimited};
  std::atomic<std::int64_t> reserve_{0};
  std::atomic<std::int64_t> capacity_{unlimited};
  std::atomic<std::int64_t> promised_{0};
  std::atomic<std::int64_t> partitions_{0};
  std::atomic<bool> full_{false};
  std::atomic<bool> lacks_inodes_{false};
  std::atomic<bool> requested_{false};
  std::atomic<bool> has_full_nodes_{false};
  std::atomic<const HoldRule*> holder_{nullptr};

  mutable std::mutex mutex_;
  std::function<void()> request_;
  std::set<std::string> full_nodes_;
};

}  // namespace varve::inline v0::stream
