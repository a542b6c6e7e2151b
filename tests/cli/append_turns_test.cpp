// varve append beside other writers.
#include <chrono>
#include <csignal>
#include <filesystem>
#include <future>
#include <string>

#include "log_dir.hpp"
#include "support/comes_true.hpp"

namespace varve::test::append_turns {
namespace {

using namespace std::chrono_literals;

// Once the command has let go of the log.
Log take_log(const LogDir& dir) { return Log::open(dir.path(), {.open_timeout = 10min}).value(); }

bool has_waiter(const LogDir& dir) {
  const auto storage = open_file_storage(dir.path(), false).value();
  return !storage->queue_for_lock().value()->has_come().value();
}

TEST_CASE("cli: append has the lock only while it has lines", "[cli][turns]") {
  const LogDir dir;
  RunningVarve append({"append", dir.path()});
  append.write("first\nhalf of");
  CHECK(append.read_line() == "0");
  REQUIRE(comes_true([&] { return run_varve({"append", dir.path()}, "other\n").exit == ok; }));
  Log log = take_log(dir);
  append.write(" a line\n");
  REQUIRE(comes_true([&] { return has_waiter(dir); }));
  SECTION("and waits for its next turn") {
    REQUIRE(log.append("program"));
    REQUIRE(log.close());
    CHECK(append.read_line() == "3");
    append.end_input();
    CHECK(append.wait() == ok);
    CHECK(run_varve({"read", dir.path()}).out == "first\nother\nprogram\nhalf of a line\n");
  }
  SECTION("and a signal ends that wait") {
    append.send(SIGTERM);
    CHECK(append.wait() == 128 + SIGTERM);
  }
}

TEST_CASE("cli: append does not keep the lock while nobody reads its offsets", "[cli][turns]") {
  const LogDir dir;
  RunningVarve append({"append", dir.path()});
  constexpr int lines = 40'000;  // a pipe has room for them, but not for their offsets
  append.write(std::string(lines, '\n'));
  REQUIRE(append.read_line() == "0");
  REQUIRE(run_varve({"trim", dir.path(), "--before", "1", "--open-timeout", "20s"}).exit == ok);
  append.write("last\n");
  append.end_input();
  int offset = 1;
  while (offset <= lines && append.read_line() == std::to_string(offset)) ++offset;
  CHECK(offset == lines + 1);
  CHECK(append.wait() == ok);
}

TEST_CASE("cli: append names the line that got no turn", "[cli][turns]") {
  const LogDir dir;
  RunningVarve append({"append", dir.path(), "--open-timeout", "20ms"});
  append.write("first\n");
  CHECK(append.read_line() == "0");
  const Log log = take_log(dir);
  append.write("second\n");
  CHECK(append.wait() == locked);
  CHECK(append.errors().starts_with("varve: line 2: "));
}

TEST_CASE("cli: append does not replace a log that was moved away", "[cli][turns]") {
  const LogDir dir;
  RunningVarve append({"append", dir.path()});
  append.write("first\n");
  CHECK(append.read_line() == "0");
  REQUIRE(take_log(dir).close());
  std::filesystem::rename(dir.path(), dir.path() + ".old");
  append.write("second\n");
  CHECK(append.wait() == error);
  CHECK(!std::filesystem::exists(dir.path()));
}

TEST_CASE("cli: a pipe that never pauses lets a waiting writer in", "[cli][turns]") {
  const LogDir dir;
  RunningVarve append({"append", dir.path(), "--ack", "os"});
  std::uint64_t lines = 0;
  const auto feed = [&] {
    append.write("line\n");
    ++lines;
    return append.read_line();
  };
  feed();
  auto other = std::async(std::launch::async, [&] { return take_log(dir).append("other"); });
  const auto give_up = std::chrono::steady_clock::now() + 1min;
  while (other.wait_for(1ms) != std::future_status::ready) {
    feed();
    REQUIRE(std::chrono::steady_clock::now() < give_up);
  }
  REQUIRE(other.get());
  const std::string last = feed();
  CHECK(last == std::to_string(lines));
}

}  // namespace
}  // namespace varve::test::append_turns
