#include "stream/share/share_partition.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>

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

}  // namespace

Millis ShareRetry::delay_after(int deliveries) const {
  const Millis first = std::clamp(backoff, Millis(0), ShareRetryRules::delay_max);
  const Millis doubled = first * (std::int64_t{1} << std::clamp(deliveries - 1, 0, 30));
  return std::max(first, std::min(doubled, backoff_max));
}

SharePosition SharePartition::position(const ShareId& id, std::int64_t locks_max) const {
  for (const auto& [begin, run] : runs_)
    if (run.is_available()) return {id, begin, history_};
  return {id, unfinished_ < locks_max ? end_ : SharePosition::full, history_};
}

ShareProgress SharePartition::progress() const {
  ShareJobs jobs;
  for (const auto& [begin, run] : runs_) {
    std::int64_t& waiting = run.is_dead() ? jobs.dead : jobs.delayed;
    (run.lock ? jobs.running : run.is_available() ? jobs.ready : waiting) += run.end - begin;
  }
  return {{}, runs_.empty() ? end_ : runs_.begin()->first, end_, unfinished_, jobs};
}

Clock::time_point SharePartition::next_expiry() const {
  auto next = Clock::time_point::max();
  for (const auto& [begin, run] : runs_) {
    if (run.lock) next = std::min(next, run.lock->until);
    if (run.phase == Phase::delayed) next = std::min(next, run.held_until);
  }
  return next;
}

bool SharePartition::has_retry_state() const {
  return std::ranges::any_of(runs_,
                             [](const auto& run) { return run.second.phase != Phase::active; });
}

// Afterwards no run spans `offset`. Returns the first run from there on.
SharePartition::Iterator SharePartition::split(std::int64_t offset) {
  const auto next = runs_.lower_bound(offset);
  if (next == runs_.begin()) return next;
  Run& before = std::prev(next)->second;
  if (before.end <= offset) return next;
  const auto added = runs_.emplace_hint(next, offset, before);
  before.end = offset;
  return added;
}

// This and the next four return the following run.
SharePartition::Iterator SharePartition::finish(Iterator run) {
  changed_ = true;
  unfinished_ -= run->second.end - run->first;
  return runs_.erase(run);
}

SharePartition::Iterator SharePartition::discard(Iterator run) {
  counters_->share_records_discarded += static_cast<std::uint64_t>(run->second.end - run->first);
  add_share_range(discarded_, {run->first, run->second.end, run->second.deliveries});
  return finish(run);
}

SharePartition::Iterator SharePartition::fail(Iterator run, Phase cause, const ShareRetry& retry) {
  if (!retry.has_dead_letters) return cause == Phase::rejected ? finish(run) : discard(run);
  changed_ = true;
  run->second = {run->second.end, run->second.deliveries, nullptr, cause};
  return std::next(run);
}

SharePartition::Iterator SharePartition::release(Iterator run, const ShareRetry& retry,
                                                 std::optional<Millis> delay) {
  Run& state = run->second;
  if (state.deliveries >= state.lock->deliveries_max) return fail(run, Phase::exhausted, retry);
  changed_ = true;
  state.lock = nullptr;
  const Millis wait =
      std::min(delay.value_or(retry.delay_after(state.deliveries)), ShareRetryRules::delay_max);
  if (wait > Millis(0)) {
    state = {state.end,        state.deliveries, nullptr, Phase::delayed,
             retry.now + wait, retry.now_ms,     wait};
    counters_->share_records_delayed += static_cast<std::uint64_t>(state.end - run->first);
  }
  return std::next(run);
}

SharePartition::Iterator SharePartition::judge(Iterator run, ShareVerdict verdict,
                                               Clock::time_point renewed_until,
                                               const ShareRetry& retry,
                                               std::optional<Millis> delay) {
  if (verdict == ShareVerdict::renew) {
    auto renewed = std::make_shared<ShareLock>(*run->second.lock);
    renewed->until = renewed_until;
    run->second.lock = std::move(renewed);
    return std::next(run);
  }
  if (verdict == ShareVerdict::undo) {
    --run->second.deliveries;
    return release(run, retry, Millis(0));
  }
  if (verdict == ShareVerdict::release) return release(run, retry, delay);
  const auto count = static_cast<std::uint64_t>(run->second.end - run->first);
  if (verdict == ShareVerdict::accept) counters_->share_records_accepted += count;
  if (verdict != ShareVerdict::reject) return finish(run);
  counters_->share_records_rejected += count;
  return fail(run, Phase::rejected, retry);
}

