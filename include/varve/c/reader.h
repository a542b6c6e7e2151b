/* Readers. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_READER_H
#define VARVE_C_READER_H

#include <stddef.h>
#include <stdint.h>

#include "log.h"
#include "pins.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sets *record to a copy of the record at exactly `offset`, or to NULL on an error. Any thread may
 * read it, or free it with varve_record_free, and it may outlive its log. A reader is faster for
 * consecutive records.
 * Errors: OFFSET_OUT_OF_RANGE (also if compaction has removed the record, or a replica has not
 * committed it), CORRUPT, UNSUPPORTED_FORMAT (a codec or key is missing), TIMED_OUT (its append has
 * waited for its sync for 3 s), FAILED, CLOSED, an errno. */
int varve_read_one(const varve_log* log, uint64_t offset, const varve_record_view** record);

/* Frees a record from varve_read_one, which may be NULL. Never pass one that a reader or handler
 * lends. */
void varve_record_free(const varve_record_view* record);

/* A cursor over a log, for one thread at a time. After varve_shutdown it returns the records that
 * the log had, and then CLOSED. VARVE_END comes once more before that error if it has just returned
 * a writer's last records, or has outlived its log. In a forked child, its reads return CLOSED. */
typedef struct varve_reader varve_reader;

enum {
  VARVE_READ_DURABLE = 1, /* Return only records that survive power loss. */
  VARVE_READ_ACKNOWLEDGED =
      4 /* The default: stop before a record whose append waits for its sync. */
};

/* Reads the records below `from` in descending order, down to the start of the log. If `from` is
 * above the end, such as UINT64_MAX, it begins with the newest record. The reader always reads below
 * varve_reader_offset, also after a seek. It never waits, and cannot be watched. */
enum { VARVE_READ_NEWEST_FIRST = 8 };

/* Opens a reader at the offset `from`. `flags` may have one of VARVE_READ_DURABLE and
 * VARVE_READ_ACKNOWLEDGED, and VARVE_READ_NEWEST_FIRST. The first read reports an offset that is out
 * of range. Sets *reader, to NULL on an error.
 * Errors: INVALID_ARGUMENT. */
int varve_reader_open(const varve_log* log, uint64_t from, uint32_t flags, varve_reader** reader);

/* Like varve_reader_open, but the reader stops before the offset `until`, which may be above the
 * end of the log. There its reads return VARVE_END without waiting, and varve_reader_offset is at
 * least `until`. A seek keeps the limit. With VARVE_READ_NEWEST_FIRST it reads down to and including
 * `until`, and ends with OFFSET_OUT_OF_RANGE if the log starts above that.
 * Errors: INVALID_ARGUMENT (`until` is below `from`, or above it when reading newest first). */
int varve_reader_open_until(const varve_log* log, uint64_t from, uint64_t until, uint32_t flags,
                            varve_reader** reader);

/* Frees the reader, which may be NULL. */
void varve_reader_close(varve_reader* reader);

/* Sets *record to the next record, or to NULL if the status is not VARVE_OK. The record and its bytes
 * stay valid until the reader's next read, seek or close.
 *
 * If there is no record yet, waits up to `timeout_ms`, without a limit if that is negative, and then
 * returns VARVE_END. A later call returns what has been appended since.
 *
 * Errors: CORRUPT (a named reader stays before the damage until you seek; any other continues after
 * it), OFFSET_OUT_OF_RANGE (seek to continue), UNSUPPORTED_FORMAT, TIMED_OUT (a record that
 * you had counted before opening the reader has waited for its sync for 3 s; call again), an errno.
 * Once every record has been read and no more can come: CLOSED, or FAILED unless `timeout_ms` is 0. If the end of a
 * read-only log is lost, a reader without a name gets CORRUPT once and then FAILED. */
int varve_reader_next(varve_reader* reader, int64_t timeout_ms, const varve_record_view** record);

/* Moves the reader, so that it reads `offset` next.
 * Errors: none. The next read reports an offset that is out of range. */
int varve_reader_seek(varve_reader* reader, uint64_t offset);

/* The offset that the reader reads next; 0 if `reader` is NULL. */
uint64_t varve_reader_offset(const varve_reader* reader);

/* 1 if no record is left to come, because the reader is at its `until`, or has read newest first to
 * the start. Otherwise 0, and VARVE_END was a timeout. Errors: none; NULL gives 0. */
int varve_reader_at_end(const varve_reader* reader);

