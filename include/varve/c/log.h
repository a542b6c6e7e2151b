/* Records, appends, truncation and compaction. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_LOG_H
#define VARVE_C_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "status.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Records --------------------------------------------------------------------------------- */

/* Borrowed bytes, without a terminator. {NULL, 0} is absent, which differs from empty. */
typedef struct varve_bytes {
  const void* data;
  size_t size;
} varve_bytes;

/* Names may repeat, and their order is kept. An absent name is stored as an empty one. */
typedef struct varve_header {
  varve_bytes name;
  varve_bytes value;
} varve_header;

enum { VARVE_RECORD_HAS_TIMESTAMP = 1 };

/* A record to append. Zero it, then set what you need. A key without a value is a tombstone. */
typedef struct varve_record {
  varve_bytes key;
  varve_bytes value;
  const varve_header* headers; /* May be NULL if header_count is 0. */
  size_t header_count;
  int64_t timestamp_ms; /* Needs VARVE_RECORD_HAS_TIMESTAMP. Otherwise it must be 0. */
  uint64_t flags;       /* 0, or VARVE_RECORD_HAS_TIMESTAMP. */
} varve_record;

/* A record that was read. The library allocates it. */
typedef struct varve_record_view {
  uint64_t offset;
  varve_bytes key;
  varve_bytes value;
  const varve_header* headers;
  size_t header_count;
  int64_t timestamp_ms;   /* The record's own, or the time of its append. */
  int64_t append_time_ms; /* When the log took it, to 25 ms. It never decreases. */
  uint32_t epoch; /* Rises when offsets may be used again: after a crash, truncation or restore. */
} varve_record_view;

/* ---- Logs ------------------------------------------------------------------------------------ */

/* An open log. Any number of threads may use it at once, except during varve_close. In the child of
 * a fork, call only varve_close on it; that leaves the parent's log open. */
typedef struct varve_log varve_log;

/* Opens the log in `directory`, creates it if there is none, and recovers it after a crash. Parent
 * directories are not created. `settings` is NULL, or a NULL-terminated array of "name=value"
 * strings; docs/log/c.md lists them. Sets *log, to NULL on an error.
 * Errors: INVALID_ARGUMENT, LOCKED, CORRUPT, NOT_A_LOG, UNSUPPORTED_FORMAT, NO_SPACE, an errno. */
int varve_open(const char* directory, const char* const* settings, varve_log** log);

/* Makes all records durable, closes the log and frees it, also if it returns an error. `log` may be
 * NULL. Its readers stay usable, and those that wait return VARVE_ERROR_CLOSED.
 * Errors: FAILED, NO_SPACE, an errno. Records that were not yet durable may then be lost. */
int varve_close(varve_log* log);

/* Closes the log but does not free it, so other threads may be using it: their calls finish or return
 * VARVE_ERROR_CLOSED. It may be repeated. Call varve_close when they are done.
 * Errors: as varve_close. */
int varve_shutdown(varve_log* log);

/* What an append survives once it has returned. */
enum {
  VARVE_ACK_DISK = 0, /* Power loss. */
  VARVE_ACK_OS = 1    /* A crash of the process. */
};

/* Appends `count` records, at least one, as an atomic batch with consecutive offsets. Sets
 * *first_offset unless that is NULL.
 *
 * Errors that leave the outcome unknown: FAILED, -ENOMEM, INTERNAL. The whole batch is in the log
 * or none of it, so a retry can store it twice. To find out, reopen the log and read its last
 * records.
 *
 * Errors that append nothing: NO_SPACE and FULL (retry when there is room), BATCH_TOO_LARGE,
 * INVALID_ARGUMENT (also for a record without a key, with the setting compaction), READ_ONLY,
 * CLOSED, UNSUPPORTED_FORMAT (the log needs an encryption key), OFFSET_OUT_OF_RANGE (no offsets are
 * left), CORRUPT (a foreign file has the next segment's name), another errno such as -EMFILE. */
int varve_append(varve_log* log, const varve_record* records, size_t count, int ack,
                 uint64_t* first_offset);

enum { VARVE_EXPECT_END = 1, VARVE_EXPECT_EPOCH = 2 };

