// Reading single records of large batches. What a read verifies shows in the damage that it notices.
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/run_codec.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

Options point_options(Options options = small_log()) {
  options.segment_bytes = 1u << 20;
  return options;
}

std::string point_value(std::uint64_t offset) {
  return "<" + std::to_string(offset) + ">" + std::string(offset * 7 % 190, 'v');
}

void append_point_batch(Log& log, std::size_t count) {
  std::vector<std::string> values;
  std::vector<Record> records(count);
  values.reserve(count);
  for (std::size_t i = 0; i < count; ++i) values.push_back(point_value(log.end_offset().value + i));
  for (std::size_t i = 0; i < count; ++i) {
    records[i].value = bytes(values[i]);
    if (i % 5 == 0) records[i].timestamp = Timestamp(std::chrono::milliseconds(i));
  }
  REQUIRE(log.append(records));
}

bool reads_next(Reader& reader, std::uint64_t offset) {
  return reader.advance() && reader.record().offset.value == offset &&
         text(*reader.record().value) == point_value(offset);
}

bool reads_at(Reader& reader, std::uint64_t offset) {
  reader.seek({offset});
  return reads_next(reader, offset);
}

// A log of one batch, and a reader that has read from it once.
struct OneBatch {
  explicit OneBatch(std::size_t count, const Options& options = point_options())
      : log(open_log(storage, options)), reader(log.reader({0})) {
    append_point_batch(log, count);
    REQUIRE(reads_at(reader, 1));
  }

  std::uint64_t position_of(std::uint64_t offset) const {
    std::string file(1u << 20, '\0');
    REQUIRE(storage->open(name, OpenMode::read)
                .value()
                ->read_at({0}, std::as_writable_bytes(std::span(file))));
    const std::size_t position = file.find(point_value(offset));
    REQUIRE(position != std::string::npos);
    return position;
  }
  void flip(std::uint64_t position) const { REQUIRE(storage->flip_bit(name, position * 8)); }

  std::string name = detail::segment_name({0});
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log;
  Reader reader;
};

TEST_CASE("point read: verifies only the blocks around the record", "[log][read]") {
  const std::size_t count = GENERATE(200u, 8000u);  // both widths of the table of records
  const LoneReplica replica;
  const bool replicated = GENERATE(false, true);
  OneBatch batch(count, point_options(replicated ? replica.options() : small_log()));
  const std::uint64_t damaged = count / 2;
  batch.flip(batch.position_of(damaged));

  Reader other = batch.log.reader({0});  // readers share the checksums
  std::size_t refused = 0;
  for (std::uint64_t offset = 0; offset < count; ++offset) {
    if (reads_at(other, offset)) continue;
    REQUIRE(fails_with(other.status(), Errc::corrupt));
    ++refused;
  }
  CHECK(refused <= 30);
  CHECK_FALSE(reads_at(other, damaged));
}

TEST_CASE("point read: never returns a damaged byte", "[log][read]") {
  constexpr std::uint64_t count = 120;
  OneBatch batch(count);
  // From before the frame's header to after its table.
  const std::uint64_t end = batch.position_of(count - 1) + 200 + 2 * count;
  for (std::uint64_t position = batch.position_of(0) - 70; position < end; position += 37) {
    batch.flip(position);
    std::size_t wrong = 0;
    for (std::uint64_t offset = 0; offset < count; ++offset)
      if (!reads_at(batch.reader, offset) && batch.reader.status()) ++wrong;
    CAPTURE(position);
    REQUIRE(wrong == 0);
    batch.flip(position);
  }
  CHECK(reads_at(batch.reader, count / 2));
}

TEST_CASE("point read: a batch that is damaged when it is first read stays refused",
          "[log][read]") {
  OneBatch batch(1000);
  append_point_batch(batch.log, 1000);
  batch.flip(batch.position_of(1500));
  for (const std::uint64_t offset : {1500u, 1500u, 1001u}) {
    CHECK_FALSE(reads_at(batch.reader, offset));
    CHECK(fails_with(batch.reader.status(), Errc::corrupt));
  }
}

TEST_CASE("point read: a reader that goes on stops before later damage", "[log][read]") {
  OneBatch batch(1000);
  batch.flip(batch.position_of(700));
  batch.reader.seek({650});
  std::uint64_t offset = 650;
  while (reads_next(batch.reader, offset)) ++offset;
  CHECK(offset <= 700);
  CHECK(fails_with(batch.reader.status(), Errc::corrupt, {std::to_string(offset) + ", 1000)"}));
}

TEST_CASE("point read: next_batch returns all the rest of the batch", "[log][read]") {
  OneBatch batch(1000);
  REQUIRE(reads_at(batch.reader, 10));
  REQUIRE(reads_next(batch.reader, 11));
  const auto rest = batch.reader.next_batch().value();
  REQUIRE(rest);
  CHECK(rest->offsets == OffsetRange{{12}, {1000}});
  CHECK(text(*rest->records.back().value) == point_value(999));
}

