#include <atomic>
#include <future>
#include <thread>

#include "support/compacting.hpp"
#include "support/encoded.hpp"
#include "support/lone_replicator.hpp"
#include "varve/inspect.hpp"

using namespace varve;
using namespace varve::test;
using Texts = std::vector<std::string>;

TEST_CASE("submitted batches are read as records, and survive reopening", "[submit]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, with_app_codec());
  const Encoded first({{"a", "1"}, {"b", "2"}});
  const Encoded second({{"c", "3"}}, 9000);
  REQUIRE(append_text(log, "0"));
  REQUIRE(log.submit(std::array{first.batch(), second.batch()}, {1}, Ack::os));
  REQUIRE(append_text(log, "4"));
  CHECK(read_values(log, {0}) == Texts{"0", "1", "2", "3", "4"});
  Reader reader = log.reader({2});
  CHECK(reader.next().value()->timestamp == Timestamp(std::chrono::milliseconds(5001)));
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
  CHECK(read_values(open_log(storage, with_app_codec()), {2}) == Texts{"2", "3", "4"});
}

TEST_CASE("the native body has the announced size with either table width", "[submit]") {
  Options options = with_app_codec();
  options.segment_bytes = 1u << 20;
  Log log = open_log(make_memory_storage(), options);
  for (std::size_t size = 65'515; size < 65'535; ++size) {
    const Texts values{std::string(size, 'x'), "y"};
    const Offset from = log.end_offset();
    REQUIRE(Encoded({{"a", values[0]}, {"b", values[1]}}).submit(log));
    CHECK(read_values(log, from) == values);
  }
  std::array<std::byte, 4> small{};
  const Record record{.value = bytes("value")};
  CHECK_FALSE(write_native_body({&record, 1}, {}, small));
}

TEST_CASE("submit appends nothing if the end or any batch is wrong", "[submit]") {
  Log log = open_log(make_memory_storage(), with_app_codec());
  const Encoded good(Encoded::Pairs{{"a", "1"}});
  bool called = false;
  const auto submit = [&](const EncodedBatch& second, Offset end = {}) {
    return log.submit(std::array{good.batch(), second}, end, Ack::disk,
                      [&](const auto&) { called = true; });
  };
  CHECK(fails_with(submit(good.batch(), {1}), std::errc::resource_unavailable_try_again,
                   {"ends at 0"}));
  CHECK(submit(good.batch(), {1}).error().actual_end() == Offset{0});
  EncodedBatch bad = good.batch();
  bad.codec = CodecId::lz4;
  CHECK(fails_with(submit(bad), Errc::invalid_argument, {"batch 2", "Options::codecs"}));
  for (const std::uint32_t records : {0u, 1000u}) {
    bad = good.batch();
    bad.records = records;
    CHECK(fails_with(submit(bad), Errc::invalid_argument, {"batch 2", "native_bytes"}));
  }
  const std::vector<std::byte> large(small_segment);
  bad = good.batch();
  bad.bytes = large;
  CHECK(fails_with(submit(bad), Errc::batch_too_large, {"batch_bytes_max"}));
  CHECK(fails_with(log.submit({}, {}, Ack::os), Errc::invalid_argument));
  REQUIRE(log.close());
  CHECK(fails_with(submit(good.batch()), Errc::closed));
  CHECK(log.end_offset() == Offset{0});
  CHECK_FALSE(called);
}

TEST_CASE("submit is refused by a replicator that does not implement it", "[submit]") {
  Options options = with_app_codec();
  options.replicator = std::make_shared<LoneReplicator>();
  Log log = open_log(make_memory_storage(), options);
  CHECK(fails_with(Encoded(Encoded::Pairs{{"a", "1"}}).submit(log), std::errc::not_supported,
                   {"Replicator", "submit"}));
}

TEST_CASE("submit does not flush; its handlers run in order after one flush", "[submit]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, with_app_codec());
  REQUIRE(append_text(log, "0", {.ack = Ack::disk}));
  const Encoded batch({{"a", "1"}, {"b", "2"}});
  const std::uint64_t syncs = storage->calls(StorageOp::sync);
  std::vector<OffsetRange> completed;
  std::vector<Offset> durable;
  for (const Ack ack : {Ack::disk, Ack::os, Ack::quorum})
    REQUIRE(batch.submit(log, ack, [&](const Result<OffsetRange>& offsets) {
      completed.push_back(offsets.value());
      durable.push_back(log.durable_offset());
    }));
  CHECK(storage->calls(StorageOp::sync) == syncs);
  CHECK(completed.empty());
  const auto finished = GENERATE(true, false) ? log.tick() : log.close();
  REQUIRE(finished);
  CHECK(completed == std::vector<OffsetRange>{{{1}, {3}}, {{3}, {5}}, {{5}, {7}}});
  CHECK(durable == std::vector<Offset>(3, {7}));
}

