// A replica that lacks entries which the leader no longer has in memory, or whose own are damaged,
// copies them from another replica's log.
#include <algorithm>
#include <memory>
#include <utility>

#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {

// The engine stops, the log gets what it lacks from another replica's, and the engine starts anew.
// What is fetched was committed, so state_ can follow it entry by entry. What the log has besides
// was acknowledged, and may have been committed with that: it stays until something else turns out
// to be in its place. So wherever this ends, the replica has no less than before.
void Replica::handle(const Member& from, const InstallSnapshot& message) {
  const std::uint64_t term = started_ ? raft_.current_term : state_.term;
  if (message.term < term || message.members.empty() || storing()) return;
  if (installing_) {
    installing_->source = from;  // who led before may be gone
    installing_->target = message;
    return answer_while_installing(from, message.term);
  }
  if (!started_) return;
  if (message.index <= applied_ || tail_.term_of(message.index) == message.index_term) {
    // It is there, if not known to be committed, or the answer got lost.
    if (std::exchange(matching_term_, message.term) != message.term) matching_ = 0;
    matching_ = std::max({matching_, applied_, message.index});
    tell(from, encode_message(AppendResult{message.term, 0, matching_}));
    return;
  }
  installing_ = std::make_unique<Installation>();
  installing_->source = from;
  installing_->target = message;
  damage_.reset();  // of what was committed: it is found again afterwards
  answer([this] {
    note_committed();
    shut();
    keep_first();
    fetch();
  });
}

// So that the leader knows that this follower lives.
void Replica::answer_while_installing(const Member& from, std::uint64_t term) {
  if (term < state_.term) return;
  if (term > state_.term) {
    state_.enter(term);
    keeper_.promised();
  }
  constexpr std::uint64_t no_such_entry = std::uint64_t{1} << 62;
  tell(from, encode_message(AppendResult{term, no_such_entry, 0}));
}

// An entry that a restart reads is damaged. Others only know what was committed there, which may be
// something else if what comes before is not committed, too: so everything is fetched, and
// compared, up to that place. Whoever says something first is asked.
void Replica::fetch_damaged() {
  installing_ = std::make_unique<Installation>();
  installing_->target.index = scrubbed_.index + 1;
  installing_->next = state_.point();
  if (!configurations_.empty()) installing_->target.members = configurations_.back().members;
  installing_->asked_ms = host_.now_ms();
}

void Replica::fetch() {
  if (state_.index >= installing_->target.index) return end_installation();
  installing_->asked_ms = host_.now_ms();
  installing_->asked_others = 0;
  installing_->next = state_.point();
  installing_->reset.reset();
  ask_for_next();
}

void Replica::ask_for_next() {
  installing_->asked = true;
  // The leader may be gone, and somebody else have answered: then not each time only after a while.
  const Member& whom = installing_->answered.id != 0 ? installing_->answered : installing_->source;
  const ReplicaPoint& next = installing_->next;
  if (whom.id != 0) tell(whom, encode_message(Fetch{next.index, next.offset.value}));
}

// With each tick, while others are being stored: what a slow disk has time to wait for is stored by
// one flush. Else who has large entries would never catch up with those that keep coming.
void Replica::fetch_ahead() {
  constexpr std::size_t ahead_bytes_max = 4u << 20;
  const Installation& now = *installing_;
  if (now.storing && !now.asked && !damage_ && now.arrived.bytes < ahead_bytes_max &&
      now.next.index < now.target.index)
    ask_for_next();
}

// Who was asked may have damaged entries there, or be gone. Others have the same; if none answers,
// a later leader will say that there is so much missing.
void Replica::wait_for_fetched() {
  // Who has large batches, or a slow network, has been told to allow for that there.
  const std::uint64_t patience_ms = std::max<std::uint64_t>(250, settings_.election_ms);
  const std::uint64_t give_up_ms = 4 * patience_ms;
  const std::uint64_t waited = host_.now_ms() - installing_->asked_ms;
  if (state_.begins) {
    if (waited >= full_disk_ms) begin_anew();
    return;
  }
  if (waited > give_up_ms) return damage_ ? fetch() : end_installation();
  if (waited <= patience_ms * (installing_->asked_others + 1)) return;
  ++installing_->asked_others;
  installing_->answered = {};
  for (const Member& member : installing_->target.members)
    if (member.id != state_.id) tell(member, encode_message(Fetch{state_.index, state_.offset}));
}

