// A Record borrows its value, so it does not take that of a temporary.
#include "varve/log.hpp"

varve::Result<varve::Offset> store(varve::Log& log, std::size_t number) {
#ifdef WITH_BUG
  const varve::Record record{.value = varve::bytes(std::to_string(number))};
  return log.append(record);
#else
  return log.append({.value = varve::bytes(std::to_string(number))});
#endif
}
