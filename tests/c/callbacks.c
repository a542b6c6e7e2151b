/* Tests of the C API's callbacks. */
#include "support.h"

/* Handlers send numbers to the test through a pipe. */
static int channel[2];
static void send_number(int64_t number) { CHECK(write(channel[1], &number, 8) == 8); }
static int64_t received(void) {
  int64_t number;
  CHECK(read(channel[0], &number, 8) == 8);
  return number;
}

static void appended(void* context, int status, uint64_t first_offset) {
  OK(status);
  CHECK(varve_durable_offset(context) > first_offset);
  send_number((int64_t)first_offset);
}

static void asynchronous_appends_are_copied_and_complete_in_order(void) {
  varve_log* log = open_log(NULL);
  char value[] = "one";
  const varve_record records[] = {{.value = bytes(value)}, {.value = bytes("two")}};
  const varve_record bad = {.value = {NULL, 1}};
  OK(varve_append_async(log, records, 2, NULL, appended, log));
  value[0] = 'x';
  REFUSED(varve_append_async(log, &bad, 1, NULL, appended, log), "record 0");
  OK(varve_append_async(log, records, 1, NULL, NULL, NULL));
  OK(varve_append_async(log, records, 1, NULL, appended, log));
  OK(varve_sync(log));
  varve_reader* reader = open_reader(log, 0, 0);
  CHECK(equals(next(reader)->value, "one"));
  varve_reader_close(reader);
  OK(varve_close(log));
  CHECK(received() == 0);
  CHECK(received() == 3);
}

static void ready(void* context, int status) {
  varve_watch* own = *(varve_watch**)context;
  CHECK(own != NULL);
  varve_watch_close(own);
  send_number(status);
}

