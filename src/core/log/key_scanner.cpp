#include "log/key_scanner.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "read/reader_impl.hpp"
#include "varve/detail/base/copied_record.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0::detail {

// Catches up and calls `answer`, which returns false if the table does not match the log. Repeats
// both if the log has changed meanwhile in a way that matters.
template <class Answer>
Result<void> KeyScanner::answer_at_end(const Answer& answer) {
  for (std::optional<std::uint64_t> rebuilt_for;;) {
    // Before the scan: whatever has superseded a record in this list is visible to it.
    const std::uint64_t list = core_->current.list_number();
    VARVE_TRY(catch_up());
    const Result<bool> matches = answer();
    if (follow_bounds()) continue;
    if (matches.has_value() && *matches) return {};
    if (core_->current.list_number() != list) continue;
    if (!matches.has_value()) return matches.error();
    if (std::exchange(rebuilt_for, list) == list)
      return in_log(*core_->storage,
                    {Errc::corrupt, "two scans have found different records; run `varve verify`"});
    begin_again();
  }
}

Result<std::optional<OwnedRecord>> KeyScanner::latest(const KeyHash& hash,
                                                      std::optional<Bytes> key) {
  std::optional<OwnedRecord> found;
  const auto read = [&]() -> Result<bool> {
    found.reset();
    const std::optional<KeyEntry> entry = table_.find(hash);
    if (damaged_ && (!entry || entry->offset() < damaged_->end.value)) return check_damage();
    if (!entry || entry->offset() < start_) return true;
    auto is_there = move_to(*entry);
    if (!is_there.has_value() || !*is_there) return is_there;
    const RecordView& record = lookup_->record();
    const bool is_its_key = record.key && (!key || text(*key) == text(*record.key));
    if (record.value) found = to_owned(record);
    VARVE_TRY(check_copied_record(*lookup_));
    return is_its_key;
  };
  VARVE_TRY(answer_at_end(read));
  return found;
}

Result<std::vector<KeyEntry>> KeyScanner::entries() {
  VARVE_TRY(answer_at_end([&] { return damaged_ ? check_damage() : Result<bool>(true); }));
  return table_.entries_if([&](const KeyEntry& entry) { return entry.offset() >= start_; });
}

void KeyScanner::release_files() noexcept {
  if (scan_ && !scan_held_) scan_held_ = varve_release_files_of(*scan_);
  if (lookup_ && !lookup_held_) lookup_held_ = varve_release_files_of(*lookup_);
}

void KeyScanner::resume(std::optional<Reader>& reader, Released& held) {
  if (reader && held) varve_resume(*reader, *held);
  held.reset();
}

Result<void> KeyScanner::catch_up() {
  if (!is_begun_) begin_again();
  do {
    follow_bounds();
    // A writer may be faster than this scan, which then ends beyond the end that it has found first.
    for (std::optional<std::uint64_t> goal; !goal || end_ <= *goal;) {
      if (!core_->refresher && end_ >= core_->visible_end(Visible::acknowledged)) break;
      const Result<bool> more = read_some();
      if (follow_bounds()) continue;
      if (!more.has_value()) return more.error();
      if (!*more) break;
      if (goal) continue;
      if (core_->refresher) VARVE_TRY(core_->refresher->refresh());
      goal = core_->marks.end.load();
    }
  } while (!drop_tombstones());
  table_.shrink();
  return {};
}

// Follows trims and truncations. Returns whether there were any.
bool KeyScanner::follow_bounds() {
  const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
  if (start == start_ && core_->truncations.count().load() == truncations_) [[likely]]
    return false;
  const std::uint64_t seen = truncations_;
  // The copy that replaces a replica may start earlier.
  if (core_->truncations.lowest_since(truncations_) < end_ || start < start_) {
    begin_again();
    return true;
  }
  if (truncations_ != seen) {
    scan_.reset();
    lookup_.reset();
  }
  start_ = start;
  end_ = std::max(end_, start);
  if (damaged_ && damaged_->end.value <= start) damaged_.reset();
  return true;
}

