/* Journals, keys and events. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_OPTIONS_H
#define VARVE_C_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

#include "log.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What settings cannot express as text. Change it on one thread at a time. Opening copies it. */
typedef struct varve_options varve_options;

/* Sets *options, to NULL on an error. Errors: -ENOMEM. */
int varve_options_new(varve_options** options);
void varve_options_free(varve_options* options); /* It may be NULL. */

/* Like varve_open. `options` may be NULL. Errors: as varve_open. */
int varve_open_with(const char* directory, const char* const* settings,
                    const varve_options* options, varve_log** log);

typedef struct varve_key {
  uint32_t id;        /* Stored with the data. Never reuse it for another secret. */
  varve_bytes secret; /* 32 random bytes. */
} varve_key;

/* Copies 1 to 256 keys. The first encrypts new data, and all decrypt.
 * Errors: INVALID_ARGUMENT, also if the library was built without encryption. */
int varve_options_set_keys(varve_options* options, const varve_key* keys, size_t count);

/* Reads the whole log, and sets *uses to the number of stored records and checkpoints that need the
 * key, plus 1 if the values do. Errors: INVALID_ARGUMENT (the log was opened without keys), CORRUPT,
 * CLOSED, an errno. */
int varve_key_usage(const varve_log* log, uint32_t id, uint64_t* uses);

/* Durably encrypts those with the current key. After an error or a crash, the next call continues.
 * Errors: INVALID_ARGUMENT (the key is current or unknown), CORRUPT, UNSUPPORTED_FORMAT, NO_SPACE,
 * FAILED, READ_ONLY, CLOSED, an errno. */
int varve_key_retire(varve_log* log, uint32_t id);

enum { VARVE_LEVEL_DEBUG = 0, VARVE_LEVEL_INFO = 1, VARVE_LEVEL_WARN = 2, VARVE_LEVEL_ERROR = 3 };

/* Receives an event of docs/reference/logging.md, with its fields as text. It runs on any thread,
 * also on several at once. It should return quickly, and must not use the log. */
typedef void (*varve_event_handler)(void* context, int level, const char* name,
                                    const varve_header* fields, size_t field_count);

/* Reports the events at `level` and above. `context` must outlive all handles of the log or
 * journal.
 * Errors: INVALID_ARGUMENT (`level` is unknown). */
int varve_options_set_logger(varve_options* options, int level, varve_event_handler handle,
                             void* context);

/* Makes the appends to many logs durable with one sync. After a crash a log needs its journal, so keep
 * the two together. Threads may share it, except during varve_journal_close. */
typedef struct varve_journal varve_journal;

/* The logs that are opened with `options` use the journal. Errors: none. */
int varve_options_set_journal(varve_options* options, const varve_journal* journal);

/* Like varve_open_with, in a directory of its own. It uses only the logger of `options`.
 * Errors: those of varve_open; INVALID_ARGUMENT also if the directory holds an ordinary log. */
int varve_journal_open(const char* directory, const char* const* settings,
                       const varve_options* options, varve_journal** journal);

/* Closes and frees it, also on an error; it may be NULL. Its open logs then sync their own files.
 * Errors: as varve_close. */
int varve_journal_close(varve_journal* journal);

/* Syncs the open logs' files, and deletes their entries. Errors: NO_SPACE, FAILED, an errno. */
int varve_journal_write_back(varve_journal* journal);

/* Returns 1 if shared syncs use direct I/O: the setting direct_io is on, and the file system accepts
 * it. Returns 0 otherwise, for NULL, and until a log depends on the journal. Errors: none. */
int varve_journal_uses_direct_io(const varve_journal* journal);

/* Drops the entries of a log that was deleted after a crash. If it was only moved, it loses its last
 * records. Errors: INVALID_ARGUMENT (no such log is missing), those of varve_journal_write_back. */
int varve_journal_release_missing(varve_journal* journal, const char* log_directory);

#ifdef __cplusplus
}
#endif

#endif
