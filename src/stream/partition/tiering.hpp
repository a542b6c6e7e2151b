// What the broker knows of tiered storage. This header needs nothing of varve::tier.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/cluster.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/time_range.hpp"
#include "stream/partition/partition_holds.hpp"
#include "stream/table/table.hpp"

namespace varve::inline v0::stream {

class Partition;
struct PartitionView;

// One archived segment, ready to be read.
struct ArchivedPart {
  std::shared_ptr<PartitionLog> log{};
  std::vector<AbortedTransaction> aborted{};  // all that overlap it
  std::string name{};                         // of the object
  Task evict{};  // drops the cached copy, so that an object that was repaired is read again
  // Instead of `log`, if these offsets are in no readable object.
  std::optional<DamagedRange> damage{};
  std::string key{};  // within the store
};

// No two objects with different records have the same key.
struct ObjectKeys {
  std::vector<std::string> keys{};
  Offset end{};  // of the last one
};

// The history of one partition, which is listed when it is first needed. Any thread.
class PartitionArchive {
 public:
  virtual ~PartitionArchive() = default;

  // Records below it are deleted. Known even during an outage. Never blocks.
  virtual std::int64_t start_offset() const = 0;
  // The size of its objects; 0 until they have been listed. Never blocks.
  virtual std::uint64_t size_bytes() const = 0;

  // These five wait for the disk only. After configure(), the log's retention deletes only what is
  // archived. Objects are deleted in the background.
  virtual Result<void> configure(Log& log) = 0;
  virtual Result<void> set_retention(Log& log, const Retention& local, const Retention& total) = 0;
  virtual Result<void> truncate_prefix(std::int64_t offset) = 0;
  virtual void list_holds(const PartitionView& view, const std::string& topic, HoldList others,
                          Holds& all) = 0;
  // The log's records below it are known to be archived. Nullopt if that cannot be read.
  virtual std::optional<Offset> archived_end(const Log& log) const = 0;

  // The segment with `offset`. Unless it is cached, the result has no log, and `ready` is called
  // when another attempt is worthwhile. If the cache is full, `ready` is not called.
  virtual Result<ArchivedPart> try_open(std::int64_t offset, Task ready) = 0;

  // The result of find_offset(), if it is known not to depend on the store. Waits for the disk only.
  virtual std::optional<OffsetResult> find_locally(const PartitionView& view,
                                                   const ListOffset& request) const = 0;

  // The first part of a time range between `begin` and the view's local start. nullopt if it needs
  // the store; call it again from post(), with `may_wait`.
  virtual std::optional<TimeRangePart> find_range(const PartitionView& view,
                                                  const FindTimeRange& request, std::int64_t begin,
                                                  bool may_wait) = 0;

  // Runs `lookup` on a thread that may wait for the store, as the next five members do.
  virtual void post(Task lookup) = 0;
  virtual Result<ArchivedPart> open(std::int64_t offset) = 0;
  // Of the first objects that end after `offset`.
  virtual Result<ObjectKeys> keys_from(std::int64_t offset, std::size_t count_max) = 0;
  virtual Result<std::int64_t> find(Timestamp time, Log& local) = 0;
  virtual Result<std::optional<Timestamp>> max_timestamp() = 0;
  virtual Result<std::int64_t> end_offset(const Log& local) = 0;  // of what is uploaded

  // The store has changed: the next reader or upload lists it again, and listings that are under way
  // are not used. Never blocks.
  virtual void drop_listing() = 0;

  // The partition is closed for good. Ends its transfers.
  virtual void detach() = 0;
};

// Where a new log must begin so that it continues the archive of a lost one.
struct Continuation {
  std::string folder{};  // of the partition
  Offset end{};
  std::uint64_t history = 0;
  std::uint64_t origin = 0;
  bool has_all = true;  // the archive is known to have all records of the surviving log
};

// About a replica that was set aside.
struct CopyQuery {
  OffsetRange offsets{};  // its records that are not deleted
  Offset committed{};     // those below it are known to be committed
  Offset leader_start{};  // of the log on the leader's disk, before this call
  Retention total{};
};

struct ArchiveEvidence {
  // The smallest range with all of its records that should be in the archive, and are not.
  OffsetRange missing{};
  bool may_change = false;  // a leader has yet to begin or to complete a history
};

class Tiering {
 public:
  virtual ~Tiering() = default;

