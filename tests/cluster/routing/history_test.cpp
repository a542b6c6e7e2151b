// What holds on a single node and in a cluster when state goes back in time or requests are late.
#include <fstream>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "deployment.hpp"
#include "stream/base/executor.hpp"
#include "stream/client/checked_fetch.hpp"
#include "support/paths.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/log.hpp"

namespace varve::stream {
namespace {

Buffer first_batch_of(ProducerId producer, const std::string& value) {
  return batch_of({value}, {{}, producer, 0});
}

void recover_lost_partitions(Deployment& at, std::size_t count) {
  std::size_t recovered = 0;
  REQUIRE(comes_true([&] {
    if (const auto found = at.nodes.admin().recover_partitions(false)) recovered += found->size();
    return recovered >= count;
  }));
}

// In a cluster, its only replica must be on node 3.
void lose_partition(Deployment& at) {
  const std::filesystem::path folder = at.nodes.node(1).directory / at.folder();
  if (at.is_cluster()) {
    at.nodes.settle();
    at.nodes.wipe(3);
    at.start();
    recover_lost_partitions(at, 1);
  } else {
    at.nodes.stop(1);
    std::filesystem::remove_all(folder);
    std::filesystem::create_directory(folder);
    at.start();
  }
}

CheckedFetch fetch_at(Deployment& at, std::int64_t offset, std::int32_t epoch) {
  return wait_for<std::vector<CheckedFetch>>([&](const auto& done) {
           fetch_checked(at.service(), {{{{"t", 0}, offset}}}, {epoch}, done);
         })
      .front();
}

// Node 1 survives with what it had when `meanwhile` began.
void lose_majority(Deployment& at, const std::function<void()>& meanwhile) {
  at.nodes.settle();
  at.nodes.stop(2);
  at.produce(batch_of({"kept"}));  // so that node 1 has all of both logs
  REQUIRE(at.commit({"other"}, 0) == Errc::none);
  at.nodes.start({2});
  at.nodes.settle();
  at.nodes.stop(1);
  meanwhile();
  at.nodes.wipe(2);
  at.nodes.wipe(3);
  cluster::recover(at.nodes.node(1).directory).value();
  at.nodes.start({1});
  for (const int lost : {2, 3})
    REQUIRE(comes_true([&] { return at.nodes.admin().remove_node(lost, true).has_value(); }));
  at.nodes.join();
  recover_lost_partitions(at, 2);
}

TEST_CASE("history: no producer id, epoch or generation repeats after a restore",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  at.init("id");
  const MemberRef member = join_alone(at);
  REQUIRE(at.commit(member, 0) == Errc::none);  // behind the membership in the log
  at.back_up();
  const ProducerId lost = at.init();
  TransactionalClient zombie(at, "id");
  const MemberRef lost_generation = join_alone(at, member);
  at.restore();

  const ProducerId fresh = at.init();
  CHECK(at.produce(first_batch_of(fresh, "fresh")).base_offset == 0);
  CHECK(at.produce(first_batch_of(lost, "lost")).base_offset == 1);
  TransactionalClient successor(at, "id");
  CHECK(zombie.add(0) == Errc::producer_fenced);
  successor.write("successor");
  CHECK(zombie.produce("zombie") != Errc::none);
  CHECK(zombie.end(false) == Errc::producer_fenced);
  CHECK(successor.end(true) == Errc::none);
  CHECK(at.read() == Strings{"fresh", "lost", "successor"});
  const MemberRef rejoined = join_alone(at, member);
  CHECK(at.commit(lost_generation, 9) == Errc::illegal_generation);
  CHECK(at.commit(rejoined, 1) == Errc::none);
}

TEST_CASE("history: a named restore fences the transactions once", "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  at.back_up();
  client.write("debit");
  for (std::int32_t id = 1; id <= at.nodes.size(); ++id)
    at.nodes.node(id).broker_options.restore_name = "monday";
  at.restore();

  CHECK(client.add(0) == Errc::producer_fenced);
  CHECK(client.end(true) == Errc::producer_fenced);
  TransactionalClient successor(at, "id");
  successor.write("whole");
  at.back_up();
  CHECK(successor.end(true) == Errc::none);
  CHECK(at.read() == Strings{"whole"});
}

TEST_CASE("history: a restore of copied files fences the transactions once", "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  Strings copied;
  for (std::int32_t id = 1; id <= at.nodes.size(); ++id) copied.push_back(at.stamp(id));
  at.back_up();
  CHECK(at.stamp(1) != copied.front());
  client.write("debit");
  at.restore_files();

  CHECK(client.add(0) == Errc::producer_fenced);
  CHECK(client.end(true) == Errc::producer_fenced);
  TransactionalClient successor(at, "id");
  successor.write("whole");
  for (std::int32_t id = 1; const std::string& stamp : copied) at.await_new_stamp(id++, stamp);
  at.back_up();
  CHECK(successor.end(true) == Errc::none);
  CHECK(at.read() == Strings{"whole"});
}

TEST_CASE("history: moving one node's directory fences no transaction", "[cluster][history]") {
  Deployment at(3);
  TransactionalClient client(at, "id");
  client.write("whole");
  at.move_coordinator(2);
  at.nodes.stop(1);
  const std::string copied = at.stamp(1);
  const std::string directory = at.nodes.node(1).directory;
  std::filesystem::rename(directory, directory + ".old");
  std::filesystem::copy(directory + ".old", directory, std::filesystem::copy_options::recursive);
  at.nodes.start({1});
  at.await_new_stamp(1, copied);
  at.move_coordinator(1);
  CHECK(client.end(true) == Errc::none);
  CHECK(at.read() == Strings{"whole"});
}

TEST_CASE("history: a stamp of version 1 marks a copy", "[cluster][history]") {
  Deployment at(1);
  TransactionalClient client(at, "id");
  std::string name;
  std::ifstream(test::tests_dir / "cluster/golden/stamp_v1.txt") >> name;
  CHECK(at.stamp(1).size() == name.size());
  std::ofstream(at.nodes.node(1).directory / "_stamp" / name).close();
  at.back_up();
  CHECK(client.add(0) == Errc::producer_fenced);
}

TEST_CASE("history: a new volume does not repeat the producer ids of the old one",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  const ProducerId old = at.init();
  for (std::int32_t id = 1; id <= at.nodes.size(); ++id) at.nodes.wipe(id);
  at.start();
  CHECK(std::abs(at.init().id - old.id) > 1000);
}

TEST_CASE("history: an epoch that fenced a restored transaction is not issued",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  client.write("open");
  const auto bump = [&] { return at.ask(InitProducer{"id", 1min, client.ref.producer}).producer; };
  at.back_up();
  const ProducerId lost = bump();
  at.restore();
  const ProducerId issued = bump();
  CHECK(issued.id >= 0);
  CHECK(issued != lost);
  CHECK(bump() == issued);
}

TEST_CASE("history: a group reads all that follows the loss of its partition",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3), 1);
  if (at.is_cluster()) at.nodes.admin().reassign("t", 0, {3}).value();
  at.produce(batch_of(Strings(5, "old")));
  REQUIRE(at.commit({"absent"}, 5) == Errc::none);
  const MemberRef member = join_alone(at);
  REQUIRE(at.commit(member, 0) == Errc::none);  // its position is 5 too
  lose_partition(at);
  CHECK(at.produce(batch_of(Strings(8, "new"))).base_offset == 0);
  CHECK(at.committed("absent").offset == 0);
  CHECK(at.commit(member, 5) == Errc::unknown_member_id);

