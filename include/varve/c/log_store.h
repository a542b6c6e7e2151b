/* The storage of a consensus library. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_LOG_STORE_H
#define VARVE_C_LOG_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "callbacks.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Durably replaces a small value, such as a vote, usually with one sync. A value whose data is NULL
 * removes it. After a crash the log has the earlier value or the new one. `name` has 1 to 255 bytes,
 * and all values of a log together up to 1 MiB. They are independent of its records, and are
 * encrypted if the log has keys.
 * Errors: INVALID_ARGUMENT, NO_SPACE, READ_ONLY, or those of varve_value_load. After NO_SPACE,
 * FAILED or an errno, the next open finds either value. */
int varve_value_store(varve_log* log, const char* name, varve_bytes value);

/* Sets *size to the value's size, and copies up to `capacity` bytes of it to `buffer`, which may be
 * NULL if `capacity` is 0. If *size is larger, call it again with a larger buffer. Returns
 * VARVE_NOT_FOUND if there is no such value. Errors: CORRUPT (the values are damaged or their file
 * is missing), UNSUPPORTED_FORMAT (a key is missing), FAILED, CLOSED, an errno. */
int varve_value_load(const varve_log* log, const char* name, void* buffer, size_t capacity,
                     size_t* size);

/* Like varve_value_store and varve_value_load, for a name that may hold any bytes, also zeros. A
 * text without its terminator names the same value in both forms. Errors: the same. */
int varve_value_store_binary(varve_log* log, varve_bytes name, varve_bytes value);
int varve_value_load_binary(const varve_log* log, varve_bytes name, void* buffer, size_t capacity,
                            size_t* size);

/* Like varve_sync, but does not wait for the disk. After VARVE_OK, `done` (which may be NULL) is
 * called once, like the handler of varve_append_async: with VARVE_OK when each earlier record is
 * durable or truncated, or with FAILED. Errors: -EAGAIN (the calls that wait have reached the
 * setting async_bytes_max), FAILED, CLOSED, READ_ONLY, an errno if no thread starts. */
typedef void (*varve_sync_handler)(void* context, int status);
int varve_sync_async(varve_log* log, varve_sync_handler done, void* context);

/* The same with a completion. Errors: as varve_sync_async. */
int varve_completions_sync(varve_completions* completions, uint64_t tag, varve_log* log);

/* Durably and atomically removes all records. The next append gets `offset`, which may be any, and a
 * higher epoch. Pins above it move to it. Errors: INVALID_ARGUMENT (the log has a checkpoint at
 * another offset), OFFSET_OUT_OF_RANGE (above 2^63), NO_SPACE, FAILED, READ_ONLY, CLOSED, an
 * errno. */
int varve_restart_at(varve_log* log, uint64_t offset);

#ifdef __cplusplus
}
#endif

#endif
