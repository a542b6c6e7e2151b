#include <filesystem>
#include <set>

#include "stream/admin/queue_changes.hpp"
#include "stream/topic_suite.hpp"
#include "support/temp_dir.hpp"
#include "varve/log.hpp"

namespace varve::stream {
namespace {

TEST_CASE("topics: names, ids, settings, values and the cluster id survive a power cut") {
  Rig rig;
  rig.create("t", 3, {{"retention.ms", "5000"}});
  REQUIRE(rig.call<Status>(&Catalog::add_partitions, "t", 5, false).ok());
  REQUIRE(rig.call<Status>(&Catalog::write_values, "users",
                           std::vector<KeyValue>{{"a", "1"}, {"b", "2"}})
              .ok());
  REQUIRE(rig.call<Status>(&Catalog::write_values, "users", std::vector<KeyValue>{{"a"}}).ok());
  CHECK(rig.service().catalog().values_revision() == 2);
  const Uuid id = rig.service().catalog().topic("t")->id;
  const std::string cluster = rig.service().catalog().cluster_id();
  CHECK(cluster.size() == 22);

  rig.cut_power();
  CHECK(rig.service().catalog().cluster_id() == cluster);
  REQUIRE(rig.service().catalog().topic(id));
  CHECK(rig.service().catalog().topic(id)->partitions.size() == 5);
  CHECK(rig.service().catalog().topic(id)->config == TopicConfig{{"retention.ms", "5000"}});
  CHECK(rig.service().catalog().value("users", "b") == "2");
  CHECK(rig.service().catalog().values("users").size() == 1);
  CHECK(rig.service().catalog().values("user").empty());
}

TEST_CASE("topics: bad names, counts and settings are refused") {
  Rig rig([](BrokerOptions& options) { options.partitions_max = 10; });
  suite::check_bad_topics(rig, *rig.broker);
  CHECK(code_of(rig.broker->create_topic("u", {.config = {{"write.quorum", "2"}}})) ==
        Errc::invalid_config);
}

TEST_CASE("topics: a topic is created on first use only if both sides allow it") {
  const bool allowed = GENERATE(true, false);
  Rig rig([&](BrokerOptions& options) { options.auto_create_topics = allowed; });
  suite::check_first_use(rig, allowed);
}

TEST_CASE("topics: a single node reports its id and one replica") {
  Rig rig;
  suite::check_broker_settings(rig, single_node_id, 1);
}

TEST_CASE("topics: settings report their source and change one by one") {
  Rig rig;
  suite::check_settings(rig);
}

TEST_CASE("topics: a topic that is created again has neither records nor offsets") {
  Rig rig;
  rig.volume->keeps_folders = true;
  const std::string folder = "t-0." + to_text(suite::check_created_again(rig, *rig.broker));

  CHECK(rig.volume->folder(folder));
  rig.volume->keeps_folders = false;
  rig.cut_power();
  CHECK(comes_true([&] { return !rig.volume->folder(folder); }));
  CHECK(rig.read().empty());
  CHECK(rig.committed("g").offset == -1);
}

TEST_CASE("topics: deletion ends fetches and removes records and offsets") {
  Rig rig;
  suite::check_created_again(rig, *rig.broker);
}

TEST_CASE("topics: retention and segment size change while the topic is in use") {
  Rig rig;
  suite::check_changes_in_use(rig);
}

TEST_CASE("broker: a directory has one broker, and the longest topic name fits in it") {
  const test::TempDir directory;
  const std::string name(249, 'n');
  using Folders = std::set<std::string>;
  const auto folders = [&] {
    Folders all;
    for (const auto& entry : std::filesystem::directory_iterator(directory.path()))
      all.insert(entry.path().filename());
    return all;
  };
  {
    Broker broker = Broker::open(directory.path()).value();
    const auto second = Broker::open(directory.path());
    REQUIRE_FALSE(second);
    CHECK(second.error() == varve::Errc::locked);
    CHECK(folders() == Folders{"_metadata", "_stamp"});
    broker.producer().value().append(name, {.value = bytes("v")}).value();
  }
  Broker broker = Broker::open(directory.path()).value();
  CHECK(broker.topics().value().at(0).partitions.at(0) == OffsetRange{{0}, {1}});
  broker.remove_topic(name).value();
  CHECK(std::filesystem::is_empty(directory.path() / "_producers"));
  CHECK(folders() == Folders{"_journal", "_metadata", "_producers", "_reserve", "_stamp"});

  Log::open(directory.path() / "log").value().append({.value = bytes("v")}).value();
  CHECK_FALSE(Broker::open(directory.path() / "log"));
  CHECK_FALSE(Broker::open(directory.path() / "other", {.topic_defaults = {{"nonsense", "1"}}}));
}

TEST_CASE("broker: closing completes waiting requests, and later ones fail") {
  Rig rig([](BrokerOptions& options) { options.groups.initial_rebalance_delay = 1h; });
  rig.create();
  auto fetch = rig.start<FetchResult>(&Service::fetch, FetchRequest{{{{"t", 0}, 0}}, {}, 1h});
  auto join = rig.send(JoinGroup{{"g"}, "", "", 1min, 2h, "type", {{"p"}}});
  Producer producer = rig.broker->producer().value();
  Consumer consumer = rig.broker->consumer({"t"}).value();
  rig.broker->close().value();
  REQUIRE(is_ready(fetch));
  CHECK(join.get().error == Errc::not_coordinator);
  CHECK(rig.produce(batch_of({"a"})).status.code == Errc::broker_not_available);
  CHECK(rig.fetch(0).status.code == Errc::broker_not_available);
  CHECK(code_of(rig.broker->create_topic("u")) == Errc::broker_not_available);
  rig.broker.reset();
  CHECK(code_of(producer.append("t", {})) == Errc::broker_not_available);
  CHECK(code_of(consumer.next(0ms)) == Errc::broker_not_available);
}

TEST_CASE("broker: the metadata log stays small however often a value changes") {
  Rig rig;
  rig.create();
  for (int i = 0; i < 60; ++i) {
    const std::vector<KeyValue> change{{"k", std::string(100'000, 'a') + std::to_string(i)}};
    REQUIRE(rig.call<Status>(&Catalog::write_values, "s", change).ok());
  }
  rig.cut_power();
  CHECK(rig.service().catalog().value("s", "k")->ends_with("a59"));
  CHECK(rig.service().catalog().topic("t"));
  const Log log = Log::open(rig.volume->folder("_metadata"), {.access = Access::read_only}).value();
  CHECK(log.end_offset() - log.start_offset() < 20);
}

TEST_CASE("topics: a queue whose topics do not all fit creates none") {
  Rig rig([](BrokerOptions& options) { options.partitions_max = 1; });
  Catalog& catalog = rig.service().catalog();
  QueueChange change{.name = "q", .topics = {"a", "b"}, .new_topics = {"a", "b"}};
  const auto changed = wait_for<QueueChanged>([&](const auto& done) {
    change_queue(rig.service(), change, std::bind_front(&Catalog::create_topic, &catalog), done);
  });
  CHECK(changed.status.code == Errc::policy_violation);
  CHECK(catalog.topics().empty());
}

}  // namespace
}  // namespace varve::stream
