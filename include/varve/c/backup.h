/* Backups and verification. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_BACKUP_H
#define VARVE_C_BACKUP_H

#include <stddef.h>
#include <stdint.h>

#include "log.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Copies the log to `directory`, with each record that was appended before the call, and with its
 * checkpoint, pins and values. `directory` must be empty, and is created if it is missing; its
 * parents are not. The copy is a durable log, and every byte of it is verified. Appends go on, and
 * `log` may be read-only. `settings` is as for varve_open, with the names `time_percent`,
 * `file_mode` and `share`; see docs/log/c.md. Sets *offsets to those in the copy, unless
 * `offsets` is NULL.
 *
 * Errors, which leave no backup: INVALID_ARGUMENT, -ENOTEMPTY, LOCKED (`directory` is in use),
 * CORRUPT (the log or its copy is damaged), NO_SPACE, -EAGAIN (a writer kept replacing segments;
 * try again), UNSUPPORTED_FORMAT, FAILED, CLOSED, an errno. */
int varve_backup(const varve_log* log, const char* directory, const char* const* settings,
                 varve_range* offsets);

/* Makes `directory` a log with the contents of the backup in the directory `backup`, and verifies
 * every byte of both. The other arguments are as for varve_backup, but the only setting is
 * `file_mode`.
 *
 * Errors, which leave no log: INVALID_ARGUMENT, NOT_A_LOG, -ENOTEMPTY, LOCKED, CORRUPT, NO_SPACE,
 * -EAGAIN, UNSUPPORTED_FORMAT, an errno. */
int varve_restore_backup(const char* backup, const char* directory, const char* const* settings,
                         varve_range* offsets);

/* Durable data that is damaged or missing. The library allocates it. */
typedef struct varve_damage {
  const char* file;        /* Its name within the directory. */
  const char* description; /* For people. */
  varve_range offsets;     /* The records that cannot be read; empty if none are known. */
} varve_damage;

/* What varve_verify found. The library allocates it. Any thread may read or free it. */
typedef struct varve_verify_report {
  varve_range offsets; /* That the log holds. */
  uint64_t segments;
  uint64_t records;
  uint64_t bytes;
  const varve_damage* const* damage;
  size_t damage_count;
  size_t torn_count; /* Unsynced tails, which the next writer drops. They are not damage. */
} varve_verify_report;

/* Checks every byte of the log, backup or journal in `directory`, and returns VARVE_OK only if it
 * is intact. It changes nothing, needs no key or codec, and works while a writer is running. Unless
 * `report` is NULL, sets *report, also after CORRUPT; to NULL if the check could not be finished.
 * Free it with varve_verify_report_free.
 *
 * Errors: CORRUPT, NOT_A_LOG, UNSUPPORTED_FORMAT, an errno. */
int varve_verify(const char* directory, const varve_verify_report** report);
void varve_verify_report_free(const varve_verify_report* report); /* It may be NULL. */

#ifdef __cplusplus
}
#endif

#endif
