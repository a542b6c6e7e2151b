/* Tests of the C API's named readers. */
#include "support.h"

static varve_reader* open_worker(varve_log* log, uint64_t start) {
  varve_reader* reader;
  OK(varve_log_open_reader(log, "worker", start, 0, VARVE_PIN_KEEP_EXPIRY, &reader));
  return reader;
}

static void a_named_reader_resumes_at_its_commit(void) {
  varve_log* log = open_abc();
  varve_reader* reader = open_worker(log, VARVE_FROM_START);
  const varve_record_view* record = next(reader);
  OK(varve_reader_commit(reader));
  CHECK(equals(record->value, "a"));
  next(reader);
  varve_reader_close(reader);

  reader = open_worker(log, 3);
  CHECK(next(reader)->offset == 1 && next(reader)->offset == 2);
  REFUSED(varve_reader_commit_at(reader, 4), "cannot commit");
  OK(varve_reader_commit_at(reader, 2));
  varve_reader_close(reader);
  varve_pins* readers;
  OK(varve_log_readers(log, &readers));
  CHECK(varve_pins_at(readers, 0)->offset == 2 && varve_pins_at(readers, 1) == NULL);
  varve_pins_free(readers);

  reader = open_reader(log, 0, 0);
  REFUSED(varve_reader_commit(reader), "named");
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void a_name_has_one_user_and_can_be_removed(void) {
  varve_log* log = open_abc();
  varve_reader* reader = open_worker(log, VARVE_FROM_START);
  varve_reader* second = reader;
  CHECK(varve_log_open_reader(log, "worker", 0, 0, 0, &second) == VARVE_ERROR_LOCKED && !second);
  CHECK(varve_log_remove_reader(log, "worker") == VARVE_ERROR_LOCKED);
  REFUSED(varve_log_open_reader(log, NULL, 0, 0, 0, &second), "NULL");
  REFUSED(varve_log_open_reader(log, "other", 0, 2, 0, &second), "flags");
  varve_reader_close(reader);
  OK(varve_log_remove_reader(log, "worker"));
  reader = open_worker(log, 2);
  CHECK(equals(next(reader)->value, "c"));
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void a_buffer_drops_its_oldest_records_and_counts_them(void) {
  const char* const settings[] = {"log_bytes_max=131072", "drop_oldest=true", NULL};
  varve_log* log;
  varve_reader* reader;
  OK(varve_open("log", settings, &log));
  OK(varve_log_open_reader(log, "uplink", VARVE_FROM_START, VARVE_COMMIT_OS, 0, &reader));
  static const char value[5000];
  const varve_record sample = {.value = {value, sizeof value}};
  for (int i = 0; i < 100; ++i) OK(varve_append(log, &sample, 1, VARVE_ACK_OS, NULL));
  const uint64_t first = next(reader)->offset;
  CHECK(first > 70 && varve_reader_dropped(reader) == first && varve_reader_dropped(NULL) == 0);
  OK(varve_reader_commit(reader));
  varve_reader_close(reader);
  OK(varve_close(log));
}

static uint64_t position(const varve_log* log) {
  uint64_t offset;
  OK(varve_pin_get(log, "pool", &offset));
  return offset;
}

static void a_shared_reader_stores_the_first_unfinished_job(void) {
  varve_log* log = open_abc();
  varve_shared_reader* jobs;
  const varve_record_view *first, *second;
  REFUSED(varve_shared_reader_open(log, "pool", 0, 2, 0, &jobs), "flags");
  OK(varve_shared_reader_open(log, "pool", 1, 0, 0, &jobs));
  varve_shared_reader* second_user;
  CHECK(varve_shared_reader_open(log, "pool", 1, 0, 0, &second_user) == VARVE_ERROR_LOCKED);
  OK(varve_shared_reader_take(jobs, 0, &first));
  OK(varve_shared_reader_take(jobs, -1, &second));
  CHECK(equals(first->value, "b") && !first->key.data && equals(second->value, "c"));
  OK(varve_shared_reader_done(jobs, second->offset));
  REFUSED(varve_shared_reader_done(jobs, second->offset), "done already");
  varve_job_free(second);
  CHECK(position(log) == 1 && varve_shared_reader_dropped(jobs) == 0);
  CHECK(varve_shared_reader_take(jobs, 1, &second) == VARVE_END && !second);
  varve_shared_reader_stop(jobs);
  CHECK(varve_shared_reader_take(jobs, -1, &second) == VARVE_ERROR_CLOSED);
  OK(varve_shared_reader_done(jobs, first->offset));
  CHECK(position(log) == 3);
  varve_shared_reader_close(jobs);
  varve_job_free(first);
  REFUSED(varve_shared_reader_take(NULL, 0, &second), "NULL");
  OK(varve_close(log));
}

static void* work_in_pool(void* jobs) {
#define handle(job) CHECK((job)->value.size == 1)
#include "pool.inc"
#undef handle
  CHECK(status == VARVE_ERROR_CLOSED);
  return NULL;
}

static void the_pool_of_the_guide_finishes_every_job(void) {
  varve_log* log = open_abc();
  varve_shared_reader* jobs;
  pthread_t workers[4];
  OK(varve_shared_reader_open(log, "pool", VARVE_FROM_START, 0, 0, &jobs));
  for (int i = 0; i < 4; ++i) CHECK(pthread_create(&workers[i], NULL, work_in_pool, jobs) == 0);
  for (int i = 3; i < 100; ++i) append(log, "x", VARVE_ACK_OS);
  OK(varve_sync(log));
  while (position(log) < 100) poll(NULL, 0, 1);
  varve_shared_reader_stop(jobs);
  for (int i = 0; i < 4; ++i) CHECK(pthread_join(workers[i], NULL) == 0);
  varve_shared_reader_close(jobs);
  OK(varve_close(log));
}

enum { job_count = 60 };

static void handle(const varve_record_view* job) {
  static uint64_t handled;
  CHECK(job->offset == handled++);
}

static int work(varve_log* log) {
#define stopping (varve_reader_offset(worker) == job_count)
#include "queue.inc"
  return status;
}

/* The jobs are more than twice the log's limit. */
static void the_worker_of_the_guide_drains_a_bounded_log_from_another_process(void) {
  const pid_t child = fork();
  varve_log* log;
  if (child == 0) {
    const char* const settings[] = {"access=read_only", "open_timeout_ms=120000", NULL};
    OK(varve_open("log", settings, &log));
    OK(work(log));
    OK(varve_close(log));
    _exit(0);
  }
  const char* const settings[] = {"log_bytes_max=131072", "delete_consumed=true", NULL};
  OK(varve_open("log", settings, &log));
  static const char value[5000];
  const varve_record job = {.value = {value, sizeof value}};
  const varve_append_options options = {.room_timeout_ms = 120000};
  for (int i = 0; i < job_count; ++i) OK(varve_append_with(log, &job, 1, &options, NULL));
  int status;
  CHECK(waitpid(child, &status, 0) == child && status == 0 && varve_start_offset(log) > 0);
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(a_named_reader_resumes_at_its_commit),
    CASE(a_name_has_one_user_and_can_be_removed),
    CASE(a_buffer_drops_its_oldest_records_and_counts_them),
    CASE(a_shared_reader_stores_the_first_unfinished_job),
    CASE(the_pool_of_the_guide_finishes_every_job),
    CASE(the_worker_of_the_guide_drains_a_bounded_log_from_another_process),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
