// BackupClient: sends the steps of one backup, retries them, and renews its leases.
#pragma once

#include <map>
#include <span>
#include <vector>

#include "stream/backup/backup_messages.hpp"
#include "stream/base/executor.hpp"
#include "varve/stream/backup.hpp"

namespace varve::inline v0::stream {

// One thread at a time. All members block. The arguments of the constructor are borrowed.
class BackupClient {
 public:
  BackupClient(const BackupChannel& channel, const BackupOptions& options);
  BackupClient(const BackupClient&) = delete;
  BackupClient& operator=(const BackupClient&) = delete;
  ~BackupClient();  // releases all that is held

  // Checks that the broker responds, and that it is the one in BackupOptions::directory.
  Result<void> connect();
  void next_attempt() { ++attempt_; }

  // An error names its partition. The outer one is the channel's, or ECANCELED.
  Result<std::vector<Result<BackupAnswer>>> ask_all(const std::vector<BackupStep>& steps);
  Result<BackupAnswer> ask(const BackupStep& step);

  // For long local work: renews the leases. Errors: ECANCELED.
  Result<void> keep_alive();
  // Pauses as BackupOptions::time_percent demands for the work since the last call.
  void rest();
  void report_progress(std::uint64_t done, std::uint64_t total);

  // These ignore errors: a lease ends by itself, and `prepare` notices if that has done harm.
  void renew_if_due();
  void release(const TopicPartition& partition);
  void release_all();

 private:
  Result<BackupResponse> exchange(std::span<const BackupStep> steps);
  Result<BackupResponse> exchange_with_retries(std::span<const BackupStep> steps);
  void tell_holders(BackupAction action);

  const BackupChannel& channel_;
  const BackupOptions& options_;
  const std::uint64_t id_;
  std::uint32_t attempt_ = 0;
  // The nodes that have state of this backup, by partition. The one without a topic is the
  // coordinator. The value says whether to renew it, which would also begin a hold.
  std::map<TopicPartition, bool> held_;
  Clock::time_point rested_ = Clock::now();
  Clock::time_point renewed_ = Clock::now();
};

}  // namespace varve::inline v0::stream
