#include "stream/topic/topic_settings.hpp"

#include <algorithm>
#include <charconv>
#include <limits>
#include <set>

#include <fmt/format.h>

#include "common/text.hpp"
#include "stream/base/memory_shares.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

struct Setting {
  std::string_view name;
  ConfigType type;
  std::string_view value;        // the default
  std::int64_t min;              // of an integer
  std::string_view choices;      // separated by commas; empty: any text
  std::string_view broker_name;  // Kafka's name for the broker's default
  std::string_view help;
  std::int64_t max = std::numeric_limits<std::int64_t>::max();  // also limited by the type
};

constexpr std::string_view unlimited = "9223372036854775807";
constexpr std::string_view no_effect = "Accepted for compatibility with Kafka. It has no effect.";
constexpr std::string_view unused_retention_help =
    "It has no effect on this topic, because its cleanup.policy does not include delete.";
constexpr std::string_view throttle_help =
    "The replicas that a reassignment's throttle applies to: a list of PARTITION:NODE, or *.";
constexpr std::size_t setting_bytes_max = 1024;
constexpr std::size_t list_bytes_max = 32'767;  // a throttle lists every replica of the topic
constexpr std::int64_t any_negative = std::numeric_limits<std::int64_t>::min();

// Ordered by name.
constexpr Setting known_settings[] = {
    {"cleanup.policy", ConfigType::list, "delete", 0, "compact,delete", "log.cleanup.policy",
     "delete applies retention; compact keeps the latest record of each key."},
    {"compression.gzip.level", ConfigType::int32, "-1", -1, "", "compression.gzip.level",
     "The level at which the broker compresses with gzip. -1: the default of zlib.", 9},
    {"compression.lz4.level", ConfigType::int32, "9", 1, "", "compression.lz4.level",
     "The level at which the broker compresses with LZ4. 9 is its fast mode.", 17},
    {"compression.type", ConfigType::string, "producer", 0,
     "uncompressed,gzip,snappy,lz4,zstd,producer", "compression.type",
     "The codec of stored batches. producer keeps the one that the client used."},
    {"compression.zstd.level", ConfigType::int32, "3", -131072, "", "compression.zstd.level",
     "The level at which the broker compresses with zstd.", 22},
    {finished_jobs_setting, ConfigType::boolean, "false", 0, "", "",
     "Delete what all of the topic's queues and groups have finished, unless it sets a retention."},
    {"delete.retention.ms", ConfigType::int64, "86400000", 0, "", "log.cleaner.delete.retention.ms",
     "How long compaction keeps a tombstone or a transaction marker."},
    {"errors.deadletterqueue.group.enable", ConfigType::boolean, "false", 0, "", "", no_effect},
    {"file.delete.delay.ms", ConfigType::int64, "60000", 0, "", "", no_effect},
    {"flush.bytes", ConfigType::int64, "33554432", 1, "", "",
     "With write.caching, at most this much is acknowledged and not synced."},
    {"flush.messages", ConfigType::int64, unlimited, 1, "", "", no_effect},
    {"flush.ms", ConfigType::int64, unlimited, 0, "", "",
     "With write.caching, the acknowledged records that are not synced span at most this time."},
    {"follower.replication.throttled.replicas", ConfigType::list, "", 0, "", "", throttle_help},
    {"index.interval.bytes", ConfigType::int32, "4096", 0, "", "", no_effect},
    {"internal.segment.bytes", ConfigType::int32, "0", 0, "", "", no_effect},
    {"leader.replication.throttled.replicas", ConfigType::list, "", 0, "", "", throttle_help},
    {"local.retention.bytes", ConfigType::int64, "-2", -2, "", "log.local.retention.bytes",
     "How much of a tiered partition stays on disk. -1: no limit; -2: retention.bytes."},
    {"local.retention.ms", ConfigType::int64, "-2", -2, "", "log.local.retention.ms",
     "How long segments of a tiered partition stay on disk. -1: no limit; -2: retention.ms."},
    {"max.compaction.lag.ms", ConfigType::int64, unlimited, 1, "",
     "log.cleaner.max.compaction.lag.ms", "Compaction starts when a record has waited this long."},
    {"max.decompressed.message.bytes", ConfigType::int32, "2147483639", 1, "", "",
     "The largest record in a compressed batch, after decompression."},
    {"max.message.bytes", ConfigType::int32, "1048588", 0, "", "message.max.bytes",
     "The largest batch, after compression."},
    {"message.downconversion.enable", ConfigType::boolean, "false", 0, "", "", no_effect},
    {"message.format.version", ConfigType::string, "3.0-IV1", 0, "", "", no_effect},
    {"message.timestamp.after.max.ms", ConfigType::int64, unlimited, 0, "", "",
     "How far a record's timestamp may be ahead of the broker's clock."},
    {"message.timestamp.before.max.ms", ConfigType::int64, unlimited, 0, "", "",
     "How far a record's timestamp may be behind the broker's clock."},
    {"message.timestamp.difference.max.ms", ConfigType::int64, unlimited, 0, "", "",
     "How far a record's timestamp may differ from the broker's clock."},
    {"message.timestamp.type", ConfigType::string, "CreateTime", 0, "CreateTime,LogAppendTime",
     "log.message.timestamp.type", "Whether records keep the client's time or get the broker's."},
    {"min.cleanable.dirty.ratio", ConfigType::real, "0.5", 0, "", "log.cleaner.min.cleanable.ratio",
     "Compaction starts when this share of a partition has not been compacted."},
    {"min.compaction.lag.ms", ConfigType::int64, "0", 0, "", "log.cleaner.min.compaction.lag.ms",
     "Records are not compacted until this long after their append."},
    {"min.insync.replicas", ConfigType::int32, "1", 1, "", "min.insync.replicas",
     "A lower bound for write.quorum. With fewer replicas, the topic takes no records."},
    {"preallocate", ConfigType::boolean, "false", 0, "", "", no_effect},
    {"remote.copy.lag.bytes", ConfigType::int64, "-1", -1, "", "", no_effect},
    {"remote.copy.lag.ms", ConfigType::int64, "0", -1, "", "", no_effect},
    {"remote.log.copy.disable", ConfigType::boolean, "false", 0, "", "",
     "Accepted for compatibility with Kafka. It must be false in a tiered topic."},
    {"remote.log.delete.on.disable", ConfigType::boolean, "false", 0, "", "", no_effect},
    {"remote.storage.enable", ConfigType::boolean, "false", 0, "", "",
     "Upload sealed segments to the broker's tier store. It cannot be turned off again."},
    {"retention.bytes", ConfigType::int64, "-1", any_negative, "", "log.retention.bytes",
     "The size of a partition above which old segments are deleted. -1: no limit."},
    {"retention.ms", ConfigType::int64, "-1", -1, "", "log.retention.ms",
     "The age at which a segment is deleted. -1: no limit."},
    {"retention.timestamp.type", ConfigType::string, "LogAppendTime", 0, "CreateTime,LogAppendTime",
     "", "Whether retention counts from a segment's last append or from its greatest timestamp."},
    {"segment.bytes", ConfigType::int32, "67108864", 14, "", "log.segment.bytes",
     "The size of a segment. Values below 16 KiB or above 1 GiB count as those limits."},
    {"segment.index.bytes", ConfigType::int32, "10485760", 4, "", "", no_effect},
    {"segment.jitter.ms", ConfigType::int64, "0", 0, "", "", no_effect},
    {"segment.ms", ConfigType::int64, "604800000", 1, "", "log.roll.ms",
     "A segment is sealed when its first record is this old."},
    {"unclean.leader.election.enable", ConfigType::boolean, "false", 0, "", "", no_effect},
    {"write.caching", ConfigType::boolean, "false", 0, "", "",
     "Acknowledge records before they are synced. A power loss on most replicas can lose them."},
    {"write.quorum", ConfigType::int32, "-1", -1, "", "",
     "How many replicas store a batch before it is acknowledged. -1: a majority."},
};

