// varve read --key and --latest.
#include <string>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"

using namespace varve::test;

TEST_CASE("cli: read prints the latest record of a key, or of all keys", "[cli][key_index]") {
  const LogDir dir;
  varve::Log log = dir.open();
  varve::Batch batch;
  batch.add("a", "1").add("b", "2").add("c", "3").add("", "4").add("no key").add_tombstone("c");
  REQUIRE(log.append(batch.add("a", "5").header("h", "v")));

  const Outcome found = run_varve({"read", dir.path(), "--key", "a", "--key", "c", "--key", ""});
  CHECK(found.exit == ok);
  CHECK(found.out == "5\n4\n");
  CHECK(run_varve({"read", dir.path(), "--key", "a", "--json"}).out ==
        run_varve({"read", dir.path(), "--from", "6", "--json"}).out);
  CHECK(run_varve({"read", dir.path(), "--latest", "--keys"}).out == "b\t2\n\t4\na\t5\n");
  CHECK(run_varve({"read", dir.path(), "--latest", "--max", "1"}).out == "2\n");
  for (const char* other : {"--follow", "--latest", "--from=1", "--max=1"})
    CHECK(run_varve({"read", dir.path(), "--key", "a", other}).exit == usage);
}
