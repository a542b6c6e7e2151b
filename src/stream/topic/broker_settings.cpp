#include "stream/topic/broker_settings.hpp"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::string_view node_settings_space = "node-settings";

struct RateSetting {
  std::string_view name;
  std::string_view help;
};

constexpr RateSetting rate_settings[] = {
    {follower_rate_setting, "Bytes per second that a node receives for throttled reassignments."},
    {leader_rate_setting, "Bytes per second that a node sends for throttled reassignments."},
    {"replica.alter.log.dirs.io.max.bytes.per.second",
     "It has no effect: a node has one directory."},
};

std::int32_t own_node_id(const ClusterView* cluster) {
  return cluster != nullptr ? cluster->self : single_node_id;
}

std::string node_setting_key(std::int32_t node, std::string_view name) {
  return fmt::format("{}/{}", node == every_node ? "default" : std::to_string(node), name);
}

ConfigEntry describe_rate(const DynamicSettings& settings, std::int32_t node,
                          const RateSetting& rate) {
  constexpr std::int64_t no_limit = std::numeric_limits<std::int64_t>::max();
  const auto value = settings.effective(node, rate.name);
  ConfigSource source = value ? dynamic_default_source : ConfigSource::built_in;
  if (node != every_node && settings.stored(node, rate.name)) source = dynamic_node_source;
  return {std::string(rate.name),
          std::to_string(value.value_or(no_limit)),
          source,
          std::to_string(no_limit),
          ConfigType::int64,
          false,
          rate.help};
}

Result<KeyValue> encode_rate_change(std::int32_t node, const ConfigChange& change) {
  if (std::ranges::count(rate_settings, change.name, &RateSetting::name) == 0) {
    return Error(
        Errc::invalid_config,
        fmt::format(
            "{:.100} cannot be changed while the broker runs; change the server's configuration",
            change.name));
  }
  KeyValue encoded{node_setting_key(node, change.name)};
  if (change.op == ConfigOp::remove) return encoded;
  std::int64_t rate = -1;
  const char* const last = change.value.data() + change.value.size();
  if (change.op != ConfigOp::set || std::from_chars(change.value.data(), last, rate).ptr != last ||
      rate < 0)
    return Error(Errc::invalid_config,
                 change.name + " must be set to a number of bytes per second");
  encoded.value = WireWriter::versioned().i64(rate).take();
  return encoded;
}

std::vector<ConfigEntry> startup_settings(const BrokerOptions& broker, const ClusterView* cluster) {
  std::vector<ConfigEntry> entries;
  for (ConfigEntry& entry : describe_settings({}, broker)) {
    entry.name = broker_name_of(entry.name);
    entry.read_only = true;
    if (!entry.name.empty()) entries.push_back(std::move(entry));
  }
  const auto add = [&](const char* name, ConfigType type, auto value) {
    const std::string shown = fmt::format("{}", value);
    entries.push_back({name, shown, ConfigSource::broker, shown, type, true});
  };
  const auto add_time = [&](const char* name, Millis value) {
    add(name, ConfigType::int64, value.count());
  };
  add("auto.create.topics.enable", ConfigType::boolean, broker.auto_create_topics);
  const std::int64_t nodes =
      cluster != nullptr ? std::ranges::count(cluster->nodes, NodeState::active, &NodeInfo::state)
                         : 1;
  add("broker.id", ConfigType::int32, own_node_id(cluster));
  add("node.id", ConfigType::int32, own_node_id(cluster));
  const NodeInfo* const self = cluster != nullptr ? cluster->find(cluster->self) : nullptr;
  if (self != nullptr && !self->rack.empty()) add("broker.rack", ConfigType::string, self->rack);
  add("process.roles", ConfigType::list, "broker,controller");
  add("default.replication.factor", ConfigType::int32, std::min(nodes, default_replicas));
  add("delete.topic.enable", ConfigType::boolean, true);
  add("fetch.max.bytes", ConfigType::int32, broker.fetch_bytes_max);
  add("group.max.size", ConfigType::int32, broker.groups.members_max);
  add("num.io.threads", ConfigType::int32, broker.threads);
  add("remote.log.storage.system.enable", ConfigType::boolean, broker.tier.store != nullptr);
  add("num.partitions", ConfigType::int32, broker.default_partitions);
  add("offset.metadata.max.bytes", ConfigType::int32, broker.groups.offset_metadata_bytes_max);
  add("offsets.retention.minutes", ConfigType::int32,
      broker.groups.offset_retention.count() / 60'000);
  add_time("group.consumer.heartbeat.interval.ms", broker.groups.consumer_heartbeat_interval);
  add_time("group.consumer.session.timeout.ms", broker.groups.consumer_session_timeout);
  add_time("group.initial.rebalance.delay.ms", broker.groups.initial_rebalance_delay);
  add_time("group.max.session.timeout.ms", broker.groups.session_timeout_max);
  add_time("group.min.session.timeout.ms", broker.groups.session_timeout_min);
  add_time("producer.id.expiration.ms", broker.transactions.producer_expiration);
  add_time("transaction.max.timeout.ms", broker.transactions.timeout_max);
  add_time("transactional.id.expiration.ms", broker.transactions.id_expiration);
  return entries;
}

}  // namespace

