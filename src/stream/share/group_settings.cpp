#include "stream/share/group_settings.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/share/queue_topics.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* group_config_space = "groups";
constexpr std::string_view backoff_setting = "share.redelivery.backoff.ms";
constexpr std::string_view retention_hold_setting = "share.retention.hold.enable";

template <auto Field, std::int64_t Min, std::int64_t Max>
bool set_group_number(GroupSettings& settings, std::string_view value) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
  if (error != std::errc() || end != value.data() + value.size() || number < Min || number > Max)
    return false;
  settings.*Field = std::remove_reference_t<decltype(settings.*Field)>(number);
  return true;
}

template <auto Field>
constexpr auto set_group_time = &set_group_number<Field, 10, 3'600'000>;

// An ISO 8601 duration without the P, such as 1DT2H3M4.5S, in milliseconds.
std::optional<std::int64_t> parse_start_age(std::string_view rest) {
  std::optional<std::int64_t> total;
  const auto take = [&](char unit, double unit_ms) {
    double count = 0;
    const char* const limit = rest.data() + rest.size();
    const auto [end, error] = std::from_chars(rest.data(), limit, count, std::chars_format::fixed);
    const bool fits = count >= 0 && count < 1e10;
    if (error != std::errc() || end == limit || *end != unit || !fits) return;
    total = total.value_or(0) + static_cast<std::int64_t>(count * unit_ms);
    rest = {end + 1, limit};
  };
  take('D', 86'400'000);
  if (rest.size() > 1 && rest.front() == 'T') {
    rest.remove_prefix(1);
    take('H', 3'600'000);
    take('M', 60'000);
    take('S', 1000);
  }
  return rest.empty() ? total : std::nullopt;
}

bool set_group_start(GroupSettings& settings, std::string_view value) {
  constexpr std::string_view by_duration = "by_duration:P";
  std::optional<std::int64_t> start;
  if (value == "latest") start = ListOffset::latest;
  if (value == "earliest") start = ListOffset::earliest;
  if (value.starts_with(by_duration)) start = parse_start_age(value.substr(by_duration.size()));
  settings.start = start.value_or(settings.start);
  return start.has_value();
}

bool set_group_isolation(GroupSettings& settings, std::string_view value) {
  const bool committed = value == "read_committed";
  settings.isolation = committed ? Isolation::read_committed : Isolation::read_uncommitted;
  return committed || value == "read_uncommitted";
}

template <auto Field>
bool set_group_flag(GroupSettings& settings, std::string_view value) {
  settings.*Field = value == "true";
  return settings.*Field || value == "false";
}

template <auto Field>
constexpr auto set_group_delay = &set_group_number<Field, 0, ShareRetryRules::delay_max.count()>;

bool set_dead_letter_topic(GroupSettings& settings, std::string_view value) {
  settings.dead_letter_topic = value;
  return value.empty() || check_topic_name(value).ok();
}

struct GroupSetting {
  std::string_view name;
  const char* default_value;
  ConfigType type;
  bool (*set)(GroupSettings&, std::string_view);  // false if the value is invalid
  std::string_view help;
  Millis GroupLimits::*broker_default = nullptr;  // in place of `default_value`
  bool is_inert = false;
};

// Kafka's settings that have no effect here. Tools that copy or declare settings still send them.
constexpr GroupSetting inert_group_number(std::string_view name, const char* default_value) {
  const auto check = [](GroupSettings&, std::string_view value) {
    GroupSettings unused;
    return set_group_number<&GroupSettings::locks_max, 0, INT32_MAX>(unused, value);
  };
  return {name,    default_value, ConfigType::int32, check, "A number from 0. It has no effect.",
          nullptr, true};
}

constexpr GroupSetting inert_group_flag(std::string_view name) {
  const auto check = [](GroupSettings&, std::string_view value) {
    return value == "true" || value == "false";
  };
  return {name,    "true", ConfigType::boolean, check, "Either true or false. It has no effect.",
          nullptr, true};
}

constexpr GroupSetting inert_group_text(std::string_view name) {
  const auto check = [](GroupSettings&, std::string_view) { return true; };
  return {name, "", ConfigType::string, check, "Up to 249 bytes. It has no effect.", nullptr, true};
}

constexpr GroupSetting known_group_settings[] = {
    inert_group_number("consumer.assignment.interval.ms", "1000"),
    inert_group_flag("consumer.assignor.offload.enable"),
    {"consumer.heartbeat.interval.ms", nullptr, ConfigType::int32,
     set_group_time<&GroupSettings::consumer_heartbeat_interval>,
     "The time between heartbeats, from 10 ms to 1 hour.",
     &GroupLimits::consumer_heartbeat_interval},
    {"consumer.session.timeout.ms", nullptr, ConfigType::int32,
     set_group_time<&GroupSettings::consumer_session_timeout>,
     "The time after which a silent member is removed, from 10 ms to 1 hour.",
     &GroupLimits::consumer_session_timeout},
    {"errors.deadletterqueue.copy.record.enable", "true", ConfigType::boolean,
     set_group_flag<&GroupSettings::copies_dead_letters>,
     "Whether a dead letter has the record's key, value and headers: true or false."},
    {dead_letter_setting, "", ConfigType::string, set_dead_letter_topic,
     "The topic for records that are rejected or delivered too often; empty for none."},
    inert_group_number("share.assignment.interval.ms", "1000"),
    inert_group_flag("share.assignor.offload.enable"),
    {"share.auto.offset.reset", "latest", ConfigType::string, set_group_start,
     "Where the group begins: latest, earliest or by_duration:PnDTnHnMnS."},
    {"share.delivery.count.limit", "5", ConfigType::int32,
     set_group_number<&GroupSettings::deliveries_max, 2, 32'767>,
     "How often a record is delivered, from 2 to 32767."},
    {"share.heartbeat.interval.ms", "5000", ConfigType::int32,
     set_group_time<&GroupSettings::heartbeat_interval>,
     "The time between heartbeats, from 10 ms to 1 hour."},
    {"share.isolation.level", "read_uncommitted", ConfigType::string, set_group_isolation,
     "Which records of transactions are delivered: read_uncommitted or read_committed."},
    {"share.partition.max.record.locks", "2000", ConfigType::int32,
     set_group_number<&GroupSettings::locks_max, 1, 10'000>,
     "The records of one partition that members may hold, from 1 to 10000."},
    {"share.partition.max.waiting.records", "100000", ConfigType::int32,
     set_group_number<&GroupSettings::waiting_max, 1, ShareRetryRules::waiting_limit>,
     "The delayed records and uncopied dead letters of one partition, from 1 to 250000."},
    {"share.record.lock.duration.ms", "30000", ConfigType::int32,
     set_group_time<&GroupSettings::lock_duration>,
     "The time to acknowledge a record, from 10 ms to 1 hour."},
    {"share.redelivery.backoff.max.ms", "900000", ConfigType::int32,
     set_group_delay<&GroupSettings::backoff_max>,
     "The delay at which the back-off stops doubling, from 0 to 7 days."},
    {backoff_setting, "0", ConfigType::int32, set_group_delay<&GroupSettings::backoff>,
     "The delay before a record's second delivery, from 0 to 7 days."},
    {"share.renew.acknowledge.enable", "true", ConfigType::boolean,
     set_group_flag<&GroupSettings::may_renew>, "Whether members may renew locks: true or false."},
    {retention_hold_setting, "false", ConfigType::boolean,
     set_group_flag<&GroupSettings::holds_retention>,
     "Whether a queue's unfinished jobs and dead letters hold back retention: true or false."},
    {"share.session.timeout.ms", "45000", ConfigType::int32,
     set_group_time<&GroupSettings::session_timeout>,
     "The time after which a silent member is removed, from 10 ms to 1 hour."},
    inert_group_number("streams.acceptable.recovery.lag", "10000"),
    inert_group_number("streams.assignment.interval.ms", "1000"),
    inert_group_text("streams.assignor.name"),
    inert_group_flag("streams.assignor.offload.enable"),
    inert_group_number("streams.heartbeat.interval.ms", "5000"),
    inert_group_number("streams.initial.rebalance.delay.ms", "3000"),
    inert_group_number("streams.num.standby.replicas", "0"),
    inert_group_number("streams.num.warmup.replicas", "2"),
    inert_group_text("streams.rack.aware.assignment.tags"),
    inert_group_number("streams.session.timeout.ms", "45000"),
    inert_group_number("streams.task.offset.interval.ms", "60000"),
};

// Each setting has its own key, so that concurrent changes of different ones are all kept.
std::string group_setting_key(const GroupSetting& setting, const std::string& group) {
  return std::string(setting.name) + "/" + group;
}

std::optional<std::string> stored_group_setting(const Catalog& catalog, const GroupSetting& setting,
                                                const std::string& group) {
  const auto stored = catalog.value(group_config_space, group_setting_key(setting, group));
  if (!stored) return std::nullopt;
  WireReader in = WireReader::versioned(*stored);
  std::string value = in.string();
  return in.done() ? std::optional(std::move(value)) : std::nullopt;
}

// Nullopt where a queue has Kafka's default.
std::optional<std::string> queue_default(const GroupSetting& setting, const std::string& queue) {
  if (setting.name == backoff_setting) return "1000";
  if (setting.name == dead_letter_setting) return default_dead_letter_topic(queue);
  if (setting.name == retention_hold_setting) return "true";
  return std::nullopt;
}

Status plan_group_config(const Catalog& catalog, const AlterConfigRequest& request,
                         std::vector<KeyValue>& writes) {
  std::map<std::string_view, std::optional<std::string>> changed;
  for (const ConfigChange& change : request.changes) {
    if (std::ranges::count(known_group_settings, change.name, &GroupSetting::name) == 0)
      return {Errc::invalid_config, change.name + " is not a setting of groups"};
    if (change.op != ConfigOp::set && change.op != ConfigOp::remove)
      return {Errc::invalid_config, change.name + " is not a list; set or delete it"};
    changed[change.name] = change.op == ConfigOp::set ? std::optional(change.value) : std::nullopt;
  }
  constexpr std::size_t value_bytes_max = 249;
  const GroupLimits& broker = catalog.options().groups;
  GroupSettings result{
      std::min(broker.consumer_heartbeat_interval, broker.consumer_session_timeout / 2),
      broker.consumer_session_timeout};
  for (const GroupSetting& setting : known_group_settings) {
    const bool changes = request.replace || changed.contains(setting.name);
    const auto value =
        changes ? changed[setting.name] : stored_group_setting(catalog, setting, request.topic);
    if (value && (value->size() > value_bytes_max || !setting.set(result, *value)))
      return {Errc::invalid_config, fmt::format("{} is invalid. {}", setting.name, setting.help)};
    if (!changes) continue;
    writes.push_back({group_setting_key(setting, request.topic)});
    if (value) writes.back().value = WireWriter::versioned().string(*value).take();
  }
  if (result.heartbeat_interval >= result.session_timeout ||
      result.consumer_heartbeat_interval >= result.consumer_session_timeout)
    return {Errc::invalid_config, "the heartbeat interval must be below the session timeout"};
  return {};
}

std::optional<std::string> missing_dead_letter_topic(const Catalog& catalog,
                                                     const AlterConfigRequest& request) {
  for (const auto& [name, op, value] : request.changes)
    if (name == dead_letter_setting && op == ConfigOp::set && !value.empty() &&
        !catalog.topic(value))
      return value;
  return std::nullopt;
}

}  // namespace

