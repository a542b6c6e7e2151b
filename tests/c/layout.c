/* The released binary interface. This file stops compiling if c.h changes it. Only add lines. */
#include <varve/c.h>

#define JOIN_(a, b) a##b
#define JOIN(a, b) JOIN_(a, b)
#define HOLDS(condition) typedef char JOIN(line_, __LINE__)[(condition) ? 1 : -1]
/* The positions are those of 64-bit systems. */
#define FIELD(type, field, position, bytes) \
  HOLDS(sizeof(void*) != 8 ||               \
        (offsetof(type, field) == (position) && sizeof(((type*)0)->field) == (bytes)))
#define SIZE(type, bytes) HOLDS(sizeof(void*) != 8 || sizeof(type) == (bytes))

SIZE(varve_bytes, 16);
FIELD(varve_bytes, data, 0, 8);
FIELD(varve_bytes, size, 8, 8);
SIZE(varve_header, 32);
FIELD(varve_header, name, 0, 16);
FIELD(varve_header, value, 16, 16);
SIZE(varve_record, 64);
FIELD(varve_record, key, 0, 16);
FIELD(varve_record, value, 16, 16);
FIELD(varve_record, headers, 32, 8);
FIELD(varve_record, header_count, 40, 8);
FIELD(varve_record, timestamp_ms, 48, 8);
FIELD(varve_record, flags, 56, 8);
FIELD(varve_record_view, offset, 0, 8);
FIELD(varve_record_view, key, 8, 16);
FIELD(varve_record_view, value, 24, 16);
FIELD(varve_record_view, headers, 40, 8);
FIELD(varve_record_view, header_count, 48, 8);
FIELD(varve_record_view, timestamp_ms, 56, 8);
FIELD(varve_record_view, append_time_ms, 64, 8);
FIELD(varve_record_view, epoch, 72, 4);
FIELD(varve_pin, name, 0, 8);
FIELD(varve_pin, offset, 8, 8);
FIELD(varve_pin, updated_ms, 16, 8);
FIELD(varve_pin, expire_after_ms, 24, 8);

HOLDS(VARVE_OK == 0 && VARVE_END == 1000 && VARVE_NOT_FOUND == 1001);
HOLDS(VARVE_ERROR_OFFSET_OUT_OF_RANGE == 1 && VARVE_ERROR_CORRUPT == 2);
HOLDS(VARVE_ERROR_BATCH_TOO_LARGE == 3 && VARVE_ERROR_INVALID_ARGUMENT == 4);
HOLDS(VARVE_ERROR_LOCKED == 5 && VARVE_ERROR_UNSUPPORTED_FORMAT == 6);
HOLDS(VARVE_ERROR_NOT_A_LOG == 7 && VARVE_ERROR_NO_SPACE == 8 && VARVE_ERROR_CLOSED == 9);
HOLDS(VARVE_ERROR_READ_ONLY == 10 && VARVE_ERROR_FAILED == 11 && VARVE_ERROR_INTERNAL == 999);
HOLDS(VARVE_ACK_DISK == 0 && VARVE_ACK_OS == 1 && VARVE_RECORD_HAS_TIMESTAMP == 1);
HOLDS(VARVE_READ_DURABLE == 1 && VARVE_PIN_KEEP_EXPIRY == -1);

/* A declaration with other types would conflict with the header's. */
const char* varve_last_error(void);
const char* varve_version(void);
int varve_open(const char*, const char* const*, varve_log**);
int varve_close(varve_log*);
int varve_append(varve_log*, const varve_record*, size_t, int, uint64_t*);
int varve_sync(varve_log*);
uint64_t varve_start_offset(const varve_log*);
uint64_t varve_end_offset(const varve_log*);
uint64_t varve_durable_offset(const varve_log*);
int varve_find_time(const varve_log*, int64_t, uint64_t*);
int varve_truncate_prefix(varve_log*, uint64_t);
int varve_truncate_suffix(varve_log*, uint64_t);
int varve_reader_open(const varve_log*, uint64_t, uint32_t, varve_reader**);
void varve_reader_close(varve_reader*);
int varve_reader_next(varve_reader*, int64_t, const varve_record_view**);
int varve_reader_seek(varve_reader*, uint64_t);
uint64_t varve_reader_offset(const varve_reader*);
int varve_pin_set(varve_log*, const char*, uint64_t, int64_t);
int varve_pin_get(const varve_log*, const char*, uint64_t*);
int varve_pin_remove(varve_log*, const char*);
int varve_pin_list(const varve_log*, void (*)(void*, const varve_pin*), void*);

