/* A write-ahead log. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_WRITE_AHEAD_H
#define VARVE_C_WRITE_AHEAD_H

#include <stdint.h>

#include "callbacks.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Gets the offsets of unreadable records; varve_last_error() describes the damage. It returns
 * VARVE_OK to continue without them. */
typedef int (*varve_damage_handler)(void* context, uint64_t begin, uint64_t end);

/* Rebuilds a state that includes the records below `from`, on this thread. Calls `restore` if the
 * checkpoint is ahead of that or `from` is 0, and `apply` with each record after it, up to the
 * present end. `apply` returns VARVE_OK to continue, VARVE_END to stop after that record, or an error
 * if it has not applied it. Sets *reached to the offset that the state has reached, also after such
 * an error. `on_damage` and `reached` may be NULL; without `on_damage`, damage ends the replay.
 * Errors: OFFSET_OUT_OF_RANGE (`from` is above the end, or records are gone and no checkpoint
 * includes them), that of `restore` or of `apply`, or those of varve_checkpoint_open and
 * varve_reader_next.
 *
 * With `from` 0 and no checkpoint, it begins at the setting first_offset, as long as the log has never
 * deleted a record. */
int varve_replay_now(const varve_log* log, uint64_t from, varve_restore_handler restore,
                     varve_record_handler apply, varve_damage_handler on_damage, void* context,
                     uint64_t* reached);

#define VARVE_CHECKPOINT_BYTES_MIN 16777216 /* The default of the C++ and Python APIs. */

/* Returns 1 if a checkpoint should be stored before the next append, and otherwise 0. That is when
 * the records after the last one take `bytes_min` and as much as it does, or when the log or its disk
 * is nearly full. Returns 0 if `log` is NULL, read-only, shut down or failed. Errors: none. */
int varve_checkpoint_due(const varve_log* log, uint64_t bytes_min);

#ifdef __cplusplus
}
#endif

#endif