DynamicSettings::DynamicSettings(const Catalog& catalog) {
  for (const KeyValue& one : catalog.values(node_settings_space))
    apply({value_key(node_settings_space, one.key), one.value});
}

void DynamicSettings::apply(const KeyValue& change) {
  if (!change.key.starts_with(value_key(node_settings_space, ""))) return;
  values_.erase(change.key);
  if (!change.value) return;
  WireReader in = WireReader::versioned(*change.value);
  if (const std::int64_t value = in.i64(); in.done()) values_.emplace(change.key, value);
}

std::optional<std::int64_t> DynamicSettings::stored(std::int32_t node,
                                                    std::string_view name) const {
  const auto found = values_.find(value_key(node_settings_space, node_setting_key(node, name)));
  return found != values_.end() ? std::optional(found->second) : std::nullopt;
}

std::optional<std::int64_t> DynamicSettings::effective(std::int32_t node,
                                                       std::string_view name) const {
  const auto own = stored(node, name);
  return own ? own : stored(every_node, name);
}

std::vector<ConfigEntry> describe_broker_settings(const Catalog& catalog) {
  const ClusterViewPtr cluster = catalog.cluster();
  const DynamicSettings settings(catalog);
  std::vector<ConfigEntry> entries = startup_settings(catalog.options(), cluster.get());
  for (const RateSetting& rate : rate_settings)
    entries.push_back(describe_rate(settings, own_node_id(cluster.get()), rate));
  std::ranges::sort(entries, {}, &ConfigEntry::name);
  return entries;
}

std::vector<ConfigEntry> describe_broker_defaults(const Catalog& catalog) {
  const DynamicSettings settings(catalog);
  std::vector<ConfigEntry> entries;
  for (const RateSetting& rate : rate_settings)
    if (settings.stored(every_node, rate.name))
      entries.push_back(describe_rate(settings, every_node, rate));
  return entries;
}

void alter_broker_settings(Catalog& catalog, std::int32_t node, const AlterConfigRequest& request,
                           Done<Status> done) {
  std::vector<KeyValue> changes;
  for (const ConfigChange& change : request.changes) {
    auto encoded = encode_rate_change(node, change);
    if (!encoded) return done(to_status(encoded.error()));
    changes.push_back(*std::move(encoded));
  }
  for (const RateSetting& rate : rate_settings)
    if (request.replace && std::ranges::count(request.changes, rate.name, &ConfigChange::name) == 0)
      changes.push_back({node_setting_key(node, rate.name)});
  if (request.validate_only || changes.empty()) return done({});
  catalog.write_values(std::string(node_settings_space), std::move(changes), std::move(done));
}

}  // namespace varve::inline v0::stream