TEST_CASE("submit and append_async share one sync and complete in order", "[submit]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, with_app_codec());
  REQUIRE(append_text(log, "0", {.ack = Ack::disk}));
  const Encoded batch(Encoded::Pairs{{"a", "1"}});
  const std::uint64_t syncs = storage->calls(StorageOp::sync);
  std::vector<Offset> completed;
  const auto done = [&](const Result<OffsetRange>& offsets) {
    if (offsets && log.durable_offset() >= offsets->end) completed.push_back(offsets->begin);
  };
  for (int i = 0; i < 2; ++i) {
    REQUIRE(batch.submit(log, Ack::disk, done));
    REQUIRE(log.append_async(Record(), {}, done));
  }
  REQUIRE(log.tick());
  CHECK(completed == std::vector<Offset>{{1}, {2}, {3}, {4}});
  CHECK(storage->calls(StorageOp::sync) == syncs + 1);
}

TEST_CASE("a submit with Ack::os does not wait for the sync of a later one", "[submit]") {
  Log log = open_log(make_memory_storage(), with_app_codec());
  const Encoded batch(Encoded::Pairs{{"a", "1"}});
  std::vector<Offset> durable;
  const auto done = [&](const auto&) { durable.push_back(log.durable_offset()); };
  for (const Ack ack : {Ack::os, Ack::disk, Ack::os}) REQUIRE(batch.submit(log, ack, done));
  REQUIRE(log.tick());
  CHECK(durable == std::vector<Offset>{{0}, {3}, {3}});
}

TEST_CASE("submit does not count towards async_bytes_max", "[submit]") {
  Options options = with_app_codec();
  options.async_bytes_max = 1;
  Log log = open_log(make_memory_storage(), options);
  const Encoded batch(Encoded::Pairs{{"a", "1"}});
  CHECK(batch.submit(log, Ack::disk));
  CHECK(log.append_async(Record(), {}, {}));
  CHECK(fails_with(log.append_async(Record(), {}, {}), std::errc::resource_unavailable_try_again));
  CHECK(batch.submit(log, Ack::disk));
}

TEST_CASE("close completes a batch that one of its handlers submits", "[submit]") {
  Log log = open_log(make_memory_storage(), with_app_codec());
  const Encoded batch(Encoded::Pairs{{"a", "1"}});
  std::vector<OffsetRange> completed;
  Result<void> last;
  const SubmitHandler again = [&](const Result<OffsetRange>& offsets) {
    completed.push_back(offsets.value());
    last = batch.submit(log, Ack::disk, again);
  };
  REQUIRE(log.append_async(Record(), {}, again));
  REQUIRE(log.close());
  CHECK(completed == std::vector<OffsetRange>{{{0}, {1}}, {{1}, {2}}});
  CHECK(fails_with(last, Errc::closed));
}

TEST_CASE("a failed flush is reported to the handler", "[submit]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, with_app_codec());
  std::vector<Result<OffsetRange>> results;
  REQUIRE(Encoded(Encoded::Pairs{{"a", "1"}}).submit(log, Ack::disk, [&](const auto& result) {
    results.push_back(result);
  }));
  storage->inject({.ops = {StorageOp::sync}});
  CHECK_FALSE(log.tick());
  CHECK_FALSE(log.close());
  REQUIRE(results.size() == 1);
  CHECK(fails_with(results[0], Errc::failed));
}

TEST_CASE("when the disk fills during submit, the batches before that are kept", "[submit]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, with_app_codec());
  REQUIRE(append_text(log, "0"));
  storage->inject({.name = "spare", .times = 100, .error = Errc::no_space});
  const Encoded batch(Encoded::Pairs{{"key", "a value without runs"}});
  bool called = false;
  const std::vector batches(500, batch.batch());
  CHECK(fails_with(log.submit(batches, {1}, Ack::disk, [&](const auto&) { called = true; }),
                   Errc::no_space));
  storage->clear_faults();
  REQUIRE(log.tick());
  CHECK_FALSE(called);
  CHECK(log.end_offset() > Offset{1});
  CHECK(log.durable_offset() == log.end_offset());
  CHECK(read_values(log, {0}).size() == log.end_offset().value);
}

