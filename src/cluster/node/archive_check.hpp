// ArchiveCheck: whether a tiered replica that is to be deleted has records that its archive lacks.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "cluster/node/node_core.hpp"
#include "stream/partition/partition_ports.hpp"

namespace varve::inline v0::cluster {

// It is to a move or a rebuild what stream::ResetGate is to replication. For the strand.
class ArchiveCheck {
 public:
  // `on_progress` is called when advance() is worth calling again.
  ArchiveCheck(NodeCore& core, const stream::PartitionPorts& ports,
               std::function<void(const GroupId&)> on_progress)
      : core_(core), ports_(ports), on_progress_(std::move(on_progress)) {}

  // The replica has a leader, which notices if it has another history.
  void note_leader(const GroupId& group) { led_.insert(group); }
  // Drops the result, because the replica is opened again.
  void restart(const GroupId& group) { checks_.erase(group); }
  // The replica is deleted or replaced.
  void cancel(const GroupId& group) {
    restart(group);
    led_.erase(group);
  }

  enum class InOutage : std::uint8_t { wait, keep };
  struct Verdict {
    bool waiting = false;
    std::optional<std::string> keep_because{};
  };
  // The replica is closed.
  Verdict advance(const LocalReplica& replica, InOutage in_outage);

 private:
  struct Check {
    bool running = false;
    bool unreadable = false;  // an error is the replica's, not the store's
    std::optional<Result<OffsetRange>> found{};
    Clock::time_point retry_at{};
  };

  void confirm_not_tiered(const LocalReplica& replica, const std::shared_ptr<Check>& check);
  void start_comparison(const LocalReplica& replica, const std::shared_ptr<Check>& check);
  void finish(const LocalReplica& replica, Check& check, Check outcome);
  // Blocks, so it is not for the strand.
  Check examine(const LocalReplica& replica, stream::Deletions deletions,
                const stream::OffsetResult& leader_start) const;

  NodeCore& core_;
  const stream::PartitionPorts& ports_;
  const std::function<void(const GroupId&)> on_progress_;
  std::map<GroupId, std::shared_ptr<Check>> checks_;
  std::set<GroupId> led_;
};

}  // namespace varve::inline v0::cluster
