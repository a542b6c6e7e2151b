// A replica whose disk changed what it has: the others can give it back.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "support/log_files.hpp"
#include "support/lone_replica.hpp"
#include "support/lone_replicator.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test {
namespace {

// A replica that is whole.
struct NineEntries {
  NineEntries() {
    Options options = small_options();
    options.replicator = replicator;
    log = open_log(storage, options);
    for (int i = 0; i < 9; ++i)
      REQUIRE(append_text(*log, values.emplace_back("value " + std::to_string(i)), {Ack::disk}));
  }
  Result<ReplicaEntries> read(std::uint64_t index) const {
    return replicator->log().read({index, {index}}, 1);
  }

  std::shared_ptr<LoneReplicator> replicator = std::make_shared<LoneReplicator>();
  std::shared_ptr<StorageBackend> storage = make_memory_storage();
  std::optional<Log> log{};
  std::vector<std::string> values{};
};

TEST_CASE("replica: killed and then damaged, it opens, and takes back what it lacks",
          "[log][replica]") {
  NineEntries other;
  Log& log = *other.log;

  Files files = copy_files(*other.storage);  // as it is left by a process that is killed now
  std::vector<std::byte>& segment = files.at(segment_names(files).at(0));
  const auto frames = record_frames_of(segment);
  const std::size_t damaged = GENERATE(std::size_t{0}, std::size_t{4}, std::size_t{8});
  const bool header = GENERATE(false, true);
  const bool loses_power = GENERATE(false, true);
  CAPTURE(damaged, header, loses_power);
  const std::uint64_t place =
      header ? frames.at(damaged).position.value + 20 : frames.at(damaged).end.value - 8;
  flip_bit(segment, place * 8);

  const auto disk = std::make_shared<FaultyStorage>(memory_with(files));
  Options options = small_options();
  if (loses_power) {
    options.replicator = std::make_shared<LoneReplicator>();
    const Log once = open_log(disk, options);
    REQUIRE(disk->cut_power({.seed = 1, .keep = 0}));
  }
  const auto hurt = std::make_shared<LoneReplicator>();
  options.replicator = hurt;
  const Log again = open_log(disk, options);
  CHECK(again.end_offset() == log.end_offset());
  CHECK(again.recovery().lost.size() == 1);
  const ReplicaPoint before{damaged, {damaged}};
  CHECK(hurt->log().read(before, 1).error() == Errc::corrupt);
  if (damaged < 8) CHECK(hurt->log().read({damaged + 1, {damaged + 1}}, 1));

  REQUIRE(append_text(log, "what cannot have been there"));
  const auto tenth = other.read(9);
  REQUIRE(tenth);
  CHECK(hurt->log().repair(before, {tenth->entries.data(), 1}).error() == Errc::invalid_argument);

  const auto entry = other.read(damaged);
  REQUIRE(entry);
  REQUIRE(hurt->log().repair(before, {entry->entries.data(), 1}));
  hurt->log().commit(again.end_offset());
  CHECK(read_values(again, {0}) == other.values);
}

TEST_CASE("replica: what is given back never covers what is whole", "[log][replica]") {
  NineEntries other;
  Log& log = *other.log;
  Files files = copy_files(*other.storage);
  std::vector<std::byte>& segment = files.at(segment_names(files).at(0));
  const auto frames = record_frames_of(segment);
  for (const std::size_t damaged : {3u, 4u})
    flip_bit(segment, (frames.at(damaged).position.value + 20) * 8);
  const auto hurt = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = hurt;
  const Log again = open_log(memory_with(files), options);

  // The replicas agreed on something larger than the two that are damaged.
  REQUIRE(append_text(log, std::string(500, 'x')));
  const auto larger = other.read(9);
  REQUIRE(larger);
  const ReplicaPoint before{3, {3}};
  CHECK(hurt->log().repair(before, {larger->entries.data(), 1}).error() == Errc::invalid_argument);
  CHECK(hurt->log().read({5, {5}}, 1));
  for (const std::uint64_t index : {3u, 4u}) {
    const auto entry = other.read(index);
    REQUIRE(entry);
    REQUIRE(hurt->log().repair({index, {index}}, {entry->entries.data(), 1}));
  }
  hurt->log().commit(again.end_offset());
  CHECK(read_values(again, {0}) == other.values);
}

TEST_CASE("replica: what is given back has the epoch of what was there", "[log][replica]") {
  NineEntries other;
  Files files = copy_files(*other.storage);
  std::vector<std::byte>& segment = files.at(segment_names(files).at(0));
  flip_bit(segment, (record_frames_of(segment).at(8).end.value - 8) * 8);  // not its header
  const auto hurt = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = hurt;
  const Log again = open_log(memory_with(files), options);
  const auto whole = other.read(8);
  REQUIRE(whole);
  ReplicaEntry later = whole->entries.front();
  ++later.epoch.value;
  const ReplicaPoint before{8, {8}};
  CHECK(hurt->log().repair(before, {&later, 1}).error() == Errc::invalid_argument);
  CHECK(hurt->log().repair(before, {whole->entries.data(), 1}));
}

TEST_CASE("replica: the last entry is given back only if the log ends where it did",
          "[log][replica]") {
  const auto clock = std::make_shared<SettableEnvironment>(1, 5'000'000);
  const auto whole = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.environment = clock;
  options.replicator = whole;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, std::string(40, 'x'), {Ack::disk}));
  Files files = copy_files(*storage);
  const auto read = [&](std::uint64_t index) {
    return whole->log().read({index, {index}}, 1).value().entries.front();
  };
  const ReplicaEntry last = read(2);

  std::uint64_t other = 3;
  SECTION("a later one") {
    clock->set(6'000'000);
    REQUIRE(append_text(log, std::string(40, 'x'), {Ack::disk}));
  }
  SECTION("one of more records") {
    const auto room = [](const ReplicaEntry& entry) {
      return detail::align_frame(entry.body.size());
    };
    auto append_two = [&, size = std::size_t{0}]() mutable {
      const std::string value(size++, 'x');
      const std::vector<Record> two(2, Record{.value = bytes(value)});
      REQUIRE(log.append(two, {Ack::disk}));
    };
    for (append_two(); room(read(other)) != room(last); ++other) append_two();
  }
  std::vector<std::byte>& segment = files.at(segment_names(files).at(0));
  flip_bit(segment, (record_frames_of(segment).at(2).position.value + 20) * 8);
  options.replicator = std::make_shared<LoneReplicator>();
  const Log hurt = open_log(memory_with(files), options);
  ReplicaLog& replica = std::static_pointer_cast<LoneReplicator>(options.replicator)->log();
  const ReplicaEntry wrong = read(other);
  CHECK(replica.repair({2, {2}}, {&wrong, 1}).error() == Errc::invalid_argument);
  CHECK(replica.repair({2, {2}}, {&last, 1}));
}

