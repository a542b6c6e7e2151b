#include "varve/handler_queue.hpp"

#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <memory>
#include <new>
#include <optional>
#include <stdexcept>
#include <thread>
#include <vector>

#include "support/log_tools.hpp"

namespace varve::test::handler_queue {
namespace {

bool is_readable(const HandlerQueue& queue, int timeout_ms = 0) {
  pollfd wanted{queue.descriptor(), POLLIN, 0};
  return ::poll(&wanted, 1, timeout_ms) == 1;
}

TEST_CASE("handler queue: appends and watches complete on the loop's thread", "[async]") {
  auto queue = HandlerQueue::open().value();
  Log log = Log::open(make_memory_storage()).value();
  std::uint64_t next = 0;
  bool ready = false;
  const auto stored =
      queue.wrap([&, loop = std::this_thread::get_id()](const Result<OffsetRange>& offsets) {
        CHECK(std::this_thread::get_id() == loop);
        CHECK(offsets.value().begin.value == next++);
      });
  const Watch watch =
      log.watch({49}, queue.wrap([&](const auto& result) { ready = result.has_value(); })).value();
  CHECK_FALSE(is_readable(queue));
  for (int i = 0; i < 50; ++i) REQUIRE(log.append_async({.value = bytes("x")}, {}, stored));
  while (next < 50 || !ready) {
    REQUIRE(is_readable(queue, 60'000));
    CHECK(queue.run().value() > 0);
  }
  CHECK_FALSE(is_readable(queue));
}

TEST_CASE("handler queue: results that a run leaves behind keep it readable", "[async]") {
  auto queue = HandlerQueue::open().value();
  std::vector<int> seen;
  const auto note = queue.wrap([&](int value) { seen.push_back(value); });
  SECTION("one arrives during the run") {
    queue.wrap(note)(7);
    CHECK(queue.run().value() == 1);
  }
  SECTION("a handler throws") {
    queue.wrap([](int) { throw std::runtime_error("handler"); })(0);
    note(7);
    const int edges = ::epoll_create1(EPOLL_CLOEXEC);
    epoll_event event{EPOLLIN | EPOLLET, {}};
    REQUIRE(::epoll_ctl(edges, EPOLL_CTL_ADD, queue.descriptor(), &event) == 0);
    CHECK(::epoll_wait(edges, &event, 1, 0) == 1);
    CHECK_THROWS_AS(queue.run(), std::runtime_error);
    CHECK(::epoll_wait(edges, &event, 1, 0) == 1);
    ::close(edges);
  }
  CHECK(seen.empty());
  CHECK(is_readable(queue));
  CHECK(queue.run().value() == 1);
  CHECK(seen == std::vector{7});
}

TEST_CASE("handler queue: destroying it discards waiting and later results", "[async]") {
  std::optional queue(HandlerQueue::open().value());
  const auto calls = std::make_shared<int>(0);
  const auto count = queue->wrap([](const std::shared_ptr<int>& counter) { ++*counter; });
  queue->wrap([&](int) { queue.reset(); })(0);
  count(calls);
  SECTION("in a handler") { CHECK(queue->run().value() == 1); }
  SECTION("by assignment") { *queue = HandlerQueue::open().value(); }
  count(calls);
  CHECK(*calls == 0);
  CHECK(calls.use_count() == 1);
}

TEST_CASE("handler queue: a result that cannot be copied is reported", "[async]") {
  struct TooLarge {
    TooLarge() = default;
    TooLarge(const TooLarge&) { throw std::bad_alloc(); }
  };
  auto queue = HandlerQueue::open().value();
  queue.wrap([](const TooLarge&) {})(TooLarge());
  CHECK(is_readable(queue));
  CHECK(queue.run().error().code() == std::errc::not_enough_memory);
  CHECK(queue.run().value() == 0);
}

}  // namespace
}  // namespace varve::test::handler_queue
