// LogStructure: which segments a log that is open for writing has, and how that changes: one change
// at a time, first in the manifest, then for its readers.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "append/appender.hpp"
#include "maintenance/segment_ages.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

struct Rewritten;

struct LogStructure {
  LogStructure(std::shared_ptr<LogCore> log_core, std::shared_ptr<ManifestKeeper> keeper,
               Appender& log_appender);

  // Changes the manifest. The caller holds the lock. After a failure that may have left the
  // manifest's name in doubt the log has failed: a later success would prove nothing.
  Result<void> change_manifest(const std::function<void(Manifest&)>& change);

  // The same for a change that frees space, which must not fail for want of it.
  Result<void> free_by_manifest(const std::function<void(Manifest&)>& change);

  // Makes the names of files durable. A failure, whatever it is, may have lost those of others as
  // well, and ends the log's taking of appends.
  Result<void> sync_names();

  // Removes the files of segments that the manifest dropped, as far as that can be done now. It
  // fails only where names cannot be synced, which ends the log's taking of appends, too.
  Result<void> remove_files(const std::vector<DroppedSegment>& dropped);

  // Gives a rewritten segment that the manifest lists its name, and deletes those it replaces.
  Result<void> put_in_place(const Rewritten& made);

  // Shows readers the sealed segments that the manifest has, and those that were rolled since. The
  // caller holds the lock, and has changed which these are. Where it ran out of memory the next
  // call makes up for it.
  void show_sealed();

  // The segments that the manifest calls sealed.
  std::vector<SegmentMeta> sealed() const;

  const std::shared_ptr<LogCore> core;
  const std::shared_ptr<ManifestKeeper> manifest;
  Appender& appender;
  SegmentAges ages{core->segments};
  std::mutex mutex{};    // held by whoever changes it
  bool retired = false;  // it must not change any more; under the lock
};

}  // namespace varve::inline v0::detail
