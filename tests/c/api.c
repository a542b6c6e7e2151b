/* Tests of the C API in C99. usage: varve_c_api CASE. Each case runs in an empty directory. */
#include "support.h"

static int next_status(varve_reader* reader, int64_t timeout_ms) {
  const varve_record_view* record;
  const int status = varve_reader_next(reader, timeout_ms, &record);
  CHECK((record != NULL) == (status == VARVE_OK));
  return status;
}

static void finish(varve_log* log, varve_reader* reader) {
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void every_field_is_read_back_after_reopening(void) {
  const varve_header first[] = {{bytes("h"), bytes("1")}, {bytes("h"), {NULL, 0}}};
  const varve_header second[] = {{{NULL, 0}, bytes("")}};
  const varve_record batch[] = {
      {bytes("key"), {"a\0b", 3}, first, 2, -5, VARVE_RECORD_HAS_TIMESTAMP},
      {.key = bytes("tombstone")},
      {.key = bytes(""), .value = bytes(""), .headers = second, .header_count = 1},
      {.flags = VARVE_RECORD_HAS_TIMESTAMP}};
  varve_log* log = open_log("first_offset=10");
  uint64_t offset;
  OK(varve_append(log, batch, 4, VARVE_ACK_DISK, &offset));
  CHECK(offset == 10);
  OK(varve_append(log, batch, 1, VARVE_ACK_OS, &offset));
  CHECK(offset == 14);
  OK(varve_close(log));

  log = open_log(NULL);
  CHECK(varve_start_offset(log) == 10 && varve_end_offset(log) == 15);
  varve_reader* reader = open_reader(log, 10, 0);
  const varve_record_view* got = next(reader);
  CHECK(got->offset == 10 && equals(got->key, "key") && got->timestamp_ms == -5);
  CHECK(got->value.size == 3 && memcmp(got->value.data, "a\0b", 3) == 0);
  CHECK(got->header_count == 2 && equals(got->headers[0].value, "1"));
  CHECK(equals(got->headers[1].name, "h") && got->headers[1].value.data == NULL);
  got = next(reader);
  CHECK(equals(got->key, "tombstone") && got->value.data == NULL && got->header_count == 0);
  CHECK(got->append_time_ms > 0 && got->timestamp_ms >= got->append_time_ms);
  got = next(reader);
  CHECK(equals(got->key, "") && equals(got->value, "") && got->header_count == 1);
  CHECK(equals(got->headers[0].name, "") && equals(got->headers[0].value, ""));
  got = next(reader);
  CHECK(got->key.data == NULL && got->timestamp_ms == 0);
  CHECK(next(reader)->header_count == 2);
  CHECK(next_status(reader, 0) == VARVE_END && varve_reader_offset(reader) == 15);
  OK(varve_find_time(log, 1, &offset));
  CHECK(offset == 11);
  OK(varve_find_time(log, INT64_MAX, &offset));
  CHECK(offset == 15);
  OK(varve_find_append_time(log, 1, &offset));
  CHECK(offset == 10);
  OK(varve_find_append_time(log, INT64_MAX, &offset));
  CHECK(offset == 15);
  finish(log, reader);
}

static void a_durable_reader_sees_only_synced_records(void) {
  varve_log* log = open_abc();
  varve_reader* reader = open_reader(log, 0, VARVE_READ_DURABLE);
  CHECK(varve_durable_offset(log) == 0 && next_status(reader, 1) == VARVE_END);
  OK(varve_sync(log));
  CHECK(varve_durable_offset(log) == 3 && equals(next(reader)->value, "a"));
  append(log, "d", VARVE_ACK_DISK);
  CHECK(varve_durable_offset(log) == 4);
  finish(log, reader);
}

static void* append_and_close(void* log) {
  for (int i = 0; i < 3000; ++i) append(log, "a record", VARVE_ACK_OS);
  OK(varve_close(log));
  return NULL;
}

static void a_reader_tails_until_the_log_is_closed(void) {
  varve_log* log = open_log(NULL);
  varve_reader* reader = open_reader(log, 0, 0);
  const varve_record_view* record;
  pthread_t writer;
  CHECK(pthread_create(&writer, NULL, append_and_close, log) == 0);
  for (uint64_t offset = 0; offset < 3000; ++offset) {
    OK(varve_reader_next(reader, offset % 2 ? -1 : INT64_MAX, &record));
    CHECK(record->offset == offset && equals(record->value, "a record"));
  }
  CHECK(next_status(reader, -1) == VARVE_ERROR_CLOSED);
  CHECK(pthread_join(writer, NULL) == 0);
  varve_reader_close(reader);
}

static void a_read_only_log_follows_the_writer(void) {
  varve_log* writer = open_log(NULL);
  varve_log* log = writer;
  FAILS(open_with(NULL, &log), VARVE_ERROR_LOCKED, "log");
  CHECK(log == NULL);
  log = open_log("access=read_only");
  varve_reader* reader = open_reader(log, 0, 0);
  append(writer, "a", VARVE_ACK_OS);
  OK(next_status(reader, -1));
  const varve_record record = {.value = bytes("b")};
  CHECK(varve_append(log, &record, 1, VARVE_ACK_OS, NULL) == VARVE_ERROR_READ_ONLY);
  finish(log, reader);
  OK(varve_close(writer));
}

static void records_survive_a_kill(void) {
  const pid_t child = fork();
  if (child == 0) {
    open_abc();
    raise(SIGKILL);
  }
  int status;
  CHECK(waitpid(child, &status, 0) == child && WIFSIGNALED(status));
  varve_log* log = open_log(NULL);
  varve_reader* reader = open_reader(log, 2, 0);
  CHECK(equals(next(reader)->value, "c"));
  finish(log, reader);
}

static void both_ends_can_be_truncated(void) {
  varve_log* log = open_abc();
  OK(varve_truncate_prefix(log, 1));
  varve_reader* reader = open_reader(log, 0, 0);
  FAILS(next_status(reader, -1), VARVE_ERROR_OFFSET_OUT_OF_RANGE, "[1, 3)");
  OK(varve_reader_seek(reader, 2));
  const uint32_t epoch = next(reader)->epoch;
  OK(varve_truncate_suffix(log, 2));
  CHECK(append(log, "other", VARVE_ACK_OS) == 2);
  CHECK(next_status(reader, 0) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  OK(varve_reader_seek(reader, 2));
  const varve_record_view* record = next(reader);
  CHECK(equals(record->value, "other") && record->epoch > epoch);
  CHECK(varve_truncate_prefix(log, UINT64_MAX) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  CHECK(varve_truncate_suffix(log, 0) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  finish(log, reader);
}

static void describe_pin(void* text, const varve_pin* pin) {
  CHECK(pin->updated_ms > 0);
  sprintf(strchr(text, '\0'), "%s %d %d;", pin->name, (int)pin->offset, (int)pin->expire_after_ms);
}

static void pins_are_stored(void) {
  varve_log* log = open_abc();
  OK(varve_pin_set(log, "b", 1, 60000));
  OK(varve_pin_set(log, "b", 2, VARVE_PIN_KEEP_EXPIRY));
  OK(varve_pin_set(log, "a", 3, 0));
  CHECK(varve_pin_set(log, "a", 4, 0) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  CHECK(varve_pin_set(log, "", 0, 0) == VARVE_ERROR_INVALID_ARGUMENT);
  CHECK(varve_pin_set(log, "a", 0, -2) == VARVE_ERROR_INVALID_ARGUMENT);
  OK(varve_close(log));

  log = open_log(NULL);
  char listed[100] = "";
  OK(varve_pin_list(log, describe_pin, listed));
  CHECK(strcmp(listed, "a 3 0;b 2 60000;") == 0);
  uint64_t offset;
  OK(varve_pin_get(log, "b", &offset));
  OK(varve_pin_remove(log, "b"));
  CHECK(varve_pin_get(log, "b", &offset) == VARVE_NOT_FOUND && offset == 2);
  OK(varve_close(log));
}

static void a_reader_reports_damage_and_continues(void) {
  varve_log* log = open_log(NULL);
  for (int i = 0; i < 3000; ++i) append(log, "a record", VARVE_ACK_OS);
  OK(varve_close(log));
  glob_t segments;
  CHECK(glob("log/0*.log", 0, NULL, &segments) == 0);
  FILE* file = fopen(segments.gl_pathv[0], "r+b");
  CHECK(file && fseek(file, 6000, SEEK_SET) == 0 && fputs("damage", file) >= 0 && !fclose(file));
  globfree(&segments);

  log = open_log(NULL);
  varve_reader* reader = open_reader(log, 0, 0);
  while (next_status(reader, -1) == VARVE_OK) CHECK(varve_reader_offset(reader) < 3000);
  CHECK(strstr(varve_last_error(), "are lost"));
  uint64_t begin = 0, end = 0;
  OK(varve_last_error_damaged_offsets(&begin, &end));
  CHECK(begin < end && end == varve_reader_offset(reader));
  CHECK(varve_truncate_prefix(log, 3001) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  OK(varve_last_error_available_offsets(NULL, &end));
  CHECK(end == 3000 && varve_last_error_damaged_offsets(&begin, &end) == VARVE_NOT_FOUND);
  CHECK(varve_sync(NULL) == VARVE_ERROR_INVALID_ARGUMENT);
  CHECK(varve_last_error_available_offsets(&begin, &end) == VARVE_NOT_FOUND);
  CHECK(varve_last_error_actual_end(&end) == VARVE_NOT_FOUND);
  while (next_status(reader, 0) == VARVE_OK) continue;
  CHECK(varve_reader_offset(reader) == 3000);
  finish(log, reader);
}

static void settings_take_effect(void) {
  const char* const settings[] = {" file_mode = 0640\n", "batch_bytes_max=100", "compaction=true",
                                  NULL};
  const char large[200] = "";
  varve_record record = {.value = bytes("no key")};
  varve_log* log;
  struct stat manifest;
  CHECK(open_with("create=false", &log) != VARVE_OK && stat("log", &manifest) != 0);
  OK(varve_open("log", settings, &log));
  CHECK(stat("log/MANIFEST", &manifest) == 0 && (manifest.st_mode & 0777) == 0640);
  REFUSED(varve_append(log, &record, 1, VARVE_ACK_OS, NULL), "key");
  record.key = (varve_bytes){large, sizeof large};
  CHECK(varve_append(log, &record, 1, VARVE_ACK_OS, NULL) == VARVE_ERROR_BATCH_TOO_LARGE);
  OK(varve_close(log));

  log = open_log("sync.every_ms=1");
  varve_reader* reader = open_reader(log, 0, VARVE_READ_DURABLE);
  append(log, "a", VARVE_ACK_OS);
  OK(next_status(reader, 60000));
  finish(log, reader);
}

static void bad_settings_are_named(void) {
  varve_log* log;
  REFUSED(open_with("segment_size=1", &log), "'segment_size'; use one of: access");
  REFUSED(open_with("create", &log), "name=value");
  REFUSED(open_with("create=perhaps", &log), "true or false");
  REFUSED(open_with("access=", &log), "read_only");
  REFUSED(open_with("recovery=none", &log), "drop_torn_tail");
  REFUSED(open_with("file_mode=999", &log), "octal");
  REFUSED(open_with("retention.bytes=1G", &log), "retention.bytes must be a whole number");
  REFUSED(open_with("retention.age_ms=-1", &log), "not '-1'");
  REFUSED(open_with("segment_bytes=4294967296", &log), "4294967295");
  REFUSED(open_with("segment_bytes=1", &log), "segment_bytes");
  CHECK(access("log", F_OK) != 0);
}

static void bad_arguments_are_refused(void) {
  const varve_header header = {{NULL, 1}, {NULL, 0}};
  const varve_record bad[] = {{.key = {NULL, 1}},  {.value = {NULL, 1}},
                              {.header_count = 1}, {.headers = &header, .header_count = 1},
                              {.timestamp_ms = 1}, {.flags = 2}};
  varve_record batch[2] = {{.value = bytes("good")}};
  varve_log* log = open_log(NULL);
  varve_reader* reader;
  const varve_record_view* record;
  uint64_t offset;
  for (size_t i = 0; i < sizeof bad / sizeof *bad; ++i) {
    batch[1] = bad[i];
    REFUSED(varve_append(log, &bad[i], 1, VARVE_ACK_OS, NULL), "record 0");
    REFUSED(varve_append(log, batch, 2, VARVE_ACK_OS, NULL), "record 1");
  }
  CHECK(varve_append(log, batch, 0, VARVE_ACK_OS, NULL) == VARVE_ERROR_INVALID_ARGUMENT);
  REFUSED(varve_append(log, batch, 1, 2, NULL), "VARVE_ACK_OS");
  REFUSED(varve_reader_open(log, 0, 2, &reader), "flags");
  CHECK(varve_end_offset(log) == 0);

  REFUSED(varve_open("other", NULL, NULL), "varve_open");
  REFUSED(varve_append(log, NULL, 1, VARVE_ACK_OS, NULL), "varve_append");
  REFUSED(varve_sync(NULL), "varve_sync");
  REFUSED(varve_find_time(log, 0, NULL), "varve_find_time");
  REFUSED(varve_find_append_time(log, 0, NULL), "varve_find_append_time");
  REFUSED(varve_truncate_prefix(NULL, 0), "varve_truncate_prefix");
  REFUSED(varve_truncate_suffix(NULL, 0), "varve_truncate_suffix");
  REFUSED(varve_reader_open(NULL, 0, 0, &reader), "varve_reader_open");
  REFUSED(varve_reader_next(NULL, 0, &record), "varve_reader_next");
  REFUSED(varve_reader_seek(NULL, 0), "varve_reader_seek");
  REFUSED(varve_pin_set(log, NULL, 0, 0), "varve_pin_set");
  REFUSED(varve_pin_get(log, NULL, &offset), "varve_pin_get");
  REFUSED(varve_pin_remove(log, NULL), "varve_pin_remove");
  REFUSED(varve_pin_list(log, NULL, NULL), "varve_pin_list");
  CHECK(varve_start_offset(NULL) + varve_end_offset(NULL) + varve_durable_offset(NULL) == 0);
  CHECK(varve_reader_offset(NULL) == 0);
  finish(NULL, NULL);
  OK(varve_close(log));
}

static void* fail_in_thread(void* unused) {
  CHECK(*varve_last_error() == '\0');
  REFUSED(varve_sync(NULL), "varve_sync");
  return unused;
}

static void each_thread_has_its_own_message(void) {
  varve_log* log;
  pthread_t thread;
  FAILS(varve_open("missing/log", NULL, &log), -ENOENT, "missing");
  CHECK(pthread_create(&thread, NULL, fail_in_thread, NULL) == 0 && !pthread_join(thread, NULL));
  CHECK(strstr(varve_last_error(), "missing"));

  /* A long one is cut between two characters, wherever they begin. */
  for (int shift = 0; shift < 2; ++shift) {
    char setting[4000] = "";
    if (shift) strcat(setting, "x");
    while (strlen(setting) < 3000) strcat(setting, "\xc3\xa9");
    REFUSED(open_with(setting, &log), "setting");
    const size_t size = strlen(varve_last_error());
    CHECK((size == 1022 || size == 1023) && varve_last_error()[size - 1] == '\xa9');
  }
}

static const struct test_case cases[] = {
    CASE(every_field_is_read_back_after_reopening),
    CASE(a_durable_reader_sees_only_synced_records),
    CASE(a_reader_tails_until_the_log_is_closed),
    CASE(a_read_only_log_follows_the_writer),
    CASE(records_survive_a_kill),
    CASE(both_ends_can_be_truncated),
    CASE(pins_are_stored),
    CASE(a_reader_reports_damage_and_continues),
    CASE(settings_take_effect),
    CASE(bad_settings_are_named),
    CASE(bad_arguments_are_refused),
    CASE(each_thread_has_its_own_message),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
