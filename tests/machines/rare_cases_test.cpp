// Direct tests of rules that the models reach only with some seeds.
#include "machines/coordinator_rig.hpp"
#include "stream/group/group_coordinator.hpp"
#include "stream/partition/producer_state.hpp"
#include "stream/transaction/transaction_coordinator.hpp"
#include "support/catch.hpp"

namespace varve::test::machines::rare_cases {
namespace {

using stream::Errc;
using Outcome = ModelStore::Outcome;

TEST_CASE("machines: a replica that saw only a marker completes its producer", "[machines]") {
  stream::ProducerState donor;
  donor.add_batch({.producer = {1, 0}, .base_sequence = 0, .count = 1}, 0);
  stream::ProducerState state;
  state.reset_sequences();
  state.add({.base_offset = 1, .producer = {1, 1}}, stream::Marker{}, 0, 5);
  state.complete_from(donor, 1);
  CHECK(state.check({.producer = {1, 1}, .base_sequence = 3, .count = 1}).status.code ==
        Errc::out_of_order_sequence_number);
  CHECK(state.check({.producer = {1, 1}, .base_sequence = 0, .count = 1}).status.ok());
  CHECK(state.evict_finished(1) == 0);
}

TEST_CASE("machines: the fencing after a restore is written again if it fails", "[machines]") {
  PathCounts reached;
  ModelRun run(1, reached);
  CoordinatorRig rig(run);
  ModelStore table(run);
  stream::ProducerIds ids(table);
  table.apply({{"x", stream::TransactionRecord{.producer = {1, 0}}.encode()}});
  stream::TransactionCoordinator coordinator(rig.context, table, ids, {});
  REQUIRE(coordinator.load());
  bool is_fenced = false;
  coordinator.start(true, [&] { is_fenced = true; });
  table.end_next(Outcome::refused);
  CHECK_FALSE(is_fenced);
  run.pass(std::chrono::seconds(1));
  rig.run_steps([] { return false; }, {});
  REQUIRE_FALSE(table.is_idle());
  table.end_next(Outcome::stored);
  CHECK(is_fenced);
}

struct OneGroup {
  OneGroup() { restart(); }

  void restart() {
    coordinator.emplace(
        rig.context, table,
        std::make_shared<stream::IdBudget>(rig.context, stream::IdBudget::Kind::groups),
        stream::GroupCoordinator::Ports{
            [](const stream::TopicPartition& one) {
              return one.partition == 0 ? std::optional(stream::Uuid{1}) : std::nullopt;
            },
            [](const stream::TransactionRef&, const std::string&) { return Errc::none; },
            [](std::int64_t, const std::string&) { return true; }});
    REQUIRE(coordinator->load());
  }
  void end_writes(Outcome outcome) {
    while (!table.is_idle()) table.end_next(table.next().empty() ? Outcome::stored : outcome);
  }

  PathCounts reached;
  ModelRun run{1, reached};
  CoordinatorRig rig{run};
  ModelStore table{run};
  std::optional<stream::GroupCoordinator> coordinator;
};

TEST_CASE("machines: a failed commit of offsets cannot outlast its transaction", "[machines]") {
  OneGroup group;
  group.coordinator->handle(stream::CommitOffsets{{"g"}, {{{"t", 0}, 7}}, "x", {1, 0}},
                            [](const stream::ItemErrors&) {});
  group.end_writes(Outcome::unknown);
  SECTION("the group is still known") {}
  SECTION("the group was evicted") {
    REQUIRE(group.coordinator->evict() == 0);  // it first undoes the failed commit
    group.end_writes(Outcome::stored);
    REQUIRE(group.coordinator->evict() == 1);
  }
  bool is_aborted = false;
  group.coordinator->complete_transaction(
      "g", 1, false, [&](const stream::Status& status) { is_aborted = status.ok(); });
  group.end_writes(Outcome::stored);
  CHECK(is_aborted);
  CHECK_FALSE(group.table.has_doubtful_writes());
}

TEST_CASE("machines: a deleted group leaves no member whose removal has failed", "[machines]") {
  OneGroup group;
  const auto ignore = [](const auto&) {};
  group.coordinator->handle(stream::ConsumerHeartbeat{{"g", 0, "c"},
                                                      stream::Millis(1000),
                                                      std::vector<std::string>{"t"},
                                                      stream::ConsumerTopics()},
                            ignore);
  group.end_writes(Outcome::stored);
  group.coordinator->handle(stream::ConsumerHeartbeat{{"g", -1, "c"}}, ignore);
  group.end_writes(Outcome::refused);
  REQUIRE(group.table.scan("m").size() == 1);
  group.coordinator->handle(stream::DeleteGroup{"g"}, ignore);
  group.end_writes(Outcome::stored);
  CHECK(group.table.scan("").empty());
  CHECK_FALSE(group.coordinator->contains("g"));
}

TEST_CASE("machines: a rewind repeats all of a commit whose write fails", "[machines]") {
  OneGroup group;
  const auto ignore = [](const auto&) {};
  group.coordinator->handle(stream::CommitOffsets{{"g"}, {{{"t", 0}, 3}}, "x", {1, 0}}, ignore);
  group.end_writes(Outcome::stored);
  group.coordinator->handle(stream::CommitOffsets{{"g"}, {{{"t", 0}, 9}}}, ignore);
  group.coordinator->rewind({{"t", 0}, stream::Uuid{1}, 5}, ignore);
  group.table.end_next(Outcome::refused);
  group.end_writes(Outcome::stored);
  const auto stored = group.table.scan("");
  REQUIRE(stored.size() == 1);  // the transaction's earlier offset is gone
  CHECK(stream::StoredOffset::decode(stored[0].value.value()).value().offset == 5);
}

}  // namespace
}  // namespace varve::test::machines::rare_cases
