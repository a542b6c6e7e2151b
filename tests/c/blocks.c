/* Tests of what the C API offers to other languages: blocks, lists of pins and completions. */
#include "support.h"

static const varve_record_block* next_block(varve_reader* reader, size_t count, size_t size) {
  const varve_record_block* block;
  OK(varve_reader_next_block(reader, count, size, &block));
  CHECK(varve_reader_offset(reader) == block->offsets[block->count - 1] + 1);
  return block;
}

static void a_block_has_every_field_of_its_records(void) {
  varve_log* log = open_log(NULL);
  const varve_header headers[] = {{bytes("h"), bytes("1")}, {bytes("ij"), {NULL, 0}}};
  const varve_record records[] = {
      {.value = bytes("one")},
      {bytes("k"), {NULL, 0}, headers, 2, 7, VARVE_RECORD_HAS_TIMESTAMP},
      {.key = bytes(""), .value = bytes("three")}};
  OK(varve_append(log, records, 3, VARVE_ACK_OS, NULL));
  varve_reader* reader = open_reader(log, 0, 0);
  const varve_record_block* block = next_block(reader, 10, 1000);
  CHECK(block->count == 3 && block->offsets[2] == 2 && block->epochs[2] == varve_epoch(log));
  CHECK(block->timestamps_ms[1] == 7 && block->timestamps_ms[2] == block->append_times_ms[2]);
  CHECK(equals(block->keys.data, "k") && block->keys.sizes[0] == -1 && block->keys.sizes[2] == 0);
  CHECK(equals(block->values.data, "onethree") && block->values.absent_count == 1);
  CHECK(block->header_counts[0] == 0 && block->header_counts[1] == 2);
  CHECK(equals(block->header_names.data, "hij") && block->header_names.count == 2);
  CHECK(equals(block->header_values.data, "1") && block->header_values.sizes[1] == -1);
  CHECK(varve_reader_next_block(reader, 10, 1000, &block) == VARVE_END && block == NULL);
  REFUSED(varve_reader_next_block(reader, 0, 1000, &block), "count_max");
  REFUSED(varve_reader_next_block(NULL, 1, 1000, &block), "NULL");
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void a_block_stops_at_its_limits(void) {
  varve_log* log = open_abc();
  append(log, "large", VARVE_ACK_OS);
  varve_reader* reader = open_reader(log, 0, 0);
  CHECK(equals(next_block(reader, 1, 1000)->values.data, "a"));
  CHECK(equals(next_block(reader, 10, 2)->values.data, "bc"));
  CHECK(equals(next_block(reader, 10, 0)->values.data, "large"));
  OK(varve_reader_seek(reader, 0));
  CHECK(equals(next(reader)->value, "a"));
  CHECK(equals(next_block(reader, 10, 1000)->values.data, "bclarge"));
  OK(varve_truncate_suffix(log, 1));
  const varve_record_block* block;
  for (int i = 0; i < 2; ++i)
    CHECK(varve_reader_next_block(reader, 1, 1, &block) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void waiting_needs_no_reader(void) {
  varve_log* log = open_abc();
  OK(varve_wait_readable(log, 2, 0, -1));
  CHECK(varve_wait_readable(log, 3, 0, 1) == VARVE_END);
  CHECK(varve_wait_readable(log, 2, VARVE_READ_DURABLE, 0) == VARVE_END);
  CHECK(varve_wait_readable(log, 9, 0, -1) == VARVE_ERROR_OFFSET_OUT_OF_RANGE);
  REFUSED(varve_wait_readable(log, 0, 2, 0), "flags");
  OK(varve_shutdown(log));
  CHECK(varve_wait_readable(log, 3, 0, -1) == VARVE_ERROR_CLOSED);
  OK(varve_close(log));
}

static void a_list_of_pins_outlives_its_log(void) {
  varve_log* log = open_abc();
  OK(varve_pin_set(log, "b", 2, 0));
  OK(varve_pin_set(log, "a", 1, 9000));
  varve_pins* pins;
  OK(varve_log_pins(log, &pins));
  OK(varve_close(log));
  CHECK(strcmp(varve_pins_at(pins, 0)->name, "a") == 0 && varve_pins_at(pins, 1)->offset == 2);
  CHECK(varve_pins_at(pins, 0)->expire_after_ms == 9000);
  CHECK(varve_pins_at(pins, 2) == NULL && varve_pins_at(NULL, 0) == NULL);
  varve_pins_free(pins);
}

static varve_completion await_completion(varve_completions* completions, int descriptor) {
  varve_completion done;
  int status;
  while ((status = varve_completions_next(completions, &done)) == VARVE_END) {
    struct pollfd readable = {descriptor, POLLIN, 0};
    CHECK(poll(&readable, 1, -1) == 1);
  }
  OK(status);
  return done;
}

static void completions_carry_the_results_of_appends_and_watches(void) {
  varve_log* log = open_abc();
  varve_completions* completions;
  int descriptor;
  OK(varve_completions_open(&completions, &descriptor));
  const varve_record record = {.value = bytes("d")};
  const varve_append_options conflict = {.flags = VARVE_EXPECT_END};
  OK(varve_completions_append(completions, 10, log, &record, 1, NULL));
  OK(varve_completions_append(completions, 11, log, &record, 1, &conflict));
  varve_completion done = await_completion(completions, descriptor);
  CHECK(done.tag == 10 && done.status == VARVE_OK && done.first_offset == 3);
  done = await_completion(completions, descriptor);
  uint64_t end = 0;
  OK(varve_last_error_actual_end(&end));
  CHECK(done.tag == 11 && done.status == VARVE_ERROR_CONFLICT && end == 4);

  varve_watch* watch;
  OK(varve_completions_watch_room(completions, 12, log, &watch));
  CHECK(await_completion(completions, descriptor).tag == 12);
  varve_watch_close(watch);
  varve_reader* reader = open_reader(log, 4, 0);
  OK(varve_completions_watch_reader(completions, 13, reader, &watch));
  CHECK(varve_completions_next(completions, &done) == VARVE_END);
  append(log, "e", VARVE_ACK_OS);
  CHECK(await_completion(completions, descriptor).tag == 13);
  varve_watch_close(watch);
  varve_reader_close(reader);

  OK(varve_completions_append(completions, 14, log, &record, 1, NULL));
  varve_completions_close(completions);
  CHECK(varve_end_offset(log) == 6);
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(a_block_has_every_field_of_its_records),
    CASE(a_block_stops_at_its_limits),
    CASE(waiting_needs_no_reader),
    CASE(a_list_of_pins_outlives_its_log),
    CASE(completions_carry_the_results_of_appends_and_watches),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