// A locked record stays, so that its holder can still acknowledge it.
void SharePartition::skip(std::int64_t begin, std::int64_t end) {
  if (begin >= end) return;
  const auto last = split(end);
  for (auto run = split(begin); run != last;) {
    if (run->second.is_dead())
      run = discard(run);
    else
      run = run->second.lock ? std::next(run) : finish(run);
  }
  if (end_ < begin || end_ >= end) return;
  end_ = end;
  changed_ = true;
}

void SharePartition::deliver(Iterator run, ShareDemand& demand, std::vector<ShareRange>& acquired) {
  auto& [begin, state] = *run;
  changed_ = true;
  state.lock = demand.lock;
  add_share_range(acquired, {begin, state.end, ++state.deliveries});
  demand.records_left -= state.end - begin;
  counters_->share_records_delivered += static_cast<std::uint64_t>(state.end - begin);
}

// Returns whether more may be acquired. A record's last delivery has no other record with it, so
// that one that crashes its consumers does not use up the deliveries of its neighbours.
bool SharePartition::acquire_again(const ShareRange& batch, ShareDemand& demand,
                                   std::vector<ShareRange>& acquired) {
  const AcquireShares& request = demand.request;
  const auto last = split(batch.end);
  for (auto run = split(batch.begin); run != last;) {
    const std::int64_t deliveries_left = request.deliveries_max - run->second.deliveries;
    if (!run->second.is_available()) {
      ++run;
    } else if (deliveries_left <= 0) {
      run = fail(run, Phase::exhausted, demand.retry);
    } else if (deliveries_left == 1) {
      if (demand.records_left != request.records_max) return false;
      split(run->first + 1);
      deliver(run, demand, acquired);
      demand.records_left = 0;
      return false;
    } else {
      if (request.splits_batches && demand.records_left < run->second.end - run->first)
        split(run->first + demand.records_left);
      deliver(run++, demand, acquired);
      if (demand.records_left <= 0) return false;
    }
  }
  return true;
}

void SharePartition::acquire_new(const ShareRange& batch, ShareDemand& demand,
                                 std::vector<ShareRange>& acquired) {
  const std::int64_t wanted = std::min(demand.records_left, demand.request.locks_max - unfinished_);
  if (wanted <= 0 || end_ < batch.begin || end_ >= batch.end) return;
  const std::int64_t count =
      std::min(batch.end - end_, wanted + (demand.request.splits_batches ? 0 : share_excess_max));
  const auto run = runs_.emplace_hint(runs_.end(), end_, Run{end_ + count});
  end_ += count;
  unfinished_ += count;
  deliver(run, demand, acquired);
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
    const auto after = runs_.upper_bound(next);
    if (after == runs_.begin()) return false;
    const Run& run = std::prev(after)->second;
    if (run.end <= next || !run.lock || run.lock->member != member) return false;
    next = run.end;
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
  for (const auto& [begin, end, verdict] : verdicts.ranges) {
    const auto last = split(end);
    for (auto run = split(begin); run != last;)
      run = judge(run, verdict, renewed_until, retry, verdicts.delay);
  }
  return Errc::none;
}

std::uint64_t SharePartition::release_if(const std::function<bool(const ShareLock&)>& has_ended,
                                         const ShareRetry& retry) {
  std::uint64_t count = 0;
  for (auto run = runs_.begin(); run != runs_.end();) {
    const bool ends = run->second.lock && has_ended(*run->second.lock);
    if (ends) count += static_cast<std::uint64_t>(run->second.end - run->first);
    run = ends ? release(run, retry) : std::next(run);
  }
  return count;
}

bool SharePartition::end_delays(Clock::time_point now) {
  bool ended = false;
  for (auto& [begin, run] : runs_) {
    if (run.phase != Phase::delayed || run.held_until > now) continue;
    run = {run.end, run.deliveries};
    ended = true;
  }
  return ended;
}