/* Zero it, then set what you need. An expected value without its flag must be 0. */
typedef struct varve_append_options {
  uint64_t flags;
  uint64_t expected_end;   /* With VARVE_EXPECT_END: the offset that the first record must get. */
  uint32_t expected_epoch; /* With VARVE_EXPECT_EPOCH: the epoch that it must get. */
  int32_t ack;
  int64_t room_timeout_ms; /* How long to wait for a full log or disk. Negative: no limit. */
} varve_append_options;

/* Like varve_append. `options` may be NULL. Its conditions are checked atomically with the append.
 * Errors: CONFLICT (nothing was appended), and those of varve_append, after some of which the
 * outcome is unknown. */
int varve_append_with(varve_log* log, const varve_record* records, size_t count,
                      const varve_append_options* options, uint64_t* first_offset);

/* The epoch that new records get; 0 if `log` is NULL. */
uint32_t varve_epoch(const varve_log* log);

/* Makes every record appended before the call durable.
 * Errors: FAILED (records that were not yet durable may be lost), READ_ONLY, CLOSED. */
int varve_sync(varve_log* log);

/* The offsets of the first record, of the next append, and of the first record that is not durable.
 * They return 0 if `log` is NULL. */
uint64_t varve_start_offset(const varve_log* log);
uint64_t varve_end_offset(const varve_log* log);
uint64_t varve_durable_offset(const varve_log* log);

/* Sets *offset to that of the first record with a timestamp at or after `timestamp_ms`, or to the end
 * of the log if there is none. Errors: those of varve_reader_next. */
int varve_find_time(const varve_log* log, int64_t timestamp_ms, uint64_t* offset);

/* The same by varve_record_view.append_time_ms, which the application cannot set.
 * Errors: those of varve_reader_next. */
int varve_find_append_time(const varve_log* log, int64_t append_time_ms, uint64_t* offset);

/* Durably removes the records below `new_start`. Pins do not prevent it.
 * Errors: OFFSET_OUT_OF_RANGE above the end offset, INVALID_ARGUMENT above a checkpoint, FAILED,
 * READ_ONLY, CLOSED, an errno. */
int varve_truncate_prefix(varve_log* log, uint64_t new_start);

/* Durably and atomically removes the records from `new_end` on. Pins above it move to it, and readers
 * beyond it fail with OFFSET_OUT_OF_RANGE until they seek.
 * Errors: OFFSET_OUT_OF_RANGE, INVALID_ARGUMENT (compacted beyond it, or it is below a
 * checkpoint), CORRUPT, UNSUPPORTED_FORMAT, NO_SPACE, FAILED, READ_ONLY, CLOSED, an errno. */
int varve_truncate_suffix(varve_log* log, uint64_t new_end);

/* ---- Compaction ------------------------------------------------------------------------------ */

/* Seals the active segment if it has records, so that compaction and retention can use it. Unless
 * `sealed_end` is NULL, sets it to an offset below which all records are in sealed segments.
 * Errors: NO_SPACE, FAILED, READ_ONLY, CLOSED, an errno. */
int varve_roll(varve_log* log, uint64_t* sealed_end);

/* What compaction did to the sealed segments, or would do. */
typedef struct varve_compaction_report {
  uint64_t cleaned_offset; /* Below it, each record is the latest sealed one of its key. */
  uint64_t bytes_before;
  uint64_t bytes_after;
  uint64_t records_before;
  uint64_t records_removed;    /* Superseded by later ones. */
  uint64_t tombstones_removed; /* Older than the setting compaction.delete_retention_ms. */
  uint64_t tombstones_kept;
  uint64_t segments_left_alone; /* Damaged, or in a format that this release cannot read. */
} varve_compaction_report;

enum { VARVE_COMPACT_DRY_RUN = 1 }; /* Only report. It also works on a read-only log. */

/* Keeps only the latest record of each key in the sealed segments, at its offset. Call varve_roll
 * first to include the newest records. Appends and reads go on, and an error loses nothing. `flags`
 * is 0 or VARVE_COMPACT_DRY_RUN. `report` may be NULL.
 * Errors: INVALID_ARGUMENT (the log is a replica), UNSUPPORTED_FORMAT, NO_SPACE, FAILED, READ_ONLY,
 * CLOSED, an errno. */
int varve_compact(varve_log* log, uint32_t flags, varve_compaction_report* report);

#ifdef __cplusplus
}
#endif

#endif
