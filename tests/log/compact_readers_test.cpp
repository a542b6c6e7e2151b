// Key compaction of a log disturbs nobody who reads it.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "support/compacting.hpp"
#include "support/log_tools.hpp"
#include "varve/inspect.hpp"
#include "varve/snapshot.hpp"

namespace varve::test {
namespace {

using std::chrono::milliseconds;

TEST_CASE("compaction: reading at an offset that is gone goes on with the next record",
          "[compaction]") {
  Compacting bench;
  bench.fill(6);
  bench.compact();
  const std::vector<std::uint64_t> left = offsets_of(*bench.log);
  for (std::uint64_t offset = 0; offset < bench.keyed.end(); ++offset) {
    CAPTURE(offset);
    const auto next = std::lower_bound(left.begin(), left.end(), offset);
    Reader reader = bench.log->reader({offset});
    const auto record = reader.next();
    REQUIRE(record.has_value());
    REQUIRE(*record);
    CHECK((**record).offset.value == *next);
    CHECK(reader.next_offset().value == *next + 1);
    CHECK(difference(**record, bench.keyed.at(*next)) == "");
    // One that stops before it sees nothing.
    Reader stopping = bench.log->reader({offset}, {.until = Offset{*next}});
    const auto none = stopping.next();
    REQUIRE(none.has_value());
    CHECK(!*none);
    CHECK(bench.log->wait({offset}, milliseconds(0)));
  }
}

TEST_CASE("compaction: a reader goes on through segments that are replaced under it",
          "[compaction]") {
  Compacting bench;
  bench.fill(8);
  for (std::uint64_t steps = 0; steps < bench.keyed.end(); steps += 37) {
    CAPTURE(steps);
    Compacting other(bench.keyed.random().bits());
    other.fill(8);
    Reader reader = other.log->reader({0});
    std::vector<std::uint64_t> seen;
    std::string held;
    for (std::uint64_t i = 0; i < steps && reader.advance(); ++i)
      seen.push_back(reader.record().offset.value);
    const Bytes key = seen.empty() ? Bytes{} : *reader.record().key;
    other.compact();
    if (!seen.empty()) CHECK(text(key) == *other.keyed.at(seen.back()).key);
    while (reader.advance()) {
      REQUIRE(difference(reader.record(), other.keyed.at(reader.record().offset.value)) == "");
      seen.push_back(reader.record().offset.value);
    }
    REQUIRE(reader.status());
    CHECK(std::is_sorted(seen.begin(), seen.end()));
    for (const std::uint64_t offset : offsets_of(*other.log))
      REQUIRE(std::binary_search(seen.begin(), seen.end(), offset));
  }
}

TEST_CASE("compaction: who reads along from outside is not disturbed", "[compaction]") {
  Compacting bench;
  bench.fill(8);
  const Log outside = open_log(bench.storage, read_only());
  Reader reader = outside.reader({0});
  for (int i = 0; i < 3; ++i) REQUIRE(reader.advance());
  bench.compact();
  std::vector<std::uint64_t> seen;
  while (reader.advance()) seen.push_back(reader.record().offset.value);
  INFO((reader.status() ? std::string() : reader.status().error().message()));
  REQUIRE(reader.status());
  for (const std::uint64_t offset : offsets_of(*bench.log))
    if (offset >= 3) REQUIRE(std::binary_search(seen.begin(), seen.end(), offset));
  bench.fill(5);
  bench.compact();
  // It looks for a new manifest now and then, and until then reads what it had.
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (offsets_of(outside) != offsets_of(*bench.log) && std::chrono::steady_clock::now() < until)
    continue;
  CHECK(bench.keyed.difference_to(outside, delete_retention_ms, true) == "");
  CHECK(outside.find(Timestamp(milliseconds(1))).has_value());
}

TEST_CASE("compaction: a subscriber is handed what is left, and goes on", "[compaction]") {
  Compacting bench;
  bench.fill(6);
  bench.compact();
  std::vector<std::uint64_t> seen;
  std::promise<void> all;
  const std::uint64_t last = bench.keyed.end() - 1;
  auto subscription = bench.log->subscribe({0}, [&](const RecordView& record) {
    seen.push_back(record.offset.value);
    if (record.offset.value == last) all.set_value();
    return true;
  });
  REQUIRE(subscription);
  REQUIRE(all.get_future().wait_for(std::chrono::seconds(30)) == std::future_status::ready);
  subscription->stop();
  CHECK(seen == offsets_of(*bench.log));
  CHECK(subscription->skipped() == 0);
}

TEST_CASE("compaction: a pin keeps records from retention, not from compaction", "[compaction]") {
  Compacting bench;
  bench.fill(5);
  const auto pin = bench.log->pin({0});
  REQUIRE(pin);
  CHECK(bench.compact().records_removed > 0);
}

TEST_CASE("compaction: a snapshot holds what is left, whenever it is taken", "[compaction]") {
  Compacting bench;
  bench.fill(6);
  bench.compact();
  bench.fill(4);
  const auto to = make_memory_storage();
  REQUIRE(bench.log->snapshot(*to));
  Log copy = open_log(to, bench.options());
  CHECK(offsets_of(copy) == offsets_of(*bench.log));
  REQUIRE(copy.compact());
  REQUIRE(put(copy, "more", "of it"));
  REQUIRE(copy.close());
  CHECK(verify(*to)->intact());
  const auto again = make_memory_storage();
  REQUIRE(restore(*to, *again));
  CHECK(offsets_of(open_log(again, bench.options())).size() == offsets_of(open_log(to)).size());
}

TEST_CASE("compaction: who reads a closed log goes on through what the next writer replaced",
          "[compaction]") {
  Compacting bench;
  bench.fill(6);
  const bool reads_only = GENERATE(false, true);
  std::optional<Log> other;
  if (reads_only) other.emplace(open_log(bench.storage, read_only(bench.options())));
  Reader reader = (reads_only ? *other : *bench.log).reader({0});
  REQUIRE(reader.advance());
  const Offset end = bench.log->end_offset();
  other.reset();
  bench.reopen();
  bench.compact();
  while (reader.advance()) {
  }
  const auto status = reader.status();
  INFO((status ? std::string() : status.error().message()));
  CHECK(status);
  CHECK(reader.next_offset() == end);
}

TEST_CASE("compaction: who reads a closed log ends where it did, whatever is one segment by now",
          "[compaction]") {
  Compacting bench;
  const auto fill = [&](const std::string& prefix, int first, int last) {
    for (int i = first; i < last; ++i)
      REQUIRE(put(*bench.log, prefix + std::to_string(i), std::string(500, 'x')));
  };
  fill("a", 0, 100);
  Reader reader = bench.log->reader({0});
  for (int i = 0; i < 50; ++i) REQUIRE(reader.advance());
  bench.reopen();
  for (int round = 0; round < 3; ++round) fill("a", 46, 100);
  fill("b", 0, 100);
  REQUIRE(bench.log->compact());
  const auto segments = bench.log->segments();
  REQUIRE(std::any_of(segments.begin(), segments.end(), [](const SegmentInfo& one) {
    return one.offsets.begin < Offset{100} && one.offsets.end > Offset{100};
  }));
  while (reader.advance()) CHECK(reader.record().offset < Offset{100});
  const auto status = reader.status();
  INFO((status ? std::string() : status.error().message()));
  CHECK(status);
  CHECK(reader.next_offset() == Offset{100});
}

// A log whose first segment has many keys that no other has.
struct CompactedInFront : Compacting {
  CompactedInFront() {
    for (int i = 0; i < 100; ++i) REQUIRE(put(*log, std::to_string(i), "superseded later"));
    for (int i = 0; i < 12; ++i) roll();
    REQUIRE(log->compact());  // there is nothing to do yet, but all is recorded
    REQUIRE(log->segments().front().offsets.end > Offset{100});
  }
  void roll() {
    const std::size_t segments = log->segments().size();
    while (log->segments().size() == segments)
      REQUIRE(put(*log, "key " + std::to_string(keys++), std::string(1000, 'x')));
  }
  // Puts another one in the place of the first segment.
  void replace_first() {
    REQUIRE(put(*log, std::to_string(replaced++), "the latest"));
    roll();
    REQUIRE(log->compact());
  }
  int keys = 0;
  int replaced = 0;
};

TEST_CASE("compaction: what another process replaces while it is copied is in the snapshot",
          "[compaction][snapshot]") {
  CompactedInFront bench;
  const std::size_t segments = bench.log->segments().size();
  const std::vector<std::uint64_t> before = offsets_of(*bench.log);
  const bool share = GENERATE(false, true);
  const bool other_disk = GENERATE(false, true);
  std::size_t copied = 0;
  const auto to = std::make_shared<FaultyStorage>(make_memory_storage());
  if (share && other_disk)
    to->inject(
        {.ops = {StorageOp::rename}, .error = std::make_error_code(std::errc::cross_device_link)});
  to->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::sync || !name.ends_with(".log")) return;
    ++copied;
    bench.replace_first();
  });
  const auto report = snapshot(*bench.storage, *to, {.share = share, .time_percent = 100});
  INFO((report ? std::string() : report.error().message()));
  REQUIRE(report);
  CHECK(copied <= segments);
  CHECK((report->shared > 0) == (share && !other_disk));
  CHECK(files_ending(*to, ".log") == report->segments);
  const auto verified = verify(*to);
  REQUIRE(verified);
  CHECK(verified->intact());
  CHECK(verified->stale_indexes.empty());
  const std::vector<std::uint64_t> offsets = offsets_of(open_log(to, read_only()));
  REQUIRE(offsets.size() >= before.size());  // with some that were appended meanwhile
  CHECK(std::equal(before.begin(), before.end(), offsets.begin()));
}

TEST_CASE("compaction: a snapshot that never finds a segment in its place tells of no damage",
          "[compaction][snapshot]") {
  CompactedInFront bench;
  const std::string first = bench.log->segments().front().file;
  const auto outside = std::make_shared<FaultyStorage>(bench.storage);
  outside->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::open && name == first) bench.replace_first();
  });
  const auto to = make_memory_storage();
  CHECK(fails_with(snapshot(*outside, *to, {.share = false, .time_percent = 100}),
                   std::errc::resource_unavailable_try_again, {first}));
  CHECK(files_ending(*to, "") == files_ending(*to, "LOCK"));
}

}  // namespace
}  // namespace varve::test
