// What queues keep on a small disk, and how it goes again, on a single node and in a cluster.
#pragma once

#include <set>

#include "stream/admin/queue_changes.hpp"
#include "stream/admin/queue_resend.hpp"
#include "stream/disk_suite.hpp"
#include "stream/queue_suite.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::stream::suite {

// With the default reserve, about 22 MiB are left for records.
inline constexpr DiskLimits queue_disk{disk_limit};

struct QueueRig : DiskRig {
  virtual Broker& broker() = 0;
  virtual void restart() = 0;

  void create_queue(const std::string& name, const std::string& topic) {
    REQUIRE(apply_queue_change(*this, {.name = name, .topics = {topic}}).ok());
    REQUIRE(comes_true([&] {
      return std::ranges::all_of(nodes(), [&](Service* node) {
        return !node->catalog().values("queues", name + '/').empty();
      });
    }));
  }
  void delete_queue(const std::string& name) {
    REQUIRE(apply_queue_change(*this, {QueueChange::Kind::remove, name}).ok());
  }
  void set(const std::string& topic, const std::string& name, const std::string& value) {
    const AlterConfigRequest request{topic, {{name, ConfigOp::set, value}}};
    REQUIRE(call<Status>(&Catalog::alter_config, request).ok());
  }

  QueueDescription describe(const std::string& queue) {
    return wait_for<std::vector<QueueDescription>>(
               [&](const auto& done) { describe_queues(service(), {queue}, done); })
        .at(0);
  }
  QueueCounts jobs(const std::string& queue) { return describe(queue).counts(); }

  // Runs the ready jobs, and returns them as "KEY=VALUE", with the first bytes of the value.
  Strings work(const std::string& queue, Disposition verdict = Disposition::accept) {
    Strings all;
    auto worker = broker().share_consumer(describe(queue).own_topics, {queue}).value();
    REQUIRE(comes_true([&] {
      while (const auto job = worker.next(0ms).value()) {
        const RecordView& record = job->record;
        all.push_back(fmt::format("{}={}", record.key ? text(*record.key) : "null",
                                  text(record.value.value()).substr(0, 8)));
        worker.acknowledge(job->location(), verdict).value();
      }
      const QueueCounts left = jobs(queue);
      return left.ready == 0 && left.running == 0;
    }));
    return all;
  }
  void fail_all(const std::string& queue) {
    REQUIRE(comes_true([&] {
      work(queue, Disposition::reject);
      return jobs(queue).uncopied == 0;
    }));
  }
  ResendResult resend(const std::string& queue) {
    const ResendStep step{describe(queue)};
    return wait_for<ResendResult>(
        [&](const auto& done) { resend_dead_letters(service(), step, done); });
  }
  // As an operator does once the workers succeed. Returns the number of jobs that they have run.
  std::size_t resend_and_work(const std::string& queue) {
    std::size_t count = 0;
    Status last;
    const bool are_gone = comes_true([&] {
      last = resend(queue).status;
      count += work(queue).size();
      return jobs(queue).dead == 0;
    });
    CAPTURE(last.message, count, jobs(queue).dead, jobs(queue).uncopied, used());
    REQUIRE(are_gone);
    return count;
  }

  std::optional<Finding> finding(std::string_view check, const std::string& topic) {
    for (Service* node : nodes())
      for (const Finding& one : node->direct().own_findings())
        if (one.check == check && one.scope.topic == topic) return one;
    return std::nullopt;
  }
  bool lists(HoldKind kind, const std::string& owner) {
    const auto report =
        wait_for<DiskReport>([&](const auto& done) { service().direct().describe_disk(done); });
    return std::ranges::any_of(report.holds, [&](const Hold& one) {
      return one.kind == kind && one.owner == owner && one.bytes > 0;
    });
  }
  std::int64_t start(const std::string& topic) {
    return offset(ListOffset::earliest, {topic, 0}).offset;
  }

  // Writes until a hold refuses it, and returns how many batches were stored. Reviews take time, so
  // it pauses once for the warning.
  int write_until_held(const std::string& topic, int before_warning) {
    for (int i = 0; i < before_warning; ++i) REQUIRE(offer(quarter_mib, {topic, 0}).ok());
    REQUIRE(comes_true([&] { return finding("hold-growing", topic).has_value(); }));
    return before_warning + write_until_refused(topic);
  }
  int write_until_refused(const std::string& topic) {
    int stored = 0;
    Status status;
    REQUIRE(comes_true([&] {
      status = offer(quarter_mib, {topic, 0});
      if (status.ok()) ++stored;
      return status.message.find("'varve health' names") != std::string::npos &&
             finding("hold-blocking", topic).has_value();
    }));
    return stored;
  }
  void expect_accepted(const std::string& topic) {
    write_mib(1, topic);
    CHECK(comes_true([&] { return !finding("hold-blocking", topic); }));
  }
};

inline void check_queue_stays_small(QueueRig& rig) {
  rig.create_queue("mail", "mail");
  for (int round = 0; round < 5; ++round) {
    rig.write_mib(8, "mail");
    REQUIRE(rig.work("mail").size() == 32);
  }
  CHECK(comes_true([&] { return rig.start("mail") > 150 && rig.used() < 12u << 20; }));
}

