#include "varve/detail/base/jump_guard.hpp"

#include "support/catch.hpp"

namespace varve::detail {
namespace jump_guard_tests {

constexpr std::int64_t hour = JumpGuard::hold_ms;
constexpr std::int64_t day = 24 * hour;
constexpr std::int64_t boot = 20'000 * day;

TEST_CASE("jump guard: small steps and long pauses are trusted", "[base][clock]") {
  JumpGuard guard;
  CHECK(guard.observe({0, boot}) == boot);
  CHECK(guard.observe({day, boot + 5000}) == boot + day + 5000);
  CHECK(guard.take_jump().count() == 0);
}

TEST_CASE("jump guard: a jump forward counts after an hour", "[base][clock]") {
  JumpGuard guard;
  guard.observe({0, boot});
  CHECK(guard.observe({10, boot + day}) == boot + 10);
  CHECK(guard.take_jump().count() == day);
  CHECK(guard.take_jump().count() == 0);
  SECTION("if it lasts") {
    CHECK(guard.observe({hour, boot + day}) == boot + hour);
    CHECK(guard.observe({hour + 10, boot + day}) == boot + day + hour + 10);
  }
  SECTION("never if it is undone") {
    CHECK(guard.observe({20, boot}) == boot + 20);
    CHECK(guard.observe({2 * hour, boot}) == boot + 2 * hour);
  }
  SECTION("and the next one has its own hour") {
    CHECK(guard.observe({hour, boot + 2 * day}) == boot + hour);
    CHECK(guard.observe({hour + 10, boot + 2 * day}) == boot + day + hour + 10);
    CHECK(guard.observe({2 * hour, boot + 2 * day}) == boot + 2 * day + 2 * hour);
  }
}

TEST_CASE("jump guard: the correction of a clock that was behind is a jump", "[base][clock]") {
  JumpGuard guard;
  guard.observe({0, boot});
  CHECK(guard.observe({10, boot - day}) == boot - day + 10);
  CHECK(guard.take_jump().count() == -day);
  CHECK(guard.observe({20, boot}) == boot - day + 20);
  CHECK(guard.observe({hour + 20, boot}) == boot + hour + 20);
}

}  // namespace jump_guard_tests
}  // namespace varve::detail