TEST_CASE("replica: killed and then damaged, it opens also where segments were begun after that",
          "[log][replica]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = replicator;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  std::uint64_t records = 0;
  for (; log.segments().size() < 3; ++records)
    REQUIRE(append_text(log, std::string(500, 'x'), {Ack::disk}));

  Files files = copy_files(*storage);
  std::vector<std::byte>& segment = files.at(segment_names(files).at(0));
  flip_bit(segment, (record_frames_of(segment).at(2).end.value - 8) * 8);
  options.replicator = std::make_shared<LoneReplicator>();
  const Log again = open_log(memory_with(files), options);
  CHECK(again.end_offset() == Offset{records});
  CHECK(again.recovery().lost.size() > 0);
}

TEST_CASE("replica: what a segment begins with is given back, too", "[log][replica]") {
  constexpr std::uint64_t begin = 4096;
  constexpr std::uint64_t first_entry = begin + 88;
  const auto damage = GENERATE_COPY(values<std::vector<OffsetRange>>(
      {{{{begin}, {begin + 512}}},
       {{{begin + 20}, {begin + 21}}, {{first_entry + 60}, {first_entry + 61}}},
       {{{first_entry + 60}, {first_entry + 61}}}}));
  const bool own_entries = GENERATE(false, true);
  const auto whole = std::make_shared<LoneReplicator>();
  const auto clock = std::make_shared<SettableEnvironment>(1, 5'000'000);
  Options options = small_options();
  options.replicator = whole;
  options.environment = clock;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  const ReplicaEntry own{{1}, 0, 0, bytes("of the replicator's own")};
  if (own_entries)
    for (int i = 0; i < 2; ++i) REQUIRE(whole->log().append({&own, 1}));
  for (int i = 0; i < 7; ++i) {
    clock->set(5'000'000 + 1000 * i);
    REQUIRE(append_text(log, "value", {Ack::disk}));
  }
  const auto expected = read_values(log, {0});
  const auto entries = whole->log().read({}, 1u << 20);
  REQUIRE(entries);

  Files files = copy_files(*storage);
  const bool closed = GENERATE(false, true);
  CAPTURE(own_entries, closed);
  if (closed) {
    const auto copy = memory_with(files);
    options.replicator = std::make_shared<LoneReplicator>();
    REQUIRE(open_log(copy, options).close());
    files = copy_files(*copy);
  }
  for (const auto& [from, to] : damage)
    for (std::uint64_t at = from.value; at < to.value; ++at)
      flip_bit(files.at(segment_names(files).at(0)), 8 * at);
  const auto hurt = std::make_shared<LoneReplicator>();
  options.replicator = hurt;
  const auto damaged = memory_with(files);
  Log again = open_log(damaged, options);
  for (std::uint64_t index = 0; index < entries->entries.size();) {
    const auto read = hurt->log().read({index, {}}, 1);
    if (!read) {
      REQUIRE(read.error() == Errc::corrupt);
      const auto repaired =
          hurt->log().repair({index, {}}, std::span(entries->entries).subspan(index, 1));
      INFO((repaired ? std::string() : repaired.error().message()));
      REQUIRE(repaired);
    } else {
      ++index;
    }
  }
  hurt->log().commit(again.end_offset());
  CHECK(read_values(again, {0}) == expected);
  CHECK(hurt->log().read({}, 1u << 20)->end.time == entries->end.time);
  REQUIRE(again.close());
  CHECK(verify(*damaged).value().intact());
}

