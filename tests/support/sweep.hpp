// The length of a test that repeats one check over many seeds, bits or crash points.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace varve::test {

// A sweep visits every n-th of its points: all of them, unless VARVE_TEST_BRIEF is set. A prime
// does not keep hitting the same call of a loop, or the same bit of a byte.
inline std::uint64_t sweep_step() {
  static const std::uint64_t step = ::secure_getenv("VARVE_TEST_BRIEF") != nullptr ? 11 : 1;
  return step;
}

// How many of `points` a sweep visits.
inline std::uint64_t swept(std::uint64_t points) {
  return (points + sweep_step() - 1) / sweep_step();
}

}  // namespace varve::test