Result<const Setting*> find_setting(std::string_view name) {
  for (const Setting& setting : known_settings)
    if (setting.name == name) return &setting;
  return Error(Errc::invalid_config, fmt::format("unknown topic setting '{:.100}'", name));
}

std::string_view trim_spaces(std::string_view value) { return common::trimmed(value, " \t"); }

std::vector<std::string> split_list(std::string_view list) {
  std::vector<std::string> items;
  while (!list.empty()) {
    const std::size_t comma = std::min(list.find(','), list.size());
    if (const auto item = trim_spaces(list.substr(0, comma)); !item.empty())
      items.emplace_back(item);
    list.remove_prefix(std::min(comma + 1, list.size()));
  }
  return items;
}

bool list_has(std::string_view list, std::string_view item) {
  const auto items = split_list(list);
  return std::find(items.begin(), items.end(), item) != items.end();
}

template <class T>
std::optional<T> parse_setting(std::string_view value) {
  value = trim_spaces(value);
  T number{};
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
  if (error != std::errc() || end != value.data() + value.size()) return std::nullopt;
  return number;
}

// What `value` should be instead; empty if it is valid.
std::string expectation(const Setting& setting, std::string_view value) {
  if (value.size() > (setting.type == ConfigType::list ? list_bytes_max : setting_bytes_max))
    return "shorter";
  switch (setting.type) {
    case ConfigType::int32:
    case ConfigType::int64: {
      constexpr std::int64_t int32_max = std::numeric_limits<std::int32_t>::max();
      const std::int64_t max =
          setting.type == ConfigType::int32 ? std::min(setting.max, int32_max) : setting.max;
      const auto number = parse_setting<std::int64_t>(value);
      if (number == 0 && setting.name == "compression.gzip.level") return "from 1 to 9, or -1";
      if (number && *number >= setting.min && *number <= max) return {};
      const char* const unit = setting.name.ends_with(".ms")      ? " ms"
                               : setting.name.ends_with(".bytes") ? " bytes"
                                                                  : "";
      return fmt::format("an integer from {} to {}{}", setting.min, max, unit);
    }
    case ConfigType::real: {
      const auto number = parse_setting<double>(value);
      return number && *number >= 0 && *number <= 1 ? "" : "a number from 0 to 1";
    }
    case ConfigType::boolean:
      return list_has("true,false,True,False,TRUE,FALSE", trim_spaces(value)) ? ""
                                                                              : "true or false";
    case ConfigType::string:
      if (setting.choices.empty() || list_has(setting.choices, trim_spaces(value))) return {};
      return fmt::format("one of {}", setting.choices);
    case ConfigType::list:
      if (setting.choices.empty()) break;
      for (const std::string& item : split_list(value))
        if (!list_has(setting.choices, item)) return fmt::format("a list of {}", setting.choices);
      break;
  }
  return {};
}

