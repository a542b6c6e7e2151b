#include <filesystem>
#include <set>

#include "stream/rig.hpp"
#include "support/temp_dir.hpp"
#include "varve/log.hpp"

namespace varve::stream {
namespace {

ConfigEntry setting_of(Rig& rig, const std::string& name) {
  for (const ConfigEntry& entry : rig.service().describe_config(*rig.service().topic("t")))
    if (entry.name == name) return entry;
  return {};
}

Errc alter(Rig& rig, std::vector<ConfigChange> changes, bool validate_only = false) {
  const AlterConfigRequest request{"t", std::move(changes), false, validate_only};
  return rig.call<Status>(&Service::alter_config, request).code;
}

TEST_CASE("topics: names, ids, settings, values and the cluster id survive a power cut") {
  Rig rig;
  rig.create("t", 3, {{"retention.ms", "5000"}});
  REQUIRE(rig.call<Status>(&Service::add_partitions, "t", 5, false).ok());
  REQUIRE(rig.call<Status>(&Service::write_values, "users",
                           std::vector<KeyValue>{{"a", "1"}, {"b", "2"}})
              .ok());
  REQUIRE(rig.call<Status>(&Service::write_values, "users", std::vector<KeyValue>{{"a"}}).ok());
  CHECK(rig.service().values_revision() == 2);
  const Uuid id = rig.service().topic("t")->id;
  const std::string cluster = rig.service().cluster_id();
  CHECK(cluster.size() == 22);

  rig.cut_power();
  CHECK(rig.service().cluster_id() == cluster);
  REQUIRE(rig.service().topic(id));
  CHECK(rig.service().topic(id)->partitions.size() == 5);
  CHECK(rig.service().topic(id)->config == TopicConfig{{"retention.ms", "5000"}});
  CHECK(rig.service().value("users", "b") == "2");
  CHECK(rig.service().values("users").size() == 1);
  CHECK(rig.service().values("user").empty());
}

TEST_CASE("topics: bad names, counts and settings are refused") {
  Rig rig([](BrokerOptions& options) { options.partitions_max = 10; });
  for (const std::string& name :
       Strings{"", ".", "..", "a/b", "a b", "\xC3\xA4", {"a\0b", 3}, std::string(250, 'x')})
    CHECK(code_of(rig.broker->create_topic(name)) == Errc::invalid_topic);
  CHECK(code_of(rig.broker->create_topic("t", {.partitions = 0})) == Errc::invalid_partitions);
  CHECK(code_of(rig.broker->create_topic("t", {.partitions = ~0u})) == Errc::policy_violation);
  const std::vector<TopicConfig> bad = {{{"nonsense", "1"}},
                                        {{"retention.ms", "1h"}},
                                        {{"retention.ms", "-2"}},
                                        {{"min.insync.replicas", "2"}},
                                        {{"cleanup.policy", "delete,shred"}},
                                        {{"min.cleanable.dirty.ratio", "nan"}},
                                        {{"segment.bytes", "9999999999"}}};
  for (const TopicConfig& config : bad)
    CHECK(code_of(rig.broker->create_topic("t", {.config = config})) == Errc::invalid_config);
  CHECK(rig.call<TopicResult>(&Service::create_topic, CreateTopicRequest{"t", 2, {}, true})
            .status.ok());
  CHECK(rig.service().topics().empty());
  rig.create("t", 2);
  CHECK(code_of(rig.broker->create_topic("t")) == Errc::topic_already_exists);
  CHECK(rig.call<Status>(&Service::add_partitions, "t", 2, false).code == Errc::invalid_partitions);
  CHECK(rig.produce(batch_of({"a"}), {"t", -1}).status.code == Errc::unknown_topic_or_partition);
}

TEST_CASE("topics: a topic is created on first use only if both sides allow it") {
  const bool allowed = GENERATE(true, false);
  Rig rig([&](BrokerOptions& options) { options.auto_create_topics = allowed; });
  CHECK_FALSE(rig.call<TopicResult>(&Service::resolve_topic, "t", false).topic);
  auto first = rig.start<TopicResult>(&Service::resolve_topic, "t", true);
  CHECK(rig.call<TopicResult>(&Service::resolve_topic, "t", true).status.ok() == allowed);
  CHECK(first.get().status.ok() == allowed);
}

TEST_CASE("topics: settings report their source and change one by one") {
  Rig rig;
  rig.create();
  CHECK(setting_of(rig, "segment.bytes").source == ConfigSource::broker);
  CHECK(setting_of(rig, "cleanup.policy").source == ConfigSource::built_in);
  CHECK(alter(rig, {{"cleanup.policy", ConfigOp::append, "compact"}}, true) == Errc::none);
  CHECK(setting_of(rig, "cleanup.policy").value == "delete");
  CHECK(alter(rig, {{"cleanup.policy", ConfigOp::append, "compact"}}) == Errc::none);
  CHECK(setting_of(rig, "cleanup.policy").value == "delete,compact");
  CHECK(setting_of(rig, "cleanup.policy").source == ConfigSource::topic);
  CHECK(alter(rig, {{"cleanup.policy", ConfigOp::subtract, "delete"}}) == Errc::none);
  CHECK(setting_of(rig, "cleanup.policy").value == "compact");
  CHECK(alter(rig, {{"retention.ms", ConfigOp::append, "1"}}) == Errc::invalid_config);
  CHECK(alter(rig, {{"cleanup.policy", ConfigOp::remove}}) == Errc::none);
  CHECK(rig.service().topic("t")->config.empty());
}

TEST_CASE("topics: a topic that is created again has neither records nor offsets") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"old"}));
  REQUIRE(rig.commit({"g"}, 1) == Errc::none);
  const std::string folder = "t-0." + to_text(rig.service().topic("t")->id);
  auto waiting = rig.start<FetchResult>(&Service::fetch, FetchRequest{{{{"t", 0}, 1}}, {}, 1h});
  rig.volume->keeps_folders = true;
  rig.broker->remove_topic("t").value();
  CHECK(waiting.get().at(0).status.code == Errc::unknown_topic_or_partition);
  rig.create();
  CHECK(rig.committed("g").offset == -1);

  CHECK(rig.volume->folder(folder));
  rig.volume->keeps_folders = false;
  rig.cut_power();
  CHECK(comes_true([&] { return !rig.volume->folder(folder); }));
  CHECK(rig.read().empty());
  CHECK(rig.committed("g").offset == -1);
}

