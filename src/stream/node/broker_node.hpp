// BrokerNode: owns the parts of one broker. It is a LocalNode or a ClusterNode.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/api/requests.hpp"
#include "stream/backup/backup_server.hpp"
#include "stream/base/broker_clock.hpp"
#include "stream/base/context.hpp"
#include "stream/base/timed_store.hpp"
#include "stream/node/hold_keeper.hpp"
#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// Only the directory of a cluster's node has this folder.
inline constexpr const char* node_folder = "_node";

// What NodeService needs from it. Any thread; only close() blocks.
class VARVE_EXPORT BrokerNode {
 public:
  BrokerNode(const BrokerNode&) = delete;
  BrokerNode& operator=(const BrokerNode&) = delete;
  virtual ~BrokerNode() = default;

  Context& context() { return context_; }
  BackupServer& backups() { return backups_; }
  const Tiering* tiering() const { return partition_ports_.tiering.get(); }  // may be null

  // From now on, `task` runs on a worker once a second, instead of any earlier one.
  void set_review(Task task) {
    const std::lock_guard lock(review_mutex_);
    review_ = std::move(task);
  }

  virtual Result<void> close() = 0;
  virtual Catalog& catalog() = 0;
  // Null if this node does not have the partition; missing() then gives the reason.
  virtual std::shared_ptr<Partition> find_partition(const TopicPartition& id) const = 0;
  virtual Status missing(const TopicPartition& id) const = 0;
  // Gives a client's request to this node's coordinator.
  virtual void coordinate(CoordinatorRequest sent) = 0;
  // These two ask the coordinator, wherever it is.
  virtual void describe_shares(const std::string& group, Done<ShareGroupDescription> done) = 0;
  virtual void find_readers(const FindReaders& request, Done<FindReaders::Reply> done) = 0;
  // Sets the numbers of topics, partitions, groups and open transactions.
  virtual void count(BrokerCounters& counters) const = 0;
  // All that keeps data on this node's disk. Unlike the other members, it waits for the disk.
  virtual Holds holds() = 0;

 protected:
  // `options` are those of prepare_options().
  BrokerNode(std::shared_ptr<Volume> volume, BrokerOptions options)
      : context_{std::move(options), std::move(volume), {}, {}, {}, {}} {
    if (auto& store = context_.options.tier.store)
      store = make_timed_store(store, context_.outcomes);
    partition_ports_.add_queue_holds = std::bind_front(&HoldKeeper::add_to, &hold_keeper_);
    partition_ports_.queue_use = std::bind_front(&HoldKeeper::use_of, &hold_keeper_);
    partition_ports_.review_holds = std::bind_front(&HoldKeeper::hurry, &hold_keeper_);
  }

  Holds holds_in(const std::vector<std::shared_ptr<Partition>>& partitions) {
    Holds all;
    for (const auto& partition : partitions) partition->list_holds(all);
    backups_.list_holds(all);
    hold_keeper_.list_holds(all);
    return all;
  }

  // From now on, the next two functions run periodically on a worker.
  void schedule_maintenance() {
    repeat(context_.options.expiration_interval, &BrokerNode::expire);
    repeat(std::chrono::seconds(5), &BrokerNode::close_idle_files);
    repeat(std::chrono::seconds(1), &BrokerNode::review);
    repeat(HoldKeeper::interval, &BrokerNode::review_holds);
    if (context_.clock) repeat(std::chrono::seconds(5), &BrokerNode::report_clock);
  }
  virtual void expire() = 0;
  virtual void close_idle_files() = 0;

  Context context_;
  PartitionPorts partition_ports_;

 private:
  void report_clock() { context_.clock->report(context_); }

  void review_holds() { hold_keeper_.review(); }

  void review() {
    const std::unique_lock lock(review_mutex_, std::try_to_lock);
    if (!lock || context_.closed) return;
    context_.outcomes->review(context_);
    if (review_) review_();
  }

  void repeat(Clock::duration interval, void (BrokerNode::*work)()) {
    context_.executor.at(Clock::now() + interval, [this, interval, work] {
      context_.executor.post([this, interval, work] {
        repeat(interval, work);
        (this->*work)();
      });
    });
  }

  BackupServer backups_{context_};
  HoldKeeper hold_keeper_{*this, context_};
  std::mutex review_mutex_;
  Task review_;
};

}  // namespace varve::inline v0::stream
