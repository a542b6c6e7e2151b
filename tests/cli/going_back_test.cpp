// varve truncate, restore --until, checkpoint, read --newest-first and append --open-timeout.
#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"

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
  const Outcome dry = run_varve({"truncate", dir.path(), flag, position, "--dry-run"});
  CHECK(dry.out == "would delete offsets [3, 6)\n");
  CHECK(has(dry.err, "from offset 3 on: 3 of 6 offsets, with timestamps from 2024-03-01T12:03"));
  CHECK(has(dry.err, "plan (dry run): move the pin or reader 'mailer' from offset 5 back to 3"));
  CHECK(dir.files() == before);

  const Outcome real = run_varve({"truncate", dir.path(), flag, position, "--json"});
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
  CHECK(has(refusal({"--after", "2024-03-01 12:05 UTC"}, usage), "offset 2 is later"));
  CHECK(has(refusal({"--from", "0"}, usage), "varve restore --until"));
  CHECK(has(refusal({"--from", "6"}, error), "from 0 to 5"));
  CHECK(has(refusal({"--after", "-1"}, usage), "--from"));
  CHECK(has(refusal({}, usage), "--after or --from"));
  CHECK(dir.files() == before);
  const Log writer = dir.open();
  CHECK(run_varve({"truncate", dir.path(), "--after", "3"}).exit == locked);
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
  const Outcome dry = restore(restored, {"2024-03-01 12:04 UTC", "--dry-run"});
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
