/* Checkpoints. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_CHECKPOINT_H
#define VARVE_C_CHECKPOINT_H

#include <stddef.h>
#include <stdint.h>

#include "log.h"

#ifdef __cplusplus
extern "C" {
#endif

#define VARVE_KEEP_NONE UINT64_MAX

/* Stores the application's state after all records below `offset`, replaces the previous checkpoint,
 * and removes those records, durably and atomically. Pinned records and those from `keep_from` on
 * stay. If `offset` is above the end, the log drops all records and continues there.
 * Errors: OFFSET_OUT_OF_RANGE, INVALID_ARGUMENT (the log is compacted beyond `offset`, or that is
 * above the end while records must stay), UNSUPPORTED_FORMAT (the log needs an encryption key),
 * NO_SPACE, READ_ONLY, CLOSED. After FAILED or an errno, reopen the log to see the outcome. */
int varve_checkpoint_set(varve_log* log, uint64_t offset, uint64_t keep_from, varve_bytes state);

/* The same for a state of any size. `save` runs on this thread and writes it in pieces. If a write
 * fails or `save` does not return VARVE_OK, the log is unchanged and the call returns that status.
 * Errors: also those of varve_checkpoint_set. */
typedef struct varve_checkpoint_writer varve_checkpoint_writer;
typedef int (*varve_save_handler)(void* context, varve_checkpoint_writer* writer);
int varve_checkpoint_save(varve_log* log, uint64_t offset, uint64_t keep_from,
                          varve_save_handler save, void* context);

/* Adds a piece to the state, inside `save`. Errors: NO_SPACE, CLOSED, an errno. The first one
 * repeats. */
int varve_checkpoint_write(varve_checkpoint_writer* writer, varve_bytes piece);

/* Durably deletes the checkpoint, if there is one. Errors: NO_SPACE, FAILED, READ_ONLY, CLOSED. */
int varve_checkpoint_remove(varve_log* log);

/* An open checkpoint, for one thread at a time. It may outlive its replacement and its log. */
typedef struct varve_checkpoint varve_checkpoint;

/* Sets *checkpoint, to NULL on VARVE_NOT_FOUND or an error.
 * Errors: CORRUPT, UNSUPPORTED_FORMAT, CLOSED, an errno. */
int varve_checkpoint_open(const varve_log* log, varve_checkpoint** checkpoint);
void varve_checkpoint_close(varve_checkpoint* checkpoint); /* Frees it. It may be NULL. */

/* The offset to replay from, and the size of the state. They return 0 if `checkpoint` is NULL. */
uint64_t varve_checkpoint_offset(const varve_checkpoint* checkpoint);
uint64_t varve_checkpoint_bytes(const varve_checkpoint* checkpoint);

/* Sets *piece to the next bytes, valid until the next call, or returns VARVE_END. Any piece can
 * fail, so use the state only after VARVE_END. Errors: CORRUPT, UNSUPPORTED_FORMAT, an errno. */
int varve_checkpoint_next(varve_checkpoint* checkpoint, varve_bytes* piece);

#ifdef __cplusplus
}
#endif

#endif
