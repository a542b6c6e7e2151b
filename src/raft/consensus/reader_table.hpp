// The rules for the positions of named readers, and what a replica persists of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "raft/protocol/readers.hpp"

namespace varve::inline v0::raft {

// Whether `row` still belongs to the user that sends `commit`.
bool may_commit(const ReaderRow& row, const ChangeReader& commit) noexcept;

// Returns the table after a change that member `from` asks for. Nullopt: the change was made
// already, is stale, or does not fit.
std::optional<ReaderTable> changed_table(ReaderTable table, const ChangeReader& change,
                                         std::uint64_t from);

// Entries without records cannot start a segment, so those in a row must fit into one. Returns
// whether they do with that change, in a log that ends at offset `end`.
bool fits_in_segment(const ReaderTable& table, const ChangeReader& change, std::uint64_t end);
// Counts `table` as appended to such a log.
void count_appended(ReaderTable& table, std::uint64_t end);

// How far a reader has got whose commit this replica had no space for.
struct FinishedReader {
  std::uint64_t id = 0, offset = 0;
};
void io(auto& archive, FinishedReader& finished) { archive(finished.id, finished.offset); }

struct StoredReaders {
  // A row takes at least 45 bytes, and its FinishedReader 16.
  static constexpr std::size_t bytes_max = ReaderTable::bytes_max + 3072;

  // Committed. It is never older than the replica's commit position, but can be ahead of its log.
  ReaderTable table{};
  std::vector<FinishedReader> finished{};  // each is beyond its row

  // Takes a committed table if it is newer. Returns whether it was.
  bool adopt(const ReaderTable& committed);
  // Returns whether that is news.
  bool note_finished(const ReaderRow& row, std::uint64_t offset);
  // The first record that the reader still needs.
  std::uint64_t needed_by(const ReaderRow& row) const noexcept;
  // For a recovery that gives up the records from `end` on.
  void limit_to(std::uint64_t end) noexcept;
};
void io(auto& archive, StoredReaders& readers) {
  io_if_used(archive, readers.table);
  if (readers.table.is_used()) archive(readers.finished);
}

}  // namespace varve::inline v0::raft