  // `topics` returns the broker's current topics.
  virtual Result<void> start(std::function<std::vector<TopicPtr>()> topics) = 0;
  // Ends all transfers and threads.
  virtual void stop() = 0;

  virtual Result<std::shared_ptr<PartitionArchive>> attach(std::weak_ptr<Partition> partition,
                                                           const std::string& folder) = 0;
  // Whether that log has been tiered, whatever its topic's settings say now.
  virtual bool was_tiered(Log& log) const = 0;

  // For a copy of a replica, without the store: the offset below which local retention has been
  // allowed to delete its records. It is 0 if the cluster may have been restored since the copy was
  // in use, because a restore does not bring deleted objects back. Waits for the disk only.
  virtual Offset archived_below(const Log& log) const = 0;

  // The next four members wait for the store.

  // `log` is a copy of that folder. Compare the result with the metadata's start offset afterwards,
  // because the records may have just expired. Downloads at most one object, and those read ahead.
  virtual Result<ArchiveEvidence> check_copy(const std::string& folder, const Log& log,
                                             const CopyQuery& query) = 0;
  // For a forced recovery. `survivor` is the replica that is left, or null. nullopt unless the
  // archive has committed records that it lacks.
  virtual Result<std::optional<Continuation>> find_continuation(const std::string& folder,
                                                                const Log* survivor) = 0;
  // Creates an empty log in the folder `into`, which must have none.
  virtual Result<void> create_log(const std::string& into, const Continuation& after) = 0;
  // On a single node, before a log is opened. If a tiered partition has lost its log, this creates
  // one that continues the archive.
  virtual Result<void> replace_lost_log(const std::string& folder) = 0;

  // Durably schedules the deletion of a topic's objects. Its partitions are closed.
  virtual Result<void> remove_topic(const TopicMetadata& topic) = 0;

  // See Broker::store_claim_id().
  virtual std::string claim_id() const = 0;
  virtual TierMetrics metrics() const = 0;
  // Whether TierMetrics::failing is positive. Unlike metrics(), it takes no lock of a log.
  virtual bool is_failing() const = 0;
};

// Checks that the store is this broker's, and rebuilds `metadata` and the partitions from it if
// that is requested. Returns null without TierOptions::store.
Result<std::unique_ptr<Tiering>> open_tiering(Context& context, Table& metadata);

// The cluster's metadata table, of which tiering uses the keys that begin with "tier/".
struct ClusterTierPorts {
  std::function<std::vector<KeyValue>(std::string_view prefix)> scan{};
  std::function<void(std::vector<KeyValue>, Done<Status>)> write{};  // fails unless is_controller()
  std::function<bool()> is_controller{};
  // Stores remote.storage.enable=true with the topic. Any node may ask.
  std::function<void(std::string topic, Done<Status>)> mark_tiered{};
  std::function<void(Done<Status>)> sync{};  // completes when this node has all earlier changes
  bool is_member = false;                    // it had joined its cluster before this start
  std::function<ClusterViewPtr()> cluster{};
};

// The same for a node of a cluster. It does not wait for the store or for a quorum. Instead of
// remove_topic(), use tier_erasure().
VARVE_EXPORT Result<std::unique_ptr<Tiering>> open_cluster_tiering(Context& context,
                                                                   ClusterTierPorts ports);

// A value of the catalog that each restore replaces. It is part of the broker's identity in its
// store, so a restored copy does not own that.
inline constexpr const char* restore_token_space = "tier";
inline constexpr const char* restore_token_name = "restore";
VARVE_EXPORT std::string restore_token_key();
VARVE_EXPORT std::string new_restore_token(const Context& context);

// In the metadata, until a deleted topic's objects are gone.
inline constexpr std::string_view erasure_prefix = "tier/deleted/";

// Add it to the write that deletes a tiered topic. The controller then deletes the topic's objects.
VARVE_EXPORT KeyValue tier_erasure(const TopicMetadata& topic);

}  // namespace varve::inline v0::stream
