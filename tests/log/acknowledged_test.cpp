// What readers see of records that wait for a sync, in the writer's process and in others.
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "journal_machine.hpp"
#include "support/comes_true.hpp"
#include "support/crash_copies.hpp"
#include "support/encoded.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/small_disk.hpp"
#include "support/temp_dir.hpp"
#include "varve/shared_reader.hpp"

namespace varve::test::acknowledged_tests {

using namespace std::chrono_literals;

// Returns the offset at which the reader has caught up.
std::uint64_t read_all(Reader& reader) {
  while (reader.advance()) {
  }
  REQUIRE(reader.status());
  return reader.next_offset().value;
}

std::uint64_t named_end(Log& log) {
  Reader reader = log.open_reader("worker").value();
  return read_all(reader);
}

std::uint64_t durable_end(const Log& log) {
  Reader reader = log.reader({}, {.visible = Visible::durable});
  return read_all(reader);
}

// Calls `action` just before the next sync of a segment.
void before_sync(FaultyStorage& disk, std::function<void()> action) {
  disk.on_call([next = std::make_shared<std::function<void()>>(std::move(action))](
                   StorageOp op, std::string_view name) {
    if (op == StorageOp::sync && name.ends_with(".log") && *next) std::exchange(*next, nullptr)();
  });
}

Options with_readers() {
  Options options = with_app_codec();
  options.reader_pins = true;
  return options;
}

// A writer whose first record has Ack::os, and the same log as another process sees it.
struct Queue {
  Queue() { REQUIRE(append_text(writer, "first")); }

