/* Statuses and errors. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_STATUS_H
#define VARVE_C_STATUS_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Later releases may add errors. */
enum {
  VARVE_OK = 0,

  VARVE_ERROR_OFFSET_OUT_OF_RANGE = 1, /* The log does not hold that offset. */
  VARVE_ERROR_CORRUPT = 2,             /* Durable data is damaged or missing. */
  VARVE_ERROR_BATCH_TOO_LARGE = 3,     /* The append exceeds the setting batch_bytes_max. */
  VARVE_ERROR_INVALID_ARGUMENT = 4,    /* Nothing was done. */
  VARVE_ERROR_LOCKED = 5,              /* The log or a reader's name is in use. */
  VARVE_ERROR_UNSUPPORTED_FORMAT = 6,  /* A newer file format, or a missing codec or key. */
  VARVE_ERROR_NOT_A_LOG = 7,           /* The directory holds something else. */
  VARVE_ERROR_NO_SPACE = 8,            /* The disk is full. Appends resume when it has space. */
  VARVE_ERROR_CLOSED = 9,              /* The log was closed. */
  VARVE_ERROR_READ_ONLY = 10,          /* The log was opened with access=read_only. */
  VARVE_ERROR_FAILED = 11,             /* A write or sync failed. Reopen the log. */
  VARVE_ERROR_TIMED_OUT = 14,          /* A read-only log's pin waited for a stalled writer. */
  VARVE_ERROR_CONFLICT = 15,           /* A condition of the append does not hold. */
  VARVE_ERROR_FULL = 16,               /* The log has reached the setting log_bytes_max. */
  VARVE_ERROR_INTERNAL = 999,          /* An unexpected failure inside varve. */

  /* These two are not errors, and do not change varve_last_error(). */
  VARVE_END = 1000,      /* The reader has caught up. */
  VARVE_NOT_FOUND = 1001 /* There is no such pin, value or checkpoint. */
};

/* Describes the calling thread's last error; "" if it had none. The text belongs to the library and
 * stays valid until the thread's next error or its end. It is cut to 1,023 bytes. */
const char* varve_last_error(void);

/* Facts about the calling thread's last error. Each function returns VARVE_OK, or VARVE_NOT_FOUND and
 * sets nothing if that error has no such fact. Any pointer may be NULL. Ranges exclude their end. */

/* After CORRUPT: the offsets that cannot be read. */
int varve_last_error_damaged_offsets(uint64_t* begin, uint64_t* end);
/* After OFFSET_OUT_OF_RANGE: the offsets that the log had for the call. */
int varve_last_error_available_offsets(uint64_t* begin, uint64_t* end);
/* After CONFLICT: the offset that the append would have got. */
int varve_last_error_actual_end(uint64_t* end);

/* The offsets from `begin` up to `end`, which is excluded. */
typedef struct varve_range {
  uint64_t begin;
  uint64_t end;
} varve_range;

/* An error that belongs to no thread. The library allocates it. It never changes, any thread may
 * read or free it, and it may outlive its log. A fact is NULL if the error does not have it. */
typedef struct varve_error {
  const char* message;                  /* As varve_last_error; never NULL. */
  const varve_range* damaged_offsets;   /* As varve_last_error_damaged_offsets. */
  const varve_range* available_offsets; /* As varve_last_error_available_offsets. */
  const uint64_t* actual_end;           /* As varve_last_error_actual_end. */
} varve_error;

/* Wraps a call, so that its status and its error come back together:
 *
 *   return varve_error_take(varve_sync(log), error);
 *
 * Returns `status`. Sets *error to a copy of the call's error, or to NULL if `status` is VARVE_OK,
 * VARVE_END or VARVE_NOT_FOUND. Free it with varve_error_free. `error` may be NULL. It also takes
 * the status of a handler or a completion. The two calls must be on one thread: in Go, make both in
 * one C function, and in Rust, do not await between them.
 *
 * Errors: none. If memory runs out, or the thread has no error with that status or it was already
 * taken, the message says so and there are no facts. */
int varve_error_take(int status, const varve_error** error);
void varve_error_free(const varve_error* error); /* It may be NULL. */

/* The version of the library that is running, such as "0.2.0". The text is static. */
const char* varve_version(void);

#ifdef __cplusplus
}
#endif

#endif
