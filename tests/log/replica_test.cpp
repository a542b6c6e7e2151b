// What a replicated log does by itself: entries, the high watermark, its replica's state.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/run_codec.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

TEST_CASE("replica: readers see what was agreed on, and the rest when they ask", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "agreed", {}));
  replica.replicator->agrees = false;
  CHECK(append_text(log, "open").value() == Offset{1});
  CHECK(log.end_offset() == Offset{2});
  CHECK(log.high_watermark() == Offset{1});
  CHECK(read_values(log, {0}) == std::vector<std::string>{"agreed"});
  CHECK(read_values(log, {0}, {.visible = Visible::appended}) ==
        std::vector<std::string>{"agreed", "open"});
  REQUIRE(log.sync());
  CHECK(read_values(log, {0}, {.visible = Visible::durable}) == std::vector<std::string>{"agreed"});
  CHECK(fails_with(log.wait({1}, Ack::quorum, milliseconds(1)), Errc::timed_out));
  CHECK(log.wait({1}, Ack::disk, milliseconds(1)));
  replica.log().commit({2});
  CHECK(log.wait({1}, Ack::quorum, milliseconds(0)));
  CHECK(read_values(log, {0}) == std::vector<std::string>{"agreed", "open"});
}

TEST_CASE("replica: what is durable here is so before the replicas agree on it", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  replica.replicator->agrees = false;
  Log log = open_log(storage, replica.options());
  const Log other = open_log(storage, read_only());
  REQUIRE(append_text(log, "x", {Ack::disk}));
  for (const Log* one : {&std::as_const(log), &other}) {
    CHECK(one->wait({0}, Ack::disk, milliseconds(0)));
    CHECK(fails_with(one->wait({0}, Ack::quorum, milliseconds(0)), Errc::timed_out));
  }
  REQUIRE(append_text(log, "y", {Ack::os}));
  CHECK(fails_with(other.wait({1}, Ack::disk, milliseconds(0)), Errc::timed_out));
  std::atomic<bool> durable{false};
  std::thread waiter(
      [&] { durable = other.wait({1}, Ack::disk, std::chrono::seconds(20)).has_value(); });
  REQUIRE(log.sync());
  waiter.join();
  CHECK(durable);
}

TEST_CASE("replica: records keep their times, whenever they are stored", "[log][replica]") {
  const LoneReplica replica;
  Options options = replica.options();
  const auto clock = std::make_shared<SettableEnvironment>(1, 5000);
  options.environment = clock;
  Log log = open_log(make_memory_storage(), options);
  const Timestamp own(milliseconds(77));
  const std::vector<Record> batch{{.value = bytes("a")}, {.value = bytes("b"), .timestamp = own}};
  REQUIRE(log.append(batch));
  clock->set(4000);  // clocks are set back
  REQUIRE(append_text(log, "c"));
  std::vector<std::int64_t> times;
  for (const RecordView& record : log.reader({0}))
    times.push_back(record.timestamp.time_since_epoch().count());
  CHECK(times == std::vector<std::int64_t>{5000, 77, 5000});
}

TEST_CASE("replica: entries without records have their place among the others", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  std::vector<std::string> expected;
  {
    Log log = open_log(storage, replica.options());
    for (int i = 0; i < 60; ++i) {
      const std::string text = "entry " + std::to_string(i);
      const std::string more = text + "b";
      const std::vector<ReplicaEntry> own{control(text), control(more)};
      REQUIRE(replica.log().append(own));
      REQUIRE(append_text(log, std::string(700, 'x')));
      expected.insert(expected.end(), {"1:" + text, "1:" + text + "b", "1:1 records"});
    }
    CHECK(log.segments().size() > 2);
    CHECK(entries_of(replica.log()) == expected);
    CHECK(entries_of(replica.log(), 1) == expected);
    CHECK(read_values(log, {0}).size() == 60);
    REQUIRE(log.close());
  }
  Log log = open_log(storage, replica.options());
  CHECK(entries_of(replica.log()) == expected);
  const auto checked = verify(*storage);
  REQUIRE(checked);
  CHECK(checked->intact());
}

