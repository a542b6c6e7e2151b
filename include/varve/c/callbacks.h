/* Callbacks and event loops. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_CALLBACKS_H
#define VARVE_C_CALLBACKS_H

#include <stddef.h>
#include <stdint.h>

#include "checkpoint.h"
#include "reader.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Callbacks ------------------------------------------------------------------------------- */

/* A handler may start before the call that registers it returns, but not before that has set its
 * handle. So a handler may close its own watch or subscription. */

/* These two run on threads that all logs share. They must not block, or close or shut down a log.
 * Inside them, varve_last_error() describes a `status` that is an error. */
typedef void (*varve_append_handler)(void* context, int status, uint64_t first_offset);
typedef void (*varve_watch_handler)(void* context, int status);

/* Copies the records and returns without waiting for the disk. After VARVE_OK, `done` (which may be
 * NULL) gets the result of varve_append exactly once, in the order of the calls, at the latest while
 * the log closes. So its `status` may be an error that leaves the outcome unknown.
 * `options` may be NULL. With room_timeout_ms it first waits for room, except inside a handler; an
 * event loop leaves that 0 and uses varve_watch_room.
 *
 * Errors, after which nothing is appended and `done` is not called: -EAGAIN (async_bytes_max is
 * reached), INVALID_ARGUMENT, BATCH_TOO_LARGE, FAILED, READ_ONLY, CLOSED, an errno if no thread
 * starts, and FULL or NO_SPACE when room_timeout_ms is over. */
int varve_append_async(varve_log* log, const varve_record* records, size_t count,
                       const varve_append_options* options, varve_append_handler done,
                       void* context);

/* Calls `ready` once: with VARVE_OK when reading is worth another try, or with CLOSED or FAILED.
 * Sets *watch, to NULL on an error. The watch may outlive the reader and the log.
 * Errors, after which `ready` is not called: that of the last read unless the reader has passed it,
 * OFFSET_OUT_OF_RANGE (the reader is at its `until`), an errno if no thread starts. */
typedef struct varve_watch varve_watch;
int varve_reader_watch(const varve_reader* reader, varve_watch_handler ready, void* context,
                       varve_watch** watch);

/* The same, for the retry of an append after -EAGAIN, FULL or NO_SPACE. It reserves nothing.
 * Errors: READ_ONLY, CLOSED, an errno if no thread starts. */
int varve_watch_room(const varve_log* log, varve_watch_handler ready, void* context,
                     varve_watch** watch);

/* Cancels and frees the watch, which may be NULL. Waits for its handler if another thread runs it. */
void varve_watch_close(varve_watch* watch);

/* These two run on their subscription's own thread, and may block and use the log. A record handler
 * returns VARVE_OK to continue, and any other value to end the subscription without an error. A
 * restore handler returns VARVE_OK or VARVE_END on success, and must not close `checkpoint`. */
typedef int (*varve_record_handler)(void* context, const varve_record_view* record);
typedef int (*varve_restore_handler)(void* context, varve_checkpoint* checkpoint);

/* Lets retention overtake the subscription, which ends it. Otherwise a log that is open for writing
 * keeps the records that were not delivered yet. */
enum { VARVE_SUBSCRIBE_NO_PIN = 512 };

/* Calls `handle` with each existing and future record from `from` on. `flags` is as for a reader that
 * goes forwards, and may have VARVE_SUBSCRIBE_NO_PIN.
 * Unless `restore` is NULL, it receives a checkpoint that replaces undelivered records, and delivery
 * continues after that. Sets *subscription, to NULL on an error.
 * Errors: OFFSET_OUT_OF_RANGE, CLOSED, an errno. */
typedef struct varve_subscription varve_subscription;
int varve_subscribe(const varve_log* log, uint64_t from, uint32_t flags,
                    varve_restore_handler restore, varve_record_handler handle, void* context,
                    varve_subscription** subscription);

/* VARVE_OK while it runs, and VARVE_END if the record handler ended it. Any thread.
 * Errors: CLOSED after the last record of a closed log, or that of a read or of the restore
 * handler. */
int varve_subscription_status(const varve_subscription* subscription);

/* Waits until it ends, for up to `timeout_ms` unless that is negative, and then returns
 * varve_subscription_status: VARVE_OK after a timeout. Any thread, but not while another closes it.
 * Errors: those of varve_subscription_status, INVALID_ARGUMENT (inside its own handler). */
int varve_subscription_wait(const varve_subscription* subscription, int64_t timeout_ms);

/* Ends and frees it; it may be NULL. Waits for a handler that another thread runs. */
void varve_subscription_close(varve_subscription* subscription);

/* ---- Completions ----------------------------------------------------------------------------- */

/* Collects results for an event loop, so that no thread of varve calls the application. It serves
 * any number of logs. Use it on one thread at a time, and not in the child of a fork. */
typedef struct varve_completions varve_completions;

/* Sets *completions, to NULL on an error. Sets *descriptor to one that becomes readable when there
 * are results. Pass it to poll() or the like, but do not read or close it. Errors: an errno. */
int varve_completions_open(varve_completions** completions, int* descriptor);

/* Frees it and closes the descriptor; it may be NULL. Appends go on, and their results are dropped. */
void varve_completions_close(varve_completions* completions);

/* Like varve_append_async, varve_reader_watch and varve_watch_room. After VARVE_OK there will be
 * one completion with `tag`, unless the watch is closed first. Closing removes no queued one.
 * Errors: those of these three. The `status` of an append may leave its outcome unknown. */
int varve_completions_append(varve_completions* completions, uint64_t tag, varve_log* log,
                             const varve_record* records, size_t count,
                             const varve_append_options* options);
int varve_completions_watch_reader(varve_completions* completions, uint64_t tag,
                                   const varve_reader* reader, varve_watch** watch);
int varve_completions_watch_room(varve_completions* completions, uint64_t tag, const varve_log* log,
                                 varve_watch** watch);

typedef struct varve_completion {
  uint64_t tag;
  uint64_t first_offset; /* Of an append that succeeded; otherwise 0. */
  int status;            /* If it is an error, varve_last_error() describes it. */
} varve_completion;

/* Sets *completion to the oldest result, or returns VARVE_END. It never waits. Once the descriptor
 * is readable, call it until VARVE_END. Errors: -ENOMEM (a result was dropped). */
int varve_completions_next(varve_completions* completions, varve_completion* completion);

#ifdef __cplusplus
}
#endif

#endif
