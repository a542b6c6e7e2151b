// Compaction that is interrupted, that fails, or that meets damage.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/compacting.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/sweep.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"
#include "varve/snapshot.hpp"

namespace varve::test {
namespace {

TEST_CASE("compaction: any storage call may fail once, and the log is what it was",
          "[compaction][recovery]") {
  const auto error =
      GENERATE(std::errc::io_error, std::errc::no_space_on_device, std::errc::too_many_files_open);
  for (std::uint64_t n = 0;; n += sweep_step()) {
    CAPTURE(static_cast<int>(error), n);
    Compacting bench;
    bench.fill(6);
    REQUIRE(bench.log->tick());  // what rolls is recorded by it
    REQUIRE(bench.log->sync());
    bench.fill(9);
    REQUIRE(bench.log->sync());
    const std::uint64_t before = bench.storage->calls();
    bench.storage->inject({.after = n,
                           .error = std::make_error_code(error),
                           .half_done = error == std::errc::no_space_on_device});
    const auto report = bench.log->compact();
    const bool reached = bench.storage->calls() - before > n;
    bench.storage->clear_faults();
    if (!report) {
      CHECK(report.error() != Errc::corrupt);
      CHECK(!report.error().context().empty());
    }
    REQUIRE(bench.difference(false) == "");
    const bool poisoned = !bench.log->sync().has_value();
    if (!poisoned) {  // what failed is tried again, and succeeds
      bench.compact();
      REQUIRE(bench.difference() == "");
      REQUIRE(bench.keyed.append(*bench.log, 1, Ack::disk));
      REQUIRE(bench.log->close());
    }
    bench.log.reset();
    bench.open();
    REQUIRE(bench.log->recovery().lost.empty());
    REQUIRE(bench.difference(false) == "");
    bench.compact();
    REQUIRE(bench.difference() == "");
    CHECK(files_ending(*bench.storage, ".compact") == 0);
    if (!reached) break;
  }
}

TEST_CASE("compaction: a file that fails to be written does not end the log", "[compaction]") {
  for (const StorageOp op : {StorageOp::write, StorageOp::sync, StorageOp::open}) {
    Compacting bench;
    bench.fill(4);
    bench.storage->inject({.ops = {op}, .name = ".compact"});
    CHECK(fails_with(bench.log->compact(), std::errc::io_error));
    CHECK(bench.log->metrics().compactions_failed == 1);
    CHECK(files_ending(*bench.storage, ".compact") == 0);
    REQUIRE(bench.keyed.append(*bench.log, 1, Ack::disk));
    bench.compact();
    CHECK(bench.difference() == "");
  }
}

TEST_CASE("compaction: a segment that has not got its name yet is read all the same",
          "[compaction][recovery]") {
  Compacting bench;
  bench.fill(6);
  bench.storage->inject({.ops = {StorageOp::rename}, .name = ".compact", .times = 1000});
  CHECK(fails_with(bench.log->compact(), std::errc::io_error));
  CHECK(files_ending(*bench.storage, ".compact") == 1);
  bench.storage->clear_faults();
  const std::vector<std::uint64_t> left = offsets_of(*bench.log);
  CHECK(left.size() < bench.keyed.end());
  CHECK(bench.difference(false) == "");
  {
    const Log outside = open_log(bench.storage, read_only());
    CHECK(outside.recovery().lost.empty());
    CHECK(offsets_of(outside) == left);
    CHECK(verify(*bench.storage)->intact());
    const auto to = make_memory_storage();
    REQUIRE(snapshot(*bench.storage, *to));
    CHECK(offsets_of(open_log(to)) == left);
    CHECK(files_ending(*to, ".compact") == 0);
  }
  SECTION("a snapshot that shares files names it") {
    const auto to = std::make_shared<FaultyStorage>(make_memory_storage());
    const auto taken = snapshot(*bench.storage, *to, {.share = true});
    REQUIRE(taken);
    CHECK(taken->shared > 0);
    CHECK(files_ending(*to, ".compact") == 0);
    CHECK(offsets_of(open_log(to)) == left);
  }
  SECTION("the next pass names it") {
    bench.compact();
    CHECK(bench.difference() == "");
  }
  SECTION("opening names it") {
    bench.reopen();
    CHECK(files_ending(*bench.storage, ".compact") == 0);
    CHECK(offsets_of(*bench.log) == left);
  }
  SECTION("damaged, it stays where it is, and opening is refused") {
    REQUIRE(bench.log->close());
    Files files = copy_files(*bench.storage);
    const auto unnamed = std::find_if(files.begin(), files.end(), [](const auto& file) {
      return file.first.ends_with(".compact");
    });
    blank(unnamed->second, 32, 48);
    const auto storage = memory_with(files);
    CHECK(fails_with(Log::open(storage, bench.options()), Errc::corrupt));
    CHECK(copy_files(*storage) == files);

    const auto salvaged = salvage(*storage);
    INFO((salvaged ? std::string() : salvaged.error().message()));
    REQUIRE(salvaged);
    CHECK(salvaged->needed);
    {
      const Log after = open_log(storage, bench.options());
      CHECK(after.end_offset() == Offset{bench.keyed.end()});
      CHECK(verify(*storage)->intact());
    }
    const Files kept = copy_files(*storage);  // opening removes what it does not need
    for (const auto& [name, bytes] : files) {
      CAPTURE(name);
      const auto has_them = [&, &bytes = bytes](const auto& one) { return one.second == bytes; };
      if (name.ends_with(".log") || name.ends_with(".compact"))
        CHECK(std::any_of(kept.begin(), kept.end(), has_them));
    }
  }
  SECTION("salvage names it") {
    REQUIRE(bench.log->close());
    const auto salvaged = salvage(*bench.storage);
    REQUIRE(salvaged);
    CHECK(!salvaged->needed);
    CHECK(files_ending(*bench.storage, ".compact") == 0);
    bench.open();
    CHECK(offsets_of(*bench.log) == left);
  }
}

TEST_CASE("compaction: a segment that gets its name while a snapshot takes it is in that",
          "[compaction][snapshot]") {
  Compacting bench;
  bench.fill(6);
  bench.storage->inject({.ops = {StorageOp::rename}, .name = ".compact"});
  CHECK(fails_with(bench.log->compact(), std::errc::io_error));
  const std::vector<std::uint64_t> left = offsets_of(*bench.log);
  bool named = false;
  bench.storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::rename || !name.ends_with(".compact") || std::exchange(named, true))
      return;
    const std::string base(name.substr(0, name.find('.')));
    REQUIRE(bench.storage->rename(name, base + ".log"));
  });
  const auto to = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto report = snapshot(*bench.storage, *to, {.share = true});
  bench.storage->on_call({});
  REQUIRE(named);
  INFO((report ? std::string() : report.error().message()));
  REQUIRE(report);
  CHECK(offsets_of(open_log(to)) == left);
}

