// How long, and for which records, a comparison with the archive allows a reset.
#include "stream/partition/reset_gate.hpp"

#include "support/catch.hpp"

namespace varve::test {
namespace {

TEST_CASE("reset gate: a permit covers no later records", "[tier]") {
  stream::ResetGate gate;
  const stream::Clock::time_point now{};
  REQUIRE_FALSE(gate.try_pass({40}, now));
  CHECK(gate.awaited() == Offset{40});
  gate.permit({40}, now);
  CHECK_FALSE(gate.awaited());
  CHECK(gate.try_pass({40}, now));
  CHECK_FALSE(gate.try_pass({90}, now));
  gate.permit({40}, now);  // from a comparison that began earlier
  CHECK(gate.awaited() == Offset{90});
  CHECK_FALSE(gate.try_pass({90}, now));
}

TEST_CASE("reset gate: permits expire, yet rare attempts pass", "[tier]") {
  stream::ResetGate gate;
  stream::Clock::time_point now{};
  REQUIRE_FALSE(gate.try_pass({40}, now));
  for (const bool passes : {false, false, true}) {
    gate.permit({40}, now);
    now += 3 * stream::ResetGate::permit_time;
    CHECK(gate.try_pass({40}, now) == passes);
  }
}

TEST_CASE("reset gate: exempt records need no permit", "[tier]") {
  stream::ResetGate gate;
  const stream::Clock::time_point now{};
  REQUIRE_FALSE(gate.try_pass({40}, now));
  gate.exempt_below({40});
  CHECK(gate.try_pass({40}, now));
  CHECK_FALSE(gate.awaited());
  CHECK_FALSE(gate.try_pass({41}, now));
}

}  // namespace
}  // namespace varve::test
