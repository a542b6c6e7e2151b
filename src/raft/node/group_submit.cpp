// Group: the calls that report their results through callbacks, and the listeners.
#include <algorithm>
#include <utility>

#include "raft/node/group.hpp"
#include "raft/node/once.hpp"

namespace varve::inline v0::raft {
namespace {

// Combines the results of the entries of one submit().
struct Submitted {
  std::size_t open = 0;
  std::optional<OffsetRange> range{};
  std::optional<Error> error{};
  Replica::Done<OffsetRange> done{};

  void add(const Result<OffsetRange>& result) {
    if (result)
      range = OffsetRange{std::min(result->begin, range.value_or(*result).begin),
                          std::max(result->end, range.value_or(*result).end)};
    else if (!error || result.error() == Errc::indeterminate)
      error = result.error();
    if (--open > 0) return;
    if (!error) return done(*range);
    done(range ? Error(Errc::indeterminate, error->context()) : *error);
  }
};

}  // namespace

// stop() waits for what was posted before it cleared `open_`, so the job finds the replica.
bool Group::post_if_open(auto job) {
  const std::lock_guard lock(mutex_);
  if (!open_) return false;
  asio::post(shared_->io, [this, job = std::move(job)]() mutable {
    drive(job);
    tell_changes();
  });
  return true;
}

Result<void> Group::submit(std::span<const ReplicaEntry> entries, Offset expected_end,
                           std::function<void(const Result<OffsetRange>&)> done) {
  if (entries.empty()) return Error(Errc::invalid_argument, "submit needs at least one entry");
  const auto submitted = std::make_shared<Submitted>(Submitted{entries.size()});
  std::vector<Replica::Proposal> proposals;
  proposals.reserve(entries.size());
  for (const ReplicaEntry& entry : entries) {
    if (auto fits = check_size(entry); !fits) return fits;
    proposals.push_back({EntryBuffer(entry), Ack::quorum,
                         [submitted](const Result<OffsetRange>& one) { submitted->add(one); }});
  }
  proposals.front().expected_end = expected_end;
  const bool posted = post_if_open(
      [this, submitted, proposals = std::move(proposals), done = std::move(done)]() mutable {
        submitted->done = once<OffsetRange>(std::move(done), Errc::indeterminate);
        propose(std::move(proposals));
      });
  return posted ? Result<void>() : closed_error();
}

void Group::append_async(const ReplicaEntry& batch, Ack ack,
                         std::function<void(const Result<OffsetRange>&)> done) {
  if (const auto fits = check_size(batch); !fits) return done(fits.error());
  Replica::Proposal proposal{EntryBuffer(batch), ack};
  proposal.done = once<OffsetRange>(std::move(done), Errc::indeterminate);
  // `done` is certain to be called now, so no exception may leave.
  (void)detail::guarded([&] {
    if (!queue_if_open(proposal)) proposal.done(closed_error());
  });
}

void Group::submit_barrier(OffsetHandler done) {
  const auto finish = once<Offset>(std::move(done), Errc::closed);
  const bool posted = post_if_open(
      [this, finish] { begun_ ? replica_->read_barrier(finish) : finish(not_begun()); });
  if (!posted) finish(closed_error());
}

Result<void> Group::set_write_quorum(std::uint32_t members) {
  write_quorum_ = members;
  post_if_open([this] {
    if (begun_) replica_->set_write_quorum(write_quorum_);  // else begin() does
  });
  return {};
}

void Group::await_write_quorum(Offset end, OffsetHandler done) {
  const auto finish = once<Offset>(std::move(done), Errc::closed);
  const bool posted = post_if_open([this, end, finish] {
    if (!begun_) return finish(not_begun());
    replica_->await_write_quorum(end, [end, finish](const Result<void>& stored) {
      finish(stored ? Result<Offset>(end) : stored.error());
    });
  });
  if (!posted) finish(closed_error());
}

// ---- listeners ---------------------------------------------------------------------------------

Result<void> Group::watch(ReplicationListener listener) {
  {
    const std::lock_guard lock(mutex_);
    new_listeners_.push_back(std::move(listener));
  }
  post_if_open([this] { adopt_listeners(); });  // else start() does
  return {};
}

void Group::adopt_listeners() {
  std::vector<ReplicationListener> listeners;
  {
    const std::lock_guard lock(mutex_);
    listeners.swap(new_listeners_);
  }
  if (listeners.empty()) return;
  const Replication state = tell_state();
  for (ReplicationListener& listener : listeners) watchers_.add(std::move(listener), state);
}

void Group::introduce(const NodeControl::Listener& listener) {
  Watchers::call(listener, log_, tell_state());
}

Replication Group::tell_state() {
  Replication state = current_status();
  if (watchers_.tell_state(state)) Watchers::call(shared_->listener, log_, state);
  watchers_.tell_committed(state.high_watermark);
  return state;
}

// Building the whole state is too slow for every message, so changes of the members and the in-sync
// set wait for a `thorough` call.
void Group::tell_changes(bool thorough) {
  if (!replica_) return;
  events_.tell(shared_->options.logger.get(), log_, *replica_, begun_);
  if (founding_ || (watchers_.empty() && !shared_->listener)) return;
  const Summary now{replica_->term(), replica_->known_leader().id, replica_->failure().has_value()};
  if (std::exchange(summary_, now) != now || thorough) return (void)tell_state();
  watchers_.tell_committed(replica_log_->committed());
}

}  // namespace varve::inline v0::raft