Result<void> check_config(const TopicConfig& config) {
  for (const auto& [name, value] : config) {
    VARVE_TRY_ASSIGN(const Setting* setting, find_setting(name));
    if (const std::string expected = expectation(*setting, value); !expected.empty()) {
      return Error(Errc::invalid_config,
                   fmt::format("{} is '{:.100}'; it must be {}", name, value, expected));
    }
  }
  return {};
}

// The values of a topic whose settings are valid.
class EffectiveConfig {
 public:
  EffectiveConfig(const TopicConfig& own, const BrokerOptions& broker,
                  const TopicConfig* overrides = nullptr)
      : own_(own), defaults_(broker.topic_defaults), overrides_(overrides) {}

  std::string_view fallback(std::string_view name) const {
    if (overrides_ != nullptr)
      if (const auto imposed = overrides_->find(name); imposed != overrides_->end())
        return imposed->second;
    const auto found = defaults_.find(name);
    // Tiering cannot be undone, so a policy that is imposed for a while must not turn it on.
    if (name == "remote.storage.enable" &&
        (list_has(string("cleanup.policy"), "compact") || is_compaction_suspended()))
      return "false";
    // A cold read waits for a whole segment.
    if (name == "segment.bytes" && found == defaults_.end() && flag("remote.storage.enable"))
      return "16777216";
    if (name == "flush.ms" && found == defaults_.end() && flag("write.caching")) return "2000";
    return found != defaults_.end() ? found->second : (*find_setting(name))->value;
  }
  std::string_view string(std::string_view name) const {
    const auto found = own_.find(name);
    return trim_spaces(found != own_.end() ? found->second : fallback(name));
  }
  bool is_compaction_suspended() const {
    return overrides_ != nullptr && overrides_->contains("cleanup.policy") &&
           !is_own("cleanup.policy");
  }
  bool is_own(std::string_view name) const { return own_.contains(name); }
  bool flag(std::string_view name) const { return list_has("true,True,TRUE", string(name)); }
  std::int64_t number(std::string_view name) const {
    return parse_setting<std::int64_t>(string(name)).value_or(0);
  }
  // At most a century, so that adding it to a time cannot overflow.
  Millis duration(std::string_view name) const { return std::min(Millis(number(name)), century); }
  // Zero for "no limit", as in Options.
  Millis limit(std::string_view name) const {
    const Millis value = duration(name);
    return value.count() < 0 || value == century ? Millis(0) : std::max(value, Millis(1));
  }