// What a reader sees of a record, and when it was appended.
std::vector<std::string> times_and_values(const Log& log) {
  std::vector<std::string> found;
  Reader reader = log.reader({0});
  for (const RecordView& record : reader)
    found.push_back(std::to_string(record.append_time.time_since_epoch().count()) + " " +
                    std::string(text(*record.value)));
  REQUIRE(reader.status());
  return found;
}

TEST_CASE("replica: any sector of a sealed segment is given back as it was", "[log][replica]") {
  constexpr std::uint64_t sector = 512;
  const auto clock = std::make_shared<SettableEnvironment>(1, 5'000'000);
  const LoneReplica whole;
  Options options = whole.options();
  options.environment = clock;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  // One leader's clock after another's, which was ahead.
  for (std::int64_t i = 0; log.segments().size() < 4; ++i) {
    clock->set(i < 5 ? 5'000'000 : 4'000'000 + i);
    REQUIRE(append_text(log, std::string(700, static_cast<char>('a' + i % 26)), {}));
  }
  const auto expected = times_and_values(log);
  const auto entries = whole.log().read({}, 1u << 20);
  REQUIRE(entries);
  const std::uint64_t count = whole.log().end().index;
  const SegmentInfo hurt = log.segments()[1];
  REQUIRE(log.tick());
  const Files files = copy_files(*storage);

  for (std::uint64_t at = 4096; at < hurt.bytes; at += sector) {
    CAPTURE(at, hurt.bytes);
    const LoneReplica replica;
    Files damaged = files;
    for (std::uint64_t i = at; i < std::min(at + sector, hurt.bytes); ++i)
      flip_bit(damaged.at(hurt.file), 8 * i + i % 8);
    const auto disk = memory_with(damaged);
    Log again = open_log(disk, replica.options());
    int repaired = 0;
    for (ReplicaPoint place; place.index < count;) {
      if (const auto read = replica.log().read(place, 1)) {
        place = read->end;
        continue;
      }
      const auto right = whole.log().read(place, 1);
      REQUIRE(right);
      const auto done = replica.log().repair(place, std::span(right->entries).first(1));
      INFO((done ? std::string() : done.error().message()));
      REQUIRE(done);
      ++repaired;
    }
    CHECK(repaired > 0);
    replica.log().commit(again.end_offset());
    CHECK(times_and_values(again) == expected);
    REQUIRE(again.close());
    CHECK(verify(*disk).value().intact());
  }
}

