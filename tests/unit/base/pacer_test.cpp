#include "varve/detail/base/pacer.hpp"

#include <chrono>

#include "support/catch.hpp"

namespace varve::detail {
namespace {

using namespace std::chrono_literals;

TEST_CASE("pacer: rests for the others' share of the time, but not for a process that was stopped",
          "[pacer]") {
  const Pacer pacer(25);
  CHECK(pacer.rest_after(10ms) == 30ms);
  CHECK(pacer.rest_after(1s) == 3s);
  CHECK(pacer.rest_after(1h) < 1min);
  CHECK(Pacer(100).rest_after(1s) == 0s);
}

}  // namespace
}  // namespace varve::detail