static void a_watch_reports_records_and_a_shutdown_unless_cancelled(void) {
  varve_log* log = open_log(NULL);
  varve_reader* reader = open_reader(log, 0, 0);
  varve_watch* watch;
  OK(varve_reader_watch(reader, ready, &watch, &watch));
  varve_watch_close(watch);
  append(log, "a", VARVE_ACK_OS);
  OK(varve_reader_watch(reader, ready, &watch, &watch));
  OK(received());
  next(reader);
  OK(varve_reader_watch(reader, ready, &watch, &watch));
  OK(varve_shutdown(log));
  CHECK(received() == VARVE_ERROR_CLOSED);
  CHECK(varve_sync(log) == VARVE_ERROR_CLOSED);
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void report(void* context, int status, uint64_t first_offset) {
  (void)context, (void)first_offset;
  send_number(status);
}

static void an_append_checks_its_conditions(void) {
  varve_log* log = open_abc();
  const varve_record record = {.value = bytes("d")};
  varve_append_options options = {.expected_end = 3, .expected_epoch = varve_epoch(log)};
  REFUSED(varve_append_with(log, &record, 1, &options, NULL), "VARVE_EXPECT_END");
  options.flags = VARVE_EXPECT_END | VARVE_EXPECT_EPOCH;
  OK(varve_append_with(log, &record, 1, &options, NULL));
  OK(varve_append_async(log, &record, 1, &options, report, NULL));
  CHECK(received() == VARVE_ERROR_CONFLICT && varve_end_offset(log) == 4);
  OK(varve_close(log));
}

static void a_watch_reports_room_in_a_full_log(void) {
  varve_log* log = open_log("log_bytes_max=65536");
  static char value[4000];
  const varve_record record = {.value = {value, sizeof value}};
  int status = VARVE_OK;
  for (int i = 0; i < 100 && status == VARVE_OK; ++i)
    status = varve_append(log, &record, 1, VARVE_ACK_OS, NULL);
  CHECK(status == VARVE_ERROR_FULL);
  varve_watch* watch;
  OK(varve_watch_room(log, ready, &watch, &watch));
  OK(varve_truncate_prefix(log, varve_end_offset(log)));
  OK(received());
  OK(varve_append_with(log, &record, 1, NULL, NULL));
  OK(varve_close(log));
}

static int deliver(void* context, const varve_record_view* record) {
  (void)context;
  send_number((int64_t)record->offset);
  return record->header_count == 1 && equals(record->headers->name, "last") ? VARVE_END : VARVE_OK;
}

static int restore(void* status, varve_checkpoint* checkpoint) {
  varve_bytes piece;
  OK(varve_checkpoint_next(checkpoint, &piece));
  CHECK(equals(piece, "ab"));
  send_number(-(int64_t)varve_checkpoint_offset(checkpoint));
  return *(int*)status;
}

static int finish(varve_subscription* subscription) {
  int status;
  while ((status = varve_subscription_status(subscription)) == VARVE_OK) sched_yield();
  varve_subscription_close(subscription);
  return status;
}

static void a_subscription_delivers_until_its_handler_ends_it(void) {
  varve_log* log = open_abc();
  varve_subscription* subscription;
  REFUSED(varve_subscribe(log, 0, 9, NULL, deliver, NULL, &subscription), "flags");
  OK(varve_subscribe(log, 2, 0, NULL, deliver, NULL, &subscription));
  CHECK(received() == 2);
  OK(varve_subscription_status(subscription));
  const varve_header header = {.name = bytes("last")};
  const varve_record last = {.headers = &header, .header_count = 1};
  OK(varve_append(log, &last, 1, VARVE_ACK_OS, NULL));
  CHECK(received() == 3);
  CHECK(finish(subscription) == VARVE_END);
  OK(varve_close(log));
}

static void a_subscription_restores_the_checkpoint_first(void) {
  varve_log* log = open_abc();
  varve_subscription* subscription;
  int status = -EDOM;
  OK(varve_checkpoint_set(log, 2, VARVE_KEEP_NONE, bytes("ab")));
  OK(varve_subscribe(log, 0, 0, restore, deliver, &status, &subscription));
  FAILS(finish(subscription), -EDOM, "restore handler");
  CHECK(received() == -2);
  status = VARVE_OK;
  OK(varve_subscribe(log, 0, 0, restore, deliver, &status, &subscription));
  CHECK(received() == -2);
  CHECK(received() == 2);
  OK(varve_close(log));
  CHECK(finish(subscription) == VARVE_ERROR_CLOSED);
}

static void note(void* found, int level, const char* name, const varve_header* fields,
                 size_t count) {
  CHECK(level >= VARVE_LEVEL_INFO && equals(fields->name, "log"));
  if (strcmp(name, "checkpoint_stored") != 0) return;
  for (size_t i = 0; i < count; ++i) *(int*)found += equals(fields[i].value, "77");
}

static void a_logger_receives_the_events_of_its_level(void) {
  varve_options* options;
  varve_log* log;
  int found = 0;
  OK(varve_options_new(&options));
  REFUSED(varve_options_set_logger(options, 4, note, NULL), "level");
  for (int level = VARVE_LEVEL_WARN; level >= VARVE_LEVEL_INFO; --level) {
    OK(varve_options_set_logger(options, level, note, &found));
    OK(varve_open_with("log", NULL, options, &log));
    OK(varve_checkpoint_set(log, 77, VARVE_KEEP_NONE, bytes("")));
    OK(varve_close(log));
    CHECK(found == (level == VARVE_LEVEL_INFO));
  }
  varve_options_free(options);
}

static void thread_started(void* context, const char* name) {
  if (strcmp(name, context) == 0) send_number(1);
}

static void a_new_thread_calls_the_hook(void) {
  static char wanted[] = "varve-record";
  OK(varve_set_thread_hook(thread_started, wanted));
  varve_log* log = open_log(NULL);
  uint64_t sealed_end;
  append(log, "a", VARVE_ACK_OS);
  OK(varve_roll(log, &sealed_end)); /* the first work for that thread */
  CHECK(received() == 1);
  OK(varve_close(log));
  OK(varve_set_thread_hook(NULL, NULL));
  OK(varve_close(open_log(NULL)));
}

static const struct test_case cases[] = {
    CASE(asynchronous_appends_are_copied_and_complete_in_order),
    CASE(a_watch_reports_records_and_a_shutdown_unless_cancelled),
    CASE(an_append_checks_its_conditions),
    CASE(a_watch_reports_room_in_a_full_log),
    CASE(a_subscription_delivers_until_its_handler_ends_it),
    CASE(a_subscription_restores_the_checkpoint_first),
    CASE(a_logger_receives_the_events_of_its_level),
    CASE(a_new_thread_calls_the_hook),
};

int main(int argc, char** argv) {
  CHECK(pipe(channel) == 0);
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
