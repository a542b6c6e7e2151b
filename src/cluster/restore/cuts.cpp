#include "cluster/restore/cuts.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>

#include "stream/coordinator/commit_marks.hpp"
#include "stream/format/stored_batch.hpp"
#include "stream/partition/partition_log.hpp"
#include "stream/table/table_format.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::cluster {
namespace {

// A copy that is further behind has lost records. It must not take the other logs back with it.
constexpr std::chrono::hours cut_span_max{1};

// The marks in the coordinator's table, while its log is replayed.
class MarkReplay {
 public:
  explicit MarkReplay(LogCuts& logs) {
    for (LogCut& one : logs) logs_[one.copy.group] = &one;
  }

  void apply(const RecordView& record) {
    if (!record.key) return;
    const std::string key(text(*record.key));
    const std::string_view value = text(record.value.value_or(Bytes()));
    if (key == stream::marks_key)
      is_recorded_ = value == stream::encode_generation(coordinator().copy.generation);
    if (!key.starts_with(stream::end_mark_prefix) && !key.starts_with(stream::committing_prefix))
      return;
    marks_.erase(key);
    unreached_.erase(key);
    const auto marks = stream::decode_marks(value);
    if (!marks) return;
    marks_[key] = *marks;
    if (!std::ranges::all_of(*marks, [this](const auto& one) { return is_reached(one); }))
      unreached_.insert(key);
  }

  LogCut& coordinator() const { return *logs_.at(coordinator_group); }
  bool is_recorded() const { return is_recorded_; }
  bool is_consistent() const { return is_recorded_ && unreached_.empty(); }

  void mark_partitions() const {
    for (const auto& [group, log] : logs_) log->mark = 0;
    for (const auto& [key, marks] : marks_) {
      std::int64_t producer = -1;
      if (key.starts_with(stream::committing_prefix))
        std::from_chars(key.data() + key.find('/') + 1, key.data() + key.size(), producer);
      for (const stream::EndMark& mark : marks) {
        LogCut* const log = find(mark);
        if (log == nullptr) continue;
        if (producer < 0)
          log->mark = mark.offset;
        else
          log->pending.push_back({producer, mark.offset, mark.epoch >= 0});
      }
    }
  }

 private:
  LogCut* find(const stream::EndMark& mark) const {
    const auto found = logs_.find({mark.topic, mark.partition});
    return found != logs_.end() ? found->second : nullptr;
  }

  // A copy from an earlier epoch may end in records that were overwritten.
  bool is_reached(const stream::EndMark& mark) const {
    const LogCut* const log = find(mark);
    return log == nullptr || log->copy.generation != mark.generation ||
           (log->copy.end >= mark.offset && std::int64_t{log->copy.epoch} >= mark.epoch);
  }

  std::map<GroupId, LogCut*> logs_;
  std::map<std::string, std::vector<stream::EndMark>> marks_;
  std::set<std::string> unreached_;
  bool is_recorded_ = false;
};

// Whether a transactional batch was written after the coordinator's cut, and would change an
// outcome. `ended` collects the pending commits whose markers have been passed.
bool contradicts_cut(const stream::StoredView& batch, const LogCut& cut,
                     std::set<std::int64_t>& ended) {
  const stream::BatchHeader& header = batch.header;
  const bool commits =
      header.control() && stream::marker_commits(batch.batch, header).value_or(false);
  const auto pending = std::ranges::find(cut.pending, header.producer.id, &PendingCommit::producer);
  if (pending == cut.pending.end()) return commits && header.base_offset >= cut.mark;
  if (header.base_offset < (pending->from >= 0 ? pending->from : cut.mark)) return false;
  if (commits) ended.insert(pending->producer);
  // The coordinator is going to send the marker again, which must not commit the next transaction.
  return !commits && (ended.contains(pending->producer) || (header.control() && pending->is_exact));
}

}  // namespace

Result<void> cut_coordinator(const Log& coordinator, LogCuts& logs) {
  const Offset start = coordinator.start_offset();
  MarkReplay search(logs);
  std::optional<Offset> end;
  Timestamp first_undone{};
  Timestamp last{};
  bool has_all_keys = start == Offset{};
  Reader reader = coordinator.reader(start, {.visible = Visible::appended});
  for (const RecordView& record : reader) {
    search.apply(record);
    if (!record.key && stream::to_checkpoint(record) >= start) has_all_keys = true;
    last = record.append_time;
    if (end == record.offset) first_undone = last;
    if (!reader.at_batch_end() || !has_all_keys || !search.is_consistent()) continue;
    end = Offset{record.offset.value + 1};
    first_undone = last;
  }
  VARVE_TRY(reader.status());
  if (!end || last - first_undone > cut_span_max) {
    search.coordinator().problem =
        search.is_recorded() ? "the disk snapshots are too far apart to align transactions"
                             : "the disk snapshots predate the marks that align transactions";
    return {};
  }
  MarkReplay chosen(logs);
  Reader again = coordinator.reader(start, {.until = end, .visible = Visible::appended});
  for (const RecordView& record : again) chosen.apply(record);
  VARVE_TRY(again.status());
  chosen.coordinator().end = stream::as_number(*end);
  chosen.mark_partitions();
  return {};
}

Result<void> cut_partition(const Log& partition, LogCut& cut) {
  if (cut.mark < 0) return {};
  std::int64_t from = cut.mark;
  for (const PendingCommit& one : cut.pending)
    if (one.from >= 0) from = std::min(from, one.from);
  Reader reader = partition.reader(
      std::clamp(stream::as_offset(from), partition.start_offset(), partition.end_offset()),
      {.visible = Visible::appended});
  std::set<std::int64_t> ended;
  std::optional<std::int64_t> end;
  for (Timestamp first_undone{};;) {
    VARVE_TRY_ASSIGN(const auto batch, reader.next_batch(stream::batch_codec_id));
    if (!batch) break;
    if (end && batch->append_time - first_undone > cut_span_max) {
      cut.problem = "aligning its transactions would remove more than an hour of records";
      return {};
    }
    const auto stored = end ? std::nullopt : stream::view_stored(*batch);
    if (!stored || !stored->header.transactional() || !contradicts_cut(*stored, cut, ended))
      continue;
    end = stored->header.base_offset;
    first_undone = batch->append_time;
  }
  cut.end = end.value_or(cut.end);
  return {};
}

}  // namespace varve::inline v0::cluster
