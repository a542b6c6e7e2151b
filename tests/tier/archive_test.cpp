#include <cstdlib>
#include <future>

#include "archive_rig.hpp"
#include "support/comes_true.hpp"
#include "support/paths.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/file_storage.hpp"

namespace varve::test {
namespace {

bool names_offsets(const Error& error, OffsetRange offsets) {
  UNSCOPED_INFO(error.message());
  return error == Errc::corrupt &&
         error.context().find(fmt::format("[{}, {})", offsets.begin.value, offsets.end.value)) !=
             std::string::npos;
}

TEST_CASE("archive: a reader crosses the boundary by offset and by time", "[tier]") {
  ArchiveRig rig;
  rig.fill(100);
  REQUIRE(rig.log.start_offset() > Offset{80});
  CHECK(rig.archive.offsets() == OffsetRange{{0}, rig.log.start_offset()});
  CHECK(rig.archive.push(rig.log).value().segments == 0);
  for (std::uint64_t from = 0; from <= 100; from += 7) {
    auto reader = rig.archive.reader({from}, &rig.log);
    CHECK(read_archived(reader) == 100);
    CHECK(rig.archive.find(archived_time(from), &rig.log).value() == Offset{from});
    const Timestamp just_after = archived_time(from) + std::chrono::milliseconds(1);
    CHECK(rig.archive.find(just_after, &rig.log).value() == Offset{from + 1});
  }
  CHECK(rig.archive.find(archived_time(500), &rig.log).value() == Offset{100});
  auto bounded = rig.archive.reader({3}, &rig.log, {.until = Offset{30}});
  CHECK(read_archived(bounded) == 30);
  auto backwards = rig.archive.reader(rig.log.end_offset(), &rig.log, {.newest_first = true});
  const auto refused = backwards.next();
  CHECK((!refused.has_value() && refused.error() == Errc::invalid_argument));
  auto alone = rig.open().reader({0});
  CHECK(read_archived(alone) == rig.archive.offsets().end.value);
  CHECK(rig.archive.verify().value().records == rig.archive.offsets().size());
}

TEST_CASE("archive: a reader that retention overtakes continues in the archive", "[tier]") {
  ArchiveRig rig;
  append_archived(rig.log, 30);
  auto reader = rig.open().reader({0}, &rig.log);  // its catalog is empty, as in another process
  CHECK(reader.next().value()->offset == Offset{0});
  rig.fill(100);
  CHECK(read_archived(reader) == 130);
  CHECK_FALSE(reader.wait({}).value());
  append_archived(rig.log, 1);
  CHECK(reader.wait({}).value());
  CHECK(read_archived(reader) == 131);
}

TEST_CASE("archive: a push from a read-only log holds back the writer's retention", "[tier]") {
  ArchiveRig rig;
  append_archived(rig.log, 30);
  Log outside = Log::open(rig.disk, {.access = Access::read_only}).value();
  rig.log.set_retention({.bytes = 1}).value();
  for (int round = 0; round < 2; ++round) {
    const Offset archived = rig.archive.push(outside).value().offsets.end;
    append_archived(rig.log, 60);
    CHECK(rig.log.start_offset() == archived);
    CHECK(rig.log.find_pin(tier::default_pin_name).value().value().offset == archived);
    outside = Log::open(rig.disk, {.access = Access::read_only}).value();
  }
}

TEST_CASE("archive: nothing is deleted during an outage or while it is pinned", "[tier]") {
  ArchiveRig rig;
  rig.fill(30);
  const Offset archived = rig.archive.offsets().end;
  rig.store->go_down();
  append_archived(rig.log, 60);
  CHECK(error_of(rig.archive.push(rig.log)).code() == std::errc::resource_unavailable_try_again);
  rig.log.close().value();
  Options options = tiny_segments();
  options.retention.bytes = 1;
  rig.log = Log::open(rig.disk, options).value();
  rig.log.tick().value();
  CHECK(rig.log.start_offset() == archived);

  rig.store->before({});
  const Pin pin = rig.log.pin({50}).value();
  rig.fill(0);
  CHECK(rig.archive.offsets().end > Offset{75});
  CHECK(rig.log.start_offset() > archived);
  CHECK(rig.log.start_offset() <= Offset{50});
}

TEST_CASE("archive: an upload counts only if the segment is intact and the store lists it",
          "[tier]") {
  ArchiveRig rig;
  append_archived(rig.log, 40);
  SECTION("a store that loses it") {
    rig.store->before([&](std::string_view operation, std::string_view key) {
      return operation == "list" ? rig.store->remove(key, {}) : Result<void>();
    });
    CHECK(error_of(rig.archive.push(rig.log)).code() == std::errc::io_error);
    CHECK(rig.archive.offsets().empty());
  }
  SECTION("a damaged segment") {
    const SegmentInfo second = rig.log.segments()[1];
    rig.disk->open(second.file, OpenMode::write).value()->write_at({6000}, bytes("rot!")).value();
    CHECK(error_of(rig.archive.push(rig.log)) == Errc::corrupt);
    CHECK(rig.archive.offsets().end == second.offsets.begin);
  }
  CHECK(rig.log.find_pin(tier::default_pin_name).value()->offset == rig.archive.offsets().end);
}

TEST_CASE("archive: another log is refused", "[tier]") {
  ArchiveRig rig;
  rig.fill(50);
  Log other = Log::open(make_memory_storage(), tiny_segments()).value();
  for (int i = GENERATE(5, 200); i > 0; --i) {
    Record record;
    record.value = bytes("other");
    other.append(record, {Ack::os}).value();
  }
  CHECK(error_of(rig.archive.push(other)) == Errc::invalid_argument);
  CHECK(other.pins().value().empty());
}

TEST_CASE("archive: another log with the same sizes and timestamps is refused", "[tier]") {
  ArchiveRig rig;
  rig.fill(50);
  Log other = Log::open(make_memory_storage(), tiny_segments()).value();
  for (std::uint64_t offset = 0; offset < 50; ++offset) {
    const std::string value = archived_value(offset + 1);
    Record record;
    record.value = bytes(value);
    record.timestamp = archived_time(offset);
    other.append(record, {Ack::os}).value();
  }
  CHECK(error_of(rig.archive.push(other)) == Errc::invalid_argument);
  CHECK(error_of(rig.archive.push(other, {.pin = ""})) == Errc::invalid_argument);
}

TEST_CASE("archive: the same records in other segments continue it", "[tier]") {
  ArchiveRig rig;
  rig.fill(50);
  Options options = tiny_segments();
  options.segment_bytes = 32 << 10;
  Log replica = Log::open(make_memory_storage(), options).value();
  append_archived(replica, 120);
  CHECK(rig.archive.push(replica).value().segments > 0);
  auto reader = rig.open().reader({0}, &replica);
  replica.truncate_prefix(rig.archive.offsets().end).value();
  CHECK(read_archived(reader) == 120);
}

TEST_CASE("archive: records deleted before their upload are a gap that must be allowed", "[tier]") {
  ArchiveRig rig;
  rig.fill(30);
  const OffsetRange gap{rig.archive.offsets().end, {60}};
  append_archived(rig.log, 70);
  rig.log.truncate_prefix(gap.end).value();
  CHECK(error_of(rig.archive.push(rig.log)) == Errc::offset_out_of_range);
  auto reader = rig.archive.reader(gap.begin, &rig.log);
  CHECK(names_offsets(error_of(reader.next()), gap));
  CHECK(read_archived(reader) == 100);
  rig.archive.push(rig.log, {.allow_gap = true}).value();
  CHECK(rig.archive.verify().value().damage.at(0).offsets == gap);
}

TEST_CASE("archive: a damaged or missing object is corrupt with its offsets", "[tier]") {
  ArchiveRig rig;
  rig.fill(60);
  const auto segments = rig.archive.segments();
  const tier::ArchivedSegment& victim = segments.at(GENERATE(0u, 2u));
  SECTION("missing") { rig.store->remove(victim.key, {}).value(); }
  SECTION("empty") { put_text(*rig.store, victim.key, "").value(); }
  SECTION("truncated") {
    put_text(*rig.store, victim.key, get_all(*rig.store, victim.key).substr(0, 9000)).value();
  }
  SECTION("another object") {
    put_text(*rig.store, victim.key, get_all(*rig.store, segments[1].key)).value();
  }
  SECTION("a flipped bit in the header") { rig.flip_byte(victim, GENERATE(0u, 8u, 13u, 20u, 90u)); }
  SECTION("a flipped bit in the manifest") { rig.flip_byte(victim, victim.bytes - 20); }

  for (const tier::Archive& archive : {rig.archive, rig.open()}) {
    auto reader = archive.reader({0}, &rig.log);
    std::optional<Error> error;
    CHECK(read_archived(reader, &error) == victim.offsets.begin.value);
    CHECK(names_offsets(error.value(), victim.offsets));
    CHECK(reader.next_offset() == victim.offsets.end);
    CHECK(read_archived(reader) == 60);
    const VerifyReport report = archive.verify().value();
    REQUIRE(report.damage.size() == 1);
    CHECK(report.damage[0].offsets == victim.offsets);
    const TempDir dir;
    CHECK(names_offsets(error_of(archive.restore(dir.path())), victim.offsets));
    CHECK(archive.restore(dir.path(), {victim.offsets.end}).value().offsets.begin ==
          victim.offsets.end);
  }
}

TEST_CASE("archive: damaged records are reported, and a repaired object is read again", "[tier]") {
  ArchiveRig rig;
  rig.fill(60);
  const tier::ArchivedSegment victim = rig.archive.segments().at(1);
  const std::size_t position = get_all(*rig.store, victim.key).find(archived_value(15));
  rig.flip_byte(victim, position);
  CHECK(rig.archive.verify().value().damage.at(0).file == victim.key);
  auto reader = rig.archive.reader({0}, &rig.log);
  std::optional<Error> error;
  CHECK(read_archived(reader, &error) <= 15);
  CHECK(error.value() == Errc::corrupt);
  CHECK(read_archived(reader) == 60);
  rig.flip_byte(victim, position);
  reader.seek({0});
  CHECK(read_archived(reader) == 60);
}

TEST_CASE("archive: total retention deletes the oldest objects", "[tier]") {
  ArchiveRig rig;
  rig.fill(100);
  const auto all = rig.archive.segments();
  const auto start = [&](const Retention& retention, Timestamp now) {
    return rig.archive.retention_start(retention, now, &rig.log);
  };
  const auto hour = std::chrono::hours(1);
  CHECK(start({}, all.back().last_append + hour) == Offset{0});
  CHECK(start({.age = hour}, all.front().last_append) == Offset{0});
  CHECK(start({.age = hour}, all.back().last_append + hour) == all.back().offsets.end);
  CHECK(start({.bytes = 2 * all.back().bytes}, {}) == all[all.size() - 2].offsets.begin);

  const tier::Archive stale = rig.open();
  rig.archive.truncate_prefix({30}).value();
  rig.archive.truncate_prefix({10}).value();
  CHECK(rig.store->list("", {}).value().size() == rig.archive.segments().size() + 1);
  for (const tier::Archive& archive : {rig.archive, rig.open(), stale}) {
    auto reader = archive.reader({5}, &rig.log);
    CHECK(error_of(reader.next()) == Errc::offset_out_of_range);
    reader.seek({30});
    CHECK(read_archived(reader) == 100);
    CHECK(archive.find(archived_time(0), &rig.log).value() == Offset{30});
    CHECK(archive.verify().value().intact());
  }
  rig.archive.truncate_prefix({100}).value();
  rig.fill(30);
  CHECK(rig.open().segments().front().offsets.begin == Offset{100});
}

TEST_CASE("archive: a restored log is intact and continues the archive", "[tier]") {
  ArchiveRig rig;
  rig.fill(50);
  if (GENERATE(false, true)) {  // the disk was lost, and a new log began at the archive's end
    Options options = tiny_segments();
    options.first_offset = rig.archive.offsets().end;
    rig.log = Log::open(make_memory_storage(), options).value();
  }
  rig.fill(50);
  const TempDir dir;
  const auto report = rig.archive.restore(dir.path() / "log", {Offset{3}}).value();
  CHECK(report.offsets == OffsetRange{{3}, rig.archive.offsets().end});
  CHECK(verify(dir.path() / "log").value().intact());
  CHECK(error_of(rig.archive.restore(dir.path() / "log")).code() == std::errc::directory_not_empty);

  rig.log = Log::open(dir.path() / "log", tiny_segments()).value();
  append_archived(rig.log, 30);
  Reader local = rig.log.reader({3});
  CHECK(read_archived(local) == report.offsets.end.value + 30);
  CHECK(rig.log.find(archived_time(70)).value() == Offset{70});
  CHECK(verify(dir.path() / "log").value().intact());
  rig.fill(0);
  auto reader = rig.archive.reader({0}, &rig.log);
  CHECK(read_archived(reader) == report.offsets.end.value + 30);
  rig.archive.restore(dir.path() / "again").value();
  CHECK(verify(dir.path() / "again").value().intact());
}

TEST_CASE("archive: objects of replicas that seal at different offsets are restored", "[tier]") {
  ArchiveRig rig;
  Log other = Log::open(make_memory_storage(), tiny_segments()).value();
  for (Log* log : {&rig.log, &other}) {
    for (int i = 0; i < 60; ++i) {
      append_archived(*log, 1);
      if (log == &other && i == 4) log->roll().value();
    }
  }
  tier::Archive deposed = rig.open();
  rig.archive.push(rig.log, {.until = Offset{25}}).value();
  if (GENERATE(false, true)) deposed.refresh().value();
  deposed.push(other, {.until = Offset{45}}).value();
  rig.archive.push(rig.log).value();

  const tier::Archive archive = rig.open();
  const TempDir dir;
  CHECK(archive.restore(dir.path()).value().offsets == archive.offsets());
  CHECK(archive.offsets().end > Offset{45});
  CHECK(verify(dir.path()).value().intact());
  const Log restored = Log::open(dir.path(), tiny_segments()).value();
  Reader reader = restored.reader({0});
  CHECK(read_archived(reader) == archive.offsets().end.value);
  CHECK(restored.find(archived_time(20)).value() == Offset{20});
}

TEST_CASE("archive: the cache stays within its limit, and each object is downloaded once",
          "[tier]") {
  ArchiveRig rig;
  rig.fill(300);
  const TempDir dir;
  tier::CacheOptions options{.bytes = 100'000};
  if (GENERATE(false, true)) options.storage = open_file_storage(dir.path(), false).value();
  const auto cache = std::make_shared<tier::Cache>(options);
  const tier::Archive archive = rig.open({.cache = cache});
  auto reader = archive.reader({0});
  CHECK(reader.next().value());
  CHECK(comes_true([&] { return cache->statistics().downloads == 3; }));  // read-ahead
  for (std::uint64_t offset = 1; const auto record = reader.next().value(); ++offset) {
    REQUIRE((text(*record->value) == archived_value(offset)));
    REQUIRE(cache->statistics().bytes <= options.bytes);
  }
  CHECK(cache->statistics().downloads == archive.segments().size());
  CHECK(std::filesystem::is_empty(dir.path()));
}

TEST_CASE("archive: a stalled download holds up neither appends, uploads nor tail reads",
          "[tier]") {
  ArchiveRig rig;
  rig.fill(50);
  std::promise<void> release;
  std::promise<void> ready;
  rig.store->before(
      [released = release.get_future().share()](std::string_view operation, std::string_view) {
        if (operation == "get") released.wait();
        return Result<void>();
      });
  CHECK(rig.archive.try_load({0}, [&] { ready.set_value(); }).value() == nullptr);
  rig.fill(30);
  auto tail = rig.archive.reader(rig.log.start_offset(), &rig.log);
  CHECK(read_archived(tail) == 80);
  release.set_value();
  ready.get_future().wait();
  CHECK(rig.archive.try_load({0}, {}).value()->info.offsets.begin == Offset{0});
}

TEST_CASE("archive: a full cache disk is an error that passes", "[tier]") {
  ArchiveRig rig;
  rig.fill(50);
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  disk->inject({.ops = {StorageOp::write}, .error = make_error_code(Errc::no_space)});
  const auto cache = std::make_shared<tier::Cache>(tier::CacheOptions{.storage = disk});
  auto reader = rig.open({.cache = cache}).reader({0}, &rig.log);
  CHECK(error_of(reader.next()) == Errc::no_space);
  CHECK(read_archived(reader) == 50);
}

class FixedWorld final : public Environment {
 public:
  Timestamp now() noexcept override { return Timestamp(std::chrono::seconds(1'700'000'000)); }
  std::uint64_t random() noexcept override { return ++count_; }

 private:
  std::atomic<std::uint64_t> count_{0};
};

TEST_CASE("archive: format version 1 is read and written byte for byte", "[tier][golden]") {
  ArchiveRig rig;
  Options options = tiny_segments();
  options.environment = std::make_shared<FixedWorld>();
  rig.log = Log::open(make_memory_storage(), options).value();
  append_archived(rig.log, 2);
  rig.log.roll().value();
  rig.archive.push(rig.log, {.attach = [](OffsetRange) { return "note"; }}).value();

  const auto stored = store_on(open_file_storage(tests_dir / "tier/golden/v1", false).value());
  if (std::getenv("VARVE_WRITE_GOLDEN") != nullptr) {  // NOLINT(concurrency-mt-unsafe)
    const auto written = rig.store->list("", {}).value();
    for (const auto& one : written)
      put_text(*stored, one.key, get_all(*rig.store, one.key)).value();
  }
  const auto archive = tier::Archive::open(stored).value();
  auto reader = archive.reader({0});
  CHECK(read_archived(reader) == 2);
  CHECK(archive.load({0}).value()->attachment == "note");
  REQUIRE(rig.store->list("", {}).value() == stored->list("", {}).value());
  // The header is the archive's own part; tests/golden fixes the files after it.
  const std::string key = archive.segments().at(0).key;
  CHECK((get_all(*rig.store, key).substr(0, 4096) == get_all(*stored, key).substr(0, 4096)));
}

}  // namespace
}  // namespace varve::test
