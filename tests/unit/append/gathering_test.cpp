#include "varve/detail/append/gathering.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>

#include "support/catch.hpp"
#include "support/comes_true.hpp"

namespace varve::detail {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds patience = 1ms;  // the greatest

// A flush that served so many.
void flush(Gathering& gathering, int served, std::chrono::nanoseconds took = 8 * patience) {
  for (int i = 0; i < served; ++i) gathering.arrive();
  gathering.begin();
  gathering.end(took);
}

TEST_CASE("gathering: a flush waits until those whom the last one served are back, and no longer",
          "[gathering]") {
  // How long that took. Nullopt: the other was back before anybody looked, on a busy machine.
  const auto waited = []() -> std::optional<std::chrono::nanoseconds> {
    Gathering gathering;
    flush(gathering, 2);
    gathering.arrive();
    const auto begin = Clock::now();
    std::jthread late([&] {
      std::this_thread::sleep_for(patience / 5);
      gathering.arrive();
    });
    if (!gathering.wait()) return std::nullopt;
    return Clock::now() - begin;
  };
  std::chrono::nanoseconds least = patience;
  const auto is_short = [&] {
    if (const auto took = waited()) least = std::min(least, *took);
    return least < patience;
  };
  CHECK(test::comes_true(is_short, 120s));  // seldom where others want the processors, too
  CHECK(least >= patience / 5);
}

TEST_CASE("gathering: who does not come back is waited for less and less", "[gathering]") {
  Gathering gathering;
  int waits = 0;
  for (int i = 0; i < 1023; ++i) {  // before the 1st, 3rd, 7th, ..., 63rd, and then every 64th
    flush(gathering, 2);
    waits += gathering.wait() ? 1 : 0;
  }
  CHECK(waits == 21);
}

TEST_CASE("gathering: a disk that hung makes nobody wait as long again", "[gathering]") {
  Gathering gathering;
  flush(gathering, 2, 100s);
  const auto begin = Clock::now();
  gathering.wait();
  CHECK(Clock::now() - begin < 5s);
}

}  // namespace
}  // namespace varve::detail
