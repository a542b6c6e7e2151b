// varve compact: what it keeps, and what it says of that.
#include <string>

#include <nlohmann/json.hpp>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"

using namespace varve::test;
using nlohmann::json;

TEST_CASE("cli: compact keeps the latest of each key, and says so before", "[cli][compaction]") {
  const LogDir dir;
  std::string lines;
  for (int i = 0; i < 4000; ++i)
    lines += "key " + std::to_string(i % 10) + "=value " + std::to_string(i) + "\n";
  REQUIRE(
      run_varve({"append", dir.path(), "--key-separator", "=", "--segment-bytes", "16384"}, lines)
          .exit == ok);
  const auto before = dir.files();

  json dry = json_of(run_varve({"compact", dir.path(), "--dry-run", "--json"}));
  CHECK(dry["dry_run"] == true);
  CHECK(dry["segments_before"].get<int>() > 3);
  CHECK(dry["records_removed"].get<int>() > 3000);
  CHECK(dir.files() == before);

  json done = json_of(run_varve({"compact", dir.path(), "--json"}));
  CHECK(done["dry_run"] == false);
  for (const char* field :
       {"segments_before", "segments_after", "records_removed", "cleaned_offset", "keys"})
    CHECK(done[field] == dry[field]);
  CHECK(done["segments_left_alone"] == 0);
  CHECK(json_of(run_varve({"verify", dir.path(), "--json"}))["intact"] == true);
  const json first = json::parse(run_varve({"read", dir.path(), "--max", "1", "--json"}).out);
  CHECK(first["offset"].get<int>() >= done["cleaned_offset"].get<int>() - 10);
  CHECK(first["value"] == "value " + std::to_string(first["offset"].get<int>()));

  const Outcome again = run_varve({"compact", dir.path(), "--key-map-bytes", "1"});
  CHECK(again.exit == ok);
  CHECK(again.out.find("removed 0 superseded records") != std::string::npos);
  check_complaint(run_varve({"compact", dir.path() + " that is not there"}), error);
}

TEST_CASE("cli: compact leaves it to retention what each segment holds, unless told to join them",
          "[cli][compaction]") {
  const LogDir dir;
  std::string lines;
  for (int i = 0; i < 4000; ++i) lines += "key " + std::to_string(i) + "=value\n";
  REQUIRE(
      run_varve({"append", dir.path(), "--key-separator", "=", "--segment-bytes", "16384"}, lines)
          .exit == ok);
  const auto segments = [&] {
    return json_of(run_varve({"info", dir.path(), "--json"}))["segments"];
  };
  const json before = segments();
  REQUIRE(before.size() > 3);
  CHECK(run_varve({"compact", dir.path()}).exit == ok);
  CHECK(segments() == before);
  CHECK(run_varve({"compact", dir.path(), "--join", "1048576"}).exit == ok);
  CHECK(segments().size() == 2);
  CHECK(lines_of(run_varve({"read", dir.path()}).out).size() == 4000);
}

TEST_CASE("cli: compact says why it left the active segment, and --all includes it",
          "[cli][compaction]") {
  const LogDir dir;
  run_varve({"append", dir.path(), "--key-separator", "="}, "a=1\nb=2\nb=3\na=4\nc=5\n");
  const Outcome sealed_only = run_varve({"compact", dir.path()});
  check_complaint(sealed_only, ok);
  CHECK_THAT(sealed_only.err, Catch::Contains("[0, 5)") && Catch::Contains("--all"));
  CHECK(json_of(run_varve(
            {"compact", dir.path(), "--all", "--dry-run", "--json"}))["records_removed"] == 2);
  const Outcome all = run_varve({"compact", dir.path(), "--all", "--json"});
  CHECK(without_plan(all.err).empty());
  CHECK(json_of(all)["records_removed"] == 2);
  CHECK(run_varve({"read", dir.path()}).out == "3\n4\n5\n");
}

TEST_CASE("cli: a dry run of compact --all includes a running writer's last records",
          "[cli][compaction]") {
  const LogDir dir;
  varve::Log log = dir.open();
  for (const char* key : {"a", "b", "a", "a"}) REQUIRE(log.append(key, "value", {varve::Ack::os}));
  const json dry = json_of(run_varve({"compact", dir.path(), "--all", "--dry-run", "--json"}));
  CHECK((dry["records_removed"] == 2 && dry["segments_left_alone"] == 0));
}