inline void check_finished_jobs_stay(QueueRig& rig) {
  const TopicReplicas replicas{[&] { return rig.nodes(); }, "mail"};
  rig.create_queue("mail", "mail");
  rig.write_mib(1, "mail");
  Task remedy;
  SECTION("for a queue that does not hold back retention") {
    rig.create_queue("audit", "mail");
    rig.broker().configure_group("audit", {{"share.retention.hold.enable", "false"}}).value();
    remedy = [&] { CHECK(rig.work("audit").size() == 16); };
  }
  SECTION("for a consumer group") {
    REQUIRE(rig.commit({"billing"}, 1, {"mail", 0}) == Errc::none);
    remedy = [&] {
      CHECK(comes_true([&] { return rig.lists(HoldKind::group, "billing"); }));
      REQUIRE(rig.commit({"billing"}, 16, {"mail", 0}) == Errc::none);
    };
  }
  SECTION("for the topic's own retention") {
    rig.set("mail", "retention.ms", "3600000");
    remedy = [&] {
      const AlterConfigRequest reset{"mail", {{"retention.ms", ConfigOp::remove}}};
      REQUIRE(rig.call<Status>(&Catalog::alter_config, reset).ok());
    };
  }
  rig.write_mib(3, "mail");
  REQUIRE(rig.work("mail").size() == 16);
  CHECK(replicas.all_keep(1));
  remedy();
  CHECK(replicas.all_pass(1));
}

inline void check_size_limit_stops_owner(QueueRig& rig) {
  rig.create("clicks", 1, {{"retention.bytes", "4000000"}});
  rig.create_queue("trial", "clicks");
  const int stored = rig.write_until_held("clicks", 12);
  CHECK(rig.finding("hold-blocking", "clicks")->cause.find("'trial'") != std::string::npos);
  rig.create("orders");
  CHECK(rig.offer(batch_of({"paid"}), {"orders", 0}).ok());
  SECTION("its workers run") { CHECK(std::ssize(rig.work("trial")) == stored); }
  SECTION("the limit is raised") { rig.set("clicks", "retention.bytes", "100000000"); }
  SECTION("it is deleted") { rig.delete_queue("trial"); }
  rig.expect_accepted("clicks");
}

inline void check_headroom_stops_owner(QueueRig& rig) {
  rig.create_queue("other", "other");
  rig.create_queue("mail", "mail");
  int stored = 0;
  SECTION("jobs") {
    stored = rig.write_until_held("mail", 32);
    rig.restart();
    stored += rig.write_until_refused("mail");
    // Its leader first has to learn that this queue keeps nothing.
    CHECK(comes_true([&] { return rig.offer(rig.quarter_mib, {"other", 0}).ok(); }));
    CHECK(std::ssize(rig.work("mail")) == stored);
  }
  SECTION("dead letters") {
    for (int round = 0; round < 4; ++round) {
      rig.write_mib(4, "mail");
      rig.fail_all("mail");
      REQUIRE(comes_true([&] { return rig.start("mail") > 16 * round + 8; }));
    }
    stored = 64 + rig.write_until_held("mail", 0);
    CHECK(rig.offer(rig.quarter_mib, {"other", 0}).ok());
    CHECK(std::cmp_greater_equal(rig.resend_and_work("mail"), stored));
  }
  SECTION("a consumer group") {
    REQUIRE(rig.commit({"billing"}, 0, {"mail", 0}) == Errc::none);
    rig.write_mib(16, "mail");
    rig.work("mail");
    REQUIRE(comes_true([&] { return rig.lists(HoldKind::group, "billing"); }));
    rig.write_until_held("mail", 0);
    CHECK(rig.finding("hold-blocking", "mail")->remedy.find("group delete") != std::string::npos);
    rig.broker().remove_group("billing").value();
  }
  rig.expect_accepted("mail");
}

// No hold is at fault, and finishing a job frees nothing in the topic "t".
inline void check_jobs_finish_on_full_disk(QueueRig& rig) {
  rig.create();
  rig.create_queue("mail", "mail");
  rig.create_queue("t", "t");
  REQUIRE(rig.produce(batch_of({"ann", "bob"}), {"mail", 0}).status.ok());
  const int stored = rig.fill();
  rig.fail_all("mail");
  // A full node gives up its leaderships, and a fail-over can repeat a copy.
  const Strings letters = dead_letters_in(rig, "mail-dead");
  std::set<std::string> values;
  for (const std::string& letter : letters) values.insert(letter.substr(0, letter.find('|')));
  CHECK(values == std::set<std::string>{"ann", "bob"});
  CHECK((letters.size() == 2 || rig.nodes().size() > 1));
  CHECK(rig.resend_and_work("mail") == letters.size());

  // These letters exceed the reserve.
  rig.work("t", Disposition::reject);
  REQUIRE(comes_true(
      [&] { return rig.work("t").empty() && rig.finding("dead-letters-blocked", "t"); }));
  CHECK(rig.jobs("t").dead >= stored);
  CHECK(rig.jobs("t").uncopied > 0);
  CHECK(rig.commit({"g"}, 1) == Errc::none);
  CHECK(std::cmp_greater_equal(rig.resend_and_work("t"), stored));
  CHECK(comes_true([&] { return !rig.finding("dead-letters-blocked", "t"); }, 90s));
  CHECK(rig.used() <= disk_limit);
}

