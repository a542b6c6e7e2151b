// What one crash left, or one bad byte, must not become a loss by the next.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"
#include "support/lost_manifest.hpp"
#include "support/plain_manifest.hpp"
#include "support/storage_files.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

constexpr double nothing = 0;  // of what was not synced survives

std::shared_ptr<FaultyStorage> faulty(const Files& files = {}) {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  write_files(*storage, files);
  return storage;
}

void append_all(Log& log, int count, Ack ack = Ack::disk) {
  for (int i = 0; i < count; ++i) REQUIRE(append_text(log, std::string(900, 'x'), {ack}));
}

constexpr std::size_t keys_appended = 60;

void append_keys(Log& log) {
  const std::string value(900, 'x');
  for (std::size_t i = 0; i < keys_appended; ++i) {
    const std::string key = std::to_string(i % 7);
    REQUIRE(log.append({.key = bytes(key), .value = bytes(value)}));
  }
}

// Compacts it, which counts, but the result cannot be given its name just then.
void compact_halfway(Log& log, FaultyStorage& storage) {
  storage.inject({.ops = {StorageOp::rename},
                  .name = ".compact",
                  .error = std::make_error_code(std::errc::too_many_files_open)});
  REQUIRE(!log.compact());
}

Options compacting_log() {
  Options options = small_log();
  options.compaction.emplace();
  return options;
}

// The files of a log whose process died before the result of a compaction had its name.
Files killed_halfway() {
  const auto storage = faulty();
  Log log = open_log(storage, compacting_log());
  append_keys(log);
  compact_halfway(log, *storage);
  return copy_files(*storage);
}

std::string compacted_file(StorageBackend& storage) {
  const auto entries = storage.list().value();
  const auto found = std::find_if(entries.begin(), entries.end(), [](const FileEntry& entry) {
    return entry.name.ends_with(detail::compact_suffix);
  });
  REQUIRE(found != entries.end());
  return found->name;
}

TEST_CASE("second crash: a replica's entry after repaired damage is there after a loss of power",
          "[recovery][replica]") {
  const auto storage = faulty();
  const auto replicator = std::make_shared<LoneReplicator>();
  const auto clock = std::make_shared<SettableEnvironment>();
  Options options = small_log();
  options.replicator = replicator;
  options.environment = clock;
  const auto killed = faulty();
  std::vector<std::byte> body;
  ReplicaEntry third;
  {
    Log log = open_log(storage, options);
    for (int i = 0; i < 6; ++i) {
      clock->set(1'000'000 + i * 1000);
      REQUIRE(append_text(log, "value", {Ack::disk}));
    }
    const auto read = replicator->log().read({2, {2}}, 1);
    REQUIRE(read);
    third = read->entries.front();
    body.assign(third.body.begin(), third.body.end());
    third.body = body;
    REQUIRE(storage->copy_medium({.seed = 1, .keep = 1}, *killed));
  }
  const std::string file = detail::segment_name({0});
  const auto frames = record_frames_of(copy_files(*killed).at(file));
  REQUIRE(killed->flip_bit(file, (frames[2].position.value + detail::frame_header_bytes) * 8));
  Log log = open_log(killed, options);
  REQUIRE(replicator->log().repair({2, {2}}, {&third, 1}));
  clock->set(1'001'500);  // a leader whose clock is behind
  REQUIRE(append_text(log, "acknowledged", {Ack::disk}));
  REQUIRE(killed->cut_power({.seed = 1, .keep = nothing}));
  log = open_log(killed, options);
  CHECK(log.end_offset() == Offset{7});
  CHECK(read_values(log, {6}, {.visible = Visible::appended}) ==
        std::vector<std::string>{"acknowledged"});
}

TEST_CASE("second crash: where an entry's frame is missing no entry is read",
          "[recovery][replica]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_log();
  options.replicator = replicator;
  const std::string file = detail::segment_name({0});
  Files files;
  {
    const auto storage = faulty();
    Log log = open_log(storage, options);
    for (int i = 0; i < 4; ++i) REQUIRE(append_text(log, "value", {Ack::disk}));
    const std::vector<std::byte> before = copy_files(*storage).at(file);
    for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "value", {Ack::disk}));
    files = copy_files(*storage);
    // The fifth is as it was before it was written: the place of a frame. An earlier one is
    // damaged.
    auto& bytes = files.at(file);
    const auto frames = record_frames_of(bytes);
    const auto place = static_cast<std::ptrdiff_t>(frames[4].position.value);
    std::copy_n(before.begin() + place, detail::frame_header_bytes, bytes.begin() + place);
    flip_bit(bytes, (frames[1].position.value + detail::frame_header_bytes) * 8);
  }
  const Log log = open_log(faulty(files), options);
  CHECK(fails_with(replicator->log().read({4, {4}}, 1), Errc::corrupt, {file}));
  CHECK(replicator->log().read({5, {5}}, 1).value().entries.size() == 1);
}

