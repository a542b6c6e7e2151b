#include "stream/format/resent_job.hpp"
#include "stream/queue_space_suite.hpp"
#include "stream/way_out_model.hpp"

namespace varve::stream::suite {
namespace {

struct LocalQueues final : QueueRig {
  std::shared_ptr<EventNames> names = std::make_shared<EventNames>();
  BrokerOptions options{.logger = names, .environment = clock, .disk = queue_disk};
  std::optional<Broker> opened;

  explicit LocalQueues(TopicConfig defaults = {}) {
    options.topic_defaults = std::move(defaults);
    volumes.push_back(make_memory_volume());
    restart();
  }
  void restart() override {
    opened.reset();
    opened.emplace(Broker::open(volumes[0], options).value());
  }
  Broker& broker() override { return *opened; }
  Service& service() override { return *opened->service(); }
  std::vector<Service*> nodes() override { return {&service()}; }
  int events(const std::string& name) override { return names->count(name); }
};

TEST_CASE("queue space: a queue that keeps up stays small", "[stream][disk]") {
  LocalQueues rig;
  check_queue_stays_small(rig);
}

TEST_CASE("queue space: finished jobs stay for those that need them", "[stream][disk]") {
  LocalQueues rig;
  check_finished_jobs_stay(rig);
}

TEST_CASE("queue space: a backlog above retention.bytes stops only its topic, until a remedy",
          "[stream][disk]") {
  LocalQueues rig;
  check_size_limit_stops_owner(rig);
}

TEST_CASE("queue space: a hold in the headroom stops only its topic, until a remedy",
          "[stream][disk]") {
  LocalQueues rig;
  check_headroom_stops_owner(rig);
}

TEST_CASE("queue space: jobs finish on a full disk", "[stream][disk]") {
  LocalQueues rig;
  check_jobs_finish_on_full_disk(rig);
}

TEST_CASE("queue space: a resend reaches only its own queue", "[stream][disk]") {
  LocalQueues rig;
  check_resend_reaches_own_queue(rig);
}

TEST_CASE("queue space: another queue's resent jobs do not count as ready", "[stream][disk]") {
  LocalQueues rig;
  check_foreign_resends_are_not_ready(rig);
}

TEST_CASE("queue space: a job of any size becomes a dead letter, and returns", "[stream][disk]") {
  LocalQueues rig;
  check_large_job_returns(rig);
}

TEST_CASE("queue space: a queue is listed until it is deleted", "[stream][disk]") {
  LocalQueues rig;
  check_queue_is_never_hidden(rig);
}

TEST_CASE("queue space: dead letters obey the retention of their topic, and not the default") {
  LocalQueues rig(least_retention);
  const TopicReplicas letters{[&] { return rig.nodes(); }, "mail-dead"};
  rig.create_queue("mail", "mail");
  add_large_jobs(rig, "mail", 20);
  rig.fail_all("mail");
  SECTION("without a retention of its own") {}
  SECTION("with another limit") { rig.set("mail-dead", "retention.ms", "3600000"); }
  rig.restart();
  CHECK(letters.all_keep(0));
  rig.set("mail-dead", "retention.bytes", "1");
  CHECK(letters.all_pass(10));
}

TEST_CASE("queue space: jobs far older than their retention are a finding") {
  LocalQueues rig;
  rig.create("t", 1, {{"segment.bytes", "16384"}, {"retention.ms", "60000"}});
  rig.create_queue("trial", "t");
  add_large_jobs(rig, "t", 20);
  rig.clock->advance(24h);
  CHECK(comes_true([&] { return rig.finding("hold-growing", "t").has_value(); }));
  rig.work("trial");
  CHECK(comes_true([&] { return !rig.finding("hold-growing", "t"); }));
}

TEST_CASE("queue space: compaction keeps a resent job apart from the records of its key") {
  LocalQueues rig;
  rig.create("t", 1,
             {{"cleanup.policy", "compact"},
              {"segment.bytes", "16384"},
              {"min.cleanable.dirty.ratio", "0"}});
  rig.create_queue("q", "t");
  REQUIRE(rig.produce(batch_of({"a-old"})).status.ok());
  rig.fail_all("q");
  REQUIRE(rig.produce(batch_of({"a-new"})).status.ok());
  REQUIRE(rig.resend("q").resent == 1);
  add_large_jobs(rig, "t", 20);
  REQUIRE(comes_true([&] { return rig.read().at(0) == "a-new"; }));
  CHECK(std::ranges::count(rig.read(), "a-old") == 0);
  CHECK(rig.work("q").at(1) == "a=a-old");
}

TEST_CASE("queue space: other readers get a resent job as a marker, whose offset they commit") {
  LocalQueues rig;
  rig.create_queue("t", "t");
  REQUIRE(rig.produce(batch_of({"ann"})).status.ok());
  rig.fail_all("t");
  REQUIRE(rig.resend("t").resent == 1);
  const BatchHeader header = parse_batch_header(rig.fetch(1).batches).value();
  CHECK((header.control() && header.base_offset == 1 && header.count == 1));
}

TEST_CASE("queue space: a later queue does not delete the resent jobs of a deleted one") {
  LocalQueues rig;
  rig.create_queue("q", "q");
  rig.write_mib(3, "q");
  rig.fail_all("q");
  REQUIRE(comes_true([&] { return rig.resend("q").remaining == 0; }));
  rig.delete_queue("q");
  rig.create_queue("q2", "q");
  rig.work("q2");
  CHECK(TopicReplicas{[&] { return rig.nodes(); }, "q"}.all_keep(12));
  rig.create_queue("q", "q");
  CHECK(rig.work("q").size() >= 12);
}

TEST_CASE("queue space: letters that another queue's resend has skipped are not deleted") {
  LocalQueues rig;
  rig.create_queue("b", "b");
  rig.create_queue("a", "a");
  rig.broker().configure_group("a", {{letters_setting, "b-dead"}}).value();
  rig.write_mib(3, "a");
  rig.fail_all("a");
  REQUIRE(comes_true([&] { return rig.resend("b").remaining == 0; }));
  rig.broker().configure_group("a", {{letters_setting, "a-dead"}}).value();
  CHECK(TopicReplicas{[&] { return rig.nodes(); }, "b-dead"}.all_keep(0));
  rig.broker().configure_group("a", {{letters_setting, "b-dead"}}).value();
  CHECK(rig.resend_and_work("a") == 12);
}

TEST_CASE("queue space: finished jobs that fill the disk are a finding, whose remedy frees it") {
  LocalQueues rig;
  rig.create();
  rig.create_queue("q", "t");
  rig.fill();
  rig.work("q");
  REQUIRE(comes_true([&] { return rig.finding("hold-growing", "t").has_value(); }));
  CHECK(rig.finding("hold-growing", "t")->remedy.find("delete.finished.jobs=true") !=
        std::string::npos);
  rig.set("t", finished_jobs_setting, "true");
  rig.expect_accepted("t");
  CHECK(comes_true([&] { return !rig.finding("hold-growing", "t"); }));
}

TEST_CASE("queue space: a group that keeps resent letters stops the producers of the jobs") {
  LocalQueues rig;
  rig.create_queue("mail", "mail");
  REQUIRE(rig.commit({"alert"}, 0, {"mail-dead", 0}) == Errc::none);
  for (int round = 0; round < 4; ++round) {
    rig.write_mib(3, "mail");
    rig.fail_all("mail");
    rig.resend_and_work("mail");
  }
  REQUIRE(comes_true([&] {
    const auto warning = rig.finding("hold-growing", "mail");
    return warning && warning->cause.starts_with("group 'alert'");
  }));
  rig.create();
  REQUIRE(comes_true([&] {
    rig.offer(rig.quarter_mib);
    return rig.finding("hold-blocking", "mail").has_value();
  }));
  rig.write_until_refused("mail");
  rig.broker().remove_group("alert").value();
  rig.expect_accepted("mail");
}

TEST_CASE("queue space: one delayed job does not count as a backlog") {
  LocalQueues rig;
  rig.create("t", 1, {{"retention.bytes", "4000000"}});
  rig.create_queue("q", "t");
  REQUIRE(rig.produce(batch_of({"late"})).status.ok());
  {
    auto worker = rig.broker().share_consumer({"t"}, {"q"}).value();
    worker.release_after(worker.next(patience).value().value().location(), 1h).value();
  }
  for (int round = 0; round < 8; ++round) {
    rig.write_mib(1);
    REQUIRE(rig.work("q").size() == 4);
  }
  CHECK_FALSE(comes_true([&] { return rig.finding("hold-blocking", "t").has_value(); }, 4s));
}

TEST_CASE("queue space: letters that wait for a deleted topic can be resent") {
  LocalQueues rig;
  rig.create_queue("t", "t");
  rig.broker().remove_topic("t-dead").value();
  REQUIRE(rig.produce(batch_of({"ann"})).status.ok());
  rig.work("t", Disposition::reject);
  CHECK(rig.resend_and_work("t") == 1);
  CHECK(rig.resend("t").status.code == Errc::unknown_topic_or_partition);
}

TEST_CASE("queue space: a producer cannot mark a batch as resent") {
  LocalQueues rig;
  rig.create();
  Buffer batch = encode_resent_job("q", {.value = bytes("v")}, rig.clock->now()).value();
  BatchHeader header = parse_batch_header(batch).value();
  header.attributes |= BatchHeader::resent_bit;
  seal_batch(batch, header);
  REQUIRE(rig.produce(batch).status.ok());
  CHECK(rig.read() == Strings{"v"});
}

TEST_CASE("queue space: a stored resent job keeps its format") {
  // One record with the key "k" and the value "v", for the queue "q".
  const Buffer batch = encode_resent_job("q", {bytes("k"), bytes("v")}, Timestamp(1000ms)).value();
  FetchedRecords records({.batches = batch}, 0);
  CHECK(text(records.next().value().value().key.value()) ==
        std::string_view("\0resent\1\0\0\0\1q\1k", 15));
}

TEST_CASE("queue space: a ShareConsumer says which unfinished records were deleted") {
  LocalQueues rig;
  rig.create_queue("mail", "mail");
  REQUIRE(rig.produce(batch_of({"ann", "bob", "cy"}), {"mail", 0}).status.ok());
  REQUIRE(rig.ask(DeleteRecords{{"mail", 0}, 2}).status.ok());
  auto worker = rig.broker().share_consumer({"mail"}, {"mail"}).value();
  const auto first = worker.next(patience);
  REQUIRE(code_of(first) == Errc::offset_out_of_range);
  CHECK(first.error().message().find("[0, 2) of mail-0") != std::string::npos);
  CHECK(rig.events("share_records_deleted") == 1);
  CHECK(text(worker.next(patience).value().value().record.value.value()) == "cy");
}

TEST_CASE("queue space: only the topics that a queue creates delete finished jobs") {
  LocalQueues rig;
  rig.create("old");
  rig.broker().share_consumer({"old", "new"}, {"q"}).value();
  const auto deletes = [&](const char* topic) {
    return rig.service().catalog().topic(topic)->config.contains(finished_jobs_setting);
  };
  CHECK((deletes("new") && deletes("q-dead") && !deletes("old")));
  CHECK_FALSE(
      Broker::open(make_memory_volume(), {.topic_defaults = {{finished_jobs_setting, "true"}}}));
}

TEST_CASE("way out: remedies end every refusal of a broker, and lose no job", "[stream][disk]") {
  check_way_out(2, [](std::uint64_t seed) {
    LocalQueues rig;
    return WayOutModel(rig, seed).run();
  });
}

}  // namespace
}  // namespace varve::stream::suite
