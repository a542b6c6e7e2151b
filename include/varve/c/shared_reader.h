/* A named reader that a pool of workers shares. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_SHARED_READER_H
#define VARVE_C_SHARED_READER_H

#include <stdint.h>

#include "callbacks.h"
#include "reader.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Gives each record to one thread, as a job. The stored position is the first job that is not done,
 * so that job and all later ones are delivered again when the name is next opened. Threads may share
 * it, but none may use it during or after varve_shared_reader_close. It may outlive its log. */
typedef struct varve_shared_reader varve_shared_reader;

/* Takes the arguments of varve_log_open_reader. Sets *reader, to NULL on an error. Errors: the
 * same. */
int varve_shared_reader_open(varve_log* log, const char* name, uint64_t start, uint32_t flags,
                             int64_t expire_after_ms, varve_shared_reader** reader);

/* Frees the reader and its name. It may be NULL. */
void varve_shared_reader_close(varve_shared_reader* reader);

/* Sets *job to a copy of the next record, or to NULL if the status is not VARVE_OK. Free it with
 * varve_job_free. If there is no record yet, waits up to `timeout_ms`, without a limit if that is
 * negative, and then returns VARVE_END.
 *
 * Errors: CORRUPT (the pool stays before the damage until varve_shared_reader_skip_to passes
 * it), CLOSED (also after varve_shared_reader_stop), and those of varve_reader_next and
 * varve_reader_commit.
 * After -ENOMEM a job may have been taken, which then stays unfinished. */
int varve_shared_reader_take(varve_shared_reader* reader, int64_t timeout_ms,
                             const varve_record_view** job);

/* Frees a job, which may be NULL. That does not mark it as done. */
void varve_job_free(const varve_record_view* job);

/* Marks the job at `offset` as done. If it was the first unfinished one, this returns when the position
 * is past it. Concurrent calls share commits.
 *
 * Errors: INVALID_ARGUMENT (the job was not taken, or is done already), and those of
 * varve_reader_commit. After these the job counts as done, and a later call repeats the commit. */
int varve_shared_reader_done(varve_shared_reader* reader, uint64_t offset);

/* Gives up the records below `offset` that were not taken yet, such as damaged or deleted ones. Every
 * thread that got the error may do so. The next take or done commits the new position.
 * Errors: OFFSET_OUT_OF_RANGE (`offset` is above the log's end, or the suffix was truncated),
 * CLOSED (in a forked child). */
int varve_shared_reader_skip_to(varve_shared_reader* reader, uint64_t offset);

/* Makes running and later calls of varve_shared_reader_take return CLOSED. `reader` may be NULL. */
void varve_shared_reader_stop(varve_shared_reader* reader);

/* As varve_reader_dropped. */
uint64_t varve_shared_reader_dropped(const varve_shared_reader* reader);

/* As varve_completions_watch_reader, after varve_shared_reader_take has returned VARVE_END.
 * Errors: those of varve_reader_watch. */
int varve_completions_watch_shared_reader(varve_completions* completions, uint64_t tag,
                                          const varve_shared_reader* reader, varve_watch** watch);

#ifdef __cplusplus
}
#endif

#endif
