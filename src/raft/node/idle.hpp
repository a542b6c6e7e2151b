// Idle: a replicator that takes part in nothing, for whoever wants to have the log of a replica to
// itself.
#pragma once

#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

class Idle final : public Replicator {
 public:
  Result<void> start(ReplicaLog& log) override {
    log_ = &log;
    return {};
  }
  void stop() noexcept override {}
  Result<OffsetRange> append(const ReplicaEntry&, Ack) override { return Errc::not_leader; }
  Result<Offset> read_barrier(std::chrono::milliseconds) override { return Errc::not_leader; }
  Replication status() const override { return {}; }
  bool supports_compaction() const noexcept override { return true; }
  bool supports_checkpoints() const noexcept override { return true; }
  bool expects_skipped_records() const noexcept override { return true; }
  ReplicaLog& log() const { return *log_; }

 private:
  ReplicaLog* log_ = nullptr;
};

}  // namespace varve::inline v0::raft
