#include "raft/consensus/scrubber.hpp"

#include <algorithm>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "raft/consensus/entry_repair.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr int attempts_before_start = 3;
constexpr int attempts_before_image = 2;  // a third replica may still have the entry
constexpr std::uint64_t doublings_max = 8;
constexpr std::size_t compacted_scan_bytes = 1u << 20;

bool is_damage(const Error& error) noexcept {
  return error == Errc::corrupt || error.code() == std::errc::io_error;
}

}  // namespace

void Scrubber::tick() {
  if (asked_before_start_) ask_again();
  scrub();
}

void Scrubber::on_start_failed(const LogSuffix::Damage& damage) {
  position_ = damage.position;
  damage_ = damage.error;
  if (damage.precedes) asked_before_start_ = 0;
}

void Scrubber::scrub() {
  if (!engine_.running() || scrubbing_ || context_.host.now_ms() < next_at_ms_) return;
  if (!damage_ && !suspect_ && !needs_image()) suspect_ = context_.log.take_damaged_offset();
  // A reader that keeps meeting damage must not hold up the pass, which verifies compacted records.
  if (!damage_ && suspect_ && !std::exchange(suspect_went_last_, true))
    return check_suspect(*std::exchange(suspect_, std::nullopt));
  if (!damage_ && !suspect_ && !context_.host.may_scrub()) return;
  suspect_went_last_ = false;
  next_at_ms_ = context_.host.now_ms() + context_.settings.scrub_every_ms;
  scrubbing_ = true;
  const auto range = std::make_shared<ScannedRange>();
  const auto verified = std::make_shared<Result<std::optional<Offset>>>(std::optional<Offset>());
  const auto checkpoint = std::make_shared<Result<void>>();
  // A damaged entry is read again until it is repaired, or deleted here or on the other replicas.
  const ReplicaPoint next = std::exchange(others_begin_, {}).value_or(position_);
  context_.host.run(
      [this, range, verified, checkpoint, from = next, until = context_.tail.committed(),
       compacted = compacted_position_] {
        *verified = context_.log.verify_compacted(compacted, compacted_scan_bytes);
        *checkpoint = context_.log.verify_checkpoint(compacted_scan_bytes);
        const auto start = context_.log.start();
        const bool deleted = start && start->index > from.index;
        *range = scan_range(context_.log, deleted ? *start : from, until);
      },
      [this, range, verified, checkpoint] {
        scrubbing_ = false;
        if (engine_.running()) note_verified(*verified);
        if (engine_.running()) note_checkpoint(*checkpoint);
        if (engine_.running()) note_scrubbed(*range);
      },
      true);
}

// The pass continues where it was, unless there is damage.
void Scrubber::check_suspect(Offset offset) {
  scrubbing_ = true;
  const auto range = std::make_shared<std::optional<ScannedRange>>();
  const auto is_compacted = std::make_shared<bool>(false);
  context_.host.run(
      [this, range, is_compacted, offset, until = context_.tail.committed()] {
        const auto start = context_.log.start();
        const auto from = context_.log.point_before(offset);
        if (!start || !from) return;
        *is_compacted = offset < start->offset;
        if (!*is_compacted)
          *range = scan_range(context_.log, from->index > start->index ? *from : *start, until);
      },
      [this, range, is_compacted, offset] {
        scrubbing_ = false;
        if (*is_compacted) compacted_position_ = offset;
        if (!engine_.running() || !*range) return;
        if ((*range)->damage) return note_scrubbed(**range);
        compare(**range);
        next_at_ms_ = context_.host.now_ms() + context_.settings.scrub_every_ms;
      },
      true);
}

void Scrubber::note_scrubbed(const ScannedRange& range) {
  position_ = range.end;
  damage_ = range.damage;
  if (damage_) {
    next_at_ms_ = context_.host.now_ms() + context_.settings.scrub_every_ms;
    return ask_for_damaged();
  }
  skipped_ = 0;
  if (range.last) {
    position_ = {};  // start over, even if entries keep arriving
    if (std::exchange(pass_is_clean_, true)) segment_damage_.reset();
  }
  compare(range);
}

void Scrubber::compare(const ScannedRange& range) {
  const Member leader = leaders_.leader();
  if (engine_.leads() || range.end.index == range.begin.index || leader.address.empty()) return;
  compared_ = range;
  context_.outbox.send(
      leader, Compare{range.begin.index, range.begin.offset.value, range.end.index, range.sum});
}

std::optional<OffsetRange> Scrubber::compared_offsets(const Differs& range) const noexcept {
  if (range.index != compared_.begin.index || range.end != compared_.end.index) return std::nullopt;
  return OffsetRange{compared_.begin.offset, compared_.end.offset};
}

