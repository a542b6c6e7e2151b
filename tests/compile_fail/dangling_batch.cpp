// What Batch::add returns is the batch itself.
#include "varve/log.hpp"

varve::Result<varve::Offset> store(varve::Log& log, std::size_t number) {
#ifdef WITH_BUG
  const varve::Batch& batch = varve::Batch().add(std::to_string(number));
  return log.append(*batch.begin());
#else
  const varve::Batch batch = varve::Batch().add(std::to_string(number));
  return log.append(*batch.begin());
#endif
}
