// Compaction of the C API.
#include "c/handle.hpp"
#include "c/status.hpp"

namespace c = varve::c;

VARVE_C_EXPORT int varve_roll(varve_log* log, uint64_t* sealed_end) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  return c::shielded([&] {
    const auto end = log->log.roll();
    if (end && sealed_end != nullptr) *sealed_end = end->value;
    return c::status_of(end);
  });
}

VARVE_C_EXPORT int varve_compact(varve_log* log, uint32_t flags, varve_compaction_report* report) {
  if (log == nullptr) return c::fail_null(__func__, "log");
  if (flags > VARVE_COMPACT_DRY_RUN)
    return c::fail(VARVE_ERROR_INVALID_ARGUMENT,
                   "invalid argument: flags must be 0 or VARVE_COMPACT_DRY_RUN");
  return c::shielded([&] {
    const auto done = log->log.compact({.dry_run = flags != 0});
    if (done && report != nullptr)
      *report = {done->cleaned_offset.value, done->bytes_before,       done->bytes_after,
                 done->records_before,       done->records_removed,    done->tombstones_removed,
                 done->tombstones_kept,      done->segments_left_alone};
    return c::status_of(done);
  });
}
