#include "stream/admin/open_transactions.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/rig.hpp"

namespace varve::stream {
namespace {

TEST_CASE("group: a member has lag before its first commit", "[stream][group]") {
  Rig rig;
  Producer producer = rig.broker->producer().value();
  for (const char* value : {"a", "b", "c"}) producer.append("stuck", {{}, bytes(value)}).value();
  Consumer consumer = rig.broker->consumer({"stuck"}, {.group = "g"}).value();
  REQUIRE(consumer.next(patience).value());
  const GroupPosition position = rig.broker->groups().value().at(0).positions.at(0);
  CHECK(position.committed == Location{"stuck", 0, {0}});
  CHECK(position.lag == 3);

  const auto findings = [&] {
    return wait_for<Findings>(
        [&](auto done) { diagnose(*rig.broker->service(), std::move(done)); });
  };
  CHECK(findings().at(0).check == "never-committed");
  consumer.commit().value();
  CHECK(findings().empty());
}

TEST_CASE("group: its lag counts partitions without a commit or a member", "[stream][group]") {
  Rig rig;
  rig.create("t", 3);
  for (const std::int32_t partition : {0, 1, 2})
    rig.produce(batch_of({"a", "b"}), {"t", partition});
  REQUIRE(rig.commit({"g"}, 2, {"t", 1}) == Errc::none);
  std::vector<std::uint64_t> lags;
  const GroupInfo group = rig.broker->groups().value().at(0);
  lags.reserve(group.positions.size());
  for (const GroupPosition& one : group.positions) lags.push_back(one.lag);
  CHECK(lags == std::vector<std::uint64_t>{2, 0, 2});
}

TEST_CASE("transaction: an operator finds and aborts an open one", "[stream][transaction]") {
  Rig rig;
  Broker& broker = *rig.broker;
  Producer plain = broker.producer().value();
  Producer hung = broker.producer({.transactional_id = "hung"}).value();
  CHECK(broker.abort_transaction("other").error() == Errc::transactional_id_not_found);
  CHECK(broker.abort_transaction("hung").error() == Errc::invalid_txn_state);
  CHECK(broker.transactions().value().empty());
  plain.append("stuck", {{}, bytes("early")}).value();
  Transaction transaction = hung.begin().value();
  hung.append("stuck", {{}, bytes("open")}).value();
  plain.append("stuck", {{}, bytes("late")}).value();

  const auto stale = wait_for<Status>(
      [&](auto done) { abort_open_transaction(*broker.service(), "hung", 1, std::move(done)); });
  CHECK(stale.code == Errc::invalid_txn_state);
  const TransactionInfo open = broker.transactions().value().at(0);
  CHECK(open.state == "Ongoing");
  CHECK(open.partitions.at(0).first_offset == Offset{1});
  CHECK(open.partitions.at(0).held_back == 2);

  broker.abort_transaction("hung").value();
  CHECK(rig.read(Isolation::read_committed, {"stuck", 0}) == Strings{"early", "late"});
  CHECK_FALSE(transaction.commit());
}

TEST_CASE("transaction: one that has only offsets can be aborted", "[stream][transaction]") {
  Rig rig;
  Service& service = *rig.broker->service();
  const TransactionRef transaction{"hung", service.ask(InitProducer{"hung"}).producer};
  REQUIRE(service.ask(AddOffsetsToTransaction{transaction, "g"}) == Errc::none);
  CHECK(rig.broker->transactions().value().at(0).partitions.empty());
  rig.broker->abort_transaction("hung").value();
  CHECK(service.ask(EndTransaction{transaction, true}) == Errc::producer_fenced);
}

}  // namespace
}  // namespace varve::stream