TEST_CASE("second crash: an older manifest finds the compacted segment that it lists",
          "[recovery][compaction]") {
  const Options options = compacting_log();
  const auto storage = faulty();
  detail::Manifest older;
  {
    Log log = open_log(storage, options);
    append_keys(log);
    append_keys(log);
    compact_halfway(log, *storage);
    older = detail::load_manifest(*storage).value().value();
    // The process dies when the next manifest, which does not list it any more, is written but not
    // durable.
    storage->inject({.ops = {StorageOp::sync}, .name = "MANIFEST", .times = 1000});
    REQUIRE(!log.truncate_prefix({110}));
  }
  storage->clear_faults();
  REQUIRE(detail::load_manifest(*storage).value()->start_offset == 110);
  if (GENERATE(false, true)) rename_manifest_over(*storage, older);
  compacted_file(*storage);
  bool looks = true;
  storage->on_call([&](StorageOp, std::string_view) {
    if (!std::exchange(looks, false)) return;
    for (std::uint64_t seed = 1; seed <= 12; ++seed) {
      CAPTURE(seed);
      const auto after = make_memory_storage();
      REQUIRE(storage->copy_medium({.seed = seed, .keep = 0.5}, *after));
      const Log log = open_log(after, options);
      CHECK_FALSE(read_values(log, log.start_offset()).empty());
    }
    looks = true;
  });
  const Log log = open_log(storage, options);
  storage->on_call(nullptr);
}

TEST_CASE("second crash: what a compaction replaced stays while its result is missing",
          "[recovery][compaction]") {
  const Files files = killed_halfway();
  const auto killed = faulty(files);
  REQUIRE(killed->remove(compacted_file(*killed)));
  { const Log log = open_log(killed, compacting_log()); }
  for (const std::string& name : segment_names(files)) {
    CAPTURE(name);
    CHECK(copy_files(*killed).contains(name));
  }
}

TEST_CASE("second crash: what a compaction replaces is salvaged if its result is damaged",
          "[recovery][compaction][salvage]") {
  Files files = killed_halfway();
  blank(files.at(compacted_file(*faulty(files))), 32,
        48);  // more of its header than can be put right
  const auto killed = faulty(files);
  REQUIRE(salvage(*killed));
  CHECK(read_values(open_log(killed), {0}).size() == keys_appended);
}

TEST_CASE("second crash: what a compaction replaced is kept beside its damaged result",
          "[recovery][compaction][salvage]") {
  const auto storage = faulty();
  Files files;
  {
    Log log = open_log(storage, compacting_log());
    append_keys(log);
    storage->inject({.ops = {StorageOp::remove}, .name = ".log", .times = 1000});
    REQUIRE(log.compact());
    files = copy_files(*storage);
  }
  const std::vector<std::string> names = segment_names(files);
  blank(files.at(names.front()), 32, 48);
  const auto killed = faulty(files);
  REQUIRE(salvage(*killed));
  { const Log log = open_log(killed); }  // which removes what no longer belongs to it
  const Files after = copy_files(*killed);
  for (std::size_t i = 1; i < names.size(); ++i) {
    CAPTURE(names[i]);
    const auto has_them = [&](const auto& one) { return one.second == files.at(names[i]); };
    CHECK(std::any_of(after.begin(), after.end(), has_them));
  }
}

TEST_CASE("second crash: what a compaction replaced stays if its result was cut short",
          "[recovery][compaction]") {
  Files files = killed_halfway();
  std::vector<std::byte>& result = files.at(compacted_file(*faulty(files)));
  result.resize(result.size() / 2);
  const auto killed = faulty(files);
  CHECK(fails_with(Log::open(killed, compacting_log()), Errc::corrupt, {"the file has"}));
  CHECK(copy_files(*killed) == files);
}

TEST_CASE("second crash: opening that is refused names no compacted segment",
          "[recovery][compaction]") {
  Files files = killed_halfway();
  std::vector<std::byte>& last = files.at(segment_names(files).back());
  flip_bit(last, 8 * (record_frames_of(last).front().end.value - 8));
  const auto killed = faulty(files);
  CHECK(fails_with(Log::open(killed, compacting_log()), Errc::corrupt, {"Nothing was changed"}));
  CHECK(copy_files(*killed) == files);
}

