// Built for AVX2, see CMakeLists.txt and checksum_wide.hpp.
#include "runtime/checksum_wide.hpp"

#if defined(__x86_64__)

#include "runtime/joined_hash.hpp"

extern "C" uint64_t varve_checksum_avx2(const void* bytes, size_t size) {
  return XXH3_64bits(bytes, size);
}

extern "C" uint64_t varve_joined_avx2(const void* head, size_t head_size, const void* rest,
                                      size_t rest_size) {
  return joined_hash(head, head_size, rest, rest_size);
}

#endif
