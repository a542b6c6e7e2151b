// SharePartition: which records of one partition a share group has still to finish.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/counters.hpp"
#include "stream/api/shares.hpp"
#include "stream/base/executor.hpp"
#include "stream/share/share_format.hpp"
#include "stream/share/share_runs.hpp"

namespace varve::inline v0::stream {

// A group's ShareRetryRules for one partition at one moment.
struct ShareRetry {
  Millis backoff{0};
  Millis backoff_max{0};  // has no effect on the first delay
  bool has_dead_letters = false;
  Clock::time_point now{};
  std::int64_t now_ms = 0;  // the same moment as a date

  Millis delay_after(int deliveries) const;
};

// One AcquireShares on its way through the partitions.
struct ShareDemand {
  const AcquireShares& request;
  std::shared_ptr<const ShareLock> lock{};
  std::int64_t records_left = 0;
  ShareRetry retry{};
  std::int64_t waiting_max = ShareRetryRules::waiting_limit;  // see SharePartition
};

// Records from `end_` on have never been delivered. One below it is finished unless it is in a run.
// Delayed records and dead letters wait. At `waiting_max` of them no new record is delivered.
// It does no I/O and has no mutex.
class VARVE_EXPORT SharePartition {
 public:
  SharePartition(Counters& counters, std::int64_t start, std::uint64_t history)
      : counters_(&counters), end_(start), history_(history) {}

  SharePosition position(const ShareId& id, std::int64_t locks_max, std::int64_t waiting_max) const;
  ShareProgress progress() const;
  std::int64_t waiting() const {
    return runs_.count(ShareState::delayed) + runs_.count(ShareState::dead);
  }
  std::uint64_t memory_bytes() const { return runs_.memory_bytes(); }
  Clock::time_point next_delay() const;   // when the first one ends
  Clock::time_point next_expiry() const;  // of a lock or a delay

  std::vector<ShareRange> acquire(const ShareOffer& offer, ShareDemand& demand);
  Errc acknowledge(const std::string& member, const ShareVerdicts& verdicts,
                   Clock::time_point renewed_until, const ShareRetry& retry = {});
  // Returns the number of records that were locked.
  std::uint64_t release_if(const std::function<bool(const ShareLock&)>& has_ended,
                           const ShareRetry& retry = {},
                           ShareVerdict verdict = ShareVerdict::release);
  // Returns whether a record has become available.
  bool end_delays(Clock::time_point now);

  DeadLetterClaim claim_dead_letters(const ShareId& id, std::int64_t from, Clock::time_point now);
  void settle(const DeadLetterClaim& claim);
  // Finishes them without a copy. Returns whether there were any.
  bool discard_dead_letters();

  // For a log that now ends at `end`.
  void rewind(std::int64_t end);

  // Whether the records or their locks have changed since the last call.
  bool take_change() { return std::exchange(changed_, false); }
  // Since the last call: records skipped at their delivery limit, and dead letters without a copy.
  std::vector<ShareRange> take_discarded() { return std::exchange(discarded_, {}); }

  // What to store, without the topic's name and the claims.
  // New pages take the id after `last_pages_id`.
  StoredShares begin_save(std::int64_t& last_pages_id);
  void end_save() { runs_.end_save(); }  // see ShareRuns
  // Locks begin again, because their holders could not renew them without a coordinator.
  void load(StoredShares stored, const ShareRetry& retry);

 private:
  std::int64_t room_for_new(std::int64_t locks_max, std::int64_t waiting_max) const;
  StoredLocks stored_locks() const;
  void load_locks(const StoredLocks& locks, Clock::time_point now);
  void put(const ShareRun& run);
  void finish(const ShareRun& run);
  void discard(const ShareRun& run);
  void fail(const ShareRun& run, SharePhase cause, const ShareRetry& retry);
  void release(const ShareRun& run, const ShareRetry& retry, std::optional<Millis> delay = {});
  void judge(ShareRun run, ShareVerdict verdict, Clock::time_point renewed_until,
             const ShareRetry& retry, std::optional<Millis> delay);
  bool holds(const std::string& member, std::int64_t begin, std::int64_t end) const;
  void skip(std::int64_t begin, std::int64_t end);
  void deliver(ShareRun run, ShareDemand& demand, std::vector<ShareRange>& acquired);
  bool acquire_again(const ShareRange& batch, ShareDemand& demand,
                     std::vector<ShareRange>& acquired);
  void acquire_new(const ShareRange& batch, ShareDemand& demand, std::vector<ShareRange>& acquired);

  Counters* counters_;
  std::int64_t end_;  // or SharePosition::unstarted
  std::uint64_t history_;
  ShareRuns runs_;
  std::optional<std::int64_t> pages_id_;
  bool changed_ = false;
  std::vector<ShareRange> discarded_;
};

}  // namespace varve::inline v0::stream
