// Nodes that disagree on a setting that deletes.
#include "cluster/planning/deletion_settings.hpp"

#include "cluster/golden_samples.hpp"
#include "cluster/metadata/metadata.hpp"
#include "cluster/metadata/record_format.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::cluster {
namespace {

stream::TopicConfig draw_deleting_config(std::mt19937_64& random, std::uint64_t one_in) {
  const std::map<std::string, Strings> choices{
      {"cleanup.policy", {"delete", "compact", " delete, compact", "compact,delete", ""}},
      {"retention.ms", {"-1", "0", "5000", " 60000", "9223372036854775807"}},
      {"retention.bytes", {"-7", "-1", "0", "4096", "100000"}},
      {"retention.timestamp.type", {"CreateTime", "LogAppendTime"}},
      {"delete.retention.ms", {"0", "1000", "999999999"}},
      {"min.compaction.lag.ms", {"0", "10", "5000"}},
      {"max.compaction.lag.ms", {"100", "9000"}}};
  stream::TopicConfig config;
  for (const auto& [name, values] : choices)
    if (random() % one_in == 0) config[name] = values[random() % values.size()];
  return config;
}

// Each number is greater if more is kept.
std::vector<std::int64_t> what_is_kept(const stream::TopicSettings& topic,
                                       const stream::DeletionRules& rules) {
  const auto limit = [](auto value) {
    return value == 0 ? INT64_MAX : static_cast<std::int64_t>(value);
  };
  const auto& compaction = topic.compaction;
  return {topic.deletes ? 0 : 1,
          limit(topic.retention.age.count()),
          limit(topic.retention.bytes),
          topic.retention.by_timestamp ? 0 : 1,
          compaction ? compaction->min_lag.count() : INT64_MAX,
          compaction ? limit(compaction->max_lag.count()) : INT64_MAX,
          compaction ? compaction->delete_retention.count() : INT64_MAX,
          rules.offset_retention().count(),
          rules.id_expiration().count(),
          rules.producer_expiration().count(),
          rules.evicts_when_full() ? 0 : 1};
}

void check_deletion_model(std::mt19937_64& random) {
  std::map<NodeId, stream::BrokerOptions> nodes;
  std::map<NodeId, DeletionSettings> stored;
  const stream::TopicConfig topic = draw_deleting_config(random, 5);
  for (NodeId id = 1; id <= 3; ++id) {
    stream::BrokerOptions& options = nodes[id];
    do {
      options.topic_defaults = draw_deleting_config(random, 2);
    } while (!stream::resolve_settings({}, options));
    for (Millis* time : {&options.groups.offset_retention, &options.transactions.id_expiration,
                         &options.transactions.producer_expiration})
      *time = Millis(1 + random() % 2);
    if (random() % 4 != 0) options.disk.when_full = stream::WhenFull::delete_oldest;
    stored[id] =
        decode_deletion_settings(encode_deletion_settings(deletion_settings(options))).value();
  }
  std::optional<std::vector<std::int64_t>> agreed;
  for (const auto& [id, options] : nodes) {
    stream::DeletionRules rules(options);
    const auto alone = stream::resolve_settings(topic, options);
    if (!alone) continue;
    const std::vector<std::int64_t> own = what_is_kept(*alone, rules);
    auto others = stored;
    others.erase(id);
    const auto overridden = find_overridden(stored[id], others);
    rules.set_overrides(to_overrides(overridden));
    const std::vector<std::int64_t> kept = what_is_kept(
        stream::resolve_settings(topic, options, 1, rules.topic_overrides()).value(), rules);
    REQUIRE(kept == agreed.value_or(kept));
    REQUIRE(std::ranges::equal(kept, own, std::greater_equal()));
    REQUIRE((kept == own || !overridden.empty()));
    REQUIRE(find_overridden(stored[id], {{9, stored[id]}}).empty());
    agreed = kept;
  }
}

std::string overridden_on(TestCluster& nodes, std::int32_t id) {
  std::string causes;
  for (const stream::Finding& one : nodes.service(id).direct().own_findings())
    if (one.check == "settings-differ") causes += one.cause;
  return causes;
}

std::int64_t first_offset_of_t(TestCluster& nodes) {
  return nodes.service(nodes.any())
      .ask(stream::ListOffset{{"t", 0}, stream::ListOffset::earliest})
      .offset;
}

}  // namespace

