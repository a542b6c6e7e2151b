// Calls act after the appends that the log has accepted. Most logs here have no background thread,
// so nothing else writes the queue.
#include <atomic>
#include <future>
#include <map>
#include <thread>

#include "support/encoded.hpp"
#include "support/lone_replicator.hpp"
#include "varve/journal.hpp"

namespace varve::test {
namespace {

void queue_deposits(Log& log, int count, const SubmitHandler& done = {}) {
  for (int i = 0; i < count; ++i) log.append_async({.value = bytes("+1")}, {}, done).value();
}

Options options_of_kind(std::string_view kind) {
  Options options = with_app_codec();
  if (kind == "threaded") options.background = Background::thread;
  if (kind == "journaled") options.journal = varve::Journal::open(make_memory_storage()).value();
  if (kind == "replicated") options.replicator = std::make_shared<LoneReplicator>();
  return options;
}

TEST_CASE("order: each call acts after the queued appends", "[async][order]") {
  const std::string kind = GENERATE("manual", "threaded", "journaled", "replicated");
  CAPTURE(kind);
  std::atomic<std::uint64_t> handled = 0;
  Log log = open_log(make_memory_storage(), options_of_kind(kind));
  queue_deposits(log, 50, [&](const Result<OffsetRange>& range) {
    if (range && range->begin.value == handled) ++handled;
  });
  const Offset end{50};
  SECTION("append") { CHECK(append_text(log, "x").value() == end); }
  SECTION("sync") {
    REQUIRE(log.sync());
    CHECK(log.durable_offset() == end);
  }
  SECTION("checkpoint") {
    const Pin kept = log.pin(Offset{0}).value();
    REQUIRE(log.checkpoint(end, bytes("50")));
    CHECK(log.start_offset() == Offset{0});
    CHECK(log.end_offset() == end);
  }
  SECTION("roll") { CHECK(log.roll().value() == end); }
  SECTION("truncate_prefix") { CHECK(log.truncate_prefix(end)); }
  SECTION("pin") { CHECK(log.pin(end)); }
  SECTION("named pin") { CHECK(log.pin("outbox", end, {.this_replica_only = true})); }
  SECTION("read") { CHECK(log.read({49})); }
  SECTION("wait") { CHECK(log.wait({49}, Ack::disk, std::chrono::seconds(30))); }
  SECTION("read_barrier") { CHECK(log.read_barrier(std::chrono::seconds(30)).value() == end); }
  SECTION("subscribe") {
    CHECK(log.subscribe(end, [](const RecordView&) { return true; }));
  }
  SECTION("snapshot") { CHECK(log.snapshot(*make_memory_storage()).value().offsets.end == end); }
  if (kind != "threaded") CHECK(handled == 0);
  REQUIRE(log.close());
  CHECK(handled == 50);
}

TEST_CASE("order: an unreplicated log ends after its queued appends", "[async][order]") {
  std::atomic<int> stored = 0;
  Log log =
      open_log(make_memory_storage(),
               options_of_kind(GENERATE(as<std::string>(), "manual", "threaded", "journaled")));
  queue_deposits(log, 50, [&](const Result<OffsetRange>& range) { stored += range ? 1 : 0; });
  Offset end{50};
  SECTION("end_offset") { CHECK(log.end_offset() == end); }
  SECTION("high_watermark") { CHECK(log.high_watermark() == end); }
  SECTION("reader") { CHECK(read_values(log, {0}, {.visible = Visible::committed}).size() == 50); }
  SECTION("find") { CHECK(log.find(Timestamp::max()).value() == end); }
  SECTION("set_compaction") { CHECK(log.set_compaction(Compaction{})); }
  SECTION("truncate_suffix") {
    end = {GENERATE(0u, 20u)};
    CHECK(log.truncate_suffix(end));
  }
  SECTION("skip_to") {
    end = {70};
    CHECK(log.skip_to(end));
  }
  SECTION("submit") {
    const Encoded one(Encoded::Pairs{{"a", "1"}});
    CHECK(log.submit(std::vector{one.batch()}, end++, Ack::os));
  }
  REQUIRE(log.close());
  CHECK(log.end_offset() == end);
  CHECK(stored == 50);
}

TEST_CASE("order: a call from a handler acts after the queued appends", "[async][order]") {
  std::promise<Offset> durable;
  Log log = open_log(make_memory_storage(),
                     options_of_kind(GENERATE(as<std::string>(), "manual", "threaded", "journaled",
                                              "replicated")));
  queue_deposits(log, 1, [&](const auto&) {
    queue_deposits(log, 9);
    durable.set_value(log.sync() ? log.durable_offset() : Offset{0});
  });
  REQUIRE(log.tick());
  CHECK(durable.get_future().get() == Offset{10});
}

TEST_CASE("order: a call does not wait for a handler", "[async][order]") {
  std::promise<void> entered;
  std::promise<void> resume;
  Log log = open_log(make_memory_storage(), options_of_kind("threaded"));
  queue_deposits(log, 1, [&, resumed = resume.get_future().share()](const auto&) {
    entered.set_value();
    resumed.wait();
  });
  entered.get_future().wait();
  queue_deposits(log, 9);
  CHECK(log.sync());
  CHECK(log.durable_offset() == Offset{10});
  CHECK(log.tick());  // it leaves the handlers to the background thread
  resume.set_value();
}

TEST_CASE("order: threads that mix both kinds of append each keep their order", "[async][order]") {
  Log log = open_log(make_memory_storage(), options_of_kind("threaded"));
  const auto write = [&](char name) {
    for (int i = 0; i < 500; ++i) {
      const std::string value = name + std::to_string(i);
      if (i % 3 == 0)
        append_text(log, value).value();
      else
        log.append_async({.value = bytes(value)}, {}, {}).value();
    }
  };
  std::thread other(write, 'a');
  write('b');
  other.join();
  std::map<char, int> next;
  for (const std::string& value : read_values(log, {0}, {.visible = Visible::committed}))
    REQUIRE(std::stoi(value.substr(1)) == next[value[0]]++);
  CHECK(next == std::map<char, int>{{'a', 500}, {'b', 500}});
}

}  // namespace
}  // namespace varve::test