// Adds the next few records to the table. Returns false at the log's end.
Result<bool> KeyScanner::read_some() {
  constexpr std::size_t records_max = 32;
  resume(scan_, scan_held_);
  if (!scan_ || scan_->next_offset().value != end_) scan_ = log_.reader({end_}, {});
  Reader& reader = *scan_;
  std::array<KeyEntry, records_max> entries;
  std::size_t count = 0;
  bool more = true;
  for (std::size_t read = 0; read < records_max; ++read) {
    more = reader.advance();
    if (!more) break;
    const RecordView& record = reader.record();
    if (!record.key) continue;
    if (!record.value) tombstones_end_ = record.offset.value + 1;
    entries[count] = {hash_of(*record.key), record.offset.value * 2 + (record.value ? 0U : 1U)};
    table_.prefetch(entries[count++].hash);
  }

  const Offset next = reader.next_offset();
  if (const auto status = more ? check_copied_record(reader) : reader.status(); !status) {
    const std::optional<OffsetRange> damaged = status.error().damaged_offsets();
    if (!damaged || damaged->end > next || damaged->end.value <= end_) {
      scan_.reset();  // a new one reports the same
      return status.error();
    }
    damaged_ = damaged;
    more = true;
  }
  if (!table_.has_room(count)) make_room(count);
  for (std::size_t i = 0; i < count; ++i) table_.put(entries[i]);
  end_ = next.value;
  return more;
}

void KeyScanner::make_room(std::size_t keys) {
  if (table_start_ != start_)
    table_.keep_if([&](const KeyEntry& entry) { return entry.offset() >= start_; });
  table_start_ = start_;
  if (table_.has_room(keys)) return;
  // A long scan takes large steps, and shrinks the table at its end.
  const std::uint64_t unread = std::max(core_->marks.end.load(), end_) - end_;
  const std::size_t step =
      std::max(table_.size(), std::min<std::size_t>(15 * table_.size(), 1'000'000));
  table_.reserve(keys + static_cast<std::size_t>(std::min<std::uint64_t>(unread, step)));
}

// A tombstone keeps its entry until compaction has seen it, because Compaction::discard may remove it
// and leave an older record. Returns false if one is missing; the table is then empty.
bool KeyScanner::drop_tombstones() {
  const std::uint64_t cleaned = core_->cleaned.load();
  if (cleaned_ == cleaned) [[likely]]
    return true;
  if (tombstones_end_ > table_start_) {
    std::uint64_t end = std::min(core_->current.facts()->cleaned_offset, end_);
    std::vector<KeyEntry> seen = table_.entries_if([&](const KeyEntry& entry) {
      return entry.is_tombstone() && entry.offset() >= std::max(final_end_, start_) &&
             entry.offset() < end;
    });
    std::ranges::sort(seen, {}, &KeyEntry::offset);
    for (const KeyEntry& entry : seen) {
      const Result<bool> is_there = move_to(entry);
      if (!is_there.has_value()) {  // only lookups of that key must fail
        end = entry.offset();
        break;
      }
      if (*is_there) continue;
      begin_again();
      return false;
    }
    table_.keep_if([&](const KeyEntry& one) { return !one.is_tombstone() || one.offset() >= end; });
    if (tombstones_end_ <= end) tombstones_end_ = 0;
  }
  cleaned_ = cleaned;
  return true;
}

// Moves lookup_ to the entry's record. Returns false if the log has none at that offset.
Result<bool> KeyScanner::move_to(const KeyEntry& entry) {
  const Offset offset{entry.offset()};
  resume(lookup_, lookup_held_);
  // A Reader stays in a segment that compaction has replaced, where deleted keys have their values.
  const std::uint64_t list = core_->current.list_number();
  if (!lookup_ || lookup_list_ != list) lookup_ = log_.reader(offset, {});
  lookup_list_ = list;
  if (lookup_->next_offset() != offset) lookup_->seek(offset);
  if (lookup_->advance()) return lookup_->record().offset == offset;
  const Result<void> status = lookup_->status();
  lookup_.reset();
  // Damage after the offset was met in search of a record.
  const auto damaged = status ? std::nullopt : status.error().damaged_offsets();
  if (status || (damaged && damaged->begin > offset)) return false;
  return status.error();
}

// Returns the error of the damaged records, or false if they were repaired or salvaged.
Result<bool> KeyScanner::check_damage() {
  const OffsetRange damaged = damaged_.value_or(OffsetRange());
  Reader reader = log_.reader(std::max(damaged.begin, Offset{start_}), {.until = damaged.end});
  while (reader.advance()) {
  }
  VARVE_TRY(reader.status());
  return false;
}

void KeyScanner::begin_again() {
  is_begun_ = false;  // in case the next line throws
  table_ = KeyTable();
  scan_.reset();
  lookup_.reset();
  damaged_.reset();
  cleaned_.reset();
  tombstones_end_ = 0;
  truncations_ = core_->truncations.completed();
  final_end_ = core_->current.facts()->cleaned_offset;
  start_ = table_start_ = end_ = core_->marks.start.load();
  is_begun_ = true;
}

}  // namespace varve::inline v0::detail
