// The cluster simulator's scenarios test the effects.
#include "cluster/planning/majority_time.hpp"

#include "support/catch.hpp"

namespace varve::cluster {
namespace majority_time_tests {

constexpr TimeBounds behind{0, 2};
constexpr TimeBounds right{1'000'000, 1'000'002};
constexpr TimeBounds ahead{2'000'000, 2'000'002};

TEST_CASE("time: a minority of clocks is outvoted", "[clock]") {
  const TimeBounds wrong = GENERATE(as<TimeBounds>(), behind, ahead);
  CHECK(majority_time({wrong, right, right}, 3) == right);
  CHECK(majority_time({right, wrong, right, wrong, right}, 5) == right);
  CHECK(!majority_time({wrong}, 2));
  CHECK(!majority_time({wrong, wrong}, 5));
  CHECK(!majority_time({}, 0));
}

TEST_CASE("time: a tie leaves both dates possible, and keeps a known one", "[clock]") {
  const TimeBounds tie = majority_time({ahead, right}, 3).value();
  CHECK(tie == TimeBounds{right.earliest_ms, ahead.latest_ms});
  CHECK(revise_time(std::nullopt, tie) == tie);
  CHECK(revise_time(right, tie) == right);
  CHECK(revise_time(behind, tie).earliest_ms == right.earliest_ms);
  CHECK(revise_time(right, ahead) == ahead);
}

TEST_CASE("time: a minority of the clocks sets no time, even if no other can be read", "[clock]") {
  AgreedTime time;
  time.note({3, {ahead}});
  time.note({5, {ahead, ahead}});
  CHECK(!time.bounds());
  time.note({3, {ahead, right}});
  time.note({3, {ahead}});
  CHECK(time.bounds().value().earliest_ms == right.earliest_ms);
}

TEST_CASE("time: a node stamps by the latest bound and expires by the earliest", "[clock]") {
  constexpr std::int64_t day_ms = 86'400'000;
  stream::BrokerClock clock;
  clock.join_cluster();
  CHECK(clock.expiry_horizon() == Timestamp());
  const std::int64_t boot_ms = detail::read_system_clock().boot_ms;
  const Timestamp start = clock.now();
  const auto day_of = [&](Timestamp time) {
    return std::chrono::round<std::chrono::days>(time - start).count();
  };
  clock.follow({boot_ms - day_ms, boot_ms + day_ms});
  CHECK(day_of(clock.expiry_horizon()) == -1);
  CHECK(day_of(clock.now()) == 1);
  clock.follow({boot_ms + day_ms, boot_ms + day_ms});
  CHECK(day_of(clock.expiry_horizon()) == 1);
  clock.follow({boot_ms + 9 * day_ms, boot_ms + 9 * day_ms});  // most clocks jump
  CHECK(day_of(clock.expiry_horizon()) == 1);
  CHECK(day_of(clock.now()) == 9);
}

}  // namespace majority_time_tests
}  // namespace varve::cluster
