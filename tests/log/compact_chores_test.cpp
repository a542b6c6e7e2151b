// When a log is compacted, by whom, and what ends it.
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/comes_true.hpp"
#include "support/compacting.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "varve/snapshot.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

TEST_CASE("compaction: chores run a pass when one is due", "[compaction]") {
  struct Watching final : Observer {
    void on_compacted(const CompactionReport& report) override { reports.push_back(report); }
    std::vector<CompactionReport> reports;
  };
  Compacting bench;
  REQUIRE(bench.log->close());
  const auto watching = std::make_shared<Watching>();
  Options options = bench.options();
  options.observer = watching;
  options.compaction->min_lag = milliseconds(500);
  bench.log.emplace(open_log(bench.storage, options));
  bench.fill(5);
  REQUIRE(bench.log->tick());
  CHECK(watching->reports.empty());
  CHECK(bench.log->metrics().compaction_dirty_percent == 100);
  bench.pass_time(500);
  REQUIRE(bench.log->tick());
  REQUIRE(watching->reports.size() == 1);
  bench.keyed.passed(watching->reports[0].cleaned_offset.value, bench.now_ms);
  CHECK(bench.difference() == "");
  const Metrics metrics = bench.log->metrics();
  CHECK(metrics.compactions == 1);
  CHECK(metrics.compactions_failed == 0);
  CHECK(metrics.compaction_records_removed == watching->reports[0].records_removed);
  CHECK(metrics.compaction_bytes_removed > 0);
  CHECK(metrics.compaction_dirty_percent == 0);
  CHECK(metrics.compaction_key_map_bytes == watching->reports[0].key_map_bytes);
  REQUIRE(bench.log->tick());
  CHECK(bench.log->metrics().compactions == 1);
}

TEST_CASE("compaction: the background compacts by itself", "[compaction]") {
  struct Watching final : Observer {
    void on_compacted(const CompactionReport&) override {
      if (!told.exchange(true)) done.set_value();
    }
    std::promise<void> done;
    std::atomic<bool> told{false};
  };
  Compacting bench;
  REQUIRE(bench.log->close());
  const auto watching = std::make_shared<Watching>();
  Options options = bench.options();
  options.background = Background::thread;
  options.observer = watching;
  bench.log.emplace(open_log(bench.storage, options));
  bench.fill(5);
  REQUIRE(watching->done.get_future().wait_for(std::chrono::seconds(60)) ==
          std::future_status::ready);
  REQUIRE(bench.log->close());
  bench.open();
  CHECK(bench.difference(false) == "");
}

TEST_CASE("compaction: closing does not wait at the speed of the background", "[compaction]") {
  Compacting bench;
  REQUIRE(bench.log->close());
  Options options = bench.options();
  options.background = Background::thread;
  options.compaction->bytes_per_second = 1;  // it would take days
  bench.log.emplace(open_log(bench.storage, options));
  bench.fill(6);
  REQUIRE(bench.log->close());
  CHECK(files_ending(*bench.storage, ".compact") == 0);
  bench.open();
  CHECK(bench.log->recovery().clean);
  CHECK(bench.difference(false) == "");
}

TEST_CASE("compaction: closing ends what the host began", "[compaction]") {
  Compacting bench;
  bench.fill(6);
  std::promise<void> begun;
  std::atomic<bool> working{false};
  std::atomic<bool> told{false};
  Result<CompactionReport> answer = Errc::failed;
  std::thread host([&] {
    answer = bench.log->compact({.progress = [&](std::uint64_t, std::uint64_t) {
      working = true;
      if (!told.exchange(true)) begun.set_value();
      std::this_thread::sleep_for(milliseconds(20));
      working = false;
    }});
  });
  begun.get_future().wait();
  REQUIRE(bench.log->close());
  CHECK_FALSE(working);
  const Files files = copy_files(*bench.storage);
  host.join();
  CHECK(fails_with(answer, Errc::closed));
  CHECK(copy_files(*bench.storage) == files);
  bench.open();
  CHECK(bench.log->recovery().clean);
  CHECK(bench.difference(false) == "");
}

TEST_CASE("compaction: what is truncated meanwhile needs none", "[compaction]") {
  Compacting bench;
  bench.fill(6);
  bool truncated = false;
  const auto report = bench.log->compact({.progress = [&](std::uint64_t, std::uint64_t) {
    if (!std::exchange(truncated, true))
      REQUIRE(bench.log->truncate_prefix(bench.log->end_offset()));
  }});
  INFO((report ? std::string() : report.error().message()));
  CHECK(report);
}

TEST_CASE("compaction: a pass ends although segment after segment is forgotten meanwhile",
          "[compaction][retention]") {
  Compacting bench;
  bench.fill(30);
  const auto forget = [&](std::size_t count) {
    REQUIRE(bench.log->truncate_prefix(bench.log->segments()[count].offsets.begin));
  };
  std::uint64_t told = ~std::uint64_t{0};
  int while_writing = 0;
  const auto report = bench.log->compact({.progress = [&](std::uint64_t done, std::uint64_t) {
    if (done < std::exchange(told, done)) forget(1);  // whenever a pass begins
    if (files_ending(*bench.storage, ".compact") == 0) return;
    ++while_writing;
    if (while_writing == 1) forget(2);   // what was read, and what would be next
    if (while_writing == 10) forget(1);  // what was read long ago
  }});
  INFO((report ? std::string() : report.error().message()));
  REQUIRE(report);
  CHECK(while_writing > 10);
  CHECK(report->records_removed > 0);
  CHECK(report->segments_left_alone == 0);
  CHECK(bench.log->segments().size() < 10);
  CHECK(bench.log->metrics().compactions == 1);
  CHECK(bench.log->metrics().compactions_failed == 0);
  CHECK(files_ending(*bench.storage, ".compact") == 0);
  bench.keyed.passed(report->cleaned_offset.value, bench.now_ms);
  CHECK(bench.difference() == "");
  bench.compact();
  CHECK(bench.log->segments().size() == 2);
  CHECK(bench.difference() == "");
}

