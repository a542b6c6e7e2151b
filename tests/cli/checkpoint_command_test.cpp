// What the commands do with a log's checkpoint.
#include <filesystem>
#include <string>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"
#include "varve/values.hpp"

using namespace varve::test;

TEST_CASE("cli: a checkpoint is shown and backed up, and limits a trim", "[cli][checkpoint]") {
  const LogDir dir;
  dir.fill(10);
  CHECK(json_of(run_varve({"info", dir.path(), "--json"})).at("checkpoint").is_null());
  REQUIRE(dir.open().checkpoint({6}, varve::bytes("state"), {.keep_from = varve::Offset{0}}));
  CHECK(run_varve({"info", dir.path()}).out.find("checkpoint at offset 6, 5 bytes") !=
        std::string::npos);

  const Outcome refused = run_varve({"trim", dir.path(), "--before", "7", "--dry-run"});
  CHECK(refused.exit != ok);
  CHECK(refused.err.find("--before 6") != std::string::npos);
  CHECK(run_varve({"trim", dir.path(), "--before", "6"}).exit == ok);

  const LogDir backup;
  REQUIRE(run_varve({"backup", dir.path(), backup.path()}).exit == ok);
  CHECK(json_of(run_varve({"verify", backup.path(), "--json"}))["checkpoint"]["offset"] == 6);
}

TEST_CASE("cli: info names the values, and reports their loss", "[cli][values]") {
  const LogDir dir;
  {
    varve::Log log = dir.open();
    REQUIRE(store_value(log, "vote", varve::bytes("7 node-2")));
  }
  CHECK(run_varve({"info", dir.path()}).out.find("value     vote, 8 bytes") != std::string::npos);
  CHECK(json_of(run_varve({"info", dir.path(), "--json"}))["values"][0]["name"] == "vote");
  std::filesystem::remove(std::filesystem::path(dir.path()) / "VALUES");
  CHECK(run_varve({"info", dir.path()}).exit == corrupt);
}