void Replica::handle(const Member& from, const Fetch& message) {
  constexpr std::size_t at_once = 4;  // it is asked for again
  if (!started_ || configurations_.empty() || reading_for_others_ == at_once) return;
  if (leads() && message.index == tail_.last_index()) {
    tell(from, encode_message(Ended{raft_.current_term, message.index}));
    return;
  }
  ++reading_for_others_;
  const auto found = std::make_shared<std::vector<std::byte>>();
  host_.run([this, found, until = applied_, term = tail_.find(applied_)->term,
             committed = configurations_.front(),
             message] { *found = read_for(message, until, term, committed); },
            [this, found, from] {
              --reading_for_others_;
              if (!found->empty()) tell(from, std::move(*found));
            },
            true);
}

// Elsewhere: what is asked for, as far as it was committed. Empty: nothing.
std::vector<std::byte> Replica::read_for(const Fetch& message, std::uint64_t until,
                                         std::uint64_t term, const Configuration& committed) const {
  const std::size_t at_once = settings_.fetched_bytes;
  Fetched fetched;
  fetched.index = message.index;
  fetched.offset = message.offset;
  std::vector<std::shared_ptr<const void>> pinned;  // what the entries are in
  std::size_t bytes = 0;
  bool narrowly = false;  // entry by entry: one of the next is damaged
  for (ReplicaPoint at{message.index, {message.offset}}; at.index < until && bytes < at_once;) {
    const auto read = log_.read(at, narrowly ? 1 : at_once - bytes);
    if (!read && read.error() == Errc::corrupt && !std::exchange(narrowly, true)) continue;
    if (!read && read.error() == Errc::offset_out_of_range && fetched.entries.empty())
      return tell_beginning(until, term, committed);
    if (!read || read->entries.empty()) break;
    for (const ReplicaEntry& entry : read->entries) {
      const bool fits = fetched.entries.empty() || bytes + entry.body.size() <= at_once;
      if (at.index + 1 > until || !fits) return encode_message(std::move(fetched));
      ++at.index;
      fetched.entries.push_back({entry.epoch.value, entry.records, entry.check, entry.body});
      bytes += entry.body.size();
    }
    at.offset = read->end.offset;
    pinned.push_back(read->pinned);
  }
  if (fetched.entries.empty()) return {};
  return encode_message(std::move(fetched));
}

// Of a log that has forgotten what is asked for. After its first entry, so that it is known which
// epoch comes before: unless nothing is left that was committed, as where nobody has appended for
// long.
std::vector<std::byte> Replica::tell_beginning(std::uint64_t until, std::uint64_t term,
                                               const Configuration& committed) const {
  const auto start = log_.start();
  if (!start || start->index > until) return {};
  ReplicaPoint begin = *start;
  if (begin.index < until) {
    const auto read = log_.read(begin, 1);
    if (!read || read->entries.empty()) return {};
    begin = read->end;
    term = read->entries.back().epoch.value;
  }
  Forgotten beginning{begin.index,
                      begin.offset.value,
                      term,
                      committed.index,
                      committed.members,
                      begin.time.time_since_epoch().count(),
                      {}};
  constexpr std::size_t told_bytes = 64u << 10;
  if (const auto next = log_.read(begin, told_bytes))
    for (const ReplicaEntry& entry : next->entries)
      if (beginning.index + beginning.next.size() < until)
        beginning.next.push_back({entry.epoch.value, entry.records});
  return encode_message(std::move(beginning));
}

