// Log::retire_key on real nodes.
#include <string>
#include <vector>

#include "support/toy_cipher.hpp"
#include "trio.hpp"

namespace varve::test::retiring_replicas {
namespace {

void open_with(Machine& machine, const ToyKeys& keys, raft::Origin origin) {
  machine.log.reset();
  Options options;
  options.segment_bytes = 64u << 10;
  options.cipher = toy_cipher(keys);
  options.replicator = machine.node->replicator("test", std::move(origin));
  machine.log = open_log(machine.directory.path(), options);
}

TEST_CASE("keys: replicas retire a key, and a new member needs only the next", "[raft][retire]") {
  Machine leader, learner, late;
  for (Machine* const machine : {&leader, &learner, &late}) machine->start();
  const raft::Origin founding{.founders = {leader.address}};
  const raft::Origin joining{.seeds = {leader.address}, .votes = false};
  std::vector<std::string> values;
  const auto append = [&] {
    values.push_back(std::to_string(values.size()) + std::string(3000, '.'));
    REQUIRE(comes_true([&] { return append_text(*leader.log, values.back(), {}).has_value(); }));
  };
  open_with(leader, {10}, founding);
  open_with(learner, {10}, joining);
  while (values.size() < 50) append();
  REQUIRE(comes_true([&] { return has(learner, {49}); }));

  open_with(leader, {20, 10}, founding);
  open_with(learner, {20, 10}, joining);
  for (Machine* const machine : {&leader, &learner}) {
    Result<void> retired;
    comes_true([&] {
      retired = machine->log->retire_key(1);
      return retired || retired.error().code() != std::errc::device_or_resource_busy;
    });
    retired.value();
  }

  open_with(leader, {20}, founding);
  for (Machine* const machine : {&learner, &late}) open_with(*machine, {20}, joining);
  append();
  for (const Machine* const machine : {&leader, &learner, &late}) {
    REQUIRE(comes_true([&] { return has(*machine, {50}); }));
    CHECK(read_values(*machine->log, {0}) == values);
    CHECK(machine->log->replication().differences == 0);
  }
}

}  // namespace
}  // namespace varve::test::retiring_replicas
