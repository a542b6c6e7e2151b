// Rules for topics that hold on a single node and in a cluster.
#pragma once

#include "stream/rig.hpp"

namespace varve::stream::suite {

inline ConfigEntry setting_of(ServiceCalls& rig, const std::string& name) {
  for (const ConfigEntry& entry :
       rig.service().catalog().describe_config(*rig.service().catalog().topic("t")))
    if (entry.name == name) return entry;
  return {};
}

inline Errc alter(ServiceCalls& rig, std::vector<ConfigChange> changes,
                  bool validate_only = false) {
  const AlterConfigRequest request{"t", std::move(changes), false, validate_only};
  return rig.call<Status>(&Catalog::alter_config, request).code;
}

// The broker allows ten partitions.
inline void check_bad_topics(ServiceCalls& rig, Broker& broker) {
  for (const std::string& name :
       Strings{"", ".", "..", "a/b", "a b", "\xC3\xA4", {"a\0b", 3}, std::string(250, 'x')})
    CHECK(code_of(broker.create_topic(name)) == Errc::invalid_topic);
  CHECK(code_of(broker.create_topic("t", {.partitions = 0})) == Errc::invalid_partitions);
  CHECK(code_of(broker.create_topic("t", {.partitions = ~0u})) == Errc::policy_violation);
  const std::vector<TopicConfig> bad = {{{"nonsense", "1"}},
                                        {{"retention.ms", "1h"}},
                                        {{"retention.ms", "-2"}},
                                        {{"cleanup.policy", "delete,shred"}},
                                        {{"min.cleanable.dirty.ratio", "nan"}},
                                        {{"segment.bytes", "9999999999"}}};
  for (const TopicConfig& config : bad)
    CHECK(code_of(broker.create_topic("t", {.config = config})) == Errc::invalid_config);
  CHECK(rig.call<TopicResult>(&Catalog::create_topic, CreateTopicRequest{"t", 2, {}, true})
            .status.ok());
  CHECK(rig.service().catalog().topics().empty());
  rig.create("t", 2);
  CHECK(code_of(broker.create_topic("t")) == Errc::topic_already_exists);
  CHECK(rig.call<Status>(&Catalog::add_partitions, "t", 2, false).code == Errc::invalid_partitions);
  CHECK(rig.produce(batch_of({"a"}), {"t", -1}).status.code == Errc::unknown_topic_or_partition);
}

inline void check_first_use(ServiceCalls& rig, bool allowed) {
  CHECK_FALSE(rig.call<TopicResult>(&Catalog::resolve_topic, "t", false).topic);
  auto first = rig.start<TopicResult>(&Catalog::resolve_topic, "t", true);
  CHECK(rig.call<TopicResult>(&Catalog::resolve_topic, "t", true).status.ok() == allowed);
  CHECK(first.get().status.ok() == allowed);
}

inline void check_broker_settings(ServiceCalls& rig, std::int32_t id, std::size_t replicas) {
  TopicConfig settings;
  for (const ConfigEntry& entry : rig.service().catalog().describe_broker_config())
    settings[entry.name] = entry.value;
  CHECK(settings["broker.id"] == std::to_string(id));
  CHECK(settings["default.replication.factor"] == std::to_string(replicas));
  rig.create();
  CHECK(rig.service().catalog().topic("t")->partitions.at(0).replicas.size() == replicas);
}

inline void check_settings(ServiceCalls& rig) {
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
  CHECK(rig.service().catalog().topic("t")->config.empty());
}

inline void check_changes_in_use(ServiceCalls& rig) {
  rig.create();
  const std::string large(7000, 'x');
  rig.produce(batch_of({large}));
  REQUIRE(alter(rig, {{"segment.bytes", ConfigOp::set, "16384"}}) == Errc::none);
  std::int64_t early = 0;  // records that a cluster's leader took before it had the setting
  REQUIRE(comes_true([&] {
    const Errc error = rig.produce(batch_of({large, large})).status.code;
    if (error == Errc::message_too_large) return true;
    REQUIRE(error == Errc::none);
    early += 2;
    return false;
  }));
  if (!rig.service().catalog().cluster()) CHECK(early == 0);
  for (int i = 1; i < 30; ++i) REQUIRE(rig.produce(batch_of({large})).base_offset == early + i);
  CHECK(std::ssize(rig.read()) == early + 30);
  REQUIRE(alter(rig, {{"retention.bytes", ConfigOp::set, "20000"}}) == Errc::none);
  CHECK(comes_true([&] { return rig.offset(ListOffset::earliest).offset > early + 20; }));
  CHECK(rig.fetch(0).status.code == Errc::offset_out_of_range);
}

// Returns the id of the deleted topic.
inline Uuid check_created_again(ServiceCalls& rig, Broker& broker) {
  rig.create();
  const Uuid deleted = rig.service().catalog().topic("t")->id;
  rig.produce(batch_of({"old"}));
  REQUIRE(rig.commit({"g"}, 1) == Errc::none);
  auto waiting = rig.start<FetchResult>(&Service::fetch, FetchRequest{{{{"t", 0}, 1}}, {}, 1h});
  broker.remove_topic("t").value();
  CHECK(waiting.get().at(0).status.code == Errc::unknown_topic_or_partition);
  CHECK(code_of(broker.remove_topic("t")) == Errc::unknown_topic_or_partition);
  rig.create();
  CHECK(rig.committed("g").offset == -1);
  CHECK(rig.read().empty());
  return deleted;
}

}  // namespace varve::stream::suite
