#include "kafka/frame_reader.hpp"

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "kafka/rig.hpp"
#include "net/rate_limit.hpp"

namespace varve::test {
namespace {

// Feeds the reader until it has a frame, needs memory, or `input` ends.
void feed(kafka::FrameReader& reader, std::string_view& input, std::size_t step = SIZE_MAX) {
  while (!input.empty() && !reader.peek()) {
    const auto space = reader.space();
    if (space.empty()) return;
    const std::size_t size = std::min({space.size(), input.size(), step});
    std::copy_n(bytes(input).begin(), size, space.begin());
    input.remove_prefix(size);
    reader.received(size);
  }
}

}  // namespace

TEST_CASE("kafka frames: any split of the stream gives the same frames") {
  const auto step = GENERATE(std::size_t{7}, std::size_t{4096}, SIZE_MAX);
  std::minstd_rand random(1);
  std::vector<std::string> frames;
  std::string all;
  for (const std::uint32_t size : {0U, 1U, 8191U, 8192U, 8193U, 5U, 131'072U, 131'073U, 9U, 0U}) {
    std::string& frame = frames.emplace_back(size, '\0');
    std::generate(frame.begin(), frame.end(), [&] { return static_cast<char>(random()); });
    all += size_prefix(size) + frame;
  }
  const auto pool = std::make_shared<kafka::MemoryPool>(1 << 20);
  kafka::FrameReader reader(pool);
  std::string_view input = all;
  for (const std::string& frame : frames) {
    feed(reader, input, step);
    REQUIRE(reader.peek());
    CHECK((text(reader.take()->bytes()) == frame));
  }
  CHECK(reader.empty());
  CHECK(pool->used() == 0);
}

TEST_CASE("kafka frames: an announced size alone takes no memory") {
  const auto pool = std::make_shared<kafka::MemoryPool>(1 << 20);
  kafka::FrameReader reader(pool);
  const std::string start = size_prefix(1 << 30) + std::string(10'000, 'a');
  std::string_view input = std::string_view(start).substr(0, 8000);
  feed(reader, input);
  CHECK_FALSE(reader.space().empty());
  CHECK(pool->used() == 0);
  input = std::string_view(start).substr(8000);
  feed(reader, input);
  CHECK(pool->used() == 128 << 10);
}

TEST_CASE("kafka frames: after a large frame, one of up to twice its size is not moved") {
  const auto pool = std::make_shared<kafka::MemoryPool>(1 << 20);
  kafka::FrameReader reader(pool);
  const std::string all = size_prefix(200'000) + std::string(200'000, 'a') + size_prefix(1 << 30) +
                          std::string(10'000, 'b');
  std::string_view input = all;
  feed(reader, input);
  reader.take();
  feed(reader, input);
  CHECK(pool->used() == 400'000);
}

TEST_CASE("kafka frames: with an exhausted pool one large frame at a time is completed") {
  int wakes = 0;
  const auto pool = std::make_shared<kafka::MemoryPool>(1000, [&] { ++wakes; });
  kafka::Lease others(pool);
  others.add(1000);
  const std::string frame = size_prefix(200'000) + std::string(200'000, 'a');
  kafka::FrameReader first(pool);
  kafka::FrameReader second(pool);
  std::string_view first_input = frame;
  std::string_view second_input = frame;
  feed(first, first_input);
  feed(second, second_input);
  REQUIRE(first.peek());
  CHECK(second.space().empty());

  first.take();
  CHECK(wakes == 1);
  feed(second, second_input);
  CHECK(second.peek());
}

TEST_CASE("kafka rate limit: one second's worth is free, and the rest is paid in time") {
  using namespace std::chrono_literals;
  const net::SteadyClock::time_point now(1h);
  net::RateLimit limit(100);
  limit.spend(100, now);
  CHECK((limit.paid_until() == now));
  limit.spend(50, now);
  CHECK((limit.paid_until() == now + 500ms));
  limit.spend(200, now + 1min);
  CHECK((limit.paid_until() == now + 1min + 1s));
}

}  // namespace varve::test