  FaultyDisk disk = make_faulty_disk();
  Log writer = open_log(disk, with_readers());
  Log outside = open_log(disk, read_only(with_app_codec()));
};

TEST_CASE("named reader: gets no record before its sync", "[log][acknowledged]") {
  Queue queue;
  const std::string job(GENERATE(10U, 5000U), 'x');
  std::pair<std::uint64_t, std::uint64_t> seen;
  before_sync(*queue.disk, [&] {
    for (int i = 0; i < 20; ++i) REQUIRE(append_text(queue.writer, std::string(1000, 'y')));
    seen = {named_end(queue.writer), named_end(queue.outside)};
  });
  SECTION("append") { REQUIRE(append_text(queue.writer, job, {})); }
  SECTION("append_async") {
    REQUIRE(queue.writer.append_async({.value = bytes(job)}, {}, {}));
    CHECK(queue.writer.end_offset() == Offset{2});
    CHECK((named_end(queue.writer) == 1 && named_end(queue.outside) == 1));
    REQUIRE(queue.writer.tick());
  }
  SECTION("submit") {
    REQUIRE(Encoded({{"key", job}}).submit(queue.writer, Ack::disk));
    REQUIRE(queue.writer.tick());
  }
  CHECK((seen.first == 1 && seen.second == 1));
  CHECK((named_end(queue.writer) == 22 && named_end(queue.outside) == 22));
}

TEST_CASE("point read: waits for the sync of its record", "[log][acknowledged]") {
  Queue queue;
  REQUIRE(queue.writer.append_async({.value = bytes("second")}, {}, {}));
  CHECK(queue.writer.end_offset() == Offset{2});
  CHECK(fails_with(queue.writer.wait({1}, 0ms), Errc::timed_out));
  CHECK(read_values(queue.writer, {0}, {.visible = Visible::committed}).size() == 2);
  CHECK(queue.writer.read({1}).value().value == "second");
  CHECK(queue.writer.durable_offset() == Offset{2});
}

TEST_CASE("reader: a new one reaches the end that its caller has learnt", "[log][acknowledged]") {
  const bool newest_first = GENERATE(false, true);
  Queue queue;
  Log& log = queue.writer;
  REQUIRE(log.append_async({.value = bytes("second")}, {}, {}));
  CHECK(read_values(log, {0}, {.until = Offset{1}}).size() == 1);
  Offset end;
  SECTION("from end_offset") { end = log.end_offset(); }
  SECTION("from high_watermark") { end = log.high_watermark(); }
  SECTION("from an append") { end = log.append("third", {.ack = Ack::os}).value() + 1; }
  if (newest_first) {
    Reader newest = log.reader(offset_max, {.newest_first = true});
    REQUIRE(newest.advance());
    CHECK(newest.record().offset + 1 == end);
  } else {
    CHECK(read_values(log, {0}).size() == end.value);
  }
  CHECK(log.durable_offset() >= Offset{2});
}

TEST_CASE("reader: a scan that a slow sync would shorten fails, and can be continued",
          "[log][acknowledged]") {
  const bool newest_first = GENERATE(false, true);
  Queue queue;
  Log& log = queue.writer;
  std::promise<void> syncs;
  std::promise<void> resume;
  before_sync(*queue.disk, [&, resumed = resume.get_future().share()] {
    syncs.set_value();
    resumed.wait();
  });
  auto appended =
      std::async(std::launch::async, [&] { return log.append("second", {.ack = Ack::disk}); });
  syncs.get_future().wait();
  const Offset end = log.end_offset();
  Reader reader = log.reader(newest_first ? end : Offset{1}, {.newest_first = newest_first});
  for (int attempt = 0; attempt < 2; ++attempt) {
    CHECK_FALSE(reader.advance());
    CHECK((!reader.status() && reader.status().error() == Errc::timed_out));
  }
  resume.set_value();
  REQUIRE(appended.get());
  CHECK(reader.wait(1h).value());
  REQUIRE(reader.advance());
  CHECK(reader.record().offset == Offset{1});
}

TEST_CASE("reader: conditional appends lose no update of other threads", "[log][acknowledged]") {
  const TempDir dir;
  Log log = Log::open(dir.path() / "counter").value();
  REQUIRE(log.append("0"));
  const auto count = [&] {
    int last = 0;
    for (const RecordView& record : log.reader({}))
      last = std::stoi(std::string(text(*record.value)));
    return last;
  };
  const auto add_ten = [&] {
    for (int added = 0; added < 10;) {
      const Offset end = log.end_offset();
      if (log.append(std::to_string(count() + 1), {.expected_end = end})) ++added;
    }
  };
  std::future<void> others[] = {std::async(std::launch::async, add_ten),
                                std::async(std::launch::async, add_ten)};
  add_ten();
  for (std::future<void>& other : others) other.get();
  CHECK(count() == 30);
}

TEST_CASE("reader: gets what a killed writer has left on a read-only file system",
          "[log][acknowledged]") {
  Queue queue;
  REQUIRE(queue.writer.append_async({.value = bytes("second")}, {}, {}));
  CHECK(queue.writer.end_offset() == Offset{2});
  const auto left = std::make_shared<FaultyStorage>(memory_with(copy_files(*queue.disk)));
  left->inject({.ops = {StorageOp::sync},
                .times = 1000,
                .error = std::make_error_code(std::errc::read_only_file_system)});
  CHECK(read_values(open_log(left, read_only(with_app_codec())), {0}).size() == 2);
}

// A queue that has refused an append, and whose worker has caught up since. So the next append fails
// once, makes room, and is tried again.
struct FullQueue {
  explicit FullQueue(Errc refusal) {
    Options options = with_readers();
    options.delete_consumed = true;
    if (refusal == Errc::full) options.log_bytes_max = std::uint64_t{4} * options.segment_bytes;
    writer = open_log(disk, options);
    Reader worker = writer->open_reader("worker").value();
    Result<Offset> appended = Offset{};
    while (appended) appended = append_text(*writer, job);
    REQUIRE(appended.error() == refusal);
    REQUIRE(writer->sync());
    end = read_all(worker);
    REQUIRE(worker.commit());
    outside = open_log(disk, read_only(with_app_codec()));
  }

  // How many later records the readers of both processes get.
  std::uint64_t shown() const {
    return read_values(*writer, {end}, {.visible = Visible::acknowledged}).size() +
           read_values(*outside, {end}, {.visible = Visible::acknowledged}).size();
  }

