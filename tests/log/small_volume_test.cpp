// Volumes that are smaller than one segment.
#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/mounts.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace small_volume_tests {

using namespace std::chrono_literals;

Options large_segments() { return {.background = Background::manual}; }

// Returns how many of the records were appended.
int append_kilobytes(Log& log, int count) {
  const std::string value(1000, 'x');
  for (int i = 0; i < count; ++i) {
    if (!append_text(log, value)) return i;
    if (i % 100 == 0) (void)log.tick();
  }
  return count;
}

// Runs `test` in a child process with a tmpfs of that size. It returns whether it passed.
template <class Test>
void on_volume(const std::string& size, Test test) {
  const TempDir dir;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    if (!leave_mounts() || !mount_tmpfs(dir.path(), "size=" + size)) return cannot_mount;
    return test(dir.path()) ? 0 : 1;
  });
  const int status = child.wait();
  if (status == cannot_mount)
    WARN("skipped: cannot mount a tmpfs");
  else
    CHECK(status == 0);
}

void take_last_blocks(const std::filesystem::path& volume) {
  std::ofstream ballast(volume / "ballast");
  while (ballast << std::string(4096, 'b') << std::flush) {
  }
}

TEST_CASE("small volume: trimming frees it even if no block is left", "[log][no_space]") {
  const std::string size = GENERATE("512k", "3m");
  const bool restarts = GENERATE(false, true);
  on_volume(size, [&](const std::filesystem::path& volume) {
    Log log = Log::open(volume / "log", large_segments()).value();
    log.pin("consumer", {0}).value();
    for (int round = 0; round < 3; ++round) {
      if (append_kilobytes(log, 10'000) < 400) return false;
      if (round == 0) take_last_blocks(volume);
      log.pin("consumer", log.end_offset()).value();
      if (restarts) {
        (void)log.close();
        log = Log::open(volume / "log", large_segments()).value();
      }
      log.truncate_prefix(log.end_offset()).value();
    }
    return true;
  });
}

TEST_CASE("small volume: retention by age frees it", "[log][no_space]") {
  on_volume("3m", [](const std::filesystem::path& volume) {
    const auto clock = std::make_shared<SettableEnvironment>();
    Options options = large_segments();
    options.environment = clock;
    options.retention.age = 1s;
    Log log = Log::open(volume / "log", options).value();
    append_kilobytes(log, 10'000);
    take_last_blocks(volume);
    clock->set(2'000'000);
    (void)log.tick();
    return append_kilobytes(log, 2000) == 2000;
  });
}

TEST_CASE("small volume: retention by size keeps it from filling up", "[log][no_space]") {
  on_volume("12m", [](const std::filesystem::path& volume) {
    Options options = large_segments();
    options.retention.bytes = 2u << 20;
    Log log = Log::open(volume / "log", options).value();
    return append_kilobytes(log, 30'000) == 30'000;
  });
}

TEST_CASE("small volume: trimming a part of the log frees space", "[log][no_space]") {
  on_volume("12m", [](const std::filesystem::path& volume) {
    Log log = Log::open(volume / "log", large_segments()).value();
    for (int round = 0; round < 3; ++round) {
      if (append_kilobytes(log, 30'000) < 5000) return false;
      log.truncate_prefix(log.end_offset() - 1000).value();
    }
    return append_text(log, std::string(1'000'000, 'x')).has_value();
  });
}

TEST_CASE("small volume: a consumer that lags and trims bounds the log", "[log][truncate]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, large_segments());
  const Log reader = open_log(storage, read_only(large_segments()));
  for (int round = 0; round < 25; ++round) {
    REQUIRE(append_kilobytes(log, 200) == 200);
    REQUIRE(log.truncate_prefix(log.end_offset() - 50));
    REQUIRE(log.metrics().bytes < 2u << 20);
  }
  CHECK(log.metrics().segments_rolled < 6);
  REQUIRE(reader.wait({4999}, 30s));
  CHECK(read_values(reader, {4950}).size() == 50);
  REQUIRE(storage->cut_power({.keep = 0}));
  CHECK(read_values(open_log(storage, large_segments()), {4950}).size() == 50);
}

TEST_CASE("small volume: a replica's active segment is deleted too", "[log][truncate]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Options options = large_segments();
  options.replicator = replica.replicator;
  Log log = open_log(storage, options);
  REQUIRE(append_kilobytes(log, 1200) == 1200);
  REQUIRE(log.sync());
  replica.log().release(replica.log().end());
  REQUIRE(log.truncate_prefix(log.end_offset()));
  CHECK(log.segments().empty());
  CHECK(replica.log().start().value().index == replica.log().end().index);
  CHECK(append_text(log, "next", {Ack::quorum}).value() == Offset{1200});
  REQUIRE(log.close());
  CHECK(read_values(open_log(storage, read_only()), {1200}).size() == 1);
}

}  // namespace small_volume_tests
}  // namespace varve::test
