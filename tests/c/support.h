/* Shared by the C99 tests. Include it first. */
#pragma once

#define _XOPEN_SOURCE 700

#include <errno.h>
#include <ftw.h>
#include <glob.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <varve/c.h>

static inline void check(int holds, const char* what, int line) {
  if (holds) return;
  fprintf(stderr, "line %d: %s\nlast error: %s\n", line, what, varve_last_error());
  exit(1);
}
#define CHECK(condition) check((condition) != 0, #condition, __LINE__)
#define OK(call) CHECK((call) == VARVE_OK)
#define FAILS(call, status, text) CHECK((call) == (status) && strstr(varve_last_error(), text))
#define REFUSED(call, text) FAILS(call, VARVE_ERROR_INVALID_ARGUMENT, text)

static inline varve_bytes bytes(const char* text) {
  const varve_bytes result = {text, strlen(text)};
  return result;
}

static inline int equals(varve_bytes got, const char* text) {
  return got.data && got.size == strlen(text) && memcmp(got.data, text, got.size) == 0;
}

/* `setting` may be NULL. */
static inline int open_with(const char* setting, varve_log** log) {
  const char* const settings[] = {"segment_bytes=16384", setting, NULL};
  return varve_open("log", settings, log);
}

static inline varve_log* open_log(const char* setting) {
  varve_log* log;
  OK(open_with(setting, &log));
  return log;
}

static inline uint64_t append(varve_log* log, const char* value, int ack) {
  const varve_record record = {.value = bytes(value)};
  uint64_t offset;
  OK(varve_append(log, &record, 1, ack, &offset));
  return offset;
}

static inline varve_log* open_abc(void) {
  varve_log* log = open_log(NULL);
  append(log, "a", VARVE_ACK_OS);
  append(log, "b", VARVE_ACK_OS);
  append(log, "c", VARVE_ACK_OS);
  return log;
}

static inline varve_reader* open_reader(varve_log* log, uint64_t from, uint32_t flags) {
  varve_reader* reader;
  OK(varve_reader_open(log, from, flags, &reader));
  return reader;
}

static inline const varve_record_view* next(varve_reader* reader) {
  const varve_record_view* record;
  OK(varve_reader_next(reader, 0, &record));
  return record;
}

#define CASE(name) \
  { #name, name }
struct test_case {
  const char* name;
  void (*run)(void);
};

static inline int remove_entry(const char* path, const struct stat* status, int kind,
                               struct FTW* walk) {
  (void)status, (void)kind, (void)walk;
  return remove(path);
}

static inline int run_case(int argc, char** argv, const struct test_case* cases, size_t count) {
  for (size_t i = 0; argc == 2 && i < count; ++i) {
    if (strcmp(argv[1], cases[i].name) != 0) continue;
    char directory[] = "c-api-XXXXXX";
    CHECK(mkdtemp(directory) && chdir(directory) == 0);
    cases[i].run();
    CHECK(chdir("..") == 0 && nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
    return 0;
  }
  fprintf(stderr, "usage: %s CASE (varve %s)\n", argv[0], varve_version());
  return 2;
}
