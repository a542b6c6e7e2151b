/* Tests of the C API for a service: reads by offset, errors that outlive their thread, backups,
 * verification and metrics. */
#include "support.h"
#include "sync.inc"

enum { COUNT = 3000 };

static const char* const read_only[] = {"access=read_only", NULL};

static varve_log* open_at(const char* directory, const char* const* settings) {
  varve_log* log;
  OK(varve_open(directory, settings, &log));
  return log;
}

/* With default settings. Each value is its offset as text. The syncs make several frames. */
static varve_log* open_numbers(void) {
  varve_log* log = open_at("log", NULL);
  char text[16];
  for (int i = 0; i < COUNT; ++i) {
    snprintf(text, sizeof text, "%d", i);
    append(log, text, i % 200 == 0 ? VARVE_ACK_DISK : VARVE_ACK_OS);
  }
  return log;
}

static int holds(const varve_log* log, uint64_t offset, const char* value) {
  const varve_record_view* record;
  OK(varve_read_one(log, offset, &record));
  const int same = record->offset == offset && equals(record->value, value);
  varve_record_free(record);
  return same;
}

static int is_range(const varve_range* range, uint64_t begin, uint64_t end) {
  return range != NULL && range->begin == begin && range->end == end;
}

static void damage(const char* path, long position) {
  FILE* file = fopen(path, "r+");
  CHECK(file && fseek(file, position, SEEK_SET) == 0 && fputs("damage", file) >= 0);
  CHECK(fclose(file) == 0);
}

