/* The C API of the log, for C99, C++ and foreign function interfaces. Link varve::c.
 *
 * The binary interface is stable. Later releases only add functions, constants, settings, and fields
 * at the end of the structs that the library allocates.
 *
 * A function that returns int returns a status: VARVE_OK, a positive constant below, or a negated
 * errno such as -EACCES or -ENOMEM. No function throws. Pointers must not be NULL unless their
 * description allows it, and are borrowed until the call returns. Do not cancel a thread inside a call.
 *
 * A handler receives the `context` that was passed with it, which may be NULL. It borrows its other
 * arguments until it returns, and must not call longjmp.
 *
 * Offsets number the records. Ranges are half-open. Times are milliseconds since 1970 in UTC. */
#ifndef VARVE_C_H
#define VARVE_C_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Statuses -------------------------------------------------------------------------------- */

/* Later releases may add errors. */
enum {
  VARVE_OK = 0,

  VARVE_ERROR_OFFSET_OUT_OF_RANGE = 1, /* The log does not hold that offset. */
  VARVE_ERROR_CORRUPT = 2,             /* Durable data is damaged or missing. */
  VARVE_ERROR_BATCH_TOO_LARGE = 3,     /* The append exceeds the setting batch_bytes_max. */
  VARVE_ERROR_INVALID_ARGUMENT = 4,    /* Nothing was done. */
  VARVE_ERROR_LOCKED = 5,              /* Another writer has the log open. */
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
  VARVE_NOT_FOUND = 1001 /* There is no such pin or checkpoint. */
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

/* The version of the library that is running, such as "0.2.0". The text is static. */
const char* varve_version(void);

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
  int64_t timestamp_ms; /* The record's own, or the time of its append. */
  int64_t append_time_ms;
  uint32_t epoch; /* Rises after a crash or a suffix truncation, when offsets may be used again. */
} varve_record_view;

/* ---- Logs ------------------------------------------------------------------------------------ */

/* An open log. Any number of threads may use it at once, except during varve_close. In the child of
 * a fork, call only varve_close on it; that leaves the parent's log open. */
typedef struct varve_log varve_log;

/* Opens the log in `directory`, creates it if there is none, and recovers it after a crash. Parent
 * directories are not created. `settings` is NULL, or a NULL-terminated array of "name=value"
 * strings; docs/library/c-api.md lists them. Sets *log, to NULL on an error.
 * Errors: INVALID_ARGUMENT, LOCKED, CORRUPT, NOT_A_LOG, UNSUPPORTED_FORMAT, NO_SPACE, an errno. */
int varve_open(const char* directory, const char* const* settings, varve_log** log);

/* Makes all records durable, closes the log and frees it, also if it returns an error. `log` may be
 * NULL. Its readers stay usable, and those that wait return VARVE_ERROR_CLOSED. */
int varve_close(varve_log* log);

/* Closes the log but does not free it, so other threads may be using it: their calls finish or return
 * VARVE_ERROR_CLOSED. It may be repeated. Call varve_close when they are done. */
int varve_shutdown(varve_log* log);

/* What an append survives once it has returned. */
enum {
  VARVE_ACK_DISK = 0, /* Power loss. */
  VARVE_ACK_OS = 1    /* A crash of the process. */
};

/* Appends `count` records, at least one, as an atomic batch with consecutive offsets. Sets
 * *first_offset unless that is NULL.
 * Errors that append nothing: INVALID_ARGUMENT, BATCH_TOO_LARGE, NO_SPACE, FULL, READ_ONLY,
 * UNSUPPORTED_FORMAT (the log needs a key).
 * After FAILED or -ENOMEM the batch may or may not be in the log. */
int varve_append(varve_log* log, const varve_record* records, size_t count, int ack,
                 uint64_t* first_offset);

enum { VARVE_EXPECT_END = 1, VARVE_EXPECT_EPOCH = 2 };

/* Zero it, then set what you need. An expected value without its flag must be 0. */
typedef struct varve_append_options {
  uint64_t flags;
  uint64_t expected_end;   /* With VARVE_EXPECT_END: the offset that the first record must get. */
  uint32_t expected_epoch; /* With VARVE_EXPECT_EPOCH: the epoch that it must get. */
  int32_t ack;
  int64_t room_timeout_ms; /* How long to wait while the log is full. Negative: no limit. */
} varve_append_options;