  // Only once.
  const MemberRef returned = join_alone(at);
  REQUIRE(at.commit(returned, 8) == Errc::none);
  at.back_up();
  at.produce(batch_of({"more"}));
  CHECK(at.committed("g").offset == 8);
  CHECK(at.ask(Heartbeat{returned}) == Errc::none);
}

TEST_CASE("history: a consumer stops where the records that it has read were replaced",
          "[cluster][history]") {
  Deployment at(3, 1);
  at.nodes.admin().reassign("t", 0, {3}).value();
  at.produce(batch_of(Strings(5, "old")));
  Consumer consumer = at.nodes[1].consumer({"t"}).value();
  for (int i = 0; i < 5; ++i) REQUIRE(consumer.next(patience).value().has_value());
  lose_partition(at);
  at.produce(batch_of(Strings(8, "new")));

  CHECK(code_of(consumer.next(patience)) == Errc::offset_out_of_range);
  REQUIRE(consumer.resume_points() == std::vector<Location>{{"t", 0, {0}}});
  consumer.seek(consumer.resume_points().front()).value();
  CHECK(consumer.next(patience).value().value().record.offset == Offset{0});
}

TEST_CASE("history: after a restore, only positions after the copy's end are refused",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  at.produce(batch_of({"kept"}));
  at.back_up();
  at.produce(batch_of({"lost"}));
  const std::int32_t epoch = fetch_at(at, 2, unknown_epoch).epoch;
  at.restore_files();
  CHECK(fetch_at(at, 2, epoch).lost_from == 1);
  at.produce(batch_of(Strings(3, "new")));
  at.back_up();  // a restart

  const CheckedFetch refused = fetch_at(at, 2, epoch);
  CHECK(refused.lost_from == 1);
  CHECK(refused.fetched.batches.empty());
  const CheckedFetch kept = fetch_at(at, 1, epoch);
  CHECK(kept.fetched.status.ok());
  CHECK(fetch_at(at, 2, kept.epoch).fetched.status.ok());
}

