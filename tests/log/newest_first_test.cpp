// Readers with ReadOptions::newest_first.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/run_codec.hpp"
#include "support/sweep.hpp"
#include "support/temp_dir.hpp"
#include "support/toy_cipher.hpp"

namespace varve::test::newest_first {
namespace {

constexpr ReadOptions backwards{.newest_first = true};

struct Scan {
  std::vector<varve::OwnedRecord> records{};
  std::set<std::uint64_t> lost{};
};

// Reads on past damage.
Scan scan(Reader reader) {
  Scan found;
  for (int errors = 0;;) {
    const auto record = reader.next();
    if (record.has_value() && !*record) return found;
    if (record.has_value()) {
      found.records.push_back(to_owned(**record));
      continue;
    }
    INFO(record.error().message());
    REQUIRE((record.error() == Errc::corrupt && ++errors < 1000));
    const OffsetRange lost = record.error().damaged_offsets().value();
    for (Offset offset = lost.begin; offset < lost.end; ++offset) found.lost.insert(offset.value);
  }
}

void require_mirrored(const Log& log, Offset begin, Offset end) {
  CAPTURE(begin, end);
  Scan forwards = scan(log.reader(begin, {.until = end}));
  Scan reversed = scan(log.reader(end, {.until = begin, .newest_first = true}));
  std::ranges::reverse(reversed.records);
  REQUIRE(reversed.records.size() == forwards.records.size());
  REQUIRE((reversed.records == forwards.records));
  for (Scan* one : {&forwards, &reversed})
    one->lost.erase(one->lost.lower_bound(end.value), one->lost.end());
  REQUIRE(reversed.lost == forwards.lost);
}

void require_mirrored(const Log& log, int samples = 30) {
  require_mirrored(log, log.start_offset(), log.end_offset());
  Random random(log.end_offset().value);
  for (int sample = 0; sample < samples; ++sample) {
    const std::uint64_t begin = random.between(log.start_offset().value, log.end_offset().value);
    require_mirrored(log, {begin}, {random.between(begin, log.end_offset().value)});
  }
}

std::vector<std::uint64_t> offsets_of(Reader& reader, std::size_t count_max = 1'000'000) {
  std::vector<std::uint64_t> offsets;
  while (offsets.size() < count_max && reader.advance())
    offsets.push_back(reader.record().offset.value);
  return offsets;
}

using Offsets = std::vector<std::uint64_t>;

TEST_CASE("newest first: with default options it ends at the start, and resumes at its offset",
          "[log][read]") {
  const TempDir directory;
  Log log = open_log(directory.path(), Options{});
  CHECK(read_values(log, log.end_offset(), backwards).empty());
  for (const char* value : {"a", "b", "c", "d"}) REQUIRE(log.append(value));
  CHECK(read_values(log, offset_max, backwards) == std::vector<std::string>{"d", "c", "b", "a"});

  Reader reader = log.reader(log.end_offset(), backwards);
  CHECK(offsets_of(reader, 2) == Offsets{3, 2});
  REQUIRE(log.append("e"));
  CHECK(read_values(log, reader.next_offset(), backwards) == std::vector<std::string>{"b", "a"});
  CHECK(reader.wait(std::chrono::hours(1)).value());
  CHECK(offsets_of(reader) == Offsets{1, 0});
  CHECK(reader.status());
  CHECK_FALSE(reader.wait(std::chrono::hours(1)).value());
  CHECK(fails_with(reader.watch([](const Result<void>&) {}), Errc::invalid_argument, {"newest"}));
  reader.seek(offset_max);
  CHECK(offsets_of(reader, 1) == Offsets{4});
}

TEST_CASE("newest first: every kind of frame gives the records of a forward scan", "[log][read]") {
  const std::size_t batch = GENERATE(1U, 7U, 60U);
  const int kind = GENERATE(0, 1, 2);
  CAPTURE(batch, kind);
  Options options = small_options();
  if (kind == 1) options.compression.codec = run_codec();
  if (kind == 2) options.cipher = toy_cipher({11});
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  append_known(log, 900, Ack::os, batch);
  REQUIRE(log.segments().size() > 2);
  require_mirrored(log);
  REQUIRE(log.truncate_prefix({33}));
  REQUIRE(log.truncate_suffix({871}));
  append_known(log, 1000, Ack::os, batch);
  require_mirrored(log);
  require_mirrored(open_log(storage, read_only(options)));
  REQUIRE(log.roll());
  REQUIRE(log.compact().value().records_removed > 0);
  require_mirrored(log);
}

TEST_CASE("newest first: it crosses large frames, many frames and a huge gap", "[log][read]") {
  const TempDir directory;
  Log log = open_log(directory.path(), Options{.first_offset = {std::uint64_t{1} << 62U}});
  varve::Batch large;
  for (int number = 0; number < 30'000; ++number) large.add(std::to_string(number % 2), "value");
  REQUIRE(log.append(large));
  for (int number = 0; number < 30'000; ++number)
    log.append(std::to_string(number % 2), std::string(100, 'x'), os_ack).value();
  require_mirrored(log, 3);
  REQUIRE(log.roll());
  REQUIRE(log.compact());
  CHECK(read_values(log, offset_max, backwards).size() == 2);
}

TEST_CASE("newest first: damage is reported with its offsets, and the older records follow",
          "[log][read][damage]") {
  const Files intact = make_closed_log({.durable = 600});
  const std::vector<std::string> names = segment_names(intact);
  REQUIRE(names.size() > 3);
  std::size_t losses = 0;
  for (std::uint64_t seed = 0; seed < 400; seed += sweep_step()) {
    CAPTURE(seed);
    Random random(seed);
    Files files = intact;
    for (std::uint64_t places = random.between(1, 4); places > 0; --places) {
      auto& file = files.at(names[random.below(names.size() - 1)]);
      const std::uint64_t at = random.below(file.size());
      if (random.one_in(2)) blank(file, at, at + random.below(3000));
      flip_bit(file, 8 * at);
    }
    if (random.one_in(2))
      std::erase_if(files, [](const auto& one) { return one.first.ends_with(".idx"); });
    if (random.one_in(4)) files.erase(names[1]);
    const Log log = open_log(memory_with(files), read_only());
    require_mirrored(log, 5);
    losses += scan(log.reader(offset_max, backwards)).lost.size();
  }
  CHECK(losses > 0);
}

TEST_CASE("newest first: it misses trimmed records if it has a limit, or was passed",
          "[log][read]") {
  Log log = open_log(make_memory_storage(), small_options());
  append_known(log, 900, Ack::os);
  Reader open_ended = log.reader({800}, backwards);
  Reader limited = log.reader({800}, {.until = Offset{100}, .newest_first = true});
  Reader passed = log.reader({400}, backwards);
  REQUIRE((open_ended.advance() && limited.advance()));
  REQUIRE(log.truncate_prefix({500}));
  CHECK(offsets_of(open_ended).back() == 500);
  CHECK(open_ended.status());
  CHECK(offsets_of(limited).back() == 500);
  CHECK(fails_with(limited.status(), Errc::offset_out_of_range, {"499", "[500, 900)"}));
  CHECK(fails_with(passed.next(), Errc::offset_out_of_range, {"[0, 400) are gone"}));
  CHECK((open_ended.at_end() && !limited.at_end() && !passed.at_end()));
}

TEST_CASE("newest first: it never continues with records that replaced its own", "[log][read]") {
  Log log = open_log(make_memory_storage());
  for (int number = 0; number < 10; ++number) REQUIRE(log.append("old", os_ack));
  Reader above = log.reader({10}, backwards);
  Reader below = log.reader({10}, backwards);
  CHECK(offsets_of(above, 2) == Offsets{9, 8});
  CHECK(offsets_of(below, 5).back() == 5);
  REQUIRE(log.truncate_suffix({5}));
  for (int number = 0; number < 10; ++number) REQUIRE(log.append("new", os_ack));
  CHECK(offsets_of(below) == Offsets{4, 3, 2, 1, 0});
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(fails_with(above.next(), Errc::offset_out_of_range, {"truncated at offset 5"}));
  above.seek(offset_max);
  CHECK(offsets_of(above).size() == 15);
}

TEST_CASE("newest first: it begins at what is visible, and stays before a missing codec",
          "[log][read]") {
  Options options = small_log();
  options.codecs = {run_codec()};
  const auto storage = make_memory_storage();
  Log log = open_log(storage, options);
  const Compression runs{run_codec()};
  REQUIRE(log.append(std::string(1000, 'x'), {.compression = &runs}));
  REQUIRE(log.append("durable"));
  REQUIRE(log.append("later", os_ack));
  CHECK(read_values(log, offset_max, {.visible = Visible::durable, .newest_first = true}).front() ==
        "durable");
  Reader reader = open_log(storage, read_only()).reader(offset_max, backwards);
  CHECK(offsets_of(reader) == Offsets{2, 1});
  CHECK(fails_with(reader.next(), Errc::unsupported_format));
  CHECK(reader.next_offset() == Offset{1});
}

TEST_CASE("newest first: what another writer's recovery has dropped is no damage", "[log][read]") {
  const auto disk = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> writer = open_log(disk, Options{.background = Background::manual});
  REQUIRE(writer->append("durable"));
  const std::string large(5000, 'x');
  for (int i = 0; i < 10; ++i) REQUIRE(writer->append(large, os_ack));
  const Log tailer = open_log(disk, read_only());
  Reader reader = tailer.reader(offset_max, backwards);
  REQUIRE(reader.advance());
  // After a failed write-back, the next writer finds zeros, and so does the reader's mapping.
  const std::string name = writer->segments().back().file;
  disk->inject({.ops = {StorageOp::sync}, .name = ".log"});
  REQUIRE(!writer->sync());
  writer.reset();
  REQUIRE(disk->open(name, OpenMode::write).value()->write_zeros({8192}, {61'440}));
  writer = open_log(disk);
  REQUIRE(writer->end_offset() < Offset{10});
  CHECK(fails_with(reader.next(), Errc::offset_out_of_range, {"truncated"}));
}

TEST_CASE("newest first: batches come whole, each in its own order", "[log][read]") {
  Options options = small_options();
  options.keep_batch_ends = true;
  Log log = open_log(make_memory_storage(), options);
  append_known(log, 9, Ack::os, 3);
  Reader reader = log.reader({9}, backwards);
  for (const bool is_oldest : {false, false, true, false})
    CHECK((reader.advance() && reader.at_batch_end() == is_oldest));
  for (const OffsetRange offsets : {OffsetRange{{3}, {5}}, OffsetRange{{0}, {3}}}) {
    const BatchView batch = reader.next_batch().value().value();
    CHECK(batch.offsets == offsets);
    CHECK(same(known_record(offsets.begin.value), batch.records.front()));
  }
  CHECK_FALSE(reader.next_batch().value());
}

TEST_CASE("newest first: beside appends and retention it misses no record", "[log][read]") {
  const TempDir directory;
  Log log =
      open_log(directory.path(), {.segment_bytes = 1u << 16, .retention = {.bytes = 1u << 18}});
  const std::jthread writer([&](const std::stop_token& stop) {
    for (int number = 0; !stop.stop_requested(); ++number)
      log.append(std::to_string(number), os_ack).value();
  });
  const Log tailer = open_log(directory.path(), read_only({}));
  for (int round = 0; round < 20 || log.start_offset() == Offset{0}; ++round) {
    const Log& source = round % 2 == 0 ? log : tailer;
    Offset next = source.end_offset();
    Reader reader = source.reader(next, backwards);
    for (const RecordView& record : reader) {
      next = next - 1;
      if (record.offset != next || text(*record.value) != std::to_string(next.value))
        FAIL("wrong record at offset " << next.value);
    }
    if (!reader.status()) {
      REQUIRE(fails_with(reader.status(), Errc::offset_out_of_range));
      REQUIRE(next < source.start_offset());
    }
    REQUIRE(next <= source.start_offset());
  }
}

}  // namespace
}  // namespace varve::test::newest_first
