// A Record borrows its value.
#include "varve/log.hpp"

varve::Result<varve::Offset> store(varve::Log& log, std::size_t number) {
#ifdef WITH_BUG
  const varve::Record record{.value = varve::bytes(std::to_string(number))};
  return log.append(record);
#else
  const std::string value = std::to_string(number);
  const varve::Record record{.value = varve::bytes(value)};
  return log.append(record);
#endif
}
