#include "varve/bytes.hpp"

#include "platform/platform.hpp"

namespace varve::inline v0::detail {

bool is_constant(const void* address) noexcept { return platform::holds_constants(address); }

}  // namespace varve::inline v0::detail