  const std::string job = std::string(3000, 'x');
  FaultyDisk disk = std::make_shared<FaultyStorage>(
      std::make_shared<SmallDisk>(make_memory_storage(), 256U << 10U));
  std::optional<Log> writer;
  std::optional<Log> outside;
  std::uint64_t end = 0;
};

TEST_CASE("named reader: gets no record before its sync, on a full log or disk",
          "[log][acknowledged]") {
  const Errc refusal = GENERATE(Errc::full, Errc::no_space);
  const bool sync_fails = GENERATE(false, true);
  CAPTURE(refusal, sync_fails);
  FullQueue queue(refusal);
  Log& writer = *queue.writer;
  std::optional<std::uint64_t> shown_early;
  queue.disk->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::sync || !name.ends_with(".log") || shown_early) return;
    if (writer.metrics().end_offset == queue.end) return;  // it is still making room
    shown_early = queue.shown();
    if (sync_fails) queue.disk->inject({.ops = {StorageOp::sync}});
  });
  bool is_acknowledged = false;
  const auto done = [&](const Result<OffsetRange>& range) { is_acknowledged = bool(range); };
  SECTION("append") { is_acknowledged = append_text(writer, queue.job, {}).has_value(); }
  SECTION("append_async") { REQUIRE(writer.append_async({.value = bytes(queue.job)}, {}, done)); }
  SECTION("submit") { REQUIRE(Encoded({{"key", queue.job}}).submit(writer, Ack::disk, done)); }
  (void)writer.tick();
  queue.disk->on_call({});
  CHECK(shown_early == 0U);
  CHECK(is_acknowledged == !sync_fails);
  CHECK(queue.shown() == (sync_fails ? 0U : 2U));
  const Log recovered = open_log(copy_after_power_loss(*queue.disk, {.keep = 0}), with_readers());
  CHECK(recovered.end_offset().value == queue.end + (sync_fails ? 0U : 1U));
}

TEST_CASE("named reader: a later sync hides no record with Ack::os", "[log][acknowledged]") {
  Queue queue;
  REQUIRE(queue.writer.append_async({.value = bytes("second")}, os_ack, {}));
  CHECK(queue.writer.end_offset() == Offset{2});
  std::uint64_t seen = 0;
  before_sync(*queue.disk, [&] { seen = named_end(queue.writer) + named_end(queue.outside); });
  REQUIRE(queue.writer.wait({1}, Ack::disk, 1h));
  CHECK(seen == 4);
}

TEST_CASE("named reader: the sync wakes whoever waits", "[log][acknowledged]") {
  Queue queue;
  Log& log = GENERATE(false, true) ? queue.outside : queue.writer;
  Reader waiter = log.open_reader("waiter", {.start = Offset{1}}).value();
  const Reader watcher = log.open_reader("watcher", {.start = Offset{1}}).value();
  SharedReader pool(log.open_reader("pool", {.start = Offset{1}}).value());
  REQUIRE(queue.writer.append_async({.value = bytes("job")}, {}, {}));
  REQUIRE(queue.writer.end_offset() == Offset{2});
  std::atomic<bool> watched{false};
  const Watch watch = watcher.watch([&](const Result<void>& ok) { watched = bool(ok); }).value();
  auto waited = std::async(std::launch::async, [&] { return waiter.wait(1h).value(); });
  auto taken = std::async(std::launch::async, [&] { return pool.take(1h).value(); });
  CHECK(waited.wait_for(50ms) == std::future_status::timeout);
  CHECK((taken.wait_for(0ms) == std::future_status::timeout && !watched));
  REQUIRE((GENERATE(false, true) ? queue.writer.close() : queue.writer.tick()));
  CHECK(waited.get());
  CHECK(taken.get().value().value == "job");
  CHECK(comes_true([&] { return watched.load(); }));
}

