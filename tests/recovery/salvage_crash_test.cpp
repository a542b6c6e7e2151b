// Salvage after crashes, of the log and of an earlier salvage.
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/catch.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

using Records = std::map<std::uint64_t, std::string>;

Records records_of(const Log& log) {
  Records records;
  Reader reader = log.reader(log.start_offset());
  for (const RecordView& record : reader)
    records[record.offset.value] = std::string(text(*record.value));
  REQUIRE(reader.status());
  return records;
}

void put(Log& log, const std::string& name, int times, AppendOptions how) {
  for (int i = 0; i < times; ++i) {
    const std::string key = name + std::to_string(i % 7);
    const std::string value = name + std::to_string(i) + std::string(900, '.');
    REQUIRE(log.append({.key = bytes(key), .value = bytes(value)}, how));
  }
}

TEST_CASE("salvage: without a manifest it does not bring back what recovery dropped",
          "[recovery][salvage]") {
  const bool compacts = GENERATE(false, true);
  Options options = small_log();
  options.compaction.emplace().join_segments = false;  // the torn segment stays as it is
  int torn = 0;
  for (const std::uint64_t seed : fresh_seeds(100)) {
    CAPTURE(compacts, seed);
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    {
      Log log = open_log(storage);
      put(log, "first", 3, {});
      put(log, "dropped", 8, os_ack);
      REQUIRE(storage->cut_power({.seed = seed, .keep = 0.8}));
    }
    Records records;
    {
      Log log = open_log(storage, options);
      if (log.recovery().frames_dropped == 0) continue;
      ++torn;
      put(log, "second", seed % 2 == 0 ? 2 : 40, {});
      if (compacts) REQUIRE(log.compact());
      records = records_of(log);
      REQUIRE(log.close());
    }
    for (const char* name : {"MANIFEST", "MANIFEST.2"}) REQUIRE(storage->flip_bit(name, 8 * 60));
    REQUIRE(salvage(*storage));
    CHECK(records_of(open_log(storage)) == records);
  }
  CHECK((torn > 0 || std::getenv("VARVE_TEST_SEED") != nullptr));
}

// Closed, with a record of its second segment damaged.
std::shared_ptr<FaultyStorage> damaged_log() {
  Files files = make_closed_log({.durable = 400, .per_flush = 10});
  auto& second = files.at(segment_names(files)[1]);
  flip_bit(second, (record_frames_of(second)[3].position.value + detail::frame_header_bytes) * 8);
  return std::make_shared<FaultyStorage>(memory_with(files));
}

bool has_unfinished(StorageBackend& storage) {
  const Files files = copy_files(storage);
  return std::any_of(files.begin(), files.end(),
                     [](const auto& one) { return one.first.ends_with(".log.new"); });
}

TEST_CASE("salvage: what one left unfinished is gone before another begins",
          "[recovery][salvage]") {
  const auto storage = damaged_log();
  storage->inject({.ops = {StorageOp::sync_names, StorageOp::remove}, .after = 1, .times = 1000});
  REQUIRE(!salvage(*storage));  // it is killed: it does not clean up either
  storage->clear_faults();
  REQUIRE(has_unfinished(*storage));
  // By its next name it would take the place of whatever has the same id by then.
  bool was_there = false;
  bool looks = true;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::open || name.find(".salvaged-") == name.npos ||
        !std::exchange(looks, false))
      return;
    was_there = has_unfinished(*storage);
  });
  REQUIRE(salvage(*storage));
  CHECK_FALSE(looks);
  CHECK_FALSE(was_there);
  CHECK_FALSE(has_unfinished(*storage));
}

TEST_CASE("salvage: the power may go while one finishes what another began",
          "[recovery][salvage][crash]") {
  const auto storage = damaged_log();
  const auto whole = memory_with(copy_files(*storage));
  REQUIRE(salvage(*whole));
  const std::uint64_t records = verify(*whole)->records;
  // Killed when the manifest has its name, which is not durable yet.
  storage->inject({.ops = {StorageOp::sync_names}, .after = 2});
  REQUIRE(!salvage(*storage));
  storage->clear_faults();
  bool looks = true;
  storage->on_call([&](StorageOp, std::string_view) {
    if (!std::exchange(looks, false)) return;
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
      CAPTURE(seed);
      const auto after = make_memory_storage();
      REQUIRE(storage->copy_medium({.seed = seed, .keep = 0.5}, *after));
      REQUIRE(salvage(*after));
      REQUIRE(verify(*after)->records == records);
    }
    looks = true;
  });
  REQUIRE(salvage(*storage));
  storage->on_call(nullptr);
}

TEST_CASE("verify: what was never durable is no damage, also after a start that was moved",
          "[recovery][verify]") {
  for (const std::uint64_t seed : fresh_seeds(100)) {
    CAPTURE(seed);
    const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    {
      Log log = open_log(storage);
      put(log, "a", 8, {});
      REQUIRE(storage->cut_power({}));
    }
    {
      Log log = open_log(storage);
      REQUIRE(log.truncate_prefix(log.end_offset()));
      put(log, "b", 20, os_ack);
      REQUIRE(storage->cut_power({.seed = seed, .keep = 0.7}));
    }
    CHECK(verify(*storage)->intact());
    REQUIRE(Log::open(storage, small_log()));
  }
}

}  // namespace
}  // namespace varve::test
