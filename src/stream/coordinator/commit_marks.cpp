#include "stream/coordinator/commit_marks.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/transaction/transaction_record.hpp"

namespace varve::inline v0::stream {
namespace {

std::string end_mark_key(const EndMark& mark) {
  return fmt::format("{}{}/{}", end_mark_prefix, to_text(mark.topic), mark.partition);
}

std::string committing_key(std::int64_t producer) {
  return committing_prefix + std::to_string(producer);
}

bool has_all_ends(const std::vector<EndMark>& seen) {
  return std::ranges::count(seen, -1, &EndMark::offset) == 0;
}

}  // namespace

std::string encode_marks(const std::vector<EndMark>& marks) {
  WireWriter out = WireWriter::versioned();
  out.count(marks.size());
  for (const EndMark& one : marks) {
    out.uuid(one.topic).i32(one.partition).i32(static_cast<std::int32_t>(one.generation));
    out.i32(one.epoch).i64(one.offset);
  }
  return out.take();
}

std::optional<std::vector<EndMark>> decode_marks(std::string_view value) {
  WireReader in = WireReader::versioned(value);
  std::vector<EndMark> marks;
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
    marks.push_back(
        {in.uuid(), in.i32(), static_cast<std::uint32_t>(in.i32()), in.i32(), in.i64()});
  if (!in.done()) return std::nullopt;
  return marks;
}

std::string encode_generation(std::uint32_t generation) {
  return WireWriter::versioned().i32(static_cast<std::int32_t>(generation)).take();
}

void CommitMarks::maintain(std::uint32_t generation, Done<Status> done) {
  if (!ports_.find_end) return done({});
  std::vector<TopicPartition> unknown;
  {
    const std::lock_guard lock(mutex_);
    std::map<std::string, TopicPartition> existing;
    for (const TopicPartition& one : ports_.partitions())
      if (const auto mark = ports_.identify(one)) existing[end_mark_key(*mark)] = one;
    Store::Changes changes;
    if (!std::exchange(is_recording_, true)) load(generation, existing, changes);
    for (const auto& [key, mark] : marks_) {
      if (!existing.contains(key))
        changes.push_back({key});
      else if (mark.offset < 0)
        unknown.push_back(existing.at(key));
    }
    std::erase_if(marks_, [&](const auto& entry) { return !existing.contains(entry.first); });
    if (!changes.empty()) table_.enqueue(std::move(changes), nullptr);
  }
  table_.kick();
  unknown.empty() ? done({}) : write_observed(unknown, {}, std::move(done));
}

// A partition without a mark has no commit. That is not known of those that exist when recording
// begins, or when this log has lost entries.
void CommitMarks::load(std::uint32_t generation,
                       const std::map<std::string, TopicPartition>& existing,
                       Store::Changes& changes) {
  for (const KeyValue& stored : table_.scan(end_mark_prefix)) {
    const auto marks = decode_marks(*stored.value);
    marks_[stored.key] = marks && marks->size() == 1 ? marks->front() : EndMark();
  }
  if (table_.get(marks_key) == encode_generation(generation)) return;
  for (const auto& [key, partition] : existing) {
    marks_[key] = ports_.identify(partition).value_or(EndMark());
    changes.push_back({key, encode_marks({marks_[key]})});
  }
  changes.push_back({marks_key, encode_generation(generation)});
}

void CommitMarks::enqueue(Store::Changes changes, Done<Status> done) {
  const std::lock_guard lock(mutex_);
  if (changes.empty() && !deciding_.empty()) return deciding_.back().push_back(std::move(done));
  const auto next = is_recording_ && changes.size() == 1 && changes[0].value
                        ? TransactionRecord::decode(*changes[0].value)
                        : std::nullopt;
  if (!next || !next->is_commit()) return table_.enqueue(std::move(changes), std::move(done));
  if (next->is_decided()) {
    return decide(next->producer.id, {next->partitions.begin(), next->partitions.end()},
                  std::move(changes), std::move(done));
  }
  const auto decided = TransactionRecord::decode(table_.get(changes[0].key).value_or(""));
  if (!decided || !decided->is_decided())
    return table_.enqueue(std::move(changes), std::move(done));
  changes.push_back({committing_key(decided->producer.id)});
  write_observed({decided->partitions.begin(), decided->partitions.end()}, std::move(changes),
                 std::move(done));
}

// All records of the transaction are stored by now. Once the spread has passed, a set of snapshots
// that has the decision has them too, so the last mark of an offline partition can stand in.
void CommitMarks::decide(std::int64_t producer, const std::vector<TopicPartition>& partitions,
                         Store::Changes changes, Done<Status> done) {
  const auto place = deciding_.emplace(deciding_.end());
  const Clock::time_point deadline = Clock::now() + ports_.snapshot_spread;
  observe_until(deadline, partitions,
                [this, producer, place, changes = std::move(changes),
                 done = std::move(done)](Marks seen) mutable {
                  {
                    const std::lock_guard lock(mutex_);
                    raise(seen, changes);
                    for (EndMark& one : seen) {
                      const auto last = marks_.find(end_mark_key(one));
                      if (one.offset < 0)
                        one.offset = last != marks_.end() ? last->second.offset : 0;
                    }
                    changes.push_back({committing_key(producer), encode_marks(seen)});
                    if (const Errc refusal = table_.refusal();
                        refusal != Errc::none)  // the wait was cut short
                      table_.enqueue({}, [done, refusal](const Status&) { done({refusal}); });
                    else
                      table_.enqueue(std::move(changes), done);
                    for (Done<Status>& barrier : *place) {
                      if (place == deciding_.begin())
                        table_.enqueue({}, std::move(barrier));
                      else
                        std::prev(place)->push_back(std::move(barrier));
                    }
                    deciding_.erase(place);
                  }
                  table_.kick();
                });
}

// `changes` are written only if every partition has replied.
void CommitMarks::write_observed(const std::vector<TopicPartition>& partitions,
                                 Store::Changes changes, Done<Status> done) {
  observe(partitions,
          [this, changes = std::move(changes), done = std::move(done)](const Marks& seen) mutable {
            const bool has_all = has_all_ends(seen);
            if (!has_all) changes.clear();
            {
              const std::lock_guard lock(mutex_);
              raise(seen, changes);
              table_.enqueue(std::move(changes), [has_all, done](const Status& status) {
                done(has_all ? status : Status{Errc::leader_not_available});
              });
            }
            table_.kick();
          });
}

void CommitMarks::observe_until(Clock::time_point deadline,
                                const std::vector<TopicPartition>& partitions, Done<Marks> done) {
  observe(partitions, [this, deadline, partitions, done = std::move(done)](Marks seen) {
    if (has_all_ends(seen) || Clock::now() >= deadline || table_.refusal() != Errc::none)
      return done(std::move(seen));
    context_.executor.at(Clock::now() + Millis(50), [this, deadline, partitions, done] {
      observe_until(deadline, partitions, done);
    });
  });
}

// Deleted partitions are left out. The caller may hold locks, so a worker asks.
void CommitMarks::observe(const std::vector<TopicPartition>& partitions, Done<Marks> done) {
  context_.executor.post([this, partitions, done = std::move(done)] {
    std::vector<std::pair<TopicPartition, EndMark>> asked;
    for (const TopicPartition& one : partitions)
      if (const auto mark = ports_.identify(one)) asked.emplace_back(one, *mark);
    const Gather<EndMark> all(asked.size(), done);
    for (std::size_t i = 0; i < asked.size(); ++i) {
      ports_.find_end(
          asked[i].first, [mark = asked[i].second, tell = all.slot(i)](const OffsetResult& end) {
            if (!end.status.ok()) return tell(mark);
            tell({mark.topic, mark.partition, mark.generation, end.leader_epoch, end.offset});
          });
    }
  });
}

void CommitMarks::raise(const Marks& seen, Store::Changes& changes) {
  const auto order = [](const EndMark& one) {
    return std::tuple(one.offset >= 0, one.generation, one.epoch, one.offset);
  };
  for (const EndMark& one : seen) {
    if (one.offset < 0) continue;
    const std::string key = end_mark_key(one);
    if (order(one) <= order(marks_[key])) continue;
    marks_[key] = one;
    changes.push_back({key, encode_marks({one})});
  }
}

}  // namespace varve::inline v0::stream
