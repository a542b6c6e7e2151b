#include "stream/share/share_partition.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace varve::inline v0::stream {
namespace {

// Bounds the state when a limit is exceeded to complete a batch.
constexpr std::int64_t share_excess_max = 10'000;

void add_share_range(std::vector<ShareRange>& ranges, const ShareRange& next) {
  if (!ranges.empty() && ranges.back().end == next.begin &&
      ranges.back().deliveries == next.deliveries)
    ranges.back().end = next.end;
  else
    ranges.push_back(next);
}

// However wrong a clock is or was, the delay at most begins again.
void resume_share_delay(ShareRun& run, const ShareRetry& retry) {
  if (run.phase != SharePhase::delayed) return;
  const std::int64_t began =
      std::clamp<std::int64_t>(run.delayed_at_ms, retry.now_ms - run.delay_ms, retry.now_ms);
  run.held_until = retry.now + Millis(run.delay_ms) - Millis(retry.now_ms - began);
}

bool are_shares_ordered(const StoredShares& stored) {
  std::int64_t next = 0;
  for (const auto& [base, runs] : stored.pages) {
    if (base < next) return false;
    next = runs.back().end;
  }
  const ShareHead& head = stored.head;
  return stored.pages.empty() || next <= (head.runs.empty() ? head.end : head.runs.front().begin);
}

}  // namespace

Millis ShareRetry::delay_after(int deliveries) const {
  const Millis first = std::clamp(backoff, Millis(0), ShareRetryRules::delay_max);
  const Millis doubled = first * (std::int64_t{1} << std::clamp(deliveries - 1, 0, 30));
  return std::max(first, std::min(doubled, backoff_max));
}

std::int64_t SharePartition::room_for_new(std::int64_t locks_max, std::int64_t waiting_max) const {
  const std::int64_t room =
      locks_max - runs_.count(ShareState::running) - runs_.count(ShareState::ready);
  return waiting() < waiting_max ? room : 0;
}

SharePosition SharePartition::position(const ShareId& id, std::int64_t locks_max,
                                       std::int64_t waiting_max) const {
  const auto ready = runs_.first(ShareState::ready);
  if (ready && runs_.count(ShareState::running) < locks_max) return {id, ready->begin, history_};
  return {id, room_for_new(locks_max, waiting_max) > 0 ? end_ : SharePosition::full, history_};
}

ShareProgress SharePartition::progress() const {
  const ShareJobs jobs{runs_.count(ShareState::ready), runs_.count(ShareState::running),
                       runs_.count(ShareState::delayed), runs_.count(ShareState::dead)};
  const auto oldest = runs_.first();
  return {{}, oldest ? oldest->begin : end_, end_, jobs.ready + jobs.running + waiting(), jobs};
}

Clock::time_point SharePartition::next_delay() const {
  const auto run = runs_.next_due();
  return run ? run->held_until : Clock::time_point::max();
}

Clock::time_point SharePartition::next_expiry() const {
  auto next = next_delay();
  for (auto run = runs_.first(ShareState::running); run;
       run = runs_.first(ShareState::running, run->end))
    next = std::min(next, run->lock->until);
  return next;
}

void SharePartition::put(const ShareRun& run) {
  changed_ = true;
  runs_.put(run);
}

void SharePartition::finish(const ShareRun& run) {
  changed_ = true;
  runs_.erase(run);
}

void SharePartition::discard(const ShareRun& run) {
  counters_->share_records_discarded += static_cast<std::uint64_t>(run.size());
  add_share_range(discarded_, {run.begin, run.end, run.deliveries});
  finish(run);
}

void SharePartition::fail(const ShareRun& run, SharePhase cause, const ShareRetry& retry) {
  if (retry.has_dead_letters) return put({run.begin, run.end, run.deliveries, cause});
  cause == SharePhase::rejected ? finish(run) : discard(run);
}

