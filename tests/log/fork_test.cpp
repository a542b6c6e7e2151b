// What a process that was forked beside an open log can do, and what it cannot.
#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <string>
#include <thread>

#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("fork: a child cannot flush its parent's log", "[log][fork]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  REQUIRE(append_text(log, "0"));
  Child child([&](const PipeEnd&, const PipeEnd& from_parent) {
    (void)from_parent.receive<int>();
    const auto waited = log.wait({0}, Ack::disk, 1s);
    return !waited && waited.error() == Errc::closed ? 0 : 1;
  });
  for (int i = 1; i < 10; ++i) REQUIRE(append_text(log, std::to_string(i), {Ack::disk}));
  REQUIRE(child.input().send(1));
  CHECK(child.wait() == 0);
  CHECK(read_values(log, {0}).size() == 10);
}

TEST_CASE("fork: a child reads nothing through its parent's log", "[log][fork]") {
  const TempDir directory;
  Log writer = open_log(directory.path());
  REQUIRE(append_text(writer, "0"));
  const Log tailer = open_log(directory.path(), read_only());
  const Log& log = GENERATE(false, true) ? tailer : writer;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    const auto refuses = [](const auto& result) {
      return fails_with(result, Errc::closed, {"fork"});
    };
    Reader reader = log.reader({0});
    const bool is_refused = refuses(reader.next()) && refuses(reader.next_batch()) &&
                            refuses(reader.wait(1h)) && refuses(reader.watch([](const auto&) {})) &&
                            refuses(log.read({0})) && refuses(log.find(Timestamp())) &&
                            refuses(log.wait({1}, 1h));
    return is_refused && log.segments().empty() ? 0 : 1;
  });
  CHECK(child.wait() == 0);
}

TEST_CASE("fork: a child closes no descriptor that is another's by now", "[log][fork]") {
  const TempDir directory;
  REQUIRE(open_log(directory.path()).close());
  Log log = open_log(directory.path(), read_only());
  Child child([&](const PipeEnd&, const PipeEnd&) {
    constexpr int some = 100;  // as daemons do
    for (int number = 3; number < some; ++number) ::close(number);
    if (::open("/dev/null", O_RDONLY) != 3) return 1;
    for (int number = 4; number < some; ++number)
      if (::dup2(3, number) != number) return 1;
    { const Log ended = std::move(log); }
    for (int number = 3; number < some; ++number)
      if (::fcntl(number, F_GETFD) < 0) return 2;
    return 0;
  });
  CHECK(child.wait() == 0);
}

TEST_CASE("fork: a child destroys a log that is open for reading only, and goes on",
          "[log][fork]") {
  const TempDir directory;
  {
    Log log = open_log(directory.path());
    fill_segments(log, 8);
  }
  Options options = read_only();
  options.background = Background::thread;
  Log log = open_log(directory.path(), options);
  const auto values = read_values(log, {0});
  Child child([&](const PipeEnd&, const PipeEnd&) {
    { const Log ended = std::move(log); }
    const Log own = open_log(directory.path(), options);
    return read_values(own, {0}) == values ? 0 : 1;
  });
  CHECK(child.wait() == 0);
  CHECK(read_values(log, {0}) == values);
}

TEST_CASE("fork: a daemon opens the log once its parent has ended", "[log][fork]") {
  const TempDir directory;
  Child parent([&](const PipeEnd& to_test, const PipeEnd& from_test) {
    Options options;
    options.background = Background::manual;
    auto log = Log::open(directory.path(), options);
    if (!log || !append_text(*log, "starting")) return 1;
    if (fork_process() == 0) {
      (void)to_test.send(Log::open(directory.path(), options).error() == Errc::locked);
      (void)from_test.receive<int>();
      const auto own = Log::open(directory.path(), options);
      (void)to_test.send(own && own->end_offset() == Offset{1});
      ::_exit(0);
    }
    for (;;) ::pause();
  });
  CHECK(parent.output().receive<bool>() == true);
  parent.kill();
  REQUIRE(parent.input().send(1));
  CHECK(parent.output().receive<bool>() == true);
}

TEST_CASE("fork: a child's own log has its background", "[log][fork]") {
  const TempDir directory;
  const Log parents = open_log(directory.path() / "parent", Options{});
  Child child([&](const PipeEnd&, const PipeEnd&) {
    Options options;
    options.sync.every = 10ms;
    auto log = Log::open(directory.path() / "child", options);
    if (!log || !append_text(*log, "x")) return 1;
    for (int i = 0; i < 1000 && log->durable_offset() != Offset{1}; ++i)
      std::this_thread::sleep_for(10ms);
    return log->durable_offset() == Offset{1} && log->close() ? 0 : 2;
  });
  CHECK(child.wait() == 0);
}

}  // namespace
}  // namespace varve::test
