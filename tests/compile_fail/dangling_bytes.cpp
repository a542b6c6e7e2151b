// The bytes of a temporary string end with the statement.
#include "varve/log.hpp"

varve::Result<varve::Offset> store(varve::Log& log, std::size_t number) {
#ifdef WITH_BUG
  const varve::Bytes value = varve::bytes(std::to_string(number));
  return log.append(value);
#else
  return log.append(varve::bytes(std::to_string(number)));
#endif
}