TEST_CASE("named reader: a journal's sync releases the record", "[log][acknowledged]") {
  shared_journal::Machine machine;
  Log& writer = machine.join("jobs", with_readers());
  Log outside = open_log(machine.disk("jobs"), read_only());
  Reader waiter = writer.open_reader("waiter", {.start = Offset{3}}).value();
  REQUIRE(writer.append_async({.value = bytes("job")}, {}, {}));
  CHECK((writer.end_offset() == Offset{4} && named_end(writer) == 3 && named_end(outside) == 3));
  auto waited = std::async(std::launch::async, [&] { return waiter.wait(1h).value(); });
  CHECK(waited.wait_for(50ms) == std::future_status::timeout);
  REQUIRE(writer.tick());
  CHECK((waited.get() && named_end(outside) == 4 && durable_end(outside) == 4));
}

TEST_CASE("named reader: syncs what a killed writer has left", "[log][acknowledged]") {
  Queue queue;
  FaultyDisk left;
  const bool cuts_power = GENERATE(false, true);
  before_sync(*queue.disk, [&] {
    REQUIRE(append_text(queue.writer, "behind the job"));
    left = cuts_power ? copy_after_power_loss(*queue.disk, {.keep = 1})
                      : queue.disk->copy_after_kill(make_memory_storage()).value();
  });
  REQUIRE(append_text(queue.writer, "job", {}));
  Log log = open_log(left, read_only());
  CHECK(read_values(log, {}, {.visible = Visible::committed}).size() == 3);
  CHECK(left->calls(StorageOp::sync) == 0);
  SECTION("read") { CHECK(named_end(log) == 3); }
  SECTION("durable") { CHECK(durable_end(log) == 3); }
  SECTION("without its log") {
    Reader reader = open_log(left, read_only()).reader({});
    CHECK(read_all(reader) == 3);
  }
  SECTION("watch") {
    std::promise<bool> ready;
    const auto handler = [&](const Result<void>& ok) { ready.set_value(bool(ok)); };
    const Watch watch = log.watch({2}, handler).value();
    CHECK(ready.get_future().get());
  }
  CHECK(open_log(copy_after_power_loss(*left, {.keep = 0})).end_offset() == Offset{3});
}

TEST_CASE("named reader: never gets a record whose sync has failed", "[log][acknowledged]") {
  Queue queue;
  REQUIRE(queue.writer.sync());
  Reader worker = queue.outside.open_reader("outside").value();
  queue.disk->inject({.ops = {StorageOp::sync}});
  REQUIRE(!append_text(queue.writer, "lost", {}));
  CHECK(read_all(worker) == 1);
  (void)queue.writer.close();
  CHECK(read_all(worker) == 1);
  CHECK(queue.outside.end_offset() == Offset{2});  // the page cache still has it
  queue.writer = open_log(queue.disk, with_readers());
  REQUIRE(append_text(queue.writer, "new"));
  REQUIRE(worker.wait(1h).value());
  CHECK(text(worker.next().value().value().value.value()) == "new");
}

TEST_CASE("durable reader: another process gets all that is durable", "[log][acknowledged]") {
  const TempDir dir;
  Log writer = open_log(dir.path());
  const Log early = open_log(dir.path(), read_only());
  for (int i = 0; i < 20; ++i) REQUIRE(append_text(writer, "order", {}));
  for (int i = 0; i < 5; ++i) {
    REQUIRE(append_text(writer, std::string(5000, 'm')));
    const Log late = open_log(dir.path(), read_only());
    CHECK(late.durable_offset() == writer.durable_offset());
    CHECK(durable_end(early) == writer.durable_offset().value);
  }
}

TEST_CASE("held mark: counts the offsets from it to the end", "[log][acknowledged]") {
  const std::uint64_t end = GENERATE(std::uint64_t{5}, (std::uint64_t{1} << 40) + 2);
  CHECK(detail::held_count(detail::held_mark_of(end - 4), end) == 4);
  CHECK(detail::held_count(detail::held_mark_of(end), end) == 0);
  CHECK(detail::held_count(detail::held_mark_of(end + 3), end) == 0);
  CHECK(detail::held_count(detail::no_held_mark, end) == 0);
}

}  // namespace varve::test::acknowledged_tests