void SharePartition::release(const ShareRun& run, const ShareRetry& retry,
                             std::optional<Millis> delay) {
  if (run.deliveries >= run.lock->deliveries_max) return fail(run, SharePhase::exhausted, retry);
  const Millis wait =
      std::min(delay.value_or(retry.delay_after(run.deliveries)), ShareRetryRules::delay_max);
  if (wait <= Millis(0)) return put({run.begin, run.end, run.deliveries});
  put({run.begin, run.end, run.deliveries, SharePhase::delayed,
       static_cast<std::int32_t>(wait.count()), retry.now_ms, retry.now + wait});
  counters_->share_records_delayed += static_cast<std::uint64_t>(run.size());
}

void SharePartition::judge(ShareRun run, ShareVerdict verdict, Clock::time_point renewed_until,
                           const ShareRetry& retry, std::optional<Millis> delay) {
  if (verdict == ShareVerdict::renew) {
    auto renewed = std::make_shared<ShareLock>(*run.lock);
    renewed->until = renewed_until;
    run.lock = std::move(renewed);
    return put(run);
  }
  if (verdict == ShareVerdict::undo) {
    --run.deliveries;
    return release(run, retry, Millis(0));
  }
  if (verdict == ShareVerdict::release) return release(run, retry, delay);
  const auto count = static_cast<std::uint64_t>(run.size());
  if (verdict == ShareVerdict::accept) counters_->share_records_accepted += count;
  if (verdict != ShareVerdict::reject) return finish(run);
  counters_->share_records_rejected += count;
  fail(run, SharePhase::rejected, retry);
}

// A locked record stays, so that its holder can still acknowledge it.
void SharePartition::skip(std::int64_t begin, std::int64_t end) {
  for (auto run = runs_.first(begin, end); run; run = runs_.first(run->end, end)) {
    if (run->state() == ShareState::dead)
      discard(*run);
    else if (!run->lock)
      finish(*run);
  }
  if (end_ < begin || end_ >= end) return;
  end_ = end;
  changed_ = true;
}

void SharePartition::deliver(ShareRun run, ShareDemand& demand, std::vector<ShareRange>& acquired) {
  run.lock = demand.lock;
  add_share_range(acquired, {run.begin, run.end, ++run.deliveries});
  demand.records_left -= run.size();
  counters_->share_records_delivered += static_cast<std::uint64_t>(run.size());
  put(run);
}

// Returns whether more may be acquired. A record's last delivery has no other record with it, so
// that one that crashes its consumers does not use up the deliveries of its neighbours.
bool SharePartition::acquire_again(const ShareRange& batch, ShareDemand& demand,
                                   std::vector<ShareRange>& acquired) {
  const AcquireShares& request = demand.request;
  while (auto run = runs_.first(ShareState::ready, batch.begin, batch.end)) {
    const std::int64_t deliveries_left = request.deliveries_max - run->deliveries;
    const std::int64_t locks_left = request.locks_max - runs_.count(ShareState::running);
    if (deliveries_left <= 0) {
      fail(*run, SharePhase::exhausted, demand.retry);
    } else if (locks_left <= 0) {
      return false;
    } else if (deliveries_left == 1) {
      if (demand.records_left != request.records_max) return false;
      run->end = run->begin + 1;
      deliver(*run, demand, acquired);
      demand.records_left = 0;
      return false;
    } else {
      const std::int64_t wanted = std::min(demand.records_left, locks_left);
      run->end = run->begin +
                 std::min(run->size(), wanted + (request.splits_batches ? 0 : share_excess_max));
      deliver(*run, demand, acquired);
      if (demand.records_left <= 0) return false;
    }
  }
  return true;
}

void SharePartition::acquire_new(const ShareRange& batch, ShareDemand& demand,
                                 std::vector<ShareRange>& acquired) {
  const std::int64_t wanted =
      std::min(demand.records_left, room_for_new(demand.request.locks_max, demand.waiting_max));
  if (wanted <= 0 || end_ < batch.begin || end_ >= batch.end) return;
  const std::int64_t count =
      std::min(batch.end - end_, wanted + (demand.request.splits_batches ? 0 : share_excess_max));
  end_ += count;
  deliver({end_ - count, end_}, demand, acquired);
}

