// What every replica does with committed batches: producer state, snapshots and deletion.
#include <algorithm>
#include <utility>

#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/replicated_partition.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t replay_turn_bytes = 16u << 20;  // then other work gets the thread
constexpr Millis replica_retry{1000};
constexpr Millis trim_retry_max{60'000};

}  // namespace

void ReplicatedPartition::catch_up() {
  // A leader applies its round from memory, once the write quorum has it.
  if (!log_ || (round_running_ && status_.ok())) return;
  const auto committed = static_cast<std::int64_t>(log_->local()->high_watermark().value);
  const std::int64_t until = std::min(committed, log_->end_offset());
  const auto replayed = replay(until);
  if (!replayed) return on_replay_error(replayed.error());
  replay_failing_ = false;
  after_apply();
  if (end_ < until) return post(shared(), &Self::catch_up);
  if (serve_at_ && end_ >= *serve_at_) serve();
}

Result<void> ReplicatedPartition::replay(std::int64_t until) {
  if (const std::int64_t start = log_->start_offset(); end_ < start) {
    // The log was reset. Transactions that were open may have ended in the part that is gone, and
    // those with records in the rest are found again.
    const std::lock_guard lock(mutex_);
    producers_ = {};
    skip_to(start);
  }
  if (end_ >= until) return {};
  std::size_t size = 0;
  std::int64_t resume = end_;
  const auto visit = [&](const BatchView& batch) -> Result<bool> {
    const std::lock_guard lock(mutex_);
    const bool whole = replay_batch(producers_, batch, end_, ProducerState::replica_window);
    end_ = high_watermark_ = static_cast<std::int64_t>(batch.offsets.end.value);
    if (!whole) skipped_to_ = end_;
    size += batch.encoded ? batch.encoded->bytes.size() : 4096;
    return size < replay_turn_bytes;
  };
  auto read = log_->read(end_, until, visit, &resume);
  const std::lock_guard lock(mutex_);
  if (read && size < replay_turn_bytes && end_ < until) skip_to(until);  // removed by compaction
  if (read || end_ < log_->start_offset()) return {};
  // No other replica can repair it. Fetches report the damage, and the rest stays usable.
  if (read.error() != varve::Errc::corrupt || replication_.members.size() != 1 || resume <= end_)
    return read;
  skip_to(std::min(resume, until));
  return {};
}

// Requires the lock.
void ReplicatedPartition::skip_to(std::int64_t offset) {
  producers_.reset_sequences();
  end_ = high_watermark_ = skipped_to_ = offset;
}

// Damage may hide a marker, so it is not skipped. Replication repairs it from another replica,
// which must lead meanwhile.
void ReplicatedPartition::on_replay_error(const Error& error) {
  if (leads_ || error != varve::Errc::corrupt) {
    return go_offline(error == varve::Errc::corrupt ? Error(varve::Errc::failed, error.message())
                                                    : error);
  }
  if (!std::exchange(replay_failing_, true)) {
    context_.log(LogLevel::warn, "partition_replay_blocked",
                 {{"folder", folder_}, {"error", error.message()}});
  }
  if (catch_up_due_.exchange(true)) return;
  post_after(replica_retry, [](Self& self) {
    self.catch_up_due_ = false;
    self.catch_up();
  });
}

void ReplicatedPartition::after_apply() {
  if (!log_) return;
  // Before it leads: a leader that is unaware of a deletion would archive those records again.
  share_deletion();
  {
    Deferred after;
    const std::lock_guard lock(mutex_);
    wake_watchers(after);
  }
  use_donation();
  request_donation();
  if (sealed_end_ > snapshot_offset_ && sealed_end_ <= end_) {
    sealed_end_ = 0;
    store_snapshot();
  }
  pin_->move_to({static_cast<std::uint64_t>(producers_.stable_offset(end_))});
  watch_transactions();
}

