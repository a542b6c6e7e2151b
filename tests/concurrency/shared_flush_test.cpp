#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/varve.hpp"

namespace varve::test {
namespace {

// Returns false if a call fails, or returns before its record is durable.
bool append_durably(Log& log, int count) {
  for (int i = 0; i < count; ++i) {
    const bool by_sync = i % 3 == 0;
    const auto offset = append_text(log, std::string(i % 17 == 0 ? 3000 : 200, 'x'),
                                    by_sync ? os_ack : AppendOptions());
    if (!offset || (by_sync && !log.sync()) || log.durable_offset() <= *offset) return false;
  }
  return true;
}

TEST_CASE("shared flush: logs append, roll and close during write-backs", "[journal]") {
  const auto journal =
      varve::Journal::open(make_memory_storage(), {.write_back_bytes = 64u << 10,
                                                   .write_back_age = std::chrono::milliseconds(2),
                                                   .flush_bytes_max = 2000})
          .value();
  const Options options{.segment_bytes = small_segment, .journal = journal};
  const std::vector storages{make_memory_storage(), make_memory_storage(), make_memory_storage()};
  std::atomic<int> failures{0};
  {
    std::vector<std::jthread> threads;
    threads.reserve(storages.size());
    for (const auto& storage : storages) {
      threads.emplace_back([&] {
        for (int life = 0; life < 5; ++life) {
          Log log = Log::open(storage, options).value();
          const auto work = [&] { failures += append_durably(log, 100) ? 0 : 1; };
          const std::jthread second(work);
          const std::jthread third(work);
          work();
        }
      });
    }
  }
  CHECK(failures == 0);
  CHECK(journal->metrics().records_appended > 15);
  for (const auto& storage : storages)
    CHECK(read_values(Log::open(storage).value(), {0}).size() == 1500);
}

TEST_CASE("shared flush: a write-back that falls behind syncs logs in parallel", "[journal]") {
  std::atomic<bool> armed{false};
  std::atomic<bool> filled{false};
  std::atomic<int> syncs{0};
  std::atomic<bool> waited{false};
  std::atomic<bool> overlapped{false};
  const auto hook = [&](StorageOp op, std::string_view) {
    if (op != StorageOp::sync || !armed) return;
    const int number = ++syncs;
    if (number == 1) waited = comes_true([&] { return filled.load(); });
    if (number == 2) overlapped = comes_true([&] { return syncs > 2; });
  };
  const auto journal =
      varve::Journal::open(make_memory_storage(),
                           {.write_back_bytes = 64u << 10, .write_back_age = std::chrono::hours(1)})
          .value();
  Options options = small_log();
  options.journal = journal;
  std::vector<std::shared_ptr<FaultyStorage>> disks(24);
  std::vector<Log> logs;
  for (auto& disk : disks) {
    disk = std::make_shared<FaultyStorage>(make_memory_storage());
    disk->on_call(hook);
    logs.push_back(Log::open(disk, options).value());
    for (int i = 0; i < 3; ++i) REQUIRE(append_text(logs.back(), "direct", {}));
  }
  disks[9]->inject({.ops = {StorageOp::sync}});  // its record must stay in the journal
  armed = true;
  // One block of the journal each. With two, it would fill up, and appends would sync their logs.
  const std::string value(3000, 'x');
  for (Log& log : logs) REQUIRE(append_text(log, value, {}));
  filled = true;
  REQUIRE(journal->write_back());
  CHECK(waited);
  CHECK(overlapped);
  for (const auto& disk : disks) REQUIRE(disk->cut_power({.keep = 0}));
  logs.clear();
  for (const auto& disk : disks)
    CHECK(read_values(Log::open(disk, options).value(), {3}) == std::vector{value});
}

TEST_CASE("idle files: they may be closed while another thread uses the log", "[idle]") {
  const TempDir directory;
  Log log = Log::open(directory.path(), {.segment_bytes = small_segment}).value();
  const std::jthread closer([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::yield()) log.close_idle_files();
  });
  for (std::size_t round = 1; round <= 50; ++round) {
    REQUIRE(append_durably(log, 3));
    REQUIRE(read_values(log, {0}).size() == 3 * round);
  }
  CHECK(log.close());
}

}  // namespace
}  // namespace varve::test
