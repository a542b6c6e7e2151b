// Which holds stop which deletions, and how a full log names them.
#include <atomic>
#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "support/compacted_replica.hpp"
#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

enum class HeldBy { pin, named_pin, reader, checkpoint };

// Holds all records of the log for as long as the result lives.
std::optional<Pin> hold_all(Log& log, HeldBy holder) {
  if (holder == HeldBy::pin) return log.pin(Offset{0}).value();
  if (holder == HeldBy::named_pin) REQUIRE(log.pin("audit", Offset{0}));
  if (holder == HeldBy::reader) REQUIRE(log.open_reader("audit"));
  if (holder == HeldBy::checkpoint) REQUIRE(log.checkpoint(Offset{0}, bytes("state")));
  return std::nullopt;
}

TEST_CASE("holds: each kind stops the deletions that it should", "[holds]") {
  const HeldBy holder =
      GENERATE(HeldBy::pin, HeldBy::named_pin, HeldBy::reader, HeldBy::checkpoint);
  const bool is_checkpoint = holder == HeldBy::checkpoint;
  CAPTURE(holder);
  Options options = small_log();
  options.delete_consumed = true;
  Log log = open_log(make_memory_storage(), options);
  const auto held = hold_all(log, holder);
  const std::string value(1000, 'x');
  while (log.segments().size() < 4) REQUIRE(log.append({bytes("key"), bytes(value)}, os_ack));
  const Offset end = log.roll().value();

  SECTION("retention") {
    REQUIRE(log.set_retention({.bytes = 1}));
    REQUIRE(log.tick());
    CHECK(log.start_offset() == Offset{0});
  }
  SECTION("consumption") {
    REQUIRE(log.open_reader("done", {.start = end}));
    REQUIRE(log.tick());
    CHECK(log.start_offset() == Offset{0});
  }
  SECTION("a later checkpoint") {
    REQUIRE(log.checkpoint(end, bytes("later")));
    CHECK(log.start_offset() == (is_checkpoint ? end : Offset{0}));
  }
  SECTION("a checkpoint beyond the end") {
    const auto stored = log.checkpoint(end + 1, bytes("later"));
    CHECK((is_checkpoint ||
           fails_with(stored, Errc::invalid_argument, {"holds those from offset 0"})));
    CHECK(log.start_offset() == (is_checkpoint ? end + 1 : Offset{0}));
  }
  SECTION("truncate_prefix") {
    CHECK(log.truncate_prefix(end).has_value() == !is_checkpoint);
    CHECK(log.start_offset() == (is_checkpoint ? Offset{0} : end));
  }
  SECTION("compaction") {
    CHECK(log.compact().value().records_removed == (is_checkpoint ? 0 : end.value - 1));
  }
}

TEST_CASE("holds: a snapshot does not keep a checkpoint from going beyond the end", "[holds]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(append_text(log, "order"));
  const auto to = make_memory_storage();
  const auto store = [&](std::uint64_t, std::uint64_t) {
    if (log.end_offset() == Offset{1}) CHECK(log.checkpoint({2}, bytes("state")));
  };
  CHECK(log.snapshot(*to, {.progress = store}));
  CHECK(log.start_offset() == Offset{2});
  CHECK(read_values(open_log(to), {0}) == std::vector<std::string>{"order"});
}

// Deletes the keys at offsets 0 and 1, in a sealed segment.
void add_tombstones(Log& log) {
  for (const char* key : {"a", "b"}) REQUIRE(put(log, key, std::nullopt));
  REQUIRE(log.roll());
}

constexpr std::int64_t day_ms = 86'400'000;
using Offsets = std::vector<std::uint64_t>;

TEST_CASE("holds: a tombstone stays until every pin and reader has passed it", "[holds]") {
  const HeldBy holder = GENERATE(HeldBy::pin, HeldBy::named_pin, HeldBy::reader);
  CAPTURE(holder);
  const auto clock = std::make_shared<SettableEnvironment>();
  const auto storage = make_memory_storage();
  Log log = open_log(storage,
                     {.background = Background::manual, .environment = clock, .reader_pins = true});
  Log outside = open_log(storage, {.access = Access::read_only, .environment = clock});
  auto pin = hold_all(holder == HeldBy::reader ? outside : log, holder);
  add_tombstones(log);
  REQUIRE(log.compact());
  clock->set(10 * day_ms);
  if (!pin) CHECK(outside.compact({.dry_run = true}).value().tombstones_removed == 0);
  CHECK(log.compact().value().tombstones_kept == 2);
  if (pin)
    pin->move_to({1});
  else
    REQUIRE(outside.pin("audit", {1}));
  REQUIRE(log.compact());
  CHECK(offsets_of(log) == Offsets{1});
}

