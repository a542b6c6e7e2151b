// The functions of varve/c/write_ahead.h.
#include "varve/write_ahead.hpp"

#include "c/handle.hpp"
#include "c/handlers.hpp"
#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_replay_now(const varve_log* log, uint64_t from,
                                    varve_restore_handler restore, varve_record_handler apply,
                                    varve_damage_handler on_damage, void* context,
                                    uint64_t* reached) {
  if (log == nullptr || restore == nullptr || apply == nullptr)
    return c::fail_null(__func__, "log, restore and apply");
  return c::shielded([&] {
    varve::ReplayOptions options{.from = {from}};
    if (on_damage != nullptr) {
      options.on_damage = [&](const varve::Error& damage) {
        c::fail(damage);
        const auto lost = damage.damaged_offsets().value_or(varve::OffsetRange());
        return on_damage(context, lost.begin.value, lost.end.value) == VARVE_OK;
      };
    }
    const auto restore_state = [&](varve::CheckpointReader& reader) {
      return c::call_restore(restore, context, reader);
    };
    c::RecordCall call(apply, context);
    int applied = VARVE_OK;
    const auto apply_record = [&](const varve::RecordView& record) {
      applied = call.status_for(record);
      return applied == VARVE_OK;
    };
    const auto end = varve::replay_now(log->log, restore_state, apply_record, options);
    const bool has_failed = applied != VARVE_OK && applied != VARVE_END;
    if (end && reached != nullptr) *reached = end->value - (has_failed ? 1 : 0);
    if (has_failed) return c::status_of(c::result_of(applied, "apply"));
    return c::status_of(end);
  });
}

VARVE_C_EXPORT int varve_checkpoint_due(const varve_log* log, uint64_t bytes_min) {
  return log != nullptr && varve::checkpoint_due(log->log, bytes_min) ? 1 : 0;
}
