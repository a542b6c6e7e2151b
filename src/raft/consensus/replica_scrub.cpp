// Looking after what was committed long ago: every replica reads its log again, a little at a time.
// What is damaged is replaced by what another replica has, and what is whole is compared with the
// leader's.
#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::size_t stretch_bytes = 1u << 20;
constexpr int patience = 3;  // so often something before a start is tried again

// Each entry's body was checked when it was read, so its check stands for it.
std::uint64_t add_to(std::uint64_t sum, const ReplicaEntry& entry) noexcept {
  for (const std::uint64_t part :
       {std::uint64_t{entry.epoch.value}, std::uint64_t{entry.records}, entry.check})
    sum = (sum ^ part) * 0x9E3779B97F4A7C15 + (sum >> 29);
  return sum;
}

}  // namespace

// Elsewhere: reads up to the first damage, the entry `until`, or about a megabyte.
Replica::Stretch Replica::read_stretch(const ReplicaPoint& from, std::uint64_t until) const {
  Stretch stretch{from, from};
  bool narrowly = false;  // entry by entry: one of the next is damaged
  for (std::size_t bytes = 0; stretch.end.index < until && bytes < stretch_bytes;) {
    const auto read = log_.read(stretch.end, narrowly ? 1 : stretch_bytes / 4);
    const bool unreadable = !read && read.error().code() == std::errc::io_error;
    if (unreadable || (!read && read.error() == Errc::corrupt)) {
      if (!std::exchange(narrowly, true)) continue;
      stretch.damage = read.error();
      break;
    }
    if (!read || read->entries.empty()) break;
    for (const ReplicaEntry& entry : read->entries) {
      if (stretch.end.index == until) break;
      ++stretch.end.index;
      stretch.end.offset = stretch.end.offset + entry.records;
      stretch.sum = add_to(stretch.sum, entry);
      bytes += entry.body.size();
    }
  }
  stretch.last = stretch.end.index == until || stretch.end.index == from.index;
  return stretch;
}

void Replica::scrub() {
  if (!started_ || scrubbing_ || host_.now_ms() < scrub_again_ms_) return;
  if (!host_.may_scrub()) return;
  scrub_again_ms_ = host_.now_ms() + settings_.scrub_every_ms;
  scrubbing_ = true;
  const auto stretch = std::make_shared<Stretch>();
  // What is damaged is looked at again until another has sent it, or it is forgotten: here, or
  // where that was asked for.
  const ReplicaPoint next = std::exchange(others_begin_, {}).value_or(scrubbed_);
  host_.run(
      [this, stretch, from = next, until = applied_] {
        const auto start = log_.start();
        const bool gone = start && start->index > from.index;
        *stretch = read_stretch(gone ? *start : from, until);
      },
      [this, stretch] {
        scrubbing_ = false;
        if (started_) note_scrubbed(*stretch);
      },
      true);
}

void Replica::note_scrubbed(const Stretch& stretch) {
  scrubbed_ = stretch.end;
  damage_ = stretch.damage;
  if (damage_) return ask_for_damaged();
  skipped_ = 0;
  if (stretch.last) scrubbed_ = {};  // from the beginning again, also where entries keep coming
  if (leads() || stretch.end.index == stretch.begin.index) return;
  if (const Member leader = known_leader(); !leader.address.empty())
    tell(leader, encode_message(Compare{stretch.begin.index, stretch.begin.offset.value,
                                        stretch.end.index, stretch.sum}));
}

// Who leads must have everything, so another one is to lead, if there is another. That one may have
// damage, too, so this is not left for when it does.
void Replica::ask_for_damaged() {
  if (leads() && voters() > 1) hand_over(0, [](const Result<void>&) {});
  for (const Member& member : members())
    if (member.id != state_.id && member.role != MemberRole::spare)
      tell(member, encode_message(Fetch{scrubbed_.index, scrubbed_.offset.value}));
}

// Elsewhere: the first damage of those that end right before the entry after that index, and where
// it is. Nullopt: the entry before it is whole, or forgotten.
std::optional<std::pair<ReplicaPoint, Error>> Replica::find_damage_before(
    std::uint64_t index) const {
  const auto begin = log_.start();
  if (!begin || index <= begin->index) return std::nullopt;
  ReplicaPoint whole = *begin;  // what comes before that is
  for (std::uint64_t step = 1; step <= index - begin->index; step *= 2) {
    const auto read = log_.read({index - step, {}}, 1);
    if (!read && read.error() != Errc::corrupt) return std::nullopt;
    if (!read) continue;
    if (step == 1) return std::nullopt;
    whole = read->end;
    break;
  }
  const Stretch before = read_stretch(whole, index);
  if (!before.damage) return std::nullopt;
  return std::pair(before.end, *before.damage);
}