TEST_CASE("replica: entries without records may take any room", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  std::vector<std::string> expected;
  Log log = open_log(storage, replica.options());
  const Log other = open_log(storage, read_only());
  Reader reader = log.reader({0});
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 300; ++i) {
      expected.push_back("1:" + std::to_string(i) + std::string(200, 'c'));
      REQUIRE(replica.log().append(std::vector{control(expected.back().substr(2))}));
      if (i % 50 == 0) REQUIRE(replica.log().sync());
    }
    expected.push_back("1:1 records");
    REQUIRE(append_text(log, std::string(9000, 'x'), {}));
    REQUIRE(reader.advance());
    REQUIRE(verify(*storage).value().intact());
  }
  CHECK(log.segments().size() == 3);
  CHECK(entries_of(replica.log()) == expected);
  std::this_thread::sleep_for(std::chrono::milliseconds(25));
  CHECK(read_values(other, {0}) == std::vector<std::string>(3, std::string(9000, 'x')));
  REQUIRE(log.close());
  log = open_log(storage, replica.options());
  CHECK(entries_of(replica.log()) == expected);
}

const std::string large_body(200'000, 'x');

TEST_CASE("replica: the next segment is prepared ahead, also after one that got a larger file",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Options options = replica.options();
  options.background = Background::thread;
  Log log = open_log(storage, options);
  const std::vector<ReplicaEntry> entry{control(std::string_view(large_body).substr(0, 1000))};
  for (const std::uint64_t end : {small_segment * 3 / 4, small_segment * 3 / 2}) {
    while (log.segments().empty() || log.segments()[0].bytes < end)
      REQUIRE(replica.log().append(entry));
    CHECK(comes_true([&] { return storage->stat("spare.log").has_value(); }));
  }
  CHECK(log.segments().size() == 1);
}

TEST_CASE("replica: a segment that cannot be read does not get a larger file", "[log][replica]") {
  const TempDir directory;
  const LoneReplica replica;
  Log log = open_log(directory.path() / "log", replica.options());
  const std::string body(1000, 'c');
  for (int i = 0; i < 11; ++i) REQUIRE(replica.log().append(std::vector{control(body)}));
  REQUIRE(replica.log().sync());
  std::filesystem::resize_file(directory.path() / "log" / log.segments()[0].file, 8192);
  CHECK(fails_with(replica.log().append(std::vector{control(body)}), Errc::failed));
}

TEST_CASE("replica: entries may be larger than the segments asked for", "[log][replica]") {
  const LoneReplica roomy;
  Options options = roomy.options();
  options.segment_bytes = 1u << 20;
  Log from = open_log(make_memory_storage(), options);
  REQUIRE(roomy.log().append(std::vector{control("begin")}));
  for (const std::size_t bytes : {900'000u, 100u, 17'000u, 200'000u})
    REQUIRE(append_text(from, std::string(bytes, 'x'), {}));

  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  while (replica.log().end() != roomy.log().end()) {
    const auto read = roomy.log().read(replica.log().end(), 4u << 20);
    REQUIRE(read);
    REQUIRE(replica.log().append(read->entries));
  }
  replica.log().commit(replica.log().end().offset);
  CHECK(read_values(log, {0}) == read_values(from, {0}));
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
  log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "goes on", {}));
  CHECK(log.end_offset() == Offset{5});
}

TEST_CASE("replica: a roll out of a larger segment makes room for an entry that fitted there",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Options options = replica.options();
  options.segment_bytes = 16u << 20;
  Log log = open_log(storage, options);
  REQUIRE(append_text(log, "in a large segment", {}));
  REQUIRE(log.close());

  log = open_log(storage, replica.options());
  REQUIRE(replica.log().append(std::vector{control("small")}));
  REQUIRE(log.tick());
  REQUIRE(log.segments().size() == 1);
  REQUIRE(replica.log().append(std::vector{control(large_body)}));
  CHECK(log.segments().size() == 2);
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
}

TEST_CASE("replica: a log says from what time on it has records", "[log][replica]") {
  const auto clock = std::make_shared<SettableEnvironment>(1, 1000);
  const LoneReplica replica;
  Options options = replica.options();
  options.environment = clock;
  Log log = open_log(make_memory_storage(), options);
  std::vector<Timestamp> times{replica.log().end().time};  // after so many entries
  for (int i = 1; i < 60; ++i) {
    clock->set(1000 * i);
    REQUIRE(append_text(log, std::string(900, 'x')));
    times.push_back(replica.log().end().time);
  }
  replica.log().release(replica.log().end());
  REQUIRE(log.truncate_prefix({30}));
  const auto start = replica.log().start();
  REQUIRE(start);
  REQUIRE(start->index > 0);
  REQUIRE(log.segments().size() > 1);
  CHECK(start->time == times[start->index]);
}

TEST_CASE("replica: a body that is not what its check says is refused", "[log][replica]") {
  const LoneReplica replica;
  Log log = open_log(make_memory_storage(), replica.options());
  REQUIRE(append_text(log, "good"));
  auto read = replica.log().read({}, 1000);
  REQUIRE(read);
  ReplicaEntry entry = read->entries.front();
  REQUIRE(replica.log().append({&entry, 1}));
  ++entry.check;
  CHECK(fails_with(replica.log().append({&entry, 1}), Errc::corrupt));
  CHECK(log.end_offset() == Offset{2});
}

TEST_CASE("replica: its state survives what it was saved for", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  std::uint64_t seed = 0;
  std::string before;
  for (int i = 0; i < 30; ++i) {
    Log log = open_log(storage, replica.options());
    CHECK(text(replica.log().saved()) == before);
    before = "vote " + std::to_string(i) + std::string(static_cast<std::size_t>(i) * 100, '.');
    REQUIRE(replica.log().save(bytes(before)));
    REQUIRE(storage->cut_power({.seed = ++seed, .keep = 0.5}));
  }
  SECTION("one of its copies may be damaged") {
    REQUIRE(storage->flip_bit("REPLICA", 8 * (GENERATE(4096u, 20480u) + 40u)));
    Log log = open_log(storage, replica.options());
    CHECK(text(replica.log().saved()) == before);
  }
  SECTION("both may not") {
    REQUIRE(storage->flip_bit("REPLICA", 8 * (4096 + 40)));
    REQUIRE(storage->flip_bit("REPLICA", 8 * (20480 + 40)));
    CHECK(fails_with(Log::open(storage, replica.options()), Errc::corrupt, {"REPLICA"}));
  }
  SECTION("without it the replica takes no part") {
    REQUIRE(storage->lock());  // until then it is as dead as when the power went
    REQUIRE(storage->remove("REPLICA"));
    CHECK(fails_with(Log::open(storage, replica.options()), Errc::corrupt, {"REPLICA"}));
  }
}

TEST_CASE("replica: without its state it is salvaged, and is a log of its own then",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  for (int i = 0; i < 100; ++i) REQUIRE(append_text(log, std::string(1000, 'x'), {}));
  CHECK(verify(*storage).value().intact());
  if (GENERATE(true, false)) REQUIRE(log.close());
  Files files = copy_files(*storage);
  SECTION("which is missing") { files.erase("REPLICA"); }
  SECTION("which is cut short") { files.at("REPLICA").resize(20000); }
  SECTION("whose copies are damaged") {
    for (const std::uint64_t copy : {4096u, 20480u}) flip_bit(files.at("REPLICA"), 8 * (copy + 25));
  }
  const auto left = memory_with(files);
  REQUIRE(fails_with(Log::open(left, replica.options()), Errc::corrupt, {"REPLICA"}));
  const VerifyReport report = verify(*left).value();
  REQUIRE(report.damage.size() == 1);
  CHECK(report.damage[0].file == "REPLICA");
  const auto salvaged = salvage(*left);
  REQUIRE(salvaged);
  CHECK(salvaged->needed);
  CHECK(salvaged->records_kept == 100);
  CHECK(verify(*left).value().intact());
  CHECK_FALSE(salvage(*left).value().needed);
  Log own = open_log(left);
  CHECK(append_text(own, "more").value() == Offset{100});
  CHECK(read_values(own, {0}).size() == 101);
}

TEST_CASE("replica: a log is replicated from its beginning or never", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  {
    Log log = open_log(storage);
    REQUIRE(append_text(log, "alone"));
  }
  CHECK(fails_with(Log::open(storage, replica.options()), Errc::invalid_argument,
                   {"Options::replicator", "unreplicated records", "append them to a new log"}));
  const auto other = make_memory_storage();
  { Log log = open_log(other, replica.options()); }
  CHECK(fails_with(Log::open(other, small_log()), Errc::invalid_argument, {"replica"}));
  Options compacted = replica.options();
  compacted.compaction.emplace();
  CHECK(fails_with(Log::open(other, compacted), Errc::invalid_argument, {"compaction"}));
}

TEST_CASE("replica: another process reads what was agreed on", "[log][replica]") {
  const TempDir directory;
  const LoneReplica replica;
  Log log = open_log(directory.path(), replica.options());
  REQUIRE(append_text(log, "agreed", {}));
  replica.replicator->agrees = false;
  REQUIRE(append_text(log, "open", {}));
  const Log reader = open_log(directory.path(), read_only());
  CHECK(read_values(reader, {0}) == std::vector<std::string>{"agreed"});
  replica.log().commit({2});
  CHECK(reader.wait({1}, milliseconds(5000)));
  CHECK(read_values(reader, {0}) == std::vector<std::string>{"agreed", "open"});
}

TEST_CASE("replica: who only reads it cannot ask what is agreed on, nor compact it",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "agreed", {}));
  const Log other = open_log(storage, read_only());
  CHECK(log.read_barrier({}).value() == Offset{1});
  CHECK(fails_with(other.read_barrier({}), Errc::read_only, {"replica"}));
  CHECK(other.replication().role == Replication::Role::none);
  Log preview = open_log(storage, read_only());
  CHECK(fails_with(preview.compact({.dry_run = true}), Errc::invalid_argument, {"replica"}));
  const auto alone = make_memory_storage();
  Log of_its_own = open_log(alone);
  REQUIRE(append_text(of_its_own, "x"));
  CHECK(open_log(alone, read_only()).read_barrier({}).value() == Offset{1});
}