inline void check_resend_reaches_own_queue(QueueRig& rig) {
  rig.create("orders");
  for (const char* queue : {"receipts", "audit"}) rig.create_queue(queue, "orders");
  const Record orders[] = {
      {bytes("k"), bytes("keyed")}, {std::nullopt, bytes("keyless")}, {bytes(""), bytes("empty")}};
  REQUIRE(rig.produce(encode_batch(orders, rig.clock->now()).value(), {"orders", 0}).status.ok());
  const Strings jobs{"k=keyed", "null=keyless", "=empty"};
  for (int round = 0; round < 2; ++round) {
    rig.fail_all("receipts");
    REQUIRE(rig.resend("receipts").resent == 3);
  }
  rig.restart();
  CHECK(rig.work("receipts") == jobs);
  CHECK(rig.work("audit") == jobs);
  CHECK(rig.read(Isolation::read_committed, {"orders", 0}) == Strings{"keyed", "keyless", "empty"});
  CHECK(rig.jobs("receipts").dead == 0);
  Strings groups;
  for (const GroupInfo& one : rig.broker().groups().value()) groups.push_back(one.name);
  CHECK(groups == Strings{"audit", "receipts"});
}

inline void check_foreign_resends_are_not_ready(QueueRig& rig) {
  rig.create_queue("old", "t");
  REQUIRE(rig.produce(batch_of({"ann", "bob"})).status.ok());
  rig.fail_all("old");
  REQUIRE(rig.resend("old").resent == 2);
  REQUIRE(rig.produce(batch_of({"cy"})).status.ok());
  CHECK(rig.jobs("old").ready == 3);
  const bool is_deleted = GENERATE(true, false);
  if (is_deleted) rig.delete_queue("old");
  rig.restart();
  rig.create_queue("new", "t");
  CHECK(comes_true([&] { return rig.jobs("new").ready == 3; }));
  CHECK(rig.work("new") == Strings{"a=ann", "b=bob", "c=cy"});

  // Now both have resent jobs there.
  REQUIRE(rig.produce(batch_of({"dee"})).status.ok());
  rig.fail_all("new");
  REQUIRE(rig.resend("new").resent == 1);
  CHECK(rig.jobs("new").ready == 1);
  if (is_deleted) rig.create_queue("old", "t");
  const std::int64_t ready = rig.jobs("old").ready;
  CHECK(ready == (is_deleted ? 6 : 4));
  CHECK(std::ssize(rig.work("old")) == ready);
}

inline void check_large_job_returns(QueueRig& rig) {
  rig.create_queue("mail", "mail");
  rig.set("mail", "max.message.bytes", "2000000");
  std::string noise(1'500'000, ' ');
  for (char& one : noise) one = static_cast<char>(rig.clock->random());
  const BatchOptions zstd{{compress::zstd()}};
  REQUIRE(comes_true([&] { return rig.produce(batch_of({noise}), {"mail", 0}).status.ok(); }));
  // More than the reserve, unless its copies are compressed too.
  REQUIRE(rig.produce(batch_of({std::string(30'000'000, 'x')}, zstd), {"mail", 0}).status.ok());
  rig.fail_all("mail");
  CHECK(rig.resend_and_work("mail") == 2);
}

inline void check_queue_is_never_hidden(QueueRig& rig) {
  const auto listed = [&] {
    return wait_for<Listing<std::string>>(
               [&](const auto& done) { list_queues(rig.service(), "", done); })
        .items;
  };
  const auto delete_by_gateway = [&](const std::string& name) {
    return wait_for<Errc>([&](const auto& done) { delete_group(rig.service(), name, done); });
  };
  rig.create_queue("mail", "mail");
  REQUIRE(rig.produce(batch_of({"ann"}), {"mail", 0}).status.ok());
  CHECK(delete_by_gateway("mail") == Errc::group_subscribed_to_topic);
  // As an interrupted deletion leaves it.
  REQUIRE(rig.ask(DeleteGroup{"mail"}) == Errc::none);
  CHECK(listed() == Strings{"mail"});
  CHECK(rig.jobs("mail").ready == 1);
  const bool is_taken = GENERATE(false, true);
  if (is_taken) REQUIRE(rig.commit({"mail"}, 0, {"mail", 0}) == Errc::none);
  rig.delete_queue("mail");
  CHECK(listed().empty());
  CHECK(rig.describe("mail").status.code == Errc::group_id_not_found);
  CHECK(delete_by_gateway("mail") == (is_taken ? Errc::none : Errc::group_id_not_found));
}

}  // namespace varve::stream::suite