/* 1 if the record that varve_reader_next has just returned is known to end an append, so that the
 * records up to it split no atomic batch. Small appends are told apart only if the writer has the
 * setting keep_batch_ends. Errors: none; NULL gives 0. */
int varve_reader_at_batch_end(const varve_reader* reader);

/* Waits until a reader at `offset` has something to read, or returns VARVE_END after `timeout_ms`;
 * a negative one has no limit. `flags` is as for a reader that goes forwards. It needs no reader, so other threads can
 * use that meanwhile. Errors: CLOSED, FAILED, OFFSET_OUT_OF_RANGE, an errno. */
int varve_wait_readable(const varve_log* log, uint64_t offset, uint32_t flags, int64_t timeout_ms);

/* ---- Named readers --------------------------------------------------------------------------- */

#define VARVE_FROM_START UINT64_MAX

/* Commits take no sync, and survive only a crash of the process. After a power loss the reader may
 * resume up to one segment earlier. */
enum { VARVE_COMMIT_OS = 256 };

/* Opens a reader whose position the log stores. An existing name resumes at its last commit. A new
 * one is stored at once, at the offset `start` or at VARVE_FROM_START. `name` and `expire_after_ms`
 * are as for varve_pin_set, but a position does not expire while its reader waits for records.
 * `flags` may have VARVE_READ_DURABLE and VARVE_COMMIT_OS.
 * Sets *reader, to NULL on an error.
 *
 * A position holds back retention and the setting delete_consumed. A read-only log needs write access
 * to the directory, and a writer with that setting or with reader_pins.
 * Errors: LOCKED (an open reader of any process has the name), CORRUPT (the stored position is
 * damaged), and those of varve_pin_set. */
int varve_log_open_reader(varve_log* log, const char* name, uint64_t start, uint32_t flags,
                          int64_t expire_after_ms, varve_reader** reader);

/* Stores varve_reader_offset as the position. The last record or block stays valid. If a
 * crash or a suffix truncation removes records below it, the position moves back to the first one.
 * Errors: that of the last read, INVALID_ARGUMENT (the reader has no name), OFFSET_OUT_OF_RANGE,
 * CLOSED, FAILED, an errno. After the last two, either position may be stored. */
int varve_reader_commit(varve_reader* reader);

/* Stores `offset` instead, that of the first unfinished record, also after a failed read.
 * Errors: INVALID_ARGUMENT (it is above varve_reader_offset), and the others of
 * varve_reader_commit. */
int varve_reader_commit_at(varve_reader* reader, uint64_t offset);

/* How many records the named reader has skipped since it was opened, because they were deleted before
 * it read them. It skips only if its log was opened with the setting drop_oldest. 0 for NULL. */
uint64_t varve_reader_dropped(const varve_reader* reader);

/* Durably removes the position. Succeeds if there is none. Errors: as varve_log_open_reader. */
int varve_log_remove_reader(varve_log* log, const char* name);

/* Like varve_log_pins, for the positions.
 * Errors: CORRUPT, READ_ONLY (a replica that is open for reading only), CLOSED, an errno. */
int varve_log_readers(const varve_log* log, varve_pins** readers);

/* ---- Blocks ---------------------------------------------------------------------------------- */

/* Byte strings, stored one after the other. */
typedef struct varve_column {
  varve_bytes data;
  const int64_t* sizes; /* Of each string; -1 if it is absent. */
  size_t count;
  size_t absent_count;
} varve_column;

/* Consecutive records, with an array of `count` elements for each field of varve_record_view. The
 * library allocates it. */
typedef struct varve_record_block {
  size_t count;
  const uint64_t* offsets;
  const int64_t* timestamps_ms;
  const int64_t* append_times_ms;
  const uint32_t* epochs;
  const size_t* header_counts;
  varve_column keys;
  varve_column values;
  varve_column header_names; /* The headers of all records, in order. */
  varve_column header_values;
} varve_record_block;

/* Reads many records in one call, for languages whose calls into C are slow. It stops after
 * `count_max` records, or after the record with which keys, values and headers reach `bytes_max`.
 * Sets *block, to NULL if the status is not VARVE_OK. It stays valid until the reader's next read,
 * seek or close, and the reader's offset is that after its last record.
 *
 * It never waits, and returns VARVE_END if there is no record. Errors: those of varve_reader_next.
 * The records before an error are returned first, except that an errno leaves the reader where it
 * was before the call. */
int varve_reader_next_block(varve_reader* reader, size_t count_max, size_t bytes_max,
                            const varve_record_block** block);

#ifdef __cplusplus
}
#endif

#endif