void Replica::handle(const Member& from, const Fetched& message) {
  if (message.entries.empty() ||
      !std::all_of(message.entries.begin(), message.entries.end(),
                   [](const FetchedEntry& entry) { return makes_sense(entry); }))
    return;
  if (damage_ && !installing_ && message.index == scrubbed_.index)
    return repair(message.entries.front());
  const bool expected = takes_fetched() || (installing_ && installing_->storing);
  if (!expected) return;
  if (message.index != installing_->next.index) return stage_first(message);
  installing_->reset.reset();
  installing_->answered = from;
  installing_->asked = false;
  // What the message borrows from is gone before it is stored.
  Arrived& arrived = installing_->arrived;
  arrived.messages.push_back(encode_message(message));
  arrived.bytes += arrived.messages.back().size();
  const auto kept = decode_message(arrived.messages.back());
  for (const FetchedEntry& entry : std::get<Fetched>(*kept).entries) {
    arrived.entries.push_back(entry);
    ++installing_->next.index;
    installing_->next.offset = installing_->next.offset + entry.records;
  }
  if (!installing_->busy) store_fetched();
}

// Whoever leads in the last term that is known here has all that was committed by then. So what is
// damaged after its end was never agreed on.
void Replica::handle(const Member& from, const Ended& message) {
  const bool of_damaged = damage_ && scrubbed_.index == state_.index;
  if (!takes_fetched() || !of_damaged || message.index != state_.index ||
      message.term < state_.term)
    return;
  installing_->answered = from;
  store_fetched();
}

void Replica::handle(const Member& from, const Forgotten& message) {
  if (damage_ && !installing_) return note_beginning(message);
  if (!takes_fetched()) return;
  if (auto& reset = installing_->reset;
      reset && reset->source == from.id && message.index == reset->first_index + 1) {
    // A source without committed entries repeats its reply. So does one that still had earlier
    // requests to answer, but not this often: it reads for four at a time.
    constexpr int repeats_max = 8;
    if (!message.next.empty() || ++reset->repeats < repeats_max) return ask_for_first(from);
    return continue_at(reset->after, true);
  }
  // What one has forgotten another may still have, the leader above all.
  const bool nobody_has_it = damage_ && installing_->asked_others > 1;
  if (message.index > state_.index && !message.members.empty() &&
      (from.id == installing_->source.id || nobody_has_it))
    pass_over_forgotten(from, message);
}

// Goes on where another log begins. If this one has the same entry there, it has what comes before
// it, too, though some may be damaged, and keeps what comes after it. Else that has lost, or is not
// there. Where it cannot read its own, the next one tells.
void Replica::pass_over_forgotten(const Member& from, const Forgotten& message) {
  struct Place {
    Forgotten others;
    Result<ReplicaEntries> own = ReplicaEntries{};
  };
  installing_->busy = true;
  const auto place = std::make_shared<Place>(Place{message});
  host_.run(
      [this, place] {
        Forgotten& others = place->others;
        place->own = log_.read({others.index - 1, {}}, 1);
        for (const EntryHead& entry : others.next) {
          if (place->own || place->own.error() != Errc::corrupt) return;
          ++others.index;
          others.offset += entry.records;
          others.epoch = entry.epoch;
          place->own = log_.read({others.index - 1, {}}, 1);
        }
      },
      [this, place, from, first_index = message.index - 1] {
        if (failure_) return;
        installing_->busy = false;
        if (!place->own) return;  // damaged all along: another's log may begin elsewhere
        const Forgotten& others = place->others;
        const std::vector<ReplicaEntry>& entries = place->own->entries;
        const bool resets = entries.empty() || entries[0].epoch.value != others.epoch;
        if (resets && others.offset > state_.offset) {
          installing_->reset = Reset{from.id, first_index, others};
          ask_for_first(from);
        } else {
          continue_at(others, resets);
        }
        settle();
      },
      false);
}

// An ordinary Fetch, so that every version answers it. Its offset is only a hint for the index.
void Replica::ask_for_first(const Member& from) {
  installing_->asked_ms = host_.now_ms();
  tell(from, encode_message(Fetch{installing_->reset->first_index, 0}));
}

// The first entries are made durable before the state says that the log is to be reset. A crash
// after that point resets the log without asking another replica.
void Replica::stage_first(const Fetched& message) {
  const std::optional<Reset>& reset = installing_->reset;
  if (!takes_fetched() || !reset || message.index != reset->first_index) return;
  const std::uint64_t count = reset->after.index - reset->first_index;
  if (message.entries.size() < count) return continue_at(reset->after, true);
  Fetched first = message;
  first.entries.resize(static_cast<std::size_t>(count));
  installing_->first = encode_message(std::move(first));
  installing_->busy = true;
  const auto staged = std::make_shared<Result<void>>();
  host_.run(
      [this, staged, bytes = Bytes(installing_->first)] {
        *staged = keeper_.check();
        if (*staged) *staged = log_.stage(bytes);
      },
      [this, staged] {
        if (failure_) return;
        installing_->busy = false;
        // On a full disk the reset is what frees space, so it goes ahead with the copy in memory.
        if (!*staged && staged->error() != Errc::no_space)
          fail(staged->error());
        else
          continue_at(installing_->reset->after, true);
        settle();
      },
      false);
}

