// A Subscription that is dropped ends at once.
#include "varve/log.hpp"

void start(varve::Log& log) {
#ifdef WITH_BUG
  log.subscribe(log.end_offset(), [](const varve::RecordView&) { return true; }).value();
#else
  const auto kept =
      log.subscribe(log.end_offset(), [](const varve::RecordView&) { return true; }).value();
#endif
}
