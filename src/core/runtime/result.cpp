#include "varve/result.hpp"

#include <cstdlib>

namespace varve::inline v0::detail {

// Exceptions are one of two ways to hear of an error; without them value() has no other way out
// than to stop, as std::expected has it.
void throw_error([[maybe_unused]] const Error& error) {
#if defined(__cpp_exceptions)
  throw Exception(error);
#else
  std::abort();
#endif
}

}  // namespace varve::inline v0::detail
