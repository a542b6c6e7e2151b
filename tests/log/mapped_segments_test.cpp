// How long sealed segments stay mapped after they are read.
#include <sys/mman.h>
#include <sys/resource.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/small_log.hpp"
#include "support/temp_dir.hpp"
#include "support/toy_cipher.hpp"
#include "varve/detail/state/segment_cache.hpp"

namespace varve::test {
namespace {

class WatchedClock final : public Environment {
 public:
  SettableEnvironment time;
  std::atomic<bool> seen_by_others{false};  // than the test's thread

  Timestamp now() noexcept override {
    const Timestamp result = time.now();
    if (std::this_thread::get_id() != owner_) seen_by_others = true;
    return result;
  }
  std::uint64_t random() noexcept override { return time.random(); }

 private:
  const std::thread::id owner_ = std::this_thread::get_id();
};

// A log with 20 sealed segments, reopened with a cache limit of three, and with a clock to set.
struct MappedLog {
  const TempDir directory;
  const std::shared_ptr<WatchedClock> clock = std::make_shared<WatchedClock>();
  std::optional<Log> log;
  std::vector<SegmentInfo> segments;

  MappedLog(Access access, Background background) {
    Options options = small_log();
    options.environment = clock;
    log = open_log(directory.path(), options);
    fill_segments(*log, 21);
    REQUIRE(log->close());
    log.reset();
    options.access = access;
    options.background = background;
    options.page_cache_bytes = 3 * small_segment;
    log = open_log(directory.path(), options);
    segments = log->segments();
    segments.pop_back();
  }

  std::size_t mapped() const {
    std::ifstream maps("/proc/self/maps");
    std::size_t count = 0;
    for (std::string line; std::getline(maps, line);)
      for (const SegmentInfo& segment : segments)
        count += line.ends_with((directory.path().filename() / segment.file).string()) ? 1u : 0u;
    return count;
  }

  void read(Offset offset) const {
    Reader reader = log->reader(offset);
    REQUIRE(reader.next().value());
  }
  void read_at_random() const {
    for (const SegmentInfo& segment : segments)
      for (const std::uint64_t skip : {5u, 2u}) read(segment.offsets.begin + skip);
  }
  void pass_period(std::chrono::milliseconds period = detail::SegmentCache::idle_period) const {
    clock->time.set((clock->now().time_since_epoch() + period).count());
  }
};

// Locks the mappings that are made during its life, if the process may lock enough.
struct LockedMemory {
  LockedMemory() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur >= 8u << 20)
      (void)::mlockall(MCL_FUTURE);
  }
  LockedMemory(const LockedMemory&) = delete;
  LockedMemory& operator=(const LockedMemory&) = delete;
  ~LockedMemory() { (void)::munlockall(); }

  // Sanitizers ignore mlockall.
  static bool has_locked_any() {
    std::ifstream status("/proc/self/status");
    for (std::string line; std::getline(status, line);)
      if (line.starts_with("VmLck:")) return std::stoul(line.substr(6)) > 0;
    return false;
  }
};

TEST_CASE("mapped segments: a replay leaves at most page_cache_bytes mapped", "[log][mapped]") {
  const auto access = GENERATE(Access::read_write, Access::read_only);
  const MappedLog bench(access, GENERATE(Background::thread, Background::manual));
  SECTION("by one reader") { CHECK(read_values(*bench.log, {0}).size() > 200); }
  SECTION("by many readers in turn") {
    for (Offset at{0}; at < bench.log->end_offset(); at = at + 3) {
      Reader reader = bench.log->reader(at, {.until = at + 4});
      while (reader.next().value()) continue;
    }
  }
  CHECK(bench.mapped() == 3);
}

TEST_CASE("mapped segments: random reads keep theirs, also beside a scan", "[log][mapped]") {
  const MappedLog bench(GENERATE(Access::read_write, Access::read_only), Background::thread);
  bench.read_at_random();
  const std::uint64_t opened = bench.log->metrics().segments_opened;
  CHECK(read_values(*bench.log, {0}).size() > 200);
  bench.read_at_random();
  CHECK(bench.mapped() == 20);
  CHECK(bench.log->metrics().segments_opened == opened);
}