std::vector<ShareRange> SharePartition::acquire(const ShareOffer& offer, ShareDemand& demand) {
  std::vector<ShareRange> acquired;
  std::int64_t next = offer.from.offset;
  if (offer.from.history != history_ || next < 0) return acquired;
  if (end_ == SharePosition::unstarted) {
    end_ = next;
    changed_ = true;
  }
  for (const ShareRange& batch : offer.batches) {
    if (batch.begin < next || batch.end <= batch.begin) return acquired;
    skip(next, batch.begin);
    if (demand.records_left <= 0 || !acquire_again(batch, demand, acquired)) return acquired;
    acquire_new(batch, demand, acquired);
    next = batch.end;
  }
  skip(next, offer.end);
  return acquired;
}

// As in Kafka, records below the start pass: the acknowledgement may be a repeated one.
bool SharePartition::holds(const std::string& member, std::int64_t begin, std::int64_t end) const {
  for (std::int64_t next = std::max(begin, progress().start); next < end;) {
    const auto run = runs_.first(next, end);
    if (!run || run->begin != next || !run->lock || run->lock->member != member) return false;
    next = run->end;
  }
  return true;
}

Errc SharePartition::acknowledge(const std::string& member, const ShareVerdicts& verdicts,
                                 Clock::time_point renewed_until, const ShareRetry& retry) {
  std::int64_t next = 0;
  for (const auto& [begin, end, verdict] : verdicts.ranges) {
    if (begin < next || end <= begin) return Errc::invalid_request;
    if (!holds(member, begin, end)) return Errc::invalid_record_state;
    next = end;
  }
  changed_ = true;  // a repeated acknowledgement must not succeed before the first is durable
  for (const auto& [begin, end, verdict] : verdicts.ranges)
    for (auto run = runs_.first(begin, end); run; run = runs_.first(run->end, end))
      judge(*run, verdict, renewed_until, retry, verdicts.delay);
  return Errc::none;
}

std::uint64_t SharePartition::release_if(const std::function<bool(const ShareLock&)>& has_ended,
                                         const ShareRetry& retry, ShareVerdict verdict) {
  std::uint64_t count = 0;
  for (auto run = runs_.first(ShareState::running); run;
       run = runs_.first(ShareState::running, run->end)) {
    if (!has_ended(*run->lock)) continue;
    count += static_cast<std::uint64_t>(run->size());
    judge(*run, verdict, {}, retry, std::nullopt);
  }
  return count;
}

// This needs no write, because a stored delay ends by itself.
bool SharePartition::end_delays(Clock::time_point now) {
  bool ended = false;
  for (auto run = runs_.next_due(); run && run->held_until <= now; run = runs_.next_due()) {
    runs_.put({run->begin, run->end, run->deliveries});
    ended = true;
  }
  return ended;
}

DeadLetterClaim SharePartition::claim_dead_letters(const ShareId& id, std::int64_t from,
                                                   Clock::time_point now) {
  DeadLetterClaim claim{.next = {id, from, history_}};
  std::int64_t leading_end = 0;
  for (auto run = runs_.first(ShareState::dead, from); run;
       run = runs_.first(ShareState::dead, run->end)) {
    if (run->held_until > now) continue;
    const std::int64_t room =
        std::int64_t{ClaimDeadLetters::letters_max} - std::ssize(claim.letters);
    if (room == 0) break;
    claim.next.offset = run->end = run->begin + std::min(run->size(), room);
    run->held_until = now + ClaimDeadLetters::duration;
    runs_.put(*run);
    for (std::int64_t offset = run->begin; offset < run->end; ++offset)
      claim.letters.push_back({offset, run->deliveries, run->phase == SharePhase::rejected});
    if (runs_.first(leading_end, run->begin + 1).value_or(*run).begin != run->begin) continue;
    leading_end = run->end;
    claim.leading = static_cast<std::int32_t>(claim.letters.size());
  }
  return claim;
}

void SharePartition::settle(const DeadLetterClaim& claim) {
  if (claim.next.history != history_) return;
  std::int64_t index = 0;
  for (const DeadLetter& letter : claim.letters) {
    const bool is_resent = index++ < claim.resent;
    if (letter.offset >= end_) continue;
    auto run = runs_.first(ShareState::dead, letter.offset, letter.offset + 1);
    if (!run) continue;
    if (is_resent) {
      put({run->begin, run->end});
    } else if (letter.is_copied) {
      ++counters_->share_dead_letters;
      finish(*run);
    } else if (letter.is_gone) {
      discard(*run);
    } else {
      run->held_until = {};
      runs_.put(*run);
    }
  }
}

