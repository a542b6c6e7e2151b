// Memory that runs out at any allocation: a host that goes on afterwards still has its log.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <ios>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/comes_true.hpp"
#include "support/keyed.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/shortage.hpp"
#include "support/sweep.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/state/segment_cache.hpp"
#include "varve/embedding.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

// What a host does with a log, and what it was told.
class Host {
 public:
  explicit Host(std::shared_ptr<StorageBackend> storage) : storage_(std::move(storage)) {
    texts_.reserve(1000);
    acknowledged_.reserve(1000);
    for (std::uint64_t i = 0; i < 1000; ++i)
      texts_.push_back(std::to_string(i) + std::string(900, '.'));
  }

  // Opens a log, fills some segments, truncates, closes. What fails is left at that, as a host
  // would that goes on to something else.
  void work() {
    attempt([&] {
      auto log = Log::open(storage_, small_log());
      if (log) log_.emplace(*std::move(log));
    });
    if (!log_) return;
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 12; ++i) append(i % 4 == 3 ? Ack::disk : Ack::os);
      attempt([&] { (void)log_->tick(); });
      attempt([&] { (void)log_->sync(); });
    }
    attempt([&] {
      if (log_->truncate_prefix({10})) start_ = 10;
    });
    append(Ack::os);
    attempt([&] { (void)log_->close(); });
  }

  // What is wrong with the log now that there is memory again; empty if nothing is.
  std::string check() {
    log_.reset();
    auto log = Log::open(storage_, small_log());
    if (!log) return log.error().message();
    if (const auto appended = append_text(*log, "still works", {Ack::disk}); !appended)
      return appended.error().message();
    const std::uint64_t start = log->start_offset().value;
    if (start != start_ && start != 10) return "it starts at " + std::to_string(start);
    std::vector<std::uint64_t> found(start, ~std::uint64_t{0});
    Reader reader = log->reader({start});
    std::uint64_t least = 0;
    for (const RecordView& record : reader) {
      if (text(*record.value) == "still works") break;
      const std::uint64_t number = std::stoull(std::string(text(*record.value)));
      if (number < least || text(*record.value) != texts_[number])
        return "a wrong record at offset " + std::to_string(record.offset.value);
      least = number + 1;
      found.push_back(number);
    }
    if (const auto status = reader.status(); !status) return status.error().message();
    for (const auto& [offset, number] : acknowledged_)
      if (offset >= start && (offset >= found.size() || found[offset] != number))
        return "record " + std::to_string(number) + " is not at offset " + std::to_string(offset);
    return {};
  }

 private:
  template <class Action>
  void attempt(Action action) {
    try {
      action();
    } catch (const std::bad_alloc&) {
    }
  }

  void append(Ack ack) {
    const std::uint64_t number = next_++;
    attempt([&] {
      Record record;
      record.value = bytes(texts_[number]);
      if (const auto offset = log_->append(record, {ack}))
        acknowledged_.push_back({offset->value, number});
    });
  }

  std::shared_ptr<StorageBackend> storage_;
  std::vector<std::string> texts_;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> acknowledged_;  // offset, number
  std::optional<Log> log_;
  std::uint64_t next_ = 0;
  std::uint64_t start_ = 0;
};

TEST_CASE("out of memory: whichever allocation fails, nothing acknowledged is lost",
          "[recovery][memory]") {
  const std::uint64_t failures = GENERATE(1u, 3u, 1000u);
  const bool files = GENERATE(false, true);
  const std::uint64_t step = (files ? 3 : 1) * sweep_step();
  CAPTURE(failures, files);
  std::uint64_t runs = 0;
  for (std::uint64_t after = 0;; after += step, ++runs) {
    CAPTURE(after);
    const TempDir directory;
    auto storage = files ? open_file_storage(directory.path(), false)
                         : Result<std::shared_ptr<StorageBackend>>(make_memory_storage());
    REQUIRE(storage);
    Host host(*storage);
    Shortage shortage(after, failures);
    host.work();
    const bool struck = shortage.struck();
    shortage.end();
    REQUIRE(host.check() == "");
    if (!struck) break;
  }
  CHECK(runs > swept(30));
}

TEST_CASE("out of memory: a roll that runs out of it does not fail the log", "[recovery][memory]") {
  const std::string value(small_segment / 2, '.');
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(after);
    Log log = open_log(make_memory_storage());
    REQUIRE(append_text(log, value));
    Shortage shortage(after, 1);
    (void)detail::guarded([&] { (void)append_text(log, value); });
    const bool struck = shortage.struck();
    shortage.end();
    REQUIRE(append_text(log, value));
    if (!struck) break;
  }
}