TEST_CASE("history: a forced recovery of the coordinator fences all transactions",
          "[cluster][history]") {
  Deployment at(3);
  TransactionalClient idle(at, "idle");
  TransactionalClient open(at, "open");
  open.write("first");
  ProducerId lost;
  lose_majority(at, [&] {
    REQUIRE(open.end(false) == Errc::none);
    open.write("second");
    lost = at.init("idle");
  });
  CHECK(open.end(true) == Errc::producer_fenced);
  CHECK(idle.add(0) == Errc::producer_fenced);
  CHECK(at.init("idle") != lost);
  TransactionalClient successor(at, "open");
  successor.write("third");
  CHECK(successor.end(true) == Errc::none);
  CHECK(at.read() == Strings{"kept", "third"});

  // Only once.
  at.nodes.stop_all();
  at.nodes.start({1, 4});
  CHECK(successor.add(0) == Errc::none);
}

TEST_CASE("history: restores and recoveries are stored as in the golden file",
          "[cluster][history]") {
  Deployment at(3);
  lose_majority(at, [&] { at.nodes.node(1).broker_options.restore_name = "monday"; });
  at.produce(batch_of({"after the rewind"}));
  at.move_coordinator(1);
  REQUIRE(at.commit({"g"}, 0) == Errc::none);
  const std::string topic = to_text(at.nodes.service(1).catalog().topic("t")->id);
  at.nodes.stop_all();

  const Log log = Log::open(at.nodes.node(1).directory / "_coordinator",
                            {.access = Access::read_only, .codecs = compress::all_codecs()})
                      .value();
  std::map<std::string, std::string> live;
  for (const RecordView& record : log.reader(log.start_offset())) {
    std::string key(text(record.key.value_or(Bytes())));
    if (!key.starts_with("re")) continue;
    if (const auto id = key.find(topic); id != std::string::npos)
      key.replace(id, topic.size(), "ID");
    live[key] = fmt::format("{:02x}", fmt::join(*record.value, ""));
  }
  std::map<std::string, std::string> golden;
  std::ifstream file(test::tests_dir / "cluster/golden/coordinator_level2.txt");
  for (std::string key, value; file >> key >> value;) golden[key] = value;
  CHECK(live == golden);
}

TEST_CASE("history: the later of a plain and a transactional commit wins", "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  client.commit_offset(10);
  REQUIRE(at.commit({"g"}, 20) == Errc::none);
  at.back_up();
  REQUIRE(client.end(true) == Errc::none);
  CHECK(at.committed("g").offset == 20);
  client.commit_offset(15);
  REQUIRE(client.end(true) == Errc::none);
  CHECK(at.committed("g").offset == 15);
}

TEST_CASE("history: a commit's retention time replaces the broker's", "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  const auto commit = [&](const char* group, std::optional<Millis> retention) {
    const CommitOffsets request{
        .member = {group}, .offsets = {{{"t", 0}, 0}}, .retention = retention};
    return at.coordinator().ask(request).error;
  };
  at.produce(batch_of({"a"}));
  REQUIRE(commit("hour", 1h) == Errc::none);
  REQUIRE(commit("week", std::nullopt) == Errc::none);
  REQUIRE(commit("year", 365 * 24h) == Errc::none);
  at.back_up();
  at.clock->advance(2h);
  REQUIRE(comes_true([&] { return at.committed("hour").offset == -1; }));
  CHECK(at.committed("week").offset == 0);
  at.clock->advance(30 * 24h);
  REQUIRE(comes_true([&] { return at.committed("week").offset == -1; }));
  CHECK(at.committed("year").offset == 0);
}

TEST_CASE("history: requests from before an abort or a new coordinator are refused",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  client.write("aborted");
  const Clock::time_point before = Clock::now();
  REQUIRE(client.end(false) == Errc::none);
  REQUIRE(client.add(0) == Errc::none);
  const auto produce = [&](const char* value, Clock::time_point sent_after) {
    ProduceRequest request = make_produce_request(
        {"t", 0}, batch_of({value}, {{}, client.ref.producer, 1, true}), Ack::disk);
    request.sent_after = sent_after;
    return wait_for<ProduceResult>([&](const auto& done) { at.leader().produce(request, done); })
        .status.code;
  };
  CHECK(produce("late", before) == Errc::not_enough_replicas);
  CHECK(produce("next", Clock::now()) == Errc::none);

  const auto end = [&](bool commit, Clock::time_point sent_after) {
    const TransactionRef transaction{"id", client.ref.producer, sent_after};
    return at.coordinator().ask(EndTransaction{transaction, commit});
  };
  at.is_cluster() ? at.move_coordinator(at.coordinator_node() % 3 + 1) : at.back_up();
  CHECK(end(false, before) == late_request);
  CHECK(end(true, Clock::now()) == Errc::none);
  CHECK(at.read() == Strings{"next"});
}

}  // namespace
}  // namespace varve::stream
