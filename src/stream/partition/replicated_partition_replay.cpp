// What every replica does with committed batches: producer state, snapshots and deletion.
#include <algorithm>
#include <utility>

#include "stream/api/checks.hpp"
#include "stream/partition/partition_space.hpp"
#include "stream/partition/replicated_partition.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::string_view replay_task = "a follower's replay";
constexpr Millis replica_retry{1000};
constexpr Millis donor_wait{5000};
constexpr Millis trim_retry_max{60'000};

}  // namespace

void ReplicatedPartition::catch_up() {
  // A leader applies its round from memory, once the write quorum has it.
  if (!state().log() || (round_running_ && state().status().ok())) return;
  const std::int64_t committed = as_number(state().log()->core().high_watermark());
  const std::int64_t until = std::min(committed, state().log()->end_offset());
  const auto replayed = state().replay(until);
  if (!replayed) return on_replay_error(replayed.error());
  if (replay_failing_.exchange(false)) findings().recover(replay_task);
  after_apply();
  if (state().end() < until) return post(shared(), &Self::catch_up);
  if (serve_at_ && state().end() >= *serve_at_ && !awaits_donors()) serve();
}

// Damage may hide a marker, so it is not skipped. Replication repairs it from another replica,
// which must lead meanwhile.
void ReplicatedPartition::on_replay_error(const Error& error) {
  if (state().leads() || error != varve::Errc::corrupt) {
    return go_offline(error == varve::Errc::corrupt ? Error(varve::Errc::failed, error.message())
                                                    : error);
  }
  findings().fail(replay_task, checks::damaged, error,
                  "keep the other replicas running, which repair it; until then it cannot lead");
  if (!replay_failing_.exchange(true)) {
    state().wake_watchers();
    context().log(LogLevel::warn, "partition_replay_blocked",
                  {{"folder", state().folder()}, {"error", error.message()}});
  }
  catch_up_after(replica_retry);
}

void ReplicatedPartition::catch_up_after(Millis delay) {
  if (catch_up_due_.exchange(true)) return;
  post_after(delay, [](Self& self) {
    self.catch_up_due_ = false;
    self.catch_up();
  });
}

void ReplicatedPartition::after_apply() {
  if (!state().log()) return;
  // Before it leads: a leader that is unaware of a deletion would archive those records again.
  share_deletion();
  state().wake_watchers();
  use_donation();
  request_donation();
  if (sealed_end_ > state().snapshot_offset() && sealed_end_ <= state().end()) {
    sealed_end_ = 0;
    store_snapshot();
  }
  move_pin();
  space()->fit_segments(state().log()->core());
  watch_transactions();
}

// The log alone gives the right transactions, but not the sequences of producers whose batches were
// deleted or compacted before this replica saw them. The leader has those.
void ReplicatedPartition::request_donation() {
  if (!state().producers().is_partial() || !ports().fetch_producers || state().leads() ||
      donation_ || state().replication().leader.empty() || std::exchange(donation_requested_, true))
    return;
  const auto receive = [](Self& self, const Result<std::string>& snapshot) {
    self.accept_donation(snapshot);
    self.post_after(replica_retry, [opening = self.opening_](Self& later) {
      if (later.opening_ != opening) return;
      later.donation_requested_ = false;
      later.request_donation();
    });
  };
  ports().fetch_producers(state().replication().leader, id(), topic_id(),
                          while_open<Result<std::string>>(receive));
}

// A replica that is elected before it has those sequences would store a retried batch again. Silence
// is no answer, but a healthy majority must be able to go on.
bool ReplicatedPartition::awaits_donors() {
  if (!state().producers().is_partial() || !ports().fetch_producers ||
      state().replication().members.size() < 2)
    return false;
  if (!donors_) {
    donors_ = Donors{Clock::now() + donor_wait, {}};
    ask_followers();
  }
  int lacking = 0;
  int silent = 0;
  for (const Replication::Member& member : state().replication().members)
    if (member.votes)
      ++(member.leads || donors_->lacking.contains(member.address) ? lacking : silent);
  if (silent > 0 && (silent >= lacking || Clock::now() < donors_->awaited_until)) return true;
  context().log(LogLevel::warn, "producers_incomplete", {{"folder", state().folder()}});
  return false;
}

