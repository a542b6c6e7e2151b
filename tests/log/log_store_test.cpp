#include <atomic>
#include <set>
#include <string>
#include <vector>

#include "support/checkpoints.hpp"
#include "support/comes_true.hpp"
#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/lone_replica.hpp"
#include "support/small_disk.hpp"
#include "varve/varve.hpp"

namespace varve::test::log_store {
namespace {

// Holds the offsets from 50 to 150 in several segments.
Log trimmed_log(const std::shared_ptr<StorageBackend>& disk, const Options& options = small_log()) {
  Log log = open_log(disk, options);
  append_until(log, 150);
  REQUIRE((log.truncate_prefix({50}) && log.sync()));
  return log;
}

TEST_CASE("sync_async: calls share a sync, and follow the queued appends", "[log_store]") {
  const FaultyDisk disk = make_faulty_disk();
  Log log = open_log(disk);
  REQUIRE(append_text(log, "first", {}));
  const Metrics before = log.metrics();
  std::vector<std::uint64_t> durable;
  const auto note = [&](const Result<void>& synced) {
    durable.push_back(synced ? log.durable_offset().value : 0);
  };
  CHECK(append_text(log, "a").value() == Offset{1});
  REQUIRE(sync_async(log, note));
  REQUIRE(log.append_async({.value = bytes("b")}, os_ack, {}));
  REQUIRE((sync_async(log, note) && sync_async(log, {})));
  CHECK((durable.empty() && log.durable_offset() == Offset{1}));
  REQUIRE(log.tick());
  CHECK(durable == std::vector<std::uint64_t>{3, 3});
  CHECK(log.metrics().sync_time.count() == before.sync_time.count() + 1);
  CHECK(log.metrics().durable_append_time.count() == before.durable_append_time.count());
  CHECK(open_log(copy_after_power_loss(*disk, {.keep = 0})).end_offset() == Offset{3});
}

TEST_CASE("sync_async: calls that wait count towards the limit", "[log_store]") {
  Options options = small_log();
  options.async_bytes_max = 4096;
  int accepted = 0;
  int handled = 0;  // outlives the log, whose destructor calls the last handler
  Log log = open_log(make_memory_storage(), options);
  const auto sync = [&] { return sync_async(log, [&](const Result<void>&) { ++handled; }); };
  while (accepted < 4096 && sync()) ++accepted;
  CHECK(fails_with(sync(), std::errc::resource_unavailable_try_again, {"async_bytes_max"}));
  REQUIRE(log.tick());
  CHECK((accepted > 1 && handled == accepted));
  CHECK(sync());
}

TEST_CASE("sync_async: appends that have reached the limit do not refuse it", "[log_store]") {
  Options options = small_log();
  options.async_bytes_max = 512;
  Log log = open_log(make_memory_storage(), options);
  const std::string value(1000, 'x');
  REQUIRE(log.append_async({.value = bytes(value)}, os_ack, {}));
  REQUIRE(sync_async(log, {}));
  REQUIRE(log.tick());
  CHECK(log.durable_offset() == Offset{1});
}

TEST_CASE("sync_async: the handler runs once after a truncation, a failure or closing",
          "[log_store]") {
  const FaultyDisk disk = make_faulty_disk();
  Log log = trimmed_log(disk);
  std::vector<std::error_code> results;
  const auto note = [&](const Result<void>& synced) {
    results.push_back(synced ? std::error_code() : synced.error().code());
  };
  REQUIRE((append_text(log, "a") && sync_async(log, note)));
  SECTION("truncation") {
    REQUIRE((log.truncate_suffix({100}) && append_text(log, "b") && sync_async(log, note)));
    REQUIRE(log.tick());
    CHECK(results == std::vector<std::error_code>(2));
    CHECK(log.durable_offset() == Offset{101});
  }
  SECTION("failure") {
    disk->inject({.ops = {StorageOp::sync}});
    (void)log.tick();
    CHECK(fails_with(sync_async(log, note), Errc::failed));
    CHECK(results == std::vector<std::error_code>{Errc::failed});
  }
  SECTION("closing") {
    REQUIRE(log.close());
    CHECK(fails_with(sync_async(log, note), Errc::closed));
    CHECK(results == std::vector<std::error_code>(1));
  }
}

TEST_CASE("sync_async: a background thread syncs, and its handler may call it again",
          "[log_store]") {
  std::atomic<int> rounds{0};
  SyncHandler again;
  Log log = open_log(make_memory_storage(), Options());
  again = [&](const Result<void>& synced) {
    if (synced && ++rounds < 20 && append_text(log, "a")) (void)sync_async(log, again);
  };
  REQUIRE(sync_async(log, again));
  REQUIRE(comes_true([&] { return rounds == 20; }));
  CHECK(log.durable_offset() == Offset{19});
}

TEST_CASE("restart_at: the log continues at any offset, and its readers and pins notice",
          "[log_store]") {
  const Offset at{GENERATE(0U, 20U, 50U, 90U, 150U, 400U)};
  CAPTURE(at.value);
  const auto disk = make_memory_storage();
  Options options = small_log();
  options.reader_pins = true;
  Log log = trimmed_log(disk, options);
  Log tailer = open_log(disk, read_only());
  REQUIRE((log.pin("writer", {120}) && tailer.pin("tailer", {120})));
  std::vector<Reader> readers;
  for (const Log* of : {&log, &tailer}) REQUIRE(readers.emplace_back(of->reader({119})).advance());
  const Epoch epoch = log.epoch();

  REQUIRE(restart_at(log, at));
  CHECK((log.start_offset() == at && log.durable_offset() == at && log.end_offset() == at));
  CHECK(segment_names(copy_files(*disk)).empty());
  CHECK(log.epoch() > epoch);
  append_until(log, at.value + 130);
  REQUIRE(comes_true([&] { return tailer.end_offset() == at + 130 && tailer.epoch() > epoch; }));
  for (Reader& reader : readers) {
    for (const RecordView& record : reader) CHECK((record.epoch == epoch || at == Offset{150}));
    CHECK((at == Offset{150} || fails_with(reader.status(), Errc::offset_out_of_range)));
  }
  CHECK(read_values(tailer, at) == read_values(log, at));

  REQUIRE(log.close());
  log = open_log(disk);
  CHECK(read_values(log, at).size() == 130);
  for (const NamedPin& pin : log.pins().value()) CHECK(pin.offset == std::min(at, Offset{120}));
  CHECK(verify(*disk).value().intact());
}

TEST_CASE("restart_at: a crash leaves the old log or the empty one", "[log_store][crash]") {
  const Offset at{GENERATE(0U, 90U, 400U)};
  const FaultyDisk disk = make_faulty_disk();
  Log log = trimmed_log(disk);
  REQUIRE(log.pin("reader", {120}));
  std::set<std::uint64_t> ends;
  for (const FaultyDisk& left : crashes_during(*disk, 2, [&] { REQUIRE(restart_at(log, at)); })) {
    Log recovered = open_log(left);
    const Offset start = recovered.start_offset();
    const Offset end = recovered.end_offset();
    REQUIRE(start == (end == at ? at : Offset{50}));
    REQUIRE(recovered.find_pin("reader").value()->offset == std::min(end, Offset{120}));
    ends.insert(end.value);
    append_until(recovered, end.value + 130);  // the names of the old segments are free
    REQUIRE(read_values(recovered, start).size() == end - start + 130);
  }
  CHECK(ends == std::set<std::uint64_t>{150, at.value});
}

TEST_CASE("restart_at: it empties a full disk", "[log_store]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 512u << 10);
  Log log = trimmed_log(disk);
  while (append_text(log, std::string(1000, 'x'))) REQUIRE(log.end_offset() < Offset{1000});
  disk->fill();
  REQUIRE(restart_at(log, {3}));
  CHECK(append_text(log, "a").value() == Offset{3});
}

TEST_CASE("restart_at: it keeps a checkpoint complete, and refuses a replica", "[log_store]") {
  Log log = trimmed_log(make_memory_storage());
  REQUIRE(log.checkpoint({100}, bytes("state")));
  for (const std::uint64_t at : {99U, 101U})
    CHECK(fails_with(restart_at(log, {at}), Errc::invalid_argument, {"checkpoint"}));
  CHECK(fails_with(restart_at(log, offset_max + 1), Errc::offset_out_of_range));
  CHECK(log.end_offset() == Offset{150});
  REQUIRE(restart_at(log, {100}));
  CHECK(checkpoint_text(log) == "100:state");

  const LoneReplica lone;
  Log replica = open_log(make_memory_storage(), lone.options());
  CHECK(fails_with(restart_at(replica, {0}), Errc::invalid_argument, {"replicated"}));
  CHECK(fails_with(sync_async(replica, {}), Errc::invalid_argument, {"replicated"}));
}

}  // namespace
}  // namespace varve::test::log_store
