/* Appends a record to the log in ./orders, then prints all of its records. */
#include <inttypes.h>
#include <stdio.h>

#include <varve/c.h>

static int print_all(varve_log* log) {
  varve_reader* reader;
  const varve_record_view* record;
  int status = varve_reader_open(log, varve_start_offset(log), 0, &reader);
  while (status == VARVE_OK && (status = varve_reader_next(reader, 0, &record)) == VARVE_OK)
    printf("%" PRIu64 " %.*s\n", record->offset, (int)record->value.size,
           record->value.data ? (const char*)record->value.data : "");
  varve_reader_close(reader);
  return status == VARVE_END ? VARVE_OK : status;
}

int main(void) {
  const char* const settings[] = {"retention.bytes=1000000000", NULL};
  const varve_record record = {.key = {"order-1", 7}, .value = {"paid", 4}};
  varve_log* log;
  int status = varve_open("orders", settings, &log);
  if (status == VARVE_OK) status = varve_append(log, &record, 1, VARVE_ACK_DISK, NULL);
  if (status == VARVE_OK) status = print_all(log);
  if (varve_close(log) == VARVE_OK && status == VARVE_OK) return 0;
  fprintf(stderr, "%s\n", varve_last_error());
  return 1;
}