/* Like varve_append. `options` may be NULL. Its conditions are checked atomically with the append;
 * after VARVE_ERROR_CONFLICT nothing was appended. */
int varve_append_with(varve_log* log, const varve_record* records, size_t count,
                      const varve_append_options* options, uint64_t* first_offset);

/* The epoch that new records get; 0 if `log` is NULL. */
uint32_t varve_epoch(const varve_log* log);

/* Makes every record appended before the call durable. Errors: FAILED, READ_ONLY. */
int varve_sync(varve_log* log);

/* The offsets of the first record, of the next append, and of the first record that is not durable.
 * They return 0 if `log` is NULL. */
uint64_t varve_start_offset(const varve_log* log);
uint64_t varve_end_offset(const varve_log* log);
uint64_t varve_durable_offset(const varve_log* log);

/* Sets *offset to that of the first record with a timestamp at or after `timestamp_ms`, or to the end
 * of the log if there is none. Errors: those of varve_reader_next. */
int varve_find_time(const varve_log* log, int64_t timestamp_ms, uint64_t* offset);

/* Durably removes the records below `new_start`. Pins do not prevent it.
 * Errors: OFFSET_OUT_OF_RANGE above the end offset, INVALID_ARGUMENT above a checkpoint, FAILED,
 * READ_ONLY. */
int varve_truncate_prefix(varve_log* log, uint64_t new_start);

/* Durably and atomically removes the records from `new_end` on. Pins above it move to it, and readers
 * beyond it fail with OFFSET_OUT_OF_RANGE until they seek.
 * Errors: OFFSET_OUT_OF_RANGE, INVALID_ARGUMENT (compacted beyond it), NO_SPACE, FAILED, READ_ONLY. */
int varve_truncate_suffix(varve_log* log, uint64_t new_end);

/* ---- Readers --------------------------------------------------------------------------------- */

/* A cursor over a log, for one thread at a time. It may outlive its log. */
typedef struct varve_reader varve_reader;

enum { VARVE_READ_DURABLE = 1 }; /* Return only records that survive power loss. */

/* Opens a reader at the offset `from`. `flags` is 0 or VARVE_READ_DURABLE. The first read reports an
 * offset that is out of range. Sets *reader, to NULL on an error. */
int varve_reader_open(const varve_log* log, uint64_t from, uint32_t flags, varve_reader** reader);

/* Frees the reader, which may be NULL. */
void varve_reader_close(varve_reader* reader);

/* Sets *record to the next record, or to NULL if the status is not VARVE_OK. The record and its bytes
 * stay valid until the reader's next read, seek or close.
 *
 * If there is no record yet, waits up to `timeout_ms`, without a limit if that is negative, and then
 * returns VARVE_END. A later call returns what has been appended since.
 *
 * Errors: CORRUPT (the next call continues after the damage), OFFSET_OUT_OF_RANGE (seek to continue),
 * UNSUPPORTED_FORMAT, an errno. Unless `timeout_ms` is 0, also CLOSED or FAILED once every record has
 * been read and no more can come. */
int varve_reader_next(varve_reader* reader, int64_t timeout_ms, const varve_record_view** record);

/* Moves the reader, so that it reads `offset` next. */
int varve_reader_seek(varve_reader* reader, uint64_t offset);

/* The offset that the reader reads next; 0 if `reader` is NULL. */
uint64_t varve_reader_offset(const varve_reader* reader);

/* ---- Pins ------------------------------------------------------------------------------------ */

/* A named, durable offset. Retention keeps the records from it on. The library allocates it. */
typedef struct varve_pin {
  const char* name;
  uint64_t offset;
  int64_t updated_ms;      /* When it was created or last moved. */
  int64_t expire_after_ms; /* 0: never. */
} varve_pin;

enum { VARVE_PIN_KEEP_EXPIRY = -1 };

/* Creates or moves a pin. On return it and all records below it are durable. `name` has 1 to 255
 * bytes and no control characters. Retention ignores the pin once it has not moved for
 * `expire_after_ms`; 0 means never. VARVE_PIN_KEEP_EXPIRY keeps that time, which is 0 for a new pin.
 * A read-only log may set pins if the writer has the setting reader_pins; that syncs no records.
 * Errors: INVALID_ARGUMENT, OFFSET_OUT_OF_RANGE, NO_SPACE, FAILED, READ_ONLY, TIMED_OUT. */
