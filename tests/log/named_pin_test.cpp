#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/lost_manifest.hpp"
#include "support/paths.hpp"
#include "support/storage_files.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace named_pin_tests {

using namespace std::chrono_literals;

Options retaining(std::shared_ptr<Environment> clock = nullptr) {
  Options options = small_log();
  options.retention.bytes = small_segment;
  options.environment = std::move(clock);
  return options;
}

std::string listed(const Log& log) {
  std::string text;
  const std::vector<NamedPin> pins = log.pins().value();
  for (const NamedPin& pin : pins) text += pin.name + "=" + std::to_string(pin.offset.value) + " ";
  return text;
}

std::shared_ptr<FaultyStorage> storage_with_pin() {
  auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  fill_segments(log, 6);
  REQUIRE(log.pin("outbox", {20}));
  return storage;
}

TEST_CASE("named pins: hold back retention from the moment the log opens", "[log][pin]") {
  Options options = retaining();
  options.background = Background::thread;
  Log log = open_log(storage_with_pin(), options);
  REQUIRE(comes_true([&] { return log.start_offset() > Offset{0}; }));
  CHECK(log.start_offset() <= Offset{20});
  CHECK(log.find_pin("outbox").value()->offset == Offset{20});

  // Retention follows at once, well before its next periodic check.
  REQUIRE(log.pin("outbox", {40}));
  REQUIRE(comes_true([&] { return log.start_offset() > Offset{20}; }));
  CHECK(log.start_offset() <= Offset{40});
}

TEST_CASE("named pins: retention follows a move during its own pass", "[log][pin]") {
  struct Pause final : Observer {
    std::promise<void> reached;
    std::promise<void> moved;
    bool first = true;
    void on_removed(const SegmentInfo& /*segment*/) override {
      if (!std::exchange(first, false)) return;
      reached.set_value();
      moved.get_future().wait();
    }
  };
  const auto pause = std::make_shared<Pause>();
  Options options = small_log();
  options.background = Background::thread;
  options.observer = pause;
  Log log = open_log(storage_with_pin(), options);
  REQUIRE(log.set_retention(retaining().retention));
  pause->reached.get_future().wait();
  CHECK(log.pin("outbox", {40}));
  pause->moved.set_value();
  CHECK(comes_true([&] { return log.start_offset() > Offset{20}; }));
}

TEST_CASE("named pins: are listed, moved both ways and removed", "[log][pin]") {
  const auto storage = storage_with_pin();
  Log log = open_log(storage);
  const Log reader = open_log(storage, read_only());
  REQUIRE(log.pin("audit", log.end_offset()));
  CHECK(log.pin("audit", {3}).value().offset == Offset{3});
  CHECK(listed(log) == "audit=3 outbox=20 ");
  CHECK(reader.pins().value() == log.pins().value());
  REQUIRE(log.unpin("outbox"));
  REQUIRE(log.unpin("outbox"));
  CHECK(!reader.find_pin("outbox").value());
  CHECK(reader.find_pin("audit").value()->offset == Offset{3});
  REQUIRE(log.close());
  CHECK(fails_with(log.pin("late", {0}), Errc::closed));
  CHECK(listed(open_log(storage)) == "audit=3 ");
  CHECK(open_log(storage).recovery().unknown_files.empty());
  CHECK(fails_with(open_log(storage, read_only()).pin("x", {0}), Errc::read_only));
  CHECK(fails_with(open_log(storage, read_only()).unpin("audit"), Errc::read_only));
}

TEST_CASE("named pins: refuse bad names and offsets", "[log][pin]") {
  Log log = open_log(storage_with_pin());
  REQUIRE(log.truncate_prefix({30}));
  CHECK(fails_with(log.pin("", {30}), Errc::invalid_argument, {"1 to 255"}));
  CHECK(fails_with(log.pin(std::string(256, 'n'), {30}), Errc::invalid_argument));
  CHECK(fails_with(log.pin("a\nb", {30}), Errc::invalid_argument, {"control"}));
  CHECK(fails_with(log.pin("a", {30}, {-1ms}), Errc::invalid_argument));
  CHECK(fails_with(log.pin("a", {29}), Errc::offset_out_of_range, {"from 30"}));
  CHECK(fails_with(log.pin("a", log.end_offset() + 1), Errc::offset_out_of_range));
  CHECK(listed(log) == "outbox=20 ");  // so that its consumer can see what it missed
}

TEST_CASE("named pins: expire only if asked to, and keep their position", "[log][pin]") {
  const auto clock = std::make_shared<SettableEnvironment>(1, 0);
  Log log = open_log(make_memory_storage(), retaining(clock));
  fill_segments(log, 6);
  REQUIRE(log.pin("kept", {40}));
  REQUIRE(log.pin("brief", {0}, {.expire_after = 1h}));
  clock->set(3'000'000);
  CHECK(log.pin("brief", {1}).value().expire_after == 1h);
  clock->set(6'599'999);
  REQUIRE(log.tick());
  CHECK(log.start_offset() == Offset{0});
  clock->set(1'000'000'000'000);
  REQUIRE(log.tick());
  CHECK(log.start_offset() > Offset{20});
  CHECK(log.start_offset() <= Offset{40});
  CHECK(listed(log) == "brief=1 kept=40 ");
  CHECK(log.pin("brief", {40}, {.expire_after = 0ms}).value().expire_after == 0ms);
}

