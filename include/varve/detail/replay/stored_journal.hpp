// StoredJournal: reads a journal of either version without changing it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "varve/detail/replay/ring_scan.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::detail {

// A journal of version 1 is a log.
inline Result<Log> read_journal_log(std::shared_ptr<StorageBackend> storage) {
  return Log::open(std::move(storage),
                   {.access = Access::read_only, .background = Background::manual});
}

inline Result<JournalRecord> parse_journal_record(const RecordView& stored) {
  return parse_journal_record(stored.key.value_or(Bytes()), stored.value.value_or(Bytes()),
                              stored.offset.value);
}

// Keeps only the leases that have all their records. After Errc::corrupt, `leases` instead lists
// whatever is readable.
inline Result<void> scan_leases(const Log& journal, LeaseTable& leases) {
  const Offset start = journal.start_offset();
  Reader reader = journal.reader(start, {journal.end_offset(), Visible::committed});
  Result<void> intact;
  for (;;) {
    const Offset before = reader.next_offset();
    const auto stored = reader.next();
    if (!stored.has_value()) {
      intact = stored.error();
      if (stored.error() != Errc::corrupt || reader.next_offset() == before) break;
      continue;
    }
    if (!*stored) break;
    VARVE_TRY_ASSIGN(const JournalRecord record, parse_journal_record(**stored));
    note_journal_record(leases, record, {.offset = (*stored)->offset.value});
  }
  if (intact) keep_complete_leases(leases, start);
  return intact;
}

inline Result<void> read_frames(const Log& journal, std::span<const RecordPlace> places,
                                const FramesVisitor& visit) {
  if (places.empty()) return {};
  Reader reader = journal.reader({places.front().offset}, {.visible = Visible::committed});
  for (const RecordPlace& place : places) {
    if (reader.next_offset().value != place.offset) reader.seek({place.offset});
    VARVE_TRY_ASSIGN(const auto stored, reader.next());
    if (!stored) return Error(Errc::corrupt, "the journal ends before one of its records");
    VARVE_TRY_ASSIGN(const JournalRecord record, parse_journal_record(*stored));
    VARVE_TRY(visit(record));
  }
  return {};
}

// Differs after a writer has changed the journal, so that a read which failed is worth repeating.
inline std::vector<std::byte> journal_stamp(StorageBackend& storage) {
  std::vector<std::byte> stamp;
  for (const std::string_view name : {manifest_name, ring_proof_name}) {
    if (const auto start = read_file_start(storage, name, ring_manifest_bytes); start.has_value())
      stamp.insert(stamp.end(), start->begin(), start->end());
  }
  return stamp;
}

class StoredJournal {
 public:
  static Result<StoredJournal> open(const std::shared_ptr<StorageBackend>& storage) {
    StoredJournal journal;
    VARVE_TRY_ASSIGN(const auto ring_id, read_ring_id(*storage));
    if (ring_id) {
      VARVE_TRY_ASSIGN(journal.ring_, RingFiles::open(*storage, *ring_id, OpenMode::read));
      VARVE_TRY_ASSIGN(RingContents found, scan_ring(*storage, journal.ring_));
      journal.leases_ = std::move(found.leases);
      if (!found.damage.empty()) journal.intact_ = to_error(found.damage.front());
      return journal;
    }
    VARVE_TRY_ASSIGN(Log log, read_journal_log(storage));
    journal.intact_ = scan_leases(log, journal.leases_);
    if (!log.recovery().lost.empty())
      journal.intact_ = Error(Errc::corrupt, describe(log.recovery().lost.front()));
    journal.log_ = std::move(log);
    return journal;
  }

  // After an error, leases() lists whatever is readable.
  const Result<void>& intact() const noexcept { return intact_; }
  const LeaseTable& leases() const noexcept { return leases_; }

  Result<void> read(const Lease& lease, const FramesVisitor& visit) const {
    return log_ ? read_frames(*log_, lease.frames, visit) : ring_.read(lease.frames, visit);
  }

 private:
  std::optional<Log> log_{};
  RingFiles ring_{};  // open if there is no log_
  LeaseTable leases_{};
  Result<void> intact_{};
};

}  // namespace varve::inline v0::detail
