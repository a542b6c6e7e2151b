// What every variant of the platform layer must do.
#include "platform/platform.hpp"

#include <array>
#include <climits>
#include <thread>

#include "support/catch.hpp"
#include "varve/detail/base/service_thread.hpp"

namespace varve::detail {
namespace {

TEST_CASE("platform: a wait ends at its deadline, or at once if the word has changed",
          "[platform]") {
  const std::atomic<std::uint32_t> word{1};
  CHECK(platform::wait(word, 0, std::nullopt));
  CHECK(!platform::wait(word, 1, std::chrono::steady_clock::time_point()));
  CHECK(!platform::wait(word, 1, std::chrono::steady_clock::now() + std::chrono::milliseconds(1)));
}

TEST_CASE("platform: a waiter on another word does not consume a wake-up", "[platform]") {
  constexpr std::uint32_t turns = 1000;
  std::atomic<std::uint32_t> turn{0};
  std::atomic<std::uint32_t> done{0};
  std::thread bystander([&] {
    while (done == 0) platform::wait(done, 0, std::nullopt);
  });
  const auto alternate = [&](std::uint32_t first) {
    for (std::uint32_t mine = first; mine < turns; mine += 2) {
      while (turn != mine) platform::wait(turn, mine - 1, std::nullopt);
      ++turn;
      platform::wake(turn, 1);
    }
  };
  std::thread other(alternate, 1U);
  alternate(0);
  other.join();
  done = 1;
  platform::wake(done, INT_MAX);
  bystander.join();
  CHECK(turn == turns);
}

TEST_CASE("platform: a callback on a service thread can use 512 KiB of stack", "[platform]") {
  int pages = 0;
  const auto use_stack = [&pages] {
    std::array<volatile int, 128U << 10U> values{};
    for (std::size_t at = 0; at < values.size(); at += 1024) pages += values[at] + 1;
  };
  ServiceThread::start("stack", use_stack).value().reset();
  CHECK(pages == 128);
}

}  // namespace
}  // namespace varve::detail
