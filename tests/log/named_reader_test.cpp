#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <latch>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/fork.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::test {
namespace named_reader_tests {

using namespace std::chrono_literals;

Options consumed(Options options = small_log()) {
  options.delete_consumed = true;
  return options;
}

std::uint64_t drain(Reader& reader) {
  std::uint64_t count = 0;
  while (reader.advance()) ++count;
  return count;
}

// A writer, and the log of its consumers: the writer itself, or a read-only one.
struct Queue {
  explicit Queue(bool outside) {
    if (outside) other.emplace(open_log(storage, read_only({.environment = clock})));
  }
  Log& consumer() { return other ? *other : writer; }
  Reader open(std::string_view name, const NamedReaderOptions& how = {}) {
    return consumer().open_reader(name, how).value();
  }
  void append(int count) {
    for (int i = 0; i < count; ++i) REQUIRE(append_text(writer, std::string(1000, 'x')));
  }
  Offset trimmed_start() {
    REQUIRE(writer.tick());
    return writer.start_offset();
  }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  Log writer = open_log(storage, [this] {
    Options options = consumed();
    options.environment = clock;
    return options;
  }());
  std::optional<Log> other{};
};

TEST_CASE("named reader: resumes at its last commit", "[log][named_reader]") {
  Queue queue(GENERATE(false, true));
  queue.append(10);
  {
    Reader reader = queue.open("a/b");
    CHECK(queue.writer.readers().value().at(0).offset == Offset{0});
    CHECK(fails_with(reader.commit({1}), Errc::invalid_argument));
    CHECK(drain(reader) == 10);
    REQUIRE(reader.commit({4}));
  }
  {
    Reader reader = queue.open("a/b", {.start = Offset{9}});
    CHECK(drain(reader) == 6);
    REQUIRE(reader.commit());
    queue.append(2);
    CHECK(reader.wait(30s).value());
    CHECK(drain(reader) == 2);
  }
  CHECK(queue.writer.open_reader("a/b").value().next_offset() == Offset{10});
  CHECK(queue.open("late", {.start = Offset{9}}).next_offset() == Offset{9});
  CHECK(queue.consumer().readers().value() == queue.writer.pins().value());
}

TEST_CASE("named reader: refuses bad names, offsets and logs", "[log][named_reader]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  Log outside = open_log(storage, read_only());
  CHECK(fails_with(log.reader({}).commit(), Errc::invalid_argument, {"open_reader"}));
  CHECK(fails_with(log.open_reader(""), Errc::invalid_argument));
  CHECK(fails_with(log.open_reader("a", {.expire_after = -1ms}), Errc::invalid_argument));
  CHECK(fails_with(outside.open_reader("a"), Errc::read_only, {"reader_pins"}));
  CHECK(fails_with(log.open_reader("a", {.start = Offset{1}}), Errc::offset_out_of_range));
  CHECK(log.readers().value().empty());
  Reader reader = log.open_reader("a").value();
  CHECK(outside.open_reader("b"));
  REQUIRE(log.close());
  CHECK(fails_with(reader.commit(), Errc::closed));
  CHECK(fails_with(log.open_reader("c"), Errc::closed));
}

TEST_CASE("named reader: unpin keeps the position of an open reader", "[log][named_reader]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, consumed());
  Log outside = open_log(storage, read_only());
  {
    const Reader reader = log.open_reader("a").value();
    CHECK(fails_with(log.unpin("a"), Errc::locked, {"'a' is in use"}));
    CHECK(fails_with(outside.unpin("a"), Errc::locked));
    CHECK(log.pins().value().size() == 1);
  }
  REQUIRE(log.unpin("a"));
  CHECK(log.pins().value().empty());
}

TEST_CASE("named reader: a commit restores a position whose file was deleted",
          "[log][named_reader]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, consumed());
  REQUIRE(append_text(log, "job", {}));
  Reader reader = log.open_reader("a").value();
  for (const FileEntry& file : storage->list().value())
    if (file.name.ends_with(".pin")) REQUIRE(storage->remove(file.name));
  REQUIRE(log.pins().value().empty());
  REQUIRE(reader.advance());
  REQUIRE(reader.commit({1}));
  CHECK(log.pins().value().at(0).offset == Offset{1});
}

TEST_CASE("named reader: few new names list the directory, and the limit holds",
          "[log][named_reader]") {
  struct Listings : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    Result<std::vector<FileEntry>> list() const override {
      ++count;
      return ForwardingStorage::list();
    }
    mutable std::size_t count = 0;
  };
  const auto storage = std::make_shared<Listings>(make_memory_storage());
  Log log = open_log(storage);
  for (std::size_t i = 0; i < named_pins_max; ++i) REQUIRE(log.open_reader(std::to_string(i)));
  CHECK(storage->count < named_pins_max / 16);
  CHECK(fails_with(log.open_reader("one more"), Errc::invalid_argument, {"limit"}));
}

