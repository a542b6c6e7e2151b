// WriteQueue: appends and truncations on their way to the log, in order, one job at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "raft/consensus/state_store.hpp"

namespace varve::inline v0::raft {

// One job stores, and one proposal carries, about this much. Without a limit a nearly full disk
// would never store anything, although committing is what lets retention free space.
inline constexpr std::uint64_t batch_bytes_max = 4u << 20;

class WriteQueue {
 public:
  class Listener {
   public:
    // The entries up to `last_index` are written but not synced. Only if start() asked for it.
    virtual void on_written(std::uint64_t last_index) = 0;
    // They are durable, except those that allow caching. `appends`: how many calls of append() this
    // completes.
    virtual void on_synced(std::uint64_t last_index, std::size_t appends) = 0;
    virtual void on_disk_full() = 0;

   protected:
    ~Listener() = default;
  };

  WriteQueue(ReplicaHost& host, ReplicaLog& log, const StateStore& state, ReplicaControl& control,
             Listener& listener) noexcept
      : host_(host), log_(log), state_(state), control_(control), listener_(listener) {}

  // The entries' bytes must stay valid until on_synced() reports them, or clear().
  void append(std::span<const WireEntry> entries, std::uint64_t last_index);
  // Deletes the entries from `index` on.
  void truncate(std::uint64_t index);

  bool can_start() const noexcept { return job_ == nullptr && !writes_.empty(); }
  // Starts a job. Requires can_start().
  void start(bool reports_written);
  // Retries a job that found the disk full.
  void tick();
  // Drops all writes. The result of a running job is ignored.
  void clear() noexcept;

  bool storing() const noexcept { return job_ != nullptr || !writes_.empty(); }
  std::uint64_t unstored_bytes() const noexcept { return unstored_bytes_; }
  bool has_job() const noexcept { return job_ != nullptr; }
  std::uint64_t job_age_ms() const { return job_ != nullptr ? host_.now_ms() - job_since_ms_ : 0; }
  bool disk_is_full() const noexcept { return disk_is_full_; }
  // What was lacking then, which may also be memory or descriptors. Empty if it is not known.
  const std::string& shortage() const noexcept { return shortage_; }
  bool has_appended() const noexcept { return has_appended_; }  // ever

 private:
  struct Write {
    std::vector<ReplicaEntry> entries{};
    std::vector<std::vector<std::byte>> bodies{};  // of the entries without records
    std::optional<std::uint64_t> truncate{};       // instead of entries
    std::size_t appended = 0;                      // of the entries, before the disk was full
    bool announced = false;                        // the host knows of the truncation
    std::uint64_t bytes = 0;
    std::uint64_t last_index = 0;  // of the log afterwards
    bool needs_sync = true;
  };
  struct Job final : StoreJob {
    explicit Job(WriteQueue& owner) noexcept : queue(owner) {}
    void append() override { queue.write(*this); }
    void sync() override { queue.sync(*this); }
    void finish() override;

    WriteQueue& queue;
    std::vector<Write> writes{};
    bool reports_written = false;
    bool written = false;
    std::uint64_t last_index = 0;
    Result<void> result{};
  };

  void run() { host_.store(job_); }
  void write(Job& job);
  void sync(Job& job);
  void finish(Job& job);

  ReplicaHost& host_;
  ReplicaLog& log_;
  const StateStore& state_;
  ReplicaControl& control_;
  Listener& listener_;
  std::vector<Write> writes_;
  std::shared_ptr<Job> job_{};
  std::uint64_t unstored_bytes_ = 0;
  std::uint64_t job_since_ms_ = 0;
  std::uint64_t retry_at_ms_ = 0;  // 0: the job is running
  bool disk_is_full_ = false;
  std::string shortage_;
  bool has_appended_ = false;
};

}  // namespace varve::inline v0::raft
