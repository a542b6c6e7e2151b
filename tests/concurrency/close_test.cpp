// A log is closed while others use it.
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/workload.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

TEST_CASE("close: appends under way finish or answer closed, and what they acknowledged is kept",
          "[concurrency]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  for (int round = 0; round < 15; ++round) {
    CAPTURE(round);
    const auto storage = make_memory_storage();
    Options options = small_log();
    options.background = round % 2 == 0 ? Background::thread : Background::manual;
    std::atomic<int> wrong{0};
    std::atomic<std::uint64_t> acknowledged{0};
    const std::uint64_t enough = random.below(500);
    {
      Log log = open_log(storage, options);
      std::vector<std::thread> appenders;
      for (int i = 0; i < 4; ++i) {
        appenders.emplace_back([&, i] {
          for (;;) {
            const auto offset =
                append_text(log, std::string(300, 'x'), {i % 2 == 0 ? Ack::disk : Ack::os});
            if (!offset) {
              if (offset.error() != Errc::closed) ++wrong;
              return;
            }
            ++acknowledged;
            acknowledged.notify_all();
          }
        });
      }
      for (std::uint64_t seen = 0; seen < enough; seen = acknowledged) acknowledged.wait(seen);
      CHECK(log.close());
      for (std::thread& appender : appenders) appender.join();
      CHECK(log.durable_offset() == log.end_offset());
    }
    CHECK(wrong == 0);
    const Log log = open_log(storage);
    CHECK(log.recovery().clean);
    CHECK(log.end_offset() == Offset{acknowledged});
    CHECK(read_values(log, {0}) == std::vector<std::string>(acknowledged, std::string(300, 'x')));
  }
}

TEST_CASE("close: readers and waiters beside it end properly", "[concurrency]") {
  for (int round = 0; round < 10; ++round) {
    std::atomic<int> wrong{0};
    std::atomic<int> caught_up{0};
    Options options = small_log();
    options.background = Background::thread;
    Log log = open_log(make_memory_storage(), options);
    fill_segments(log, 3);
    std::vector<std::thread> readers;
    for (int i = 0; i < 3; ++i) {
      readers.emplace_back([&] {
        Reader reader = log.reader({0});
        for ([[maybe_unused]] const RecordView& record : reader) {
        }
        ++caught_up;
        caught_up.notify_all();
        const auto more = reader.wait(std::chrono::hours(1));
        if (more.has_value() || more.error() != Errc::closed) ++wrong;
      });
    }
    for (int seen = caught_up; seen < 3; seen = caught_up) caught_up.wait(seen);
    CHECK(log.close());
    for (std::thread& reader : readers) reader.join();
    CHECK(wrong == 0);
  }
}

TEST_CASE("close: of a log that is open for reading only, while it is read and its writer removes",
          "[concurrency]") {
  const auto storage = make_memory_storage();
  Log writer = open_log(storage);
  Options options = read_only();
  options.background = Background::thread;
  std::atomic<int> wrong{0};
  for (int round = 0; round < 10; ++round) {
    fill_segments(writer, 10);
    Log log = open_log(storage, options);
    const std::uint64_t start = log.start_offset().value;
    const std::uint64_t records = log.end_offset().value - start;
    std::atomic<int> reads{0};
    std::atomic<bool> enough{false};
    std::vector<std::thread> readers;
    for (std::uint64_t i = 0; i < 3; ++i) {
      readers.emplace_back([&, i, reader = log.reader({start})]() mutable {
        Random random(i);
        while (!enough) {
          reader.seek({start + random.below(records)});
          const auto record = reader.next();
          if (!record.has_value() && record.error() != Errc::offset_out_of_range) ++wrong;
          ++reads;
          reads.notify_all();
        }
      });
    }
    const auto wait_for_more = [&] {
      for (int seen = reads, end = seen + 100; seen < end; seen = reads) reads.wait(seen);
    };
    wait_for_more();
    if (round % 2 == 0) CHECK(writer.truncate_prefix({start + records / 2}));
    wait_for_more();
    CHECK(log.close());
    wait_for_more();
    enough = true;
    for (std::thread& reader : readers) reader.join();
  }
  CHECK(wrong == 0);
}

TEST_CASE("close: many logs share the background and come and go", "[concurrency]") {
  std::atomic<int> wrong{0};
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([&] {
      for (int round = 0; round < 10; ++round) {
        Options options;
        options.segment_bytes = small_segment;
        options.sync.every_bytes = 1000;
        auto log = Log::open(make_memory_storage(), options);
        if (!log) {
          ++wrong;
          continue;
        }
        for (int n = 0; n < 60; ++n)
          if (!append_text(*log, std::string(700, 'x'))) ++wrong;
        if (!log->close()) ++wrong;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  CHECK(wrong == 0);
}

TEST_CASE("close: waits for a tick that gets room ready, for then the files may be another's",
          "[concurrency]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = small_log();
  options.segment_bytes = 16u << 20;
  Log log = open_log(storage, options);
  for (int i = 0; i < 40; ++i) REQUIRE(append_text(log, std::string(30'000, 'x')));
  // Only a successful close shortens the segment, which waits for this step of the tick anyway.
  const bool fails = GENERATE(false, true);
  std::atomic<bool> begun{false};
  std::future<bool> closed;
  bool waits = false;
  storage->on_call([&](StorageOp op, std::string_view name) {
    // Closing would wait for the manifest's spare in any case.
    if (op != StorageOp::allocate || !name.ends_with(".log") || begun.exchange(true)) return;
    if (fails) storage->inject({.ops = {StorageOp::sync}});
    closed = std::async(std::launch::async, [&] { return log.close().has_value(); });
    waits = closed.wait_for(std::chrono::milliseconds(300)) == std::future_status::timeout;
  });
  REQUIRE((log.tick() || fails));
  REQUIRE(begun);
  CHECK(closed.get() == !fails);
  CHECK(waits);
}

// Holds up whoever made something durable first, until it may go on.
struct HeldUp final : Observer {
  void on_synced(Offset, std::chrono::nanoseconds) override {
    if (!begun.exchange(true)) go_on.wait(false);
  }
  void release() {
    go_on = true;
    go_on.notify_all();
  }
  std::atomic<bool> begun{false};
  std::atomic<bool> go_on{false};
};

TEST_CASE("close: a truncation that comes late does not undo the mark of a proper close",
          "[concurrency]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto held = std::make_shared<HeldUp>();
  Options options = small_log();
  options.observer = held;
  Log log = open_log(storage, options);
  for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, std::string(1000, 'x')));
  REQUIRE(log.tick());  // prepares the next segment, whose file closing removes
  auto truncated = std::async(std::launch::async, [&] { return log.truncate_prefix({5}); });
  CHECK(comes_true([&] { return held->begun.load(); }));
  bool removed = false;
  storage->on_call([&](StorageOp op, std::string_view) {
    if (op != StorageOp::remove || std::exchange(removed, true)) return;
    held->release();  // the log has been marked by now
    truncated.wait_for(std::chrono::seconds(30));
  });
  CHECK(log.close());
  held->release();
  CHECK(removed);
  CHECK(fails_with(truncated.get(), Errc::closed));
  CHECK(open_log(storage).recovery().clean);
}

}  // namespace
}  // namespace varve::test
