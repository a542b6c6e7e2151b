// What the command says of a replica's log, beside the process that replicates it.
#include <csignal>
#include <string>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/lone_replica.hpp"

using namespace varve::test;

TEST_CASE("cli: a dry run of what a replica refuses is refused", "[cli][trim][compaction]") {
  const LogDir dir;
  const LoneReplica replica;
  varve::Log log = open_log(dir.path(), replica.options());
  REQUIRE(append_text(log, "agreed on", {}));
  REQUIRE(log.close());
  for (const Arguments& command :
       {Arguments{"trim", dir.path(), "--before", "1"}, Arguments{"compact", dir.path()}}) {
    Arguments dry = command;
    dry.push_back("--dry-run");
    check_complaint(run_varve(command), usage);
    check_complaint(run_varve(dry), usage);
  }
}

TEST_CASE("cli: read names a replica's uncommitted records, and prints them on request", "[cli]") {
  const LogDir dir;
  const LoneReplica replica;
  varve::Log log = open_log(dir.path(), replica.options());
  REQUIRE(append_text(log, "first", {}));
  CHECK(run_varve({"read", dir.path()}).err.empty());
  replica.replicator->agrees = false;
  REQUIRE(append_text(log, "second", {}));
  REQUIRE(append_text(log, "third", {}));
  if (GENERATE(false, true)) REQUIRE(log.close());

  const auto check = [&](Arguments flags, const std::string& out, const std::string& omitted) {
    flags.insert(flags.begin(), {"read", dir.path()});
    CAPTURE(flags);
    const auto read = run_varve(flags);
    CHECK(read.exit == ok);
    CHECK(read.out == out);
    CHECK(read.err.empty() == omitted.empty());
    CHECK(read.err.find(omitted) != std::string::npos);
  };
  check({}, "first\n", "[1, 3)");
  check({}, "first\n", "--uncommitted");
  check({"--until", "end"}, "first\n", "[1, 3)");
  check({"--until", "2"}, "first\n", "[1, 2)");
  check({"--from", "2"}, "", "[2, 3)");
  check({"--until", "1"}, "first\n", "");
  check({"--uncommitted"}, "first\nsecond\nthird\n", "");
  check({"--uncommitted", "--until", "end"}, "first\nsecond\nthird\n", "");
  check({"--uncommitted", "--from", "-1"}, "third\n", "");
  check({"--uncommitted", "--until", "-1"}, "first\nsecond\n", "");
  check({"--uncommitted", "--from", "2999-01-01"}, "", "");
  check_complaint(run_varve({"read", dir.path(), "--uncommitted", "--follow"}), usage);
  CHECK(run_varve({"info", dir.path()}).out.find("\ncommitted 1\n") != std::string::npos);
  CHECK(run_varve({"info", dir.path(), "--json"}).out.find("\"high_watermark\":1,") !=
        std::string::npos);
}

TEST_CASE("cli: who follows a replica from its end misses nothing that is agreed on later",
          "[cli]") {
  const LogDir dir;
  const LoneReplica replica;
  varve::Log log = open_log(dir.path(), replica.options());
  REQUIRE(append_text(log, "first", {}));
  replica.replicator->agrees = false;
  REQUIRE(append_text(log, "second", {}));
  RunningVarve read({"read", dir.path(), "--from", "end", "--follow", "--max", "1"});
  REQUIRE(comes_true([&] { return read.catches(SIGTERM); }));  // it has chosen where to begin
  replica.replicator->agrees = true;
  REQUIRE(append_text(log, "third", {}));
  CHECK(read.read_line() == "second");
  CHECK(read.wait() == ok);
}
