// ReplicatedPartition: one replica of a partition. See docs/internals/partitions.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "stream/partition/append_queue.hpp"
#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// Its state is derived from committed batches only, so nothing is ever rolled back. A leader has
// one compare-and-append in flight, which fails unless the log ends where that state does.
class ReplicatedPartition final : public Partition {
 public:
  using Partition::Partition;

  // Begins to open the log.
  void start();

  void produce(ProduceRequest request, Done<ProduceResult> done) override;
  void write_marker(const MarkerRequest& request, Done<Status> done) override;
  using Partition::handle;
  void handle(const AbortTransaction& request, Done<Status> done) override;
  void settle(Done<Status> done) override;
  bool is_unsettled(std::int64_t offset, bool impatient) const override;
  void watch(std::shared_ptr<Watcher> watcher) override;
  std::optional<PartitionView> follower_view() const override;
  void set_start_offset(std::int64_t offset) override;
  void append_note(const LogNote& note, const Done<Result<void>>& done) override;
  void find_note(const Done<Result<LogNote>>& done) override;

 private:
  using Self = ReplicatedPartition;

  // Whether a leader may submit.
  enum class Writes : std::uint8_t {
    open,
    held,     // after an error, until the whole log is committed and applied
    refused,  // the same, but the write quorum is missing
  };

  // Producer state of another replica, for one that has not seen all batches.
  struct Donation {
    ProducerState state{};
    std::int64_t offset = 0;
  };

  // A new leader's search for such a state.
  struct Donors {
    Clock::time_point awaited_until{};  // after that, the answers of a majority are enough
    std::set<std::string> lacking{};    // the voters that have missed batches too
  };

  std::shared_ptr<Self> shared() { return std::static_pointer_cast<Self>(shared_from_this()); }

  // Runs `work` on the strand. If it runs out of memory, the replica is reopened.
  static void post(const std::shared_ptr<Self>& self, std::function<void(Self&)> work);
  void post_after(Millis delay, std::function<void(Self&)> work);
  void catch_up_after(Millis delay);
  // A callback for any thread that passes its argument to `work` on the strand, unless the replica
  // has been closed or reopened.
  template <class T>
  std::function<void(const T&)> while_open(const std::function<void(Self&, const T&)>& work) {
    return [weak = std::weak_ptr(shared()), opening = opening_, work](const T& value) {
      post(weak.lock(), [opening, work, value](Self& self) {
        if (self.opening_ == opening) work(self, value);
      });
    };
  }

  // All that follows runs on the strand.

  // Opening and leadership (replicated_partition.cpp).
  void open();
  void begin_trial();
  Result<void> load();
  Result<void> apply_settings();
  void go_offline(const Error& error) override;
  Result<void> shut_down(const Status& reason) override;
  Status reconfigure(bool reopens) override;
  void on_changed(const Replication& now);
  void stop_serving(const Status& reason);
  void request_barrier();
  void on_barrier(const Result<Offset>& result);
  void serve();
  void report();

  // Committed batches (replicated_partition_replay.cpp).
  void catch_up();
  void on_replay_error(const Error& error);
  void after_apply();
  void delete_below(std::int64_t offset, std::int64_t start,
                    const Done<OffsetResult>& done) override;
  void resume_deletion() override;
  void share_deletion();
  void trim(Millis retry_after);
  void request_donation();
  bool awaits_donors();
  void ask_followers();
  void accept_donation(const Result<std::string>& snapshot);
  void use_donation();

  // Writes (replicated_partition_append.cpp).
  Status check_leadership(std::int32_t leader_epoch) const;
  void enqueue(QueuedAppend request);
  void refuse(QueuedAppend& request, Status status);
  void refuse_all(const Status& status);
  Status admit_on_quorum(const QueuedAppend& request, std::size_t ahead) const;
  void submit_next();
  bool has_unreported_loss() const;
  bool may_cache(const AppendRound& round) const;
  void rewind_offsets();
  void check_start_offset();
  void start_round(const std::shared_ptr<AppendRound>& round);
  Result<void> apply_round(const AppendRound& round);
  void complete_round(AppendRound& round);
  void fail_round(AppendRound& round, const Error& error);
  void await_whole_log();
  void watch_transactions();
  void check_orphans();
  void abort_orphan(const ProducerDescription& open, Done<Errc> done);
  void abort_open(const AbortTransaction& request, const Done<Status>& done);

  std::shared_ptr<Replicator> replicator_;
  std::uint64_t opening_ = 0;
  bool on_trial_ = false;         // it was reopened after a failure a short time ago
  std::optional<Error> relapse_;  // it failed again then; a finding until a trial passes

  std::uint64_t leadership_ = 0;          // changes whenever this replica stops serving
  std::optional<std::int64_t> serve_at_;  // the first barrier's offset, until it is applied
  std::vector<Done<Status>> settling_;    // for the next barrier
  bool barrier_running_ = false;
  std::atomic<std::int32_t> followed_epoch_{-1};  // -1 unless it follows a known leader

  std::atomic<bool> catch_up_due_{false};
  std::int64_t sealed_end_ = 0;  // a snapshot is due once it is applied
  std::optional<Donation> donation_;
  bool donation_requested_ = false;
  std::optional<Donors> donors_;  // once this leadership has asked its followers
  std::atomic<bool> replay_failing_{false};
  bool trimming_ = false;
  std::int64_t trim_to_ = 0;  // deleted_below(), once no restore can undo the deletion

  AppendQueue queue_;
  Writes writes_ = Writes::open;
  bool submit_posted_ = false;
  bool round_running_ = false;
  bool awaiting_log_ = false;
  std::optional<std::uint64_t> rewound_in_;  // the opening whose rewind_offsets() has succeeded
  bool checking_start_ = false;
  bool rewinding_ = false;
  bool watching_transactions_ = false;
  std::int64_t orphans_below_ = 0;  // transactions that began below it are old enough to check
};

}  // namespace varve::inline v0::stream
