#include "configuration.hpp"

#include "cli/codecs.hpp"
#include "config_file.hpp"
#include "memory_defaults.hpp"

namespace varve::cli::serve {
namespace {

void declare_topics(Settings& settings, stream::BrokerOptions& broker) {
  settings.add_bool("topics.auto_create", broker.auto_create_topics);
  settings.add_count("topics.default_partitions", broker.default_partitions).field =
      "broker.default_partitions";
  settings.add_count("topics.partitions_max", broker.partitions_max, 1, INT32_MAX).field =
      "broker.partitions_max";
  settings.add_count("topics.node_partitions_max", broker.node_partitions_max);
  const auto set_default = [&broker](const Value& value) -> Result<void> {
    const std::string name = normalized(value.name);
    auto text = topic_setting_text(name, *value.text);
    if (!text) return text.error();
    broker.topic_defaults[name] = *std::move(text);
    return {};
  };
  const auto get_defaults = [&broker] {
    auto all = nlohmann::json::object();
    for (const auto& [name, text] : broker.topic_defaults) all[name] = text;
    return all;
  };
  settings.add({"topics.defaults", set_default, get_defaults, Setting::Shape::map, '.'}).field =
      "broker.topic_defaults";
}

// A duration, or "forever".
void add_offset_retention(Settings& settings, std::chrono::milliseconds& target) {
  Setting& added = settings.add_duration("groups.offset_retention", target);
  added.set = [&target, set = added.set](const Value& value) -> Result<void> {
    if (normalized(*value.text) != "forever") return set(value);
    target = stream::GroupLimits::forever;
    return {};
  };
  added.get = [&target, get = added.get] {
    return target == stream::GroupLimits::forever ? nlohmann::json("forever") : get();
  };
}

void declare_coordinators(Settings& settings, stream::BrokerOptions& broker) {
  stream::GroupLimits& groups = broker.groups;
  settings.add_duration("groups.initial_rebalance_delay", groups.initial_rebalance_delay, {});
  settings.add_duration("groups.session_timeout_min", groups.session_timeout_min);
  settings.add_duration("groups.session_timeout_max", groups.session_timeout_max);
  settings.add_duration("groups.consumer_session_timeout", groups.consumer_session_timeout);
  settings.add_duration("groups.consumer_heartbeat_interval", groups.consumer_heartbeat_interval);
  add_offset_retention(settings, groups.offset_retention);
  settings.add_size("groups.offset_metadata_bytes_max", groups.offset_metadata_bytes_max, 0,
                    INT16_MAX);
  settings.add_count("groups.members_max", groups.members_max, 1);
  settings.add_count("groups.groups_max", groups.groups_max, 1);
  settings.add_size("groups.memory_bytes", groups.memory_bytes);
  settings.add_count("groups.share_partitions_max", groups.share_partitions_max);
  stream::TransactionLimits& transactions = broker.transactions;
  settings.add_duration("transactions.timeout_max", transactions.timeout_max);
  settings.add_duration("transactions.id_expiration", transactions.id_expiration);
  settings.add_duration("transactions.producer_expiration", transactions.producer_expiration);
  settings.add_count("transactions.ids_max", transactions.ids_max, 1);
  settings.add_size("transactions.memory_bytes", transactions.memory_bytes);
  settings.add_size("transactions.producer_memory_bytes", transactions.producer_memory_bytes);
}

void declare_broker(Settings& settings, stream::BrokerOptions& broker) {
  settings.add_size("broker.memory_bytes", broker.memory_bytes)
      .add_flag("--memory", "SIZE",
                "Size all memory budgets for this total (default: 75% of the cgroup's limit)");
  settings.add_count("broker.threads", broker.threads);
  settings.add_duration("broker.flush_delay", broker.flush_delay, {});
  settings.add_size("broker.journal_bytes", broker.journal_bytes);
  settings.add_bool("broker.journal_direct_io", broker.journal_direct_io);
  settings.add_size("disk.bytes_max", broker.disk.bytes_max);
  settings.add_choice(
      "disk.when_full", broker.disk.when_full,
      {{"refuse", stream::WhenFull::refuse}, {"delete_oldest", stream::WhenFull::delete_oldest}});
  settings.add_size("disk.reserve_bytes", broker.disk.reserve_bytes);
  settings.add_choice("disk.reuse_segments", broker.reuse_segments,
                      {{"auto", std::nullopt}, {"true", true}, {"false", false}});
  settings.add_size("broker.uncompressed_batch_bytes_max", broker.uncompressed_batch_bytes_max,
                    1024);
  settings.add_size("broker.fetch_bytes_max", broker.fetch_bytes_max, 1024, 1U << 30);
  settings.add_count("broker.fetch_cache_partitions_max", broker.fetch_cache_partitions_max);
  settings.add_bool("broker.fetch_from_followers", broker.fetch_from_followers);
  settings.add_duration("broker.expiration_interval", broker.expiration_interval);
  settings.add_text("broker.restore_name", broker.restore_name);
}

}  // namespace

Configuration::Configuration() {
  for (const auto& component : components) component->declare(settings);
  security.declare(settings);
  cluster.declare(settings);
  declare_topics(settings, broker);
  add_topic_declarations(settings, topics);
  declare_coordinators(settings, broker);
  declare_broker(settings, broker);
  settings.add_path("broker.key_file", key_file)
      .add_flag("--key-file", "FILE", "Encrypt the stored data with the keys in this file");
  settings
      .add_choice("log.format", log_format, {{"text", LogFormat::text}, {"json", LogFormat::json}})
      .add_flag("--log-format", "FORMAT", "Log to standard error as text (the default) or json");
  settings
      .add_choice("log.level", log_level,
                  {{"debug", LogLevel::debug},
                   {"info", LogLevel::info},
                   {"warn", LogLevel::warn},
                   {"warning", LogLevel::warn},
                   {"error", LogLevel::error}})
      .add_flag("--log-level", "LEVEL", "debug, info (the default), warn or error");
}

Result<void> Configuration::load(const Sources& sources) {
  if (!sources.file.empty())
    if (auto applied = apply_config_file(settings, sources.file); !applied) return applied;
  auto unknown = settings.apply_variables(sources.environment);
  if (!unknown) return unknown.error();
  unknown_variables = *std::move(unknown);
  for (const Sources::Flag& flag : sources.flags)
    if (auto applied = settings.apply(flag.key, {.text = flag.text, .source = flag.name}); !applied)
      return Error(Errc::invalid_argument, flag.name + ": " + applied.error().context());
  if (auto fitted = fit_defaults_to_memory(settings, broker); !fitted) return fitted;
  if (!key_file.empty()) {
    auto cipher = load_cipher(key_file.string());
    if (!cipher)
      return Error(Errc::invalid_argument, "broker.key_file: " + cipher.error().message());
    broker.cipher = *std::move(cipher);
  }
  if (auto resolved = security.resolve(settings); !resolved) return resolved;
  if (auto resolved = cluster.resolve(settings, security.listener().insecure); !resolved)
    return resolved;
  for (const auto& component : components) {
    if (auto checked = component->check(settings, security.listener()); !checked) return checked;
    if (auto prepared = component->prepare(broker); !prepared) return prepared;
  }
  if (const auto checked = stream::check_options(broker, cluster.is_on()); !checked)
    return settings.explain("broker.", checked);
  if (const auto checked = stream::check_declared_topics(topics, broker, cluster.is_on()); !checked)
    return Error(Errc::invalid_argument, "topics.declared (--topic): " + checked.error().context());
  return {};
}

std::string Configuration::to_json() const {
  nlohmann::ordered_json all;
  for (const Setting& setting : settings.all()) all[setting.key] = setting.get();
  return all.dump(2, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace varve::cli::serve
