#include "stream/base/disk_budget.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

std::shared_ptr<DiskBudget> make_disk_budget() { return std::make_shared<DiskBudget>(); }

void DiskBudget::update(const Measurement& measured) {
  reserve_ = measured.reserve;
  capacity_ = measured.capacity;
  lacks_inodes_ = measured.lacks_inodes;
  volume_end_ = measured.charged + measured.free_on_volume;
  limit_end_ = measured.charged + measured.free_in_limit;
  const std::int64_t left =
      std::min(measured.free_on_volume, measured.free_in_limit) - measured.reserve;
  // The margin keeps a table's rewrite from moving a node's leaderships back and forth.
  full_ = left <= (full_ ? measured.reserve / 8 : 0);
  outdated_at_ = measured.charged + (full_ ? measured.reserve / 8 : left / 2);
  requested_ = false;
  charge(0);
}

void DiskBudget::on_outdated(std::function<void()> request) {
  const std::lock_guard lock(mutex_);
  request_ = std::move(request);
}

void DiskBudget::request_measurement() {
  if (requested_.exchange(true)) return;
  const std::lock_guard lock(mutex_);
  if (request_) (void)detail::guarded(request_);
}

void DiskBudget::charge(std::int64_t size) {
  if ((charged_ += size) > outdated_at_) request_measurement();
}

std::int64_t DiskBudget::available() const {
  return std::min(volume_end_.load(), limit_end_.load()) - charged_ - reserve_;
}

DiskSpace DiskBudget::space() const {
  if (capacity_ == unlimited) return {};
  return {capacity_, full_ ? 0 : std::max<std::int64_t>(available(), 0)};
}

// The last batch may reach into the reserve, so that the disk is then reported as full.
bool DiskBudget::admits(std::int64_t size) const {
  const std::int64_t left = available() - promised_;
  return !full_ && left > 0 && size <= left + reserve_ / 4;
}

// The batches that others wait for may have any size, but then go one at a time.
bool DiskBudget::admits_to_reserve(std::int64_t size, Purpose purpose, std::int64_t ahead) const {
  const std::int64_t left = available() - promised_ - ahead;
  if (!fits_volume(ahead + size)) return false;
  if (purpose == Purpose::resend) return left > -reserve_ / 4 * 3;
  if (purpose == Purpose::first_dead_letter) return left > -reserve_ / 2;
  return size <= left + reserve_ / 8 * 3;
}

std::string DiskBudget::shortage() const {
  std::string remedy = "; lower a topic's retention, delete records or topics, or ";
  if (const HoldRule* const rule = holder_)
    remedy.insert(
        0, fmt::format(", and a hold of the kind {} keeps data ({})", rule->name, rule->remedy));
  if (!is_limited_by_volume())
    return "the broker's directory has reached disk.bytes_max" + remedy + "raise the limit";
  return "the disk is full except for disk.reserve_bytes" + remedy + "add space";
}

void DiskBudget::set_full_nodes(std::set<std::string> addresses) {
  const std::lock_guard lock(mutex_);
  full_nodes_ = std::move(addresses);
  has_full_nodes_ = !full_nodes_.empty();
}

bool DiskBudget::is_node_full(const std::string& address) const {
  const std::lock_guard lock(mutex_);
  return full_nodes_.contains(address);
}

}  // namespace varve::inline v0::stream
