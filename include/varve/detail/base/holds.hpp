// Holds: the one rule for which records may be deleted. The core and the broker list what still
// needs records, and limit() decides. Its result enforces a deletion and explains a refusal.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>

namespace varve::inline v0::detail {

// Why records are to be deleted.
enum class Deletion : std::uint8_t {
  retention,    // by age or size
  consumption,  // Options::delete_consumed
  checkpoint,   // a checkpoint replaces them
  truncation,   // the application asks for it
  compaction,
  // The broker's.
  topic_retention,  // retention in a partition's log
  eviction,         // the oldest segments of a full disk
  offload,          // to an archive, which lets retention delete the local copy
  expiry,           // retention in an archive
};

// What needs records.
enum class HoldKind : std::uint8_t {
  pin,          // a Pin, or a named pin of a replica
  reader,       // a named reader, or a named pin of a log without replicas
  checkpoint,   // it needs all records from its offset on
  replication,  // other replicas may still ask for these entries
  uncommitted,  // readers cannot see these records yet
  // The broker's.
  transaction,     // it is open
  restore_window,  // a restore may have to undo a recent commit
  backup,          // it has yet to copy these records
  backup_cut,      // at offset 0: a backup also needs the archive, and records that do not change
  unsaved_state,   // only these records have the state that was derived from them
  pending_upload,  // the archive lacks these records
  queue,           // its unfinished jobs, or its dead letters that were not resent
};

// A claim on the records from `offset` on.
struct Hold {
  HoldKind kind = HoldKind::pin;
  std::uint64_t offset = 0;
  std::string owner{};              // empty if the kind says it all
  std::chrono::milliseconds age{};  // since it last moved; zero if that is unknown
};

constexpr bool stops(HoldKind kind, Deletion deletion) noexcept {
  // clang-format off
  constexpr std::array<std::array<bool, 9>, 12> table{{
      // reten- consump- check- trunca- compac- topic_    evic-  off-   expiry
      // tion   tion     point  tion    tion    retention tion   load
      {  true,  true,    true,  false,  false,  true,     false, false, false},  // pin
      {  true,  true,    true,  false,  false,  true,     false, false, false},  // reader
      {  true,  true,    true,  true,   true,   true,     true,  false, false},  // checkpoint
      {  true,  true,    true,  true,   true,   true,     true,  false, false},  // replication
      {  false, false,   false, false,  true,   true,     true,  true,  true },  // uncommitted
      {  false, false,   false, false,  true,   true,     true,  true,  true },  // transaction
      {  false, false,   false, true,   true,   true,     true,  true,  false},  // restore_window
      {  true,  false,   false, true,   false,  true,     false, false, false},  // backup
      {  false, false,   false, false,  true,   false,    true,  false, true },  // backup_cut
      {  false, false,   false, false,  true,   false,    false, false, false},  // unsaved_state
      {  true,  false,   false, false,  false,  true,     false, false, false},  // pending_upload
      {  false, false,   false, false,  false,  true,     false, false, true },  // queue
  }};
  // clang-format on
  return table[static_cast<std::size_t>(kind)][static_cast<std::size_t>(deletion)];
}

// A deletion may remove the records below `offset`.
struct DeletionLimit {
  std::uint64_t offset = std::numeric_limits<std::uint64_t>::max();
  const Hold* hold = nullptr;  // the first one at that offset; null if nothing stops the deletion
};

// The result points into `holds`.
inline DeletionLimit limit(Deletion deletion, std::span<const Hold> holds) noexcept {
  DeletionLimit lowest;
  for (const Hold& hold : holds)
    if (stops(hold.kind, deletion) && hold.offset < lowest.offset) lowest = {hold.offset, &hold};
  return lowest;
}

}  // namespace varve::inline v0::detail
