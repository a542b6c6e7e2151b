#include "stream/queue_suite.hpp"

namespace varve::stream::suite {
namespace {

GroupSettings settings_of(Rig& rig, const std::string& group) {
  return group_settings(rig.service().catalog(), group);
}

TopicReplicas only_replica(Rig& rig, const std::string& topic) {
  return {[&rig] { return std::vector{&rig.service()}; }, topic};
}

TEST_CASE("queues: retention keeps unfinished jobs and dead letters") {
  const bool is_clean = GENERATE(true, false);
  Rig rig;
  check_queue_holds(
      rig, [&]() -> Broker& { return *rig.broker; }, only_replica(rig, "").nodes,
      [&] { is_clean ? rig.restart() : rig.cut_power(); });
}

TEST_CASE("queues: a new queue holds the older records of an idle topic, until it is deleted") {
  Rig rig;
  rig.create("t", 1, {{"segment.bytes", "16384"}, {"retention.bytes", "10000000"}});
  add_large_jobs(rig, "t", 20);
  REQUIRE(apply_queue_change(rig, {.name = "q", .topics = {"t"}}).ok());
  const AlterConfigRequest lower{"t", {{"retention.bytes", ConfigOp::set, "1"}}};
  REQUIRE(rig.call<Status>(&Catalog::alter_config, lower).ok());
  CHECK(only_replica(rig, "t").all_keep(0));
  SECTION("deleted") { REQUIRE(apply_queue_change(rig, {QueueChange::Kind::remove, "q"}).ok()); }
  SECTION("told not to hold") {
    rig.broker->configure_group("q", {{"share.retention.hold.enable", "false"}}).value();
  }
  CHECK(only_replica(rig, "t").all_pass(10));
}

TEST_CASE("queues: a new queue backs off and has a dead-letter topic") {
  Rig rig;
  const std::string name = "a/" + std::string(300, 'q');
  const std::string letters = "a_" + std::string(242, 'q') + "-dead";
  SECTION("from a gateway") {
    REQUIRE(apply_queue_change(rig, {.name = name, .topics = {"t"}}).ok());
  }
  SECTION("from its first ShareConsumer") { rig.broker->share_consumer({"t"}, {name}).value(); }
  CHECK(rig.service().catalog().topic(letters));
  CHECK(settings_of(rig, name).retry_rules() == ShareRetryRules{1s, 15min, letters});
  // Release 0.5 applies only what is stored.
  for (const ConfigEntry& one : describe_group_config(rig.service().catalog(), name))
    if (one.name == letters_setting || one.name == "share.redelivery.backoff.ms")
      CHECK(one.source == group_config_source);
  CHECK_FALSE(settings_of(rig, "a").holds_retention);
}

TEST_CASE("queues: a default does not replace a setting that was stored meanwhile") {
  Rig rig;
  QueueChange change{.name = "q", .topics = {"t"}};
  change.add_defaults(rig.service().catalog());
  rig.broker->configure_group("q", {{"share.redelivery.backoff.ms", "5"}}).value();
  REQUIRE(apply_queue_change(rig, change).ok());
  CHECK(settings_of(rig, "q").retry_rules() == ShareRetryRules{5ms, 15min, "q-dead"});
}

TEST_CASE("queues: one without stored settings keeps a failed job until its topic exists") {
  Rig rig;
  enqueue_records(rig, "t", 2);
  REQUIRE(apply_queue_change(rig, {.name = "t", .topics = {"t"}}).ok());
  rig.broker->configure_group("t", {}, {letters_setting, "share.redelivery.backoff.ms"}).value();
  rig.broker->remove_topic("t-dead").value();
  const ShareWorker a(rig, "t");
  CHECK(a.take() == "0-2x1");
  CHECK(a.say(ShareVerdict::reject, 0, 1) == Errc::none);
  CHECK(a.say(ShareVerdict::release, 1, 2) == Errc::none);
  a.session->await_dead_letters(patience);
  CHECK(a.progress().unfinished == 2);
  CHECK(rig.service().counters().share_records_delayed == 1);
  CHECK(a.take() == "1-2x2");
  rig.create("t-dead");
  CHECK(comes_true([&] { return a.finds_nothing() && a.progress().start == 1; }));
  CHECK(dead_letters_in(rig, "t-dead") == Strings{"v|t|0|0|t|1|rejected"});
}

TEST_CASE("queues: a group that a Kafka client has created keeps Kafka's defaults") {
  Rig rig;
  rig.create("t", 1, least_retention);
  ShareWorker(rig, "t").leave();
  rig.broker->share_consumer({"t"}, {"t"}).value();
  CHECK(settings_of(rig, "t").retry_rules() == ShareRetryRules());
  add_large_jobs(rig, "t", 20);
  CHECK(only_replica(rig, "t").all_pass(10));
  CHECK(rig.service().catalog().topics().size() == 1);

  rig.broker->configure_group("t", {{"share.retention.hold.enable", "true"}}).value();
  rig.broker->share_consumer({"t"}, {"t"}).value();
  CHECK(settings_of(rig, "t").retry_rules() == ShareRetryRules{1s, 15min, "t-dead"});
}

TEST_CASE("queues: a change of settings leaves the others, and a queue can be told to drop jobs") {
  Rig rig;
  const std::string backoff = "share.redelivery.backoff.ms";
  const QueueChange create{
      .name = "q", .settings = {{letters_setting, ConfigOp::set, "own"}}, .topics = {"t"}};
  REQUIRE(apply_queue_change(rig, create).ok());
  rig.broker->configure_group("q", {{backoff, "5"}}).value();
  rig.broker->share_consumer({"t"}, {"q"}).value();
  CHECK(settings_of(rig, "q").retry_rules() == ShareRetryRules{5ms, 15min, "own"});
  rig.broker->configure_group("q", {{letters_setting, ""}}, {backoff}).value();
  rig.broker->share_consumer({"t"}, {"q"}).value();
  CHECK(settings_of(rig, "q").retry_rules() == ShareRetryRules{1s, 15min, ""});
  CHECK_FALSE(rig.service().catalog().topic("q-dead"));
  CHECK(code_of(rig.broker->configure_group("q", {}, {"unknown"})) == Errc::invalid_config);

  const QueueChange reset{QueueChange::Kind::alter, "q", {{letters_setting, ConfigOp::remove}}};
  REQUIRE(apply_queue_change(rig, reset).ok());
  CHECK(settings_of(rig, "q").dead_letter_topic == "q-dead");
  CHECK(rig.service().catalog().topic("q-dead"));
}

}  // namespace
}  // namespace varve::stream::suite