TEST_CASE("compaction: a name is durable before what had it is written over",
          "[compaction][recovery]") {
  std::string wrong;
  bool armed = false;
  Compacting bench;
  bench.storage->on_call([&](StorageOp, std::string_view name) {
    if (!armed || !name.ends_with(".compact")) return;
    for (std::uint64_t seed = 0; seed < 20 && wrong.empty(); ++seed) {
      const auto medium = make_memory_storage();
      if (!bench.storage->copy_medium({.seed = seed}, *medium)) wrong = "there is no medium";
      const auto log = Log::open(medium, bench.options());
      if (wrong.empty())
        wrong = log ? bench.keyed.difference_to(*log, delete_retention_ms, false)
                    : log.error().message();
    }
  });
  bench.fill(5);
  REQUIRE(bench.log->sync());
  bench.storage->inject({.ops = {StorageOp::rename}, .name = ".compact"});
  CHECK(!bench.log->compact());  // now it stands under the name that the next pass writes to
  bench.fill(bench.log->segments().size() + 3);
  REQUIRE(bench.log->sync());
  armed = true;
  REQUIRE(bench.log->compact());
  armed = false;
  CHECK(wrong == "");
}

TEST_CASE("compaction: what a pass that never counted left is removed by opening",
          "[compaction][recovery]") {
  Compacting bench;
  bench.fill(4);
  REQUIRE(bench.log->close());
  const Files files = copy_files(*bench.storage);
  write_file(*bench.storage, detail::compact_name({0}), bytes("half a segment"));
  write_file(*bench.storage, detail::compact_name({5}), files.at(detail::segment_name({0})));
  {
    const Log outside = open_log(bench.storage, read_only());
    CHECK(outside.recovery().unknown_files.empty());
    CHECK(files_ending(*bench.storage, ".compact") == 2);
  }
  bench.open();
  CHECK(files_ending(*bench.storage, ".compact") == 0);
  CHECK(bench.difference(false) == "");
}