TEST_CASE("handlers run in the background and may submit again", "[submit]") {
  Options options = with_app_codec();
  options.background = Background::thread;
  Log log = open_log(make_memory_storage(), options);
  const Encoded batch(Encoded::Pairs{{"key", "value"}});
  std::promise<bool> finished;
  SubmitHandler again = [&](const Result<OffsetRange>& offsets) {
    const bool durable = offsets && log.durable_offset() >= offsets->end;
    if (!durable || offsets->end == Offset{300}) return finished.set_value(durable);
    if (!batch.submit(log, Ack::disk, again)) finished.set_value(false);
  };
  REQUIRE(batch.submit(log, Ack::disk, again));
  CHECK(finished.get_future().get());
  REQUIRE(log.close());
  CHECK(log.segments().size() > 1);
}

TEST_CASE("every accepted submit completes once while the log is being closed", "[submit]") {
  Options options = with_app_codec();
  options.background = Background::thread;
  Log log = open_log(make_memory_storage(), options);
  const Encoded batch(Encoded::Pairs{{"key", "value"}});
  std::atomic<int> accepted{0};
  std::atomic<int> completed{0};
  const auto submit = [&] {
    for (;;) {
      const auto result = batch.submit(
          log, Ack::disk, [&](const auto& offsets) { completed += offsets.has_value() ? 1 : 0; });
      if (result) ++accepted;
      if (!result && result.error() == Errc::closed) return;
    }
  };
  std::thread one(submit);
  std::thread two(submit);
  while (accepted < 100) std::this_thread::yield();
  const auto closed = log.close();
  one.join();
  two.join();
  CHECK(closed);
  CHECK(completed.load() == accepted.load());
  CHECK(log.end_offset().value == static_cast<std::uint64_t>(accepted));
}

TEST_CASE("next_batch returns encoded batches whole and the rest decoded", "[submit]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, with_app_codec(with_still_clock()));
  const Encoded encoded({{"a", "1"}, {"b", "2"}, {"c", "3"}});
  REQUIRE(append_text(log, "0"));
  REQUIRE(encoded.submit(log));
  REQUIRE(append_text(log, "4"));
  REQUIRE(append_text(log, "5"));
  const Log without_codec = open_log(storage, read_only());
  Reader reader = without_codec.reader({0});
  CHECK(reader.next_batch(app_codec).value()->offsets == OffsetRange{{0}, {1}});
  CHECK(fails_with(reader.next_batch(), Errc::unsupported_format));
  const BatchView batch = reader.next_batch(app_codec).value().value();
  CHECK(batch.offsets == OffsetRange{{1}, {4}});
  CHECK(batch.records.empty());
  CHECK(text(batch.encoded->bytes) == text(encoded.batch().bytes));
  CHECK(batch.encoded->native_bytes == encoded.batch().native_bytes);
  CHECK(batch.encoded->max_timestamp == encoded.batch().max_timestamp);
  CHECK(reader.next_offset() == Offset{4});

  reader = log.reader({2});
  CHECK(reader.next_batch(app_codec).value()->offsets == OffsetRange{{1}, {4}});
  const BatchView open = reader.next_batch(app_codec).value().value();
  CHECK_FALSE(open.encoded);
  REQUIRE(open.records.size() == 2);
  CHECK(text(*open.records[1].value) == "5");
  CHECK_FALSE(reader.next_batch(app_codec).value());
  REQUIRE(append_text(log, "6"));
  CHECK(reader.next_batch(app_codec).value()->offsets == OffsetRange{{6}, {7}});

  reader.seek({1});  // mixed with next()
  REQUIRE(reader.next().value());
  CHECK(reader.next_batch(app_codec).value()->offsets == OffsetRange{{1}, {4}});
  CHECK(text(*reader.next().value()->value) == "4");
  CHECK(reader.next_batch().value()->offsets == OffsetRange{{5}, {7}});
  reader = log.reader({2}, {.until = Offset{3}});
  CHECK(reader.next_batch().value()->offsets == OffsetRange{{2}, {3}});
  CHECK_FALSE(reader.next_batch().value());
}

