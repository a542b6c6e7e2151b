// How much of what was appended the system keeps in memory for the log.
#include "support/page_cache.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/platform.hpp"
#include "support/storage_contract.hpp"
#include "support/temp_dir.hpp"
#include "varve/file_storage.hpp"

namespace varve::test {
namespace {

constexpr std::uint32_t segment_size = 256u << 10;

struct Filled {
  TempDir directory{};
  std::vector<SegmentInfo> segments{};

  explicit Filled(std::optional<std::uint64_t> keep) {
    Options options;
    options.segment_bytes = segment_size;
    options.background = Background::manual;
    options.page_cache_bytes = keep;
    Log log = Log::open(directory.path(), options).value();
    const std::vector<std::byte> value(1000);
    for (int i = 0; i < 3000; ++i) {
      log.append({.value = value}, {.ack = Ack::os}).value();
      if (i % 100 == 0) log.tick().value();
    }
    log.tick().value();
    segments = log.segments();
    for (const SegmentInfo& one : segments)
      cached.push_back(cached_bytes(directory.path() / one.file));
    Reader reader = log.reader(log.start_offset());
    REQUIRE(reader.advance());
    CHECK(reader.record().value->size() == value.size());
    log.close().value();
  }

  std::vector<std::uint64_t> cached{};  // of each segment's file, while the log was open
};

TEST_CASE("page cache: sealed segments older than what is to be kept are given back",
          "[log][linux]") {
  const Filled log(2 * segment_size);
  if (!has_medium(log.directory.path())) {
    WARN("not tested: " << log.directory.path() << " is in memory");
    return;
  }
  REQUIRE(log.segments.size() >= 8);
  const std::size_t last = log.segments.size() - 1;
  for (std::size_t i = 0; i + 3 < log.segments.size(); ++i) CHECK(log.cached[i] == 0);
  for (std::size_t i = last - 1; i <= last; ++i) CHECK(log.cached[i] >= log.segments[i].bytes / 2);
}

TEST_CASE("page cache: a long scan gives back what it has read, in both directions",
          "[log][linux]") {
  const Filled filled(std::nullopt);
  if (!has_medium(filled.directory.path())) {
    WARN("not tested: " << filled.directory.path() << " is in memory");
    return;
  }
  Options options;
  options.access = GENERATE(Access::read_write, Access::read_only);
  options.page_cache_bytes = segment_size;
  const Log log = Log::open(filled.directory.path(), options).value();
  const bool backwards = GENERATE(false, true);
  CHECK(read_values(log, backwards ? offset_max : Offset{0}, {.newest_first = backwards}).size() ==
        3000);
  REQUIRE(filled.segments.size() >= 10);
  for (std::size_t i = 2; i + 4 < filled.segments.size(); ++i)
    CHECK(cached_bytes(filled.directory.path() / filled.segments[i].file) == 0);
}

TEST_CASE("page cache: the medium is read without it", "[log][storage][linux]") {
  const TempDir directory;
  const auto path = directory.path() / "file";
  const auto storage = open_file_storage(directory.path(), false);
  REQUIRE(storage);
  const auto file = make_file(**storage, path.filename().native(), std::string(8192, 'x'));
  const int direct = ::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC);
  if (direct >= 0) ::close(direct);
  if (direct < 0 || !has_medium(path)) {
    WARN("not tested: " << path << " is on no medium that can be read by itself");
    return;
  }
  REQUIRE(file->sync());
  file->drop_cache();
  REQUIRE(cached_bytes(path) == 0);
  alignas(storage_page_bytes) std::array<std::byte, 8192> out{};
  REQUIRE(file->read_medium({0}, out));
  CHECK(text(out) == std::string(8192, 'x'));
  CHECK(cached_bytes(path) == 0);
}

TEST_CASE("page cache: without direct I/O, reading the medium drops large pages too",
          "[log][storage][linux]") {
  const TempDir directory;
  if (!has_medium(directory.path())) {
    WARN("not tested: " << directory.path() << " is in memory");
    return;
  }
  const auto storage = open_file_storage(directory.path(), false).value();
  const auto file = make_file(*storage, "old", std::string(segment_size, 'x'));
  REQUIRE(file->sync());
  REQUIRE(storage->rename("old", "new"));  // it cannot be opened again with O_DIRECT
  alignas(storage_page_bytes) std::array<std::byte, storage_page_bytes> out{};
  REQUIRE(file->read_medium({segment_size - out.size()}, out));
  CHECK(text(out) == std::string(out.size(), 'x'));
  CHECK(cached_bytes(directory.path() / "new") < segment_size);
}

TEST_CASE("page cache: what replicas read again is given back", "[log][replica][linux]") {
  const TempDir directory;
  if (!has_medium(directory.path())) {
    WARN("not tested: " << directory.path() << " is in memory");
    return;
  }
  const LoneReplica replica;
  Options options = replica.options();
  options.segment_bytes = segment_size;
  options.page_cache_bytes = 2 * segment_size;
  Log log = open_log(directory.path(), options);
  for (int i = 0; i < 300; ++i) REQUIRE(append_text(log, std::string(10'000, 'x'), os_ack));
  REQUIRE(log.tick());
  const auto segments = log.segments();
  REQUIRE(segments.size() >= 8);
  for (ReplicaPoint at{}; at != replica.log().end();) {
    const auto read = replica.log().read(at, 100'000);
    REQUIRE(read);
    at = read->end;
  }
  for (std::size_t i = 0; i + 3 < segments.size(); ++i)
    CHECK(cached_bytes(directory.path() / segments[i].file) == 0);
  CHECK(cached_bytes(directory.path() / segments[segments.size() - 2].file) > segment_size / 2);
}

TEST_CASE("page cache: a cold point read loads little more than its record", "[log]") {
  const TempDir directory;
  if (!has_medium(directory.path()) || is_posix_variant) return;
  Options options;
  options.segment_bytes = 4u << 20;
  const std::vector<std::byte> value(1000);
  {
    Log log = Log::open(directory.path(), options).value();
    for (int i = 0; i < 7000; ++i) log.append({.value = value}, {.ack = Ack::os}).value();
  }
  const Log log = Log::open(directory.path(), options).value();
  const SegmentInfo segment = log.segments().at(GENERATE(0U, 1U));  // sealed, active
  const auto path = directory.path() / segment.file;
  log.read(segment.offsets.begin + 100).value();  // opens the segment
  open_file_storage(directory.path(), false)
      .value()
      ->open(segment.file, OpenMode::read)
      .value()
      ->drop_cache();
  const std::uint64_t before = cached_bytes(path);
  REQUIRE(before < segment.bytes / 2);
  for (const std::uint64_t record : {901U, 1302U, 1703U, 2104U})
    log.read(segment.offsets.begin + record).value();
  const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  CHECK(cached_bytes(path) <= before + 4 * (8 * page));
}

TEST_CASE("page cache: nothing is given back unless asked for", "[log]") {
  const Filled log(std::nullopt);
  for (std::size_t i = 0; i < log.segments.size(); ++i)
    CHECK(log.cached[i] >= log.segments[i].bytes / 2);
}

}  // namespace
}  // namespace varve::test
