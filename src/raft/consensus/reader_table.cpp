#include "raft/consensus/reader_table.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace varve::inline v0::raft {

bool may_commit(const ReaderRow& row, const ChangeReader& commit) noexcept {
  return row.owner == commit.owner ||
         (row.owner == commit.replaces && row.offset <= commit.resumed_at);
}

std::optional<ReaderTable> changed_table(ReaderTable table, const ChangeReader& change,
                                         std::uint64_t from) {
  using Kind = ChangeReader::Kind;
  auto row = std::find_if(table.rows.begin(), table.rows.end(),
                          [&](const ReaderRow& one) { return one.name >= change.name; });
  const bool exists = row != table.rows.end() && row->name == change.name;
  if (change.kind == Kind::commit) {
    if (!exists || !may_commit(*row, change)) return std::nullopt;
    if (row->owner == change.owner && change.sequence <= row->sequence) return std::nullopt;
    if (row->owner != change.owner) ++table.generation;
    *row = {row->name, row->id, from, change.owner, change.sequence, change.offset};
  } else if (change.generation != table.generation++ || change.name.empty()) {
    return std::nullopt;
  } else if (change.kind == Kind::remove) {
    if (!exists) return std::nullopt;
    table.rows.erase(row);
  } else if (exists) {
    *row = {row->name, row->id, from, change.owner, 0, row->offset};
  } else {
    table.rows.insert(row, {change.name, table.generation, from, change.owner, 0, change.offset});
    if (table.encoded_bytes() > ReaderTable::bytes_max) return std::nullopt;
  }
  ++table.version;
  return table;
}

// Near the limit, a commit must halve its reader's backlog. So the log can still be drained.
bool fits_in_segment(const ReaderTable& table, const ChangeReader& change, std::uint64_t end) {
  constexpr std::uint64_t eighth = 128u << 20;  // of the largest segment
  if (table.run_offset != end || table.run_bytes < 6 * eighth) return true;
  if (table.run_bytes >= 7 * eighth) return false;
  const ReaderRow* const row = table.find(change.name);
  return change.kind != ChangeReader::Kind::commit || row == nullptr ||
         change.offset >= std::midpoint(end, row->offset);
}

void count_appended(ReaderTable& table, std::uint64_t end) {
  constexpr std::uint64_t frame_bytes = 128;  // at least what the log adds
  if (std::exchange(table.run_offset, end) != end) table.run_bytes = 0;
  table.run_bytes += table.encoded_bytes() + frame_bytes;
}

bool StoredReaders::adopt(const ReaderTable& committed) {
  if (committed.version <= table.version) return false;
  table = ReaderTable(committed);  // all of it or nothing
  std::erase_if(finished, [this](const FinishedReader& one) {
    return std::ranges::none_of(table.rows, [&](const ReaderRow& row) {
      return row.id == one.id && row.offset < one.offset;
    });
  });
  return true;
}

bool StoredReaders::note_finished(const ReaderRow& row, std::uint64_t offset) {
  if (offset <= needed_by(row)) return false;
  std::erase_if(finished, [&](const FinishedReader& one) { return one.id == row.id; });
  finished.push_back({row.id, offset});
  return true;
}

std::uint64_t StoredReaders::needed_by(const ReaderRow& row) const noexcept {
  for (const FinishedReader& one : finished)
    if (one.id == row.id) return std::max(one.offset, row.offset);
  return row.offset;
}

void StoredReaders::limit_to(std::uint64_t end) noexcept {
  for (ReaderRow& row : table.rows) row.offset = std::min(row.offset, end);
  for (FinishedReader& one : finished) one.offset = std::min(one.offset, end);
}

}  // namespace varve::inline v0::raft
