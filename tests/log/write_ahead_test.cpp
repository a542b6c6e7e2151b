#include <algorithm>
#include <chrono>
#include <functional>
#include <string>

#include "support/checkpoints.hpp"
#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/small_disk.hpp"
#include "varve/varve.hpp"

namespace varve::test::write_ahead {
namespace {

// Notes the calls of a replay, such as "<state> 3 4".
struct Replayed {
  Result<Offset> run(const Log& log, const ReplayOptions& options = {}) {
    const auto restore = [&](CheckpointReader& checkpoint) {
      calls += "<" + checkpoint.read_all().value() + ">";
      return Result<void>();
    };
    const auto apply = [&](const RecordView& record) {
      calls += " " + std::to_string(record.offset.value);
      return !on_record || on_record(record.offset.value);
    };
    calls.clear();
    return replay_now(log, restore, apply, options);
  }

  std::string calls{};
  std::function<bool(std::uint64_t)> on_record{};
};

Options reserving(std::uint64_t bytes = 32u << 10) {
  Options options = small_log();
  options.checkpoint_reserve_bytes = bytes;
  return options;
}

// Returns the refusal.
Error fill_disk(Log& log) {
  for (;;) {
    if (const auto appended = append_text(log, std::string(1000, 'x')); !appended) {
      REQUIRE(appended.error() == Errc::no_space);
      return appended.error();
    }
  }
}

TEST_CASE("replay: begins at the first offset until records are missing", "[write_ahead]") {
  const FaultyDisk disk = make_faulty_disk();
  Options options = small_log();
  options.first_offset = {1};
  Log log = open_log(disk, options);
  Replayed replayed;
  CHECK(replayed.run(log).value() == Offset{1});
  SECTION("deleted records") {
    REQUIRE((append_text(log, "undone") && log.truncate_suffix({1})));
    REQUIRE((append_text(log, "a", {}) && append_text(log, "b", {})));
    const FaultyDisk crashed = copy_after_power_loss(*disk, {.keep = 0});
    CHECK((replayed.run(open_log(crashed, read_only())) && replayed.calls == " 1 2"));
    CHECK((replayed.run(open_log(crashed)) && replayed.calls == " 1 2"));
    const auto restore = [](CheckpointReader&) { return Result<void>(); };
    const auto apply = [](const RecordView&) { return true; };
    CHECK(log.replay({0}, restore, apply).value().wait({2}, std::chrono::minutes(1)));
    REQUIRE(log.truncate_prefix({GENERATE(2U, 3U)}));
  }
  SECTION("skipped offsets") { REQUIRE(log.skip_to({500})); }
  CHECK(fails_with(replayed.run(log), Errc::offset_out_of_range));
}

// Returns how many KiB of records that took.
std::uint64_t append_until_due(Log& log, std::uint64_t bytes_min) {
  std::uint64_t count = 0;
  for (; !checkpoint_due(log, bytes_min); ++count)
    REQUIRE(append_text(log, std::string(1024, 'x')));
  return count;
}

TEST_CASE("replay_now: it restores the checkpoint if the state is behind it", "[write_ahead]") {
  const auto disk = make_memory_storage();
  Log log = open_log(disk);
  Replayed state;
  CHECK(state.run(log).value() == Offset{0});
  REQUIRE(log.checkpoint({0}, bytes("zero")));
  append_until(log, 2);
  CHECK((state.run(log).value() == Offset{2} && state.calls == "<zero> 0 1"));
  append_until(log, 5);
  REQUIRE(log.checkpoint({3}, bytes("three")));
  CHECK((state.run(open_log(disk, read_only())) && state.calls == "<three> 3 4"));
  CHECK((state.run(log, {.from = {2}}) && state.calls == "<three> 3 4"));
  CHECK((state.run(log, {.from = {3}}) && state.calls == " 3 4"));
  CHECK(fails_with(state.run(log, {.from = {6}}), Errc::offset_out_of_range));
  state.on_record = [](std::uint64_t) { return false; };
  CHECK(state.run(log).value() == Offset{4});

  const auto refuse = [](CheckpointReader&) { return Result<void>(Errc::timed_out); };
  CHECK(
      fails_with(replay_now(log, refuse, [](const RecordView&) { return true; }), Errc::timed_out));
  CHECK(fails_with(replay_now(log, refuse, {}), Errc::invalid_argument));
  REQUIRE(log.remove_checkpoint());
  CHECK((fails_with(state.run(log), Errc::offset_out_of_range) && state.calls.empty()));
}

TEST_CASE("replay_now: it ends at the present end, and follows a later checkpoint",
          "[write_ahead]") {
  Log log = open_log(make_memory_storage());
  append_until(log, 200);
  Replayed state;
  state.on_record = [&](std::uint64_t) { return append_text(log, "more").has_value(); };
  CHECK(state.run(log).value() == Offset{200});
  state.on_record = [&](std::uint64_t offset) {
    return offset != 0 || log.checkpoint({398}, bytes("late"));
  };
  CHECK(state.run(log).value() == Offset{400});
  CHECK(state.calls.ends_with("<late> 398 399"));
}

TEST_CASE("replay_now: damage ends it unless the handler passes it", "[write_ahead]") {
  const auto disk = make_memory_storage();
  {
    Log log = open_log(disk);
    append_until(log, 100);
  }
  Files files = copy_files(*disk);
  flip_bit(files.at(segment_names(files).at(1)), 8 * 6000);
  const Log log = open_log(memory_with(files));
  Replayed state;
  CHECK(fails_with(state.run(log), Errc::corrupt));
  CHECK(
      fails_with(state.run(log, {.on_damage = [](const Error&) { return false; }}), Errc::corrupt));
  std::uint64_t lost = 0;
  const auto count = [&](const Error& damage) {
    lost += damage.damaged_offsets().value().size();
    return true;
  };
  CHECK(state.run(log, {.on_damage = count}).value() == Offset{100});
  CHECK(lost > 0);
  CHECK(static_cast<std::uint64_t>(std::ranges::count(state.calls, ' ')) == 100 - lost);
}

TEST_CASE("checkpoint_due: it counts the bytes after the checkpoint", "[write_ahead]") {
  Options options = small_log();
  options.segment_bytes = GENERATE(16u << 10, 256u << 10);
  const auto disk = make_memory_storage();
  Log log = open_log(disk, options);
  CHECK(!checkpoint_due(log, 0));
  const auto is_about = [](std::uint64_t kib, std::uint64_t wanted) {
    return kib <= wanted + 4 && kib >= wanted / 2;  // small segments are a quarter header
  };
  for (int round = 0; round < 6; ++round) {
    CHECK(is_about(append_until_due(log, 100u << 10), 100));
    REQUIRE(log.checkpoint(log.end_offset(), bytes("small"), {.keep_from = Offset{0}}));
  }
  REQUIRE(log.checkpoint(log.end_offset(), bytes(std::string(400u << 10, 's'))));
  CHECK(is_about(append_until_due(log, 100u << 10), 400));
  CHECK(!checkpoint_due(open_log(disk, read_only())));
  REQUIRE(log.close());
  CHECK(!checkpoint_due(log, 0));
  CHECK(checkpoint_due(open_log(disk, options), 0));
}

TEST_CASE("checkpoint_due: a log that follows it never fills up", "[write_ahead]") {
  Options options = reserving();
  options.log_bytes_max = GENERATE(0U, 2 * small_segment);
  Log log = open_log(std::make_shared<SmallDisk>(make_memory_storage(), 512u << 10), options);
  while (log.end_offset() < Offset{2000}) {
    CHECK(append_until_due(log, 1u << 30) > 5);
    REQUIRE(log.checkpoint(log.end_offset(), bytes(std::string(30'000, 's'))));
  }
}

TEST_CASE("checkpoint reserve: a growing state is stored on a full disk", "[write_ahead]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1u << 20);
  Log log = open_log(disk, reserving());
  std::string state;
  for (int round = 0; round < 8; ++round) {
    fill_disk(log);
    disk->fill();
    CHECK(checkpoint_due(log, 1u << 30));
    const auto fail = [](CheckpointWriter&) { return Result<void>(Errc::timed_out); };
    CHECK(fails_with(log.checkpoint(log.end_offset(), fail), Errc::timed_out));
    if (round % 2 == 1) {
      REQUIRE(log.close());
      log = open_log(disk, reserving());
    }
    fill_disk(log);
    state += std::string(32u << 10, static_cast<char>('a' + round));
    const Offset end = log.end_offset();
    REQUIRE(log.checkpoint(end, bytes(state)));
    CHECK((checkpoint_text(log) == std::to_string(end.value) + ":" + state));
    REQUIRE(append_text(log, "resumes"));
  }
  const VerifyReport report = verify(*disk).value();
  CHECK((report.intact() && report.unknown_files.empty()));
}

TEST_CASE("checkpoint reserve: appends leave the space that a later trim frees", "[write_ahead]") {
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1u << 20);
  Log log = open_log(disk, reserving(200'000));
  const std::string state(200'000, 's');
  fill_disk(log);
  const Offset end = log.end_offset();
  REQUIRE(log.checkpoint(end, bytes(state), {.keep_from = Offset{0}}));
  CHECK(fails_with(Result<void>(fill_disk(log)), Errc::no_space, {"checkpoint_reserve_bytes"}));
  REQUIRE(log.truncate_prefix(end));
  fill_disk(log);
  CHECK(log.end_offset() > end + 100);
  CHECK(log.checkpoint(log.end_offset(), bytes(state)));
}

TEST_CASE("checkpoint reserve: after any crash a full disk takes the next checkpoint",
          "[write_ahead][crash]") {
  constexpr std::uint64_t disk_bytes = 400u << 10;
  const std::string old_state(70'000, 'o');
  const std::string new_state(80'000, 'n');
  const FaultyDisk disk = make_faulty_disk();
  Log log = open_log(std::make_shared<SmallDisk>(disk, disk_bytes), reserving());
  REQUIRE(log.checkpoint({0}, bytes(old_state)));
  fill_disk(log);
  REQUIRE(log.sync());
  const Offset end = log.end_offset();
  const auto store = [&] { REQUIRE(log.checkpoint(end, bytes(new_state))); };
  for (const FaultyDisk& left : crashes_during(*disk, 1, store)) {
    Log recovered = open_log(std::make_shared<SmallDisk>(left, disk_bytes), reserving());
    Replayed state;
    REQUIRE(state.run(recovered).value() == end);
    REQUIRE(
        (state.calls == "<" + new_state + ">" || state.calls.starts_with("<" + old_state + "> 0")));
    fill_disk(recovered);
    REQUIRE(recovered.checkpoint(recovered.end_offset(), bytes(new_state)));
    REQUIRE(append_text(recovered, "resumes"));
  }
}

}  // namespace
}  // namespace varve::test::write_ahead
