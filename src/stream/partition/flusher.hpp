// Flusher: decides when the logs of a single node are synced, and wakes those who wait for that.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/partition/partition_log.hpp"

namespace varve::inline v0::stream {

class Partition;
class PartitionState;

// One for each broker. A log is synced at once if a request or a watcher waits for it, and otherwise
// after BrokerOptions::flush_delay. All logs that are due share one sync of the journal. Those
// that it does not cover sync their own files, in parallel.
class Flusher {
 public:
  // A partition's entry. It has its own lock, so partitions do not contend.
  class Member {
   public:
    // Called on any thread. That log is not synced again.
    using OnFailure = std::function<void(const std::shared_ptr<PartitionLog>&, const Error&)>;

    // `owner` owns `state` and this object, and is kept alive while a sync is due.
    Member(Partition& owner, PartitionState& state, OnFailure on_failure)
        : owner_(owner), state_(state), on_failure_(std::move(on_failure)) {}

   private:
    friend class Flusher;

    Partition& owner_;
    PartitionState& state_;
    const OnFailure on_failure_;

    std::mutex mutex_;
    std::shared_ptr<PartitionLog> log_;
    std::multimap<std::int64_t, Done<Status>> waiters_;  // by the end offset that they wait for
    bool syncing_ = false;
    bool scheduled_ = false;
  };

  explicit Flusher(Context& context) : context_(context) {}

  // On the partition's strand. Without a log, waiters fail with the partition's status.
  void log_replaced(Member& member);
  void appended(Member& member);
  // Calls `done` once the high watermark has reached `end`.
  void when_visible(Member& member, std::int64_t end, Done<Status> done);

  // On any thread. Syncs what is waiting for the delay.
  void hurry(Member& member);

 private:
  using Lock = std::unique_lock<std::mutex>;

  struct Due {
    Member* member = nullptr;
    std::shared_ptr<Partition> owner{};
    std::shared_ptr<PartitionLog> log{};
    std::int64_t end = 0;  // of what the shared sync is to cover
  };

  // `task_ends`: see Executor::post_next.
  bool start(Member& member, Lock& lock, bool task_ends = false);
  void start_delayed();
  void sync_shared();
  void sync_alone(const Due& due);
  void finish(const Due& due);
  static void wake_waiters(Member& member);

  Context& context_;
  std::mutex mutex_;  // taken after a member's
  std::vector<Due> due_;
  bool sharing_ = false;  // sync_shared() is posted, or waits for the journal
  std::vector<std::pair<Member*, std::weak_ptr<Partition>>> delayed_;
};

}  // namespace varve::inline v0::stream
