/* Tests of compression and encryption through the C API. */
#include "support.h"

static void compressed_records_are_read_without_a_setting(void) {
  const char* const codecs[] = {"compression=zstd:9", "compression=lz4", "compression=snappy",
                                "compression=gzip"};
  static char value[10000];
  memset(value, 'x', sizeof value - 1);
  varve_log* log;
  REFUSED(open_with("compression=zip", &log), "zstd");
  for (int i = 0; i < 4; ++i) {
    log = open_log(codecs[i]);
    for (int j = 0; j < 3; ++j) append(log, value, VARVE_ACK_OS);
    OK(varve_close(log));
  }
  glob_t segments; /* Without compression each record needs one. */
  CHECK(glob("log/*.log", 0, NULL, &segments) == 0 && segments.gl_pathc <= 5);
  globfree(&segments);
  log = open_log(NULL);
  varve_reader* reader = open_reader(log, 0, 0);
  for (int i = 0; i < 12; ++i) CHECK(equals(next(reader)->value, value));
  varve_reader_close(reader);
  OK(varve_close(log));
}

static int read_first(const char* setting) {
  varve_log* log = open_log(setting);
  varve_reader* reader = open_reader(log, 0, 0);
  const varve_record_view* record;
  const int status = varve_reader_next(reader, 0, &record);
  CHECK(status != VARVE_OK || equals(record->value, "secret"));
  varve_reader_close(reader);
  OK(varve_close(log));
  return status;
}

static void keys_come_from_memory_or_a_file(void) {
  const unsigned char secret[32] = {[31] = 1};
  FILE* file = fopen("keys", "w");
  CHECK(file && fprintf(file, "7 %064d\n", 1) > 0 && fclose(file) == 0);
  const varve_key key = {7, {secret, 32}}, password = {7, {"password", 8}};
  const char* const settings[] = {"key_file=keys", NULL};
  varve_options* options;
  varve_log* log;
  OK(varve_options_new(&options));
  REFUSED(varve_options_set_keys(options, &password, 1), "32 bytes");
  REFUSED(varve_options_set_keys(options, &key, 0), "at least one");
  OK(varve_options_set_keys(options, &key, 1));
  REFUSED(varve_open_with("log", settings, options, &log), "not both");
  OK(varve_open_with("log", NULL, options, &log));
  varve_options_free(options);
  append(log, "secret", VARVE_ACK_OS);
  OK(varve_close(log));
  CHECK(read_first("access=read_only") == VARVE_ERROR_UNSUPPORTED_FORMAT);
  OK(read_first("key_file=keys"));
  FAILS(open_with("key_file=absent", &log), -ENOENT, "absent");
}

static const struct test_case cases[] = {
    CASE(compressed_records_are_read_without_a_setting),
    CASE(keys_come_from_memory_or_a_file),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
