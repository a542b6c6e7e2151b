/* Tests of the C API's compaction. */
#include "support.h"

static void compaction_keeps_the_latest_record_of_each_key(void) {
  varve_log* log = open_log(NULL);
  const varve_record records[] = {{.key = bytes("a"), .value = bytes("1")},
                                  {.key = bytes("b"), .value = bytes("2")},
                                  {.key = bytes("a"), .value = bytes("3")},
                                  {.key = bytes("b")}};
  OK(varve_append(log, records, 4, VARVE_ACK_OS, NULL));
  uint64_t sealed_end = 0;
  OK(varve_roll(log, &sealed_end));
  CHECK(sealed_end == 4);
  varve_compaction_report report;
  OK(varve_compact(log, VARVE_COMPACT_DRY_RUN, NULL));
  REFUSED(varve_compact(log, 2, &report), "flags");
  OK(varve_compact(log, 0, &report));
  CHECK(report.cleaned_offset == 4 && report.records_before == 4 && report.records_removed == 2);
  CHECK(report.tombstones_kept == 1 && report.tombstones_removed == 0 && report.bytes_before > 0);
  varve_reader* reader = open_reader(log, 0, 0);
  CHECK(next(reader)->offset == 2 && next(reader)->value.data == NULL);
  varve_reader_close(reader);
  OK(varve_close(log));
}

static void a_setting_of_the_policy_turns_compaction_on(void) {
  varve_log* log = open_log("compaction.min_dirty_ratio=0.25");
  const varve_record keyless = {.value = bytes("a")};
  REFUSED(varve_append(log, &keyless, 1, VARVE_ACK_OS, NULL), "key");
  OK(varve_close(log));
  REFUSED(open_with("compaction.min_dirty_ratio=0,5", &log), "decimal number");
  const char* const kept[] = {"compaction.min_dirty_ratio=2", "compaction=true", NULL};
  REFUSED(varve_open("log", kept, &log), "between 0 and 1");
  const char* const dropped[] = {"compaction.min_dirty_ratio=2", "compaction=false", NULL};
  OK(varve_open("log", dropped, &log));
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(compaction_keeps_the_latest_record_of_each_key),
    CASE(a_setting_of_the_policy_turns_compaction_on),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