TEST_CASE("compaction: a snapshot that takes long keeps nobody from closing",
          "[compaction][snapshot]") {
  Compacting bench;
  REQUIRE(bench.log->close());
  Options options = bench.options();
  options.background = Background::thread;
  options.compaction->bytes_per_second = 0;
  options.compaction->max_lag = milliseconds(1);
  bench.log.emplace(open_log(bench.storage, options));
  bench.fill(6);
  bool closed = false;
  const auto to = make_memory_storage();
  (void)bench.log->snapshot(*to, {.progress = [&](std::uint64_t, std::uint64_t) {
    if (closed) return;
    bench.fill(8);  // there is more to compact
    std::this_thread::sleep_for(milliseconds(50));
    closed = bench.log->close().has_value();
  }});
  CHECK(closed);
}

TEST_CASE("compaction: min_lag is over for what a crash left, too, though nothing is appended",
          "[compaction]") {
  Compacting bench;
  bench.how.min_lag = milliseconds(500);
  bench.reopen();
  for (int i = 0; i < 3; ++i) REQUIRE(put(*bench.log, "key", "value"));
  REQUIRE(bench.log->sync());
  REQUIRE(bench.storage->cut_power({.seed = 1, .keep = 0.0}));
  bench.open();
  bench.pass_time(499);
  REQUIRE(bench.log->tick());
  CHECK(offsets_of(*bench.log).size() == 3);
  bench.pass_time(1);
  REQUIRE(bench.log->tick());
  CHECK(offsets_of(*bench.log) == std::vector<std::uint64_t>{2});
}

TEST_CASE("compaction: a snapshot of one log does not keep others from being compacted",
          "[compaction][snapshot]") {
  std::atomic<bool> filled = false;
  std::atomic<bool> asked = false;
  std::atomic<bool> begun = false;
  std::promise<void> holds_files;
  std::promise<bool> compacted_meanwhile;
  std::thread snapshot;
  Compacting copied;
  Compacting other;
  for (Compacting* const bench : {&copied, &other}) REQUIRE(bench->log->close());
  const auto is_compacted = [&] { return other.log->metrics().compactions > 0; };
  // The snapshot begins when a pass has, and takes until the other log was compacted.
  const auto take_snapshot = [&, told = false]() mutable {
    const auto to = make_memory_storage();
    (void)copied.log->snapshot(*to, {.progress = [&](std::uint64_t, std::uint64_t) {
      if (std::exchange(told, true)) return;
      holds_files.set_value();
      compacted_meanwhile.set_value(comes_true(is_compacted));
    }});
  };
  copied.storage->on_call([&](StorageOp, std::string_view name) {
    if (name.find(".compact") == std::string_view::npos || asked.exchange(true)) return;
    (void)comes_true([&] { return filled.load(); });
    snapshot = std::thread(take_snapshot);
    begun = true;
    holds_files.get_future().wait();
  });
  for (Compacting* const bench : {&copied, &other}) {
    Options options = bench->options();
    options.background = Background::thread;
    options.compaction->bytes_per_second = 0;
    bench->log.emplace(open_log(bench->storage, options));
  }
  copied.fill(6);
  filled = true;
  REQUIRE(comes_true([&] { return begun.load(); }));
  other.fill(6);
  CHECK(compacted_meanwhile.get_future().get());
  snapshot.join();
  CHECK(comes_true([&] { return copied.log->metrics().compactions > 0; }));
  CHECK(copied.log->metrics().compactions_failed == 0);
}

// ---- interrupted, and failing ------------------------------------------------------------------

TEST_CASE("compaction: chores try again later", "[compaction]") {
  Compacting bench;
  bench.fill(4);
  bench.storage->inject({.ops = {StorageOp::sync}, .name = ".compact", .times = 1000});
  CHECK(!bench.log->tick());
  CHECK(bench.log->tick());  // not at once
  CHECK(bench.log->metrics().compactions_failed == 1);
  CHECK(bench.log->metrics().compactions == 0);
}

TEST_CASE("compact: who asks for it does not wait at the speed of the background",
          "[log][compact]") {
  const auto storage = make_memory_storage();
  Options options = small_log();
  options.segment_bytes = 1u << 20;
  options.compaction =
      Compaction{.min_dirty_ratio = 0, .bytes_per_second = 10'000};  // takes minutes
  {
    Log log = open_log(storage, options);
    while (log.segments().size() < 5)
      REQUIRE(put(log, std::to_string(log.end_offset().value % 20), std::string(1000, 'x')));
    REQUIRE(log.close());
  }
  options.background = Background::thread;
  Log log = open_log(storage, options);
  std::this_thread::sleep_for(std::chrono::milliseconds(200));  // it has begun
  const auto begin = std::chrono::steady_clock::now();
  REQUIRE(log.compact());
  CHECK(std::chrono::steady_clock::now() - begin < std::chrono::seconds(30));
  CHECK(log.segments().front().bytes < 100'000);
}

}  // namespace
}  // namespace varve::test