// What is wrong with the segments that an open log lists; empty if nothing is.
std::string difference_to_files(const Log& log, StorageBackend& storage) {
  const auto report = verify(storage);
  if (!report) return report.error().message();
  if (log.segments().size() != report->segments)
    return "it lists " + std::to_string(log.segments().size()) + " segments of " +
           std::to_string(report->segments);
  const auto found = log.find(Timestamp());
  return found ? std::string() : found.error().message();
}

TEST_CASE("out of memory: compaction that ran out of it changed nothing, or all that it says",
          "[recovery][memory][compaction]") {
  constexpr std::int64_t retention_ms = 24 * 3600 * 1000;
  Options options = small_log();
  options.compaction.emplace();
  std::uint64_t runs = 0;
  for (std::uint64_t after = 0;; ++after, ++runs) {
    CAPTURE(after);
    const auto storage = make_memory_storage();
    Keyed keyed(3, 10);
    std::optional<Log> log = open_log(storage, options);
    const auto fill = [&](std::size_t segments) {
      while (log->segments().size() < segments) REQUIRE(keyed.append(*log, 5, Ack::os));
    };
    fill(4);
    Shortage shortage(after, 1);
    try {
      (void)log->compact();
    } catch (const std::bad_alloc&) {
    }
    const bool struck = shortage.struck();
    shortage.end();
    REQUIRE(keyed.difference_to(*log, retention_ms, false) == "");
    fill(log->segments().size() + 2);
    const auto report = log->compact();
    INFO((report ? std::string() : report.error().message()));
    REQUIRE(report);
    keyed.passed(report->cleaned_offset.value, 0);
    REQUIRE(keyed.difference_to(*log, retention_ms, true) == "");
    REQUIRE(difference_to_files(*log, *storage) == "");
    log.reset();
    log = open_log(storage, options);
    REQUIRE(keyed.difference_to(*log, retention_ms, true) == "");
    if (!struck) break;
  }
  CHECK(runs > 30);
}

TEST_CASE("out of memory: a log can be opened, read and verified once there is memory again",
          "[recovery][memory]") {
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage);
    fill_segments(log, 4);
  }
  const auto access = GENERATE(Access::read_write, Access::read_only);
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(after);
    Shortage shortage(after, 1);
    std::uint64_t records = 0;
    try {
      Options options = small_log();
      options.access = access;
      auto log = Log::open(storage, options);
      if (log) {
        Reader reader = log->reader({0});
        for ([[maybe_unused]] const RecordView& record : reader) ++records;
      }
    } catch (const std::bad_alloc&) {
    }
    const bool struck = shortage.struck();
    shortage.end();
    const Log log = open_log(storage, read_only());
    REQUIRE(log.end_offset().value == read_values(log, {0}).size());
    if (!struck) {
      CHECK(records == log.end_offset().value);
      break;
    }
  }
}

TEST_CASE("out of memory: closing can be tried again", "[recovery][out_of_memory]") {
  const bool replicated = GENERATE(false, true);
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(replicated, after);
    const auto storage = make_memory_storage();
    const LoneReplica replica;
    const Options options = replicated ? replica.options() : small_log();
    Log log = open_log(storage, options);
    for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "record"));
    bool threw = false;
    Shortage shortage(after, 1);
    try {
      (void)log.close();
    } catch (const std::bad_alloc&) {
      threw = true;
    }
    const bool struck = shortage.struck();
    shortage.end();
    if (threw) REQUIRE(log.close());
    CHECK(replica.replicator->stops == (replicated ? 1 : 0));
    log = open_log(storage, options);  // which finds the lock free
    CHECK(log.end_offset() == Offset{10});
    if (!struck) break;
  }
}

TEST_CASE("out of memory: a log is destroyed without any, and nobody waits for it for ever",
          "[recovery][out_of_memory]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::atomic<bool> recording{false};
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::write || name.find(".idx") == name.npos) return;
    if (!recording.exchange(true)) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  });
  Options options = small_log();
  options.compaction.emplace();
  options.background = Background::thread;
  std::optional<Log> log = open_log(storage, options);
  const std::string text(900, 'x');
  while (!recording) REQUIRE(log->append({.key = bytes(text), .value = bytes(text)}, os_ack));
  Reader reader = log->reader(log->end_offset(), {.visible = Visible::durable});
  std::jthread waiting([&] {
    const auto there = reader.wait(std::chrono::seconds(60));
    CHECK(there.value_or(true));
  });
  std::this_thread::sleep_for(std::chrono::milliseconds(10));
  Shortage shortage(0, ~std::uint64_t{0});
  log.reset();
  shortage.end();
  const auto begin = std::chrono::steady_clock::now();
  waiting.join();
  CHECK(std::chrono::steady_clock::now() - begin < std::chrono::seconds(20));
}

