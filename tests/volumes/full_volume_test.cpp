// Logs with default options on a real file system that is full, time after time.
#include <chrono>
#include <cstdint>
#include <future>
#include <optional>
#include <string>
#include <thread>

#include "support/child.hpp"
#include "support/paths.hpp"
#include "varve/varve.hpp"
#include "volumes/volume.hpp"

namespace varve::test::full_volume {
namespace {

// What happens between filling the disk and leaving it.
struct Round {
  bool others_fill = false;
  bool reopens = false;
};
constexpr Round rounds[] = {
    {false, false}, {true, false}, {true, true}, {false, true}, {true, true}};

void reopen(std::optional<Log>& log, const std::filesystem::path& path, const Options& options) {
  const OffsetRange before{log->start_offset(), log->end_offset()};
  log->close().value();
  log.reset();
  log = open_log(path, options);
  REQUIRE(log->start_offset() >= before.begin);
  REQUIRE(log->end_offset() == before.end);
}

TEMPLATE_TEST_CASE("full volume: a write-ahead log leaves it by a checkpoint", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  std::optional<Log> log = open_log(volume.path("wal"), Options{});
  std::string state(100'000, 'a');
  const auto store = [&] {
    ++state.front();
    log->checkpoint(log->end_offset(), bytes(state)).value();
  };
  store();
  for (const Round& round : rounds) {
    CAPTURE(round.others_fill, round.reopens);
    append_until_full(*log);
    if (round.others_fill) volume.fill();
    if (round.reopens) reopen(log, volume.path("wal"), {});
    require_intact(*log);
    REQUIRE(checkpoint_due(*log, 1));
    store();
    // The other program takes what each checkpoint frees.
    for (int again = 0; round.others_fill && again < 3; ++again) {
      volume.fill();
      store();
    }
    REQUIRE((log->last_checkpoint().value()->read_all().value() == state));
    volume.empty();
  }
  append_until_full(*log);
}

TEMPLATE_TEST_CASE("full volume: a log is trimmed in steps while others take what it frees",
                   "[no_space][linux]", OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  std::optional<Log> log = open_log(volume.path("log"), Options{});
  for (const Round& round : rounds) {
    CAPTURE(round.others_fill, round.reopens);
    append_until_full(*log);
    for (const std::uint64_t left : {2000U, 1999U, 1000U, 1U, 0U}) {
      CAPTURE(left);
      if (round.others_fill) volume.fill();
      if (round.reopens) reopen(log, volume.path("log"), {});
      log->truncate_prefix(log->end_offset() - left).value();
      require_intact(*log);
    }
    volume.empty();
  }
  append_until_full(*log);
}

TEMPLATE_TEST_CASE("full volume: a queue takes jobs again once it is drained", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  const Options options{.delete_consumed = true};
  std::optional<Log> log = open_log(volume.path("jobs"), options);
  log->open_reader("worker").value();
  Offset next{};
  for (const Round& round : rounds) {
    CAPTURE(round.others_fill, round.reopens);
    volume.empty();
    append_until_full(*log);
    if (round.others_fill) volume.fill();
    if (round.reopens) reopen(log, volume.path("jobs"), options);
    Reader worker = log->open_reader("worker").value();
    for (const RecordView& job : worker) {
      if (text(*job.value) != value_at(next)) FAIL("wrong job at offset " << next.value);
      next = next + 1;
      if (next.value % 500 == 0) worker.commit().value();
    }
    worker.commit().value();
    REQUIRE(next == log->end_offset());
    REQUIRE(comes_true([&] { return append_next(*log).has_value(); }));
  }
}

TEMPLATE_TEST_CASE("full volume: a dropping buffer stays within its limit", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  constexpr std::uint64_t limit = 16u << 20;
  // Two preallocated segments of an eighth of the limit, a first checkpoint's reserve, and small files.
  constexpr std::uint64_t bytes_max = limit + limit / 4 + (1u << 20) + (1u << 20);
  const Options options{.log_bytes_max = limit, .drop_oldest = true};
  std::optional<Log> log = open_log(volume.path("samples"), options);
  for (const Round& round : rounds) {
    CAPTURE(round.others_fill, round.reopens);
    for (int sample = 0; sample < 6000; ++sample) {
      append_next(*log).value();
      if (sample % 100 == 0) REQUIRE(volume.used_bytes("samples") <= bytes_max);
    }
    if (round.others_fill) volume.fill();
    for (int sample = 0; sample < 2000; ++sample) {
      const auto appended = append_next(*log);
      if (appended) continue;
      REQUIRE((fails_with(appended, Errc::no_space) && round.others_fill));
      break;
    }
    if (round.reopens) reopen(log, volume.path("samples"), options);
    volume.empty();
  }
  log->close().value();
  require_intact(open_log(volume.path("samples"), read_only({})));
}

TEMPLATE_TEST_CASE("full volume: logs on a journal leave it by trimming", "[no_space][linux]",
                   OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  Options options{.journal = varve::Journal::open(volume.path("journal")).value()};
  Log large = open_log(volume.path("large"), options);
  Log small = open_log(volume.path("small"), options);
  for (const Round& round : rounds) {
    CAPTURE(round.others_fill, round.reopens);
    for (int record = 0; record < 50; ++record)
      for (Log* log : {&large, &small})
        REQUIRE(comes_true([&] { return append_next(*log, Ack::disk).has_value(); }));
    append_until_full(large, Volume::free_bytes / 3);
    if (round.others_fill) volume.fill();
    const auto appended = append_next(small, Ack::disk);
    REQUIRE((appended || fails_with(appended, Errc::no_space)));
    if (round.reopens) {
      large.close().value();
      small.close().value();
      options.journal->close().value();
      options.journal = varve::Journal::open(volume.path("journal")).value();
      large = open_log(volume.path("large"), options);
      small = open_log(volume.path("small"), options);
    }
    options.journal->write_back().value();
    for (Log* log : {&small, &large}) {
      require_intact(*log);
      log->truncate_prefix(log->end_offset()).value();
    }
    volume.empty();
  }
}

TEMPLATE_TEST_CASE("full volume: values and pins change on it", "[no_space][linux]", OnExt4,
                   OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  std::optional<Log> log = open_log(volume.path("log"), Options{});
  store_value(*log, "vote", bytes("none")).value();
  log->pin("audit", {}).value();
  log->pin("temporary", {}).value();
  append_until_full(*log);
  for (std::uint64_t term = 1; term <= 12; ++term) {
    CAPTURE(term);
    volume.fill();
    store_value(*log, "vote", bytes(std::to_string(term))).value();
    log->pin("audit", {term * 200}).value();
    if (term == 5) log->unpin("temporary").value();
    if (term % 2 == 0) log->truncate_prefix({term * 200}).value();
    if (term % 3 == 0) reopen(log, volume.path("log"), {});
    REQUIRE(load_value(*log, "vote").value() == std::to_string(term));
    REQUIRE(log->find_pin("audit").value()->offset.value == term * 200);
    REQUIRE(log->pins().value().size() == (term < 5 ? 2U : 1U));
  }
  require_intact(*log);
}

TEMPLATE_TEST_CASE("full volume: a log whose writer was killed opens and leaves it",
                   "[no_space][linux]", OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  for (int round = 0; round < 3; ++round) {
    CAPTURE(round);
    Child writer([&](const PipeEnd& to_parent, const PipeEnd& from_parent) {
      Log log = Log::open(volume.path("log")).value();
      while (append_next(log)) {
      }
      to_parent.send(log.end_offset());
      return from_parent.receive<int>().value_or(1);
    });
    const auto end = writer.output().receive<Offset>();
    writer.kill();
    volume.fill();
    Log log = open_log(volume.path("log"), Options{});
    REQUIRE(log.end_offset() == end);
    REQUIRE(log.end_offset() - log.start_offset() > 1000);
    require_intact(log);
    log.truncate_prefix(log.end_offset()).value();
    REQUIRE(comes_true([&] { return append_next(log).has_value(); }));
    volume.empty();
  }
}

enum class Way : std::uint8_t { manual_append, append, append_async, command };

bool appends_once(Way way, const std::filesystem::path& path, Options options) {
  if (way == Way::command)
    return run_shell("echo x | '" + varve_command.string() + "' append '" + path.string() + "'");
  if (way != Way::manual_append) options.background = Background::thread;
  std::promise<bool> done;
  Log log = open_log(path, options);
  const std::string value(100'000, 'x');
  if (way != Way::append_async) return log.append(value).has_value();
  const auto tell = [&](const Result<OffsetRange>& range) { done.set_value(range.has_value()); };
  return log.append_async(value, {}, tell) && done.get_future().get();
}

TEMPLATE_TEST_CASE("full volume: the first append gets the space of expired records",
                   "[no_space][linux]", OnExt4, OnXfs) {
  const Volume volume(TestType{});
  if (!volume.is_mounted()) return;
  const Options options{.retention = {.age = std::chrono::milliseconds(1)},
                        .background = Background::manual};
  for (const Way way : {Way::manual_append, Way::append, Way::append_async, Way::command}) {
    if (way == Way::command && varve_command.empty()) continue;
    CAPTURE(way);
    const auto path = volume.path("log" + std::to_string(static_cast<int>(way)));
    {
      Log log = open_log(path, options);
      for (int i = 0; i < 3000; ++i) REQUIRE(append_next(log));  // more than root's reserve
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));  // the records get old
    volume.fill();
    CHECK(appends_once(way, path, options));
    volume.empty();
  }
}

}  // namespace
}  // namespace varve::test::full_volume
