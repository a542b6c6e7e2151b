// What raft::import_log keeps besides the records.
#include "varve/raft/import.hpp"

#include <filesystem>
#include <string>
#include <vector>

#include "raft/trio.hpp"
#include "support/toy_cipher.hpp"
#include "varve/values.hpp"

namespace varve::test::imported {
namespace {

// A closed log with three jobs and a value. Its reader "worker" has finished two jobs.
void make_queue(const std::filesystem::path& directory, const ToyKeys& keys = {}) {
  Log log = open_log(directory, {.cipher = toy_cipher(keys)});
  for (const char* job : {"a", "b", "c"}) REQUIRE(append_text(log, job));
  REQUIRE(store_value(log, "schema", bytes("7")));
  REQUIRE(log.pin("audit", {1}));
  Reader worker = log.open_reader("worker").value();
  REQUIRE((worker.advance() && worker.advance() && worker.commit()));
  REQUIRE(open_log(directory, read_only()).pin("varve.archive", {1}));
}

TEST_CASE("import: values are kept, and a named reader resumes on any member", "[raft][import]") {
  const TempDir root;
  std::filesystem::path source = root.path() / "log";
  make_queue(source);
  const bool is_backup = GENERATE(false, true);
  if (is_backup) {
    REQUIRE(snapshot(source, root.path() / "backup"));
    source = root.path() / "backup";
  }
  std::vector<Machine> machines(2);
  REQUIRE(raft::import_log(source, machines[0].directory.path() / "log"));
  for (Machine& machine : machines) {
    machine.start();
    Options options;
    options.replicator =
        machine.node->replicator("test", {.seeds = {machines[0].address}, .forwards = true});
    machine.log = open_log(machine.directory.path() / "log", options);
  }
  const Log& first = *machines[0].log;
  CHECK(load_value(first, "schema").value() == "7");
  CHECK(first.epoch().value >
        Log::open(source, {.access = Access::read_only}).value().epoch().value + 100'000);
  CHECK(first.pins().value().size() == 2);
  CHECK(!first.find_pin("worker").value());
  REQUIRE(comes_true([&] { return has(machines[1], {2}); }));
  Result<Reader> worker = Errc::not_leader;
  REQUIRE(
      comes_true([&] { return (worker = machines[1].log->open_reader("worker")).has_value(); }));
  CHECK(worker->next_offset() == Offset{2});
  CHECK(first.readers().value().size() == 1);
}

TEST_CASE("import: encrypted values need no key, and lost ones stop it", "[raft][import]") {
  const TempDir root;
  make_queue(root.path() / "log", {11});
  REQUIRE(raft::import_log(root.path() / "log", root.path() / "replica"));
  Options options = read_only();
  options.cipher = toy_cipher({11});
  CHECK(load_value(open_log(root.path() / "replica", options), "schema").value() == "7");
  for (const char* name : {"log", "replica"})
    std::filesystem::remove(root.path() / name / "VALUES");
  CHECK(fails_with(load_values(open_log(root.path() / "replica", options)), Errc::corrupt));
  CHECK(fails_with(raft::import_log(root.path() / "log", root.path() / "again"), Errc::corrupt));
}

TEST_CASE("import: more named readers than a replica can have are refused", "[raft][import]") {
  const TempDir root;
  {
    Log log = open_log(root.path() / "log");
    for (int i = 0; i < 30; ++i)
      REQUIRE(log.open_reader(std::string(250, 'n') + std::to_string(i)));
  }
  CHECK(fails_with(raft::import_log(root.path() / "log", root.path() / "replica"),
                   Errc::invalid_argument, {"remove_reader"}));
  CHECK(!std::filesystem::exists(root.path() / "replica"));
}

}  // namespace
}  // namespace varve::test::imported
