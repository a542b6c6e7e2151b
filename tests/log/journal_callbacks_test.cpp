#include <atomic>
#include <latch>
#include <memory>
#include <vector>

#include "support/comes_true.hpp"
#include "support/encoded.hpp"
#include "support/log_tools.hpp"
#include "varve/varve.hpp"

namespace varve::test::journal_callbacks {
namespace {

// The log has three records and a lease.
Log open_member(const std::shared_ptr<varve::Journal>& journal) {
  Options options = with_app_codec();
  options.background = Background::thread;
  options.journal = journal;
  Log log = open_log(make_memory_storage(), options);
  for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "direct", {}));
  return log;
}

Result<void> start_append(Log& log, bool submits, Offset end, SubmitHandler done) {
  if (!submits) return log.append_async({.value = bytes("x")}, {}, std::move(done));
  const Encoded encoded(Encoded::Pairs{{"key", "x"}});
  return log.submit(std::array{encoded.batch()}, end, Ack::disk, std::move(done));
}

TEST_CASE("journal: callback appends to many logs share a few syncs", "[journal]") {
  constexpr std::size_t count = 256;
  const bool submits = GENERATE(false, true);
  std::atomic<bool> held{false};
  std::atomic<std::size_t> durable{0};
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  disk->on_call([&](StorageOp op, std::string_view) {
    if (op == StorageOp::sync) held.wait(true);
  });
  const auto journal =
      varve::Journal::open(disk, {.write_back_bytes = 512u << 10, .background = Background::manual})
          .value();
  std::vector<Log> logs;
  while (logs.size() < count) logs.push_back(open_member(journal));

  const std::uint64_t before = disk->calls(StorageOp::sync);
  held = true;
  for (Log& log : logs) {
    CHECK(start_append(log, submits, {3}, [&](const Result<OffsetRange>& offsets) {
      if (offsets && log.durable_offset() >= offsets->end) ++durable;
    }));
  }
  CHECK(durable == 0);
  held = false;
  held.notify_all();
  REQUIRE(comes_true([&] { return durable == count; }));
  // A sync for each thread of the pool is possible. One for every eight logs would be 32.
  CHECK(disk->calls(StorageOp::sync) - before <= 16);
}

TEST_CASE("journal: each handler runs once and in order, however the log ends", "[journal]") {
  constexpr std::uint64_t end = 100;
  const bool submits = GENERATE(false, true);
  const int ending = GENERATE(0, 1, 2);  // later, by close(), or by a handler
  std::atomic<std::uint64_t> next{3};
  std::latch all_started(ending == 2 ? 1 : 0);
  const auto journal = varve::Journal::open(make_memory_storage()).value();
  auto log = std::make_unique<Log>(open_member(journal));
  for (std::uint64_t offset = 3; offset < end; ++offset) {
    CHECK(start_append(*log, submits, {offset}, [&, offset](const Result<OffsetRange>& offsets) {
      all_started.wait();
      const bool destroys = ending == 2 && offset == 3;
      next = offsets && offsets->begin.value == offset && next == offset ? offset + 1 : 0;
      if (destroys) log.reset();
    }));
  }
  if (ending == 1) CHECK(log->close());
  if (ending == 2) all_started.count_down();
  CHECK(comes_true([&] { return next == end; }));
  log.reset();
  CHECK(comes_true([&] { return journal.use_count() == 1; }));
}

}  // namespace
}  // namespace varve::test::journal_callbacks
