/* Tests of the C API's key index. */
#include "support.h"

static int put_if(varve_key_index* index, const char* key, const varve_record_view* latest,
                  const char* value) {
  varve_record record = {.key = bytes(key)};
  if (value) record.value = bytes(value);
  return varve_key_index_append_if(index, record.key, latest, &record, 1, NULL, NULL);
}

static void an_index_changes_only_a_key_that_is_as_it_was(void) {
  varve_log* log = open_abc();
  varve_key_index* index;
  const varve_record_view* first;
  const varve_record_view* second;
  OK(varve_key_index_open(log, &index));
  CHECK(varve_key_index_find(index, bytes(""), &first) == VARVE_END && !first);
  OK(put_if(index, "n", NULL, "1"));
  FAILS(put_if(index, "n", NULL, "1"), VARVE_ERROR_CONFLICT, "offset 3");
  OK(varve_key_index_find(index, bytes("n"), &first));
  CHECK(first->offset == 3 && equals(first->key, "n") && equals(first->value, "1"));
  OK(put_if(index, "other", NULL, "x"));
  OK(put_if(index, "n", first, "2"));
  CHECK(put_if(index, "n", first, "2") == VARVE_ERROR_CONFLICT);
  OK(varve_key_index_find(index, bytes("n"), &second));
  OK(put_if(index, "n", second, NULL));
  varve_record_free(first);
  varve_record_free(second);
  CHECK(varve_key_index_find(index, bytes("n"), &first) == VARVE_END);

  const varve_bytes without_data = {NULL, 1};
  REFUSED(varve_key_index_find(index, without_data, &first), "no data");
  REFUSED(varve_key_index_find(NULL, bytes("n"), &first), "index");
  OK(varve_close(log));
  CHECK(varve_key_index_find(index, bytes("other"), &first) == VARVE_ERROR_CLOSED);
  varve_key_index_close(index);
  varve_key_index_close(NULL);
}

struct listed {
  char values[8];
  size_t count;
  int status;
};

static int note(void* context, const varve_record_view* record) {
  struct listed* listed = context;
  listed->values[listed->count++] = *(const char*)record->value.data;
  return listed->status;
}

static void an_index_lists_the_latest_records(void) {
  varve_log* log = open_log("compaction=true");
  const varve_record records[] = {{.key = bytes("a"), .value = bytes("1")},
                                  {.key = bytes("b"), .value = bytes("2")},
                                  {.key = bytes("c"), .value = bytes("3")},
                                  {.key = bytes("a"), .value = bytes("4")},
                                  {.key = bytes("c")}};
  OK(varve_append(log, records, 5, VARVE_ACK_OS, NULL));
  varve_key_index* index;
  OK(varve_key_index_open(log, &index));
  struct listed listed = {.status = VARVE_OK};
  OK(varve_key_index_records(index, note, &listed));
  listed.status = VARVE_END;
  OK(varve_key_index_records(index, note, &listed));
  listed.status = -EIO;
  CHECK(varve_key_index_records(index, note, &listed) == -EIO);
  CHECK(strcmp(listed.values, "2422") == 0);
  varve_key_index_close(index);
  OK(varve_close(log));
}

#include "count_up.inc"

static void* count_to_twenty(void* index) {
  for (int i = 0; i < 20; ++i) OK(count_up(index, bytes("n")));
  return NULL;
}

static void the_counter_of_the_guide_loses_no_update(void) {
  varve_log* log = open_log("compaction=true");
  varve_key_index* index;
  OK(varve_key_index_open(log, &index));
  pthread_t other;
  CHECK(pthread_create(&other, NULL, count_to_twenty, index) == 0);
  count_to_twenty(index);
  CHECK(pthread_join(other, NULL) == 0);
  const varve_record_view* latest;
  const uint64_t expected = 40;
  OK(varve_key_index_find(index, bytes("n"), &latest));
  CHECK(memcmp(latest->value.data, &expected, sizeof expected) == 0);
  varve_record_free(latest);
  varve_key_index_close(index);
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(the_counter_of_the_guide_loses_no_update),
    CASE(an_index_changes_only_a_key_that_is_as_it_was),
    CASE(an_index_lists_the_latest_records),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
