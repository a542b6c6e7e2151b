// Checkpoints and trimming on real nodes.
#include <algorithm>
#include <string>

#include "raft/trio.hpp"
#include "support/checkpoints.hpp"
#include "support/counting_machine.hpp"

namespace varve {
namespace {

using namespace test;

// Both logs share one test, because each trim waits about ten seconds for the restart point.
TEST_CASE("checkpoint: a node that joins after a trim gets the state, or warns", "[raft]") {
  const auto events = std::make_shared<EventNames>();
  Machine first;
  Machine second;
  first.start();
  second.start();
  const auto open_on = [&](Machine& machine, const std::string& name, raft::Origin origin) {
    Options options;
    options.segment_bytes = small_segment;
    options.logger = events;
    options.replicator = machine.node->replicator(name, std::move(origin));
    return open_log(machine.directory.path() / name, options);
  };
  Log with_state = open_on(first, "state", {.founders = {first.address}});
  Log trimmed = open_on(first, "trimmed", {.founders = {first.address}});
  for (Log* log : {&with_state, &trimmed}) {
    REQUIRE(comes_true([&] { return append_text(*log, "first", {}).has_value(); }));
    while (log->end_offset().value < 199) REQUIRE(append_text(*log, std::string(400, '.')));
    REQUIRE(append_text(*log, "last", {}));
  }
  REQUIRE(with_state.checkpoint({150}, bytes("150" + std::string(1'200'000, ' '))));
  REQUIRE(trimmed.truncate_prefix({150}));
  for (Log* log : {&with_state, &trimmed})
    REQUIRE(
        comes_true([&] { return log->start_offset().value == 150; }, std::chrono::seconds(120)));

  Log joined = open_on(second, "state", {.seeds = {first.address}});
  const CountingMachine machine(joined);
  REQUIRE(comes_true([&] {
    const auto members = with_state.replication().members;
    return std::ranges::count(members, true, &Replication::Member::votes) == 2;
  }));
  CHECK(joined.last_checkpoint().value().has_value());
  REQUIRE(append_text(with_state, "with two voters", {}));
  CHECK(machine.reaches(201));
  CHECK(events->count("checkpoint_received") == 1);
  CHECK(events->count("records_skipped") == 0);

  const Log skipping = open_on(second, "trimmed", {.seeds = {first.address}});
  CHECK(comes_true([&] { return events->count("records_skipped") == 1; }));
}

}  // namespace
}  // namespace varve