// ---- damage ------------------------------------------------------------------------------------

TEST_CASE("compaction: damage to a compacted frame is told with all offsets that it covers",
          "[compaction][recovery]") {
  Compacting bench(11, 400);
  bench.fill(8);
  bench.compact();
  const std::vector<std::uint64_t> left = offsets_of(*bench.log);
  REQUIRE(bench.log->close());
  const Files intact = copy_files(*bench.storage);
  const std::string name = segment_names(intact).front();
  std::vector<FrameInfo> compacted;
  REQUIRE(dump(*bench.storage, [&](const FrameInfo& frame) {
    if (frame.file == name && frame.flags == 16) compacted.push_back(frame);
    return true;
  }));
  REQUIRE(compacted.size() > 1);
  for (std::size_t i = 0; i < compacted.size(); ++i) {
    const FrameInfo& frame = compacted[i];
    CAPTURE(i, frame.base_offset.value, frame.end_offset.value);
    Files files = intact;
    flip_bit(files.at(name), 8 * (frame.position.value + 80));
    const auto storage = memory_with(files);
    {
      const Log log = open_log(storage, read_only());
      Reader reader = log.reader(log.start_offset());
      std::vector<std::uint64_t> seen;
      int errors = 0;
      for (;;) {
        const auto record = reader.next();
        if (!record.has_value()) {
          CHECK(fails_with(record, Errc::corrupt, {name, std::to_string(frame.end_offset.value)}));
          REQUIRE(++errors == 1);
          continue;
        }
        if (!*record) break;
        seen.push_back((**record).offset.value);
      }
      std::vector<std::uint64_t> expected = left;
      std::erase_if(expected, [&](std::uint64_t offset) {
        return offset >= frame.base_offset.value && offset < frame.end_offset.value;
      });
      CHECK(errors == 1);
      CHECK(seen == expected);
    }
    const auto verified = verify(*storage);
    REQUIRE(verified);
    REQUIRE(verified->damage.size() == 1);
    CHECK(verified->damage[0].offsets == OffsetRange{frame.base_offset, frame.end_offset});
    const auto salvaged = salvage(*storage);
    REQUIRE(salvaged);
    CHECK(salvaged->needed);
    CHECK(verify(*storage)->intact());
    Log log = open_log(storage, bench.options());
    std::vector<std::uint64_t> expected = left;
    std::erase_if(expected, [&](std::uint64_t offset) {
      return offset >= frame.base_offset.value && offset < frame.end_offset.value;
    });
    CHECK(offsets_of(log) == expected);
    // A segment with a gap is left alone.
    const Files before = copy_files(*storage);
    const auto again = log.compact();
    REQUIRE(again);
    CHECK(again->segments_left_alone == 1);
    CHECK(copy_files(*storage).at(name) == before.at(name));
  }
}

