// The append time of records, and the search by it.
#include <chrono>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test::append_time {
namespace {

using std::chrono::milliseconds;

Timestamp at(std::int64_t ms) { return Timestamp(milliseconds(ms)); }

struct ClockedLog {
  Options options() const {
    Options made = small_log();
    made.environment = clock;
    return made;
  }

  // Its timestamp is of no help.
  void append_at(std::int64_t ms, Ack ack, const std::string& key = "key") {
    clock->set(ms);
    const Record record{.key = bytes(key), .value = bytes(value), .timestamp = at(-ms)};
    REQUIRE(log.append(record, {ack}));
  }

  std::string value = std::string(100, 'v');
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>(1, 0);
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options());
};

// Compares the search with a scan, around the time of every record.
void check_search(const Log& log) {
  std::vector<std::pair<Offset, Timestamp>> all;
  for (const RecordView& record : log.reader(log.start_offset()))
    all.emplace_back(record.offset, record.append_time);
  REQUIRE(!all.empty());
  for (const auto& one : all) {
    for (const Timestamp time : {one.second, one.second + milliseconds(1)}) {
      auto first = all.begin();
      while (first != all.end() && first->second < time) ++first;
      REQUIRE(log.find_append_time(time).value() ==
              (first == all.end() ? log.end_offset() : first->first));
    }
  }
  CHECK(log.find_append_time(Timestamp::min()).value() == all.front().first);
  CHECK(log.find_append_time(Timestamp::max()).value() == log.end_offset());
}

TEST_CASE("append time: it is within its precision, however slowly a frame fills", "[log][find]") {
  const std::int64_t step_ms = GENERATE(1, 7, 3'600'000);
  const bool in_batches = GENERATE(false, true);
  ClockedLog rig;
  for (std::int64_t i = 0; i < 300; ++i) {
    rig.clock->set(i * step_ms);
    const Record record{.value = bytes("v"), .timestamp = at(i)};
    if (in_batches)
      REQUIRE(rig.log.append(std::span(&record, 1), os_ack));
    else
      REQUIRE(rig.log.append(record, os_ack));
  }
  for (const RecordView& record : rig.log.reader({0})) {
    const Timestamp appended = at(static_cast<std::int64_t>(record.offset.value) * step_ms);
    REQUIRE(record.append_time <= appended);
    REQUIRE(record.append_time > appended - append_time_precision);
  }
  // Quick appends still share their frames.
  if (step_ms == 1) CHECK(rig.log.metrics().bytes < 4096 + 300 * 12);
}

TEST_CASE("append time: the search finds the first record at or after a time", "[log][find]") {
  ClockedLog rig;
  CHECK(rig.log.find_append_time(at(5)).value() == Offset{0});
  for (std::int64_t i = 0; i < 300; ++i)
    rig.append_at(i * 11, i % 7 == 0 ? Ack::disk : Ack::os, std::to_string(i % 3 == 0 ? i : 1));
  REQUIRE(rig.log.segments().size() >= 3);
  check_search(rig.log);
  check_search(open_log(rig.storage, read_only()));
  REQUIRE(rig.log.truncate_prefix({50}));
  REQUIRE(rig.log.truncate_suffix({290}));
  check_search(rig.log);
  REQUIRE(rig.log.compact().value().records_removed > 0);
  check_search(rig.log);
  REQUIRE(rig.log.close());
  check_search(open_log(rig.storage, rig.options()));
}

TEST_CASE("append time: the search fails only for damage that hides its result", "[log][find]") {
  ClockedLog rig;
  for (std::int64_t i = 0; i < 20; ++i) rig.append_at(i * 1000, Ack::disk);
  REQUIRE(rig.log.close());
  REQUIRE(dump(*rig.storage, [&](const FrameInfo& frame) {
    if (frame.base_offset != Offset{10}) return true;
    REQUIRE(rig.storage->flip_bit(frame.file, 8 * (frame.position.value + 80)));
    return false;
  }));
  const Log log = open_log(rig.storage, read_only());
  for (const std::uint64_t offset : {0u, 9u, 12u, 19u, 20u})
    CHECK(log.find_append_time(at(static_cast<std::int64_t>(offset) * 1000)).value() ==
          Offset{offset});
  for (const std::int64_t ms : {9'001, 11'000})
    CHECK(fails_with(log.find_append_time(at(ms)), Errc::corrupt, {"00000000000000000000.log"}));
}

}  // namespace
}  // namespace varve::test::append_time