TEST_CASE("topics: retention and segment size change while the topic is in use") {
  Rig rig;
  rig.create();
  const std::string large(7000, 'x');
  rig.produce(batch_of({large}));
  REQUIRE(alter(rig, {{"segment.bytes", ConfigOp::set, "16384"}}) == Errc::none);
  CHECK(rig.produce(batch_of({large, large})).status.code == Errc::message_too_large);
  for (int i = 1; i < 30; ++i) REQUIRE(rig.produce(batch_of({large})).base_offset == i);
  CHECK(rig.read().size() == 30);
  REQUIRE(alter(rig, {{"retention.bytes", ConfigOp::set, "20000"}}) == Errc::none);
  CHECK(comes_true([&] { return rig.offset(ListOffsetRequest::earliest).offset > 20; }));
  CHECK(rig.fetch(0).status.code == Errc::offset_out_of_range);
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
  CHECK(folders() == Folders{"_metadata", "_producers", "_reserve", "_stamp"});

  Log::open(directory.path() / "log").value().append({.value = bytes("v")}).value();
  CHECK_FALSE(Broker::open(directory.path() / "log"));
  CHECK_FALSE(Broker::open(directory.path() / "other", {.topic_defaults = {{"nonsense", "1"}}}));
}

TEST_CASE("broker: closing completes waiting requests, and later ones fail") {
  Rig rig([](BrokerOptions& options) { options.groups.initial_rebalance_delay = 1h; });
  rig.create();
  auto fetch = rig.start<FetchResult>(&Service::fetch, FetchRequest{{{{"t", 0}, 0}}, {}, 1h});
  auto join = rig.start<JoinResult>(&Service::join_group,
                                    JoinRequest{{"g"}, "", "", 1min, 2h, "type", {{"p"}}});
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
    REQUIRE(rig.call<Status>(&Service::write_values, "s", change).ok());
  }
  rig.cut_power();
  CHECK(rig.service().value("s", "k")->ends_with("a59"));
  CHECK(rig.service().topic("t"));
  const Log log = Log::open(rig.volume->folder("_metadata"), {.access = Access::read_only}).value();
  CHECK(log.end_offset() - log.start_offset() < 20);
}

}  // namespace
}  // namespace varve::stream