TEST_CASE("out of memory: a log is destroyed without any, and leaves its readers no thread",
          "[recovery][out_of_memory]") {
  const auto token = std::make_shared<int>();  // each running thread has a copy
  set_thread_hook([weak = std::weak_ptr(token)](std::string_view) {
    thread_local const auto held = weak.lock();
  });
  Options options = small_log();
  options.background = Background::thread;
  std::optional<Log> log = open_log(make_memory_storage(), options);
  fill_segments(*log, 3);
  CHECK(comes_true([&] { return token.use_count() > 1; }));
  const Reader reader = log->reader(Offset{0});
  Shortage shortage(0, ~std::uint64_t{0});
  log.reset();
  shortage.end();
  CHECK(token.use_count() == 1);
  set_thread_hook({});
}

TEST_CASE("out of memory: a log is destroyed without any, and leaves its readers no timer",
          "[recovery][out_of_memory]") {
  const std::size_t mapped = detail::open_in_process.load();
  std::optional<Log> log = open_log(make_memory_storage());
  fill_segments(*log, 2);
  Reader reader = log->reader(Offset{0});
  REQUIRE(reader.advance());
  REQUIRE(detail::open_in_process.load() == mapped + 1);
  Shortage shortage(0, ~std::uint64_t{0});
  log.reset();
  shortage.end();
  CHECK(detail::open_in_process.load() == mapped);  // ending the timer empties the cache
}

TEST_CASE("out of memory: salvage takes little, however large a segment is",
          "[recovery][out_of_memory]") {
  const TempDir folder;
  Options options = small_log();
  options.segment_bytes = 32u << 20;
  std::string name;
  std::uint64_t records = 0;
  {
    Log log = open_log(folder.path(), options);
    const std::string text(100'000, 'x');
    while (log.segments().size() < 2) {
      REQUIRE(append_text(log, text));
      ++records;
    }
    name = log.segments().front().file;
    REQUIRE(log.close());
  }
  {
    std::fstream file(folder.path() / name, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(1'000'000);
    file.put('y');
  }
  largest_allocation = 0;
  const auto report = salvage(folder.path());
  CHECK(largest_allocation <= 4u << 20);
  REQUIRE(report);
  CHECK(report->records_kept == records - 1);
}

TEST_CASE("out of memory: refusing an append needs some, too", "[recovery][out_of_memory]") {
  Log log = open_log(make_memory_storage());
  const std::string large(2u << 20, 'x');
  Shortage shortage(0, 1);
  CHECK_THROWS_AS(append_text(log, large), std::bad_alloc);
}

TEST_CASE("out of memory: who reads beside a writer neither misses records nor invents any",
          "[recovery][memory]") {
  std::uint64_t runs = 0;
  for (std::uint64_t after = 0;; ++after, ++runs) {
    CAPTURE(after);
    const auto storage = make_memory_storage();
    Log log = open_log(storage, small_log());
    const auto append = [&log](int count) {
      for (int i = 0; i < count; ++i)
        REQUIRE(append_text(log, std::to_string(i) + std::string(900, '.')));
    };
    append(5);
    const Log other = open_log(storage, read_only());
    REQUIRE(other.end_offset() == log.end_offset());
    append(40);
    REQUIRE(log.tick());
    REQUIRE(log.truncate_prefix({20}));
    append(3);
    std::this_thread::sleep_for(std::chrono::milliseconds(21));  // until it looks at the manifest
    Shortage shortage(after, 1);
    (void)other.end_offset();
    const bool struck = shortage.struck();
    shortage.end();

    append(2);
    const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    do {
      REQUIRE(other.end_offset() <= log.end_offset());
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    } while (
        (other.end_offset() != log.end_offset() || other.start_offset() != log.start_offset()) &&
        std::chrono::steady_clock::now() < give_up);
    REQUIRE(other.start_offset() == Offset{20});
    REQUIRE(read_values(other, {20}) == read_values(log, {20}));
    if (!struck) break;
  }
  CHECK(runs > 10);
}

TEST_CASE("out of memory: a log that forgets lists the segments that it has, after the next try",
          "[recovery][out_of_memory]") {
  const bool truncates = GENERATE(false, true);
  CAPTURE(truncates);
  std::uint64_t runs = 0;
  for (std::uint64_t after = 0;; ++after, ++runs) {
    CAPTURE(after);
    const auto storage = make_memory_storage();
    Log log = open_log(storage);
    fill_segments(log, 6);
    REQUIRE(log.tick());
    Shortage shortage(after, 1);
    try {
      (void)log.truncate_prefix({30});
    } catch (const std::bad_alloc&) {
    }
    const bool struck = shortage.struck();
    shortage.end();
    if (truncates) REQUIRE(log.truncate_prefix({40}));
    REQUIRE(log.tick());
    REQUIRE(difference_to_files(log, *storage) == "");
    if (!struck) break;
  }
  CHECK(runs > 20);
}

TEST_CASE("out of memory: a failed sync of names is not forgotten", "[recovery][out_of_memory]") {
  const bool compacts = GENERATE(false, true);
  std::uint64_t runs = 0;
  for (std::uint64_t sync = 0;; ++sync) {
    bool failed = false;
    for (std::uint64_t after = 0; after < 8; ++after) {
      CAPTURE(compacts, sync, after);
      const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
      std::uint64_t syncs = ~std::uint64_t{0};  // until the one that fails
      storage->on_call([&](StorageOp op, std::string_view) {
        if (op != StorageOp::sync_names || syncs-- != 0) return;
        allocations_left = after;
        failures_left = 1;
      });
      Log log = open_log(storage);
      Keyed keyed(3, 10);
      while (log.segments().size() < 5) REQUIRE(keyed.append(log, 5, Ack::os));
      REQUIRE(log.sync());
      REQUIRE(log.tick());
      storage->inject({.ops = {StorageOp::sync_names}, .after = sync});
      syncs = sync;
      try {
        if (compacts)
          (void)log.compact();
        else
          (void)log.truncate_prefix(log.segments()[3].offsets.begin);
      } catch (const std::bad_alloc&) {
      }
      failures_left = 0;
      allocations_left = ~std::uint64_t{0};
      failed = syncs > sync;
      if (!failed) break;
      REQUIRE(fails_with(append_text(log, "more"), Errc::failed));
      ++runs;
    }
    if (!failed) break;
  }
  CHECK(runs >= (compacts ? 16 : 8));  // a trim syncs the directory only for its deletions
}

TEST_CASE("out of memory: a reader tells of damage once there is some again",
          "[recovery][out_of_memory]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  {
    Log log = open_log(storage);
    fill_segments(log, 3);
  }
  REQUIRE(storage->flip_bit("00000000000000000000.log", 8 * 6000));
  const Log log = open_log(storage, read_only());
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(after);
    Reader reader = log.reader({0});
    std::uint64_t errors = 0;
    std::uint64_t expected = 0;
    std::uint64_t holes = 0;
    Shortage shortage(after, 1);
    for (bool more = true; more;) {
      try {
        const auto next = reader.next();
        if (!next.has_value()) {
          ++errors;
        } else if (*next) {
          holes += (*next)->offset.value != expected;
          expected = (*next)->offset.value + 1;
        }
        more = !next.has_value() || *next;
      } catch (const std::bad_alloc&) {
      }
    }
    const bool struck = shortage.struck();
    shortage.end();
    REQUIRE(holes == 1);
    REQUIRE(errors == 1);
    REQUIRE(expected == log.end_offset().value);
    if (!struck) break;
  }
}