// The log need not be flushed first: a snapshot beyond its end is discarded when it is loaded.
void ReplicatedPartition::store_snapshot() {
  if (!log_ || snapshot_offset_ == end_) return;
  if (auto checked = check_state(); !checked)
    return post(shared(), [error = checked.error()](Self& self) { self.go_offline(error); });
  const auto stored = store_producer_snapshot(*context_.volume, folder_, producers_.encode(end_));
  if (!stored) return log_snapshot_failure(stored.error());
  const std::lock_guard lock(mutex_);
  snapshot_offset_ = end_;
}

// The log alone gives the right transactions, but not the sequences of producers whose batches were
// deleted or compacted before this replica saw them. The leader has those.
void ReplicatedPartition::request_donation() {
  if (!producers_.is_partial() || !ports_.fetch_producers || leads_ || donation_ ||
      replication_.leader.empty() || std::exchange(donation_requested_, true))
    return;
  const auto receive = [](Self& self, const Result<std::string>& snapshot) {
    std::int64_t offset = 0;
    if (auto state = snapshot ? ProducerState::decode(*snapshot, offset) : std::nullopt) {
      self.donation_ = {*std::move(state), offset};
      self.use_donation();
    }
    self.post_after(replica_retry, [opening = self.opening_](Self& later) {
      if (later.opening_ != opening) return;
      later.donation_requested_ = false;
      later.request_donation();
    });
  };
  ports_.fetch_producers(replication_.leader, id_, topic_id_,
                         while_open<Result<std::string>>(receive));
}

void ReplicatedPartition::use_donation() {
  if (!donation_ || donation_->offset > end_) return;
  const Donation donation = *std::exchange(donation_, std::nullopt);
  if (donation.offset < skipped_to_) return;  // batches after it are missing too
  {
    const std::lock_guard lock(mutex_);
    producers_.complete_from(donation.state, donation.offset);
    snapshot_offset_ = std::min(snapshot_offset_, end_ - 1);  // the stored one is out of date
  }
  store_snapshot();
}

void ReplicatedPartition::handle(const DeleteRecords& request, Done<OffsetResult> done) {
  settle([owner = shared(), offset = request.offset,
          done = std::move(done)](const Status& settled) {
    if (!settled.ok()) return done({settled});
    post(owner, [offset, done](Self& self) {
      const PartitionView now = self.view();
      const OffsetResult wanted = self.check_deletion(now, offset);
      if (!wanted.status.ok()) return done(wanted);
      // Stored even if retention has passed it here, because it may not have on other replicas.
      const std::int64_t start = std::max(wanted.offset, now.start);
      if (wanted.offset <= self.deleted_below_) return done({{}, start});
      auto stored = [weak = std::weak_ptr(self.shared()), wanted, start, done](Status status) {
        if (!status.ok()) return done({std::move(status)});
        if (const auto partition = weak.lock()) partition->set_start_offset(wanted.offset);
        done({{}, start});
      };
      self.ports_.store_start_offset(self.id_, self.topic_id_, wanted.offset, std::move(stored));
    });
  });
}

void ReplicatedPartition::set_start_offset(std::int64_t offset) {
  {
    const std::lock_guard lock(mutex_);
    if (offset <= deleted_below_) return;
    deleted_below_ = offset;
  }
  post(shared(), [](Self& self) { self.trim(Millis(0)); });
}

void ReplicatedPartition::share_deletion() {
  if (archive_) (void)archive_->truncate_prefix(std::min(deleted_below_.load(), end_));
}

// The log keeps what replication still needs, and this replica may be behind, so it can take
// several attempts.
void ReplicatedPartition::trim(Millis retry_after) {
  if (!log_) return;
  share_deletion();
  const std::int64_t start = std::min(deleted_below_.load(), end_);
  if (start > log_->start_offset()) {
    if (snapshot_offset_ < start) store_snapshot();
    (void)log_->truncate_prefix(start);  // the replicator reports a failure of the log
  }
  if (log_->start_offset() >= deleted_below_ || std::exchange(trimming_, true)) return;
  const Millis delay = std::clamp(2 * retry_after, Millis(100), trim_retry_max);
  post_after(delay, [delay](Self& self) {
    self.trimming_ = false;
    self.trim(delay);
  });
}

}  // namespace varve::inline v0::stream
