#include "raft/consensus/reader_requests.hpp"

#include <algorithm>
#include <system_error>
#include <utility>

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {
namespace {

using ReaderVerb = ChangeReader::Kind;

std::string reader_called(const std::string& name) { return "the reader '" + name + "'"; }

}  // namespace

void ReaderRequests::open(const std::string& name, Offset start, Done<Offset> done) {
  add({ReaderVerb::open, name, context_.host.random() | 1, start.value}, std::move(done));
}

void ReaderRequests::open_at_start(const std::string& name, Done<OpenedReader> done) {
  add({.kind = ReaderVerb::open, .name = name, .owner = context_.host.random() | 1, .sequence = 1},
      [this, name, done = std::move(done)](const Result<Offset>& offset) {
        if (!offset) return done(offset.error());
        const auto user = users_.find(name);
        done(OpenedReader{*offset, user != users_.end() && user->second.has_added_name});
      });
}

void ReaderRequests::remove(const std::string& name, Done<Offset> done) {
  add({ReaderVerb::remove, name}, std::move(done));
}

void ReaderRequests::commit(const std::string& name, Offset offset, Done<Offset> done) {
  const auto user = users_.find(name);
  if (user == users_.end())
    return context_.completions.post([done = std::move(done), name] {
      done(Error(Errc::closed, reader_called(name) + " is not open at this replica"));
    });
  // An idle worker commits the same offset again and again, which must add no entries.
  ChangeReader& last = user->second.commit;
  if (std::exchange(last.offset, offset.value) != offset.value) ++last.sequence;
  add(last, std::move(done));
}

void ReaderRequests::add(ChangeReader change, Done<Offset> done) {
  Request& request =
      requests_.emplace_back(Request{std::move(change), std::move(done), context_.host.now_ms()});
  if (request.change.kind != ReaderVerb::commit) start_poll(request);
}

void ReaderRequests::start_poll(Request& request) {
  const ReaderRow* const row = keeper_.stored().table.find(request.change.name);
  request.poll = {context_.host.random() | 1, context_.host.now_ms(),
                  row != nullptr ? row->owner : 0};
  // The caller of an open holds the name's local lock. A removal can come from outside.
  const std::string& name = request.change.name;
  request.poll->in_use[context_.state->id] =
      request.change.kind == ReaderVerb::remove && (has_working_user(name) || is_opening(name));
  request.send_at_ms = 0;
}

void ReaderRequests::watch_leader() {
  if (users_.empty() || leaders_.leader_id() != 0)
    leaderless_since_ms_.reset();
  else if (!leaderless_since_ms_)
    leaderless_since_ms_ = context_.host.now_ms();
}

// A user whose replica gets no new records would idle, and keep the others from working. One that
// forwards can commit at any leader, so it keeps its name through an election.
bool ReaderRequests::has_working_user(const std::string& name) const {
  constexpr std::uint64_t stuck_elections = 10;  // a write to a full or hung disk
  const std::uint64_t now_ms = context_.host.now_ms();
  if (now_ms - leaderless_since_ms_.value_or(now_ms) > 2 * context_.patience_ms() ||
      context_.writes.job_age_ms() > stuck_elections * context_.settings.election_ms)
    return false;
  const ReaderRow* const row = keeper_.stored().table.find(name);
  const auto user = users_.find(name);
  return row != nullptr && user != users_.end() && may_commit(*row, user->second.commit) &&
         (context_.settings.forwards || user->second.term == engine_.term());
}

// Others can learn that the name is this replica's before it does. An open that takes long is stuck.
bool ReaderRequests::is_opening(const std::string& name) const {
  return std::ranges::any_of(requests_, [&](const Request& one) {
    return one.change.kind == ReaderVerb::open && one.change.name == name &&
           (context_.settings.forwards || engine_.leads()) &&
           context_.host.now_ms() - one.since_ms < 4 * context_.patience_ms();
  });
}

// A leader may have been deposed without knowing it. So it vouches for its table only in a second
// reply, after a read barrier. It can pass one with a full disk, which the asker cannot.
void ReaderRequests::receive(const Member& from, const AskReader& message) {
  reply(from, message, false);
  if (!keeper_.is_current() || message.nonce == 0) return;
  context_.completions.post([this, from, message] {
    read_barrier_([this, from, message](const Result<Offset>& end) {
      if (end && keeper_.is_current()) reply(from, message, true);
    });
  });
}

void ReaderRequests::reply(const Member& to, const AskReader& message, bool is_current) {
  const bool in_use = has_working_user(message.name) || is_opening(message.name);
  context_.outbox.send(to, ReaderReport{message.nonce, in_use, is_current, keeper_.stored().table});
}

void ReaderRequests::receive(const Member& from, const ReaderReport& message) {
  for (Request& request : requests_) {
    if (!request.poll || request.poll->nonce != message.nonce) continue;
    request.poll->in_use[from.id] = message.in_use;
    if (message.is_current && (!request.is_confirmed || from.id == leaders_.leader_id()))
      request.poll->is_current = true;
  }
}

void ReaderRequests::fail(const Error& error) {
  for (Request& request : std::exchange(requests_, {}))
    context_.completions.post([done = std::move(request.done), error] { done(error); });
}

void ReaderRequests::advance() {
  for (auto request = requests_.begin(); request != requests_.end();) {
    Step result = advance(*request);
    if (!result) {
      ++request;
      continue;
    }
    context_.completions.post(
        [done = std::move(request->done), outcome = *std::move(result)] { done(outcome); });
    request = requests_.erase(request);
  }
}

ReaderRequests::Step ReaderRequests::advance(Request& request) {
  const bool commits = request.change.kind == ReaderVerb::commit;
  if (!commits && is_refused(request)) return leaders_.not_leader();
  if (Step result = commits        ? check_commit(request)
                    : request.poll ? check_poll(request)
                                   : check_change(request))
    return result;
  if (Step result = expire(request)) return result;
  send(request);
  return std::nullopt;
}

// A request that has begun is finished at the next leader. Full disks keep leadership moving.
bool ReaderRequests::is_refused(const Request& request) const {
  return !context_.settings.forwards && !request.was_sent && !engine_.leads() &&
         leaders_.leader().id != 0 && !keeper_.lacks_space();
}

ReaderRequests::Step ReaderRequests::check_commit(const Request& request) {
  const ChangeReader& change = request.change;
  const ReaderRow* const row = keeper_.stored().table.find(change.name);
  if (row == nullptr || !may_commit(*row, change))
    return Error(Errc::locked, reader_called(change.name) +
                                   " was taken over by another user, or removed; destroy this "
                                   "Reader and open the name again");
  if (is_refused(request)) return leaders_.not_leader();
  const bool is_stored =
      change.sequence == 0 || (row->owner == change.owner && row->sequence >= change.sequence);
  if (!is_stored) return std::nullopt;
  if (const auto user = users_.find(change.name); user != users_.end())
    user->second.term = engine_.term();
  return Offset{change.offset};
}

// A leader that was deposed without knowing it would take an earlier removal for the one requested.
// A follower that has not caught up would add a name at records that the others have deleted.
ReaderRequests::Step ReaderRequests::confirm_leader(Request& request) {
  if (!request.barrier) {
    request.barrier = std::make_shared<std::optional<bool>>();
    context_.completions.post([this, awaited = std::weak_ptr(request.barrier)] {
      if (const auto outcome = awaited.lock())
        read_barrier_([outcome](const Result<Offset>& end) { *outcome = end.has_value(); });
    });
  } else if (const std::optional<bool> has_passed = *request.barrier) {
    request.is_confirmed = *has_passed;
    request.barrier.reset();
    start_poll(request);
    if (*has_passed) return check_poll(request);
    request.send_at_ms = context_.host.now_ms() + context_.settings.election_ms;
  }
  return std::nullopt;
}

// The poll only spares a live user. Safety rests on the table's generation and owners.
ReaderRequests::Step ReaderRequests::check_poll(Request& request) {
  const Poll& poll = *request.poll;
  const ChangeReader& change = request.change;
  const ReaderTable& table = keeper_.stored().table;
  const ReaderRow* const row = table.find(change.name);
  const bool is_current = poll.is_current || keeper_.is_current();
  // Opening a name again at the same replica takes no entry, and so no disk space.
  if (change.kind == ReaderVerb::open && row != nullptr && row->holder == context_.state->id)
    return is_current || keeper_.lacks_space() ? resume(change, *row, false) : std::nullopt;
  const bool removes = change.kind == ReaderVerb::remove;
  if (is_current && row == nullptr && removes)
    return request.is_confirmed ? Offset{} : confirm_leader(request);
  if (row != nullptr && row->owner != poll.owner) {  // the replies may be older than this user
    start_poll(request);
    return std::nullopt;
  }
  const Members members = engine_.members();
  const auto has_replied = [&](const Member& one) { return poll.in_use.contains(one.id); };
  if (!is_current) return std::nullopt;
  const auto holder = std::ranges::find(members, row != nullptr ? row->holder : 0, &Member::id);
  if (holder != members.end() && has_replied(*holder) && poll.in_use.at(holder->id))
    return Error(Errc::locked, reader_called(change.name) + " is in use at " + holder->address +
                                   "; destroy that Reader first");
  // A full follower passes no barrier, and a removal is its way out. It relies on the leader's.
  const bool needs_barrier = removes ? !poll.is_current : row == nullptr && !keeper_.is_current();
  if (needs_barrier && !request.is_confirmed) return confirm_leader(request);
  if (holder != members.end() && !has_replied(*holder) &&
      context_.host.now_ms() - poll.since_ms < context_.patience_ms(*holder))
    return std::nullopt;
  return end_poll(request, members);
}

// The name is not in use. Completes the change for the leader.
ReaderRequests::Step ReaderRequests::end_poll(Request& request, const Members& members) {
  ChangeReader& change = request.change;
  const ReaderTable& table = keeper_.stored().table;
  const ReaderRow* const row = table.find(change.name);
  const OffsetRange expired = context_.log.expired();
  if (change.opens_at_start()) change.offset = expired.end.value;
  if (row == nullptr && change.offset < expired.begin.value)
    return detail::range_error(reader_called(change.name) + " cannot start at offset " +
                                   std::to_string(change.offset) + ": the log starts at " +
                                   std::to_string(expired.begin.value) + "; choose a later start",
                               {expired.begin, context_.log.committed()});
  change.generation = table.generation;
  if (!changed_table(table, change, 0) || !fits_in_state(members, true))
    return Error(Errc::invalid_argument, "the log has no room for another named reader beside " +
                                             std::to_string(table.rows.size()) + " and " +
                                             std::to_string(members.size()) +
                                             " members; remove unused ones, or use shorter names");
  request.row_id = row != nullptr ? row->id : 0;
  request.poll.reset();
  request.send_at_ms = 0;
  return std::nullopt;
}

ReaderRequests::Step ReaderRequests::check_change(Request& request) {
  const ChangeReader& change = request.change;
  const ReaderTable& table = keeper_.stored().table;
  const ReaderRow* const row = table.find(change.name);
  if (change.kind == ReaderVerb::remove && (row == nullptr || row->id != request.row_id))
    return Offset{};
  if (change.kind == ReaderVerb::open && row != nullptr && row->owner == change.owner)
    return resume(change, *row, row->id != request.row_id);
  if (table.generation != change.generation) start_poll(request);
  return std::nullopt;
}

ReaderRequests::Step ReaderRequests::resume(const ChangeReader& open, const ReaderRow& row,
                                            bool is_new) {
  std::uint64_t offset = keeper_.stored().needed_by(row);
  // After a restart without a leader, the table may be older than the one that records were
  // deleted for.
  if (const ReaderRow* const latest = context_.latest_readers().find(row.name);
      latest != nullptr && latest->id == row.id && keeper_.lacks_space())
    offset = std::max(offset, latest->offset);
  if (context_.log.committed().value < offset) return std::nullopt;
  users_[open.name] = {{.kind = ReaderVerb::commit,
                        .name = open.name,
                        .owner = open.owner,
                        .offset = row.offset,
                        .replaces = row.owner,
                        .resumed_at = offset},
                       engine_.term(),
                       is_new};
  return Offset{offset};
}

ReaderRequests::Step ReaderRequests::expire(const Request& request) const {
  const std::uint64_t waited_ms = context_.host.now_ms() - request.since_ms;
  const std::string& name = request.change.name;
  if (waited_ms > 2 * context_.patience_ms() && keeper_.lacks_space()) {
    if (request.change.kind == ReaderVerb::commit)
      return Error(Errc::no_space,
                   "the disk is full, so the position of " + reader_called(name) +
                       " is not committed yet; read on and commit again, which frees space");
    return Error(Errc::no_space, "the disk is full, so " + reader_called(name) +
                                     " cannot be changed here; use the replica that opened it "
                                     "last, or free some space");
  }
  if (!request.was_sent && !request.poll &&
      !fits_in_segment(keeper_.stored().table, request.change, context_.tail.last().end_offset))
    return Error(Errc::full,
                 "the positions since the last record fill a segment; append a record, or commit "
                 "after more records");
  if (waited_ms <= context_.settings.forward_elections * context_.settings.election_ms)
    return std::nullopt;
  if (!request.was_sent && leaders_.leader().id == 0) return leaders_.not_leader();
  return Error(request.was_sent ? Errc::indeterminate : Errc::timed_out,
               "no majority has confirmed the change of " + reader_called(name) +
                   ", or this replica has not caught up; try again");
}

void ReaderRequests::send(Request& request) {
  const std::uint64_t now_ms = context_.host.now_ms();
  const std::uint64_t election_ms = context_.settings.election_ms;
  const Member leader = leaders_.leader();
  const bool is_same_leader = std::exchange(request.sent_to, leader.id) == leader.id;
  if (is_same_leader && now_ms < request.send_at_ms) return;
  request.send_at_ms = now_ms + election_ms / 2;
  const std::uint64_t self = context_.state->id;
  // A commit that does not get through may be what lets the members free their disks.
  const bool tells_all = request.change.kind == ReaderVerb::commit &&
                         (now_ms - request.since_ms > election_ms || keeper_.lacks_space());
  Members members = tells_all || request.poll ? engine_.members() : Members{};
  if (leader.id != 0 && std::ranges::count(members, leader.id, &Member::id) == 0)
    members.push_back(leader);
  for (const Member& member : members) {
    if (request.poll) {
      if (member.id != self)
        context_.outbox.send(member, AskReader{request.poll->nonce, request.change.name});
      continue;
    }
    request.was_sent = true;
    if (member.id != self)
      context_.outbox.send(member, request.change);
    else  // like a message, after the steps of a member change that are already due
      context_.completions.post(
          [this, member, change = request.change] { keeper_.receive(member, change); });
  }
}

}  // namespace varve::inline v0::raft