TEST_CASE("replica: what compression saves is counted as in any other log", "[log][replica]") {
  const LoneReplica replica;
  Options options = replica.options();
  options.codecs = {run_codec()};
  options.compression.codec = run_codec();
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(append_text(log, std::string(3000, 'x')));
  const Metrics metrics = log.metrics();
  CHECK(metrics.bytes_before_compression > 3000);
  CHECK(metrics.bytes_after_compression > 0);
  CHECK(metrics.bytes_after_compression < 300);
}

TEST_CASE("replica: a closed log takes nothing, whoever has its replicator by now",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log closed = open_log(storage, replica.options());
  REQUIRE(closed.close());
  const Log log = open_log(storage, replica.options());
  CHECK(fails_with(append_text(closed, "late"), Errc::closed));
  CHECK(log.end_offset() == Offset{0});
}

TEST_CASE("replica: a moment without descriptors is one without room", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  storage->inject({.ops = {StorageOp::open},
                   .times = ~std::uint64_t{0},
                   .error = std::make_error_code(std::errc::too_many_files_open)});
  const std::string text(1000, 'e');
  const std::vector entry{control(text)};
  Result<void> appended;
  for (int i = 0; i < 40 && appended; ++i) appended = replica.log().append(entry);
  CHECK(fails_with(appended, Errc::no_space));
  storage->clear_faults();
  CHECK(replica.log().append(entry));
  CHECK(replica.log().sync());
}

