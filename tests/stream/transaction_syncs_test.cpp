// The syncs of a transaction on a single node, and what a power loss does between them.
#include <algorithm>
#include <thread>

#include "stream/transaction/transaction_record.hpp"
#include "stream/transactional_client.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/log.hpp"

namespace varve::stream {
namespace {

// No timer syncs what nobody waits for.
void without_background_syncs(BrokerOptions& options) { options.flush_delay = 1h; }

// A record for partition 0 or 1 of "t".
Result<void> send_to_partition(Producer& producer, int partition, const std::string& value) {
  return producer.send("t", {bytes(partition == 0 ? "0" : "1"), bytes(value)});
}

Result<Producer> two_way_producer(Rig& rig) {
  const auto by_key = [](const Record& record, std::uint32_t) {
    return text(*record.key) == "0" ? 0U : 1U;
  };
  return rig.broker->producer({.partitioner = by_key, .transactional_id = "id"});
}

// To partition 0, or to both.
void commit_value(Producer& producer, const std::string& value, int partitions) {
  Transaction transaction = producer.begin().value();
  for (int i = 0; i < partitions; ++i) send_to_partition(producer, i, value).value();
  transaction.commit().value();
}

// Whether `work` can take exactly so many syncs. Leases and races add some now and then.
bool takes_syncs(Rig& rig, std::uint64_t count, const std::function<void()>& work) {
  const auto syncs = [&] {
    std::uint64_t sum = 0;
    for (const char* name : {"t-0", "t-1", "_journal", "_transactions", "_groups"})
      if (const auto folder = rig.volume->folder(name)) sum += folder->calls(StorageOp::sync);
    return sum;
  };
  std::uint64_t least = UINT64_MAX;
  for (int round = 0; round < 1000 && (round < 20 || least > count); ++round) {
    const std::uint64_t before = syncs();
    work();
    least = std::min(least, syncs() - before);
  }
  return least == count;
}

TEST_CASE("transaction syncs: a producer waits for its records, the decision and the markers") {
  Rig rig(without_background_syncs);
  rig.create("t", 2);
  Producer producer = two_way_producer(rig).value();
  CHECK(takes_syncs(rig, 3, [&] { commit_value(producer, "v", 2); }));
  CHECK(takes_syncs(rig, 2, [&] { commit_value(producer, "v", 1); }));  // the marker decides
}

TEST_CASE("transaction syncs: a marker that decides is not visible before it is on disk") {
  std::vector<std::int64_t> stable;  // during each sync of this thread
  bool is_watched = false;
  Rig rig([](BrokerOptions& options) {
    without_background_syncs(options);
    options.journal_bytes = 0;
  });
  rig.create("t", 2);
  rig.produce(batch_of({"plain"}));
  rig.broker.reset();
  rig.volume->folder("t-0")->on_call([&, here = std::this_thread::get_id()](StorageOp op, auto) {
    if (op == StorageOp::sync && std::this_thread::get_id() == here && is_watched)
      stable.push_back(rig.fetch(0).last_stable_offset);
  });
  rig.restart();
  Producer producer = two_way_producer(rig).value();
  std::int64_t first = 0;
  REQUIRE(comes_true([&] {
    stable.clear();
    first = rig.offset(ListOffset::latest).offset;
    is_watched = true;
    commit_value(producer, "v", 1);
    is_watched = false;
    return stable.size() == 2;
  }));
  CHECK(stable == std::vector{first, first});
  CHECK(rig.fetch(0).last_stable_offset == first + 2);
}

TEST_CASE("transaction syncs: after a deciding marker has failed, the decision is stored") {
  Rig rig([](BrokerOptions& options) { options.journal_bytes = 0; });
  rig.create("t", 2);
  Producer producer = two_way_producer(rig).value();
  Transaction transaction = producer.begin().value();
  producer.append("t", {bytes("0"), bytes("v")}).value();
  rig.volume->folder("t-0")->inject({.ops = {StorageOp::sync}, .times = 1'000'000});
  CHECK(code_of(transaction.commit()) == Errc::none);
  rig.cut_power();
  rig.init("id");
  CHECK(rig.read() == Strings{"v"});
}

TEST_CASE("transaction syncs: a client of a server also waits for the beginning") {
  Rig rig(without_background_syncs);
  rig.create();
  TransactionalClient client(rig, "id");
  CHECK(takes_syncs(rig, 4, [&] {
    client.write("v");
    REQUIRE(client.end(true) == Errc::none);
  }));
}

TEST_CASE("transaction syncs: a repeated marker does not commit the next transaction") {
  // The number of partitions of each earlier commit, or `a` for an abort.
  const std::string_view history = GENERATE("1", "2", "22", "222", "21", "212", "2a", "22a", "2a1");
  CAPTURE(history);
  Rig rig(without_background_syncs);
  rig.create("t", 2);
  Producer producer = two_way_producer(rig).value();
  Strings expected;
  for (const char step : history) {
    if (step != 'a') {
      commit_value(producer, expected.emplace_back("committed"), step - '0');
      continue;
    }
    Transaction aborted = producer.begin().value();
    producer.append("t", {bytes("0"), bytes("aborted")}).value();
    aborted.abort().value();
  }
  const Transaction open = producer.begin().value();
  for (const int partition : {0, 1}) send_to_partition(producer, partition, "open").value();
  producer.flush().value();
  rig.volume->lose_power();
  (void)rig.broker->close();
  rig.cut_power();

  rig.init("id");
  rig.produce(batch_of({expected.emplace_back("after")}));
  CHECK(rig.read() == expected);
  CHECK(std::ssize(rig.read(Isolation::read_committed, {"t", 1})) ==
        std::ranges::count(history, '2'));
  CHECK(rig.read(Isolation::read_uncommitted, {"t", 1}).back() == "open");
}

TEST_CASE("transaction syncs: a client of a server ends its next transaction after a power loss") {
  const bool commits = GENERATE(false, true);
  Rig rig(without_background_syncs);
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("first");
  REQUIRE(client.end(true) == Errc::none);
  rig.cut_power();
  REQUIRE(client.end(true) == Errc::none);
  client.write("second");
  REQUIRE(client.end(true) == Errc::none);
  client.write("third");
  rig.cut_power();
  CHECK(rig.read() == Strings{"first", "second"});
  REQUIRE(client.end(commits) == Errc::none);
  CHECK(rig.read().size() == (commits ? 3 : 2));
}

// Transaction N has a record in both partitions, and the offset N. Every third try is aborted.
Result<void> run_numbered(Rig& rig, std::size_t& acknowledged) {
  VARVE_TRY_ASSIGN(Producer producer, two_way_producer(rig));
  VARVE_TRY_ASSIGN(Consumer consumer, rig.broker->consumer({"in"}, {.group = "g"}));
  for (int tries = 1; tries <= 7; ++tries) {
    const bool aborts = tries % 3 == 0;
    VARVE_TRY_ASSIGN(Transaction transaction, producer.begin());
    VARVE_TRY(consumer.next(patience));
    const std::string value = aborts ? "aborted" : std::to_string(acknowledged);
    VARVE_TRY(send_to_partition(producer, 0, value));
    if (aborts || tries % 2 == 0) VARVE_TRY(producer.flush());
    VARVE_TRY(send_to_partition(producer, 1, value));
    VARVE_TRY(aborts ? transaction.abort(consumer) : transaction.commit(consumer));
    if (!aborts) ++acknowledged;
  }
  return {};
}

TEST_CASE("transaction syncs: a power loss at any call keeps whole and acknowledged commits") {
  const bool has_journal = GENERATE(false, true);
  bool has_finished = false;
  for (std::uint64_t calls = 1; !has_finished; calls += 2) {
    CAPTURE(has_journal, calls);
    Rig rig([&](BrokerOptions& options) {
      without_background_syncs(options);
      if (!has_journal) options.journal_bytes = 0;
    });
    rig.create("in");
    rig.create("t", 2);
    rig.produce(batch_of(Strings(10, "in")), {"in", 0});
    for (const int partition : {0, 1}) rig.produce(batch_of({"plain"}), {"t", partition});
    rig.init("id");
    REQUIRE(rig.commit({"g"}, 0, {"in", 0}) == Errc::none);
    std::size_t acknowledged = 0;
    rig.volume->lose_power(calls);
    has_finished = run_numbered(rig, acknowledged).has_value();
    std::int64_t from = 0;
    const Strings seen = values_in(rig.fetch(0), from);
    rig.cut_power({calls, static_cast<double>(calls % 3) / 2});

    rig.init("id");
    const Strings kept = rig.read();
    Strings expected{"plain"};
    while (expected.size() < kept.size()) expected.push_back(std::to_string(expected.size() - 1));
    REQUIRE(kept == expected);
    REQUIRE(kept == rig.read(Isolation::read_committed, {"t", 1}));
    REQUIRE(kept.size() >= std::max(acknowledged + 1, seen.size()));
    REQUIRE(rig.committed("g", {"in", 0}).error == Errc::none);
    REQUIRE(rig.committed("g", {"in", 0}).offset == std::ssize(kept) - 1);
  }
}

// Transaction N has two records in partition 0, and every third one a record in partition 1.
Result<void> run_mostly_alone(Rig& rig, std::size_t& acknowledged) {
  VARVE_TRY_ASSIGN(Producer producer, two_way_producer(rig));
  for (; acknowledged < 7; ++acknowledged) {
    VARVE_TRY_ASSIGN(Transaction transaction, producer.begin());
    VARVE_TRY(send_to_partition(producer, 0, "begin"));
    VARVE_TRY(producer.flush());
    VARVE_TRY(send_to_partition(producer, 0, "end"));
    if (acknowledged % 3 == 2) VARVE_TRY(send_to_partition(producer, 1, "other"));
    VARVE_TRY(transaction.commit());
  }
  return {};
}

TEST_CASE("transaction syncs: a power loss at any call keeps those that a marker has decided") {
  bool has_finished = false;
  for (std::uint64_t calls = 1; !has_finished; calls += 2) {
    CAPTURE(calls);
    Rig rig(without_background_syncs);
    rig.create("t", 2);
    for (const int partition : {0, 1}) rig.produce(batch_of({"plain"}), {"t", partition});
    rig.init("id");
    std::size_t acknowledged = 0;
    rig.volume->lose_power(calls);
    has_finished = run_mostly_alone(rig, acknowledged).has_value();
    rig.cut_power({calls, static_cast<double>(calls % 3) / 2});

    rig.init("id");
    const Strings kept = rig.read();
    const std::size_t commits = kept.size() / 2;
    REQUIRE(kept.back() != "begin");
    REQUIRE(kept.size() == 1 + 2 * commits);
    REQUIRE(commits >= acknowledged);
    REQUIRE(rig.read(Isolation::read_committed, {"t", 1}).size() == 1 + commits / 3);
  }
}

TEST_CASE("transaction syncs: the completion is stored later, also after a failure") {
  const bool stops = GENERATE(false, true);
  Rig rig([&](BrokerOptions& options) {
    options.journal_bytes = 0;
    if (stops) without_background_syncs(options);
  });
  rig.create("t", 2);
  TransactionalClient client(rig, "id");
  client.write("v");
  const auto table = rig.volume->folder("_transactions");
  if (!stops) table->inject({.ops = {StorageOp::sync}, .after = 1});  // after the decision
  REQUIRE(client.end(true) == Errc::none);
  if (stops) {
    rig.restart();
  } else {
    const auto is_stored = [&] {
      const auto medium = make_memory_storage();
      table->copy_medium({0, 0.0}, *medium).value();
      auto log = Log::open(medium, {.access = Access::read_only, .environment = rig.clock});
      if (!log) return false;
      std::optional<TransactionRecord> last;
      for (const RecordView& record : log->reader(log->start_offset()))
        if (record.value) last = TransactionRecord::decode(text(*record.value));
      return last && last->state == TransactionState::complete_commit;
    };
    CHECK(comes_true(is_stored));
    CHECK(rig.service().counters().storage_errors > 0);
    rig.cut_power();
  }
  rig.init("id");
  CHECK(rig.offset(ListOffset::latest).offset == 2);  // the marker was not repeated
}

TEST_CASE("transaction syncs: a producer stays fenced when its successor changes the id") {
  Rig rig;
  rig.create("t", 2);
  Producer old = two_way_producer(rig).value();
  commit_value(old, "a", 2);
  Transaction zombie = old.begin().value();
  old.append("t", {bytes("0"), bytes("zombie")}).value();
  Producer successor = two_way_producer(rig).value();
  for (const char* value : {"b", "c", "d"}) {
    commit_value(successor, value, 2);
    CHECK(code_of(old.append("t", {bytes("0"), bytes("late")})) == Errc::producer_fenced);
  }
  CHECK(code_of(zombie.commit()) == Errc::producer_fenced);
  CHECK(rig.read() == Strings{"a", "b", "c", "d"});
  CHECK(rig.ask(DescribePartitions{{{"t", 0}}, true}).at(0).producers.size() == 2);
}

}  // namespace
}  // namespace varve::stream
