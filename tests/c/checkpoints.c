/* Tests of the C API's checkpoints and journals. */
#include "support.h"

static int save_digits(void* status, varve_checkpoint_writer* writer) {
  for (int i = 0; i < 20000; ++i) OK(varve_checkpoint_write(writer, bytes("0123456789")));
  return *(int*)status;
}

static void a_checkpoint_is_written_and_read_in_pieces(void) {
  varve_log* log = open_abc();
  varve_checkpoint* checkpoint;
  int status = VARVE_OK;
  OK(varve_checkpoint_save(log, 2, 1, save_digits, &status));
  OK(varve_close(log));
  log = open_log(NULL);
  CHECK(varve_start_offset(log) == 1);
  OK(varve_checkpoint_open(log, &checkpoint));
  CHECK(varve_checkpoint_offset(checkpoint) == 2 && varve_checkpoint_bytes(checkpoint) == 200000);
  OK(varve_checkpoint_remove(log));
  varve_bytes piece;
  int total = 0;
  while ((status = varve_checkpoint_next(checkpoint, &piece)) == VARVE_OK)
    for (size_t i = 0; i < piece.size; ++i)
      CHECK(((const char*)piece.data)[i] == '0' + total++ % 10);
  CHECK(status == VARVE_END && total == 200000);
  varve_checkpoint_close(checkpoint);
  CHECK(varve_checkpoint_open(log, &checkpoint) == VARVE_NOT_FOUND && checkpoint == NULL);
  OK(varve_close(log));
}

static int ignore_a_failed_write(void* context, varve_checkpoint_writer* writer) {
  (void)context;
  const varve_error* error;
  varve_error_take(varve_checkpoint_write(writer, (varve_bytes){NULL, 1}), &error);
  varve_error_free(error);
  REFUSED(varve_checkpoint_write(writer, bytes("rest")), "no data");
  REFUSED(varve_checkpoint_write(NULL, bytes("another error")), "writer");
  return VARVE_OK;
}

static void a_failed_save_changes_nothing(void) {
  varve_log* log = open_abc();
  varve_checkpoint* checkpoint;
  int status = -EDOM;
  FAILS(varve_checkpoint_save(log, 2, VARVE_KEEP_NONE, save_digits, &status), -EDOM,
        "save handler");
  REFUSED(varve_checkpoint_save(log, 2, VARVE_KEEP_NONE, ignore_a_failed_write, NULL), "no data");
  CHECK(varve_checkpoint_open(log, &checkpoint) == VARVE_NOT_FOUND && varve_start_offset(log) == 0);
  OK(varve_close(log));
}

static varve_log* open_journaled(const char* directory, const varve_journal* journal) {
  varve_options* options;
  varve_log* log;
  OK(varve_options_new(&options));
  OK(varve_options_set_journal(options, journal));
  OK(varve_open_with(directory, NULL, options, &log));
  varve_options_free(options);
  return log;
}

static void logs_share_a_journal_across_a_kill(void) {
  const char* const settings[] = {"write_back_age_ms=3600000", NULL};
  const char* const wrong[] = {"segment_bytes=16384", NULL};
  varve_journal* journal;
  int status;
  if (fork() == 0) {
    OK(varve_journal_open("journal", settings, NULL, &journal));
    varve_log* logs[] = {open_journaled("kept", journal), open_journaled("deleted", journal)};
    for (int i = 0; i < 20; ++i) {
      append(logs[1 - i % 2], "a", VARVE_ACK_OS);
      append(logs[i % 2], "b", VARVE_ACK_DISK);
    }
    raise(SIGKILL);
  }
  CHECK(wait(&status) > 0 && WIFSIGNALED(status));
  CHECK(nftw("deleted", remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
  REFUSED(varve_journal_open("journal", wrong, NULL, &journal), "write_back_bytes");
  OK(varve_journal_open("journal", settings, NULL, &journal));
  varve_log* log = open_journaled("kept", journal);
  REFUSED(varve_journal_release_missing(journal, "kept"), "kept");
  OK(varve_journal_release_missing(journal, "deleted"));
  OK(varve_journal_write_back(journal));
  OK(varve_journal_close(journal));
  CHECK(append(log, "c", VARVE_ACK_DISK) == 20);
  OK(varve_close(log));
}

static const struct test_case cases[] = {
    CASE(a_checkpoint_is_written_and_read_in_pieces),
    CASE(a_failed_save_changes_nothing),
    CASE(logs_share_a_journal_across_a_kill),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