 private:
  static constexpr Millis century = std::chrono::hours(100 * 365 * 24);

  const TopicConfig& own_;
  const TopicConfig& defaults_;
  const TopicConfig* overrides_;
};

BatchRules resolve_rules(const EffectiveConfig& config, const TopicSettings& settings) {
  BatchRules rules;
  rules.bytes_max = std::min(static_cast<std::size_t>(config.number("max.message.bytes")),
                             settings.batch_bytes_limit());
  rules.needs_keys = settings.compaction.has_value();
  rules.log_append_time = config.string("message.timestamp.type") == "LogAppendTime";
  const std::int64_t difference = config.number("message.timestamp.difference.max.ms");
  rules.before_ms_max = std::min(difference, config.number("message.timestamp.before.max.ms"));
  rules.after_ms_max = std::min(difference, config.number("message.timestamp.after.max.ms"));
  const std::string_view codec = config.string("compression.type");
  if (codec != "producer") rules.codec = 0;
  for (const CodecId id : {CodecId::gzip, CodecId::snappy, CodecId::lz4, CodecId::zstd})
    if (varve::to_text(id) == codec) rules.codec = static_cast<int>(id);
  rules.levels = {static_cast<int>(config.number("compression.gzip.level")),
                  static_cast<int>(config.number("compression.lz4.level")),
                  static_cast<int>(config.number("compression.zstd.level"))};
  rules.record_bytes_max =
      static_cast<std::size_t>(config.number("max.decompressed.message.bytes"));
  return rules;
}

Result<void> resolve_tiering(const EffectiveConfig& config, const BrokerOptions& broker,
                             TopicSettings& settings) {
  settings.tiered = config.flag("remote.storage.enable");
  if (!settings.tiered) return {};
  if (!broker.tier.store) {
    return Error(Errc::invalid_config,
                 "remote.storage.enable needs a store; start the broker with --tier URL "
                 "(BrokerOptions::tier)");
  }
  if (settings.compaction)
    return Error(Errc::invalid_config, "a compacted topic cannot have remote.storage.enable");
  if (config.flag("remote.log.copy.disable")) {
    return Error(Errc::invalid_config,
                 "a tiered topic cannot stop its uploads; set remote.log.copy.disable=false");
  }
  for (const std::string total : {"retention.bytes", "retention.ms"}) {
    const std::int64_t local = config.number("local." + total);
    const std::int64_t limit = config.number(total);
    if (config.is_own("local." + total) && limit >= 0 && (local == -1 || local > limit))
      return Error(Errc::invalid_config, fmt::format("local.{0} must not exceed {0}", total));
  }
  // The total also bounds a local limit that comes from the broker's defaults.
  const auto lesser = [](auto a, auto b) {
    return a == decltype(a){} || b == decltype(a){} ? std::max(a, b) : std::min(a, b);
  };
  const std::int64_t size = config.number("local.retention.bytes");
  const auto bytes = static_cast<std::uint64_t>(size < 0 ? 0 : std::max<std::int64_t>(size, 1));
  settings.local_retention.by_timestamp = settings.retention.by_timestamp;
  settings.local_retention.bytes = lesser(bytes, settings.retention.bytes);
  settings.local_retention.age = lesser(config.limit("local.retention.ms"), settings.retention.age);
  return {};
}

void resolve_own_retention(const EffectiveConfig& config, TopicSettings& settings) {
  const bool sets_bytes = config.is_own("retention.bytes");
  const bool sets_age = config.is_own("retention.ms");
  Retention own = settings.retention;
  if (!sets_bytes) own.bytes = 0;
  if (!sets_age) own.age = Millis(0);
  if (own.bytes != 0 || own.age != Millis(0)) settings.own_retention = own;
  settings.deletes_finished = config.flag(finished_jobs_setting) && !sets_bytes && !sets_age &&
                              settings.deletes && !settings.compaction && !settings.tiered;
}