TEST_CASE("compaction: a damaged segment keeps later tombstones even if it was clean before",
          "[compaction][recovery]") {
  Compacting bench;
  REQUIRE(put(*bench.log, "k", "comes back if its tombstone goes"));
  seal(*bench.log);
  bench.compact();
  const std::string name = bench.log->segments().front().file;
  const Files files = copy_files(*bench.storage);
  const auto frames = record_frames_of(files.at(name));
  REQUIRE(bench.storage->flip_bit(name, 8 * (frames.back().position.value + 70)));
  REQUIRE(put(*bench.log, "k", std::nullopt));
  seal(*bench.log);
  for (int i = 0; i < 3; ++i) {
    const auto report = bench.log->compact();
    REQUIRE(report);
    CHECK(report->tombstones_removed == 0);
    bench.pass_time(2 * delete_retention_ms);
  }
}

TEST_CASE("compaction: no truncation takes the last value of a key after an interrupted pass",
          "[compaction]") {
  Compacting bench;
  bench.how.join_segments = false;
  bench.reopen();
  for (const char* key : {"a", "b", "a", "b"}) {
    REQUIRE(put(*bench.log, key, "value"));
    REQUIRE(bench.log->roll());
  }
  REQUIRE(put(*bench.log, "c", "value"));
  const auto fail_second_segment = [&](std::uint64_t, std::uint64_t) {
    if (offsets_of(*bench.log).front() != 0)
      bench.storage->inject({.ops = {StorageOp::write, StorageOp::allocate},
                             .error = std::make_error_code(std::errc::no_space_on_device)});
  };
  REQUIRE_FALSE(bench.log->compact({.progress = fail_second_segment}));
  REQUIRE(offsets_of(*bench.log) == std::vector<std::uint64_t>{1, 2, 3, 4});
  if (GENERATE(false, true)) bench.reopen();
  CHECK(fails_with(bench.log->truncate_suffix({2}), Errc::invalid_argument, {"below offset 4"}));
  CHECK(fails_with(bench.log->checkpoint({2}, bytes("state")), Errc::invalid_argument));
  CHECK(bench.log->truncate_suffix({4}));
}

TEST_CASE("compaction: a damaged segment is left alone, and so are tombstones after it",
          "[compaction][recovery]") {
  Compacting bench;
  REQUIRE(put(*bench.log, "k", "comes back if its tombstone goes"));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "k", std::nullopt));
  seal(*bench.log);
  seal(*bench.log);
  REQUIRE(bench.log->close());
  // The first segment's last frame of records is damaged, the first one is not.
  Files files = copy_files(*bench.storage);
  const std::string name = segment_names(files).front();
  const auto frames = record_frames_of(files.at(name));
  flip_bit(files.at(name), 8 * (frames.back().position.value + 70));
  const auto storage = memory_with(files);
  Log log = open_log(storage, bench.options());
  const auto first_offsets = [&] {
    std::vector<std::uint64_t> offsets;
    Reader reader = log.reader({0});
    for (;;) {
      const auto record = reader.next();
      if (record.has_value() && !*record) return offsets;
      if (record.has_value() && text(*(**record).key) == "k")
        offsets.push_back((**record).offset.value);
    }
  };
  for (int i = 0; i < 3; ++i) {
    const auto report = log.compact();
    REQUIRE(report);
    CHECK(report->segments_left_alone == 1);
    CHECK(report->tombstones_removed == 0);
    CHECK(first_offsets().size() == 2);
    bench.pass_time(2 * delete_retention_ms);
  }
  CHECK(files.at(name) == copy_files(*storage).at(name));
  // Once it is forgotten, the tombstone may go.
  REQUIRE(log.truncate_prefix(log.segments().front().offsets.end));
  const auto report = log.compact();
  REQUIRE(report);
  CHECK(report->tombstones_removed == 1);
  REQUIRE(log.close());
}

// What a key has by now, as replaying the log tells.
std::string value_of(const Log& log, std::string_view key) {
  std::string now = "never there";
  Reader reader = log.reader(log.start_offset());
  for (const RecordView& record : reader)
    if (text(*record.key) == key) now = record.value ? text(*record.value) : "deleted";
  REQUIRE(reader.status());
  return now;
}

