// A Pin that is dropped ends at once.
#include "varve/log.hpp"

void start(varve::Log& log) {
#ifdef WITH_BUG
  log.pin(log.start_offset()).value();
#else
  const auto kept = log.pin(log.start_offset()).value();
#endif
}
