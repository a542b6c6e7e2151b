// Decides which leases of unopened logs a journal may drop. A path alone is no evidence, because logs
// are moved, copied and replaced.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/journal/journal_store.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/replay/lease_search.hpp"

namespace varve::inline v0::detail {

// Whether the lease's path is known to lead nowhere, or to a log that does not have the lease.
inline bool is_vacated(const JournalStore& store, const UnusedLease& lease) {
  const auto place = open_path(store.storage(), lease.path);
  if (!place) return is_missing(place.error());
  const auto manifest = load_manifest(**place).value_or(std::nullopt);
  return manifest && manifest->journal.lease != lease.id;
}

// How the frames of a lease compare with the files of a log.
struct FrameEvidence {
  bool names_segment = false;  // some were written for one of its segments
  bool lacks_frames = false;
};

inline FrameEvidence compare_frames(const JournalStore& store, std::uint64_t lease,
                                    StorageBackend& log) {
  FrameEvidence found;
  std::vector<std::byte> stored;
  const auto read = store.read(lease, [&](const JournalRecord& record) -> Result<void> {
    const auto segment = open_journaled_segment(log, record);
    stored.resize(record.data.size());
    found.names_segment = found.names_segment || (segment && segment->is_origin_of(record));
    found.lacks_frames =
        found.lacks_frames || !segment ||
        segment->file->read_at({record.position}, stored).value_or(0) != stored.size() ||
        !std::equal(stored.begin(), stored.end(), record.data.begin());
    return {};
  });
  return read ? found : FrameEvidence();
}

// A killed writer may not have synced the manifest that gave up a lease. `listed` is the one that the
// manifest has, or 0.
inline Result<void> sync_before_release(const JournalStore& store, StorageBackend& log,
                                        std::uint64_t listed) {
  const std::string path = path_between(store.storage(), log);
  const auto is_given_up = [&](std::uint64_t id, const Lease& lease) {
    return id != listed && lease.path == path;
  };
  if (store.leases().unused(is_given_up).empty()) return {};
  const auto lock = log.lock();  // its holder has settled the manifest already
  if (lock) VARVE_TRY(settle_manifest(log));
  if (!lock && lock.error() != Errc::locked) return lock.error();
  return log.sync_names();
}

// What becomes of the listed lease if its path is another one and vacated. The log was moved or is a
// copy of a moved one, so the lease may go only if its records live on in that log.
enum class MovedLease : std::uint8_t { keep, release };

// Drops the leases that `log` no longer needs. `listed` is the one that its manifest had, or 0. It may
// have earlier ones: a power loss can undo a release, and tools recover a log without the journal.
// Nullopt: the log has no readable manifest, and is about to be deleted.
inline void release_leases_of(JournalStore& store, StorageBackend& log,
                              std::optional<std::uint64_t> listed, MovedLease moved) {
  const std::string path = path_between(store.storage(), log);
  const auto may_be_its = [&](std::uint64_t id, const Lease& lease) {
    return id == listed || lease.path == path;
  };
  for (const UnusedLease& lease : store.leases().unused(may_be_its)) {
    if (lease.id == listed) {
      // If `log` is only a copy, the original still needs the lease.
      if (lease.path == path || (moved == MovedLease::release && is_vacated(store, lease)))
        store.release_and_erase(lease.id);
    } else if (const FrameEvidence found = compare_frames(store, lease.id, log);
               found.names_segment && (!listed || !found.lacks_frames)) {
      store.release_and_erase(lease.id);
    }
  }
}

}  // namespace varve::inline v0::detail