int varve_pin_set(varve_log* log, const char* name, uint64_t offset, int64_t expire_after_ms);

/* Sets *offset to the pin's, or returns VARVE_NOT_FOUND and leaves *offset unchanged. */
int varve_pin_get(const varve_log* log, const char* name, uint64_t* offset);

/* Durably removes the pin. Succeeds if there is none. Errors: FAILED, READ_ONLY. */
int varve_pin_remove(varve_log* log, const char* name);

/* `pin` is valid until the visitor returns. The visitor may use the log. It must not call longjmp. */
typedef void (*varve_pin_visitor)(void* context, const varve_pin* pin);

/* Calls `visit` on this thread with each pin, in the order of their names. `context` may be NULL. */
int varve_pin_list(const varve_log* log, varve_pin_visitor visit, void* context);

/* ---- Checkpoints ----------------------------------------------------------------------------- */

#define VARVE_KEEP_NONE UINT64_MAX

/* Stores the application's state after all records below `offset`, replaces the previous checkpoint,
 * and removes those records, durably and atomically. Pinned records and those from `keep_from` on
 * stay. If `offset` is above the end, the log drops all records and continues there.
 * Errors: OFFSET_OUT_OF_RANGE, INVALID_ARGUMENT (compacted beyond it), NO_SPACE, FAILED, READ_ONLY. */
int varve_checkpoint_set(varve_log* log, uint64_t offset, uint64_t keep_from, varve_bytes state);

/* The same for a state of any size. `save` runs on this thread and writes it in pieces. If a write
 * fails or `save` does not return VARVE_OK, the log is unchanged and the call returns that status. */
typedef struct varve_checkpoint_writer varve_checkpoint_writer;
typedef int (*varve_save_handler)(void* context, varve_checkpoint_writer* writer);
int varve_checkpoint_save(varve_log* log, uint64_t offset, uint64_t keep_from,
                          varve_save_handler save, void* context);
int varve_checkpoint_write(varve_checkpoint_writer* writer, varve_bytes piece);

/* Durably deletes the checkpoint, if there is one. Errors: NO_SPACE, FAILED, READ_ONLY. */
int varve_checkpoint_remove(varve_log* log);

/* An open checkpoint, for one thread at a time. It may outlive its replacement and its log. */
typedef struct varve_checkpoint varve_checkpoint;

/* Sets *checkpoint, to NULL on VARVE_NOT_FOUND or an error: CORRUPT, UNSUPPORTED_FORMAT, an errno. */
int varve_checkpoint_open(const varve_log* log, varve_checkpoint** checkpoint);
void varve_checkpoint_close(varve_checkpoint* checkpoint); /* Frees it. It may be NULL. */

/* The offset to replay from, and the size of the state. They return 0 if `checkpoint` is NULL. */
uint64_t varve_checkpoint_offset(const varve_checkpoint* checkpoint);
uint64_t varve_checkpoint_bytes(const varve_checkpoint* checkpoint);

/* Sets *piece to the next bytes, valid until the next call, or returns VARVE_END. Any piece can fail
 * like varve_checkpoint_open, so use the state only after VARVE_END. */
int varve_checkpoint_next(varve_checkpoint* checkpoint, varve_bytes* piece);

/* ---- Callbacks ------------------------------------------------------------------------------- */

/* A handler may start before the call that registers it returns, but not before that has set its
 * handle. So a handler may close its own watch or subscription. */

/* These two run on threads that all logs share. They must not block, or close or shut down a log.
 * Inside them, varve_last_error() describes a `status` that is an error. */
typedef void (*varve_append_handler)(void* context, int status, uint64_t first_offset);
typedef void (*varve_watch_handler)(void* context, int status);

/* Copies the records and returns without waiting for the disk. After VARVE_OK, `done` (which may be
 * NULL) gets the result of varve_append exactly once, in the order of the calls, at the latest while
 * the log closes. After an error it is not called. -EAGAIN: async_bytes_max is reached.
 * `options` may be NULL, and its room_timeout_ms must be 0. */
int varve_append_async(varve_log* log, const varve_record* records, size_t count,
                       const varve_append_options* options, varve_append_handler done,
                       void* context);

/* Calls `ready` once: with VARVE_OK when reading is worth another try, or with CLOSED or FAILED.
 * Sets *watch, to NULL on an error. The watch may outlive the reader and the log. */