void Replica::ask_again() {
  if (scrubbing_ || host_.now_ms() < scrub_again_ms_) return;
  scrub_again_ms_ = host_.now_ms() + settings_.scrub_every_ms;
  ++*asked_before_start_;
  ask_for_damaged();
}

// Reads what a restart needs, and starts. `source`: who led last while something was fetched.
void Replica::start_again(std::function<void(const Member& source)> then) {
  const auto rest = std::make_shared<Rest>();
  host_.run([this, rest, from = state_.point()] { *rest = read_rest(from); },
            [this, rest, then = std::move(then)] {
              if (failure_) return;
              const Member source = installing_ ? installing_->source : Member{};
              installing_.reset();
              rest_ = std::move(*rest);
              if (const auto started = start(); !started)
                fail(started.error());
              else
                then(source);
              settle();
            },
            false);
}

// Others have forgotten what is damaged here.
void Replica::note_beginning(const Forgotten& message) {
  if (scrubbing_ || is_starting()) return;
  if (asked_before_start_ && *asked_before_start_ > patience) {
    // Nobody has it any more: what is not forgotten decides.
    asked_before_start_.reset();
    scrubbed_ = state_.point();
    return fetch_damaged();
  }
  // Where the first of them begins: another damage after that may be repaired.
  const bool first = !others_begin_ || message.index < others_begin_->index;
  if (message.index > scrubbed_.index && first) others_begin_ = {message.index, {message.offset}};
}

void Replica::repair(const FetchedEntry& whole) {
  if (scrubbing_ || is_starting()) return;
  scrubbing_ = true;
  const auto body = std::make_shared<std::vector<std::byte>>(whole.body.begin(), whole.body.end());
  const auto result = std::make_shared<Result<void>>();
  const ReplicaEntry entry{{whole.epoch}, whole.records, whole.check, *body};
  const ReplicaPoint after{scrubbed_.index + 1, scrubbed_.offset + whole.records};
  host_.run(
      [this, body, result, entry, from = scrubbed_] {
        *result = log_.repair(from, {&entry, 1});
      },
      [this, result, after] {
        scrubbing_ = false;
        others_begin_.reset();
        if (*result) {
          ++repaired_;
          unrepaired_ = 0;
          scrub_again_ms_ = 0;  // damage seldom comes alone
        }
        if (std::exchange(asked_before_start_, std::nullopt)) {
          // Not even where it stands is known: without its header block a segment says nothing.
          if (!*result && result->error() == Errc::corrupt && ++unrepaired_ == patience)
            return fail({Errc::corrupt, result->error().context() +
                                            "; delete this replica's directory and join the group "
                                            "again to resynchronize"});
          return start_again([](const Member&) {});
        }
        if (!started_) return;  // by now it may be about what a restart needs
        damage_.reset();
        if (*result) return;
        if (result->error().code() == std::errc::io_error)
          scrubbed_ = after;  // what cannot even be read is left alone
        else
          pass_over(after);
      },
      false);
}

// Something before the entry may have been damaged since, and comes first. If not, all of its
// segment cannot be read, and where the next begins is to be found out.
void Replica::pass_over(const ReplicaPoint& after) {
  const bool known = unreadable_ != 0 && after.index >= unreadable_;
  if (!known) {
    unreadable_ = after.index;
    skipped_ = 0;
    scrubbed_ = {};
    return;
  }
  skipped_ = 2 * skipped_ + 1;
  scrubbed_ = {unreadable_ + skipped_, after.offset};
  scrub_again_ms_ = 0;
}

void Replica::handle(const Member& from, const Compare& message) {
  if (!started_ || comparing_ || message.end > applied_ || message.index >= message.end) return;
  comparing_ = true;  // one at a time: reading may take longer than it takes to ask
  const auto own = std::make_shared<Stretch>();
  host_.run(
      [this, own, message] {
        *own = read_stretch({message.index, {message.offset}}, message.end);
      },
      [this, own, message, from] {
        comparing_ = false;
        // What is forgotten here, or damaged, cannot be compared.
        if (!started_ || own->end.index != message.end || own->sum == message.sum) return;
        const Differs differs{message.index, message.end};
        tell(from, encode_message(differs));
        handle(from, differs);
      },
      true);
}

void Replica::handle(const Member&, const Differs& message) {
  ++differences_;
  difference_ = message;
}

}  // namespace varve::inline v0::raft