TEST_CASE("deletion settings: all nodes keep the same, and no less than any of them would",
          "[cluster][settings]") {
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    check_deletion_model(random);
  }
}

TEST_CASE("deletion settings: suspending compaction does not turn tiering on",
          "[cluster][settings]") {
  const stream::BrokerOptions options{
      .topic_defaults = {{"cleanup.policy", "compact"}, {"remote.storage.enable", "true"}}};
  stream::DeletionRules rules(options);
  rules.set_overrides(to_overrides(find_overridden(
      deletion_settings(options), {{2, deletion_settings(stream::BrokerOptions())}})));
  const auto settings = stream::resolve_settings({}, options, 1, rules.topic_overrides()).value();
  CHECK_FALSE(settings.compaction);
  CHECK_FALSE(settings.tiered);
}

TEST_CASE("deletion settings: a finding gives times with their units", "[cluster][settings]") {
  const std::string key = "groups.offset_retention";
  CHECK(setting_in_words(key, deletion_settings(stream::BrokerOptions()).at(key)) == "forever");
  CHECK(setting_in_words(key, "604800000") == "7 days");
  CHECK(setting_in_words("topics.defaults.retention.ms", "5000") == "5000");
  CHECK(setting_in_words("disk.when_full", "refuse") == "refuse");
}

TEST_CASE("deletion settings: the stored values keep their encoding", "[cluster][settings]") {
  stream::BrokerOptions options{
      .topic_defaults = {{"retention.ms", " 5000"}, {"cleanup.policy", "delete,compact"}}};
  options.groups.offset_retention = 1s;
  options.transactions.id_expiration = 2s;
  options.transactions.producer_expiration = 3s;
  const DeletionSettings own = deletion_settings(options);
  const std::string value = encode_deletion_settings(own);
  check_golden({{std::string(deletion_settings_space), value},
                {new_cluster_entry().key, encode_record()},  // without a level
                {std::string(stream::saved_level_key), put(LevelRecord{3}).value.value()}},
               "settings_v1.txt");
  CHECK(new_cluster_entry().value == put(LevelRecord{stream::protocol_level_floor}).value);
  CHECK_FALSE(decode_deletion_settings("\2" + value.substr(1)));
  CHECK(
      find_overridden(own, {{2, {{"later", "1"}, {"topics.defaults.retention.ms", "x"}}}}).empty());
}

TEST_CASE("deletion settings: a lower default applies once every node has it",
          "[cluster][settings]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t", {.config = {{"segment.bytes", "16384"}}}).value();
  const auto fill = [&] {
    for (int i = 0; i < 8; ++i) append_values(nodes[nodes.any()], "t", {std::string(3000, 'v')});
  };
  const auto lower = [&](std::int32_t id) {
    nodes.stop(id);
    nodes.node(id).broker_options.topic_defaults = {{"retention.bytes", "1"}};
    nodes.start({id});
  };
  fill();
  lower(1);
  lower(2);
  nodes.settle();
  nodes.stop(3);  // it still counts
  fill();
  for (const std::int32_t id : {1, 2}) {
    CHECK(comes_true([&] {
      return overridden_on(nodes, id).starts_with(
          "its topics.defaults.retention.bytes is '1', but that of node 3 is '-1'");
    }));
    const stream::Catalog& catalog = nodes.service(id).catalog();
    const auto entries = catalog.describe_config(*catalog.topic("t"));
    CHECK(std::ranges::find(entries, "retention.bytes", &stream::ConfigEntry::name)->value == "-1");
  }
  std::this_thread::sleep_for(1s);
  CHECK(all_values(nodes[1], "t").size() == 16);

  SECTION("restarted with it") {
    nodes.node(3).broker_options.topic_defaults = {{"retention.bytes", "1"}};
    nodes.start();
  }
  SECTION("removed") {
    REQUIRE(comes_true([&] { return nodes.admin().remove_node(3).has_value(); }));
  }
  CHECK(comes_true([&] { return (overridden_on(nodes, 1) + overridden_on(nodes, 2)).empty(); }));
  CHECK(comes_true([&] { return first_offset_of_t(nodes) > 0; }));
}

}  // namespace varve::cluster
