// Ledger: what clients have sent, were promised and have seen. It uses no code of the broker.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster_sim/contents.hpp"
#include "stream/api/common.hpp"

namespace varve::cluster_sim {

using WriteId = std::size_t;  // a transaction, or a record outside one
using PartitionId = std::size_t;
using Fetched = std::map<std::int64_t, RecordId>;  // by offset

// Each member reports a contradiction with violate().
class Ledger {
 public:
  struct Partition {
    Topic topic{};
    int index = 0;
    Fetched records{};
    std::int64_t group_offset = -1;  // the highest acknowledged commit
    Time cached_until = topic.caches_writes ? simos::never : Time();
    std::int64_t deleted_end = 0;  // the highest acknowledged DeleteRecords
    std::int64_t synced_end = 0;   // after its last transactional record
    std::int64_t lost_end = 0;     // of the records that a power loss may have taken
    std::int64_t acknowledged_end = 0;
    std::int64_t excused_end = 0;  // of the offsets that may have become unreadable

    std::string name() const { return fmt::format("{}-{}", topic.name, index); }
    stream::TopicPartition address() const { return {topic.name, index}; }
    std::int64_t end() const { return records.empty() ? 0 : records.rbegin()->first + 1; }
  };

  struct Record {
    WriteId write = 0;
    PartitionId partition = 0;
    Shape shape{};
    Time sent_at{};
    std::int64_t offset_min = 0;
    std::int64_t offset = -1;
    bool may_be_deleted = false;
    bool is_excused = false;
    bool is_disregarded = false;
    bool was_consumed = false;
    bool was_shared = false;
    Time accepted_at = simos::never;
    int shared_to = 0;  // the node whose member has last got it, and when that member asked
    Time shared_at{};
    Time placed_at = simos::never;
    bool is_transactional = false;
    unsigned lost_on = 0;  // a bit for each node
    bool may_be_lost = false;
  };

  explicit Ledger(const std::vector<Topic>& topics);

  const std::vector<Partition>& partitions() const { return partitions_; }
  PartitionId find(std::string_view topic, std::uint32_t index) const;
  std::string describe(RecordId id) const;

  // Producers.
  WriteId begin_write(bool is_transaction);
  RecordId send(WriteId write, PartitionId to, const Shape& shape);
  void place(RecordId id, std::int64_t offset);
  void acknowledge_end(PartitionId of, std::int64_t end);
  void request_commit(WriteId write);
  void acknowledge(WriteId write);
  // The broker has said that it did not store the write.
  void refuse(WriteId write);

  // Readers.
  RecordId see(PartitionId in, const RecordView& read);
  RecordId see_uncommitted(PartitionId in, const RecordView& read);
  void see_range(PartitionId in, std::int64_t begin, std::int64_t end, const Fetched& found);
  void see_in_group(RecordId id) { records_[id].was_consumed = true; }
  void commit_offset(PartitionId of, std::int64_t offset);
  void see_in_share_group(RecordId id, int node, Time asked_at);
  // From now on the share group may have finished the record.
  void allow_finish(RecordId id) { records_[id].shared_to = 0; }
  void accept(RecordId id) { records_[id].accepted_at = scheduler().now(); }

  // Operators and faults.
  void allow_deletion(PartitionId in, std::int64_t end);
  void confirm_deletion(PartitionId in, std::int64_t end);
  // As a forced recovery does.
  void undo_deletions();
  // A full disk may delete the records sent before `time`, unless their topic is exempt.
  void allow_eviction(Time time) { evictable_before_ = time; }
  // These records may have become unreadable. Returns them.
  std::set<RecordId> excuse(PartitionId in, std::int64_t begin, std::int64_t end);
  // Later records of the topic are synced before they are acknowledged.
  void set_cached_until(std::string_view topic, Time time);
  // A replica loses its page cache. A record may be lost once most replicas have done so before they
  // had to sync it: by flush.ms, or for a transaction. Returns whether one may be lost now.
  bool lose_cache(PartitionId of, int node, Time synced_until);
  // Nothing is known any more of the partition's earlier records.
  void disregard(PartitionId id);
  // For a copy that took from `earlier` until now: only the promises of `earlier` hold.
  void keep_promises_of(const Ledger& earlier);
  void go_back_to(Ledger copy);

  const Record& record(RecordId id) const { return records_[id]; }
  // Whether it may have been acknowledged from the page cache, and nothing has forced a sync since.
  bool may_be_cached(RecordId id) const;
  bool may_be_gone(RecordId id) const;
  bool is_stored(RecordId id) const { return writes_[records_[id].write] == Fate::stored; }
  // Whether varve has to keep the record, and whether it also has to serve it.
  bool is_owed(RecordId id) const;
  // A queue holds back retention, so it must also get the records that would have expired.
  bool must_be_worked_on(RecordId id) const;
  bool must_be_readable(RecordId id) const { return is_owed(id) && !records_[id].is_excused; }
  bool may_be_lost(RecordId id) const { return records_[id].may_be_lost; }
  bool has_excuses(std::optional<PartitionId> in = std::nullopt) const;
  // After every partition was read to its end. A write can arrive after that, and be seen in part.
  void check_transactions(const std::function<void(PartitionId)>& read_again) const;
  std::optional<RecordId> first_undelivered(const Features& features) const;

 private:
  enum class Fate : std::uint8_t {
    open,     // not to be seen unless its commit is requested
    unknown,  // the first reader decides
    stored,
    dropped,
  };

  RecordId identify(PartitionId in, const RecordView& read) const;
  bool may_be_superseded(RecordId id) const;
  std::int64_t possible_end(PartitionId of) const;

  std::vector<Partition> partitions_;
  std::vector<Fate> writes_;
  std::vector<Record> records_;
  Time evictable_before_{};
};

}  // namespace varve::cluster_sim
