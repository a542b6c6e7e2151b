// OverwrittenRecords: saves the records that a replica drops because its leader lacks them.
#pragma once

#include <memory>
#include <mutex>

#include "cluster/metadata/records.hpp"
#include "stream/base/context.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::cluster {

// Normally nobody has acknowledged them. But a follower cannot tell that from a leader that did so
// and then returned on an old snapshot of its disk. Any thread; all members block.
class OverwrittenRecords {
 public:
  explicit OverwrittenRecords(stream::Context& context) : context_(context) {}

  // Opens the log if it exists, so that its retention runs.
  void resume() { (void)open(false); }
  // While nothing changes the replica. A failure is logged, because replication must go on.
  void save(const LocalReplica& replica, OffsetRange offsets);
  // Erases the records of a replica whose topic was deleted. After a failure, retention does that.
  void erase(const LocalReplica& replica);
  // After all replicas.
  void close();

 private:
  Result<std::shared_ptr<Log>> open(bool creates);
  Result<void> copy(const LocalReplica& replica, OffsetRange offsets);
  Result<void> rewrite_without(const std::string& folder);

  stream::Context& context_;
  std::mutex writing_;  // before `mutex_`
  std::mutex mutex_;
  std::shared_ptr<Log> log_;
};

}  // namespace varve::inline v0::cluster