Result<void> resolve_quorum(const EffectiveConfig& config, std::uint32_t replicas,
                            TopicSettings& settings) {
  const std::int64_t own = config.number("write.quorum");
  if (own == 0)
    return Error(Errc::invalid_config,
                 "write.quorum is 0; it must be at least 1, or -1 for a majority");
  const std::int64_t quorum = std::max(own < 0 ? std::int64_t{replicas / 2 + 1} : own,
                                       config.number("min.insync.replicas"));
  settings.replicas = replicas;
  settings.write_quorum = static_cast<std::uint32_t>(quorum);
  settings.voters = static_cast<std::uint32_t>(std::min<std::int64_t>(replicas, 2 * quorum - 1));
  return {};
}

std::string edit_list(std::string_view list, const ConfigChange& change) {
  std::vector<std::string> items = split_list(list);
  for (std::string& item : split_list(change.value)) {
    const bool present = std::find(items.begin(), items.end(), item) != items.end();
    if (change.op == ConfigOp::subtract) std::erase(items, item);
    if (change.op == ConfigOp::append && !present) items.push_back(std::move(item));
  }
  std::string joined;
  for (const std::string& item : items) joined += (joined.empty() ? "" : ",") + item;
  return joined;
}

}  // namespace

Result<TopicSettings> resolve_settings(const TopicConfig& own, const BrokerOptions& broker,
                                       std::uint32_t replicas, const TopicConfig& overrides) {
  VARVE_TRY(check_config(broker.topic_defaults));
  VARVE_TRY(check_config(overrides));
  VARVE_TRY(check_config(own));
  if (broker.topic_defaults.contains(finished_jobs_setting))
    return Error(Errc::invalid_config,
                 "delete.finished.jobs has no default; set it for each topic");
  const EffectiveConfig config(own, broker, &overrides);
  TopicSettings settings;
  const std::int64_t segment =
      std::clamp<std::int64_t>(config.number("segment.bytes"), 16 << 10, 1 << 30);
  settings.segment_bytes = static_cast<std::uint32_t>((segment + 4095) / 4096 * 4096);
  settings.segment_age = config.limit("segment.ms");
  settings.deletes = list_has(config.string("cleanup.policy"), "delete");
  if (settings.deletes) {
    const std::int64_t size = config.number("retention.bytes");
    settings.retention.bytes =
        size < 0 ? 0 : static_cast<std::uint64_t>(std::max<std::int64_t>(size, 1));
    settings.retention.age = config.limit("retention.ms");
    settings.retention.by_timestamp = config.string("retention.timestamp.type") == "CreateTime";
  }
  VARVE_TRY(resolve_quorum(config, replicas, settings));
  // With fewer voters, a power loss on a minority of the replicas would lose records.
  if (config.flag("write.caching") && config.number("flush.ms") > 0 &&
      settings.voters == replicas) {
    settings.write_caching = {static_cast<std::uint64_t>(config.number("flush.bytes")),
                              config.limit("flush.ms")};
  }
  // Another node's default must not make a topic invalid here.
  if (const EffectiveConfig local(own, broker);
      local.number("max.compaction.lag.ms") < local.number("min.compaction.lag.ms"))
    return Error(Errc::invalid_config, "max.compaction.lag.ms is less than min.compaction.lag.ms");
  if (list_has(config.string("cleanup.policy"), "compact")) {
    Compaction& compaction = settings.compaction.emplace();
    compaction.min_dirty_ratio = *parse_setting<double>(config.string("min.cleanable.dirty.ratio"));
    compaction.min_lag = config.duration("min.compaction.lag.ms");
    compaction.max_lag = config.limit("max.compaction.lag.ms");
    if (compaction.max_lag != Millis(0))
      compaction.max_lag = std::max(compaction.max_lag, compaction.min_lag);
    compaction.delete_retention = config.duration("delete.retention.ms");
    compaction.key_map_bytes = memory_share::compaction.of(broker);
  }
  VARVE_TRY(resolve_tiering(config, broker, settings));
  resolve_own_retention(config, settings);
  settings.rules = resolve_rules(config, settings);
  settings.rules.uncompressed_bytes_max = broker.uncompressed_batch_bytes_max;
  return settings;
}