TEST_CASE("second crash: a salvage that was killed at its end is made durable by the next",
          "[recovery][salvage]") {
  const Files damaged = [] {
    Files files = make_closed_log({.durable = 400, .per_flush = 10});
    auto& bytes = files.at(segment_names(files)[1]);
    flip_bit(bytes, (record_frames_of(bytes)[1].position.value + 60) * 8);
    return files;
  }();
  std::uint64_t syncs = 0;
  {
    const auto whole = faulty(damaged);
    const std::uint64_t before = whole->calls(StorageOp::sync_names);
    REQUIRE(salvage(*whole));
    syncs = whole->calls(StorageOp::sync_names) - before;
  }
  const auto storage = faulty(damaged);
  storage->inject({.ops = {StorageOp::sync_names}, .after = syncs - 1, .times = 1000});
  REQUIRE(!salvage(*storage));
  storage->clear_faults();
  REQUIRE(salvage(*storage));
  REQUIRE(storage->cut_power({.seed = 1, .keep = nothing}));
  CHECK(Log::open(storage, small_options()));
}

TEST_CASE("second crash: a replica without its manifest is no new one", "[recovery][replica]") {
  const auto storage = faulty();
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_log();
  options.replicator = replicator;
  {
    Log log = open_log(storage, options);
    REQUIRE(replicator->log().save(bytes("voted")));
  }
  lose_manifest(*storage);
  const Files files = copy_files(*storage);
  CHECK(fails_with(Log::open(storage, options), Errc::corrupt, {"MANIFEST"}));
  CHECK(copy_files(*storage) == files);
}

TEST_CASE("second crash: salvage leads out of a cut whose last segment is missing",
          "[recovery][replica][salvage]") {
  const auto storage = faulty();
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_log();
  options.replicator = replicator;
  replicator->agrees = false;
  std::string last;
  {
    Log log = open_log(storage, options);
    append_all(log, 60);
    last = log.segments()[1].file;
    storage->inject({.ops = {StorageOp::write}, .name = last, .times = 1000});
    REQUIRE(!replicator->log().truncate(log.segments()[1].offsets.begin.value + 3));
  }
  storage->clear_faults();
  REQUIRE(storage->remove(last));
  CHECK(fails_with(Log::open(storage, options), Errc::corrupt, {last}));
  REQUIRE(salvage(*storage));
  CHECK(Log::open(storage, small_log()));
}

TEST_CASE("second crash: what a replica took back does not stay because it cannot be read",
          "[recovery][replica]") {
  const auto storage = faulty();
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_log();
  options.replicator = replicator;
  replicator->agrees = false;
  Log log = open_log(storage, options);
  append_all(log, 60);
  const std::string taken_back = log.segments()[2].file;
  REQUIRE(storage->flip_bit(taken_back, 300));
  REQUIRE(replicator->log().truncate(5));
  CHECK_FALSE(copy_files(*storage).contains(taken_back));
  REQUIRE(log.close());
  log = open_log(storage, options);
  CHECK(log.end_offset() == Offset{5});
}

TEST_CASE("second crash: a log opens only when its next segment can be made", "[recovery]") {
  const auto storage = faulty();
  std::string blank;
  {
    Log log = open_log(storage);
    append_all(log, 12);
    while (log.segments().size() < 2) append_all(log, 1, Ack::os);
    blank = log.segments()[1].file;
    REQUIRE(storage->sync_names());
    REQUIRE(storage->cut_power({.seed = 1, .keep = nothing}));
  }
  REQUIRE(copy_files(*storage).contains(blank));
  storage->inject({.ops = {StorageOp::remove}, .name = blank});
  CHECK(fails_with(Log::open(storage, small_log()), std::errc::io_error, {blank}));
  Log log = open_log(storage);
  append_all(log, 30);
}

TEST_CASE("second crash: a compacted segment under a later name does no harm", "[recovery]") {
  const auto storage = faulty();
  {
    Log log = open_log(storage, compacting_log());
    append_keys(log);
    REQUIRE(log.compact());
    append_keys(log);
    REQUIRE(storage->cut_power({.seed = 1, .keep = nothing}));
  }
  Files files = copy_files(*storage);
  files[detail::segment_name({9999})] = files.at(detail::segment_name({0}));
  const auto copied = faulty(files);
  for (int i = 0; i < 3; ++i) {
    Log log = open_log(copied, compacting_log());
    append_keys(log);
    CHECK(log.close());
  }
}

