// DiskSpace: removed records in a segment that stays, reserves, and room that is made ahead.
#include "support/comes_true.hpp"
#include "support/lone_replica.hpp"
#include "support/reusing_log.hpp"
#include "support/small_disk.hpp"
#include "varve/detail/base/log_space.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/log_store.hpp"
#include "varve/write_ahead.hpp"

namespace varve::test::disk_space {
namespace {

using detail::SpaceState;

bool has(const Log& log, SpaceState state) {
  return std::ranges::count(detail::disk_account(log), state, &detail::SpaceUse::state) != 0;
}

// Appends `count` records of about 100 bytes, as one batch. Those in `secret` have that word.
void append_batch(Log& log, std::uint64_t count, OffsetRange secret = {}) {
  std::vector<std::string> values(count, std::string(100, 'x'));
  std::vector<Record> records;
  records.reserve(count);
  Offset offset = log.end_offset();
  for (std::string& value : values) {
    if (secret.begin <= offset && offset < secret.end) value += "secret";
    records.push_back({.value = bytes(value)});
    offset = offset + 1;
  }
  REQUIRE(log.append(records, os_ack));
}

void append_batches(Log& log, int batches, OffsetRange secret) {
  for (int i = 0; i < batches; ++i) append_batch(log, 50, secret);
}

void check_holds_only(const std::shared_ptr<StorageBackend>& storage, OffsetRange offsets) {
  CHECK_FALSE(any_file_holds(*storage, "secret"));
  CHECK(verify(*storage).value().intact());
  const Log log = open_log(memory_with(copy_files(*storage)), {.access = Access::read_only});
  CHECK(log.start_offset() == offsets.begin);
  CHECK(read_values(log, offsets.begin).size() == offsets.size());
}

Options manual(std::optional<bool> reuse = {}) {
  return {.background = Background::manual, .reuse_segments = reuse};
}

TEST_CASE("disk space: without reuse, a trim erases its records before it returns", "[space]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, manual(false));
  const Offset start{GENERATE(1U, 50U, 333U, 500U)};
  append_batches(log, 10, {{0}, start});
  SECTION("truncate_prefix") { REQUIRE(log.truncate_prefix(start)); }
  SECTION("a checkpoint") { REQUIRE(log.checkpoint(start, bytes("state"))); }
  check_holds_only(storage, {start, {500}});
  CHECK_FALSE(has(log, SpaceState::head));
  for (const SegmentInfo& one : log.segments()) CHECK(one.file >= detail::segment_name(start));
  // An import looks for the records after the frame that begins each segment.
  const auto image = image_of_plain_log(memory_with(copy_files(*storage))).value();
  while (!image->done()) REQUIRE(image->next(1U << 20U));
  CHECK(replay_start(log) == Offset{0});  // so that a replay from the beginning fails
  append_batch(log, 5);
  check_holds_only(storage, {start, {505}});
}

TEST_CASE("disk space: a trim erases damaged records too", "[space]") {
  const auto written = make_memory_storage();
  {
    Log log = open_log(written, manual());
    append_batches(log, 10, {{0}, {100}});
    REQUIRE(log.roll());
  }
  Files files = copy_files(*written);
  std::vector<std::byte>& first = files.at(segment_names(files).front());
  flip_bit(first, 8 * record_frames_of(first).at(1).position.value);
  const auto storage = memory_with(files);
  REQUIRE(open_log(storage, manual(false)).truncate_prefix({100}));
  check_holds_only(storage, {{100}, {500}});
}

TEST_CASE("disk space: a trim says so if it cannot erase, and the log tries again", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 4U << 20U);
  Log log = open_log(disk, manual(false));
  append_batches(log, 10, {{0}, {70}});
  disk->overdraw(4U << 20U);
  CHECK(fails_with(log.truncate_prefix({70}), Errc::no_space, {"still on the disk"}));
  CHECK((log.start_offset() == Offset{70} && has(log, SpaceState::head)));
  disk->empty();
  REQUIRE(log.tick());
  check_holds_only(disk, {{70}, {500}});
}

TEST_CASE("disk space: an operator's trim is erased within a minute, or by closing", "[space]") {
  const auto storage = make_memory_storage();
  const auto clock = std::make_shared<SettableEnvironment>(1, 0);
  Options options = manual();
  options.environment = clock;
  Log log = open_log(storage, options);
  append_batches(log, 10, {{0}, {70}});
  REQUIRE(log.truncate_prefix({70}));
  REQUIRE(has(log, SpaceState::head));
  detail::erase_trimmed_records(log);
  REQUIRE(log.tick());
  REQUIRE(any_file_holds(*storage, "secret"));
  SECTION("a minute") {
    clock->set(55'000);
    REQUIRE(log.tick());
  }
  SECTION("closing") { REQUIRE(log.close()); }
  check_holds_only(storage, {{70}, {500}});
}

TEST_CASE("disk space: an operator's trim needs no free space, also without reuse", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 4U << 20U);
  Log log = open_log(disk, manual(false));
  detail::erase_trimmed_records(log);
  append_batches(log, 10, {{0}, {70}});
  disk->overdraw(4U << 20U);
  REQUIRE(log.truncate_prefix({70}));
  disk->empty();
  REQUIRE(log.close());
  check_holds_only(disk, {{70}, {500}});
}

TEST_CASE("disk space: a replica erases a trim once the segment is released", "[space]") {
  const auto storage = make_memory_storage();
  LoneReplica replica;
  replica.replicator->compacts = true;
  Options options = manual(false);
  options.replicator = replica.replicator;
  replica.replicator->agrees = false;
  Log log = open_log(storage, options);
  append_batches(log, 10,
                 {{0}, {50}});  // the batch with the new start is an entry, and stays whole
  REQUIRE(log.sync());
  replica.log().commit({500});
  replica.log().release({2, {100}});
  SECTION("truncate_prefix") { REQUIRE(log.truncate_prefix({70})); }
  SECTION("a checkpoint") { REQUIRE(log.checkpoint({70}, bytes("state"))); }
  REQUIRE(log.tick());
  REQUIRE(any_file_holds(*storage, "secret"));
  replica.log().release(replica.log().end());
  REQUIRE(log.tick());
  check_holds_only(storage, {{70}, {500}});
  append_batch(log, 5);
  CHECK(replica.log().end().index == 11);

  // Other replicas can still catch up from it, and it takes any checkpoint.
  CHECK_FALSE(replica.log().is_compacted());
  CHECK(entries_of(replica.log()).size() == 10);
  CHECK(log.checkpoint({80}, bytes("state")));
}

TEST_CASE("disk space: a tail is found again, and erased on any storage", "[space]") {
  const auto written = make_memory_storage();
  Log log = open_log(written, manual(true));
  const Offset end{GENERATE(300U, 320U)};
  append_batches(log, 10, {end, {500}});
  REQUIRE(log.truncate_suffix(end));
  REQUIRE(has(log, SpaceState::tail));
  const auto killed = memory_with(copy_files(*written));

  SECTION("beside a reader, by closing") {
    Reader reader = log.reader({0});
    REQUIRE(reader.next().has_value());
    REQUIRE(log.close());
    check_holds_only(written, {{0}, end});
  }
  SECTION("after a kill") {
    REQUIRE(open_log(killed, manual()).tick());
    check_holds_only(killed, {{0}, end});
  }
  SECTION("on a full disk") {
    const auto disk = std::make_shared<SmallDisk>(killed, 4U << 20U);
    Log reopened = open_log(disk, manual());
    disk->overdraw(4U << 20U);
    (void)reopened.tick();
    check_holds_only(killed, {{0}, end});
  }
}

TEST_CASE("disk space: an erasing truncation frees space first", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 16U << 20U);
  Options options = manual(GENERATE(as<std::optional<bool>>{}, std::nullopt, false, true));
  options.segment_bytes = GENERATE(256U << 10U, 4U << 20U);
  Log log = open_log(disk, options);
  const Offset end{GENERATE(20U, 3000U, 3020U, 15'020U)};
  append_batches(log, 400, {end, {20'000}});
  disk->overdraw(0);
  REQUIRE(truncate_and_erase(log, end).value());
  check_holds_only(disk, {{0}, end});
}

TEST_CASE("disk space: an erasing truncation says what a full disk has left undone", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 16U << 20U);
  Log log = open_log(disk, manual());
  append_batches(log, 400, {{3020}, {20'000}});
  disk->overdraw(16U << 20U);  // nothing that is freed comes back
  {
    const auto held = disk->open(log.segments().front().file, OpenMode::read).value();
    CHECK_FALSE(truncate_and_erase(log, {3100}).value());
    CHECK(log.end_offset() == Offset{3100});
  }
  CHECK(fails_with(truncate_and_erase(log, {3020}), Errc::no_space,
                   {"ends at 3050", "truncate from offset 3020"}));
  disk->empty();
  REQUIRE(truncate_and_erase(log, {3020}).value());
  check_holds_only(disk, {{0}, {3020}});
}

TEST_CASE("disk space: tails count in the size limit", "[space]") {
  const auto storage = make_memory_storage();
  Options options = manual(true);
  options.segment_bytes = 64U << 10U;
  options.log_bytes_max = 256U << 10U;
  Log log = open_log(storage, options);
  for (int round = 0; round < 8; ++round) {
    append_batches(log, 9, {});
    REQUIRE(log.truncate_suffix(log.end_offset() - 350));
    REQUIRE(log.tick());
    std::uint64_t used = log.metrics().bytes;
    for (const detail::SpaceUse& one : detail::disk_account(log)) used += one.bytes;
    CHECK(used <= options.log_bytes_max);
  }
}

TEST_CASE("disk space: a burst of suffix truncations leaves no free files", "[space]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, {});
  for (int round = 0; round < 5; ++round) {
    append_batch(log, 10);
    REQUIRE(log.truncate_suffix(log.end_offset() - 5));
    CHECK(detail::disk_account(log).empty());
  }
}

TEST_CASE("disk space: a snapshot has no removed records", "[space]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, manual(true));
  const bool share = GENERATE(false, true);
  const bool rolls = GENERATE(false, true);
  const Offset start{GENERATE(70U, 100U)};
  OffsetRange kept{{0}, {500}};
  SECTION("below the start") {
    kept.begin = start;
    append_batches(log, 10, {{0}, kept.begin});
    if (rolls) REQUIRE(log.roll());
    REQUIRE(log.truncate_prefix(kept.begin));
  }
  SECTION("after the end") {
    append_batches(log, 12, {{500}, {600}});
    REQUIRE(log.truncate_suffix(kept.end));
  }
  REQUIRE(any_file_holds(*storage, "secret"));
  const auto copy = make_memory_storage();
  REQUIRE(log.snapshot(*copy, {.share = share}));
  check_holds_only(copy, kept);
  CHECK(read_values(log, kept.begin).size() == kept.size());
}

void fill_disk(Log& log) {
  while (append_text(log, std::string(1000, 'x'))) {
  }
}

TEST_CASE("disk space: a default write-ahead log stores checkpoints on a full disk", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1U << 20U);
  const std::string state(30'000, 's');
  Log log = open_log(disk, manual());
  SECTION("after a checkpoint") { REQUIRE(log.checkpoint({0}, bytes(state))); }
  SECTION("after a sparse copy") {
    REQUIRE((log.checkpoint({0}, bytes(state)) && log.close()));
    disk->make_sparse();
    log = open_log(disk, manual());
  }
  SECTION("before the first") {
    REQUIRE_FALSE(checkpoint_due(log));
    fill_disk(log);
    REQUIRE(log.checkpoint(log.end_offset(), bytes(state)));
  }
  REQUIRE(has(log, SpaceState::reserve));
  fill_disk(log);
  const auto fail = [](CheckpointWriter&) { return Result<void>(Errc::timed_out); };
  for (int round = 0; round < 4; ++round) {
    disk->overdraw(1U << 20U);  // nothing that is freed comes back
    CHECK(fails_with(log.checkpoint(log.end_offset(), fail), Errc::timed_out));
    REQUIRE(log.checkpoint(log.end_offset(), bytes(state)));
  }
  CHECK(log.start_offset() == log.end_offset());
  CHECK(text(copy_files(*disk).at("CHECKPOINT.spare")).find("sss") == std::string_view::npos);
}

TEST_CASE("disk space: a log keeps a reserve for its first checkpoint once the disk runs low",
          "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1U << 30U);
  const auto clock = std::make_shared<SettableEnvironment>(1, 0);
  Options options = manual();
  options.environment = clock;
  Log log = open_log(disk, options);
  append_batches(log, 10, {});
  REQUIRE_FALSE(has(log, SpaceState::reserve));
  disk->fill(100U << 20U);
  clock->set(1000);
  append_batches(log, 400, {});
  REQUIRE(has(log, SpaceState::reserve));
  disk->overdraw(1U << 30U);
  if (GENERATE(false, true)) {
    REQUIRE(log.close());
    log = open_log(disk, options);
  }
  const std::size_t size = GENERATE(500U, 1'000'000U);
  CHECK(log.checkpoint(log.end_offset(), bytes(std::string(size, 's'))));
}

TEST_CASE("disk space: a small checkpoint leaves a small reserve, and shrinks a large one",
          "[space]") {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(disk, manual());
  const auto reserve_bytes = [&] { return disk->stat("CHECKPOINT.spare").value().size; };
  REQUIRE(log.checkpoint({0}, bytes(std::string(3'000'000, 's'))));
  REQUIRE(reserve_bytes() > 3'000'000);
  REQUIRE(log.checkpoint({0}, bytes("first")));
  const std::uint64_t small = reserve_bytes();
  CHECK(small < 2'000'000);
  const std::uint64_t renames = disk->calls(StorageOp::rename);
  REQUIRE(log.checkpoint({0}, bytes("second")));
  CHECK(disk->calls(StorageOp::rename) == renames);
  CHECK(reserve_bytes() == small);
  CHECK(log.last_checkpoint().value().value().read_all().value() == "second");
}

TEST_CASE("disk space: a first checkpoint as large as the records fits a full disk", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 64U << 20U);
  Log log = open_log(disk, manual());
  std::string state;
  for (const std::string value(100'000, 'x'); state.size() < 2'000'000; state += value) {
    REQUIRE_FALSE(checkpoint_due(log));
    REQUIRE(append_text(log, value));
  }
  disk->fill();
  REQUIRE(log.checkpoint(log.end_offset(), bytes(state)));
  disk->fill();
  const std::string larger(16'000'000, 's');
  CHECK(fails_with(log.checkpoint(log.end_offset(), bytes(larger)), Errc::no_space,
                   {"checkpoint_reserve_bytes"}));
}

TEST_CASE("disk space: a reserve that was made on a full disk grows again", "[space]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 32U << 20U);
  Log log = open_log(disk, manual());
  append_batch(log, 5);
  REQUIRE(log.checkpoint({0}, bytes("state")));
  disk->fill();
  REQUIRE(log.checkpoint({0}, bytes("state")));
  disk->empty();
  REQUIRE(log.roll());
  disk->fill();
  const std::string larger(500'000, 's');
  CHECK(log.checkpoint(log.end_offset(), bytes(larger)));
}

TEST_CASE("disk space: a lowered limit drops its segments in one commit", "[space]") {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = small_options();
  {
    Log log = open_log(disk, options);
    fill_segments(log, 40);
  }
  options.log_bytes_max = 4 * small_segment;
  options.drop_oldest = true;
  Log log = open_log(disk, options);
  int syncs = 0;
  disk->on_call([&](StorageOp op, std::string_view name) {
    if (op == StorageOp::sync && name.starts_with("MANIFEST")) ++syncs;
  });
  REQUIRE(append_text(log, "next"));
  disk->on_call({});
  CHECK((syncs <= 4 && log.segments().size() <= 5));
}

TEST_CASE("disk space: a buffer drops its oldest segment ahead of the append", "[space]") {
  Log log = open_log(make_memory_storage(), with_still_clock({.segment_bytes = small_segment,
                                                              .log_bytes_max = 4 * small_segment,
                                                              .drop_oldest = true}));
  while (log.segments().size() < 4 || log.segments().back().bytes < small_segment * 3 / 4) {
    if (log.start_offset() != Offset{0}) break;
    REQUIRE(append_text(log, std::string(500, 'x')));
  }
  CHECK(comes_true([&] { return log.start_offset() != Offset{0}; }));
  CHECK(log.segments().size() == 3);
}

TEST_CASE("disk space: a file that cannot be deleted is tried again", "[space]") {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(disk, small_options());
  fill_segments(log, 3);
  disk->inject({.ops = {StorageOp::remove}, .name = ".log", .times = 1});
  drop_first(log);
  REQUIRE(has(log, SpaceState::dropped));
  REQUIRE(log.tick());
  CHECK(detail::disk_account(log).empty());
}

}  // namespace
}  // namespace varve::test::disk_space
