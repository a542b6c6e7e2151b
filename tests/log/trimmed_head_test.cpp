// On a full disk, the trimmed head of the first segment becomes a hole.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lost_manifest.hpp"
#include "support/small_disk.hpp"
#include "support/toy_cipher.hpp"
#include "varve/inspect.hpp"
#include "varve/join.hpp"
#include "varve/log_store.hpp"
#include "varve/salvage.hpp"
#include "varve/snapshot.hpp"

namespace varve::test::trimmed_head {
namespace {

constexpr std::uint64_t records = 300;  // in one segment of 300 KB
constexpr const char* first_file = "00000000000000000000.log";

std::string value_at(std::uint64_t offset) {
  std::string value = std::to_string(offset);
  value.resize(1000, '.');
  return value;
}
Timestamp time_at(std::uint64_t offset) { return Timestamp(std::chrono::seconds(offset)); }

Options manual(std::optional<bool> reuse = {}) {
  return {.background = Background::manual, .reuse_segments = reuse};
}

void append_up_to(Log& log, std::uint64_t end) {
  for (std::uint64_t offset = log.end_offset().value; offset < end; ++offset) {
    const std::string key = std::to_string(offset % 20);
    const std::string value = value_at(offset);
    Record record;
    record.key = bytes(key);
    record.value = bytes(value);
    record.timestamp = time_at(offset);
    log.append(record, os_ack).value();
  }
}

// Forwards, backwards and by time.
void require_has(const Log& log, std::uint64_t begin, std::uint64_t end) {
  REQUIRE(log.start_offset() == Offset{begin});
  std::vector<std::string> wanted;
  for (std::uint64_t offset = begin; offset < end; ++offset) wanted.push_back(value_at(offset));
  REQUIRE((read_values(log, {begin}) == wanted));
  std::ranges::reverse(wanted);
  REQUIRE((read_values(log, {end}, {.newest_first = true}) == wanted));
  REQUIRE(log.find(time_at(0)).value() == Offset{begin});
  REQUIRE(log.find(time_at(end - 1)).value() == Offset{end - 1});
}

void require_has(const std::shared_ptr<StorageBackend>& storage, std::uint64_t begin,
                 std::uint64_t end = records) {
  REQUIRE(verify(*storage).value().intact());
  require_has(open_log(storage, read_only(manual())), begin, end);
}

struct FullLog {
  explicit FullLog(const Options& options = manual()) : log(open_log(disk, options)) {
    append_up_to(log, records);
    log.sync().value();
  }

  std::uint64_t available() const { return disk->available_bytes().value_or(0); }

