// The workload and the checks of `--with queues`: delayed redelivery and dead letters.
#pragma once

#include <map>
#include <string>

#include "cluster_sim/ledger.hpp"
#include "varve/stream/broker.hpp"
#include "varve/stream/share_consumer.hpp"

namespace varve::cluster_sim {

struct World;

// What the workers have done with each record. It reports a contradiction with violate().
class QueueLedger {
 public:
  // What the workers do with every job.
  enum class Freeze : std::uint8_t { delay, reject };

  void freeze(Freeze how, Time until) {
    freeze_ = how;
    frozen_until_ = until;
  }
  // Checks a delivery, and commits a verdict on it.
  Result<void> work_on(Ledger& ledger, stream::ShareConsumer& consumer,
                       const stream::SharedMessage& message, RecordId id);
  void see_dead_letter(const Ledger& ledger, const RecordView& letter);
  std::optional<RecordId> first_unfinished(const Ledger& ledger) const;

  void drop_promises();  // after a restore
  // A new coordinator with a wrong date may end delays early.
  void distrust_clocks() { trusts_clocks_ = false; }

 private:
  friend class JobLocks;

  struct Lock {
    int node = 0;
    Time until{};
  };
  struct Job {
    std::string origin{};  // topic, partition and offset
    bool is_owed = false;
    bool may_be_accepted = false;
    bool may_be_rejected = false;
    bool is_dead_letter = false;
    std::uint32_t released_delivery = 0;
    Time due{};  // of the deliveries after that one
  };

  std::map<RecordId, Job> jobs_;
  std::map<RecordId, Lock> locks_;
  bool trusts_clocks_ = true;
  Freeze freeze_{};
  Time frozen_until_{};
};

// The records that one share consumer has locked. No other may get them, also after a fail-over.
// Destroy it before the consumer, which releases them.
class JobLocks {
 public:
  JobLocks(World& world, int node) : world_(world), node_(node) {}
  JobLocks(const JobLocks&) = delete;
  JobLocks& operator=(const JobLocks&) = delete;
  ~JobLocks();

  void take(RecordId id, Time asked_at);
  void give_up(RecordId id);  // before its verdict is sent

 private:
  World& world_;
  const int node_;
};

// Counts the situation, if this node coordinates.
void notice_full_queue(stream::Broker& broker);
// Without `--with queues`, the group gets Kafka's rules: it skips records, and holds none.
// Call it before the topics exist, when no worker can give the group its defaults yet.
void set_up_queue(World& world);
void create_queue(World& world);
// The remedy for `queue-full`. Failing jobs fill the small budget, and so pace the queue.
void raise_queue_budget(World& world);
// Reads the dead-letter topic. Empty once every delivered record is accepted or there.
std::string queue_problem(World& world);

}  // namespace varve::cluster_sim
