// Built for AVX512, see CMakeLists.txt and checksum_wide.hpp.
#include "runtime/checksum_wide.hpp"

#if defined(__x86_64__)

#include "runtime/xxhash.hpp"

namespace varve::inline v0::detail {

uint64_t checksum_avx512(const void* bytes, size_t size) { return XXH3_64bits(bytes, size); }

}  // namespace varve::inline v0::detail

#endif