std::vector<ConfigChange> missing_queue_settings(const Catalog& catalog, const std::string& queue) {
  std::vector<ConfigChange> changes;
  for (const GroupSetting& setting : known_group_settings) {
    const auto value = queue_default(setting, queue);
    // The hold is not stored, so that it ends with the queue.
    if (value && setting.name != retention_hold_setting &&
        !stored_group_setting(catalog, setting, queue))
      changes.push_back({std::string(setting.name), ConfigOp::set, *value});
  }
  return changes;
}

std::string default_dead_letter_topic(const std::string& queue) {
  constexpr std::size_t stem_bytes_max = 244;
  std::string name = queue.substr(0, stem_bytes_max);
  const auto is_illegal = [](char c) { return c != '.' && !check_topic_name({&c, 1}).ok(); };
  std::ranges::replace_if(name, is_illegal, '_');
  return name + "-dead";
}

GroupSettings group_settings(const Catalog& catalog, const std::string& group,
                             GroupSettings defaults) {
  const bool has_queue_defaults = is_queue(catalog, group);
  for (const GroupSetting& setting : known_group_settings) {
    if (setting.is_inert) continue;
    auto value = stored_group_setting(catalog, setting, group);
    if (!value && has_queue_defaults) value = queue_default(setting, group);
    if (value) setting.set(defaults, *value);
  }
  return defaults;
}

