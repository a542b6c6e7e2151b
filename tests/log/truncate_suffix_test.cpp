#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lost_manifest.hpp"
#include "support/run_codec.hpp"
#include "support/storage_files.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace truncate_suffix_tests {

using namespace std::chrono_literals;

// Appends batches of five records whose values are `tag`, the offset and padding.
void append_tagged(Log& log, const std::string& tag, int batches, std::size_t padding = 300) {
  while (batches-- > 0) {
    varve::Batch batch;
    for (std::uint64_t i = 0; i < 5; ++i)
      batch.add(tag + std::to_string(log.end_offset().value + i) + std::string(padding, '.'));
    REQUIRE(log.append(batch, os_ack));
  }
}

TEST_CASE("truncate_suffix: a read-only log ignores a dropped segment that was rewritten",
          "[log][suffix]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  append_tagged(log, "kept", 1);
  REQUIRE(log.roll());
  append_tagged(log, "old", 1);
  REQUIRE(log.truncate_suffix({7}));  // rewrites the second segment

  std::shared_ptr<FaultyStorage> killed;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::remove && name.ends_with("5.log") && !killed)
      killed = storage->copy_after_kill(make_memory_storage()).value();
  });
  REQUIRE(log.truncate_suffix({5}));
  storage->on_call({});
  REQUIRE(killed);
  CHECK(open_log(killed, {.access = Access::read_only}).end_offset() == Offset{5});
}

TEST_CASE("truncate_suffix: keeps exactly the records below the new end", "[log][suffix]") {
  Options options = small_log();
  if (GENERATE(false, true)) options.compression.codec = run_codec();
  const auto original = make_memory_storage();
  {
    Log log = open_log(original, options);
    for (int segment = 0; segment < 3; ++segment) {
      REQUIRE(log.roll());
      append_tagged(log, "old", 3);
    }
    REQUIRE(log.truncate_prefix({2}));
  }
  const Files files = copy_files(*original);
  for (std::uint64_t end = 2; end < 45; ++end) {
    CAPTURE(end);
    const auto storage = make_memory_storage();
    write_files(*storage, files);
    Log log = open_log(storage, options);
    auto expected = read_values(log, {2}, {.until = Offset{end}});
    const Epoch epoch = log.epoch();
    REQUIRE(log.truncate_suffix({end}));
    CHECK(log.durable_offset() == Offset{end});
    CHECK(append_text(log, "new").value() == Offset{end});
    expected.emplace_back("new");
    CHECK(log.read({end}).value().epoch > epoch);
    CHECK(read_values(log, {2}) == expected);
    REQUIRE(log.close());
    CHECK(verify(*storage).value().intact());
    CHECK(open_log(storage, options).recovery().unknown_files.empty());
    lose_manifest(*storage);
    CHECK(salvage(*storage).value().lost.size() == 1);
    CHECK(read_values(open_log(storage, options), {2}) == expected);
  }
}

TEST_CASE("truncate_suffix: a refusal changes nothing", "[log][suffix]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  append_tagged(log, "old", 4);
  REQUIRE(log.truncate_prefix({2}));
  const Epoch epoch = log.epoch();
  CHECK(fails_with(log.truncate_suffix({1}), Errc::offset_out_of_range, {"from 2 to 20"}));
  CHECK(fails_with(log.truncate_suffix({21}), Errc::offset_out_of_range));
  CHECK(log.truncate_suffix({20}));
  CHECK(fails_with(open_log(storage, read_only()).truncate_suffix({5}), Errc::read_only));
  for (const char* file : {".compact", "MANIFEST"}) {
    storage->inject({.ops = {StorageOp::write},
                     .name = file,
                     .times = 100,
                     .error = std::make_error_code(std::errc::no_space_on_device)});
    CHECK(fails_with(log.truncate_suffix({7}), Errc::no_space));
    storage->clear_faults();
  }
  CHECK(log.epoch() == epoch);
  CHECK(append_text(log, "x", {Ack::disk}).value() == Offset{20});
  REQUIRE(log.roll());
  REQUIRE(log.compact());
  CHECK(fails_with(log.truncate_suffix({7}), Errc::invalid_argument, {"compaction", "21"}));
  CHECK(read_values(log, {2}).size() == 19);
}

