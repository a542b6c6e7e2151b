#include "varve/handler_queue.hpp"

#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <functional>
#include <future>
#include <memory>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/encoded.hpp"
#include "support/log_tools.hpp"

namespace varve::test::handler_queue {
namespace {

bool is_readable(const HandlerQueue& queue, int timeout_ms = 0) {
  pollfd wanted{queue.descriptor(), POLLIN, 0};
  return ::poll(&wanted, 1, timeout_ms) == 1;
}

// A move-only handler that notes the thread that destroys it.
auto session(std::thread::id& destroyed_on) {
  const auto note = [](std::thread::id* id) { *id = std::this_thread::get_id(); };
  return [owned = std::unique_ptr<std::thread::id, decltype(note)>(&destroyed_on)](const auto&) {};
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
  const auto arrived = queue.wrap([&](const auto& result) { ready = result.has_value(); });
  const Watch watch = log.watch({49}, arrived).value();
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

TEST_CASE("handler queue: a handler that another thread releases is destroyed in the loop",
          "[async]") {
  std::thread::id destroyed_on;
  std::optional queue(HandlerQueue::open().value());
  std::function<void(int)> callback = queue->wrap(session(destroyed_on));
  if (GENERATE(false, true)) {
    callback(0);
    CHECK(queue->run().value() == 1);
  }
  std::thread([&] { callback = nullptr; }).join();
  CHECK(destroyed_on == std::thread::id());
  CHECK(is_readable(*queue));
  SECTION("by run") {
    CHECK(queue->run().value() == 0);
    CHECK_FALSE(is_readable(*queue));
  }
  SECTION("by the run after one that threw") {
    queue->wrap([](int) { throw std::runtime_error("handler"); })(0);
    CHECK_THROWS_AS(queue->run(), std::runtime_error);
    CHECK(is_readable(*queue));
    CHECK(queue->run().value() == 0);
  }
  SECTION("by the queue's destructor") { queue.reset(); }
  CHECK(destroyed_on == std::this_thread::get_id());
}

TEST_CASE("handler queue: the handler of a cancelled watch is destroyed in the loop", "[async]") {
  std::thread::id destroyed_on;
  auto queue = HandlerQueue::open().value();
  const Log log = open_log(make_memory_storage());
  Watch watch = log.watch({0}, queue.wrap(session(destroyed_on))).value();
  SECTION("at once, if the loop cancels it") { CHECK(watch.cancel()); }
  SECTION("later, if another thread does") {
    std::thread([&] { watch.cancel(); }).join();
    CHECK(queue.run().value() == 0);
  }
  CHECK(destroyed_on == std::this_thread::get_id());
  CHECK_FALSE(is_readable(queue));
}

TEST_CASE("handler queue: the loop's thread is the one that ran it last", "[async]") {
  std::thread::id destroyed_on;
  auto queue = HandlerQueue::open().value();
  std::function<void(int)> callback = queue.wrap(session(destroyed_on));
  std::thread([&] { queue.run().value(); }).join();
  SECTION("not the one that opened it") { callback = nullptr; }
  SECTION("not a new one with the same id") {
    std::thread([&] { callback = nullptr; }).join();
  }
  CHECK(destroyed_on == std::thread::id());
  CHECK(queue.run().value() == 0);
  CHECK(destroyed_on == std::this_thread::get_id());
}

TEST_CASE("handler queue: a handler that outlives the queue is destroyed when it is released",
          "[async]") {
  std::thread::id destroyed_on;
  std::function<void(int)> callback;
  std::function<void(int)> another;  // keeps the queue's state alive
  {
    const auto queue = HandlerQueue::open().value();
    callback = queue.wrap(session(destroyed_on));
    another = queue.wrap([](int) {});
  }
  std::thread([&] { callback = nullptr; }).join();
  CHECK(destroyed_on != std::thread::id());
}

TEST_CASE("shared handler: every call of a log takes a move-only handler", "[async]") {
  std::vector<std::future<void>> calls;
  const auto once = [&]<class Value>(const Value& value) {
    std::promise<void> called;
    calls.push_back(called.get_future());
    return shared_handler([called = std::move(called), value](auto&) mutable -> Value {
      called.set_value();
      return value;
    });
  };
  Log log = Log::open(make_memory_storage(), with_app_codec({})).value();
  REQUIRE(log.append_async({.value = bytes("a")}, {}, once(0)));
  REQUIRE(log.checkpoint({1}, once(Result<void>())));
  const Watch of_log = log.watch({1}, once(0)).value();
  const Watch of_reader = log.reader({1}).watch(once(0)).value();
  const Watch of_room = log.watch_room(once(0)).value();
  const Subscription subscribed = log.subscribe({1}, once(false)).value();
  const Subscription replayed = log.replay({0}, once(Result<void>()), once(false)).value();
  REQUIRE(Encoded(Encoded::Pairs{{"key", "b"}}).submit(log, Ack::os, once(0)));
  for (std::future<void>& call : calls) CHECK_NOTHROW(call.get());
}

}  // namespace
}  // namespace varve::test::handler_queue