// A leader should have every entry, and only a follower can replace its log. Appends pause during
// an attempt, and a damaged member refuses to lead, so the attempts become rare.
void Scrubber::yield_leadership() {
  const std::uint64_t now_ms = context_.host.now_ms();
  if (!engine_.leads() || engine_.voters() < 2 || now_ms < next_yield_ms_) return;
  next_yield_ms_ =
      now_ms + (context_.settings.scrub_every_ms << std::min(yields_++, doublings_max));
  changes_.transfer(0, [](const Result<void>&) {});
}

void Scrubber::note_verified(const Result<std::optional<Offset>>& next) {
  if (next.has_value()) {
    compacted_position_ = next->value_or(Offset{});
    compacted_damage_.reset();
    return;
  }
  if (!is_damage(next.error())) return;
  compacted_damage_ = next.error();
  yield_leadership();
}

// The application can also end the damage, by storing a new checkpoint.
void Scrubber::note_checkpoint(const Result<void>& verified) {
  if (!verified && !is_damage(verified.error())) return;
  const bool replaced = std::exchange(checkpoint_replaced_, false);
  if (!verified) {
    checkpoint_damage_ = verified.error();
    return yield_leadership();
  }
  if (!std::exchange(checkpoint_damage_, std::nullopt)) return;
  if (replaced) ++repaired_;
  image_attempts_ = next_image_ms_ = yields_ = next_yield_ms_ = 0;
}

void Scrubber::note_compacted(const Member& from) {
  if (!compacted_by_) asked_since_compacted_ = 0;
  compacted_by_ = from;
}

bool Scrubber::needs_image() const noexcept {
  return image_damage() ||
         (damage_ && compacted_by_ && asked_since_compacted_ >= attempts_before_image);
}

// A replica does not vote while it copies, so a running one waits until there is a leader.
std::optional<Member> Scrubber::image_source() const {
  if (!needs_image() || scrubbing_ || context_.host.now_ms() < next_image_ms_) return std::nullopt;
  if (!engine_.running()) return blocks_start() ? compacted_by_ : std::nullopt;
  const Member leader = leaders_.leader();
  if (engine_.leads() || leader.address.empty()) return std::nullopt;
  // An image must reach the last entry. The leader may be about to truncate one of an earlier term,
  // and cannot do so while this replica waits for the image.
  const Tail& tail = context_.tail;
  if (tail.last_index() > tail.committed() && tail.last().term < engine_.term())
    return std::nullopt;
  Members sources{leader};  // it may be damaged too
  for (const Member& member : engine_.members())
    if (member.id != leader.id && member.id != context_.state->id &&
        member.role != MemberRole::spare)
      sources.push_back(member);
  return sources[image_attempts_ % sources.size()];
}

void Scrubber::on_image_finished(bool installed) noexcept {
  if (!installed) return postpone_image();
  if (damage_ || segment_damage_ || compacted_damage_) ++repaired_;
  segment_damage_.reset();
  unreadable_ = skipped_ = 0;
  damage_.reset();
  compacted_damage_.reset();
  compacted_by_.reset();
  others_begin_.reset();
  position_ = {};
  compacted_position_ = {};
  if (checkpoint_damage_) {
    // An image without a checkpoint may have left the damaged one. The next step tells.
    checkpoint_replaced_ = true;
    next_at_ms_ = 0;
    return postpone_image();
  }
  image_attempts_ = next_image_ms_ = yields_ = next_yield_ms_ = 0;
}

void Scrubber::postpone_image() noexcept {
  next_image_ms_ = context_.host.now_ms() + (2 * context_.settings.scrub_every_ms
                                             << std::min(image_attempts_++, doublings_max));
}

// The next leader may be damaged too, so the repair does not wait for one.
void Scrubber::ask_for_damaged() {
  if (compacted_by_ && asked_since_compacted_ < attempts_before_image) ++asked_since_compacted_;
  yield_leadership();
  Members sources = engine_.members();
  if (blocks_start() && last_sender_) {
    std::erase_if(sources, [&](const Member& one) { return one.id == last_sender_->id; });
    sources.push_back(*last_sender_);
  }
  for (const Member& member : sources)
    if (member.id != context_.state->id && member.role != MemberRole::spare)
      context_.outbox.send(member, Fetch{position_.index, position_.offset.value});
}

void Scrubber::ask_again() {
  if (scrubbing_ || context_.host.now_ms() < next_at_ms_) return;
  next_at_ms_ = context_.host.now_ms() + context_.settings.scrub_every_ms;
  ++*asked_before_start_;
  ask_for_damaged();
}