TEST_CASE("replica: who waits is woken by entries that a filling disk still took",
          "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "x"));
  const auto read = replica.log().read({}, 1);
  REQUIRE(read);
  const std::vector<ReplicaEntry> entries(600, read->entries.front());  // for more than a segment
  std::atomic<bool> waits{false}, woken{false};
  std::thread waiter([&] {
    waits = true;
    woken = log.wait({1}, Ack::os, std::chrono::hours(1)).has_value();
  });
  CHECK(comes_true([&] { return waits.load(); }));
  storage->inject({.ops = {StorageOp::allocate},
                   .times = ~std::uint64_t{0},
                   .error = make_error_code(Errc::no_space)});
  CHECK(fails_with(replica.log().append(entries), Errc::no_space));
  waiter.join();
  CHECK(woken);
}

TEST_CASE("replica: a changed bit does not show readers what is not agreed on", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "agreed", {}));
  replica.replicator->agrees = false;
  REQUIRE(append_text(log, "not agreed", {}));
  REQUIRE(log.close());
  Files files = copy_files(*storage);
  for (std::uint64_t bit = 0; bit < 8 * 24; ++bit) {
    CAPTURE(bit);
    flip_bit(files.at("REPLICA"), bit);
    if (bit % 7 == 0)  // who only reads it looks again for a while
      CHECK(open_log(memory_with(files), read_only()).high_watermark() <= Offset{1});
    CHECK(open_log(memory_with(files), replica.options()).high_watermark() <= Offset{1});
    flip_bit(files.at("REPLICA"), bit);
  }
}