TEST_CASE("truncate_suffix: leaves snapshots and views intact, and lowers pins", "[log][suffix]") {
  const TempDir dir;
  Log log = open_log(dir.path() / "log");
  append_tagged(log, "old", 30);
  const auto values = read_values(log, {0});
  REQUIRE(log.snapshot(dir.path() / "copy", {.share = true}).value().shared > 0);
  REQUIRE(log.pin("consumer", {100}));
  const Pin pin = log.pin({90}).value();
  Reader reader = log.reader({10});
  const RecordView view = *reader.next().value();

  REQUIRE(log.truncate_suffix({7}));
  append_tagged(log, "new", 30);
  CHECK(text(*view.value) == values[10]);
  CHECK(read_values(open_log(dir.path() / "copy"), {0}) == values);
  CHECK(log.find_pin("consumer").value()->offset == Offset{7});
  CHECK(pin.offset() == Offset{7});
}

TEST_CASE("truncate_suffix: readers never mix removed and new records", "[log][suffix]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  append_tagged(log, "old", 4, 0);
  const Log other = open_log(storage, read_only());
  const Log& source = GENERATE(false, true) ? other : log;
  Reader before = source.reader({0});
  Reader after = source.reader({12});
  REQUIRE(before.advance());
  REQUIRE(after.advance());

  REQUIRE(log.truncate_suffix({3}));
  append_tagged(log, "new", 5, 0);
  REQUIRE(comes_true([&] { return source.end_offset() == Offset{28}; }));
  CHECK(source.durable_offset() == Offset{3});
  for (const char* value : {"old1", "old2", "new3"})
    CHECK(text(*before.next().value()->value) == value);
  CHECK(fails_with(after.next(), Errc::offset_out_of_range, {"truncated at offset 3"}));
  CHECK(fails_with(after.next_batch(), Errc::offset_out_of_range));
  after.seek({12});
  CHECK(text(*after.next().value()->value) == "new12");
}

TEST_CASE("truncate_suffix: wakes those who wait beyond the new end", "[log][suffix]") {
  Log log = open_log(make_memory_storage());
  append_tagged(log, "old", 1, 0);
  std::string seen;
  const auto collect = [&](const RecordView& record) {
    seen += std::string(text(*record.value)) + " ";
    return true;
  };
  Subscription rewinds = log.subscribe({3}, collect, {.skip_lost = true}).value();
  const Subscription ends = log.subscribe({5}, [](const RecordView&) { return true; }).value();
  Reader reader = log.reader({5});
  Result<bool> waited = false;
  std::jthread waiter([&] { waited = reader.wait(10min); });
  CHECK(comes_true([&] { return rewinds.next_offset() == Offset{5}; }));
  std::this_thread::sleep_for(50ms);

  REQUIRE(log.truncate_suffix({2}));
  waiter.join();
  CHECK(fails_with(waited, Errc::offset_out_of_range));
  REQUIRE(comes_true([&] { return !ends.active(); }));
  CHECK(fails_with(ends.status(), Errc::offset_out_of_range, {"truncated"}));
  REQUIRE(append_text(log, "new2"));
  REQUIRE(comes_true([&] { return rewinds.next_offset() == Offset{3}; }));
  rewinds.stop();
  CHECK(seen == "old3 old4 new2 ");
}

TEST_CASE("truncate_suffix: runs beside appends and readers", "[log][suffix]") {
  const auto storage = make_memory_storage();
  Options options = small_log();
  options.background = Background::thread;
  Log log = open_log(storage, options);
  std::atomic<int> errors{0};
  {
    std::vector<std::jthread> threads;
    for (const Ack ack : {Ack::disk, Ack::disk, Ack::os})
      threads.emplace_back([&, ack](const std::stop_token& stop) {
        for (int i = 0; i < 3000 && !stop.stop_requested(); ++i)
          errors += !append_text(log, std::string(200, 'x'), {ack});
      });
    threads.emplace_back([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        Reader reader = log.reader(log.end_offset() - 100);
        Epoch epoch{};
        for (const RecordView& record : reader)
          errors += std::exchange(epoch, record.epoch) > record.epoch;
        errors += !reader.status() && reader.status().error() != Errc::offset_out_of_range;
      }
    });
    for (std::uint64_t i = 0; i < 60; ++i) {
      REQUIRE(append_text(log, "x"));
      REQUIRE(log.truncate_suffix(log.end_offset() - (1 + i)));
    }
  }
  CHECK(errors == 0);
  CHECK(read_values(log, {0}).size() == log.end_offset().value);
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
}

}  // namespace truncate_suffix_tests
}  // namespace varve::test
