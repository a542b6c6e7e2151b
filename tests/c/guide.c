/* Runs the consumer of docs/log/c.md, on a clock that advances 100 ms with each record. */
#include "support.h"

static uint64_t handled, stop_at;
static varve_log* shared_log;

static void handle(const varve_record_view* record) {
  uint64_t pinned = 0;
  varve_pin_get(shared_log, "mailer", &pinned);
  CHECK(record->offset == handled && pinned <= handled && handled - pinned <= 10);
  ++handled;
}

#define time(unused) ((time_t)(1 + handled / 10))
#define stopping (handled == stop_at)

static int consume(varve_log* log) {
#include "consumer.inc"
  return status;
}

static void the_consumer_of_the_guide_stores_its_pin_under_steady_traffic(void) {
  shared_log = open_log(NULL);
  for (int i = 0; i < 60; ++i) append(shared_log, "a", VARVE_ACK_OS);
  OK(varve_sync(shared_log));
  for (stop_at = 25; stop_at <= 50; stop_at += 25) OK(consume(shared_log));
  CHECK(handled == 50);
  OK(varve_close(shared_log));
}

static const struct test_case cases[] = {
    CASE(the_consumer_of_the_guide_stores_its_pin_under_steady_traffic),
};

int main(int argc, char** argv) {
  return run_case(argc, argv, cases, sizeof cases / sizeof *cases);
}