/* Since 0.3. */
SIZE(varve_key, 24);
FIELD(varve_key, id, 0, 4);
FIELD(varve_key, secret, 8, 16);
HOLDS(VARVE_LEVEL_DEBUG == 0 && VARVE_LEVEL_INFO == 1 && VARVE_LEVEL_WARN == 2);
HOLDS(VARVE_LEVEL_ERROR == 3 && VARVE_KEEP_NONE == UINT64_MAX);
SIZE(varve_append_options, 32);
FIELD(varve_append_options, flags, 0, 8);
FIELD(varve_append_options, expected_end, 8, 8);
FIELD(varve_append_options, expected_epoch, 16, 4);
FIELD(varve_append_options, ack, 20, 4);
FIELD(varve_append_options, room_timeout_ms, 24, 8);
HOLDS(VARVE_EXPECT_END == 1 && VARVE_EXPECT_EPOCH == 2);
HOLDS(VARVE_ERROR_TIMED_OUT == 14 && VARVE_ERROR_CONFLICT == 15 && VARVE_ERROR_FULL == 16);

int varve_shutdown(varve_log*);
int varve_append_with(varve_log*, const varve_record*, size_t, const varve_append_options*,
                      uint64_t*);
uint32_t varve_epoch(const varve_log*);
int varve_checkpoint_set(varve_log*, uint64_t, uint64_t, varve_bytes);
int varve_checkpoint_save(varve_log*, uint64_t, uint64_t, int (*)(void*, varve_checkpoint_writer*),
                          void*);
int varve_checkpoint_write(varve_checkpoint_writer*, varve_bytes);
int varve_checkpoint_remove(varve_log*);
int varve_checkpoint_open(const varve_log*, varve_checkpoint**);
void varve_checkpoint_close(varve_checkpoint*);
uint64_t varve_checkpoint_offset(const varve_checkpoint*);
uint64_t varve_checkpoint_bytes(const varve_checkpoint*);
int varve_checkpoint_next(varve_checkpoint*, varve_bytes*);
int varve_append_async(varve_log*, const varve_record*, size_t, const varve_append_options*,
                       void (*)(void*, int, uint64_t), void*);
int varve_reader_watch(const varve_reader*, void (*)(void*, int), void*, varve_watch**);
int varve_watch_room(const varve_log*, void (*)(void*, int), void*, varve_watch**);
void varve_watch_close(varve_watch*);
int varve_subscribe(const varve_log*, uint64_t, uint32_t, int (*)(void*, varve_checkpoint*),
                    int (*)(void*, const varve_record_view*), void*, varve_subscription**);
int varve_subscription_status(const varve_subscription*);
void varve_subscription_close(varve_subscription*);
int varve_options_new(varve_options**);
void varve_options_free(varve_options*);
int varve_open_with(const char*, const char* const*, const varve_options*, varve_log**);
int varve_options_set_keys(varve_options*, const varve_key*, size_t);
int varve_key_usage(const varve_log*, uint32_t, uint64_t*);
int varve_key_retire(varve_log*, uint32_t);
int varve_options_set_logger(varve_options*, int,
                             void (*)(void*, int, const char*, const varve_header*, size_t), void*);
int varve_options_set_journal(varve_options*, const varve_journal*);
int varve_journal_open(const char*, const char* const*, const varve_options*, varve_journal**);
int varve_journal_close(varve_journal*);
int varve_journal_write_back(varve_journal*);
int varve_journal_release_missing(varve_journal*, const char*);