TEST_CASE("named pins: the file grows with the list", "[log][pin]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  for (int i = 0; i < 80; ++i) REQUIRE(log.pin(std::to_string(i) + std::string(250, 'n'), {0}));
  const auto pins = log.pins().value();
  REQUIRE(log.close());
  CHECK(pins.size() == 80);
  CHECK(open_log(storage).pins().value() == pins);
}

TEST_CASE("named pins: one damaged copy is repaired, two are reported", "[log][pin]") {
  const auto storage = storage_with_pin();
  for (const std::uint64_t copy : {0u, 4096u, 0u}) {
    REQUIRE(storage->flip_bit("PINS", 8 * (copy + 50)));
    CHECK(listed(open_log(storage, read_only())) == "outbox=20 ");
    CHECK(listed(open_log(storage)) == "outbox=20 ");
  }
  for (const std::uint64_t copy : {0u, 4096u}) REQUIRE(storage->flip_bit("PINS", 8 * (copy + 50)));
  CHECK(fails_with(Log::open(storage, retaining()), Errc::corrupt, {"PINS", "salvage"}));
  CHECK(fails_with(open_log(storage, read_only()).pins(), Errc::corrupt));
  CHECK(verify(*storage).value().damage.at(0).file == "PINS");

  const SalvageReport report = salvage(*storage).value();
  CHECK(report.lost.at(0).file == "PINS");
  CHECK(report.copies == std::vector<std::string>{"PINS.salvaged-1"});
  CHECK(listed(open_log(storage)).empty());
  CHECK(open_log(storage).start_offset() == Offset{0});
}

TEST_CASE("named pins: survive backup, restore and salvage", "[log][pin]") {
  const auto storage = storage_with_pin();
  const auto backup = make_memory_storage();
  REQUIRE(open_log(storage).snapshot(*backup));
  REQUIRE(open_log(storage).pin("outbox", {25}));
  const auto restored = make_memory_storage();
  REQUIRE(restore(*backup, *restored));
  CHECK(listed(open_log(restored)) == "outbox=20 ");

  lose_manifest(*storage);
  REQUIRE(salvage(*storage));
  CHECK(listed(open_log(storage)) == "outbox=25 ");

  const auto other = storage_with_pin();
  write_file(*other, "PINS", copy_files(*storage).at("PINS"));
  CHECK(fails_with(Log::open(other, small_log()), Errc::corrupt, {"another log"}));
}

TEST_CASE("named pins: a full disk refuses a first pin, a failed sync fails the log",
          "[log][pin]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  const auto full = std::make_error_code(std::errc::no_space_on_device);
  storage->inject({.ops = {StorageOp::write}, .name = "PINS", .error = full});
  CHECK(fails_with(log.pin("a", {0}), Errc::no_space));
  CHECK(listed(log).empty());
  REQUIRE(log.pin("a", {0}));
  storage->inject({.ops = {StorageOp::sync}, .name = "PINS", .error = full});
  CHECK(fails_with(log.pin("b", {0}), Errc::failed));
  CHECK(fails_with(append_text(log, "x"), Errc::failed));
}

TEST_CASE("named pins: after a failed sync, readers see the pins of the reopened log",
          "[log][pin]") {
  const auto storage = storage_with_pin();
  {
    Log log = open_log(storage);
    storage->inject({.ops = {StorageOp::sync}, .name = "PINS"});
    REQUIRE(fails_with(log.pin("outbox", {30}), Errc::failed));
  }
  const Log writer = open_log(storage);
  Options reading = small_log();
  reading.access = Access::read_only;
  CHECK(listed(writer) == "outbox=20 ");
  CHECK(listed(open_log(storage, reading)) == "outbox=20 ");
}

TEST_CASE("named pins: a replica keeps its own", "[log][pin]") {
  const auto storage = make_memory_storage();
  {
    const LoneReplica replica;
    Log log = open_log(storage, replica.options());
    for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "x", {Ack::quorum}));
    CHECK(fails_with(log.pin("applied", {0}), Errc::invalid_argument, {"open_reader"}));
    REQUIRE(log.pin("applied", log.high_watermark(), {.this_replica_only = true}));
    CHECK(fails_with(log.pin("applied", {4}), Errc::offset_out_of_range, {"high watermark"}));
    CHECK(fails_with(log.truncate_suffix({1}), Errc::invalid_argument, {"replicated"}));
    CHECK(log.roll().value() == Offset{3});
  }
  CHECK(listed(open_log(storage, LoneReplica().options())) == "applied=3 ");
}

TEST_CASE("named pins: version 1 of the file is written and read byte for byte", "[log][golden]") {
  const std::filesystem::path golden = tests_dir / "golden" / "pins-v1";
  const TempDir written;
  {
    Log log = open_log(written.path(),
                       retaining(std::make_shared<SettableEnvironment>(1, 1'750'000'000'000)));
    for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "x"));
    REQUIRE(log.pin("outbox", {2}));
    REQUIRE(log.pin("audit", {1}, {.expire_after = 24h}));
  }
  CHECK(read_file(written.path() / "PINS") == read_file(golden / "PINS"));
  write_file(written.path() / "PINS", read_file(golden / "PINS"));
  const Timestamp time(1'750'000'000'000ms);
  CHECK(open_log(written.path()).pins().value() ==
        std::vector<NamedPin>{{"audit", {1}, time, 24h}, {"outbox", {2}, time, 0ms}});
}

}  // namespace named_pin_tests
}  // namespace varve::test
