#include "cluster_sim/ledger.hpp"

#include <algorithm>
#include <bit>

namespace varve::cluster_sim {
namespace {

constexpr const char* nothing_is_lost = "nothing acknowledged is lost";
constexpr const char* transactions_are_whole = "transactions are whole";

}  // namespace

Ledger::Ledger(const std::vector<Topic>& topics) {
  for (const Topic& topic : topics)
    for (int index = 0; index < topic.partitions; ++index) partitions_.push_back({topic, index});
}

PartitionId Ledger::find(std::string_view topic, std::uint32_t index) const {
  PartitionId first = 0;
  while (partitions_.at(first).topic.name != topic) ++first;
  return first + index;
}

std::string Ledger::describe(RecordId id) const {
  const Record& record = records_[id];
  return fmt::format("record {} (offset {} of {}, sent at {} ms)", id, record.offset,
                     partitions_[record.partition].name(),
                     (record.sent_at - simos::boot_time) / 1ms);
}

WriteId Ledger::begin_write(bool is_transaction) {
  writes_.push_back(is_transaction ? Fate::open : Fate::unknown);
  return writes_.size() - 1;
}

RecordId Ledger::send(WriteId write, PartitionId to, const Shape& shape) {
  records_.push_back({write, to, shape, scheduler().now(), partitions_[to].end()});
  records_.back().is_transactional = writes_[write] == Fate::open;
  return records_.size() - 1;
}

void Ledger::place(RecordId id, std::int64_t offset) {
  Record& record = records_[id];
  if (record.may_be_lost) {
    std::int64_t& lost_end = partitions_[record.partition].lost_end;
    lost_end = std::max(lost_end, offset + 1);
    record.offset = std::max(record.offset, offset);
    return;
  }
  record.placed_at = std::min(record.placed_at, scheduler().now());
  if (record.offset >= 0 && record.offset != offset)
    violate("no record is repeated", fmt::format("{} is also at {}", describe(id), offset));
  record.offset = offset;
  std::int64_t& synced_end = partitions_[record.partition].synced_end;
  if (record.is_transactional) synced_end = std::max(synced_end, offset + 1);
  const RecordId owner = partitions_[record.partition].records.emplace(offset, id).first->second;
  if (owner != id) violate(nothing_is_lost, describe(id) + " replaces " + describe(owner));
  if (offset < record.offset_min)
    violate("offsets do not go back",
            fmt::format("{} is below {}", describe(id), record.offset_min));
}

void Ledger::acknowledge_end(PartitionId of, std::int64_t end) {
  partitions_[of].acknowledged_end = std::max(partitions_[of].acknowledged_end, end);
}

void Ledger::request_commit(WriteId write) {
  if (writes_[write] == Fate::open) writes_[write] = Fate::unknown;
}

void Ledger::acknowledge(WriteId write) {
  if (std::exchange(writes_[write], Fate::stored) == Fate::dropped)
    violate(transactions_are_whole, "a reader has passed over a transaction that then committed");
}

void Ledger::refuse(WriteId write) {
  if (std::exchange(writes_[write], Fate::dropped) == Fate::stored)
    violate("a refused write has no effect", fmt::format("a reader has got write {}", write));
}

RecordId Ledger::identify(PartitionId in, const RecordView& read) const {
  const RecordId id = id_of(read).value_or(records_.size());
  const Partition& partition = partitions_[in];
  if (id >= records_.size() || records_[id].partition != in ||
      !Contents(id, partition.index, records_[id].shape).matches(read) ||
      (!partition.topic.has_append_times &&
       read.timestamp != Timestamp(records_[id].shape.timestamp * 1ms)))
    violate("records are unchanged",
            fmt::format("offset {} of {}", read.offset.value, partition.name()));
  return id;
}

RecordId Ledger::see_uncommitted(PartitionId in, const RecordView& read) {
  const RecordId id = identify(in, read);
  if (!records_[id].is_transactional) return see(in, read);
  if (!records_[id].is_disregarded) place(id, static_cast<std::int64_t>(read.offset.value));
  return id;
}

RecordId Ledger::see(PartitionId in, const RecordView& read) {
  const RecordId id = identify(in, read);
  const auto offset = static_cast<std::int64_t>(read.offset.value);
  if (records_[id].is_disregarded) return id;
  Fate& fate = writes_[records_[id].write];
  if (fate == Fate::open || fate == Fate::dropped)
    violate("open, aborted and undone writes stay hidden",
            fmt::format("{} is at {}", describe(id), offset));
  fate = Fate::stored;
  place(id, offset);
  return id;
}

void Ledger::see_range(PartitionId in, std::int64_t begin, std::int64_t end, const Fetched& found) {
  const Fetched& known = partitions_[in].records;
  for (auto at = known.lower_bound(begin); at != known.end() && at->first < end; ++at) {
    const Record& record = records_[at->second];
    if (found.contains(at->first) || record.is_excused || may_be_gone(at->second)) continue;
    if (std::exchange(writes_[record.write], Fate::dropped) == Fate::stored)
      violate(nothing_is_lost, fmt::format("[{}, {}) lacks {}", begin, end, describe(at->second)));
  }
}

void Ledger::commit_offset(PartitionId of, std::int64_t offset) {
  Partition& partition = partitions_[of];
  // The group may yet be rewound.
  if (partition.lost_end > 0) offset = std::min(offset, partition.end());
  for (auto at = partition.records.lower_bound(partition.group_offset);
       at != partition.records.end() && at->first < offset; ++at)
    if (!records_[at->second].was_consumed && must_be_readable(at->second))
      violate("a group skips no record", describe(at->second));
  partition.group_offset = std::max(partition.group_offset, offset);
}

void Ledger::see_in_share_group(RecordId id, int node, Time asked_at) {
  if (records_[id].accepted_at < asked_at && !records_[id].may_be_lost)
    violate("an accepted record is not delivered again", describe(id));
  records_[id].was_shared = true;
  records_[id].shared_to = node;
  records_[id].shared_at = asked_at;
}

void Ledger::allow_deletion(PartitionId in, std::int64_t end) {
  for (Record& record : records_)
    if (record.partition == in && std::max(record.offset, record.offset_min) < end)
      record.may_be_deleted = true;
}

void Ledger::confirm_deletion(PartitionId in, std::int64_t end) {
  partitions_[in].deleted_end = std::max(partitions_[in].deleted_end, end);
}

void Ledger::undo_deletions() {
  for (Partition& partition : partitions_) partition.deleted_end = 0;
}

std::set<RecordId> Ledger::excuse(PartitionId in, std::int64_t begin, std::int64_t end) {
  partitions_[in].excused_end = std::max(partitions_[in].excused_end, end);
  std::set<RecordId> excused;
  for (RecordId id = 0; id < records_.size(); ++id) {
    Record& record = records_[id];
    const bool within =
        record.offset < 0 ? record.offset_min < end : record.offset >= begin && record.offset < end;
    if (record.partition != in || !within) continue;
    record.is_excused = true;
    if (record.offset >= 0) excused.insert(id);
  }
  return excused;
}

void Ledger::set_cached_until(std::string_view topic, Time time) {
  for (Partition& partition : partitions_)
    if (partition.topic.name == topic) partition.cached_until = time;
}

bool Ledger::may_be_cached(RecordId id) const {
  const Record& record = records_[id];
  const Partition& partition = partitions_[record.partition];
  return !record.is_transactional && record.sent_at < partition.cached_until &&
         (record.offset < 0 || record.offset >= partition.synced_end);
}

bool Ledger::lose_cache(PartitionId of, int node, Time synced_until) {
  Partition& partition = partitions_[of];
  const Topic& topic = partition.topic;
  if (2 * topic.write_quorum <= topic.replicas) return false;
  bool may_have_lost = false;
  for (RecordId id = 0; id < records_.size(); ++id) {
    Record& record = records_[id];
    if (record.partition != of || record.may_be_lost || !may_be_cached(id) ||
        record.placed_at < synced_until - topic.flush_ms * 1ms)
      continue;
    record.lost_on |= 1u << node;
    if (2 * std::popcount(record.lost_on) <= topic.replicas) continue;
    count("ledger.may_be_lost");
    may_have_lost = record.may_be_lost = record.may_be_deleted = true;
    partition.lost_end = std::max(partition.lost_end, record.offset + 1);
    if (!record.is_disregarded) partition.records.erase(record.offset);
  }
  if (!may_have_lost) return false;
  partition.group_offset = std::min(partition.group_offset, partition.end());
  partition.acknowledged_end = std::min(partition.acknowledged_end, partition.end());
  for (Record& record : records_)
    if (record.partition == of) record.offset_min = std::min(record.offset_min, partition.end());
  return true;
}

void Ledger::disregard(PartitionId id) {
  for (Record& record : records_)
    if (record.partition == id)
      record.is_disregarded = record.may_be_deleted = record.is_excused = true;
  partitions_[id].records.clear();
  partitions_[id].synced_end = partitions_[id].deleted_end = partitions_[id].acknowledged_end = 0;
}

void Ledger::keep_promises_of(const Ledger& earlier) {
  for (WriteId write = 0; write < writes_.size(); ++write) {
    const bool was_stored =
        write < earlier.writes_.size() && earlier.writes_[write] == Fate::stored;
    if (writes_[write] == Fate::stored && !was_stored) writes_[write] = Fate::unknown;
  }
  for (RecordId id = 0; id < records_.size(); ++id) {
    const Record before = id < earlier.records_.size() ? earlier.records_[id] : Record();
    records_[id].offset = before.offset;
    records_[id].accepted_at = before.accepted_at;
  }
  partitions_ = earlier.partitions_;
}

void Ledger::go_back_to(Ledger copy) {
  copy.writes_.resize(writes_.size() + 1, Fate::dropped);
  for (RecordId id = copy.records_.size(); id < records_.size(); ++id)
    copy.records_.push_back(
        {writes_.size(), records_[id].partition, records_[id].shape, records_[id].sent_at});
  *this = std::move(copy);
}

bool Ledger::may_be_superseded(RecordId id) const {
  const Record& old = records_[id];
  return std::any_of(records_.rbegin(), records_.rend(), [&](const Record& other) {
    const Fate fate = writes_[other.write];
    return &other != &old && other.partition == old.partition && other.shape.key == old.shape.key &&
           (other.offset < 0 || other.offset > old.offset) &&
           (fate == Fate::stored || fate == Fate::unknown);
  });
}

// Recent records without a reply may be stored after the last known one.
std::int64_t Ledger::possible_end(PartitionId of) const {
  constexpr std::int64_t unknown_offsets_max = 8;
  const Partition& partition = partitions_[of];
  const Time since = partition.records.empty()
                         ? Time()
                         : records_[partition.records.rbegin()->second].sent_at - 15s;
  std::int64_t end = std::max(partition.end(), partition.lost_end) + unknown_offsets_max;
  for (auto at = records_.rbegin(); at != records_.rend() && at->sent_at >= since; ++at)
    if (at->partition == of && at->offset < 0 && writes_[at->write] != Fate::dropped) ++end;
  return end;
}

bool Ledger::may_be_gone(RecordId id) const {
  // Retention counts whole files. An archived segment of about ten records takes 25 KB.
  constexpr std::int64_t offset_bytes_max = 3000;
  const Record& record = records_[id];
  const Topic& topic = partitions_[record.partition].topic;
  return record.may_be_deleted ||
         (record.sent_at < evictable_before_ && !topic.is_compacted && !topic.is_tiered) ||
         (topic.retention_ms >= 0 &&
          scheduler().now() - record.sent_at >= (topic.retention_ms - 2) * 1ms) ||
         (topic.retention_bytes >= 0 &&
          (possible_end(record.partition) - record.offset) * offset_bytes_max >=
              topic.retention_bytes) ||
         (topic.is_compacted && record.shape.value_bytes < 0 &&
          scheduler().now() - record.sent_at >= (topic.tombstone_ms - 2) * 1ms) ||
         (topic.is_compacted && may_be_superseded(id));
}

bool Ledger::is_owed(RecordId id) const {
  return writes_[records_[id].write] == Fate::stored && !may_be_gone(id);
}

// An archive or a restore may lose an expired record without an excuse.
bool Ledger::must_be_worked_on(RecordId id) const {
  const Record& record = records_[id];
  const Topic& topic = partitions_[record.partition].topic;
  if (topic.is_compacted || topic.is_tiered || may_be_lost(id)) return must_be_readable(id);
  return writes_[record.write] == Fate::stored && !record.may_be_deleted && !record.is_excused;
}

bool Ledger::has_excuses(std::optional<PartitionId> in) const {
  return std::any_of(records_.begin(), records_.end(), [in](const Record& one) {
    return one.is_excused && in.value_or(one.partition) == one.partition;
  });
}

void Ledger::check_transactions(const std::function<void(PartitionId)>& read_again) const {
  const auto is_missing = [&](RecordId id) {
    return records_[id].offset < 0 && must_be_readable(id);
  };
  for (RecordId id = 0, end = records_.size(); id < end; ++id) {
    if (!is_missing(id)) continue;
    read_again(records_[id].partition);
    if (is_missing(id)) violate(transactions_are_whole, "a committed one lacks " + describe(id));
  }
}

std::optional<RecordId> Ledger::first_undelivered(const Features& features) const {
  for (RecordId id = 0; id < records_.size(); ++id)
    if ((features.share_group && !records_[id].was_shared &&
         (features.queues ? must_be_worked_on(id) : must_be_readable(id))) ||
        (features.consumer_group && !records_[id].was_consumed && must_be_readable(id)))
      return id;
  return std::nullopt;
}

}  // namespace varve::cluster_sim
