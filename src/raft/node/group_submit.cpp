#include "raft/node/group_submit.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include "raft/node/once.hpp"
#include "varve/detail/base/deadline.hpp"

namespace varve::inline v0::raft {
namespace {

// One submit(). It combines the results of its entries.
struct Submitted {
  Submitted() = default;
  Submitted(const Submitted&) = delete;
  Submitted& operator=(const Submitted&) = delete;
  ~Submitted() {
    if (open > 0) finish(Errc::indeterminate);  // memory ran out
  }

  void add(const Result<OffsetRange>& result) {
    if (result)
      range = OffsetRange{std::min(result->begin, range.value_or(*result).begin),
                          std::max(result->end, range.value_or(*result).end)};
    else if (!error || result.error() == Errc::indeterminate)
      error = result.error();
    if (open > 1) return (void)--open;
    if (!error) return finish(*range);
    finish(range ? Error(Errc::indeterminate, error->context()) : *error);
  }

  void finish(const Result<OffsetRange>& result) noexcept {
    open = 0;
    if (const auto call = std::exchange(done, nullptr)) detail::guarded([&] { call(result); });
  }

  GroupSubmissions::Appended done{};
  std::vector<Replica::Proposal> proposals{};  // until the node's thread takes them
  std::size_t open = 0;                        // of those that it has taken
  std::optional<OffsetRange> range{};
  std::optional<Error> error{};
};

Error closed_error() { return {Errc::closed, "the replicated log is not open"}; }

Result<void> check_size(const ReplicaEntry& batch) {
  constexpr std::size_t envelope_bytes = 4096;  // what else a message has
  if (batch.body.size() > PeerConnection::payload_bytes_max - envelope_bytes)
    return Error(Errc::batch_too_large,
                 "a batch of " + std::to_string(batch.body.size()) +
                     " bytes exceeds the replication message limit of " +
                     std::to_string(PeerConnection::payload_bytes_max - envelope_bytes));
  return {};
}

}  // namespace

void GroupSubmissions::set_open(bool open) {
  const std::lock_guard lock(mutex_);
  open_ = open;
}

void GroupSubmissions::fail_queued() {
  const auto round = std::exchange(round_, nullptr);
  if (!round) return;
  for (const Replica::Proposal& one : std::exchange(*round, {})) one.done(closed_error());
}

Result<OffsetRange> GroupSubmissions::append(const ReplicaEntry& batch, Ack ack) {
  if (auto fits = check_size(batch); !fits) return fits.error();
  const net::Pending<OffsetRange> range(
      Error(Errc::indeterminate, "out of memory while waiting for the result of the append"));
  Replica::Proposal proposal{EntryBuffer(batch), ack, range.answer()};
  if (!queue_if_open(proposal)) return closed_error();
  return range.get();
}

// Moves from `proposal` if it returns true.
bool GroupSubmissions::queue_if_open(Replica::Proposal& proposal) {
  const std::lock_guard lock(mutex_);
  if (!open_) return false;
  // Whoever comes until the node's thread has looked goes along. Not posted later: stop() may
  // have answered by then, and this be gone.
  if (!round_) {
    auto round = std::make_shared<std::vector<Replica::Proposal>>();
    core_.shared->inbox->add([this, round] { take_proposals(*round); });
    core_.shared->inbox->wake();
    round_ = std::move(round);
  }
  proposal.may_forward = true;
  round_->push_back(std::move(proposal));
  return true;
}

void GroupSubmissions::take_proposals(std::vector<Replica::Proposal>& round) {
  std::vector<Replica::Proposal> proposals;
  {
    const std::lock_guard lock(mutex_);
    proposals.swap(round);
    if (round_.get() == &round) round_ = nullptr;
  }
  propose(std::move(proposals));
}

void GroupSubmissions::propose(std::vector<Replica::Proposal> proposals) {
  // One that failed before it had begun says so, too.
  if (core_.replica && (origin_.begun() || (!origin_.founding() && core_.replica->failure())))
    return core_.replica->append(std::move(proposals));
  const Error why = core_.replica ? origin_.not_begun() : closed_error();
  for (const Replica::Proposal& one : proposals) one.done(why);
}

Result<Offset> GroupSubmissions::read_barrier(std::chrono::milliseconds timeout) {
  return await_leader(timeout,
                      [this](std::chrono::milliseconds left) { return try_barrier(left); });
}

// Errc::not_leader changes nothing, so the attempt is repeated until a leader is known.
Result<Offset> GroupSubmissions::await_leader(std::chrono::milliseconds timeout,
                                              const Attempt& attempt) const {
  using namespace std::chrono;
  const detail::Deadline deadline = detail::deadline_after(timeout);
  for (milliseconds pause{1};; pause = std::min(2 * pause, milliseconds(10))) {
    Result<Offset> end = attempt(timeout);
    if (end || end.error() != Errc::not_leader || !expects_leader(end.error())) return end;
    std::this_thread::sleep_for(std::min(pause, timeout));
    if (deadline) timeout = ceil<milliseconds>(*deadline - steady_clock::now());
    if (timeout <= pause) {
      std::this_thread::sleep_for(timeout);
      return end;
    }
  }
}

bool GroupSubmissions::expects_leader(const Error& error) const {
  bool expects = false;
  core_.shared->call([&] {
    expects = core_.replica && (origin_.founding() || core_.replica->expects_leader(error));
  });
  return expects;
}

Result<Offset> GroupSubmissions::try_barrier(std::chrono::milliseconds timeout) {
  const net::Pending<Offset> end;
  core_.shared->call([this, answer = end.answer()] {
    if (core_.replica && !origin_.founding()) return core_.replica->read_barrier(answer);
    answer(core_.replica ? origin_.not_begun() : closed_error());
  });
  return end.get(timeout, "a majority of the replicas did not respond");
}

Result<void> GroupSubmissions::submit(std::span<const ReplicaEntry> entries, Offset expected_end,
                                      Appended done) {
  if (entries.empty()) return Error(Errc::invalid_argument, "submit needs at least one entry");
  auto submitted = std::make_shared<Submitted>();
  submitted->done = std::move(done);
  std::vector<Replica::Proposal>& proposals = submitted->proposals;
  proposals.reserve(entries.size());
  for (const ReplicaEntry& entry : entries) {
    if (auto fits = check_size(entry); !fits) return fits;
    proposals.push_back({EntryBuffer(entry), Ack::quorum});
  }
  if (const CacheOwner* owner = core_.host.cache_owner();
      owner != nullptr && owner->caches_submission())
    for (Replica::Proposal& one : proposals) one.batch.allow_caching();
  proposals.front().expected_end = expected_end;
  auto take = [this, submitted = std::move(submitted)] {
    core_.replica->prefetch_state();
    std::vector<Replica::Proposal> taken = std::move(submitted->proposals);
    submitted->open = taken.size();
    for (Replica::Proposal& one : taken)
      one.done = [submitted](const Result<OffsetRange>& result) { submitted->add(result); };
    propose(std::move(taken));
  };
  return post_if_open(std::move(take), /*may_wait=*/true) ? Result<void>() : closed_error();
}

void GroupSubmissions::append_async(const ReplicaEntry& batch, Ack ack, Appended done,
                                    const Proposal::Conditions& conditions) {
  if (const auto fits = check_size(batch); !fits) return done(fits.error());
  Replica::Proposal proposal{EntryBuffer(batch), ack};
  proposal.conditions = conditions;
  proposal.done = once<OffsetRange>(std::move(done), Errc::indeterminate);
  // `done` is certain to be called now, so no exception may leave.
  (void)detail::guarded([&] {
    if (!queue_if_open(proposal)) proposal.done(closed_error());
  });
}

// The replica limits the wait itself, once the log has begun.
Result<Offset> GroupSubmissions::change_reader(const ReaderCall& call) {
  const auto elections = static_cast<int>(ReplicaSettings{}.forward_elections);
  return await_leader(elections * core_.shared->options.election, [&](std::chrono::milliseconds) {
    const net::Pending<Offset> result(closed_error());
    const bool posted = post_if_open([this, &call, answer = result.answer()] {
      origin_.begun() ? call(*core_.replica, answer) : answer(origin_.not_begun());
    });
    return posted ? result.get() : closed_error();
  });
}

Result<OpenedReader> GroupSubmissions::open_reader(std::string_view name, Offset start,
                                                   bool is_exact) {
  bool is_new = false;
  const auto offset = change_reader([&](Replica& replica, Done<Offset> done) {
    if (is_exact) return replica.open_reader(std::string(name), start, std::move(done));
    replica.open_reader_at_start(
        std::string(name), [&is_new, done = std::move(done)](const Result<OpenedReader>& opened) {
          if (!opened) return done(opened.error());
          is_new = opened->is_new;
          done(opened->offset);
        });
  });
  if (!offset) return offset.error();
  return OpenedReader{*offset, is_new};
}

Result<void> GroupSubmissions::commit_reader(std::string_view name, Offset offset) {
  const auto stored = change_reader([=](Replica& replica, Done<Offset> done) {
    replica.commit_reader(std::string(name), offset, std::move(done));
  });
  return stored ? Result<void>() : stored.error();
}

Result<void> GroupSubmissions::remove_reader(std::string_view name) {
  const auto removed = change_reader([=](Replica& replica, Done<Offset> done) {
    replica.remove_reader(std::string(name), std::move(done));
  });
  return removed ? Result<void>() : removed.error();
}

// Without memory, others may find the name in use until this replica opens and closes it again.
void GroupSubmissions::close_reader(std::string_view name) noexcept {
  (void)detail::guarded(
      [&] { post_if_open([this, own = std::string(name)] { core_.replica->close_reader(own); }); });
}

void GroupSubmissions::append_note(const Note& note, Done<OffsetRange> done) {
  const auto finish = once<OffsetRange>(std::move(done), Errc::indeterminate);
  const bool posted = post_if_open([this, note, finish] {
    std::vector<Replica::Proposal> alone;
    alone.push_back({EntryBuffer::note(bytes(note.content)), Ack::quorum, finish, {}, note.epoch});
    propose(std::move(alone));
  });
  if (!posted) finish(closed_error());
}

void GroupSubmissions::find_note(Done<Note> done) {
  const auto finish = once<Note>(std::move(done), Errc::closed);
  const bool posted = post_if_open([this, finish] {
    origin_.begun() ? core_.replica->find_note(finish) : finish(origin_.not_begun());
  });
  if (!posted) finish(closed_error());
}

void GroupSubmissions::submit_barrier(Replicator::OffsetHandler done) {
  const auto finish = once<Offset>(std::move(done), Errc::closed);
  const bool posted = post_if_open([this, finish] {
    origin_.begun() ? core_.replica->read_barrier(finish) : finish(origin_.not_begun());
  });
  if (!posted) finish(closed_error());
}

void GroupSubmissions::await_write_quorum(Offset end, Replicator::OffsetHandler done) {
  const auto finish = once<Offset>(std::move(done), Errc::closed);
  const bool posted = post_if_open([this, end, finish] {
    if (!origin_.begun()) return finish(origin_.not_begun());
    core_.replica->await_write_quorum(end, [end, finish](const Result<void>& stored) {
      finish(stored ? Result<Offset>(end) : stored.error());
    });
  });
  if (!posted) finish(closed_error());
}

}  // namespace varve::inline v0::raft
