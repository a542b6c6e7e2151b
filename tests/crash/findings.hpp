// Findings: the result of one life of the explorer.
#pragma once

#include <cstdint>
#include <string>

#include "support/workload.hpp"

namespace varve::test {

// Violations are stored, because most checks run inside a storage call of the library.
struct Findings {
  std::string violation{};   // the first; empty: none
  std::uint64_t states = 0;  // openings of crashed logs
  std::uint64_t trace = 0;   // differs if anything went another way
  std::uint64_t rolls_into_zeros = 0;

  bool ok() const noexcept { return violation.empty(); }
  void note(std::uint64_t what) noexcept { trace = split_mix(trace ^ (what + split_mix_step)); }

  // Does nothing if `what` is empty. Returns ok().
  bool report(const std::string& where, const std::string& what) {
    if (ok() && !what.empty()) violation = where + ": " + what;
    return ok();
  }
};

}  // namespace varve::test
