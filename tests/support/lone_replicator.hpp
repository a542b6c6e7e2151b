// LoneReplicator: a replicator whose only replica is this one, for tests of what a replicated log
// does by itself.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "varve/log.hpp"
#include "varve/replicator.hpp"

namespace varve::test {

class LoneReplicator final : public Replicator {
 public:
  Result<void> start(ReplicaLog& log) override {
    log_ = &log;
    ++starts;
    return {};
  }
  void stop() noexcept override {
    log_ = nullptr;
    ++stops;
  }

  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override {
    const std::lock_guard lock(mutex_);
    if (!leads) return Error(Errc::not_leader, "another:1");
    if (refusal) return *std::exchange(refusal, std::nullopt);
    ReplicaEntry entry = batch;
    entry.epoch = epoch;
    const Offset begin = log_->end().offset;
    if (auto appended = log_->append({&entry, 1}); !appended) return appended.error();
    if (ack != Ack::os) {
      if (auto synced = log_->sync(); !synced) return synced.error();
    }
    if (agrees) log_->commit(log_->end().offset);
    return OffsetRange{begin, log_->end().offset};
  }

  void append_if(const ReplicaEntry& batch, const AppendOptions& options,
                 const SubmitHandler& done) override {
    if (!conditions) return Replicator::append_if(batch, options, done);
    const auto held = conditions(options);
    done(held ? append(batch, options.ack.value_or(Ack::quorum)) : held.error());
  }

  Result<Offset> read_barrier(std::chrono::milliseconds) override { return log_->end().offset; }
  Replication status() const override {
    Replication now;
    now.role = leads ? Replication::Role::leader : Replication::Role::follower;
    now.epoch = epoch;
    return now;
  }

  bool supports_compaction() const noexcept override { return compacts; }
  bool supports_checkpoints() const noexcept override { return checkpoints; }

  ReplicaLog& log() const { return *log_; }

  bool leads = true;
  std::optional<Error> refusal{};  // the result of the next append
  bool agrees = true;              // whether what is appended is agreed on at once
  bool compacts = false;
  bool checkpoints = true;
  std::function<Result<void>(const AppendOptions&)> conditions{};  // checks them; empty: it cannot
  Epoch epoch{1};
  int starts = 0;
  int stops = 0;

 private:
  std::mutex mutex_;
  ReplicaLog* log_ = nullptr;
};

}  // namespace varve::test
