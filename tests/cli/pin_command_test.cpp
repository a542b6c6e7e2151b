// varve pin, and what info and trim do with pins.
#include <fstream>
#include <string>

#include <nlohmann/json.hpp>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"

using namespace varve::test;

TEST_CASE("cli: pin creates, lists, moves and removes pins", "[cli][pin]") {
  const LogDir dir;
  dir.fill(10);
  CHECK(run_varve({"pin", "list", dir.path()}).out.empty());
  CHECK(run_varve({"pin", "set", dir.path(), "outbox", "start"}).exit == ok);
  CHECK(run_varve({"pin", "set", dir.path(), "audit", "end", "--expire-after", "2h"}).exit == ok);
  CHECK(json_of(run_varve({"pin", "move", dir.path(), "outbox", "4", "--json"}))["lag"] == 6);
  CHECK(run_varve({"pin", "move", dir.path(), "outbxo", "5"}).exit != ok);
  CHECK(run_varve({"pin", "move", dir.path(), "outbox", "11"}).err.find("from 0 to 10") !=
        std::string::npos);
  {
    const varve::Log writer = dir.open();
    CHECK(run_varve({"pin", "remove", dir.path(), "audit"}).exit == locked);
    const nlohmann::json pins = json_of(run_varve({"info", dir.path(), "--json"}))["pins"];
    REQUIRE(pins.size() == 2);
    CHECK(pins[0]["name"] == "audit");
    CHECK(pins[0]["expire_after_ms"] == 7'200'000);
    CHECK(pins[0]["expired"] == false);
    CHECK(pins[1]["offset"] == 4);
    CHECK(run_varve({"info", dir.path()}).out.find("pin       outbox at 4, lag 6") !=
          std::string::npos);
  }
  CHECK(run_varve({"pin", "remove", dir.path(), "audit"}).exit == ok);
  CHECK(run_varve({"pin", "remove", dir.path(), "audit"}).exit != ok);
  CHECK(json_of(run_varve({"pin", "list", dir.path(), "--json"}))["name"] == "outbox");
}

TEST_CASE("cli: pin move steps a stopped reader over a job while the writer runs", "[cli][pin]") {
  const LogDir dir;
  dir.fill(10);
  varve::Log writer = dir.open();
  {
    const varve::Reader worker = writer.open_reader("worker").value();
    CHECK(run_varve({"pin", "move", dir.path(), "worker", "3"}).exit == locked);
  }
  CHECK(run_varve({"pin", "move", dir.path(), "worker", "3"}).exit == ok);
  CHECK(writer.open_reader("worker").value().next_offset().value == 3);
}

TEST_CASE("cli: pin remove drops an abandoned reader while the writer runs", "[cli][pin]") {
  const LogDir dir;
  dir.fill(10);
  varve::Log writer = dir.open();
  REQUIRE(writer.pin("outbox", {4}));
  {
    const varve::Reader busy = writer.open_reader("worker").value();
    const Outcome refused = run_varve({"pin", "remove", dir.path(), "worker"});
    CHECK(refused.exit == locked);
    CHECK(refused.err.find("'worker' is in use") != std::string::npos);
    CHECK(refused.err.find("that is writing") == std::string::npos);
  }
  CHECK(run_varve({"pin", "remove", dir.path(), "worker"}).exit == ok);
  CHECK(run_varve({"pin", "remove", dir.path(), "outbox"}).exit == ok);
  CHECK(run_varve({"pin", "remove", dir.path(), "outbox"}).exit != ok);
  CHECK(writer.readers().value().empty());
}

TEST_CASE("cli: trim deletes pinned records only when told to", "[cli][pin]") {
  const LogDir dir;
  dir.fill(10);
  REQUIRE(dir.open().pin("outbox", {4}));
  CHECK(run_varve({"trim", dir.path(), "--before", "4"}).exit == ok);
  const Outcome refused = run_varve({"trim", dir.path(), "--before", "5"});
  CHECK(refused.exit != ok);
  CHECK(refused.err.find("--ignore-pins") != std::string::npos);
  CHECK(dir.open().start_offset().value == 4);
  CHECK(run_varve({"trim", dir.path(), "--before", "5", "--ignore-pins"}).exit == ok);
  CHECK(run_varve({"pin", "list", dir.path()}).out.find("below 5 were deleted") !=
        std::string::npos);
}

TEST_CASE("cli: info reports damaged pins and still shows the log", "[cli][pin]") {
  const LogDir dir;
  dir.fill(3);
  std::ofstream(dir.path() + "/PINS") << "not pins";
  const Outcome info = run_varve({"info", dir.path()});
  CHECK(info.exit == corrupt);
  CHECK(info.out.find("offsets   [0, 3)") != std::string::npos);
  CHECK(info.err.find("PINS") != std::string::npos);
  CHECK(run_varve({"salvage", dir.path()}).out.find("PINS") != std::string::npos);
  CHECK(run_varve({"info", dir.path()}).exit == ok);
}

TEST_CASE("cli: trim reports the active segment that it deletes", "[cli][trim]") {
  const LogDir dir;
  std::string lines;
  for (int i = 0; i < 1200; ++i) lines += std::string(1000, 'x') + "\n";
  REQUIRE(run_varve({"append", dir.path()}, lines).exit == ok);
  CHECK(json_of(
            run_varve({"trim", dir.path(), "--before", "1200", "--dry-run", "--json"}))["segments"]
            .size() == 1);
  CHECK(json_of(run_varve({"trim", dir.path(), "--before", "1200", "--json"}))["bytes"] >
        1'200'000);
  CHECK(json_of(run_varve({"info", dir.path(), "--json"}))["bytes"] == 0);
}