int varve_last_error_damaged_offsets(uint64_t*, uint64_t*);
int varve_last_error_available_offsets(uint64_t*, uint64_t*);
int varve_last_error_actual_end(uint64_t*);

SIZE(varve_completion, 24);
FIELD(varve_completion, tag, 0, 8);
FIELD(varve_completion, first_offset, 8, 8);
FIELD(varve_completion, status, 16, 4);
SIZE(varve_compaction_report, 64);
FIELD(varve_compaction_report, cleaned_offset, 0, 8);
FIELD(varve_compaction_report, bytes_before, 8, 8);
FIELD(varve_compaction_report, bytes_after, 16, 8);
FIELD(varve_compaction_report, records_before, 24, 8);
FIELD(varve_compaction_report, records_removed, 32, 8);
FIELD(varve_compaction_report, tombstones_removed, 40, 8);
FIELD(varve_compaction_report, tombstones_kept, 48, 8);
FIELD(varve_compaction_report, segments_left_alone, 56, 8);
SIZE(varve_column, 40);
FIELD(varve_column, data, 0, 16);
FIELD(varve_column, sizes, 16, 8);
FIELD(varve_column, count, 24, 8);
FIELD(varve_column, absent_count, 32, 8);
FIELD(varve_record_block, count, 0, 8);
FIELD(varve_record_block, offsets, 8, 8);
FIELD(varve_record_block, timestamps_ms, 16, 8);
FIELD(varve_record_block, append_times_ms, 24, 8);
FIELD(varve_record_block, epochs, 32, 8);
FIELD(varve_record_block, header_counts, 40, 8);
FIELD(varve_record_block, keys, 48, 40);
FIELD(varve_record_block, values, 88, 40);
FIELD(varve_record_block, header_names, 128, 40);
FIELD(varve_record_block, header_values, 168, 40);
HOLDS(VARVE_COMPACT_DRY_RUN == 1 && VARVE_FROM_START == UINT64_MAX);

int varve_completions_open(varve_completions**, int*);
void varve_completions_close(varve_completions*);
int varve_completions_append(varve_completions*, uint64_t, varve_log*, const varve_record*, size_t,
                             const varve_append_options*);
int varve_completions_watch_reader(varve_completions*, uint64_t, const varve_reader*,
                                   varve_watch**);
int varve_completions_watch_room(varve_completions*, uint64_t, const varve_log*, varve_watch**);
int varve_completions_next(varve_completions*, varve_completion*);
int varve_roll(varve_log*, uint64_t*);
int varve_compact(varve_log*, uint32_t, varve_compaction_report*);
int varve_log_pins(const varve_log*, varve_pins**);
void varve_pins_free(varve_pins*);
const varve_pin* varve_pins_at(const varve_pins*, size_t);
int varve_wait_readable(const varve_log*, uint64_t, uint32_t, int64_t);
int varve_log_open_reader(varve_log*, const char*, uint64_t, uint32_t, int64_t, varve_reader**);
int varve_reader_commit(varve_reader*);
int varve_reader_commit_at(varve_reader*, uint64_t);
int varve_log_remove_reader(varve_log*, const char*);
int varve_log_readers(const varve_log*, varve_pins**);
int varve_reader_next_block(varve_reader*, size_t, size_t, const varve_record_block**);

HOLDS(VARVE_COMMIT_OS == 256 && VARVE_CHECKPOINT_BYTES_MIN == 16777216);

int varve_set_thread_hook(void (*)(void*, const char*), void*);
int varve_restore_sigbus_handler(void);
int varve_value_store(varve_log*, const char*, varve_bytes);
int varve_value_load(const varve_log*, const char*, void*, size_t, size_t*);
int varve_sync_async(varve_log*, void (*)(void*, int), void*);
int varve_completions_sync(varve_completions*, uint64_t, varve_log*);
int varve_restart_at(varve_log*, uint64_t);
int varve_journal_uses_direct_io(const varve_journal*);
uint64_t varve_reader_dropped(const varve_reader*);
int varve_shared_reader_open(varve_log*, const char*, uint64_t, uint32_t, int64_t,
                             varve_shared_reader**);
