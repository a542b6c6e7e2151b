// Chores: changes of the checkpoint, and moves of the start beyond the end.
#include <algorithm>
#include <mutex>
#include <optional>
#include <shared_mutex>

#include "maintenance/chores.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

namespace varve::inline v0::detail {

Result<void> Chores::store_checkpoint(const CheckpointMeta& checkpoint, const Check& check) {
  // The manifest must not list a name that a power loss could remove.
  VARVE_TRY(while_open([&] { return structure_.sync_names(); }));
  for (;;) {
    VARVE_TRY_ASSIGN(const bool restarted, restart_at({checkpoint.offset}, checkpoint, check));
    if (restarted) return {};
    const std::shared_lock end_stays(end_stays_);
    VARVE_TRY(check());
    if (checkpoint.offset > core_.marks.end.load()) continue;  // its suffix was just truncated
    VARVE_TRY(prepare_trim({trimmer_.allowed_start(checkpoint.trim_offset)}));
    VARVE_TRY(appender_.flusher().wait_durable(checkpoint.offset, std::nullopt));
    break;
  }
  // A pass that is running may reach beyond the checkpoint.
  VARVE_TRY(trimmer_.replace_checkpoint(checkpoint, check, cleaner_.pause()));
  if (trimmer_.has_deferred()) appender_.wake_maintenance();
  return {};
}

Result<void> Chores::remove_checkpoint() {
  const auto nothing_to_check = [] { return Result<void>(); };
  VARVE_TRY(trimmer_.replace_checkpoint(std::nullopt, nothing_to_check, cleaner_.pause()));
  appender_.wake_maintenance();
  return {};
}

Result<void> Chores::skip_to(Offset new_start) {
  const auto check = [&] { return check_start_keeps_checkpoint(core_, new_start); };
  VARVE_TRY_ASSIGN(const bool restarted, restart_at(new_start, std::nullopt, check));
  return restarted ? Result<void>() : truncate_prefix(new_start, new_start);
}

// Returns false, and changes nothing, if the log reaches `new_start`.
Result<bool> Chores::restart_at(Offset new_start, const std::optional<CheckpointMeta>& checkpoint,
                                const Check& check) {
  if (core_.replicated || new_start.value <= core_.marks.end.load()) return false;
  const std::uint64_t pinned_from = trimmer_.allowed_start(new_start.value);
  const auto restart = [&](TailEditor& editor) -> Result<TailEditor::Changes> {
    VARVE_TRY(check());
    return editor.restart(new_start.value, checkpoint);
  };
  VARVE_TRY_ASSIGN(const TailEditor::Changes changes, edit_tail(restart));
  if (changes.old_end >= new_start.value) return false;
  if (checkpoint)
    core_.events.write(
        events::checkpoint_beyond_end, new_start, changes.old_start, changes.old_end,
        changes.old_end - std::clamp(pinned_from, changes.old_start, changes.old_end));
  core_.events.write(events::records_forgotten, checkpoint ? "checkpoint" : "skip_to",
                     changes.old_start, new_start, std::uint64_t{changes.removed.size()});
  tell_edited(changes);
  return true;
}

}  // namespace varve::inline v0::detail
