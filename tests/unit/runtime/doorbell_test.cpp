#include "runtime/doorbell.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <thread>

#include "support/catch.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/file_storage.hpp"

namespace varve::detail {
namespace {

using namespace std::chrono_literals;

TEST_CASE("doorbell: wakes who sleeps at the word in a mapping of its own", "[doorbell][linux]") {
  const test::TempDir directory;
  const auto storage = open_file_storage(directory.path(), false).value();
  const auto file = storage->open("words", OpenMode::create).value();
  REQUIRE(file->allocate(4096));
  const auto written = file->map(4096, MapMode::read_write).value();
  const auto read =
      storage->open("words", OpenMode::read).value()->map(4096, MapMode::read).value();
  REQUIRE(written->data() != read->data());

  std::atomic<bool> woken{false};
  std::thread sleeper([&] {
    Doorbell::wait(read->data() + 8, 0, 1h);
    woken = true;
  });
  Doorbell bell;
  // Before the clock was set back.
  bell.watch(written->data() + 8, std::numeric_limits<std::int64_t>::max());
  for (int vain = 0; vain < 100; ++vain) bell.ring();
  for (std::int64_t now_ms = 0; !woken; now_ms += 4) {  // it may not be asleep yet
    bell.watch(written->data() + 8, now_ms);
    bell.ring();
  }
  sleeper.join();
}

TEST_CASE("doorbell: rings seldom without a reader, and always once it has found one",
          "[doorbell][linux]") {
  alignas(8) const std::byte word[8] = {};
  Doorbell bell;
  std::int64_t now_ms = 0;
  const auto calls_in = [&](int appends) {
    int calls = 0;
    for (int i = 0; i < appends; ++i) {
      bell.watch(word, now_ms += 10);
      calls += bell.ring() ? 1 : 0;
    }
    return calls;
  };
  CHECK(calls_in(32) == 32);
  CHECK(calls_in(100) < 20);  // with those that the last period has left
  CHECK(calls_in(100) == 10);

  std::atomic<bool> woken{false};
  const std::jthread sleeper([&] {
    Doorbell::wait(word, 0, 1h);
    woken = true;
  });
  bool found = false;
  while (!woken) found = calls_in(10) == 10 || found;
  CHECK((found || calls_in(10) == 10));
}

TEST_CASE("doorbell: nobody sleeps at a word that has changed", "[doorbell][linux]") {
  alignas(8) std::byte word[8] = {};
  store_release(word, 1);
  Doorbell::wait(word, 0, 1h);
}

TEST_CASE("doorbell: where nobody can sleep until it rings, time passes all the same",
          "[doorbell]") {
  const auto begin = std::chrono::steady_clock::now();
  Doorbell::wait(nullptr, 0, 2ms);
  CHECK(std::chrono::steady_clock::now() - begin >= 2ms);
}

}  // namespace
}  // namespace varve::detail