TEST_CASE("holds: a replica keeps the tombstones of the group's readers", "[holds]") {
  CompactedReplica replica;
  Keyed unused(1, 1);
  add_tombstones(*replica.log);
  for (const std::uint64_t position : {0u, 0u, 0u, 1u, 2u}) {
    replica.entries().set_positions({{{"cache", {position}, {position}}}});
    CHECK(replica.compact(unused).tombstones_kept == 2 - position);
  }
}

TEST_CASE("holds: an idle log runs no pass for a tombstone until it is released", "[holds]") {
  const auto clock = std::make_shared<SettableEnvironment>();
  Log log = open_log(make_memory_storage(), {.compaction = Compaction{.expire_when_idle = true},
                                             .background = Background::manual,
                                             .environment = clock});
  REQUIRE(log.open_reader("cache"));
  add_tombstones(log);
  for (std::int64_t day = 1; day <= 10; ++day) {
    clock->set(day * day_ms);
    REQUIRE(log.tick());
  }
  CHECK(offsets_of(log) == Offsets{0, 1});
  CHECK(log.metrics().compactions == 2);
  REQUIRE(log.remove_reader("cache"));
  REQUIRE(log.tick());
  CHECK(offsets_of(log).empty());
}

TEST_CASE("holds: a full log names what holds its records", "[holds]") {
  const auto [holder, name] =
      GENERATE(table<HeldBy, const char*>({{HeldBy::pin, "a Pin"},
                                           {HeldBy::named_pin, "'audit'"},
                                           {HeldBy::reader, "'audit'"},
                                           {HeldBy::checkpoint, "checkpoint"}}));
  const bool consumes = GENERATE(false, true);
  CAPTURE(holder, consumes);
  Options options = small_log();
  options.log_bytes_max = std::uint64_t{4} * small_segment;
  options.delete_consumed = consumes;
  options.retention.bytes = consumes ? 0 : small_segment;
  Log log = open_log(make_memory_storage(), options);
  const auto held = hold_all(log, holder);
  Result<Offset> appended = Offset{};
  while (appended) appended = append_text(log, std::string(1000, 'x'));
  CHECK(fails_with(appended, Errc::full, {name, "holds the records from offset 0"}));
}

TEST_CASE("holds: a full log does not name a hold that has ended", "[holds]") {
  Options options = small_log();
  options.log_bytes_max = std::uint64_t{4} * small_segment;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(log.pin("audit", Offset{0}));
  while (append_text(log, std::string(1000, 'x'))) {
  }
  REQUIRE(log.checkpoint(log.end_offset(), bytes("state")));
  CHECK(fails_with(append_text(log, "more"), Errc::full, {"'audit'"}));
  REQUIRE(log.remove_checkpoint());
  CHECK(fails_with(append_text(log, "more"), Errc::full, {"65536; let"}));
}

TEST_CASE("holds: a new pin does not wait for the sync of a rolled segment", "[holds]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::atomic<Log*> sealing{nullptr};
  std::future<bool> pinned;
  auto status = std::future_status::timeout;
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::sync || !name.ends_with("0.log")) return;
    if (Log* const log = sealing.exchange(nullptr)) {
      pinned = std::async(std::launch::async, [log] {
        return log->pin(Offset{0}).has_value() && log->pin("audit", Offset{0}).has_value();
      });
      status = pinned.wait_for(std::chrono::seconds(30));
    }
  });
  Log log = open_log(storage);
  fill_segments(log, 2);
  sealing = &log;
  REQUIRE(log.tick());
  REQUIRE(pinned.valid());
  CHECK(status == std::future_status::ready);
  CHECK(pinned.get());
}

}  // namespace
}  // namespace varve::test
