// The count of open segments is compiled, so that a process has one however it links varve.
#include "varve/detail/state/segment_cache.hpp"

namespace varve::inline v0::detail {

constinit std::atomic<std::size_t> open_in_process{0};

}  // namespace varve::inline v0::detail