TEST_CASE("second crash: indexes of segments that are gone go, too", "[recovery]") {
  const auto storage = faulty();
  {
    Log log = open_log(storage);
    fill_segments(log, 3);
    storage->inject({.ops = {StorageOp::write},
                     .name = ".idx.new",
                     .times = 1000,
                     .error = std::make_error_code(std::errc::no_space_on_device)});
    REQUIRE(log.tick());
  }
  storage->clear_faults();
  Files files = copy_files(*storage);
  CHECK(std::none_of(files.begin(), files.end(),
                     [](const auto& file) { return file.first.ends_with(".idx.new"); }));
  Log log = open_log(storage);
  fill_segments(log, 5);
  REQUIRE(log.tick());
  files = copy_files(*storage);
  const auto stray = {detail::index_name({999}),
                      detail::offset_name({0}, detail::index_new_suffix)};
  for (const std::string& name : stray) files[name] = {std::byte{1}};
  const auto killed = faulty(files);
  REQUIRE(open_log(killed).close());
  const Files after = copy_files(*killed);
  for (const std::string& name : stray) CHECK_FALSE(after.contains(name));
  CHECK(after.contains(detail::index_name(log.segments()[3].offsets.begin)));
}

TEST_CASE("second crash: the power may go while a log is opened whose manifest was just renamed",
          "[recovery]") {
  const auto storage = faulty();
  Log log = open_log(storage);
  REQUIRE(append_text(log, "one", {Ack::disk}));
  REQUIRE(log.roll());
  const detail::Manifest older = detail::load_manifest(*storage).value().value();
  // Closing drops the empty segment, which the older manifest lists.
  const std::string empty = detail::segment_name({1});
  storage->inject({.ops = {StorageOp::remove}, .name = empty});
  REQUIRE(log.close());
  REQUIRE(storage->stat(empty));
  rename_manifest_over(*storage, older);

  storage->on_call([&](StorageOp op, std::string_view) {
    if (op != StorageOp::sync_names) return;
    for (std::uint64_t seed = 1; seed <= 25; ++seed) {
      CAPTURE(seed);
      const auto left = make_memory_storage();
      REQUIRE(storage->copy_medium({.seed = seed, .keep = 0.5}, *left));
      REQUIRE(open_log(left).end_offset() == Offset{1});
    }
  });
  log = open_log(storage);
  storage->on_call({});
  CHECK_FALSE(storage->stat(empty));
}

TEST_CASE("second crash: the power may go while a log is opened that was closed in vain",
          "[recovery]") {
  for (std::uint64_t after = 0; after < 5; ++after) {
    for (std::uint64_t seed = 1; seed <= 25; ++seed) {
      CAPTURE(after, seed);
      const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
      const auto clock = std::make_shared<SettableEnvironment>(1, 1000);
      Options options = small_log();
      options.environment = clock;
      options.segment_age = std::chrono::milliseconds(100);
      {
        Log log = open_log(storage, options);
        REQUIRE(append_text(log, "one", {Ack::disk}));
        clock->set(5000);
        REQUIRE(log.tick());  // which seals the segment for its age
        storage->inject({.ops = {StorageOp::sync, StorageOp::sync_names}, .after = after});
        (void)log.close();
      }
      storage->clear_faults();
      storage->on_call([&](StorageOp op, std::string_view) {
        if (op != StorageOp::sync_names && op != StorageOp::remove) return;
        const auto left = make_memory_storage();
        REQUIRE(storage->copy_medium({.seed = seed, .keep = 0.5}, *left));
        REQUIRE(open_log(left, options).end_offset() == Offset{1});
      });
      REQUIRE(open_log(storage, options).end_offset() == Offset{1});
      storage->on_call({});
    }
  }
}

TEST_CASE("second crash: a dropped segment that cannot be read blocks no name", "[recovery]") {
  const auto clock = std::make_shared<SettableEnvironment>();
  Options options = small_log();
  options.environment = clock;
  options.segment_age = std::chrono::milliseconds(1);
  const auto storage = faulty();
  std::string blank;
  {
    Log log = open_log(storage, options);
    append_all(log, 1);
    clock->set(2'000'000);
    REQUIRE(log.tick());
    REQUIRE(log.segments().size() == 2);
    blank = log.segments()[1].file;
    storage->inject({.ops = {StorageOp::remove}, .name = blank});
    REQUIRE(log.close());
  }
  storage->clear_faults();
  REQUIRE(copy_files(*storage).contains(blank));
  REQUIRE(storage->flip_bit(blank, 800));
  for (int i = 0; i < 3; ++i) {
    Log log = open_log(storage, options);
    append_all(log, 1);
    CHECK(log.close());
  }
}

}  // namespace
}  // namespace varve::test
