#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("close: makes everything durable, and the next opening clean", "[log][close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  fill_segments(log, 3);
  REQUIRE(append_text(log, "last"));
  const auto values = read_values(log, {0});
  const Epoch epoch = log.epoch();
  REQUIRE(log.close());
  CHECK(log.durable_offset() == log.end_offset());
  REQUIRE(storage->cut_power({.seed = 1, .keep = 0.0}));
  log = open_log(storage);
  CHECK(log.recovery().clean);
  CHECK(log.recovery().records_scanned == 0);
  CHECK(log.epoch() == epoch);
  CHECK(read_values(log, {0}) == values);
}

TEST_CASE("close: a closed log refuses to write and to read", "[log][close]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(append_text(log, "a"));
  REQUIRE(log.close());
  REQUIRE(log.close());
  CHECK(fails_with(append_text(log, "b"), Errc::closed));
  CHECK(fails_with(append_text(log, "b", {Ack::disk}), Errc::closed));
  CHECK(fails_with(log.sync(), Errc::closed));
  CHECK(fails_with(log.truncate_prefix({1}), Errc::closed));
  CHECK(log.tick());
  Reader reader = log.reader({0});
  CHECK(fails_with(reader.next(), Errc::closed));
  CHECK(fails_with(log.read({0}), Errc::closed));
  CHECK(log.end_offset() == Offset{1});
  CHECK(fails_with(log.find(Timestamp()), Errc::closed));
  CHECK(log.segments().size() == 1);
  CHECK(log.metrics().records_appended == 1);
}

TEST_CASE("close: frees the lock while the object lives on", "[log][close]") {
  const TempDir directory;
  Log first = open_log(directory.path());
  REQUIRE(append_text(first, "a"));
  Reader reader = first.reader({0});
  REQUIRE(first.close());
  Log second = open_log(directory.path());
  REQUIRE(append_text(second, "b"));
  CHECK(text(*reader.next().value().value().value) == "a");
  CHECK(!reader.next().value());
  CHECK(fails_with(reader.next(), Errc::closed));
}

TEST_CASE("close: destroying a log closes it", "[log][close]") {
  const TempDir directory;
  {
    Log log = open_log(directory.path());
    REQUIRE(append_text(log, "a"));
  }
  const Log log = open_log(directory.path());
  CHECK(log.recovery().clean);
  CHECK(log.end_offset() == Offset{1});
}

TEST_CASE("close: gives back the room that was reserved", "[log][close]") {
  const TempDir directory;
  Options options = small_log();
  options.segment_bytes = 8u << 20;
  Log log = open_log(directory.path(), options);
  REQUIRE(append_text(log, "a"));
  const auto file = directory.path() / log.segments()[0].file;
  CHECK(std::filesystem::file_size(file) >= 1u << 20);
  REQUIRE(log.close());
  CHECK(std::filesystem::file_size(file) <= 8192);
  log = open_log(directory.path(), options);
  REQUIRE(append_text(log, std::string(500'000, 'b')));
  CHECK(read_values(log, {0}).size() == 2);
}

TEST_CASE("close: many openings and closings of one segment", "[log][close]") {
  const TempDir directory;
  std::vector<std::string> values;
  for (int i = 0; i < 20; ++i) {
    Log log = open_log(directory.path());
    values.push_back(std::to_string(i));
    REQUIRE(append_text(log, values.back()));
    REQUIRE(log.close());
  }
  const Log log = open_log(directory.path());
  CHECK(log.segments().size() == 1);
  CHECK(read_values(log, {0}) == values);
}

TEST_CASE("close: an error in it is answered, and the next opening recovers", "[log][close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  fill_segments(log, 3);
  REQUIRE(append_text(log, "last", {Ack::disk}));
  const auto values = read_values(log, {0});
  const StorageOp op =
      GENERATE(StorageOp::open, StorageOp::write, StorageOp::resize, StorageOp::sync);
  storage->inject({.ops = {op}, .times = ~std::uint64_t{0}});
  CHECK(!log.close());
  storage->clear_faults();
  log = open_log(storage);
  CHECK(read_values(log, {0}) == values);
  REQUIRE(append_text(log, "more", {Ack::disk}));
}

TEST_CASE("close: appends to a closed log leave the next owner's files alone", "[log][close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log first = open_log(storage);
  REQUIRE(append_text(first, "a", {Ack::disk}));
  storage->inject({.ops = {StorageOp::write},
                   .name = "MANIFEST",
                   .times = ~std::uint64_t{0},
                   .error = make_error_code(Errc::no_space)});
  while (append_text(first, std::string(1000, 'x')) && first.end_offset() < Offset{150}) {
  }
  CHECK(
      fails_with(first.close(), Errc::no_space));  // with segments that the manifest does not know
  storage->clear_faults();
  Log second = open_log(storage);
  const Offset end = second.end_offset();
  REQUIRE(second.truncate_prefix({end.value - 5}));
  REQUIRE(second.close());
  const std::uint64_t calls = storage->calls();
  CHECK(fails_with(append_text(first, "late"), Errc::closed));
  CHECK(storage->calls() == calls);
  CHECK(open_log(storage).end_offset() == end);
}

TEST_CASE("close: a reader of durable records waits for the last flush", "[log][close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "a", {Ack::os}));
  Reader reader = log.reader({0}, {.visible = Visible::durable});
  std::optional<Result<bool>> during_flush;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::sync && name.ends_with(".log") && !during_flush)
      during_flush.emplace(reader.wait(1ms));
  });
  REQUIRE(log.close());
  storage->on_call({});
  REQUIRE(during_flush.has_value());
  REQUIRE(during_flush->has_value());
  CHECK_FALSE(during_flush->value());
}