TEST_CASE("named reader: a name has one user at a time", "[log][named_reader]") {
  const TempDir directory;
  const bool files = GENERATE(false, true);
  const auto storage = files ? open_file_storage(directory.path(), true).value()
                             : std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, consumed());
  Log outside = files ? open_log(directory.path(), read_only()) : open_log(storage, read_only());
  {
    const Reader first = log.open_reader("a").value();
    for (Log* second : {&log, &outside}) {
      CHECK(fails_with(second->open_reader("a"), Errc::locked, {"'a' is in use"}));
      CHECK(fails_with(second->remove_reader("a"), Errc::locked));
      CHECK(second->open_reader("b"));
      CHECK(second->unpin("b"));
    }
  }
  constexpr int rivals = 4;
  std::latch tried(rivals);
  std::atomic<int> winners = 0;
  std::vector<std::thread> threads(rivals);
  for (std::thread& thread : threads)
    thread = std::thread([&] {
      const auto opened = outside.open_reader("a");
      winners += opened ? 1 : 0;
      tried.arrive_and_wait();
    });
  for (std::thread& thread : threads) thread.join();
  CHECK(winners == 1);
}

TEST_CASE("named reader: a kill or a power loss frees the name", "[log][named_reader]") {
  const TempDir directory;
  Log log = open_log(directory.path(), consumed());
  const pid_t child = fork_process();
  if (child == 0) {
    Log outside = Log::open(directory.path(), read_only()).value();
    const Reader reader = outside.open_reader("a").value();
    for (;;) ::pause();
  }
  CHECK(comes_true([&] { return !log.readers().value().empty(); }));
  CHECK(fails_with(log.open_reader("a"), Errc::locked));
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  CHECK(log.open_reader("a"));

  Queue queue(false);
  std::optional<Reader> dead = queue.open("a");
  REQUIRE(queue.storage->cut_power({}));
  queue.writer = open_log(queue.storage);
  const Reader alive = queue.open("a");
  dead.reset();
  CHECK(fails_with(queue.writer.open_reader("a"), Errc::locked));
}

TEST_CASE("named reader: a commit skips no record that replaces those it read",
          "[log][named_reader]") {
  Queue queue(GENERATE(false, true));
  const bool noticed = GENERATE(false, true);
  queue.append(10);
  {
    Reader reader = queue.open("a");
    CHECK(drain(reader) == 10);
    REQUIRE(queue.writer.truncate_suffix({5}));
    queue.append(9);
    if (noticed) REQUIRE(comes_true([&] { return queue.consumer().end_offset() == Offset{14}; }));
    REQUIRE(reader.commit());
  }
  {
    Reader reader = queue.open("a");
    CHECK(drain(reader) == 9);
    REQUIRE(reader.commit());
  }
  CHECK(queue.open("a").next_offset() == Offset{14});
}