// Takes everything up to `position` as committed. `resets`: this log does not have that entry.
void Replica::continue_at(const Forgotten& position, bool resets) {
  state_.begins = resets;
  state_.index = position.index;
  state_.offset = position.offset;
  state_.time_ms = position.time_ms;
  state_.index_term = position.epoch;
  state_.configuration_index = std::min(position.configuration_index, position.index);
  state_.members = position.members;
  installing_->reset.reset();  // `position` may be part of it
  keep_first();
  resets ? begin_anew() : end_installation();
}

// Makes the log end at the committed position of `state`. It then holds the entries in `first`, an
// encoded Fetched, if they lead to that position, and otherwise none. Can be repeated.
Result<void> Replica::reset_log(const PersistentState& state, Bytes first) {
  const auto message = decode_message(first);
  const Fetched* const fetched = message ? std::get_if<Fetched>(&*message) : nullptr;
  if (fetched == nullptr || fetched->entries.empty()) return log_.restart(state.point());
  std::vector<ReplicaEntry> entries;
  std::uint64_t records = 0;
  for (const FetchedEntry& one : fetched->entries) {
    if (!makes_sense(one)) return log_.restart(state.point());
    entries.push_back({{one.epoch}, one.records, one.check, one.body});
    records += one.records;
  }
  if (fetched->index + entries.size() != state.index || records > state.offset ||
      entries.back().epoch.value != state.index_term)
    return log_.restart(state.point());
  auto done = log_.restart({fetched->index, {state.offset - records}, state.point().time});
  if (done) done = log_.append(entries);
  return done ? log_.sync() : done;
}

// Elsewhere: whether something else than the entry that was committed there is damaged at that
// place. Epochs never go down from one entry to the next, so what stands after it tells. A whole
// segment may be unreadable, so not every entry is tried.
bool Replica::lost_to(const FetchedEntry& committed, const ReplicaPoint& damaged) const {
  for (std::uint64_t after = 1; damaged.index + after < log_.end().index; after += 1 + after / 16)
    if (const auto own = log_.read({damaged.index + after, damaged.offset}, 1))
      return own->entries.front().epoch.value < committed.epoch;
  return false;
}

