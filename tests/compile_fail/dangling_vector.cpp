// byte_view() borrows from a vector, but not from a span.
#include "varve/log.hpp"

varve::Result<varve::Offset> store(varve::Log& log, std::size_t number) {
#ifdef WITH_BUG
  const varve::Bytes value = varve::byte_view(std::vector<char>(number));
  return log.append(value);
#else
  const std::vector<char> zeros(number);
  const varve::Bytes value = varve::byte_view(std::span(zeros));
  return log.append(value);
#endif
}
