// SharePartition: which records of one partition a share group has still to finish.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "stream/api/counters.hpp"
#include "stream/api/shares.hpp"
#include "stream/base/executor.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

struct ShareLock {
  std::string member{};
  std::uint64_t session = 0;
  Clock::time_point until{};
  std::int64_t deliveries_max = 0;
};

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
};

// Records from `end_` on have never been delivered. One below it is finished unless it is in a run.
// It does no I/O and has no mutex.
class VARVE_EXPORT SharePartition {
 public:
  SharePartition(Counters& counters, std::int64_t start, std::uint64_t history)
      : counters_(&counters), end_(start), history_(history) {}

  SharePosition position(const ShareId& id, std::int64_t locks_max) const;
  ShareProgress progress() const;
  Clock::time_point next_expiry() const;  // of a lock or a delay
  bool has_retry_state() const;           // a delayed record or a dead letter

  std::vector<ShareRange> acquire(const ShareOffer& offer, ShareDemand& demand);
  Errc acknowledge(const std::string& member, const ShareVerdicts& verdicts,
                   Clock::time_point renewed_until, const ShareRetry& retry = {});
  // Returns the number of records that were locked.
  std::uint64_t release_if(const std::function<bool(const ShareLock&)>& has_ended,
                           const ShareRetry& retry = {});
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

  // Locks and claims are not stored. `with_retries` selects version 2.
  void encode(WireWriter& out, bool with_retries) const;
  void decode(WireReader& in, bool with_retries, const ShareRetry& retry);

 private:
  // These numbers are stored. The last two are dead letters.
  enum class Phase : std::int8_t { active, delayed, exhausted, rejected };

  struct Run {
    std::int64_t end = 0;
    std::int16_t deliveries = 0;
    std::shared_ptr<const ShareLock> lock{};  // only while it is active
    Phase phase = Phase::active;
    Clock::time_point held_until{};  // by its delay, or by a claim
    std::int64_t delayed_at_ms = 0;
    Millis delay{0};

    bool is_available() const { return !lock && phase == Phase::active; }
    bool is_dead() const { return phase >= Phase::exhausted; }
  };
  using Runs = std::map<std::int64_t, Run>;  // by first offset
  using Iterator = Runs::iterator;

  Iterator split(std::int64_t offset);
  Iterator finish(Iterator run);
  Iterator discard(Iterator run);
  Iterator fail(Iterator run, Phase cause, const ShareRetry& retry);
  Iterator release(Iterator run, const ShareRetry& retry, std::optional<Millis> delay = {});
  Iterator judge(Iterator run, ShareVerdict verdict, Clock::time_point renewed_until,
                 const ShareRetry& retry, std::optional<Millis> delay);
  bool holds(const std::string& member, std::int64_t begin, std::int64_t end) const;
  void skip(std::int64_t begin, std::int64_t end);
  void deliver(Iterator run, ShareDemand& demand, std::vector<ShareRange>& acquired);
  bool acquire_again(const ShareRange& batch, ShareDemand& demand,
                     std::vector<ShareRange>& acquired);
  void acquire_new(const ShareRange& batch, ShareDemand& demand, std::vector<ShareRange>& acquired);

  Counters* counters_;
  std::int64_t end_;  // or SharePosition::unstarted
  std::uint64_t history_;
  Runs runs_;
  std::int64_t unfinished_ = 0;  // offsets in the runs
  bool changed_ = false;
  std::vector<ShareRange> discarded_;
};

}  // namespace varve::inline v0::stream