TEST_CASE("compaction: a key stays deleted when what was damaged before it is readable again",
          "[compaction][recovery]") {
  static constexpr std::uint64_t in_header = 50;
  static constexpr std::uint64_t in_first_frame = 4096 + 70;
  const auto [byte, salvages] = GENERATE(table<std::uint64_t, bool>(
      {{in_header, true}, {in_first_frame, true}, {in_first_frame, false}}));
  CAPTURE(byte, salvages);
  Compacting bench;
  REQUIRE(put(*bench.log, "k", "old"));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "k", std::nullopt));
  seal(*bench.log);
  const std::string first = bench.log->segments().front().file;
  REQUIRE(bench.storage->flip_bit(first, 8 * byte));
  CHECK(bench.log->compact().value().segments_left_alone == 1);
  SECTION("after it was closed") {
    REQUIRE(bench.log->close());
    if (salvages)
      REQUIRE(salvage(*bench.storage));
    else
      REQUIRE(bench.storage->flip_bit(first, 8 * byte));
    bench.open();
  }
  SECTION("at once") { REQUIRE(bench.storage->flip_bit(first, 8 * byte)); }
  CHECK(value_of(*bench.log, "k") == "deleted");
  for (int i = 0; i < 3; ++i) {
    bench.pass_time(10 * delete_retention_ms);
    REQUIRE(bench.log->compact());
    CHECK(value_of(*bench.log, "k") != "old");
  }
}

TEST_CASE("compaction: a tombstone that could not be read was not compared with what comes before",
          "[compaction][recovery]") {
  Compacting bench;
  REQUIRE(put(*bench.log, "k", "old"));
  seal(*bench.log);
  std::size_t damaged = 1;
  SECTION("as it was in the damaged segment") {
    REQUIRE(put(*bench.log, "k", std::nullopt));
    seal(*bench.log);
  }
  SECTION("or is merged with that later") {
    damaged = 0;
    REQUIRE(put(*bench.log, "z", "z"));
    seal(*bench.log);
    REQUIRE(bench.log->compact());
    REQUIRE(put(*bench.log, "k", std::nullopt));
    seal(*bench.log);
  }
  REQUIRE(put(*bench.log, "x", "x"));
  seal(*bench.log);
  constexpr std::uint64_t bit = 8 * 50;
  const std::string name = bench.log->segments()[damaged].file;
  REQUIRE(bench.storage->flip_bit(name, bit));
  CHECK(bench.log->compact().value().segments_left_alone == 1);
  REQUIRE(bench.storage->flip_bit(name, bit));
  for (int i = 0; i < 4; ++i) {
    CHECK(value_of(*bench.log, "k") == "deleted");
    bench.pass_time(10 * delete_retention_ms);
    REQUIRE(bench.log->compact());
  }
}

TEST_CASE("compaction: a key stays deleted when the first of two damaged segments is forgotten",
          "[compaction][recovery]") {
  constexpr std::uint64_t bit = 8 * (4096 + 70);
  Compacting bench;
  REQUIRE(put(*bench.log, "a", "a"));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "k", "old"));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "k", std::nullopt));
  seal(*bench.log);
  const auto segments = bench.log->segments();
  for (const std::size_t damaged : {0u, 1u})
    REQUIRE(bench.storage->flip_bit(segments[damaged].file, bit));
  CHECK(bench.log->compact().value().segments_left_alone == 2);
  REQUIRE(bench.log->truncate_prefix(segments[0].offsets.end));
  REQUIRE(bench.storage->flip_bit(segments[1].file, bit));  // the other can be read again
  for (int i = 0; i < 3; ++i) {
    bench.pass_time(10 * delete_retention_ms);
    REQUIRE(bench.log->compact());
    CHECK(value_of(*bench.log, "k") != "old");
  }
}