bool SharePartition::discard_dead_letters() {
  const bool has_some = runs_.count(ShareState::dead) != 0;
  while (const auto run = runs_.first(ShareState::dead)) discard(*run);
  return has_some;
}

void SharePartition::rewind(std::int64_t end) {
  ++history_;
  // Claims from the old history cannot be settled, so nobody should wait for them to expire.
  for (auto run = runs_.first(ShareState::dead); run; run = runs_.first(ShareState::dead, run->end))
    if (run->held_until != Clock::time_point())
      runs_.put({run->begin, run->end, run->deliveries, run->phase});
  if (end_ <= end) return;
  runs_.truncate(std::max<std::int64_t>(end, 0));
  end_ = end;
  changed_ = true;
}

StoredLocks SharePartition::stored_locks() const {
  StoredLocks locks;
  for (auto run = runs_.first(ShareState::running); run;
       run = runs_.first(ShareState::running, run->end)) {
    const ShareLock& lock = *run->lock;
    if (lock.stored_duration <= Millis(0)) continue;
    StoredLock& stored = locks[lock.session];
    stored.member = lock.member;
    stored.duration = std::max(stored.duration, lock.stored_duration);
    stored.deliveries_max = std::max(stored.deliveries_max, lock.deliveries_max);
    add_share_range(stored.ranges, {run->begin, run->end, run->deliveries});
  }
  return locks;
}

void SharePartition::load_locks(const StoredLocks& locks, Clock::time_point now) {
  for (const auto& [session, stored] : locks) {
    const auto lock = std::make_shared<const ShareLock>(ShareLock{
        stored.member, session, now + stored.duration, stored.deliveries_max, stored.duration});
    for (const ShareRange& range : stored.ranges) {
      for (auto run = runs_.first(ShareState::ready, range.begin, range.end); run;
           run = runs_.first(ShareState::ready, run->end, range.end)) {
        if (run->deliveries != range.deliveries) continue;
        run->lock = lock;
        runs_.put(*run);
      }
    }
  }
}

StoredShares SharePartition::begin_save(std::int64_t& last_pages_id) {
  StoredShares stored{.head = {.end = end_}, .locks = stored_locks()};
  const bool begins_pages = !pages_id_ && runs_.has_pages();
  if (begins_pages) pages_id_ = ++last_pages_id;
  if (pages_id_) {
    stored.pages = runs_.begin_save(begins_pages);
    stored.pages_id = pages_id_;
    if (!runs_.has_pages()) pages_id_.reset();
  } else {
    runs_.forget_changes();
  }
  stored.head.pages_id = pages_id_;
  stored.head.runs.insert(stored.head.runs.end(), runs_.tail().begin(), runs_.tail().end());
  return stored;
}

void SharePartition::load(StoredShares stored, const ShareRetry& retry) {
  end_ = stored.head.end;
  for (auto& [base, runs] : stored.pages)
    for (ShareRun& run : runs) resume_share_delay(run, retry);
  std::vector<ShareRun>& loose = stored.head.runs;
  for (ShareRun& run : loose) resume_share_delay(run, retry);
  if (are_shares_ordered(stored)) {
    pages_id_ = stored.head.pages_id;
    runs_ = ShareRuns(std::move(stored.pages));
  } else {
    // A salvaged table may lack writes. All that any value has stays unfinished, in new pages.
    for (const auto& [base, runs] : stored.pages)
      loose.insert(loose.end(), runs.begin(), runs.end());
    std::ranges::stable_sort(loose, {}, &ShareRun::begin);
  }
  std::int64_t next = 0;
  for (ShareRun& run : loose) {
    run.begin = std::max(run.begin, next);
    run.end = std::min(run.end, end_);
    if (run.size() <= 0) continue;
    runs_.put(run);
    next = run.end;
  }
  load_locks(stored.locks, retry.now);
}

}  // namespace varve::inline v0::stream
