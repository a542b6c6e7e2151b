// A clock that was behind, and is then set.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/manifest/manifest_file.hpp"

namespace varve::test {
namespace clock_step_tests {

using namespace std::chrono_literals;
constexpr std::chrono::milliseconds day = 24h;

struct DeviceClock final : Environment {
  Timestamp now() noexcept override { return current.date + uptime; }
  std::uint64_t random() noexcept override { return numbers.random(); }
  std::optional<Boot> boot() noexcept override { return current; }

  Boot current{1, Timestamp(20'000 * day)};
  std::chrono::milliseconds uptime{0};
  SettableEnvironment numbers;
};

// It keeps records for 30 days.
struct Device {
  Device() {
    options.environment = clock;
    options.retention.age = 30 * day;
  }
  void open() { log.emplace(open_log(storage, options)); }
  void restart_service() {
    log.reset();
    open();
  }
  // The clock is `behind` after the pause.
  void reboot(std::chrono::milliseconds pause, std::chrono::milliseconds behind = 0ms) {
    log.reset();
    clock->current = {clock->current.id + 1, clock->now() + pause - behind};
    clock->uptime = 0ms;
    open();
  }
  void write_segment() {
    REQUIRE(append_text(*log, "sample"));
    REQUIRE(log->roll());
  }
  std::uint64_t left_after(std::chrono::milliseconds time) {
    clock->uptime += time;
    REQUIRE(log->tick());
    return log->end_offset() - log->start_offset();
  }

  std::shared_ptr<DeviceClock> clock = std::make_shared<DeviceClock>();
  std::shared_ptr<StorageBackend> storage = make_memory_storage();
  Options options = small_log();
  std::optional<Log> log;
};

TEST_CASE("clock step: earlier records stay for their whole retention", "[log][clock]") {
  const std::string when = GENERATE("open", "closed", "before a reboot");
  const bool by_timestamp = GENERATE(false, true);
  CAPTURE(when, by_timestamp);
  Device device;
  device.options.retention.by_timestamp = by_timestamp;
  device.open();
  device.write_segment();
  REQUIRE(device.left_after(10 * day) == 1);
  if (when == "closed") device.log.reset();
  device.clock->current.date += 400 * day;
  if (when == "closed") device.open();
  CHECK(device.left_after(1min) == 1);
  if (when == "before a reboot") device.reboot(1h);
  CHECK(device.left_after(19 * day) == 1);
  CHECK(device.left_after(2 * day) == 0);
}

TEST_CASE("clock step: records of earlier boots keep their age", "[log][clock]") {
  Device device;
  device.open();
  device.write_segment();
  device.reboot(60 * day, /*behind=*/10'000 * day);
  device.write_segment();  // with the append time of the first
  device.clock->current.date += 10'000 * day;
  CHECK(device.left_after(1min) == 1);
  CHECK(device.left_after(29 * day) == 1);
  CHECK(device.left_after(2 * day) == 0);
}

TEST_CASE("clock step: a device that is set at each boot still deletes", "[log][clock]") {
  Device device;
  device.open();
  for (std::uint64_t days = 1; days <= 100; ++days) {
    device.reboot(day - 1min, /*behind=*/10'000 * day);
    device.write_segment();
    device.clock->current.date += 10'000 * day;
    const std::uint64_t left = device.left_after(1min);
    CAPTURE(days);
    REQUIRE(left >= std::min<std::uint64_t>(days, 30));
    REQUIRE(left <= 36);
  }
}

TEST_CASE("clock step: one that is undone neither deletes nor keeps", "[log][clock]") {
  Device device;
  device.open();
  device.write_segment();
  device.clock->current.date += 400 * day;
  CHECK(device.left_after(day) == 1);
  device.clock->current.date -= 400 * day;
  CHECK(device.left_after(28 * day) == 1);
  CHECK(device.left_after(2 * day) == 0);
}

TEST_CASE("clock step: records that replace truncated ones are covered", "[log][clock]") {
  Device device;
  device.open();
  device.write_segment();
  device.reboot(1h);
  REQUIRE(device.log->truncate_suffix({0}));
  device.write_segment();
  device.clock->current.date += 400 * day;
  CHECK(device.left_after(29 * day) == 1);
}

TEST_CASE("clock step: a log with default options notices one between two runs", "[log][clock]") {
  const TempDir directory;
  REQUIRE(append_text(*std::make_unique<Log>(Log::open(directory.path()).value()), "sample"));
  const auto storage = open_file_storage(directory.path(), false).value();
  detail::Manifest manifest = detail::load_manifest(*storage).value().value();
  REQUIRE(manifest.clock.boot == detail::system_boot().id);
  manifest.clock.boot_ms -= day.count();
  ++manifest.generation;
  REQUIRE(detail::commit_manifest(*storage, manifest));

  Log log = Log::open(directory.path()).value();
  REQUIRE(append_text(log, "later"));
  REQUIRE(log.close());
  const auto steps = detail::load_manifest(*storage).value().value().clock.steps;
  REQUIRE(steps.size() == 1);
  CHECK(steps[0].begin == 0);
  CHECK(steps[0].end == 1);
  CHECK(steps[0].by_ms > (day - 1min).count());
}

}  // namespace clock_step_tests
}  // namespace varve::test