TEST_CASE("out of memory: a subscription goes on once there is some again",
          "[recovery][out_of_memory]") {
  Log log = open_log(make_memory_storage());
  fill_segments(log, 3);
  for (std::uint64_t after = 0; after < 8; ++after) {
    CAPTURE(after);
    std::atomic<std::uint64_t> seen{0};
    std::atomic<bool> in_order{true};
    const auto subscription = log.subscribe({0}, [&](const RecordView& record) {
      if (record.offset.value != seen) in_order = false;
      if (seen == 0) {
        allocations_left = after;  // of this thread
        failures_left = 1;
      }
      ++seen;
      return true;
    });
    REQUIRE(subscription);
    REQUIRE(comes_true([&] { return seen == log.end_offset().value || !subscription->active(); }));
    REQUIRE(subscription->status());
    REQUIRE(in_order);
  }
}

TEST_CASE("out of memory: an append that misses its sync stalls no named reader",
          "[recovery][out_of_memory]") {
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(after);
    Log log = open_log(make_memory_storage());
    REQUIRE(append_text(log, "first", {}));
    Reader worker = log.open_reader("worker").value();
    Shortage shortage(after, 1);
    (void)detail::guarded([&] { (void)append_text(log, "second", {}); });
    const bool struck = shortage.struck();
    shortage.end();
    if (!struck) break;
    (void)log.tick();
    while (worker.advance()) {
    }
    CHECK(worker.next_offset() == log.end_offset());
  }
}

TEST_CASE("out of memory: a handler that threw is not called again", "[recovery][out_of_memory]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(append_text(log, "x"));
  std::atomic<int> calls{0};
  const auto subscription = log.subscribe({0}, [&](const RecordView&) -> bool {
    ++calls;
    allocations_left = 0;
    failures_left = 100;
    throw std::bad_alloc();
  });
  REQUIRE(subscription);
  REQUIRE(comes_true([&] { return !subscription->active(); }));
  CHECK(calls == 1);
  CHECK(fails_with(subscription->status(), std::errc::operation_canceled));
}

}  // namespace
}  // namespace varve::test