void ReplicatedPartition::ask_followers() {
  const auto is_waiting = [leadership = leadership_](const Self& self) {
    return self.leadership_ == leadership && self.serve_at_.has_value();
  };
  for (const Replication::Member& member : state().replication().members) {
    if (member.leads || !member.votes) continue;
    const auto receive = [is_waiting, from = member.address](Self& self,
                                                             const Result<std::string>& snapshot) {
      if (!is_waiting(self) || !self.donors_) return;
      if (!snapshot && snapshot.error() == Errc::not_leader_or_follower)
        self.donors_->lacking.insert(from);
      self.accept_donation(snapshot);
      self.catch_up();
    };
    ports().fetch_producers(member.address, id(), topic_id(),
                            while_open<Result<std::string>>(receive));
  }
  post_after(replica_retry, [is_waiting](Self& self) {
    if (is_waiting(self)) self.catch_up();
    if (is_waiting(self)) self.ask_followers();
  });
}

void ReplicatedPartition::accept_donation(const Result<std::string>& snapshot) {
  std::int64_t offset = 0;
  auto donated = snapshot ? ProducerState::decode(*snapshot, offset) : std::nullopt;
  if (!donated) return;
  donation_ = {*std::move(donated), offset};
  use_donation();
}

void ReplicatedPartition::use_donation() {
  if (!donation_ || donation_->offset > state().end()) return;
  const Donation donation = *std::exchange(donation_, std::nullopt);
  if (state().complete_from(donation.state, donation.offset)) store_snapshot();
}

// Stored even if retention has passed it here, because it may not have on other replicas.
void ReplicatedPartition::delete_below(std::int64_t offset, std::int64_t start,
                                       const Done<OffsetResult>& done) {
  const OffsetResult result{{}, std::max(offset, start)};
  if (offset <= state().deleted_below()) return done(result);
  auto stored = [weak = weak_from_this(), offset, result, done](Status status) {
    if (!status.ok()) return done({std::move(status)});
    if (const auto partition = weak.lock()) partition->set_start_offset(offset);
    done(result);
  };
  ports().store_start_offset(id(), topic_id(), offset, std::move(stored));
}

void ReplicatedPartition::set_start_offset(std::int64_t offset) {
  if (!state().hide_below(offset)) return;
  post(shared(), [](Self& self) {
    self.state().wake_watchers();
    self.share_deletion();
  });
  post_after(ports().snapshot_spread, [offset](Self& self) {
    self.trim_to_ = std::max(self.trim_to_, offset);
    self.trim(Millis(0));
  });
}

void ReplicatedPartition::resume_deletion() {
  move_pin();
  trim(Millis(0));
}

void ReplicatedPartition::share_deletion() {
  if (state().archive())
    (void)state().archive()->truncate_prefix(std::min(state().deleted_below(), state().end()));
}

// The log keeps what replication still needs, and this replica may be behind, so it can take
// several attempts.
void ReplicatedPartition::trim(Millis retry_after) {
  if (!state().log()) return;
  share_deletion();
  const std::int64_t start =
      permitted(Deletion::truncation, holds(), std::min(trim_to_, state().end()));
  if (start > state().log()->start_offset()) {
    if (state().snapshot_offset() < start) store_snapshot();
    // The replicator reports a failure of the log.
    (void)state().log()->core().truncate_prefix(as_offset(start));
  }
  if (state().log()->start_offset() >= trim_to_ || std::exchange(trimming_, true)) return;
  const Millis delay = std::clamp(2 * retry_after, Millis(100), trim_retry_max);
  post_after(delay, [delay](Self& self) {
    self.trimming_ = false;
    self.trim(delay);
  });
}

}  // namespace varve::inline v0::stream
