// Built for AVX2, see CMakeLists.txt and checksum_wide.hpp.
#include "runtime/checksum_wide.hpp"

#if defined(__x86_64__)

#include "runtime/joined_hash.hpp"

namespace varve::inline v0::detail {

uint64_t checksum_avx2(const void* bytes, size_t size) { return XXH3_64bits(bytes, size); }

uint64_t joined_checksum_avx2(const void* head, size_t head_size, const void* rest,
                              size_t rest_size) {
  return xxh_joined(head, head_size, rest, rest_size);
}

}  // namespace varve::inline v0::detail

#endif
