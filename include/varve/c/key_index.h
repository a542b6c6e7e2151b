/* The latest record of each key. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_KEY_INDEX_H
#define VARVE_C_KEY_INDEX_H

#include <stddef.h>
#include <stdint.h>

#include "callbacks.h"
#include "log.h"

#ifdef __cplusplus
extern "C" {
#endif

/* An index in memory, of about 30 bytes for each key. Each call first reads on to the log's end, so
 * the first one reads the whole log. A key is absent if its last record is a tombstone, or was deleted
 * by retention or a trim. Threads may share it, but none may use it during varve_close of its log, or
 * during or after varve_key_index_close. Once the log is closed, and in a forked child, its calls
 * return CLOSED. */
typedef struct varve_key_index varve_key_index;

/* Reads nothing yet. The log may be read-only. Sets *index, to NULL on an error. Errors: none. */
int varve_key_index_open(varve_log* log, varve_key_index** index);

/* Frees the index, which may be NULL. */
void varve_key_index_close(varve_key_index* index);

/* Sets *record to a copy of the key's latest record, or to NULL if the status is not VARVE_OK. Free it
 * with varve_record_free. Returns VARVE_END if the key is absent. A `key` without data is the empty one.
 *
 * Errors: CORRUPT (that record is damaged, or later ones are; it lasts until the key is written again,
 * or the damage is trimmed or salvaged), TIMED_OUT (an append that has returned still waits for an
 * earlier one's sync), UNSUPPORTED_FORMAT, FAILED, CLOSED, an errno. */
int varve_key_index_find(varve_key_index* index, varve_bytes key, const varve_record_view** record);

/* Calls `handle` on this thread with the latest record of each key, the least recently written first.
 * It may use the log and the index; keys that are added meanwhile are left out. It returns VARVE_OK to
 * continue, VARVE_END to stop, or another status, which this call then returns.
 * Errors: OFFSET_OUT_OF_RANGE (the suffix was truncated meanwhile), and those of varve_key_index_find. */
int varve_key_index_records(varve_key_index* index, varve_record_handler handle, void* context);

/* Like varve_append_with, but only if `latest` is still the key's latest record; NULL: if the key is
 * still absent. Appends of other keys do not fail it. To read, modify and write a key atomically,
 * repeat varve_key_index_find and this call while it returns CONFLICT.
 *
 * Errors that append nothing: CONFLICT, TIMED_OUT (other appends have overtaken this one for 10 s),
 * INVALID_ARGUMENT (`options` has a condition), and those of varve_key_index_find. Otherwise those of
 * varve_append. */
int varve_key_index_append_if(varve_key_index* index, varve_bytes key,
                              const varve_record_view* latest, const varve_record* records,
                              size_t count, const varve_append_options* options,
                              uint64_t* first_offset);

#ifdef __cplusplus
}
#endif

#endif