TEST_CASE("replica: killed, it opens though its last segment's first frame is damaged",
          "[log][replica]") {
  const std::size_t segments = GENERATE(std::size_t{1}, std::size_t{3});
  const bool listed = GENERATE(false, true);
  const std::uint64_t byte = GENERATE(20u, 60u);
  CAPTURE(segments, listed, byte);
  const auto whole = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = whole;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  while (log.segments().size() < segments) REQUIRE(append_text(log, std::string(500, 'x'), {}));
  for (int i = 0; i < 5; ++i) REQUIRE(append_text(log, "more", {}));
  if (listed) REQUIRE(log.tick());
  Files files = copy_files(*storage);
  flip_bit(files.at(segment_names(files).back()), 8 * (4096 + byte));
  options.replicator = std::make_shared<LoneReplicator>();
  auto opened = Log::open(memory_with(files), options);
  INFO((opened ? std::string() : opened.error().message()));
  REQUIRE(opened);
  CHECK(opened->end_offset() == log.end_offset());
  REQUIRE(append_text(*opened, "goes on", {}));
}

TEST_CASE("replica: entries are taken back all the same when something before them is damaged",
          "[log][replica]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = replicator;
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options);
  for (int i = 0; i < 9; ++i) REQUIRE(append_text(log, "value " + std::to_string(i), {Ack::disk}));
  const Files files = copy_files(*storage);
  const std::string name = segment_names(files).at(0);
  const auto frames = record_frames_of(files.at(name));
  REQUIRE(storage->flip_bit(name, (frames.at(3).end.value - 8) * 8));

  REQUIRE(replicator->log().truncate(7));
  CHECK(replicator->log().end() == ReplicaPoint{7, {7}});
  REQUIRE(append_text(log, "instead"));
  const auto read = replicator->log().read({6, {6}}, 1u << 20);
  REQUIRE(read);
  CHECK(read->entries.size() == 2);
  CHECK(replicator->log().read({3, {3}}, 1).error() == Errc::corrupt);
}

TEST_CASE("replica: what is damaged is given back also where the log was cut right after it",
          "[log][replica]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = replicator;
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options);
  std::vector<std::string> expected;
  for (int i = 0; i < 9; ++i)
    REQUIRE(append_text(log, expected.emplace_back("value " + std::to_string(i)), {Ack::disk}));
  const auto read = replicator->log().read({6, {6}}, 1);
  REQUIRE(read);
  const std::vector<std::byte> body(read->entries[0].body.begin(), read->entries[0].body.end());
  ReplicaEntry entry = read->entries[0];
  entry.body = body;

  const Files files = copy_files(*storage);
  const std::string name = segment_names(files).at(0);
  const auto frame = record_frames_of(files.at(name)).at(6);
  const bool header = GENERATE(false, true);
  enum Then : int { stays_open, is_closed, is_killed, is_killed_twice };
  const Then then = GENERATE(stays_open, is_closed, is_killed, is_killed_twice);
  CAPTURE(header, then);
  REQUIRE(storage->flip_bit(name, (header ? frame.position.value + 20 : frame.end.value - 8) * 8));

  REQUIRE(replicator->log().truncate(7));
  auto now = replicator;
  const auto reopen = [&](StorageBackend& from) {
    const Files left = copy_files(from);
    options.replicator = now = std::make_shared<LoneReplicator>();
    const auto copy = memory_with(left);
    log = open_log(copy, options);
    return copy;
  };
  if (then == is_closed) REQUIRE(log.close());
  if (then != stays_open) {
    const auto copy = reopen(*storage);
    if (then == is_killed_twice) reopen(*copy);
  }
  CHECK(now->log().end() == ReplicaPoint{7, {7}});
  CHECK(now->log().read({6, {6}}, 1).error() == Errc::corrupt);
  REQUIRE(now->log().repair({6, {6}}, {&entry, 1}));
  now->log().commit({7});
  expected.resize(7);
  CHECK(read_values(log, {0}) == expected);
}

