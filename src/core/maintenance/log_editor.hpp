// LogEditor: the parts that change the segments of a writer's log, and the changes that need
// several of them.
#pragma once

#include <atomic>
#include <functional>
#include <optional>

#include "append/appender.hpp"
#include "maintenance/named_pins.hpp"
#include "maintenance/prefix_trimmer.hpp"
#include "maintenance/reclaimer.hpp"
#include "maintenance/sealer.hpp"
#include "maintenance/segment_ages.hpp"
#include "maintenance/segment_prefix.hpp"
#include "varve/detail/version/version_set.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The caller holds no lock. Functions without a comment are those of Log.
struct LogEditor {
  // Both outlive it.
  LogEditor(VersionSet& log_versions, Appender& log_appender)
      : versions(log_versions), appender(log_appender) {}

  // The one sequence that moves the end. It syncs, blocks appends, and calls `change`, which plans
  // an edit and may commit it. The caller holds the change and removal locks.
  class EndChange;
  using ChangeEnd = std::function<Result<void>(EndChange&)>;
  Result<std::optional<Changes>> change_end(const MutexLock& lock, const ChangeEnd& change);

  Result<void> truncate_prefix(Offset new_start);
  Result<void> truncate_suffix(Offset new_end, Copying copying = Copying::short_prefix);
  Result<void> skip_to(Offset new_start);

  // See log_store.hpp.
  Result<void> restart_at(Offset offset);
  Result<bool> truncate_and_erase(Offset new_end);

  // Makes a complete checkpoint file the log's, and trims the log as far as that is allowed now.
  // `check` is called last, under the change lock.
  Result<void> store_checkpoint(const CheckpointMeta& checkpoint,
                                const PrefixTrimmer::Check& check);

  // Deletes a replica's only segment if it has nothing but commits of named readers, once the
  // replicator has released them all. Lowers `next` while it waits for that.
  Result<void> drop_commits(Deadline& next);
  bool waits_to_drop_commits() const noexcept { return has_only_commits_.load(); }

  VersionSet& versions;
  Appender& appender;
  LogCore& core = versions.core;
  SegmentAges ages{core.segments};
  NamedPins pins{versions, appender.flusher()};
  Sealer sealer{versions, appender};
  PrefixTrimmer trimmer{versions, appender, sealer, pins, ages};
  Reclaimer reclaimer{versions, appender, sealer, trimmer};

 private:
  Result<bool> skip_beyond_end(Offset new_start, const std::optional<CheckpointMeta>& checkpoint,
                               const PrefixTrimmer::Check& check);
  Result<std::optional<Changes>> change_end(const ChangeEnd& change);
  Result<void> secure_end(std::uint64_t end_offset, bool has_new_name);

  std::atomic<bool> has_only_commits_{false};
};

class LogEditor::EndChange {
 public:
  // Commits the edit, deletes what is in the way of new segments, runs `then`, and lowers the pins.
  // An error after the commit fails the log.
  Result<void> commit(const VersionEdit& edit, const std::function<Result<void>()>& then = {});

  LogEditor& log;
  Appender::Pause& pause;
  const MutexLock& lock;
  const CurrentVersion::Pointer version = log.versions.current();  // before the commit
  std::optional<Changes> changes{};
};

}  // namespace varve::inline v0::detail
