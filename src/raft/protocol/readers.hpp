// The positions of named readers, and the messages about them. docs/internals/raft.md describes the
// protocol. Releases that have no named readers ignore these messages.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "raft/protocol/archive.hpp"

namespace varve::inline v0::raft {

struct ReaderRow {
  std::string name{};
  std::uint64_t id = 0;        // the table's generation when the name was added
  std::uint64_t holder = 0;    // the member at which it was opened last
  std::uint64_t owner = 0;     // a random number of the user that may commit
  std::uint64_t sequence = 0;  // of that user's last commit
  std::uint64_t offset = 0;
};
void io(auto& archive, ReaderRow& row) {
  archive(row.name, row.id, row.holder, row.owner, row.sequence, row.offset);
}

// All positions of a log. Each change commits a whole table, so a later one replaces all earlier.
struct ReaderTable {
  static constexpr std::uint8_t current_format = 1;
  static constexpr std::size_t bytes_max = 8192;  // encoded

  std::uint64_t version = 0;      // counts all changes; 0: the log has never had a named reader
  std::uint64_t generation = 0;   // counts the changes of names and owners
  std::vector<ReaderRow> rows{};  // sorted by name
  // About how much the tables take that were appended while the log ended at that offset.
  std::uint64_t run_offset = 0, run_bytes = 0;

  bool is_used() const noexcept { return version != 0; }
  std::size_t encoded_bytes() const noexcept {
    constexpr std::size_t head_bytes = 37, row_bytes = 44;
    std::size_t bytes = head_bytes;
    for (const ReaderRow& row : rows) bytes += row_bytes + row.name.size();
    return bytes;
  }
  const ReaderRow* find(std::string_view name) const noexcept {
    const auto row = std::find_if(rows.begin(), rows.end(),
                                  [&](const ReaderRow& one) { return one.name == name; });
    return row != rows.end() ? &*row : nullptr;
  }
};
void io(auto& archive, ReaderTable& table) {
  std::uint8_t format = ReaderTable::current_format;
  archive(format, table.version, table.generation, table.rows, table.run_offset, table.run_bytes);
  // A replica could not persist a larger one, and would fail.
  archive.require(format == ReaderTable::current_format && table.is_used() &&
                  table.encoded_bytes() <= ReaderTable::bytes_max);
}

// For the end of a message. An unused table takes no bytes, so the released encodings stay.
template <class Archive>
void io_if_used(Archive& archive, ReaderTable& table) {
  if constexpr (Archive::reads) {
    if (!archive.done()) archive(table);
  } else {
    if (table.is_used()) archive(table);
  }
}

// Asks the leader for a change. It takes effect at most once, however late or often it arrives.
struct ChangeReader {
  enum class Kind : std::uint8_t { open, commit, remove };

  Kind kind{};
  std::string name{};
  std::uint64_t owner = 0;
  std::uint64_t offset = 0;  // to commit, or at which a new name starts
  // To open or remove: that of the table in which the sender found the name unused.
  std::uint64_t generation = 0;
  // To commit. To open: 1 if the leader may raise `offset` to its own start.
  std::uint64_t sequence = 0;
  // A user that has opened the name without an entry takes it over from this owner, unless the
  // position has passed the one at which it resumed.
  std::uint64_t replaces = 0, resumed_at = 0;
  // No node reads it, but each expects the list in the message.
  std::vector<std::uint64_t> unused{};

  bool opens_at_start() const noexcept { return kind == Kind::open && sequence == 1; }
};
void io(auto& archive, ChangeReader& message) {
  archive(message.kind, message.name, message.owner, message.offset, message.generation,
          message.sequence, message.replaces, message.resumed_at, message.unused);
  archive.require(message.kind <= ChangeReader::Kind::remove);
}

// Asks whether the receiver uses that name.
struct AskReader {
  std::uint64_t nonce = 0;
  std::string name{};
};
void io(auto& archive, AskReader& message) { archive(message.nonce, message.name); }

// The reply. With nonce 0, a leader sends it to a member whose table may be old.
struct ReaderReport {
  std::uint64_t nonce = 0;
  bool in_use = false;
  bool is_current = false;  // the sender leads, and its table has every committed change
  ReaderTable table{};      // committed
};
void io(auto& archive, ReaderReport& message) {
  archive(message.nonce, message.in_use, message.is_current);
  io_if_used(archive, message.table);
}

}  // namespace varve::inline v0::raft