TEST_CASE("replica: what was given back survives a loss of power", "[log][replica]") {
  const auto whole = std::make_shared<LoneReplicator>();
  Options options = small_options();
  options.replicator = whole;
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options);
  for (int i = 0; i < 9; ++i) REQUIRE(append_text(log, "value", {Ack::disk}));
  const ReplicaPoint before{6, {6}};
  const auto read = whole->log().read(before, 1);
  REQUIRE(read);
  ReplicaEntry entry = read->entries[0];
  const std::vector<std::byte> body(entry.body.begin(), entry.body.end());
  entry.body = body;
  const Files files = copy_files(*storage);
  const std::string name = segment_names(files).at(0);
  REQUIRE(storage->flip_bit(name, 8 * (record_frames_of(files.at(name)).at(6).end.value - 8)));
  REQUIRE(!whole->log().read(before, 1));
  REQUIRE(whole->log().repair(before, {&entry, 1}));

  const auto left = make_memory_storage();
  REQUIRE(storage->copy_medium({.seed = 1, .keep = 0}, *left));
  const auto again = std::make_shared<LoneReplicator>();
  options.replicator = again;
  const Log opened = open_log(left, options);
  CHECK(again->log().read(before, 1));
}

TEST_CASE("replica: a segment's damaged begin is repaired when what follows is read",
          "[log][replica]") {
  const auto replicator = std::make_shared<LoneReplicator>();
  const auto clock = std::make_shared<SettableEnvironment>(1, 5'000'000);
  Options options = small_options();
  options.replicator = replicator;
  options.environment = clock;
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, options);
  replicator->agrees = false;
  while (log.segments().size() < 4) REQUIRE(append_text(log, std::string(500, 'x'), {}));
  REQUIRE(log.tick());
  const SegmentInfo hurt = log.segments()[1];
  REQUIRE(storage->flip_bit(hurt.file, 8 * (4096 + 20)));
  CHECK_FALSE(verify(*storage).value().intact());

  SECTION("for good") {
    for (ReplicaPoint at{}; at != replicator->log().end();) {
      const auto read = replicator->log().read(at, 1);
      REQUIRE(read);
      at = read->end;
    }
    REQUIRE(log.close());
    CHECK(verify(*storage).value().intact());
  }
  SECTION("and the log fails if that is not durable") {
    storage->inject({{StorageOp::sync}, hurt.file});
    const auto read = replicator->log().read({hurt.offsets.begin.value, hurt.offsets.begin}, 1);
    REQUIRE_FALSE(read);
    CHECK(read.error() == Errc::failed);
    CHECK_FALSE(append_text(log, "x", {}));
  }
  SECTION("and times do not go back where the log is cut there") {
    REQUIRE(replicator->log().truncate(hurt.offsets.begin.value));
    clock->set(4'999'000);  // another leader's
    REQUIRE(append_text(log, "x", {}));
    replicator->log().commit(log.end_offset());
    Reader reader = log.reader(hurt.offsets.begin);
    REQUIRE(reader.advance());
    CHECK(reader.record().append_time >= Timestamp(std::chrono::milliseconds(5'000'000)));
  }
}

}  // namespace
}  // namespace varve::test