TEST_CASE("next_batch reports damage and continues after it", "[submit]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, with_app_codec());
  const Encoded batch({{"a", "1"}, {"b", "2"}});
  while (log.segments().size() < 3) REQUIRE(batch.submit(log));
  REQUIRE(log.close());
  REQUIRE(storage->flip_bit(log.segments()[0].file, 8 * 6000));
  const Log damaged = open_log(storage, read_only());
  Reader reader = damaged.reader({0});
  std::uint64_t records = 0;
  int errors = 0;
  for (;;) {
    const auto next = reader.next_batch(app_codec);
    if (next.has_value() && !*next) break;
    if (next.has_value())
      records += (**next).offsets.size();
    else
      REQUIRE((++errors == 1 && next.error() == Errc::corrupt));
  }
  CHECK(errors == 1);
  CHECK(records == damaged.end_offset().value - 2);
}

TEST_CASE("compaction turns changed batches into native frames and keeps the others", "[submit]") {
  const auto storage = make_memory_storage();
  Options options = with_app_codec();
  if (GENERATE(false, true)) options.compression = {std::make_shared<RunCodec>()};
  Log log = open_log(storage, options);
  const std::string long_value(60'000, 'x');  // decoded, it is larger than a segment
  REQUIRE(Encoded({{"a", "old"}, {"b", long_value}}).submit(log));
  REQUIRE(Encoded({{"a", "new"}, {"c", "kept"}}).submit(log));
  const Encoded filler(Encoded::Pairs{{"filler", "f"}});
  while (log.segments().size() < 3) REQUIRE(filler.submit(log));
  REQUIRE(log.compact());
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
  log = open_log(storage, options);
  Reader reader = log.reader({0});
  const BatchView changed = reader.next_batch(app_codec).value().value();
  REQUIRE(changed.records.size() == 1);
  CHECK(changed.offsets == OffsetRange{{1}, {2}});
  CHECK(text(*changed.records[0].value) == long_value);
  CHECK(changed.records[0].timestamp == Timestamp(std::chrono::milliseconds(5001)));
  const BatchView kept = reader.next_batch(app_codec).value().value();
  CHECK(kept.encoded);
  CHECK(kept.offsets == OffsetRange{{2}, {4}});
}

TEST_CASE("a discarded batch is removed and supersedes nothing", "[submit]") {
  const auto storage = make_memory_storage();
  Options options = with_app_codec();
  options.compaction = Compaction{
      .discard = [](const BatchView& batch) { return batch.offsets.begin == Offset{1}; }};
  Log log = open_log(storage, options);
  REQUIRE(Encoded(Encoded::Pairs{{"a", "committed"}}).submit(log));
  REQUIRE(Encoded({{"a", "aborted"}, {"b", "aborted"}}).submit(log));
  REQUIRE(Encoded(Encoded::Pairs{{"c", "later"}}).submit(log));
  seal(log);
  REQUIRE(log.compact());
  CHECK(read_values(log, {0}, {.until = Offset{4}}) == Texts{"committed", "later"});
  REQUIRE(log.close());
  CHECK(verify(*storage).value().intact());
}

TEST_CASE("a codec that only decodes is refused for compression", "[submit]") {
  Options options = small_log();
  options.compression = {std::make_shared<DecodeOnlyCodec>()};
  CHECK(fails_with(Log::open(make_memory_storage(), options), Errc::invalid_argument,
                   {"Options::codecs"}));
}

TEST_CASE("large submitted batches are stored whole, without a copy before the write", "[submit]") {
  Options options = with_app_codec();
  options.segment_bytes = 128u << 10;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  Texts values;
  for (std::string value; value.size() < 16'420; value += "ab") {
    if (value.size() < 16'350) continue;  // the codec doubles it
    REQUIRE(Encoded(Encoded::Pairs{{"k", values.emplace_back(value)}}).submit(log));
  }
  CHECK((read_values(log, {0}) == values));
  CHECK(verify(*storage).value().intact());
}

TEST_CASE("one of many logs with a sync policy prepares no pages ahead", "[submit]") {
  Options options = with_app_codec();
  options.segment_bytes = 16u << 20;
  options.reserve_bytes = 16u << 10;
  options.sync.every_bytes = 8u << 20;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  std::string value;
  while (value.size() < 5000) value += "ab";
  for (int i = 0; i < 20; ++i) {
    REQUIRE(Encoded({{"key", value}}).submit(log));  // about 10 KB
    REQUIRE(log.tick());
  }
  CHECK(storage->stat("00000000000000000000.log").value().size == 256u << 10);
  REQUIRE(log.sync());
  CHECK(read_values(log, {0}) == Texts(20, value));
}
