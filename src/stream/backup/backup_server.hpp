// BackupServer: one node's part in the backups that are running.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/api/requests.hpp"
#include "stream/backup/backup_tables.hpp"
#include "stream/backup/commit_gate.hpp"
#include "stream/backup/partition_copy.hpp"
#include "stream/backup/prepared_log.hpp"

namespace varve::inline v0::stream {

// They are valid during a call, and in the callbacks of their own writes.
struct CoordinatorStores {
  const Store& groups;
  CommitGate& transactions;
  const Store& producer_ids;
};

// Any thread; no member blocks. All backups together occupy at most one worker with disk work.
class VARVE_EXPORT BackupServer {
 public:
  static constexpr std::size_t backups_max = 4;

  struct Ports {
    // The entries of a single node's `_metadata`.
    std::function<Result<Store::Changes>()> metadata{};
    // Completes when they include all changes that were acknowledged before.
    std::function<void(const Done<Status>&)> sync = [](const Done<Status>& done) { done({}); };
  };

  explicit BackupServer(Context& context) : context_(context), disk_(context.executor) {}

  // Once the executor runs, and before the first request. Deletes what a crash has left.
  void start(Ports ports);

  void serve(Sent<CoordinatorBackup>& sent, const CoordinatorStores& stores);
  void serve(Sent<PartitionBackup>& sent, const std::shared_ptr<Partition>& partition,
             const Catalog& catalog);

  // Unlike the other members, it may wait for the disk.
  void list_holds(Holds& all);

 private:
  using Reply = Done<BackupReply>;

  struct Lease {
    std::weak_ptr<Partition> partition{};  // which has the hold
    // A former leader gets no `release`, while other partitions keep its session alive.
    Clock::time_point expires = Clock::now() + backup_lease;
    // Once the hold has yielded: where it began. Only `hold` then begins another.
    std::optional<Offset> yielded_from{};
  };
  struct Cut {
    std::uint32_t attempt = 0;
    std::uint64_t pause = 0;
    bool is_valid = false;  // the pause lasted until `resume`
    std::shared_ptr<const BackupTables> tables{};
  };
  // What the session's log was last filled with.
  struct Copy {
    std::string topic{};  // empty for a table
    LinkedSegments linked{};
    Clock::time_point since = Clock::now();
  };
  struct Session {
    PreparedLog* log = nullptr;  // used on `disk_`
    Clock::time_point expires{};
    std::map<TopicPartition, Lease> leases{};
    TopicPartition prepared{};  // whose records `log` has
    Copy copy{};
    bool has_yielded = false;
    std::optional<Cut> cut{};  // on the coordinator, from `begin` to `release`
  };

  // These require the lock, and renew the lease.
  Session* find(const BackupStep& step);
  Result<Session*> find_or_add(const BackupStep& step);
  Cut* find_cut(const BackupStep& step);

  Result<BackupAnswer> begin(const BackupStep& step);
  void pause(const BackupStep& step, const CoordinatorStores& stores, const Reply& done);
  Result<BackupAnswer> capture(const BackupStep& step, const CoordinatorStores& stores);
  Result<BackupAnswer> resume(const BackupStep& step, CommitGate& gate);
  void begin_hold(const BackupStep& step, const std::shared_ptr<Partition>& partition,
                  const Reply& done);
  Result<BackupAnswer> lease(const BackupStep& step, const std::shared_ptr<Partition>& partition,
                             const BackupHold& hold);
  // Renews the lease, and returns whether its hold has yielded.
  bool has_yielded(const BackupStep& step);
  void open_archived(const BackupStep& step, const Partition& partition, const PartitionView& view,
                     const Reply& done);
  void yield(std::uint64_t backup, const TopicPartition& id);
  void report(Findings& all);
  void serve_common(const BackupStep& step, const Reply& done);
  void schedule_expiry();

  // These run on `disk_`.
  Result<BackupAnswer> prepare_table(const BackupStep& step);
  Result<BackupAnswer> prepare_partition(const BackupStep& step, const Partition& partition,
                                         const PartitionView& view, bool compacted);
  Result<BackupAnswer> prepare_archived(const BackupStep& step, const PartitionView& view,
                                        const Result<ArchivedPart>& part);
  Result<BackupAnswer> prepare(const BackupStep& step, const PreparedLog::Write& write);
  void note_copy(const BackupStep& step, LinkedSegments linked = {});
  Result<BackupAnswer> read(const BackupStep& step);
  Result<BackupAnswer> release(const BackupStep& step);
  void expire();

  Context& context_;
  const Strand disk_;
  Ports ports_;
  std::vector<PreparedLog> logs_;
  std::mutex mutex_;
  std::map<std::uint64_t, Session> sessions_;
  FindingSource findings_{context_.findings, [this](Findings& all) { report(all); }};
};

}  // namespace varve::inline v0::stream