typedef struct varve_watch varve_watch;
int varve_reader_watch(const varve_reader* reader, varve_watch_handler ready, void* context,
                       varve_watch** watch);

/* The same, for the retry of an append after -EAGAIN or VARVE_ERROR_FULL. It reserves nothing. */
int varve_watch_room(const varve_log* log, varve_watch_handler ready, void* context,
                     varve_watch** watch);

/* Cancels and frees the watch, which may be NULL. Waits for its handler if another thread runs it. */
void varve_watch_close(varve_watch* watch);

/* These two run on their subscription's own thread, and may block and use the log. A record handler
 * returns VARVE_OK to continue, and any other value to end the subscription without an error. A
 * restore handler returns VARVE_OK or VARVE_END on success, and must not close `checkpoint`. */
typedef int (*varve_record_handler)(void* context, const varve_record_view* record);
typedef int (*varve_restore_handler)(void* context, varve_checkpoint* checkpoint);

/* Calls `handle` with each existing and future record from `from` on. `flags` is as for a reader.
 * Unless `restore` is NULL, it receives a checkpoint that replaces undelivered records, and delivery
 * continues after that. Sets *subscription, to NULL on an error: OFFSET_OUT_OF_RANGE, an errno. */
typedef struct varve_subscription varve_subscription;
int varve_subscribe(const varve_log* log, uint64_t from, uint32_t flags,
                    varve_restore_handler restore, varve_record_handler handle, void* context,
                    varve_subscription** subscription);

/* VARVE_OK while it runs, VARVE_END if the record handler ended it, CLOSED after the last record of a
 * closed log, or the error of a read or of the restore handler. Any thread. */
int varve_subscription_status(const varve_subscription* subscription);

/* Ends and frees it; it may be NULL. Waits for a handler that another thread runs. */
void varve_subscription_close(varve_subscription* subscription);

/* ---- Journals, keys and events --------------------------------------------------------------- */

/* What settings cannot express as text. Change it on one thread at a time. Opening copies it. */
typedef struct varve_options varve_options;
int varve_options_new(varve_options** options);  /* Sets *options, to NULL on an error. */
void varve_options_free(varve_options* options); /* It may be NULL. */

/* Like varve_open. `options` may be NULL. */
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
 * key. Errors: INVALID_ARGUMENT (the log was opened without keys), CORRUPT, an errno. */
int varve_key_usage(const varve_log* log, uint32_t id, uint64_t* uses);

/* Durably encrypts those with the current key. After an error or a crash, the next call continues.
 * Errors: INVALID_ARGUMENT (the key is current or unknown), CORRUPT, NO_SPACE, READ_ONLY, an errno. */
int varve_key_retire(varve_log* log, uint32_t id);

enum { VARVE_LEVEL_DEBUG = 0, VARVE_LEVEL_INFO = 1, VARVE_LEVEL_WARN = 2, VARVE_LEVEL_ERROR = 3 };

/* Receives an event of docs/reference/logging.md, with its fields as text. It runs on any thread,
 * also on several at once. It should return quickly, and must not use the log. */
typedef void (*varve_event_handler)(void* context, int level, const char* name,
                                    const varve_header* fields, size_t field_count);

/* Reports the events at `level` and above. `context` must outlive all handles of the log or journal. */
int varve_options_set_logger(varve_options* options, int level, varve_event_handler handle,
                             void* context);

/* Makes the appends to many logs durable with one sync. After a crash a log needs its journal, so keep
 * the two together. Threads may share it, except during varve_journal_close. */
typedef struct varve_journal varve_journal;
int varve_options_set_journal(varve_options* options, const varve_journal* journal);

/* Like varve_open_with, in a directory of its own. It uses only the logger of `options`. */
int varve_journal_open(const char* directory, const char* const* settings,
                       const varve_options* options, varve_journal** journal);

/* Closes and frees it, also on an error; it may be NULL. Its open logs then sync their own files. */
int varve_journal_close(varve_journal* journal);

/* Syncs the open logs' files, and deletes their entries. Errors: NO_SPACE, FAILED, an errno. */
int varve_journal_write_back(varve_journal* journal);

/* Drops the entries of a log that was deleted after a crash. If it was only moved, it loses its last
 * records. Errors: INVALID_ARGUMENT (no such log is missing), those of varve_journal_write_back. */
int varve_journal_release_missing(varve_journal* journal, const char* log_directory);

#ifdef __cplusplus
}
#endif

#endif