TEST_CASE("named reader: stays before damage", "[log][named_reader]") {
  Queue queue(false);
  queue.append(40);
  REQUIRE(queue.writer.roll());
  REQUIRE(queue.storage->flip_bit("00000000000000000000.log", std::uint64_t{8} * 11'000));
  Reader reader = queue.open("a");
  const std::uint64_t before = drain(reader);
  REQUIRE(before < 15);
  const OffsetRange lost = reader.status().error().damaged_offsets().value();
  CHECK(drain(reader) == 0);
  CHECK((lost.begin == Offset{before} && reader.next_offset() == lost.begin));
  CHECK(fails_with(reader.next_batch(), Errc::corrupt));
  CHECK(fails_with(reader.wait(1h), Errc::corrupt));
  CHECK(fails_with(reader.watch([](const Result<void>&) {}), Errc::corrupt));
  CHECK(fails_with(reader.commit(), Errc::corrupt));
  CHECK(fails_with(reader.commit(lost.end), Errc::invalid_argument));
  CHECK(reader.commit(lost.begin));
  SECTION("until it seeks") { reader.seek(lost.end); }
  SECTION("until the records are intact again") {
    REQUIRE(queue.storage->flip_bit("00000000000000000000.log", std::uint64_t{8} * 11'000));
  }
  drain(reader);
  CHECK(reader.commit());
  CHECK(queue.writer.readers().value().at(0).offset == Offset{40});
}

TEST_CASE("delete consumed: deletes what all readers and pins have passed", "[log][named_reader]") {
  Queue queue(GENERATE(false, true));
  queue.append(100);
  CHECK(queue.trimmed_start() == Offset{0});
  Reader fast = queue.open("fast");
  queue.open("abandoned");
  queue.open("expiring", {.start = Offset{30}, .expire_after = 1h});
  Pin pin = queue.writer.pin({60}).value();
  drain(fast);
  REQUIRE(fast.commit());
  const auto stops_before = [&](std::uint64_t offset) {
    const Offset start = queue.trimmed_start();
    return start <= Offset{offset} && queue.writer.segments().front().offsets.end > Offset{offset};
  };
  CHECK(stops_before(0));
  REQUIRE(queue.consumer().remove_reader("abandoned"));
  CHECK(stops_before(30));
  queue.clock->set(10'000'000);
  CHECK(stops_before(60));
  pin.move_to({100});
  CHECK(stops_before(99));
  CHECK(queue.open("new").next_offset() == queue.writer.start_offset());
  Reader expired = queue.open("expiring");
  CHECK(fails_with(expired.next(), Errc::offset_out_of_range));
}

TEST_CASE("delete consumed: an archive's pin holds records, but consumes none",
          "[log][named_reader]") {
  Queue queue(GENERATE(false, true));
  queue.append(100);
  REQUIRE(queue.consumer().pin("varve.archive", {60}));
  CHECK(queue.trimmed_start() == Offset{0});
  Reader worker = queue.open("worker");
  CHECK(drain(worker) == 100);
  REQUIRE(worker.commit());
  const Offset start = queue.trimmed_start();
  CHECK((start > Offset{0} && start <= Offset{60}));
}

TEST_CASE("delete consumed: follows a commit without a tick", "[log][named_reader]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, {.log_bytes_max = 256u << 10, .delete_consumed = true});
  Log outside = open_log(storage, read_only());
  Reader reader = (GENERATE(false, true) ? outside : log).open_reader("a").value();
  fill_segments(log, 5);
  drain(reader);
  REQUIRE(reader.commit());
  CHECK(comes_true([&] { return log.segments().size() == 1; }));
}

TEST_CASE("named reader: another process removes a pin that the writer set",
          "[log][named_reader]") {
  Queue queue(true);
  queue.append(100);
  REQUIRE(queue.writer.pin("old", {0}, {.expire_after = 1h}));
  queue.open("a", {.start = Offset{100}});
  REQUIRE(queue.consumer().remove_reader("old"));
  CHECK(queue.writer.readers().value().size() == 1);
  CHECK(!queue.consumer().find_pin("old").value());
  const Offset start = queue.trimmed_start();
  CHECK(start > Offset{80});
  SECTION("a reader takes the name again") { queue.open("old"); }
  SECTION("the writer does") { REQUIRE(queue.writer.pin("old", start)); }
  CHECK(queue.writer.find_pin("old").value().value().offset == start);
  CHECK(queue.writer.find_pin("old").value().value().expire_after == 0ms);
}

TEST_CASE("named reader: a commit passes no job that read as zeros", "[log][named_reader]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  REQUIRE(append_text(log, std::string(3000, 'x')));
  REQUIRE(log.roll());
  Reader reader = log.open_reader("a").value();
  const RecordView job = reader.next().value().value();
  std::filesystem::resize_file(directory.path() / "00000000000000000000.log", 4096);
  REQUIRE(text(*job.value).back() == '\0');
  if (GENERATE(false, true)) (void)reader.wait(0ms);
  CHECK(fails_with(reader.commit(), std::errc::io_error));
  CHECK(log.readers().value().at(0).offset == Offset{0});
}

}  // namespace named_reader_tests
}  // namespace varve::test