TEST_CASE("point read: agrees with a scan, wherever it starts and however far it goes",
          "[log][read]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  const TempDir dir;
  const LoneReplica replica;
  Options options = point_options(GENERATE(0, 1) ? replica.options() : small_log());
  if (GENERATE(false, true)) {
    options.compression.codec = run_codec();
    options.segment_bytes = 256u << 10;
  }
  Log log = open_log(dir.path(), options);
  while (log.segments().size() < 3)
    append_point_batch(log, random.between(1, random.one_in(2) ? 30 : 2000));
  std::vector<Timestamp> times;
  Reader reader = log.reader({0});
  for (const RecordView& record : reader) times.push_back(record.timestamp);
  REQUIRE(times.size() == log.end_offset().value);

  for (int i = 0; i < 500; ++i) {
    std::uint64_t offset = random.below(times.size());
    const std::uint64_t wanted = random.between(1, random.one_in(10) ? 3000 : 12);
    const std::uint64_t end = std::min<std::uint64_t>(times.size(), offset + wanted);
    reader.seek({offset});
    while (offset < end && reads_next(reader, offset) && reader.record().timestamp == times[offset])
      ++offset;
    REQUIRE(offset == end);
  }
}

TEST_CASE("point read: sees the records that replace truncated ones", "[log][read]") {
  OneBatch batch(1000);
  REQUIRE(reads_at(batch.reader, 900));
  REQUIRE(batch.log.truncate_suffix({500}));
  const std::string other(100, 'o');
  REQUIRE(batch.log.append(std::vector<Record>(500, {.value = bytes(other)})));
  for (int i = 0; i < 2; ++i) {
    batch.reader.seek({900});
    REQUIRE(batch.reader.advance());
    CHECK(text(*batch.reader.record().value) == other);
    CHECK(reads_at(batch.reader, 499));
  }
}

TEST_CASE("point read: makes no storage call in a segment that it has read", "[log][read]") {
  OneBatch batch(1000);
  const std::uint64_t calls = batch.storage->calls();
  for (std::uint64_t offset = 0; offset < 1000; offset += 50) CHECK(reads_at(batch.reader, offset));
  CHECK(batch.storage->calls() == calls);
}

TEST_CASE("point read: seeks within a small batch share a verified copy", "[log][read]") {
  const LoneReplica replica;
  OneBatch batch(30, point_options(GENERATE(false, true) ? replica.options() : small_log()));
  const std::uint64_t position = batch.position_of(10);

  SECTION("damage before the copy is reported") {
    batch.flip(position);
    for (int round = 0; round < 2; ++round) {
      CHECK_FALSE(reads_at(batch.reader, 10));
      CHECK(fails_with(batch.reader.status(), Errc::corrupt));
    }
    batch.flip(position);
    CHECK(reads_at(batch.reader, 10));
  }
  SECTION("later damage does not reach the records") {
    REQUIRE(reads_at(batch.reader, 29));
    batch.flip(position);
    for (std::uint64_t offset = 30; offset-- > 0;) CHECK(reads_at(batch.reader, offset));
  }
}

TEST_CASE("point read: newest first through small frames", "[log][read]") {
  Log log = open_log(make_memory_storage());
  while (log.segments().size() < 3) append_point_batch(log, 7);
  Reader reader = log.reader({0});
  for (std::uint64_t offset = log.end_offset().value - 1; offset-- > 0;) {
    REQUIRE(reads_at(reader, offset));
    if (offset % 3 == 0) REQUIRE(reads_next(reader, offset + 1));
  }

  SECTION("deleted records are not returned") {
    REQUIRE(log.truncate_prefix({3}));
    CHECK_FALSE(reads_at(reader, 2));
    CHECK(reads_at(reader, 3));
  }
  SECTION("replaced records are not returned") {
    REQUIRE(log.truncate_suffix({1}));
    REQUIRE(log.append(std::vector<Record>(100, {.value = bytes("other")})));
    for (std::uint64_t offset = 5; offset > 0; --offset) {
      reader.seek({offset});
      REQUIRE(reader.advance());
      CHECK(text(*reader.record().value) == "other");
    }
  }
}

struct CountingCodec final : RunCodec {
  Result<std::optional<std::size_t>> decompress(Bytes in, std::span<std::byte> out) const override {
    ++decompressed;
    return RunCodec::decompress(in, out);
  }
  mutable int decompressed = 0;
};

