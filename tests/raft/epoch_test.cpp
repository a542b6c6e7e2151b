// Epoch and offset identify a record of a group that is founded again, or restored as a whole.
#include <chrono>
#include <filesystem>
#include <thread>

#include "raft/trio.hpp"
#include "varve/raft/import.hpp"

namespace varve::test::group_epochs {
namespace {

namespace fs = std::filesystem;

// The clock counts epochs in seconds, and a restore takes longer than that.
void pass_seconds(int count) {
  std::this_thread::sleep_for(std::chrono::seconds(count) + std::chrono::milliseconds(50));
}

// Starts the group's only member, appends a record and stops. Returns the record's epoch.
Epoch append_one(Machine& machine) {
  machine.start();
  machine.open({});
  REQUIRE(comes_true([&] { return append_text(*machine.log, "order", {}).has_value(); }));
  const Epoch epoch = machine.log->replication().epoch;
  machine.stop();
  return epoch;
}

TEST_CASE("raft: a group that is founded again has later epochs", "[raft][epoch]") {
  const auto first_epoch = [] {
    Trio trio;
    trio.append("order");
    return trio.leader().log->replication().epoch;
  };
  const Epoch before = first_epoch();
  pass_seconds(2);
  CHECK(first_epoch() > before);
}

TEST_CASE("raft: a group whose files were restored has later epochs", "[raft][epoch]") {
  const TempDir root;
  Machine machine;
  const fs::path path = machine.directory.path();
  const std::uint32_t imported_epoch = GENERATE(0u, 1u << 27, 1u << 31);  // at least; 0: no import
  CAPTURE(imported_epoch);
  if (imported_epoch != 0) {
    Options options;
    options.environment = std::make_shared<SettableEnvironment>(/*seed=*/1);
    while (open_log(root.path() / "plain", options).epoch().value < imported_epoch)
      fs::remove(root.path() / "plain/.stamp");
    fs::remove(path);
    REQUIRE(raft::import_log(root.path() / "plain", path));
  }
  append_one(machine);
  fs::copy(path, root.path() / "saved");
  const Epoch lost = append_one(machine);
  fs::remove_all(path);
  fs::copy(root.path() / "saved", path);
  pass_seconds(2);
  CHECK(append_one(machine) > lost);
}

}  // namespace
}  // namespace varve::test::group_epochs