static void one_record_outlives_its_log(void) {
  varve_log* log = open_at("log", NULL);
  const varve_header headers[] = {{bytes("trace"), bytes("7")}, {bytes("flag"), {NULL, 0}}};
  const varve_record batch[] = {
      {.key = bytes("gone")}, {bytes("k"), bytes(""), headers, 2, 42, VARVE_RECORD_HAS_TIMESTAMP}};
  const varve_record_view *tombstone, *record, *none;
  OK(varve_append(log, batch, 2, VARVE_ACK_DISK, NULL));
  OK(varve_read_one(log, 0, &tombstone));
  OK(varve_read_one(log, 1, &record));
  none = record;
  FAILS(varve_read_one(log, 2, &none), VARVE_ERROR_OFFSET_OUT_OF_RANGE, "[0, 2)");
  CHECK(none == NULL && record->epoch == varve_epoch(log));
  CHECK(varve_read_one(log, UINT64_MAX, &none) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  OK(varve_close(log));
  CHECK(equals(tombstone->key, "gone") && tombstone->value.data == NULL);
  CHECK(equals(record->key, "k") && equals(record->value, "") && record->timestamp_ms == 42);
  CHECK(record->header_count == 2 && equals(record->headers[0].value, "7"));
  CHECK(equals(record->headers[1].name, "flag") && record->headers[1].value.data == NULL);
  varve_record_free(tombstone);
  varve_record_free(record);
}

static void a_reader_goes_backwards_without_waiting(void) {
  varve_log* log = open_numbers();
  varve_reader* reader;
  const varve_record_view* record;
  const varve_record_block* block;
  OK(varve_reader_open(log, UINT64_MAX, VARVE_READ_NEWEST_FIRST, &reader));
  CHECK(equals(next(reader)->value, "2999") && varve_reader_offset(reader) == COUNT - 1);
  OK(varve_reader_next_block(reader, COUNT, 1 << 20, &block));
  CHECK(block->count == COUNT - 1 && block->offsets[0] == 2998 && block->offsets[2998] == 0);
  CHECK(varve_reader_next(reader, -1, &record) == VARVE_END);
  varve_reader_close(reader);

  const uint32_t durable = VARVE_READ_NEWEST_FIRST | VARVE_READ_DURABLE;
  OK(varve_reader_open_until(log, COUNT, 2799, durable, &reader));
  CHECK(equals(next(reader)->value, "2800") && equals(next(reader)->value, "2799"));
  CHECK(varve_reader_next(reader, -1, &record) == VARVE_END);
  varve_reader_close(reader);
  REFUSED(varve_reader_open_until(log, 1, 2, durable, &reader), "is above from");
  REFUSED(varve_log_open_reader(log, "name", 0, VARVE_READ_NEWEST_FIRST, 0, &reader), "flags");
  OK(varve_close(log));
}

static void a_reader_tells_where_each_append_ends(void) {
  const char* const settings[] = {"keep_batch_ends=true", NULL};
  const varve_record records[2] = {{{NULL, 0}, {"a", 1}, NULL, 0, 0, 0},
                                   {{NULL, 0}, {"b", 1}, NULL, 0, 0, 0}};
  varve_log* log;
  varve_reader* reader;
  OK(varve_open("log", settings, &log));
  for (int i = 0; i < 2; ++i) OK(varve_append(log, records, 2, VARVE_ACK_OS, NULL));
  OK(varve_reader_open(log, 0, 0, &reader));
  for (int i = 0; i < 4; ++i) {
    next(reader);
    CHECK(varve_reader_at_batch_end(reader) == i % 2);
  }
  CHECK(varve_reader_at_batch_end(NULL) == 0);
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void a_reader_stops_at_its_limit_without_waiting(void) {
  varve_log* log = open_numbers();
  varve_reader* reader;
  const varve_record_view* record;
  const varve_record_block* block;
  OK(varve_reader_open_until(log, 10, 12, 0, &reader));
  CHECK(equals(next(reader)->value, "10") && equals(next(reader)->value, "11"));
  CHECK(varve_reader_next(reader, -1, &record) == VARVE_END && varve_reader_offset(reader) == 12);
  OK(varve_reader_seek(reader, 0));
  OK(varve_reader_next_block(reader, COUNT, 1 << 20, &block));
  CHECK(block->count == 12 && varve_reader_next_block(reader, 1, 1, &block) == VARVE_END);
  varve_reader_close(reader);

  OK(varve_reader_open_until(log, 5, 5, 0, &reader));
  CHECK(varve_reader_next(reader, -1, &record) == VARVE_END);
  varve_reader_close(reader);

  OK(varve_reader_open_until(log, COUNT, COUNT + 1, VARVE_READ_DURABLE, &reader));
  CHECK(varve_reader_next(reader, 0, &record) == VARVE_END && varve_reader_offset(reader) == COUNT);
  append(log, "last", VARVE_ACK_OS);
  append(log, "beyond", VARVE_ACK_DISK);
  CHECK(equals(next(reader)->value, "last") && varve_reader_next(reader, -1, &record) == VARVE_END);
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void reads_by_offset_notice_compacted_records(void) {
  varve_log* log = open_at("log", NULL);
  const varve_record batch[] = {{.key = bytes("a"), .value = bytes("kept")},
                                {.key = bytes("b"), .value = bytes("old")},
                                {.key = bytes("b"), .value = bytes("old")},
                                {.key = bytes("b"), .value = bytes("new")}};
  varve_reader* reader;
  const varve_record_view* record;
  OK(varve_append(log, batch, 4, VARVE_ACK_OS, NULL));
  OK(varve_roll(log, NULL));
  OK(varve_compact(log, 0, NULL));
  FAILS(varve_read_one(log, 1, &record), VARVE_ERROR_OFFSET_OUT_OF_RANGE, "compaction");
  OK(varve_reader_open_until(log, 0, 2, 0, &reader));
  CHECK(equals(next(reader)->value, "kept") && varve_reader_next(reader, -1, &record) == VARVE_END);
  CHECK(varve_reader_offset(reader) >= 2 && holds(log, 3, "new"));
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void the_name_of_a_value_may_be_any_bytes(void) {
  const varve_bytes first = {"a\0\377", 3}, second = {"a\0\376", 3};
  varve_log* log = open_at("log", NULL);
  char value = 0;
  size_t size;
  OK(varve_value_store_binary(log, first, bytes("1")));
  OK(varve_value_store_binary(log, second, bytes("2")));
  CHECK(varve_value_load(log, "a", &value, 1, &size) == VARVE_NOT_FOUND);
  OK(varve_value_store(log, "a", bytes("3")));
  OK(varve_value_store_binary(log, second, (varve_bytes){NULL, 0}));
  OK(varve_close(log));
  log = open_at("log", read_only);
  CHECK(varve_value_load_binary(log, first, &value, 1, &size) == VARVE_OK && value == '1');
  CHECK(varve_value_load_binary(log, bytes("a"), &value, 1, &size) == VARVE_OK && value == '3');
  CHECK(varve_value_load_binary(log, second, &value, 1, &size) == VARVE_NOT_FOUND);
  CHECK(varve_value_store_binary(log, first, bytes("4")) == VARVE_ERROR_READ_ONLY);
  OK(varve_close(log));
}

static void* append_at_zero(void* log) {
  const varve_record record = {.value = bytes("late")};
  const varve_append_options at_zero = {.flags = VARVE_EXPECT_END};
  const varve_error* error;
  const int status = varve_error_take(varve_append_with(log, &record, 1, &at_zero, NULL), &error);
  CHECK(status == VARVE_ERROR_CONFLICT && strcmp(error->message, varve_last_error()) == 0);
  return (void*)error;
}

static void an_error_outlives_its_thread_and_its_log(void) {
  varve_log* log = open_numbers();
  pthread_t thread;
  void* joined;
  const varve_record_view* record;
  const varve_error *beyond, *closed;
  CHECK(pthread_create(&thread, NULL, append_at_zero, log) == 0);
  CHECK(pthread_join(thread, &joined) == 0);
  const varve_error* conflict = joined;
  CHECK(varve_error_take(varve_read_one(log, COUNT, &record), &beyond) != VARVE_OK);
  closed = beyond;
  CHECK(sync_log(log, &closed) == VARVE_OK && closed == NULL);
  OK(varve_shutdown(log));
  CHECK(sync_log(log, &closed) == VARVE_ERROR_CLOSED);
  OK(varve_close(log));

  CHECK(strstr(conflict->message, "3000") && *conflict->actual_end == COUNT);
  CHECK(conflict->available_offsets == NULL && conflict->damaged_offsets == NULL);
  CHECK(is_range(beyond->available_offsets, 0, COUNT) && beyond->actual_end == NULL);
  CHECK(strstr(closed->message, "closed") && closed->available_offsets == NULL);
  varve_error_free(conflict);
  varve_error_free(beyond);
  varve_error_free(closed);
}

static int is_described(int status) {
  const varve_error* error;
  CHECK(varve_error_take(status, &error) == status);
  const int described = strstr(error->message, "no description") == NULL;
  varve_error_free(error);
  return described;
}

static void a_status_never_gets_the_description_of_another(void) {
  const varve_error* error;
  CHECK(!is_described(VARVE_ERROR_FAILED));
  const int refused = varve_sync(NULL);
  CHECK(varve_error_take(VARVE_END, &error) == VARVE_END && error == NULL);
  CHECK(varve_error_take(VARVE_NOT_FOUND, &error) == VARVE_NOT_FOUND && error == NULL);
  CHECK(varve_error_take(refused, NULL) == refused);
  CHECK(!is_described(VARVE_ERROR_FAILED) && is_described(refused) && !is_described(refused));
  CHECK(is_described(varve_verify("missing", NULL)));
}

static void a_backup_restores_records_pins_and_values(void) {
  varve_log* log = open_numbers();
  varve_range offsets;
  const varve_verify_report* report;
  uint64_t pinned;
  size_t size;
  OK(varve_checkpoint_set(log, 5, VARVE_KEEP_NONE, bytes("state")));
  OK(varve_pin_set(log, "mailer", 7, 0));
  OK(varve_value_store(log, "vote", bytes("node 2")));
  append(log, "unsynced", VARVE_ACK_OS);
  OK(varve_backup(log, "backup", NULL, &offsets));
  CHECK(is_range(&offsets, 5, COUNT + 1));
  append(log, "later", VARVE_ACK_DISK);
  OK(varve_verify("log", NULL));
  CHECK(varve_backup(log, "backup", NULL, NULL) == -ENOTEMPTY);
  CHECK(varve_restore_backup("backup", "log", NULL, NULL) != VARVE_OK);
  CHECK(holds(log, COUNT + 1, "later"));
  OK(varve_close(log));

  OK(varve_verify("backup", &report));
  CHECK(is_range(&report->offsets, 5, COUNT + 1) && report->records >= COUNT - 4);
  CHECK(report->segments >= 1 && report->bytes > COUNT);
  CHECK(report->damage_count == 0 && report->torn_count == 0);
  varve_verify_report_free(report);

  offsets.end = 0;
  OK(varve_restore_backup("backup", "restored", NULL, &offsets));
  log = open_at("restored", NULL);
  CHECK(is_range(&offsets, 5, COUNT + 1) && varve_end_offset(log) == COUNT + 1);
  CHECK(holds(log, 5, "5") && holds(log, COUNT, "unsynced"));
  CHECK(varve_pin_get(log, "mailer", &pinned) == VARVE_OK && pinned == 7);
  CHECK(varve_value_load(log, "vote", NULL, 0, &size) == VARVE_OK && size == 6);
  OK(varve_close(log));
}

static void the_settings_of_a_backup_apply(void) {
  const char* const linked[] = {"share=true", "time_percent=100", NULL};
  const char* const readable[] = {"file_mode=0640", NULL};
  varve_log* log = open_numbers();
  struct stat file;
  OK(varve_roll(log, NULL));
  OK(varve_backup(log, "linked", linked, NULL));
  CHECK(stat("linked/00000000000000000000.log", &file) == 0 && file.st_nlink == 2);
  OK(varve_backup(log, "copied", readable, NULL));
  CHECK(stat("copied/00000000000000000000.log", &file) == 0 && file.st_nlink == 1);
  CHECK((file.st_mode & 0777) == 0640);
  OK(varve_restore_backup("linked", "restored", readable, NULL));
  CHECK(stat("restored/MANIFEST", &file) == 0 && (file.st_mode & 0777) == 0640);
  OK(varve_close(log));
}

static int print_damage(const char* directory, FILE* out) {
#include "backup.inc"
  return status;
}

static void damage_is_reported_and_never_copied(void) {
  varve_log* log = open_numbers();
  const varve_verify_report* report;
  const varve_error* error;
  const varve_record_view* record;
  varve_reader* reader;
  OK(varve_close(log));
  damage("log/00000000000000000000.log", 6000);
  CHECK(varve_error_take(varve_verify("log", &report), &error) == VARVE_ERROR_CORRUPT);
  CHECK(report->damage_count == 1 && strstr(error->message, "00000000000000000000.log"));
  const varve_range lost = report->damage[0]->offsets;
  CHECK(lost.begin > 0 && lost.end > lost.begin && lost.end < COUNT);
  CHECK(is_range(error->damaged_offsets, lost.begin, lost.end));
  varve_verify_report_free(report);
  varve_error_free(error);

  char printed[500] = "";
  FILE* out = fmemopen(printed, sizeof printed, "w");
  CHECK(print_damage("log", out) == VARVE_ERROR_CORRUPT && fclose(out) == 0);
  CHECK(strstr(printed, "00000000000000000000.log: ") == printed && strlen(printed) > 30);
  CHECK(varve_verify("log", NULL) == VARVE_ERROR_CORRUPT);
  CHECK(varve_restore_backup("log", "restored", NULL, NULL) == VARVE_ERROR_CORRUPT);

  log = open_at("log", NULL);
  CHECK(varve_backup(log, "backup", NULL, NULL) == VARVE_ERROR_CORRUPT);
  CHECK(varve_verify("backup", NULL) == VARVE_ERROR_NOT_A_LOG);
  CHECK(varve_read_one(log, lost.begin, &record) == VARVE_ERROR_CORRUPT && record == NULL);
  CHECK(holds(log, 0, "0") && holds(log, COUNT - 1, "2999"));
  OK(varve_reader_open_until(log, lost.begin - 1, lost.begin, 0, &reader));
  CHECK(next(reader) && varve_reader_next(reader, -1, &record) == VARVE_END);
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void damage_without_records_fails_verification(void) {
  varve_log* log = open_numbers();
  const varve_verify_report* report;
  OK(varve_value_store(log, "vote", bytes("node 2")));
  OK(varve_close(log));
  CHECK(remove("log/VALUES") == 0);
  FAILS(varve_verify("log", &report), VARVE_ERROR_CORRUPT, "VALUES");
  CHECK(varve_last_error_damaged_offsets(NULL, NULL) == VARVE_NOT_FOUND);
  CHECK(report->damage_count == 1 && report->records == COUNT);
  varve_verify_report_free(report);
}

static const varve_metric* find(const varve_metrics* metrics, const char* log, const char* name) {
  for (size_t i = 0; i < metrics->count; ++i)
    if (strcmp(metrics->items[i]->log, log) == 0 && strcmp(metrics->items[i]->name, name) == 0)
      return metrics->items[i];
  return NULL;
}

static int print_metrics(const varve_log* orders, const varve_log* payments, FILE* out) {
#include "metrics.inc"
  return status;
}

static void metrics_come_as_numbers_and_as_text(void) {
  varve_log* orders = open_numbers();
  varve_log* payments = open_at("payments", NULL);
  const varve_named_log logs[] = {{"orders", orders}, {"payments", payments}};
  const varve_metrics* metrics;
  static char printed[1 << 16];
  append(payments, "a", VARVE_ACK_DISK);
  append(payments, "b", VARVE_ACK_DISK);
  FILE* out = fmemopen(printed, sizeof printed, "w");
  CHECK(print_metrics(orders, payments, out) == VARVE_OK && fclose(out) == 0);
  CHECK(strstr(printed,
               "\nvarve_end_offset{log=\"orders\"} 3000\n"
               "varve_end_offset{log=\"payments\"} 2\n"));
  OK(varve_metrics_collect(logs, 2, &metrics));
  OK(varve_close(orders));
  OK(varve_close(payments));

  const varve_metric* metric = find(metrics, "orders", "varve_records_appended_total");
  CHECK(metric->kind == VARVE_METRIC_COUNTER && metric->value == COUNT && *metric->help);
  CHECK(metric->bucket_count == 0 && metric->bucket_counts == NULL);
  metric = find(metrics, "payments", "varve_end_offset");
  CHECK(metric->kind == VARVE_METRIC_GAUGE && metric->value == 2);
  metric = find(metrics, "payments", "varve_durable_append_seconds");
  CHECK(metric->kind == VARVE_METRIC_HISTOGRAM && metric->value == 2 && metric->sum_seconds > 0);
  CHECK(metric->bucket_count == 20 && metric->bucket_bounds_seconds[0] == 16e-6);
  for (size_t i = 0; i < metric->bucket_count; ++i) {
    const char* const prefix = "varve_durable_append_seconds_bucket{log=\"payments\",le=\"";
    const char* line = strstr(metrics->prometheus_text, prefix);
    for (size_t skipped = 0; skipped < i; ++skipped) line = strchr(line, '\n') + 1;
    CHECK(strtod(line + strlen(prefix), NULL) == metric->bucket_bounds_seconds[i]);
    CHECK(strtoull(strchr(line, ' '), NULL, 10) == metric->bucket_counts[i]);
  }
  varve_metrics_free(metrics);
}

/* Copies a replica that has the offsets [1000, 1220), and has committed those below 1200. */
static void copy_replica(void) {
  glob_t files;
  char path[64];
  CHECK(mkdir("replica", 0700) == 0 && glob(GOLDEN "/v1/replicated/*", 0, NULL, &files) == 0);
  for (size_t i = 0; i < files.gl_pathc; ++i) {
    snprintf(path, sizeof path, "replica%s", strrchr(files.gl_pathv[i], '/'));
    FILE *from = fopen(files.gl_pathv[i], "r"), *to = fopen(path, "w");
    CHECK(from && to);
    for (int byte; (byte = getc(from)) != EOF;) CHECK(putc(byte, to) != EOF);
    CHECK(fclose(from) == 0 && fclose(to) == 0);
  }
  globfree(&files);
}

static void a_read_only_replica_shows_only_committed_records(void) {
  const varve_record_view* record;
  const varve_error* error;
  const varve_metrics* metrics;
  varve_reader* reader;
  varve_range offsets;
  copy_replica();
  const varve_named_log replica = {"replica", open_at("replica", read_only)};
  OK(varve_read_one(replica.log, 1199, &record));
  varve_record_free(record);
  CHECK(varve_error_take(varve_read_one(replica.log, 1200, &record), &error) ==
        VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  CHECK(is_range(error->available_offsets, 1000, 1200));
  varve_error_free(error);
  OK(varve_reader_open_until(replica.log, 1199, 1210, 0, &reader));
  CHECK(next(reader)->offset == 1199 && varve_reader_next(reader, 0, &record) == VARVE_END);
  varve_reader_close(reader);

  OK(varve_metrics_collect(&replica, 1, &metrics));
  CHECK(find(metrics, "replica", "varve_end_offset")->value == 1220);
  for (size_t i = 0; i < metrics->count; ++i) CHECK(metrics->items[i]->kind == VARVE_METRIC_GAUGE);
  CHECK(strstr(metrics->prometheus_text, "_total") == NULL);
  varve_metrics_free(metrics);

  OK(varve_verify("replica", NULL));
  OK(varve_backup(replica.log, "backup", NULL, &offsets));
  OK(varve_close((varve_log*)replica.log));
  OK(varve_restore_backup("backup", "log", NULL, NULL));
  varve_log* log = open_at("log", NULL);
  CHECK(offsets.begin == 1000 && offsets.end >= 1200);
  CHECK(append(log, "next", VARVE_ACK_DISK) == offsets.end);
  OK(varve_close(log));
}

/* A limit on the size of files stands in for the disk. The suite cgo fills a real one. */
static void a_copy_that_finds_no_space_can_be_repeated(void) {
  varve_log* log = open_numbers();
  const varve_named_log named = {"log", log};
  const varve_metrics* metrics;
  struct rlimit before;
  OK(varve_backup(log, "backup", NULL, NULL));
  CHECK(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &before) == 0);
  const struct rlimit small = {8192, before.rlim_max};
  CHECK(setrlimit(RLIMIT_FSIZE, &small) == 0);
  CHECK(varve_backup(log, "second", NULL, NULL) == VARVE_ERROR_NO_SPACE);
  CHECK(varve_restore_backup("backup", "restored", NULL, NULL) == VARVE_ERROR_NO_SPACE);
  CHECK(varve_value_store_binary(log, bytes("vote"), bytes("1")) == VARVE_ERROR_NO_SPACE);
  CHECK(varve_verify("second", NULL) == VARVE_ERROR_NOT_A_LOG && holds(log, 7, "7"));
  OK(varve_verify("log", NULL));
  OK(varve_metrics_collect(&named, 1, &metrics));
  varve_metrics_free(metrics);

  CHECK(setrlimit(RLIMIT_FSIZE, &before) == 0);
  OK(varve_backup(log, "second", NULL, NULL));
  OK(varve_restore_backup("backup", "restored", NULL, NULL));
  OK(varve_value_store_binary(log, bytes("vote"), bytes("1")));
  OK(varve_close(log));
}

static void bad_arguments_of_reads_and_values_are_named(void) {
  static const char long_name[256];
  varve_log* log = open_at("log", NULL);
  const varve_record_view* record;
  varve_reader* reader;
  size_t size;
  REFUSED(varve_read_one(NULL, 0, &record), "log");
  REFUSED(varve_read_one(log, 0, NULL), "record");
  REFUSED(varve_reader_open_until(NULL, 0, 1, 0, &reader), "log");
  REFUSED(varve_reader_open_until(log, 0, 1, 0, NULL), "reader");
  REFUSED(varve_reader_open_until(log, 0, 1, 2, &reader), "flags");
  REFUSED(varve_reader_open_until(log, 2, 1, 0, &reader), "until (1) is below from (2)");
  CHECK(record == NULL && reader == NULL);
  REFUSED(varve_value_store_binary(log, (varve_bytes){NULL, 1}, bytes("")), "name");
  REFUSED(varve_value_store_binary(log, bytes(""), bytes("")), "1 to 255");
  REFUSED(varve_value_store_binary(log, (varve_bytes){long_name, 256}, bytes("")), "1 to 255");
  REFUSED(varve_value_store(log, NULL, bytes("")), "name");
  REFUSED(varve_value_load_binary(log, (varve_bytes){NULL, 1}, NULL, 0, &size), "name");
  REFUSED(varve_value_load_binary(log, bytes("a"), NULL, 0, NULL), "size");
  varve_record_free(NULL);
  varve_error_free(NULL);
  OK(varve_close(log));
}

static void bad_arguments_of_backups_and_metrics_are_named(void) {
  const char* const unknown[] = {"segment_bytes=1", NULL};
  const char* const idle[] = {"time_percent=0", NULL};
  varve_log* log = open_at("log", NULL);
  const varve_named_log logs[] = {{"a", log}, {"a", log}, {NULL, log}, {"b", NULL}};
  const varve_verify_report* report;
  const varve_metrics* metrics;
  REFUSED(varve_backup(NULL, "backup", NULL, NULL), "log");
  REFUSED(varve_backup(log, NULL, NULL, NULL), "directory");
  REFUSED(varve_backup(log, "backup", unknown, NULL), "use one of: file_mode share time_percent");
  REFUSED(varve_backup(log, "backup", idle, NULL), "time_percent");
  FAILS(varve_backup(log, "missing/backup", NULL, NULL), -ENOENT, "missing");
  CHECK(varve_backup(log, "log", NULL, NULL) != VARVE_OK && append(log, "a", VARVE_ACK_DISK) == 0);
  REFUSED(varve_restore_backup(NULL, "restored", NULL, NULL), "backup");
  REFUSED(varve_restore_backup("log", "restored", idle, NULL), "unknown setting");
  FAILS(varve_restore_backup("missing", "restored", NULL, NULL), -ENOENT, "missing");
  REFUSED(varve_verify(NULL, &report), "directory");
  FAILS(varve_verify("missing", &report), -ENOENT, "missing");
  CHECK(varve_verify(".", &report) == VARVE_ERROR_NOT_A_LOG && report == NULL);
  REFUSED(varve_metrics_collect(logs, 2, &metrics), "two logs have the name 'a'");
  REFUSED(varve_metrics_collect(logs + 2, 1, &metrics), "name");
  REFUSED(varve_metrics_collect(logs + 3, 1, &metrics), "log");
  REFUSED(varve_metrics_collect(NULL, 1, &metrics), "logs");
  REFUSED(varve_metrics_collect(logs, 1, NULL), "metrics");
  varve_metrics_free(metrics);
  varve_verify_report_free(report);
  CHECK(varve_metrics_collect(NULL, 0, &metrics) == VARVE_OK && metrics->count == 0);
  varve_metrics_free(metrics);
  OK(varve_shutdown(log));
  CHECK(varve_backup(log, "backup", NULL, NULL) == VARVE_ERROR_CLOSED);
  OK(varve_metrics_collect(logs, 1, &metrics));
  varve_metrics_free(metrics);
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(one_record_outlives_its_log),
    CASE(a_reader_goes_backwards_without_waiting),
    CASE(a_reader_tells_where_each_append_ends),
    CASE(a_reader_stops_at_its_limit_without_waiting),
    CASE(reads_by_offset_notice_compacted_records),
    CASE(the_name_of_a_value_may_be_any_bytes),
    CASE(an_error_outlives_its_thread_and_its_log),
    CASE(a_status_never_gets_the_description_of_another),
    CASE(a_backup_restores_records_pins_and_values),
    CASE(the_settings_of_a_backup_apply),
    CASE(damage_is_reported_and_never_copied),
    CASE(damage_without_records_fails_verification),
    CASE(metrics_come_as_numbers_and_as_text),
    CASE(a_read_only_replica_shows_only_committed_records),
    CASE(a_copy_that_finds_no_space_can_be_repeated),
    CASE(bad_arguments_of_reads_and_values_are_named),
    CASE(bad_arguments_of_backups_and_metrics_are_named),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