TEST_CASE("point read: seeks within a compressed batch decompress it once", "[log][read]") {
  const auto codec = std::make_shared<CountingCodec>();
  Options options = point_options();
  options.compression.codec = codec;
  OneBatch batch(500, options);
  append_point_batch(batch.log, 500);
  codec->decompressed = 0;
  for (std::uint64_t offset = 1000; offset-- > 0;) REQUIRE(reads_at(batch.reader, offset));
  CHECK(codec->decompressed == 2);

  SECTION("it can still be read verbatim") {
    for (int round = 0; round < 2; ++round) {
      REQUIRE(reads_at(batch.reader, 7));
      const auto whole = batch.reader.next_batch(codec->id()).value();
      REQUIRE((whole && whole->encoded));
      CHECK(whole->offsets == OffsetRange{{0}, {500}});
    }
  }
  SECTION("deleted records are not returned") {
    REQUIRE(batch.log.truncate_prefix({100}));
    CHECK_FALSE(reads_at(batch.reader, 99));
    CHECK(reads_at(batch.reader, 100));
  }
  SECTION("replaced records are not returned") {
    REQUIRE(batch.log.truncate_suffix({0}));
    const std::string other(100, 'o');
    REQUIRE(batch.log.append(std::vector<Record>(500, {.value = bytes(other)})));
    batch.reader.seek({7});
    REQUIRE(batch.reader.advance());
    CHECK(text(*batch.reader.record().value) == other);
  }
}

// Makes the disk fail once, after a batch was verified and while it is decompressed.
struct FailingDiskCodec final : RunCodec {
  Result<std::optional<std::size_t>> decompress(Bytes in, std::span<std::byte> out) const override {
    auto size = RunCodec::decompress(in, out);
    if (file.empty()) return size;
    std::filesystem::resize_file(std::exchange(file, {}), 0);
    const std::byte unread = *static_cast<const volatile std::byte*>(in.data());
    std::ranges::replace(out, std::byte{'v'}, unread);
    return size;
  }
  mutable std::filesystem::path file;
};

TEST_CASE("point read: forgets what it has decompressed while the disk failed", "[log][read]") {
  const TempDir dir;
  const auto codec = std::make_shared<FailingDiskCodec>();
  Options options = point_options();
  options.compression.codec = codec;
  Log log = open_log(dir.path(), options);
  append_point_batch(log, 500);
  REQUIRE(log.roll());
  const std::filesystem::path path = dir.path() / detail::segment_name({0});
  const std::string content = read_file(path);
  codec->file = path;
  Reader reader = log.reader({0});
  REQUIRE_FALSE(reads_at(reader, 7));
  REQUIRE(reader.status().error().code() == std::errc::io_error);
  write_file(path, content);
  CHECK(reads_at(reader, 7));
}

TEST_CASE("scan: any mix of records reads back as it was appended", "[log][read]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  Log log = open_log(make_memory_storage());
  const std::string filler(300, 'f');
  const auto some_bytes = [&]() -> std::optional<Bytes> {
    if (random.one_in(4)) return std::nullopt;
    return bytes(filler).first(random.below(filler.size()));
  };
  const std::vector<Header> headers{{"a", bytes(filler)}, {"", std::nullopt}, {"c", Bytes()}};
  const auto size_of = [](const std::optional<Bytes>& one) { return one ? one->size() + 1 : 0; };
  std::vector<Record> records(2000);
  Reader tail = log.reader({0});
  const auto check_until = [&](Reader& reader, std::uint64_t end) {
    for (std::uint64_t offset = reader.next_offset().value; offset < end; ++offset) {
      REQUIRE(reader.advance());
      const RecordView& found = reader.record();
      const Record& wanted = records[offset];
      REQUIRE(found.offset == Offset{offset});
      REQUIRE(size_of(found.key) == size_of(wanted.key));
      REQUIRE(size_of(found.value) == size_of(wanted.value));
      REQUIRE(std::ranges::equal(found.headers, wanted.headers, {}, &Header::name, &Header::name));
      REQUIRE((wanted.timestamp ? found.timestamp == *wanted.timestamp
                                : found.timestamp >= found.append_time));
    }
    REQUIRE_FALSE(reader.advance());
    REQUIRE(reader.status());
  };
  for (Record& record : records) {
    record = {some_bytes(), some_bytes()};
    if (random.one_in(3)) record.headers = std::span(headers).last(random.between(1, 3));
    if (random.one_in(3)) record.timestamp = Timestamp(std::chrono::milliseconds(random.below(99)));
    REQUIRE(log.append(record, os_ack));
    if (random.one_in(7)) check_until(tail, log.end_offset().value);
  }
  for (int i = 0; i < 50; ++i) {
    const std::uint64_t begin = random.below(records.size() - 100);
    const std::uint64_t end = begin + random.below(100);
    Reader reader = log.reader({begin}, {.until = Offset{end}});
    check_until(reader, end);
  }
}

}  // namespace
}  // namespace varve::test
