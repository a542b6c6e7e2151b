// XXH3 of two pieces, for the vector unit that the including file is built for.
#pragma once

#include "runtime/xxhash.hpp"

// Static, so that the linker does not choose one build of it for all processors. The single header
// renames what begins with xxh_ for each vector unit.
static inline uint64_t xxh_joined(const void* head, size_t head_size, const void* rest,
                                  size_t rest_size) {
  XXH3_state_t state{};
  XXH3_64bits_reset(&state);
  XXH3_64bits_update(&state, head, head_size);
  XXH3_64bits_update(&state, rest, rest_size);
  return XXH3_64bits_digest(&state);
}