void await_group_settings(Catalog& catalog, Done<Status> done) {
  if (!catalog.cluster()) return done({});
  catalog.write_values(group_config_space, {}, std::move(done));
}

std::vector<std::string> configured_groups(const Catalog& catalog) {
  std::set<std::string> names;
  for (const KeyValue& one : catalog.values(group_config_space))
    names.insert(one.key.substr(one.key.find('/') + 1));
  return {names.begin(), names.end()};
}

std::map<std::string, std::string> missing_dead_letter_topics(const Catalog& catalog) {
  const std::string prefix = fmt::format("{}/", dead_letter_setting);
  std::map<std::string, std::string> missing;
  for (const KeyValue& one : catalog.values(group_config_space)) {
    if (!one.key.starts_with(prefix) || !one.value) continue;
    std::string topic = WireReader::versioned(*one.value).string();
    if (!topic.empty() && !catalog.topic(topic))
      missing.emplace(one.key.substr(prefix.size()), std::move(topic));
  }
  return missing;
}

std::vector<ConfigEntry> describe_group_config(const Catalog& catalog, const std::string& group) {
  std::vector<ConfigEntry> entries;
  const bool has_queue_defaults = is_queue(catalog, group);
  for (const GroupSetting& setting : known_group_settings) {
    const auto value = stored_group_setting(catalog, setting, group);
    std::string fallback =
        setting.default_value != nullptr
            ? setting.default_value
            : std::to_string((catalog.options().groups.*setting.broker_default).count());
    if (has_queue_defaults) fallback = queue_default(setting, group).value_or(fallback);
    entries.push_back({std::string(setting.name), value.value_or(fallback),
                       value ? group_config_source : ConfigSource::built_in, fallback, setting.type,
                       false, setting.help});
  }
  return entries;
}