TEST_CASE("mapped segments: after random reads at most page_cache_bytes stay", "[log][mapped]") {
  MappedLog bench(Access::read_write, Background::manual);
  const auto pass_short_period = [&] {
    bench.pass_period(detail::SegmentCache::excess_period);
    REQUIRE(bench.log->tick());
  };
  for (int round = 0; round < 3; ++round) {
    bench.read_at_random();
    pass_short_period();
    CHECK(bench.mapped() == 20);
  }
  for (int round = 0; round < 3; ++round) {
    pass_short_period();
    CHECK(bench.mapped() == 3);
  }
}

TEST_CASE("mapped segments: in locked memory random reads never exceed page_cache_bytes",
          "[log][mapped]") {
  const MappedLog bench(Access::read_write, Background::manual);
  const LockedMemory locked;
  bench.read({0});
  if (!LockedMemory::has_locked_any()) {
    WARN("this process cannot lock its memory");
    return;
  }
  bench.read_at_random();
  CHECK(bench.mapped() == 3);
  const std::uint64_t opened = bench.log->metrics().segments_opened;
  for (std::size_t i = 17; i < 20; ++i) bench.read(bench.segments[i].offsets.begin);
  CHECK(bench.log->metrics().segments_opened == opened);
}

TEST_CASE("mapped segments: tick() closes the idle ones", "[log][mapped]") {
  MappedLog bench(GENERATE(Access::read_write, Access::read_only), Background::manual);
  bench.read_at_random();
  REQUIRE(bench.log->tick());
  CHECK(bench.mapped() > 1);
  bench.read(bench.segments.back().offsets.begin);
  bench.pass_period();
  REQUIRE(bench.log->tick());
  CHECK(bench.mapped() == 1);
  bench.pass_period();
  REQUIRE(bench.log->tick());
  CHECK(bench.mapped() == 0);
}

TEST_CASE("mapped segments: a writer's read starts the timer", "[log][mapped]") {
  MappedLog bench(Access::read_write, Background::thread);
  for (int round = 0; round < 2; ++round) {  // it has stopped in between
    bench.pass_period();
    bench.clock->seen_by_others = false;
    bench.read({0});
    REQUIRE(comes_true([&] { return bench.clock->seen_by_others.load(); }));
    bench.pass_period();
    REQUIRE(bench.log->tick());  // ends the period that the timer has begun
    CHECK(comes_true([&] { return bench.mapped() == 0; }));
  }
}

TEST_CASE("mapped segments: the trial of a cipher leaves none", "[log][mapped]") {
  MappedLog bench(Access::read_write, Background::manual);
  bench.segments = bench.log->segments();
  REQUIRE(bench.log->roll());
  bench.log.reset();
  Options options = small_log();
  options.environment = bench.clock;
  options.background = Background::thread;
  options.cipher = std::make_shared<ToyCipher>(ToyKeys{1});
  bench.log = open_log(bench.directory.path(), options);
  CHECK(bench.mapped() == 0);
}

TEST_CASE("mapped segments: a read-only log closes the idle ones itself", "[log][mapped]") {
  const MappedLog bench(Access::read_only, Background::thread);
  bench.read_at_random();
  CHECK(bench.mapped() == 20);
  CHECK(comes_true([&] {
    bench.pass_period();
    return bench.mapped() == 0;
  }));
}

TEST_CASE("mapped segments: a replica that is read for another stays within its bytes",
          "[mapped]") {
  const LoneReplica replica;
  Options options = replica.options();
  options.page_cache_bytes = 3 * small_segment;
  Log log = open_log(make_memory_storage(), options);
  fill_segments(log, 21);
  REQUIRE(log.tick());
  const std::size_t before = detail::open_in_process.load();
  CHECK(entries_of(replica.log()).size() == log.end_offset().value);
  CHECK(detail::open_in_process.load() <= before + 4);
}

}  // namespace
}  // namespace varve::test