TEST_CASE("replica: who cannot know what was agreed on is told, and sees no empty log",
          "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  REQUIRE(append_text(log, "agreed", {}));
  REQUIRE(log.close());
  Files files = copy_files(*storage);
  SECTION("as a bit has changed") { flip_bit(files.at("REPLICA"), 3); }
  SECTION("as the file is missing") { files.erase("REPLICA"); }
  const Log other = open_log(memory_with(files), read_only());
  Reader reader = other.reader({0});
  CHECK(fails_with(reader.next(), Errc::corrupt, {"REPLICA", "committed offset"}));
  CHECK(read_values(open_log(storage, read_only()), {0}) == std::vector<std::string>{"agreed"});
}

TEST_CASE("replica: readers in other processes never see what was taken back", "[log][replica]") {
  for (int round = 0; round < 5; ++round) {
    const auto storage = make_memory_storage();
    const LoneReplica replica;
    Log log = open_log(storage, replica.options());
    const std::string rest(1000, '.');
    for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "agreed" + rest, {}));
    const ReplicaPoint agreed = replica.log().end();
    replica.replicator->agrees = false;
    for (int i = 0; i < 10; ++i) REQUIRE(append_text(log, "old" + rest, {}));
    REQUIRE(log.segments().size() == 2);
    const Log other = open_log(storage, read_only());
    std::this_thread::sleep_for(milliseconds(25));
    CHECK(other.end_offset() == Offset{20});
    REQUIRE(replica.log().truncate(agreed.index));
    for (int i = 0; i < 20; ++i) REQUIRE(append_text(log, "new" + rest, {}));
    replica.log().commit(replica.log().end().offset);
    const auto values = read_values(other, {10});
    CHECK(std::count(values.begin(), values.end(), "new" + rest) ==
          static_cast<std::ptrdiff_t>(values.size()));
  }
}

}  // namespace
}  // namespace varve::test
