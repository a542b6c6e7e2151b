// varve truncate, restore --until, checkpoint, read --newest-first and append --open-timeout.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"
#include "support/small_log.hpp"

namespace varve::test::going_back {
namespace {

bool has(const std::string& text, const std::string& part) {
  UNSCOPED_INFO(text);
  return text.find(part) != std::string::npos;
}

// Each value is the minute of its timestamp, after 2024-03-01 12:00 UTC.
void fill_minutes(const LogDir& dir, const std::vector<int>& minutes) {
  std::string lines;
  for (const int minute : minutes)
    lines += R"({"value": ")" + std::to_string(minute) + R"(", "timestamp": "2024-03-01T12:0)" +
             std::to_string(minute) + ":00Z\"}\n";
  REQUIRE(run_varve({"append", dir.path(), "--json"}, lines).exit == ok);
}

std::string values(const LogDir& dir, Arguments flags = {}) {
  flags.insert(flags.begin(), {"read", dir.path()});
  Outcome outcome = run_varve(flags);
  CHECK(outcome.exit == ok);
  std::erase(outcome.out, '\n');
  return outcome.out;
}

TEST_CASE("cli: truncate shows its plan, and then deletes the newest records", "[cli][truncate]") {
  using Flag = std::pair<std::string, std::string>;
  const auto [flag, position] =
      GENERATE(Flag{"--after", "2"}, Flag{"--after", "2024-03-01 12:02 UTC"}, Flag{"--from", "3"},
               Flag{"--from", "-3"}, Flag{"--from", "2024-03-01 12:03 UTC"});
  CAPTURE(flag, position);
  const LogDir dir;
  fill_minutes(dir, {0, 1, 2, 3, 4, 5});
  REQUIRE(run_varve({"pin", "set", dir.path(), "mailer", "5"}).exit == ok);
  const auto before = dir.files();
  const Outcome dry =
      run_varve({"truncate", dir.path(), flag, position, "--by", "timestamp", "--dry-run"});
  CHECK(dry.out == "would delete offsets [3, 6)\n");
  CHECK(has(dry.err, "from offset 3 on: 3 of 6 offsets, with timestamps from 2024-03-01T12:03"));
  CHECK(has(dry.err, "plan (dry run): move the pin or reader 'mailer' from offset 5 back to 3"));
  CHECK(dir.files() == before);

  const Outcome real =
      run_varve({"truncate", dir.path(), flag, position, "--by", "timestamp", "--json"});
  CHECK(has(real.err, "varve: plan: delete the records of"));
  CHECK(json_of(real)["offsets"]["begin"] == 3);
  CHECK(values(dir) == "012");
  CHECK(dir.open().find_pin("mailer").value()->offset == Offset{3});
}

TEST_CASE("cli: truncate refuses what is in doubt, also in a dry run", "[cli][truncate]") {
  const LogDir dir;
  fill_minutes(dir, {0, 1, 9, 2, 3});
  REQUIRE(dir.open().checkpoint({1}, bytes("state"), {.keep_from = Offset{0}}));
  const auto before = dir.files();
  const bool is_dry = GENERATE(false, true);
  const auto refusal = [&](Arguments flags, int exit) {
    flags.insert(flags.begin(), {"truncate", dir.path()});
    if (is_dry) flags.emplace_back("--dry-run");
    const Outcome outcome = run_varve(flags);
    check_complaint(outcome, exit);
    return outcome.err;
  };
  CHECK(has(refusal({"--after", "2024-03-01 12:05 UTC", "--by", "timestamp"}, usage),
            "offset 2 is later"));
  for (const char* day : {"2024-03-01 UTC", "1 Mar 2024 +0100"})
    CHECK(has(refusal({"--after", day, "--by", "timestamp"}, usage), "is a whole day"));
  CHECK(has(refusal({"--from", "-6"}, error), "fewer than 6 records"));
  CHECK(has(refusal({"--from", "0"}, usage), "varve restore --until"));
  CHECK(has(refusal({"--from", "6"}, error), "from 0 to 5"));
  CHECK(has(refusal({"--after", "-1"}, usage), "--from"));
  CHECK(has(refusal({}, usage), "--after or --from"));
  CHECK(dir.files() == before);
  const Log writer = dir.open();
  CHECK(run_varve({"truncate", dir.path(), "--after", "3"}).exit == locked);
}

constexpr std::int64_t noon_ms = 1'709'294'400'000;  // on 2024-03-01

// Each value is its offset. The times count from noon.
struct Append {
  std::int64_t at_ms = 0;
  std::optional<std::int64_t> timestamp_ms{};
};
void fill_at(const LogDir& dir, const std::vector<Append>& appends) {
  const auto clock = std::make_shared<SettableEnvironment>(1, noon_ms);
  Log log = Log::open(dir.path(), {.environment = clock}).value();
  for (const Append& one : appends) {
    clock->set(noon_ms + one.at_ms);
    const std::string value = std::to_string(log.end_offset().value);
    Record record{.value = bytes(value)};
    if (one.timestamp_ms)
      record.timestamp = Timestamp(std::chrono::milliseconds(noon_ms + *one.timestamp_ms));
    REQUIRE(log.append(record, os_ack));
  }
  REQUIRE(log.close());
}

std::string after_noon(std::int64_t ms) { return "@" + std::to_string(noon_ms + ms); }

Outcome go_back(const LogDir& dir, const char* flag, std::int64_t ms) {
  return run_varve({"truncate", dir.path(), flag, after_noon(ms)});
}

TEST_CASE("cli: truncate goes by the append time, also of unsynced appends", "[cli][truncate]") {
  const LogDir dir;
  fill_at(dir, {{0, -9000}, {1000, -8000}, {2000, -7000}, {3000}, {3002}, {3004}, {4000, 0}});
  CHECK(go_back(dir, "--after", 4000).out == "deleted offsets [7, 7)\n");
  CHECK(has(go_back(dir, "--after", 4001).err, "append times from 2024-03-01T12:00:00.000Z to"));
  CHECK(go_back(dir, "--after", 3002).out == "deleted offsets [5, 7)\n");  // within a frame
  CHECK(go_back(dir, "--from", 1500).out == "deleted offsets [2, 5)\n");
  CHECK(values(dir) == "01");
}

TEST_CASE("cli: truncate refuses a time at which the append times are in doubt",
          "[cli][truncate]") {
  const LogDir dir;
  SECTION("as in a frame that an earlier release kept open") {
    fill_at(dir, {{0}, {0, 5000}, {9000}});
    CHECK(has(go_back(dir, "--from", 4000).err, "may have been appended as late as"));
  }
  SECTION("after a clock that was ahead") {
    fill_at(dir, {{0}, {std::int64_t{1} << 42}, {9000}});
    CHECK(has(go_back(dir, "--from", 4000).err, "are in the future"));
  }
  CHECK(values(dir) == "012");
  CHECK(run_varve({"truncate", dir.path(), "--from", after_noon(4000), "--by", "timestamp"}).exit ==
        ok);
  CHECK(values(dir) == "0");
}

TEST_CASE("cli: a time does not take a restore below its checkpoint", "[cli][backup]") {
  const LogDir dir;
  const LogDir restored;
  fill_at(dir, {{0}, {2000}, {4000}});
  const Offset keep_from{GENERATE(0u, 2u)};
  REQUIRE(dir.open().checkpoint({2}, bytes("state"), {.keep_from = keep_from}));
  for (const std::string& until : {std::string("1"), after_noon(1000)})
    CHECK(run_varve({"restore", dir.path(), restored.path(), "--until", until}).exit != ok);
  CHECK_FALSE(std::filesystem::exists(restored.path()));
}

TEST_CASE("cli: the plan of truncate names the batch that it splits", "[cli][truncate]") {
  const LogDir dir;
  const std::string value(GENERATE(1u, 300u), 'v');
  {
    Log log = dir.open();
    for (int i = 0; i < 3; ++i)
      REQUIRE(log.append(std::vector<Record>(1000, Record{.value = bytes(value)})));
  }
  const auto plan = [&](const char* from) {
    return run_varve({"truncate", dir.path(), "--from", from, "--dry-run"}).err;
  };
  for (const char* inside : {"1001", "1500", "1999"})
    CHECK(has(plan(inside), "split the offsets [1000, 2000)"));
  for (const char* between : {"0", "1000", "3000"}) CHECK_FALSE(has(plan(between), "split"));
}

TEST_CASE("cli: read, trim and pin find records by their append time", "[cli][read]") {
  const LogDir dir;
  fill_at(dir, {{0, 9000}, {1000, 8000}, {2000, 7000}, {3000, 6000}});
  Arguments flags{"--by", "append-time", "--from", after_noon(500), "--until", after_noon(3000)};
  CHECK(values(dir, flags) == "12");
  flags.emplace_back("--newest-first");
  CHECK(values(dir, flags) == "21");
  CHECK(values(dir, {"--from", "-1", "--append-times", "--keys"}) ==
        "2024-03-01T12:00:03.000Z\t\t3");
  CHECK(json_of(run_varve({"read", dir.path(), "--from", "-1", "--json"}))["append_time"] ==
        "2024-03-01T12:00:03.000Z");
  CHECK(has(run_varve({"pin", "set", dir.path(), "p", after_noon(2500), "--by", "append-time"}).out,
            "p at 3"));
  CHECK(run_varve({"trim", dir.path(), "--before", after_noon(1500), "--by", "append-time"}).exit ==
        ok);
  CHECK(values(dir) == "23");
}

TEST_CASE("cli: truncate never brings back an incomplete compacted state", "[cli][truncate]") {
  const LogDir dir;
  REQUIRE(run_varve({"append", dir.path(), "--key-separator", "="}, "a=1\nb=1\na=2\n").exit == ok);
  REQUIRE(run_varve({"compact", dir.path(), "--all"}).exit == ok);
  CHECK(has(run_varve({"truncate", dir.path(), "--after", "1", "--dry-run"}).err, "compaction"));
  check_complaint(run_varve({"truncate", dir.path(), "--after", "1"}), usage);
  CHECK(values(dir) == "12");
}

TEST_CASE("cli: restore --until leaves out the later records, and the backup alone",
          "[cli][backup]") {
  const LogDir dir;
  const LogDir backup;
  const LogDir restored;
  fill_minutes(dir, {0, 1, 2, 3, 4, 5});
  REQUIRE(dir.open().checkpoint({2}, bytes("state")));
  REQUIRE(run_varve({"backup", dir.path(), backup.path()}).exit == ok);
  const auto before = backup.files();
  const auto restore = [&](const LogDir& to, Arguments flags) {
    flags.insert(flags.begin(), {"restore", backup.path(), to.path(), "--until"});
    return run_varve(flags);
  };
  const Outcome dry = restore(restored, {"2024-03-01 12:04 UTC", "--by", "timestamp", "--dry-run"});
  CHECK(dry.out == "would restore offsets [2, 4)\n");
  CHECK(has(dry.err, "without the records from offset 4 on: 2 of 4 offsets"));
  check_complaint(restore(restored, {"1"}), usage);
  CHECK(has(restore(dir, {"4", "--dry-run"}).err, "must be an empty directory"));
  CHECK_FALSE(std::filesystem::exists(restored.path()));

  CHECK(json_of(restore(restored, {"4", "--json"}))["offsets"]["end"] == 4);
  CHECK(values(restored) == "23");
  CHECK(run_varve({"checkpoint", restored.path()}).out == "state");
  CHECK(run_varve({"verify", restored.path()}).exit == ok);
  CHECK_FALSE(std::filesystem::exists(restored.path() + "/.restoring"));
  CHECK(restored.open().epoch().value > dir.open().epoch().value + 1);
  CHECK(backup.files() == before);
}

TEST_CASE("cli: checkpoint prints the exact state", "[cli][checkpoint]") {
  const LogDir dir;
  dir.fill(3);
  check_complaint(run_varve({"checkpoint", dir.path()}), error);
  const std::string state = std::string(200'000, '\xff') + std::string("\0\r\n", 3);
  REQUIRE(dir.open().checkpoint({2}, bytes(state)));
  CHECK((run_varve({"checkpoint", dir.path()}).out == state));
  const auto json = json_of(run_varve({"checkpoint", dir.path(), "--json"}));
  CHECK((json["offset"] == 2 && json["bytes"] == state.size() && json["state"].contains("base64")));
  for (const auto& [name, content] : dir.files())
    if (name.ends_with(".checkpoint"))
      std::filesystem::resize_file(dir.path() + "/" + name, content.size() / 2);
  CHECK(run_varve({"checkpoint", dir.path()}).exit == corrupt);
}

TEST_CASE("cli: read --newest-first prints the same records in reverse", "[cli][read]") {
  const LogDir dir;
  fill_minutes(dir, {0, 1, 2, 3, 4, 5});
  for (Arguments flags : std::vector<Arguments>{
           {},
           {"--from", "2", "--until", "4"},
           {"--from", "-2"},
           {"--from", "4", "--until", "2"},
           {"--from", "end"},
           {"--from", "2024-03-01 12:01 UTC", "--until", "2024-03-01 12:05 UTC"}}) {
    std::string expected = values(dir, flags);
    std::ranges::reverse(expected);
    flags.emplace_back("--newest-first");
    CHECK(values(dir, flags) == expected);
  }
  CHECK(values(dir, {"--newest-first", "--max", "2"}) == "54");
  const LogDir unordered;
  fill_minutes(unordered, {9, 1, 2, 8, 3});
  CHECK(values(unordered, {"--newest-first", "--from", "1", "--until", "2024-03-01 12:05 UTC"}) ==
        "21");
  check_complaint(run_varve({"read", dir.path(), "--newest-first", "--from", "7"}), error);
  check_complaint(run_varve({"read", dir.path(), "--newest-first", "--follow"}), usage);
}

TEST_CASE("cli: read --newest-first reports damage and goes on", "[cli][read]") {
  const LogDir dir;
  dir.fill(3);
  dir.damage({1});
  const Outcome outcome = run_varve({"read", dir.path(), "--newest-first"});
  check_complaint(outcome, corrupt);
  CHECK(outcome.out == "record 2\nrecord 0\n");
}

TEST_CASE("cli: append --open-timeout takes its turn", "[cli][append]") {
  const LogDir dir;
  std::optional<Log> holder = dir.open();
  CHECK(run_varve({"append", dir.path(), "--open-timeout", "20ms"}, "lost\n").exit == locked);
  RunningVarve waiter({"append", dir.path(), "--open-timeout", "10min"});
  waiter.write("second\n");
  REQUIRE(holder->append("first"));
  holder.reset();
  CHECK(waiter.read_line() == "1");
}

}  // namespace
}  // namespace varve::test::going_back
