// Collector: the only place that deletes a replica's folder.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/repair/inquiry.hpp"

namespace varve::inline v0::cluster {

struct Retirement {
  RetireReason reason = RetireReason::rebuilt;
  std::string detail{};  // for the operator, if that reason keeps the replica
  // Whether the caller's metadata is known to be new enough, and says that the topic is not tiered.
  bool is_untiered = false;
};

// A replica is set aside at once, so that its successor need not wait. It is deleted or quarantined
// when judge_copy() has the evidence.
class Collector {
 public:
  Collector(NodeCore& core, const stream::PartitionPorts& ports) : core_(core), ports_(ports) {}

  // These two before the strand runs.
  void connect(Inquiry::Ports ports) { inquiry_ports_ = std::move(ports); }
  Result<void> load();

  // For the strand.
  void tick();

  // The rest blocks, and is for any thread.

  // Takes away the folder of a closed replica, if it has one.
  Result<void> retire(const LocalReplica& replica, const Retirement& retirement);
  // Makes a hard-linked copy of an open replica that is about to drop its records below `end`.
  Result<void> set_aside(const LocalReplica& replica, RetireReason reason, Offset committed,
                         Offset end);
  // Adds the retired and the quarantined replicas.
  void list_holds(stream::Holds& all);

 private:
  struct Entry {
    RetiredReplica copy;
    std::int64_t bytes = 0;
    Clock::time_point retry_at{};
    Millis pause{0};
    bool has_warned = false;
    Clock::time_point since = Clock::now();
    Clock::time_point shrink_at{};  // at the earliest
    bool may_shrink = true;         // not after the archive was found to lack records
    bool must_shrink = false;
  };

  bool may_be_tiered(const LocalReplica& replica) const {
    return ports_.tiering && !replica.group.is_internal();
  }
  RetiredReplica name_copy(const LocalReplica& replica, RetireReason reason) const;
  Result<void> move_aside(const RetiredReplica& copy);
  Result<void> copy_aside(RetiredReplica copy);
  void add(const RetiredReplica& copy);
  void track(const RetiredReplica& copy);

  Result<void> collect(const std::vector<RetiredReplica>& due);
  void conclude(const RetiredReplica& copy, const Result<Disposal>& verdict);
  Result<void> remove(const RetiredReplica& copy);

  std::int64_t yield(const std::string& folder);
  Result<void> shrink(const std::vector<RetiredReplica>& copies);

  NodeCore& core_;
  const stream::PartitionPorts& ports_;
  Inquiry::Ports inquiry_ports_;
  bool collecting_ = false;  // for the strand
  bool shrinking_ = false;   // likewise; apart from collecting, which can wait for the store

  std::mutex files_mutex_;  // to change a retired folder; before `mutex_`
  std::mutex mutex_;
  std::map<std::string, Entry> entries_;  // by folder
};

// Deletes the folder `replica` + `suffix`, in which a replacement of that replica was being built.
Result<void> remove_draft(stream::Volume& volume, const std::string& replica,
                          std::string_view suffix);

}  // namespace varve::inline v0::cluster
