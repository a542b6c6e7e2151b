#include "loss_watch.hpp"

#include <functional>
#include <string_view>

#include "diagnosis.hpp"
#include "kafka/wire/records.hpp"
#include "stream/format/records.hpp"

namespace varve::cli {
namespace {

std::size_t hash_of_record(Timestamp time, const std::optional<Bytes>& key,
                           const std::optional<Bytes>& value) {
  constexpr std::size_t hashed_bytes_max = 256;
  auto hash = static_cast<std::size_t>(time.time_since_epoch().count());
  for (const Bytes field : {key.value_or(Bytes()), value.value_or(Bytes())})
    hash = 31 * hash + field.size() +
           std::hash<std::string_view>()(text(field).substr(0, hashed_bytes_max));
  return hash;
}

// Whether the partition has this record at `offset`, or has deleted it with all before it.
Result<bool> still_has_record(Leaders& leaders, const TopicPartition& id, std::int64_t offset,
                              std::size_t hash) {
  const auto answer =
      leaders.ask(id, wire::FetchRequest{.bytes_max = 1}, {.offset = offset, .bytes_max = 1}, 5);
  if (!answer) return answer.error();
  if (answer->error == wire::Code::offset_out_of_range) return offset < answer->start_offset;
  if (answer->error != wire::Code::none || answer->records.data.empty())
    return broker_error("the record cannot be read now");
  const Bytes batches = answer->records.data;
  stream::FetchedRecords records({.batches = {batches.begin(), batches.end()}}, offset);
  const auto next = records.next();
  if (!next.has_value()) return next.error();
  const std::optional<RecordView>& record = *next;
  return record && hash_of_record(record->timestamp, record->key, record->value) == hash;
}

}  // namespace

// Metadata may lag behind the leader, and the end of an earlier epoch would look like a loss.
void LossWatch::begin_at(const Connection& connection, const PartitionOffsets& from) {
  Leaders leaders(for_probes(connection));
  for (const auto& [id, offset] : from) {
    if (offset <= 0) continue;
    const auto answer =
        leaders.ask(id, wire::ListOffsetsRequest(), {.timestamp = RD_KAFKA_OFFSET_BEGINNING}, 4);
    if (!answer) return;
    if (answer->error == wire::Code::none) known_[id] = {answer->leader_epoch, offset};
  }
}

void LossWatch::note(const TopicPartition& id, std::int64_t offset, const Record& record) {
  Known& known = known_[id];
  known.next = offset + 1;
  known.last_record =
      hash_of_record(record.timestamp.value_or(Timestamp()), record.key, record.value);
}

void LossWatch::forget_positions() {
  for (auto& [id, known] : known_) known = {known.epoch};
}

void LossWatch::forget_topic(const std::string& name) {
  std::erase_if(known_, [&](const auto& entry) { return entry.first.topic == name; });
}

// The reader may have followed a new leader before the metadata has shown it. Its position is then
// after the end of the epoch too, but its last record is still there.
Result<LossWatch::Verdict> LossWatch::judge(Leaders& leaders, const TopicPartition& id,
                                            const Known& known) {
  const auto end =
      leaders.ask(id, wire::OffsetForLeaderEpochRequest(), {.leader_epoch = known.epoch}, 3);
  if (!end) return end.error();
  if (end->error != wire::Code::none) return broker_error("the epoch's end is not known now");
  Verdict verdict{known.next.value_or(0)};
  if (end->end_offset < 0 || end->end_offset >= verdict.next) return verdict;
  if (known.last_record) {
    const Result<bool> is_there =
        still_has_record(leaders, id, verdict.next - 1, *known.last_record);
    if (!is_there.has_value()) return is_there.error();
    if (*is_there) return verdict;
  }
  verdict.lost_from = end->end_offset;
  return verdict;
}

std::map<TopicPartition, LossWatch::Verdict> LossWatch::check(const Connection& connection,
                                                              const TopicWatch::Epochs& epochs) {
  using WatchClock = std::chrono::steady_clock;
  std::map<TopicPartition, Verdict> verdicts;
  std::optional<Leaders> leaders;
  for (const auto& [id, epoch] : epochs) {
    Known& known = known_[id];
    if (epoch <= known.epoch) continue;
    if (known.epoch >= 0 && known.next) {
      const WatchClock::time_point began = WatchClock::now();
      if (began < ask_at_) continue;
      if (!leaders) leaders.emplace(for_probes(connection));
      const Result<Verdict> verdict = judge(*leaders, id, known);
      if (!verdict) {
        // Reading gets half of the time, if a leader lets the question time out.
        if (const auto now = WatchClock::now(); now - began > std::chrono::seconds(1))
          ask_at_ = now + (now - began);
        continue;
      }
      verdicts[id] = *verdict;
    }
    known.epoch = epoch;
  }
  return verdicts;
}

}  // namespace varve::cli