void varve_shared_reader_close(varve_shared_reader*);
int varve_shared_reader_take(varve_shared_reader*, int64_t, const varve_record_view**);
void varve_job_free(const varve_record_view*);
int varve_shared_reader_done(varve_shared_reader*, uint64_t);
void varve_shared_reader_stop(varve_shared_reader*);
uint64_t varve_shared_reader_dropped(const varve_shared_reader*);
int varve_completions_watch_shared_reader(varve_completions*, uint64_t, const varve_shared_reader*,
                                          varve_watch**);
int varve_replay_now(const varve_log*, uint64_t, varve_restore_handler, varve_record_handler,
                     int (*)(void*, uint64_t, uint64_t), void*, uint64_t*);
int varve_checkpoint_due(const varve_log*, uint64_t);

/* Since 0.6. */
SIZE(varve_range, 16);
FIELD(varve_range, begin, 0, 8);
FIELD(varve_range, end, 8, 8);
FIELD(varve_error, message, 0, 8);
FIELD(varve_error, damaged_offsets, 8, 8);
FIELD(varve_error, available_offsets, 16, 8);
FIELD(varve_error, actual_end, 24, 8);
FIELD(varve_damage, file, 0, 8);
FIELD(varve_damage, description, 8, 8);
FIELD(varve_damage, offsets, 16, 16);
FIELD(varve_verify_report, offsets, 0, 16);
FIELD(varve_verify_report, segments, 16, 8);
FIELD(varve_verify_report, records, 24, 8);
FIELD(varve_verify_report, bytes, 32, 8);
FIELD(varve_verify_report, damage, 40, 8);
FIELD(varve_verify_report, damage_count, 48, 8);
FIELD(varve_verify_report, torn_count, 56, 8);
FIELD(varve_metric, name, 0, 8);
FIELD(varve_metric, help, 8, 8);
FIELD(varve_metric, log, 16, 8);
FIELD(varve_metric, kind, 24, 4);
FIELD(varve_metric, value, 32, 8);
FIELD(varve_metric, sum_seconds, 40, 8);
FIELD(varve_metric, bucket_bounds_seconds, 48, 8);
FIELD(varve_metric, bucket_counts, 56, 8);
FIELD(varve_metric, bucket_count, 64, 8);
FIELD(varve_metrics, items, 0, 8);
FIELD(varve_metrics, count, 8, 8);
FIELD(varve_metrics, prometheus_text, 16, 8);
SIZE(varve_named_log, 16);
FIELD(varve_named_log, name, 0, 8);
FIELD(varve_named_log, log, 8, 8);
HOLDS(VARVE_METRIC_COUNTER == 0 && VARVE_METRIC_GAUGE == 1 && VARVE_METRIC_HISTOGRAM == 2);
HOLDS(VARVE_READ_ACKNOWLEDGED == 4);

int varve_error_take(int, const varve_error**);
void varve_error_free(const varve_error*);
int varve_read_one(const varve_log*, uint64_t, const varve_record_view**);
void varve_record_free(const varve_record_view*);
int varve_reader_open_until(const varve_log*, uint64_t, uint64_t, uint32_t, varve_reader**);
int varve_value_store_binary(varve_log*, varve_bytes, varve_bytes);
int varve_value_load_binary(const varve_log*, varve_bytes, void*, size_t, size_t*);
int varve_backup(const varve_log*, const char*, const char* const*, varve_range*);
int varve_restore_backup(const char*, const char*, const char* const*, varve_range*);
int varve_verify(const char*, const varve_verify_report**);
void varve_verify_report_free(const varve_verify_report*);
int varve_metrics_collect(const varve_named_log*, size_t, const varve_metrics**);
void varve_metrics_free(const varve_metrics*);
