// Built for AVX512, see CMakeLists.txt and checksum_wide.hpp.
#include "runtime/checksum_wide.hpp"

#if defined(__x86_64__)

#define XXH_INLINE_ALL
#include <xxhash.h>

extern "C" uint64_t varve_checksum_avx512(const void* bytes, size_t size) {
  return XXH3_64bits(bytes, size);
}

#endif
