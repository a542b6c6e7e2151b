// varve configure, and the stored settings in the other commands.
#include <chrono>
#include <filesystem>
#include <string>
#include <thread>

#include "log_dir.hpp"
#include "support/log_files.hpp"

namespace varve::test::configure {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;

Outcome run_on(const LogDir& dir, const std::string& command, const Arguments& flags = {},
               const std::string& input = "") {
  Arguments all{command, dir.path()};
  all.insert(all.end(), flags.begin(), flags.end());
  return run_varve(all, input);
}

Outcome must(const LogDir& dir, const std::string& command, const Arguments& flags = {},
             const std::string& input = "") {
  Outcome outcome = run_on(dir, command, flags, input);
  CAPTURE(command, outcome.err);
  REQUIRE(outcome.exit == ok);
  return outcome;
}

json info(const LogDir& dir) { return json_of(must(dir, "info", {"--json"})); }

// Ten keys, and 100 bytes a line.
Outcome append_keyed(const LogDir& dir, int count) {
  std::string lines;
  for (int i = 0; i < count; ++i)
    lines += std::to_string(i % 10) + "=" + std::string(97, 'v') + "\n";
  return run_on(dir, "append", {"--key-separator", "="}, lines);
}

void fill_keyed(const LogDir& dir) {
  must(dir, "configure", {"--create", "--segment-bytes", "16KiB"});
  REQUIRE(append_keyed(dir, 2000).exit == ok);
}

std::size_t records_in(const LogDir& dir) { return lines_of(must(dir, "read").out).size(); }

TEST_CASE("configure: a cron job alone keeps a log small", "[cli][settings]") {
  const LogDir dir;
  Arguments flags = GENERATE(Arguments{"--retention-bytes", "64KiB", "--segment-bytes", "16KiB"},
                             Arguments{"--log-bytes-max", "128KiB", "--drop-oldest", "on"},
                             Arguments{"--log-bytes-max", "128KiB", "--retention-bytes", "64KiB"},
                             Arguments{"--log-bytes-max", "128KiB", "--compaction", "on"},
                             Arguments{"--compaction", "on", "--segment-bytes", "16KiB"});
  CAPTURE(flags);
  const bool has_large_segment = GENERATE(false, true);
  if (has_large_segment) REQUIRE(append_keyed(dir, 10).exit == ok);
  flags.emplace_back("--create");
  must(dir, "configure", flags);
  const json settings = info(dir)["settings"];
  for (int run = 0; run < 5; ++run) REQUIRE(append_keyed(dir, 2000).exit == ok);
  CHECK(info(dir)["end_offset"] == (has_large_segment ? 10'010 : 10'000));
  CHECK(info(dir)["bytes"] < 140'000);
  CHECK(info(dir)["settings"] == settings);
}

TEST_CASE("configure: a bound refuses lines until it is raised", "[cli][settings]") {
  const LogDir dir;
  must(dir, "configure", {"--create", "--log-bytes-max", "128KiB"});
  check_complaint(append_keyed(dir, 2000), error);
  must(dir, "configure", {"--log-bytes-max", "8MiB"});
  CHECK(info(dir)["settings"]["segment_bytes"] == 1 << 20);
  CHECK(append_keyed(dir, 2000).exit == ok);
}

TEST_CASE("configure: the plan of a change is what it deletes", "[cli][settings]") {
  const LogDir dir;
  fill_keyed(dir);
  const bool has_pin = GENERATE(false, true);
  Arguments flags =
      GENERATE(Arguments{"--retention-bytes", "50KB"}, Arguments{"--retention-age", "1ms"},
               Arguments{"--retention-age", "1day"}, Arguments{"--delete-consumed", "on"},
               Arguments{"--log-bytes-max", "64KiB", "--drop-oldest", "on"}, Arguments{});
  CAPTURE(flags, has_pin);
  if (has_pin) REQUIRE(run_varve({"pin", "set", dir.path(), "reader", "700"}).exit == ok);
  std::this_thread::sleep_for(20ms);  // the records get old
  flags.emplace_back("--json");
  const auto files = dir.files();
  flags.emplace_back("--dry-run");
  const Outcome planned = must(dir, "configure", flags);
  CHECK((dir.files() == files));
  flags.pop_back();
  const Outcome done = must(dir, "configure", flags);
  CHECK(json_of(done)["offsets"] == json_of(planned)["offsets"]);
  CHECK(json_of(done)["settings"] == json_of(planned)["settings"]);
  CHECK(json_of(done)["settings"] == info(dir)["settings"]);
  const json start = info(dir)["start_offset"];
  CHECK(json_of(done)["offsets"]["end"] == start);
  CHECK(done.err.starts_with("varve: plan: delete the records of") == (start != 0));
  CHECK(planned.err.starts_with("varve: plan (dry run): delete the records of") == (start != 0));
}

TEST_CASE("configure: smaller segments delete with the plan, not at the next append",
          "[cli][settings]") {
  const LogDir dir;
  must(dir, "configure", {"--create", "--segment-bytes", "256KiB"});
  REQUIRE(append_keyed(dir, 4000).exit == ok);  // a sealed segment, and over half of the next
  const Outcome done =
      must(dir, "configure",
           {"--segment-bytes", "16KiB", "--log-bytes-max", "64KiB", "--drop-oldest", "on"});
  const json start = info(dir)["start_offset"];
  CHECK(start > 0);
  CHECK(done.err.find("before offset " + start.dump() + " at most") != std::string::npos);
  for (int run = 0; run < 2; ++run) REQUIRE(append_keyed(dir, 1).exit == ok);
  CHECK(info(dir)["start_offset"] == start);
}

TEST_CASE("configure: turning compaction on shows its plan, and compacts", "[cli][settings]") {
  const LogDir dir;
  fill_keyed(dir);
  const Outcome done = must(dir, "configure", {"--compaction", "on"});
  CHECK(done.err.starts_with("varve: plan: whenever a compaction is due, delete all but"));
  CHECK(done.out.starts_with("setting   compaction on\nsetting   segment-bytes 16384\n"));
  CHECK(records_in(dir) < 200);
  check_complaint(run_on(dir, "append", {}, "no key\n"), usage);
}

TEST_CASE("configure: no other command changes the settings, or deletes beyond its plan",
          "[cli][settings]") {
  const LogDir dir;
  fill_keyed(dir);
  // With manual background work, the program has not applied them yet.
  REQUIRE(Log::open(
      dir.path(),
      {.segment_bytes = 16u << 10, .retention = {.bytes = 1}, .background = Background::manual}));
  const json before = info(dir);
  const LogDir backup;
  const LogDir restored;
  for (const Arguments& command :
       {Arguments{"trim", dir.path(), "--before", "0"},
        Arguments{"truncate", dir.path(), "--from", "-1"},
        Arguments{"pin", "set", dir.path(), "audit", "end"},
        Arguments{"pin", "remove", dir.path(), "audit"}, Arguments{"salvage", dir.path()},
        Arguments{"backup", dir.path(), backup.path()},
        Arguments{"restore", backup.path(), restored.path(), "--until", "-1"},
        Arguments{"compact", dir.path(), "--join", "1MiB"}}) {
    CAPTURE(command);
    REQUIRE(run_varve(command).exit == ok);
    CHECK(info(dir)["settings"] == before["settings"]);
    CHECK(info(dir)["start_offset"] == before["start_offset"]);
  }
  CHECK(info(restored)["settings"] == before["settings"]);
  CHECK(info(restored)["start_offset"] == before["start_offset"]);
}

TEST_CASE("configure: the command deletes nothing that the program may keep", "[cli][settings]") {
  const LogDir dir;
  Options program{.segment_bytes = 16u << 10, .compaction = Compaction{}};
  SECTION("a limit") {
    program.compaction->limit = [] { return Offset{0}; };
  }
  SECTION("a filter") {
    program.compaction->discard = [](const BatchView&) { return false; };
  }
  SECTION("a clock") {
    program.environment = std::make_shared<TickingEnvironment>(1);
    program.retention.age = 1ms;
  }
  REQUIRE(Log::open(dir.path(), program));
  REQUIRE(append_keyed(dir, 2000).exit == ok);
  must(dir, "configure", {"--compaction-min-dirty-ratio", "0"});
  check_complaint(run_on(dir, "compact"), usage);
  check_complaint(run_on(dir, "compact", {"--dry-run"}), usage);
  CHECK(records_in(dir) == 2000);
  CHECK(must(dir, "info").out.find("so the command") != std::string::npos);

  must(dir, "configure", {"--compaction", "off"});
  must(dir, "compact", {"--all"});
  CHECK(records_in(dir) == 10);
}

TEST_CASE("configure: compact obeys the stored compaction", "[cli][settings]") {
  const LogDir dir;
  fill_keyed(dir);
  must(dir, "configure", {"--compaction", "on", "--compaction-min-lag", "1h"});
  CHECK(must(dir, "compact", {"--all", "--dry-run"}).out.starts_with("would remove 0 "));
  CHECK(must(dir, "compact", {"--all"}).err.ends_with("records younger than 1 hour stay\n"));
  CHECK(records_in(dir) == 2000);
}

TEST_CASE("configure: a change alters only what it names, and wrong ones nothing",
          "[cli][settings]") {
  const LogDir dir;
  check_complaint(run_on(dir, "configure", {"--retention-age", "7d"}), error);
  check_complaint(run_on(dir, "configure", {"--create", "--drop-oldest", "on"}), usage);
  must(dir, "configure", {"--create", "--dry-run"});
  CHECK(!std::filesystem::exists(dir.path()));
  must(dir, "append");
  const json defaults = info(dir)["settings"];
  must(dir, "configure", {"--retention-age", "7d", "--reuse-segments", "off"});
  must(dir, "append", {"--segment-bytes", "1MiB"});
  for (const Arguments& wrong :
       {Arguments{"--retention-age", "7"}, Arguments{"--compaction-min-lag", "1h"},
        Arguments{"--log-bytes-max", "1MiB"}, Arguments{"--compaction", "maybe"},
        Arguments{"--compaction", "on", "--compaction-min-dirty-ratio", "nan"}})
    check_complaint(run_on(dir, "configure", wrong), usage);
  json expected = defaults;
  expected.update(
      {{"retention_age_ms", 604'800'000}, {"reuse_segments", false}, {"segment_bytes", 1 << 20}});
  CHECK(info(dir)["settings"] == expected);
  must(dir, "configure", {"--reset"});
  CHECK(info(dir)["settings"] == defaults);
}

}  // namespace
}  // namespace varve::test::configure