TEST_CASE("close: a flush that waited for it writes nothing afterwards", "[log][close]") {
  const int round = GENERATE(range(0, 20));  // the scheduler decides which thread flushes last
  CAPTURE(round);
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "a", {Ack::os}));
  // The first segment cannot be listed, until closing gives back room.
  storage->inject({.ops = {StorageOp::write},
                   .name = "MANIFEST",
                   .times = ~std::uint64_t{0},
                   .error = make_error_code(Errc::no_space)});
  constexpr int others = 8;
  const auto closer = std::this_thread::get_id();
  std::atomic<int> begun = 0;
  std::atomic<bool> closes = false, flushed = false, closed = false;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::resize) storage->clear_faults();
    if (op != StorageOp::sync || !name.ends_with(".log")) return;
    if (std::this_thread::get_id() == closer) {
      flushed = true;
    } else if (flushed) {  // nobody has anything to flush any more
      comes_true([&] { return closed.load(); }, 1s);
    } else if (comes_true([&] { return closes && begun == others; })) {
      std::this_thread::sleep_for(5ms);  // until they wait, too
    }
  });
  std::vector<std::thread> threads;
  for (int i = 0; i < others; ++i)
    threads.emplace_back([&] {
      ++begun;
      (void)log.sync();
    });
  REQUIRE(comes_true([&] { return begun == others; }));
  closes = true;
  CHECK(log.close());
  closed = true;
  const std::uint64_t calls = storage->calls();
  for (std::thread& thread : threads) thread.join();
  CHECK(storage->calls() == calls);
  storage->on_call({});
}

TEST_CASE("close: is clean after a first append that found no room", "[log][close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "a"));
  REQUIRE(log.close());
  log = open_log(storage);
  storage->inject({.ops = {StorageOp::allocate},
                   .times = ~std::uint64_t{0},
                   .error = make_error_code(Errc::no_space)});
  CHECK(fails_with(append_text(log, std::string(9000, 'b')), Errc::no_space));
  storage->clear_faults();
  REQUIRE(log.close());
  log = open_log(storage);
  CHECK(log.recovery().clean);
  CHECK(read_values(log, {0}) == std::vector<std::string>{"a"});
}

TEST_CASE("close: says once more what became of it", "[log][close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, small_log());
  REQUIRE(append_text(log, "x"));
  storage->inject({.ops = {StorageOp::sync}});
  CHECK(fails_with(log.close(), Errc::failed));
  CHECK(fails_with(log.close(), Errc::failed));
}

// What ends the process from a callback: exit() destroys a global Log there.
class Ending final : public Observer, public Logger {
 public:
  explicit Ending(std::function<void()> end) : end_(std::move(end)) {}
  void on_rolled(const SegmentInfo&) override { end_(); }
  void log(const LogEvent& event) override {
    if (event.level == LogLevel::error || event.name == "closed") end_();
  }

 private:
  std::function<void()> end_;
};

TEST_CASE("close: a callback may end the process, and the log with it", "[log][close][fork]") {
  const std::string where = GENERATE("observer", "logger", "progress of a compaction", "closing");
  CAPTURE(where);
  const TempDir directory;
  Child child([&](const PipeEnd&, const PipeEnd&) -> int {
    ::alarm(60);  // else it might wait for ever
    std::optional<Log> log;
    std::atomic<bool> resting = false;  // the thread that appends
    std::atomic<bool> ending = false;
    const auto end = [&] {
      if (ending.exchange(true)) return;  // closing has something to tell, too
      resting.wait(false);
      log.reset();
      ::_exit(7);
    };
    Options options = small_log();
    options.background = Background::thread;
    options.sync.every = 10ms;
    const auto host = std::make_shared<Ending>(end);
    if (where == "observer") options.observer = host;
    if (where == "logger" || where == "closing") options.logger = host;
    const auto storage =
        std::make_shared<FaultyStorage>(open_file_storage(directory.path(), true).value());
    log = open_log(storage, options);
    fill_segments(*log, 3);
    if (where == "logger") storage->inject({.ops = {StorageOp::sync}, .times = 1000});
    (void)append_text(*log, "last");
    resting = true;
    resting.notify_all();
    if (where == "progress of a compaction")
      (void)log->compact({.progress = [&](std::uint64_t, std::uint64_t) { end(); }});
    if (where == "closing") (void)log->close();
    for (;;) ::pause();
  });
  CHECK(child.wait() == 7);
  if (where != "logger") CHECK(open_log(directory.path()).recovery().clean);
}

}  // namespace
}  // namespace varve::test
