#include "stream/node/disk_prober.hpp"

#include <cerrno>
#include <utility>

#include <fmt/format.h>

#include "stream/api/checks.hpp"
#include "stream/base/disk_budget.hpp"
#include "stream/base/disk_probe.hpp"
#include "stream/node/node_findings.hpp"
#include "varve/detail/base/system_error.hpp"

namespace varve::inline v0::stream {

Finding DiskProber::hung_finding() {
  return health_finding(Health::disk_hung, fmt::format("a sync has not returned within {} s",
                                                       patience.count() / 1000));
}

void DiskProber::watch() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_watching_, true) && !began_) schedule();
}

void DiskProber::probe(Done<Findings> done) {
  std::unique_lock lock(mutex_);
  if (is_hung()) {
    lock.unlock();
    if (done) done({hung_finding()});
    return;
  }
  if (done) waiters_.push_back(std::move(done));
  if (began_) return;
  began_ = Clock::now();
  lock.unlock();
  context_.executor.post_flush([this] { run(); });
}

// The caller holds mutex_. The end of a failure is noticed sooner than its beginning.
void DiskProber::schedule() {
  if (timer_) context_.executor.cancel(*timer_);
  timer_ = context_.executor.at(Clock::now() + std::chrono::seconds(failure_ ? 1 : 5),
                                [this] { probe(nullptr); });
}

void DiskProber::run() {
  std::unique_lock lock(mutex_);
  const std::vector<Done<Findings>> waiting = std::exchange(waiters_, {});
  lock.unlock();
  Result<void> written = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)detail::guarded([&] {
    written = context_.closed ? closed_status().error() : write_disk_probe(*context_.volume);
  });
  if (!written && written.error() == varve::Errc::no_space) context_.disk->request_measurement();
  lock.lock();
  failure_.reset();
  if (!written) failure_ = written.error();
  began_.reset();
  const bool repeats = !waiters_.empty();
  if (is_watching_ && !context_.closed) schedule();
  lock.unlock();
  Findings found;
  report(found);
  for (const Done<Findings>& done : waiting) done(found);
  if (repeats) probe(nullptr);
}

void DiskProber::report(Findings& all) {
  const std::lock_guard lock(mutex_);
  if (is_hung()) return all.push_back(hung_finding());
  if (!failure_) return;
  // Only the error of an AnchoredVolume has more to say than its code.
  const std::string why =
      failure_->code().value() == ESTALE ? failure_->context() : failure_->code().message();
  const bool is_full = *failure_ == varve::Errc::no_space;
  // The DiskKeeper has found that.
  if (is_full && (context_.counters.disk_full != 0 || context_.disk->lacks_inodes())) return;
  if (!is_full && (detail::is_transient(*failure_) || *failure_ == Errc::broker_not_available)) {
    all.emplace_back(checks::incomplete, "cannot check the disk: " + why,
                     "try again, and read the broker's log");
    return;
  }
  all.push_back(health_finding(is_full ? Health::disk_full : Health::disk_failed,
                               "the broker cannot write to its disk: " + why));
}

}  // namespace varve::inline v0::stream