TEST_CASE("compaction: a key stays deleted when its tombstone is readable again during a pass",
          "[compaction][recovery]") {
  constexpr std::uint64_t bit = 8 * (4096 + 70);
  Compacting bench;
  REQUIRE(put(*bench.log, "k", "old"));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "k", std::nullopt));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "x", "x"));
  seal(*bench.log);
  const std::string name = bench.log->segments()[1].file;
  REQUIRE(bench.storage->flip_bit(name, bit));
  int read = 0;
  const auto report = bench.log->compact({.progress = [&](std::uint64_t, std::uint64_t) {
    // The keys of both others are noted, and nothing is decided yet.
    if (++read == 2) REQUIRE(bench.storage->flip_bit(name, bit));
  }});
  REQUIRE(report);
  REQUIRE(read > 2);
  for (int i = 0; i < 3; ++i) {
    CHECK(value_of(*bench.log, "k") == "deleted");
    bench.pass_time(10 * delete_retention_ms);
    REQUIRE(bench.log->compact());
  }
}

TEST_CASE("compaction: a tombstone stays as long as anything before it is damaged",
          "[compaction][recovery]") {
  Compacting bench;
  REQUIRE(put(*bench.log, "k", "old"));
  seal(*bench.log);
  for (int i = 0; i < 12; ++i)
    REQUIRE(put(*bench.log, "f" + std::to_string(i), std::string(1000, 'f')));
  seal(*bench.log);
  REQUIRE(put(*bench.log, "k", std::nullopt));
  seal(*bench.log);
  REQUIRE(bench.storage->flip_bit(bench.log->segments().front().file, 8 * (4096 + 88 + 60)));
  for (int i = 0; i < 2; ++i) {
    CHECK(bench.log->compact().value().tombstones_removed == 0);
    bench.pass_time(10 * delete_retention_ms);
  }
}

TEST_CASE("compaction: damage that comes while a segment is rewritten loses nothing",
          "[compaction][recovery]") {
  Compacting bench;
  for (int i = 0; i < 3; ++i) REQUIRE(put(*bench.log, "a", "1"));
  REQUIRE(bench.log->sync());
  for (int i = 0; i < 3; ++i) {
    REQUIRE(put(*bench.log, "b" + std::to_string(i), "kept"));
    REQUIRE(bench.log->sync());
  }
  seal(*bench.log);
  const std::string name = bench.log->segments().front().file;
  const std::uint64_t bit =
      8 * (record_frames_of(copy_files(*bench.storage).at(name)).at(2).position.value + 60);
  bool hurt = false;
  bench.storage->on_call([&](StorageOp op, std::string_view file) {
    if (hurt || op != StorageOp::open || !file.ends_with(".compact")) return;
    hurt = true;
    REQUIRE(bench.storage->flip_bit(name, bit));
  });
  CHECK(fails_with(bench.log->compact(), Errc::corrupt, {name}));
  bench.storage->on_call({});
  REQUIRE(hurt);
  REQUIRE(bench.storage->flip_bit(name, bit));
  for (const char* key : {"a", "b0", "b1", "b2"}) CHECK(value_of(*bench.log, key) != "never there");
}

TEST_CASE("compaction: what it replaces while a log is verified is no damage", "[compaction]") {
  Compacting bench;
  bench.fill(8);
  bool looked = false;
  const auto report = verify(*bench.storage, [&](std::uint64_t, std::uint64_t) {
    if (!std::exchange(looked, true)) bench.compact();
  });
  REQUIRE(report);
  CHECK(report->intact());
}

TEST_CASE("compaction: records keep their epochs", "[compaction]") {
  Compacting bench;
  REQUIRE(put(*bench.log, "a", "1"));
  const std::uint32_t first = bench.log->epoch().value;
  const Files files = copy_files(*bench.storage);  // as if it was killed
  bench.log.reset();
  bench.storage = std::make_shared<FaultyStorage>(memory_with(files));
  bench.open();
  REQUIRE(put(*bench.log, "b", "1"));
  for (int i = 0; i < 2; ++i) seal(*bench.log);
  REQUIRE(bench.log->compact().value().records_removed > 0);
  std::vector<std::uint32_t> epochs;
  Reader reader = bench.log->reader({0});
  for (const RecordView& record : reader)
    if (text(*record.key) != "filling") epochs.push_back(record.epoch.value);
  CHECK(epochs == std::vector<std::uint32_t>{first, first + 1});
}

}  // namespace
}  // namespace varve::test
