/* Tests of the C API for a write-ahead log and for the storage of a consensus library. */
#include "support.h"
#include "write_ahead.inc"

static int skip(void* count, uint64_t begin, uint64_t end) {
  (void)count;
  return begin < end && strstr(varve_last_error(), "are lost") ? VARVE_OK : VARVE_END;
}

static uint64_t count_in(varve_log* log) {
  uint64_t count = 0;
  OK(varve_replay_now(log, 0, restore, apply, skip, &count, NULL));
  return count;
}

static void the_guide_counts_across_checkpoints(void) {
  varve_log* log = open_log("checkpoint_reserve_bytes=4096");
  uint64_t count = 0;
  CHECK(access("log/CHECKPOINT.spare", F_OK) == 0);
  OK(varve_close(log));
  log = open_log("log_bytes_max=32768");
  while (count < 500) OK(add_one(log, &count));
  CHECK(varve_start_offset(log) > 0 && count_in(log) == 500);
  CHECK(varve_checkpoint_due(log, 0) && !varve_checkpoint_due(NULL, 0));
  OK(varve_checkpoint_remove(log));
  CHECK(varve_replay_now(log, 0, restore, apply, NULL, &count, NULL) ==
        VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  uint64_t reached = 0;
  OK(varve_replay_now(log, 499, restore, apply, NULL, &count, &reached));
  CHECK(count == 501 && reached == 500);
  REFUSED(varve_replay_now(log, 0, NULL, apply, NULL, NULL, NULL), "restore");
  OK(varve_close(log));
}

static void a_replay_passes_damage_only_with_a_handler(void) {
  varve_log* log = open_log(NULL);
  uint64_t count = 0;
  while (count < 500) OK(add_one(log, &count));
  OK(varve_close(log));
  FILE* segment = fopen("log/00000000000000000000.log", "r+");
  CHECK(segment && fseek(segment, 6000, SEEK_SET) == 0 && fputs("damage", segment) >= 0);
  CHECK(fclose(segment) == 0);
  log = open_log(NULL);
  CHECK(varve_replay_now(log, 0, restore, apply, NULL, &count, NULL) == VARVE_ERROR_CORRUPT);
  CHECK(count_in(log) < 500 && count_in(log) > 490);
  OK(varve_close(log));
}

static int answer_at_two(void* status, const varve_record_view* record) {
  return record->offset == 2 ? *(int*)status : VARVE_OK;
}

static void a_replay_from_the_first_offset_returns_the_error_of_apply(void) {
  varve_log* log = open_log("first_offset=1");
  uint64_t count = 0;
  uint64_t reached = 0;
  while (count < 3) OK(add_one(log, &count));
  CHECK(count_in(log) == 3);
  int status = VARVE_ERROR_NO_SPACE;
  CHECK(varve_replay_now(log, 0, restore, answer_at_two, NULL, &status, &reached) == status);
  CHECK(reached == 2 && strstr(varve_last_error(), "apply"));
  status = VARVE_END;
  OK(varve_replay_now(log, 0, restore, answer_at_two, NULL, &status, &reached));
  CHECK(reached == 3);
  OK(varve_close(log));
}

static void a_value_outlives_a_restart(void) {
  varve_log* log = open_abc();
  char vote[4] = "...";
  size_t size;
  CHECK(varve_value_load(log, "vote", vote, 3, &size) == VARVE_NOT_FOUND);
  OK(varve_value_store(log, "vote", bytes("node 2")));
  OK(varve_truncate_prefix(log, 3));
  OK(varve_restart_at(log, 1));
  OK(varve_close(log));
  log = open_log(NULL);
  CHECK(append(log, "b", VARVE_ACK_OS) == 1);
  OK(varve_value_load(log, "vote", vote, 2, &size));
  CHECK(size == 6 && strcmp(vote, "no.") == 0);
  REFUSED(varve_value_load(log, "vote", NULL, 1, &size), "buffer");
  REFUSED(varve_value_store(log, "vote", (varve_bytes){NULL, 1}), "no data");
  OK(varve_value_store(log, "vote", (varve_bytes){NULL, 0}));
  CHECK(varve_value_load(log, "vote", NULL, 0, &size) == VARVE_NOT_FOUND);
  OK(varve_close(log));
}

static void send_status(void* pipe_end, int status) {
  CHECK(write(*(int*)pipe_end, &status, sizeof status) == sizeof status);
}

static void a_sync_reports_to_its_handler(void) {
  varve_log* log = open_abc();
  int ends[2];
  int status = -1;
  CHECK(pipe(ends) == 0 && varve_durable_offset(log) == 0);
  OK(varve_sync_async(log, send_status, &ends[1]));
  CHECK(read(ends[0], &status, sizeof status) == sizeof status && status == VARVE_OK);
  CHECK(varve_durable_offset(log) == 3);
  OK(varve_shutdown(log));
  CHECK(varve_sync_async(log, NULL, NULL) == VARVE_ERROR_CLOSED);
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(the_guide_counts_across_checkpoints),
    CASE(a_replay_passes_damage_only_with_a_handler),
    CASE(a_replay_from_the_first_offset_returns_the_error_of_apply),
    CASE(a_value_outlives_a_restart),
    CASE(a_sync_reports_to_its_handler),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