// Stores what arrived, and asks for more. Nothing did: then there is nothing after that place.
void Replica::store_fetched() {
  struct Stored {
    Arrived arrived{};
    Result<void> result{};
    bool repaired = false;
  };
  const auto stored = std::make_shared<Stored>(Stored{std::exchange(installing_->arrived, {})});
  installing_->busy = installing_->storing = true;
  const std::uint64_t had = state_.index;
  const std::vector<FetchedEntry>& arrived = stored->arrived.entries;
  const bool ends_here = arrived.empty();
  std::size_t known = 0;
  while (known < arrived.size() && tail_.term_of(had + known + 1) == arrived[known].epoch) ++known;
  host_.run(
      [this, stored, had, known, ends_here, at = scrubbed_,
       repairs = damage_ && !ends_here && scrubbed_.index == had + known] {
        stored->result = keeper_.check();
        if (!stored->result) return;
        std::vector<ReplicaEntry> entries;
        for (std::size_t i = known; i < stored->arrived.entries.size(); ++i) {
          const FetchedEntry& one = stored->arrived.entries[i];
          entries.push_back({{one.epoch}, one.records, one.check, one.body});
        }
        if (entries.empty() && !ends_here) return;
        if (repairs && !lost_to(stored->arrived.entries[known], at)) {
          stored->result = log_.repair(at, {entries.data(), 1});
          stored->repaired = stored->result.has_value();
          if (stored->repaired || stored->result.error() != Errc::invalid_argument) return;
          stored->result = {};  // it was something else, and so is all after it
        }
        if (log_.end().index > had + known) stored->result = log_.truncate(had + known);
        if (stored->result) stored->result = log_.append(entries);
        if (stored->result) stored->result = log_.sync();
      },
      [this, stored, had, known, ends_here] {
        if (failure_) return;
        installing_->busy = installing_->storing = false;
        const Result<void>& result = stored->result;
        // Without room it is asked for again in a while.
        if (!result && result.error() != Errc::no_space) return fail(result.error());
        if (!result) {
          installing_->arrived = {};
          installing_->next = state_.point();
        } else {
          std::vector<FetchedEntry>& entries = stored->arrived.entries;
          if (stored->repaired) entries.resize(known + 1);
          const std::uint64_t term = state_.term;
          note_fetched(entries);
          log_.commit(checkpoint_.offset);  // a restart might see the rest replaced
          bool healed = false;
          if (known < entries.size() || ends_here) {
            tail_.truncate(had + known + 1);
            healed = std::exchange(damage_, {}).has_value();  // it was there, or is cut off
          }
          for (std::size_t i = known; i < entries.size(); ++i)
            tail_.append(entries[i].epoch, entries[i].records, 0);
          tail_.trim(state_.index);
          if (stored->repaired) ++repaired_;
          installing_->unkept_bytes += stored->arrived.bytes;
          if (checkpoint_is_due(installing_->unkept_bytes) || state_.term != term) {
            keep_first();
            installing_->unkept_bytes = 0;
          }
          if (healed)
            end_installation();
          else if (!installing_->arrived.entries.empty())
            store_fetched();
          else if (installing_->asked)
            installing_->asked_ms = host_.now_ms();  // it is on its way
          else
            fetch();
        }
        settle();
      },
      false);
}

// The log forgets what it has, and begins where the leader's does. That it must was written down
// before, so it will, whatever crashes; and nothing else is stored until it has.
void Replica::begin_anew() {
  installing_->busy = true;
  installing_->asked_ms = host_.now_ms();
  const auto begun = std::make_shared<Result<void>>();
  host_.run(
      [this, begun, state = state_, first = Bytes(installing_->first)] {
        *begun = keeper_.check();
        if (*begun) *begun = reset_log(state, first);
      },
      [this, begun] {
        if (failure_) return;
        installing_->busy = false;
        if (!*begun) {
          if (begun->error() != Errc::no_space)
            fail(begun->error());  // else it is tried again in a while
          return settle();
        }
        state_.begins = false;
        damage_.reset();
        tail_.reset(state_.index, state_.index_term, state_.offset);
        keep_first();
        if (!std::exchange(installing_->first, {}).empty())
          host_.run([this] { (void)(keeper_.check() && log_.stage({})); }, [] {}, false);
        fetch();
        settle();
      },
      false);
}

// What was committed reaches as far as that now.
void Replica::note_fetched(const std::vector<FetchedEntry>& entries) {
  for (const FetchedEntry& entry : entries) {
    ++state_.index;
    state_.offset += entry.records;
    state_.index_term = entry.epoch;
    // From who knows a leader that was not heard of here yet.
    if (entry.epoch > state_.term) state_.enter(entry.epoch);
    if (entry.records > 0) continue;
    if (auto members = decode_change(entry.body)) {
      state_.configuration_index = state_.index;
      state_.members = std::move(*members);
    }
  }
  // A leader that was alone, and moved, is known by another address than in the last entry that
  // says who the members are.
  const InstallSnapshot& target = installing_->target;
  if (target.configuration_index >= state_.configuration_index &&
      state_.index >= target.configuration_index && target.configuration_index != 0) {
    state_.configuration_index = target.configuration_index;
    state_.members = target.members;
  }
}

// The replica takes part again, with what its log has by now.
void Replica::end_installation() {
  if (checkpoint_.index != state_.index) keep_first();
  installing_->busy = true;
  start_again([this](const Member& source) {
    if (!started_) return;  // more is damaged
    // Up to there it was committed, so any leader has it.
    matching_term_ = state_.term;
    matching_ = state_.index;
    tell(source, encode_message(AppendResult{state_.term, 0, matching_}));
  });
}

}  // namespace varve::inline v0::raft