DeadLetterClaim SharePartition::claim_dead_letters(const ShareId& id, std::int64_t from,
                                                   Clock::time_point now) {
  DeadLetterClaim claim{.next = {id, from, history_}};
  for (auto run = split(from);
       run != runs_.end() && claim.letters.size() < ClaimDeadLetters::letters_max; ++run) {
    Run& state = run->second;
    if (!state.is_dead() || state.held_until > now) continue;
    claim.next.offset = run->first + 1;
    split(claim.next.offset);
    state.held_until = now + ClaimDeadLetters::duration;
    claim.letters.push_back({run->first, state.deliveries, state.phase == Phase::rejected});
  }
  return claim;
}

// Within one history, a record that was claimed is a run by itself.
void SharePartition::settle(const DeadLetterClaim& claim) {
  if (claim.next.history != history_) return;
  for (const DeadLetter& letter : claim.letters) {
    const auto run = runs_.find(letter.offset);
    if (run == runs_.end() || !run->second.is_dead()) continue;
    run->second.held_until = {};
    if (letter.is_copied) {
      ++counters_->share_dead_letters;
      finish(run);
    } else if (letter.is_gone) {
      discard(run);
    }
  }
}

bool SharePartition::discard_dead_letters() {
  const std::int64_t before = unfinished_;
  for (auto run = runs_.begin(); run != runs_.end();)
    run = run->second.is_dead() ? discard(run) : std::next(run);
  return unfinished_ != before;
}

void SharePartition::rewind(std::int64_t end) {
  ++history_;
  // Claims from the old history cannot be settled, so nobody should wait for them to expire.
  for (auto& [begin, run] : runs_)
    if (run.is_dead()) run.held_until = {};
  if (end_ <= end) return;
  for (auto run = split(end); run != runs_.end();) run = finish(run);
  end_ = end;
  changed_ = true;
}

void SharePartition::encode(WireWriter& out, bool with_retries) const {
  const auto stored = [](const Run& run) {
    return std::tie(run.deliveries, run.phase, run.delayed_at_ms, run.delay);
  };
  std::vector<std::pair<std::int64_t, const Run*>> ranges;  // the first offset and the last run
  for (const auto& [begin, run] : runs_) {
    if (!ranges.empty() && ranges.back().second->end == begin &&
        stored(*ranges.back().second) == stored(run))
      ranges.back().second = &run;
    else
      ranges.emplace_back(begin, &run);
  }
  out.i64(end_).count(ranges.size());
  for (const auto& [begin, run] : ranges) {
    out.i64(begin).i64(run->end).i16(run->deliveries);
    if (with_retries) out.i8(static_cast<std::int8_t>(run->phase));
    if (run->phase == Phase::delayed)
      out.i64(run->delayed_at_ms).i32(static_cast<std::int32_t>(run->delay.count()));
  }
}

void SharePartition::decode(WireReader& in, bool with_retries, const ShareRetry& retry) {
  end_ = in.i64();
  if (end_ < SharePosition::unstarted) return in.fail();
  std::int64_t next = 0;
  for (std::size_t left = in.count(); left > 0; --left) {
    const ShareRange one{in.i64(), in.i64(), in.i16()};
    if (one.begin < next || one.end <= one.begin || one.end > end_ || one.deliveries < 0)
      return in.fail();
    Run& run = runs_[one.begin] = {one.end, one.deliveries};
    if (with_retries) run.phase = static_cast<Phase>(in.i8());
    if (run.phase < Phase::active || run.phase > Phase::rejected) return in.fail();
    if (run.phase == Phase::delayed) {
      run.delayed_at_ms = in.i64();
      run.delay = Millis(in.i32());
      if (run.delay <= Millis(0)) return in.fail();
      // However wrong a clock is or was, the delay at most begins again.
      const std::int64_t began = std::clamp<std::int64_t>(
          run.delayed_at_ms, retry.now_ms - run.delay.count(), retry.now_ms);
      run.held_until = retry.now + run.delay - Millis(retry.now_ms - began);
    }
    unfinished_ += one.end - one.begin;
    next = one.end;
  }
}

}  // namespace varve::inline v0::stream
