// Inquiry: gathers the evidence about replicas that were set aside.
#pragma once

#include <cstdint>
#include <functional>

#include "cluster/node/base/node_core.hpp"
#include "cluster/planning/disposal.hpp"
#include "stream/partition/partition_ports.hpp"

namespace varve::inline v0::cluster {

// For one thread, which is not the strand. All members block until the node closes at the latest.
class Inquiry {
 public:
  // Any thread.
  struct Ports {
    std::function<void(Done<Status>)> sync_metadata{};
    // These two ask the leader: where its log on disk begins, and where an epoch ends there.
    std::function<void(const TopicPartition&, Done<stream::OffsetResult>)> find_local_start{};
    std::function<void(const stream::EndOfEpoch&, Done<stream::OffsetResult>)> find_epoch_end{};
  };

  // `tiering` may be null.
  Inquiry(NodeCore& core, const Ports& ports, stream::Tiering* tiering)
      : core_(core), ports_(ports), tiering_(tiering) {}

  // Call it first.
  Result<void> sync_metadata();

  enum class Reach : std::uint8_t { local, remote };  // the second asks the leader and the store
  Result<Disposal> judge(const RetiredReplica& copy, Reach reach);
  // The offset below which the copy's records are known to be archived without asking the store.
  Offset archived_below(const RetiredReplica& copy) const;

 private:
  DisposalEvidence::Partition describe(const LocalReplica& replica) const;
  Result<DisposalEvidence::Leader> ask_leader(const LocalReplica& replica, const Log& log,
                                              Offset committed) const;

  NodeCore& core_;
  const Ports& ports_;
  stream::Tiering* const tiering_;
  MetadataPtr metadata_;
  std::uint32_t metadata_generation_ = 0;
};

}  // namespace varve::inline v0::cluster
