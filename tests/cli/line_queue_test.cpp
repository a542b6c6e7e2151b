// The server's log when its reader stalls or fails.
#ifdef VARVE_CLI_SERVE

#include "cli/serve/line_queue.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <future>
#include <sstream>

#include "support/catch.hpp"

namespace varve::test {
namespace {

using cli::serve::LineQueue;

std::string drop_notice(std::uint64_t count) { return "dropped " + std::to_string(count) + "\n"; }

TEST_CASE("serve log: a stalled reader costs lines, and gets their number", "[serve]") {
  constexpr std::uint64_t total = 20'000;
  std::array<int, 2> ends{};
  REQUIRE(::pipe2(ends.data(), O_CLOEXEC) == 0);
  if (GENERATE(true, false)) ::fcntl(ends[1], F_SETFL, O_NONBLOCK);
  LineQueue queue(ends[1], 4096, drop_notice);
  for (std::uint64_t i = 0; i < total; ++i)
    queue.push("line " + std::to_string(i) + std::string(100, ' ') + "\n");
  CHECK(queue.dropped() > 0);

  auto reading = std::async(std::launch::async, [&] {
    std::string all;
    std::array<char, 4096> buffer{};
    for (ssize_t got = 0; (got = ::read(ends[0], buffer.data(), buffer.size())) > 0;)
      all.append(buffer.data(), static_cast<std::size_t>(got));
    return all;
  });
  CHECK(queue.flush(std::chrono::minutes(1)));
  ::close(ends[1]);
  std::istringstream words(reading.get());
  ::close(ends[0]);
  std::uint64_t next = 0;
  std::uint64_t reported = 0;
  std::string kind;
  for (std::uint64_t number = 0; words >> kind >> number;) {
    if (kind == "line") REQUIRE(number == next);
    if (kind == "dropped") reported += number;
    next += kind == "line" ? 1 : number;
  }
  CHECK(next == total);
  CHECK(reported == queue.dropped());
}

TEST_CASE("serve log: lines that cannot be written are counted", "[serve]") {
  LineQueue queue(-1, 4096, drop_notice);
  for (int i = 0; i < 3; ++i) queue.push("line\n");
  CHECK(queue.flush(std::chrono::minutes(1)));
  CHECK(queue.dropped() == 3);
}

}  // namespace
}  // namespace varve::test

#endif