  // Nothing that is freed comes back, so no copy fits.
  void trim(std::uint64_t start) {
    disk->overdraw(4U << 20U);
    log.truncate_prefix({start}).value();
    disk->empty();
    REQUIRE(text(copy_of_file(*disk, first_file)).substr(30'000, 9) == std::string(9, '\0'));
  }

  FaultyDisk faulty = make_faulty_disk();
  std::shared_ptr<SmallDisk> disk = std::make_shared<SmallDisk>(faulty, 4U << 20U);
  Log log;
};

TEST_CASE("trimmed head: a full disk gets the space of the first segment", "[log][no_space]") {
  FullLog full(manual(GENERATE(as<std::optional<bool>>{}, std::nullopt, false)));
  REQUIRE(full.log.roll());
  REQUIRE(full.log.tick());
  const bool by_checkpoint = GENERATE(false, true);
  for (const std::uint64_t start : {100U, 170U}) {
    full.disk->fill();
    if (by_checkpoint)
      REQUIRE(full.log.checkpoint({start}, bytes("state")));
    else if (const auto trimmed = full.log.truncate_prefix({start}); !trimmed)
      REQUIRE(fails_with(trimmed, Errc::no_space, {"still on the disk"}));
    CHECK(full.available() > 40'000);
    require_has(full.log, start, records);
    require_has(full.disk, start);
  }
}

TEST_CASE("trimmed head: a disk with room gets no hole", "[log][no_space]") {
  FullLog full;
  REQUIRE(full.log.roll());
  const auto before = copy_of_file(*full.disk, first_file);
  REQUIRE(full.log.truncate_prefix({200}));
  CHECK((copy_of_file(*full.disk, first_file) == before));
}

TEST_CASE("trimmed head: a reader keeps its records, and a refused append frees them later",
          "[log][no_space]") {
  FullLog full;
  REQUIRE(full.log.roll());
  REQUIRE(full.log.tick());
  {
    Reader reader = full.log.reader({100});
    REQUIRE(reader.advance());
    full.disk->fill();
    REQUIRE(full.log.truncate_prefix({250}));
    CHECK(text(*reader.record().value) == value_at(100));
    full.disk->fill();
    while (append_text(full.log, value_at(0))) {
    }
  }
  full.disk->fill();
  CHECK(append_text(full.log, value_at(0)));
}

TEST_CASE("trimmed head: a reader that has not seen the trim skips nothing", "[log][no_space]") {
  // With the manifest from before the trim, as if the reader had just read it.
  FullLog earlier;
  REQUIRE(earlier.log.roll());
  REQUIRE(earlier.log.tick());
  Files files = copy_files(*earlier.disk);
  earlier.trim(200);
  files[first_file] = copy_of_file(*earlier.disk, first_file);
  const auto storage = memory_with(files);
  {
    const Log log = open_log(storage, read_only(manual()));
    for (const std::uint64_t offset : {0U, 5U, 100U})
      CHECK(fails_with(log.read({offset}), Errc::offset_out_of_range));
  }
  CHECK_FALSE(snapshot(*storage, *make_memory_storage(), {.verify = false}));
  CHECK_FALSE(verify(*storage).value().intact());
  REQUIRE(salvage(*storage).value().needed);
  const std::uint64_t start = open_log(storage, manual()).start_offset().value;
  CHECK((start > 190 && start <= 200));
  require_has(storage, start);
}

TEST_CASE("trimmed head: a crash at any step leaves an intact log that can free it",
          "[log][no_space]") {
  FullLog full;
  const std::uint64_t before = GENERATE(0U, 100U);
  if (before != 0) full.trim(before);
  full.disk->overdraw(4U << 20U);
  for (const FaultyDisk& left :
       crashes_during(*full.faulty, 2, [&] { full.log.truncate_prefix({200}).value(); })) {
    const auto disk = std::make_shared<SmallDisk>(left, 0);
    Log log = open_log(disk, manual());
    const std::uint64_t start = log.start_offset().value;
    REQUIRE((start == before || start == 200));
    require_has(disk, start);
    disk->fill();
    REQUIRE(log.truncate_prefix({200}));
    REQUIRE(disk->available_bytes() > 150'000U);
    require_has(log, 200, records);
  }
}

TEST_CASE("trimmed head: a failed call at any step loses nothing", "[log][no_space]") {
  for (std::uint64_t step = 0;; ++step) {
    FullLog full;
    REQUIRE(full.log.roll());
    REQUIRE(full.log.tick());
    full.disk->overdraw(4U << 20U);
    const std::uint64_t calls = full.faulty->calls();
    full.faulty->inject({.after = step});
    (void)full.log.truncate_prefix({200});
    if (full.faulty->calls() - calls <= step) break;
    (void)full.log.truncate_prefix({200});
    const auto left = copy_after_power_loss(*full.faulty, {step});
    CAPTURE(step);
    require_has(left, open_log(left, manual()).start_offset().value);
  }
}

TEST_CASE("trimmed head: whatever reads the segment passes the hole", "[log][no_space]") {
  FullLog full;
  full.trim(201);
  SECTION("without an index") {
    REQUIRE(full.log.close());
    (void)full.disk->remove("00000000000000000000.idx");
    require_has(full.disk, 201);
  }
  SECTION("a backup and its restore") {
    const auto backup = make_memory_storage();
    const auto restored = make_memory_storage();
    REQUIRE(full.log.snapshot(*backup));
    REQUIRE(restore(*backup, *restored));
    require_has(restored, 201);
  }
  SECTION("a suffix truncation") {
    const std::uint64_t end = GENERATE(202U, 204U, 250U);
    if (GENERATE(false, true)) full.disk->overdraw(0);
    REQUIRE(truncate_and_erase(full.log, {end}).has_value());
    require_has(full.disk, 201, end);
  }
  SECTION("compaction") {
    const CompactionReport report = full.log.compact().value();
    CHECK(report.segments_left_alone == 0);
    CHECK(read_values(full.log, {201}).size() == 20);
    CHECK(full.log.compact().value().segments_left_alone == 0);
    CHECK(verify(*full.disk).value().intact());
  }
  SECTION("salvage of an intact log") {
    REQUIRE(full.log.close());
    CHECK_FALSE(salvage(*full.disk).value().needed);
  }
  SECTION("salvage without a manifest") {
    Files files = copy_files(*full.disk);
    lose_manifest(files);
    const auto storage = memory_with(files);
    for (const Damage& lost : salvage(*storage).value().lost) CHECK(lost.offsets.empty());
    const std::uint64_t start = open_log(storage, manual()).start_offset().value;
    CHECK((start > 190 && start <= 201));
    require_has(storage, start);
  }
  SECTION("damage to the gap") {
    REQUIRE(full.log.close());
    REQUIRE(full.faulty->flip_bit(first_file, 8 * (detail::hole_begin.value - 8)));
    CHECK_FALSE(verify(*full.disk).value().intact());
    REQUIRE(salvage(*full.disk).value().needed);
    require_has(full.disk, 201);
  }
  SECTION("damage after the hole") {
    REQUIRE(full.log.close());
    REQUIRE(full.faulty->flip_bit(first_file, 8 * 280'000));
    CHECK(verify(*full.disk).value().damage.at(0).offsets.begin > Offset{201});
  }
}

TEST_CASE("trimmed head: a join keeps the records of an earlier snapshot", "[log][no_space]") {
  FullLog full;
  REQUIRE(full.log.roll());
  const std::vector parts{make_memory_storage(), make_memory_storage()};
  REQUIRE(full.log.snapshot(*parts[0], {.share = false, .offsets = OffsetRange{{0}, {201}}}));
  full.trim(201);
  REQUIRE(full.log.snapshot(*parts[1], {.offsets = OffsetRange{{201}, {records}}}));
  std::size_t next = 0;
  const auto joined = make_memory_storage();
  const auto source = [&]() -> Result<std::shared_ptr<StorageBackend>> {
    return next < parts.size() ? parts[next++] : nullptr;
  };
  REQUIRE(join_snapshots(source, *joined));
  require_has(joined, 0);
}

TEST_CASE("trimmed head: a key is retired beside it", "[log][no_space]") {
  Options options = manual();
  options.cipher = toy_cipher({10});
  FullLog full(options);
  full.trim(201);
  REQUIRE(full.log.close());
  options.cipher = toy_cipher({20, 10});
  Log log = open_log(full.disk, options);
  REQUIRE(log.retire_key(1));
  require_has(log, 201, records);
  CHECK(verify(*full.disk).value().intact());
}

}  // namespace
}  // namespace varve::test::trimmed_head