std::vector<ConfigEntry> describe_share_config(const Catalog& catalog, const std::string& group) {
  std::vector<ConfigEntry> entries = describe_group_config(catalog, group);
  std::erase_if(entries, [](const ConfigEntry& entry) {
    return entry.name.starts_with("consumer.") ||
           std::ranges::find(known_group_settings, entry.name, &GroupSetting::name)->is_inert;
  });
  return entries;
}

bool has_share_settings(const Catalog& catalog, const std::string& group) {
  return std::ranges::count(describe_share_config(catalog, group), group_config_source,
                            &ConfigEntry::source) != 0;
}

void alter_group_config(Catalog& catalog, const AlterConfigRequest& request, Done<Status> done) {
  constexpr std::size_t group_bytes_max = 4096;
  if (request.topic.empty() || request.topic.size() > group_bytes_max)
    return done({Errc::invalid_request, "a group's name has 1 to 4096 bytes"});
  std::vector<KeyValue> writes;
  Status status = plan_group_config(catalog, request, writes);
  const bool is_new = std::ranges::none_of(known_group_settings, [&](const GroupSetting& setting) {
    return stored_group_setting(catalog, setting, request.topic).has_value();
  });
  if (status.ok() && is_new &&
      configured_groups(catalog).size() >= catalog.options().groups.groups_max) {
    status = {Errc::policy_violation,
              "too many groups have settings; delete some, or raise groups.groups_max"};
  }
  if (!status.ok()) return done(std::move(status));
  const auto write = [&catalog, request, writes = std::move(writes),
                      done = std::move(done)](const Status& synced) {
    if (!synced.ok()) return done(synced);
    if (const auto topic = missing_dead_letter_topic(catalog, request))
      return done(
          {Errc::invalid_config,
           fmt::format("the dead-letter topic '{}' does not exist; create it first", *topic)});
    if (request.validate_only || writes.empty()) return done({});
    catalog.write_values(group_config_space, writes, done);
  };
  // The topic may have just been created through another node.
  if (missing_dead_letter_topic(catalog, request)) return await_group_settings(catalog, write);
  write({});
}

}  // namespace varve::inline v0::stream