std::uint32_t least_write_quorum(const TopicConfig& config, const BrokerOptions& broker) {
  std::int64_t least = 1;
  for (const char* name : quorum_settings)
    least = std::max(least, number_setting(name, config, broker));
  return static_cast<std::uint32_t>(least);
}

Result<TopicConfig> apply_changes(TopicConfig config, const AlterConfigRequest& request,
                                  const BrokerOptions& broker) {
  if (request.replace) config.clear();
  std::set<std::string_view> seen;
  for (const ConfigChange& change : request.changes) {
    VARVE_TRY_ASSIGN(const Setting* setting, find_setting(change.name));
    if (!seen.insert(change.name).second)
      return Error(Errc::invalid_request, fmt::format("{} is changed twice", change.name));
    if (change.op == ConfigOp::set) {
      config[change.name] = change.value;
    } else if (change.op == ConfigOp::remove) {
      config.erase(change.name);
    } else if (change.op != ConfigOp::append && change.op != ConfigOp::subtract) {
      return Error(Errc::invalid_request, fmt::format("unknown operation on {}", change.name));
    } else if (setting->type != ConfigType::list || change.value.size() > list_bytes_max) {
      return Error(Errc::invalid_config,
                   fmt::format("cannot append to or subtract from {}", change.name));
    } else {
      std::string list = edit_list(EffectiveConfig(config, broker).string(change.name), change);
      config[change.name] = std::move(list);
    }
  }
  return config;
}

bool is_tiered(const TopicConfig& config) {
  const auto found = config.find("remote.storage.enable");
  return found != config.end() && found->second == "true";
}

TopicConfig to_config(const TopicOptions& options) {
  TopicConfig config = options.config;  // emplace() below keeps these
  const auto set_unless_zero = [&](const char* name, auto value) {
    if (value != 0) config.emplace(name, std::to_string(value));
  };
  set_unless_zero("retention.bytes", options.retention.bytes);
  set_unless_zero("retention.ms", options.retention.age.count());
  if (options.retention.by_timestamp) config.emplace("retention.timestamp.type", "CreateTime");
  if (const auto& compaction = options.compaction) {
    const bool deletes = options.retention.bytes != 0 || options.retention.age.count() != 0;
    config.emplace("cleanup.policy", deletes ? "compact,delete" : "compact");
    config.emplace("min.cleanable.dirty.ratio", fmt::format("{}", compaction->min_dirty_ratio));
    config.emplace("delete.retention.ms", std::to_string(compaction->delete_retention.count()));
    set_unless_zero("min.compaction.lag.ms", compaction->min_lag.count());
    set_unless_zero("max.compaction.lag.ms", compaction->max_lag.count());
  }
  return config;
}

std::vector<ConfigEntry> describe_settings(const TopicConfig& own, const BrokerOptions& broker,
                                           const TopicConfig& overrides) {
  const EffectiveConfig config(own, broker, &overrides);
  const bool deletes = list_has(config.string("cleanup.policy"), "delete");
  std::vector<ConfigEntry> entries;
  for (const Setting& setting : known_settings) {
    const bool is_unused = !deletes && setting.name.starts_with("retention.");
    ConfigSource source = ConfigSource::built_in;
    if (broker.topic_defaults.contains(setting.name) || overrides.contains(setting.name))
      source = ConfigSource::broker;
    if (own.contains(setting.name)) source = ConfigSource::topic;
    if (source == ConfigSource::built_in && setting.name.starts_with("internal.")) continue;
    entries.push_back({std::string(setting.name), std::string(config.string(setting.name)), source,
                       std::string(config.fallback(setting.name)), setting.type, false,
                       is_unused ? unused_retention_help : setting.help});
  }
  return entries;
}

std::string topic_default(std::string_view name, const BrokerOptions& broker) {
  const TopicConfig none;
  return std::string(EffectiveConfig(none, broker).string(name));
}

std::int64_t number_setting(std::string_view name, const TopicConfig& config,
                            const BrokerOptions& broker) {
  return EffectiveConfig(config, broker).number(name);
}

std::string_view broker_name_of(std::string_view setting) {
  const auto found = find_setting(setting);
  return found ? (*found)->broker_name : std::string_view();
}

}  // namespace varve::inline v0::stream