bool Scrubber::note_deleted(const Forgotten& message) {
  if (scrubbing_ || is_starting()) return false;
  if (asked_before_start_ && *asked_before_start_ > attempts_before_start) {
    asked_before_start_.reset();
    position_ = context_.state->point();
    return true;
  }
  // Continue where the earliest other log begins: damage after that can still be repaired.
  const bool first = !others_begin_ || message.index < others_begin_->index;
  if (message.index > position_.index && first) others_begin_ = {message.index, {message.offset}};
  return false;
}

void Scrubber::repair(std::span<const FetchedEntry> intact) {
  if (scrubbing_ || is_starting()) return;
  scrubbing_ = true;
  struct Job {
    std::vector<std::vector<std::byte>> bodies;
    std::vector<ReplicaEntry> entries;
    Result<std::size_t> count = std::size_t{0};
  };
  const auto job = std::make_shared<Job>();
  // An entry that is not committed here may differ from the sender's.
  const std::uint64_t until = blocks_start() ? context_.state->index : context_.tail.committed();
  for (const FetchedEntry& one : intact.first(std::min(intact.size(), repair_entries_max))) {
    job->bodies.emplace_back(one.body.begin(), one.body.end());
    job->entries.emplace_back(stored_form(one)).body = job->bodies.back();
    if (position_.index + job->entries.size() >= until) break;
  }
  const ReplicaPoint after{position_.index + 1, position_.offset + intact.front().records};
  context_.host.run(
      [this, job, from = position_] {
        job->count = repair_entries(context_.log, from, job->entries);
      },
      [this, job, after] {
        if (!job->count.has_value()) return note_repair(job->count.error(), after);
        count_repairs(*job->count);
        note_repair({}, after);
      },
      false);
}

void Scrubber::note_repair(const Result<void>& result, const ReplicaPoint& after) {
  scrubbing_ = false;
  others_begin_.reset();
  if (!result && result.error() == Errc::failed) return context_.control.fail(result.error());
  if (result) {
    unrepaired_ = 0;
    yields_ = next_yield_ms_ = 0;
    compacted_by_.reset();
    next_at_ms_ = 0;  // more damage is likely nearby
  }
  if (std::exchange(asked_before_start_, std::nullopt)) {
    // A segment without its header block does not even give the entry's position.
    if (!result && result.error() == Errc::corrupt && ++unrepaired_ == attempts_before_start)
      return context_.control.fail(detail::advised(
          result.error(),
          "; delete this replica's directory and join the group again to resynchronize"));
    return lifecycle_.restart_engine([this](const Member&) {
      if (blocks_start()) ask_again();  // a long range must not take a tick for each entry
    });
  }
  if (!engine_.running()) return;  // damage_ may now describe an entry that a restart reads
  const std::optional<Error> damage = std::exchange(damage_, std::nullopt);
  if (result) return;
  if (damage && result.error() != Errc::no_space) {
    segment_damage_ = damage;
    pass_is_clean_ = false;
  }
  if (result.error().code() == std::errc::io_error)
    position_ = after;  // the device cannot read there
  else
    skip(after);
}

// The repair may have failed because of new damage before the entry, so scrub from the start once.
// Otherwise the whole segment is unreadable: search for the next one in growing steps.
void Scrubber::skip(const ReplicaPoint& after) {
  const bool known = unreadable_ != 0 && after.index >= unreadable_;
  if (!known) {
    unreadable_ = after.index;
    skipped_ = 0;
    position_ = {};
    return;
  }
  skipped_ = 2 * skipped_ + 1;
  position_ = {unreadable_ + skipped_, after.offset};
  next_at_ms_ = 0;
}

void Scrubber::receive(const Member& from, const Compare& message) {
  if (!engine_.running() || comparing_ || message.end > context_.tail.committed() ||
      message.index >= message.end)
    return;
  comparing_ = true;  // one at a time: requests may arrive faster than the disk reads
  const auto own = std::make_shared<ScannedRange>();
  context_.host.run(
      [this, own, message] {
        *own = scan_range(context_.log, {message.index, {message.offset}}, message.end);
      },
      [this, own, message, from] {
        comparing_ = false;
        // A range that is deleted or damaged here cannot be compared.
        if (!engine_.running() || own->end.index != message.end || own->sum == message.sum) return;
        const Differs differs{message.index, message.end};
        context_.outbox.send(from, differs);
        receive(differs);
      },
      true);
}

void Scrubber::receive(const Differs& message) noexcept {
  ++differences_;
  difference_ = message;
}

}  // namespace varve::inline v0::raft
