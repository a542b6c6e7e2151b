#include "cluster/planning/deletion_settings.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include "cluster/metadata/record_format.hpp"
#include "stream/topic/deletion_warnings.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::string_view topic_defaults_key = "topics.defaults.";
constexpr std::string_view offset_retention_key = "groups.offset_retention";
constexpr std::string_view id_expiration_key = "transactions.id_expiration";
constexpr std::string_view producer_expiration_key = "transactions.producer_expiration";
constexpr std::string_view when_full_key = "disk.when_full";

std::optional<std::int64_t> setting_number(std::string_view value) {
  std::int64_t number = 0;
  const char* const last = value.data() + value.size();
  const auto [end, error] = std::from_chars(value.data(), last, number);
  return error == std::errc() && end == last ? std::optional(number) : std::nullopt;
}

// Each returns the value that deletes only what both `own` and `other` delete. `own` is valid.
using KeepMore = std::string (*)(const std::string& own, const std::string& other);

std::string greater_amount(const std::string& own, const std::string& other) {
  return std::to_string(
      std::max(setting_number(own).value_or(0), setting_number(other).value_or(0)));
}

std::string greater_limit(const std::string& own, const std::string& other) {
  const bool is_unlimited = own.starts_with('-') || setting_number(other).value_or(0) < 0;
  return is_unlimited ? "-1" : greater_amount(own, other);
}

std::string common_policies(const std::string& own, const std::string& other) {
  std::string common;
  for (const char* policy : {"compact", "delete"})
    if (own.find(policy) != std::string::npos && other.find(policy) != std::string::npos)
      common.append(common.empty() ? "" : ",").append(policy);
  return common;
}

// A record is usually created before it is appended, so it expires later by its append.
std::string later_clock(const std::string& own, const std::string& other) {
  return other == "LogAppendTime" ? other : own;
}

std::string refusal_first(const std::string& own, const std::string& other) {
  return other == "refuse" ? other : own;
}

// Local retention is not among them: it deletes only copies of archived records.
constexpr std::pair<std::string_view, KeepMore> deleting_settings[] = {
    {"topics.defaults.cleanup.policy", common_policies},
    {"topics.defaults.delete.retention.ms", greater_amount},
    {"topics.defaults.max.compaction.lag.ms", greater_amount},
    {"topics.defaults.min.compaction.lag.ms", greater_amount},
    {"topics.defaults.retention.bytes", greater_limit},
    {"topics.defaults.retention.ms", greater_limit},
    {"topics.defaults.retention.timestamp.type", later_clock},
    {offset_retention_key, greater_amount},
    {id_expiration_key, greater_amount},
    {producer_expiration_key, greater_amount},
    {when_full_key, refusal_first}};

}  // namespace

DeletionSettings deletion_settings(const stream::BrokerOptions& options) {
  DeletionSettings all;
  for (const auto& [key, keep_more] : deleting_settings) {
    if (!key.starts_with(topic_defaults_key)) continue;
    const std::string value = stream::topic_default(key.substr(topic_defaults_key.size()), options);
    all.emplace(key, keep_more(value, value));
  }
  const stream::TransactionLimits& transactions = options.transactions;
  all.emplace(offset_retention_key, std::to_string(options.groups.offset_retention.count()));
  all.emplace(id_expiration_key, std::to_string(transactions.id_expiration.count()));
  all.emplace(producer_expiration_key, std::to_string(transactions.producer_expiration.count()));
  all.emplace(when_full_key,
              options.disk.when_full == stream::WhenFull::refuse ? "refuse" : "delete_oldest");
  return all;
}

std::string encode_deletion_settings(const DeletionSettings& settings) {
  return encode_record(settings);
}

std::optional<DeletionSettings> decode_deletion_settings(std::string_view value) {
  DeletionSettings settings;
  if (!decode_record(value, settings)) return std::nullopt;
  return settings;
}

std::vector<OverriddenSetting> find_overridden(const DeletionSettings& own,
                                               const std::map<NodeId, DeletionSettings>& others) {
  std::vector<OverriddenSetting> all;
  for (const auto& [key, keep_more] : deleting_settings) {
    const std::string& value = own.at(std::string(key));
    OverriddenSetting setting{std::string(key), value, value};
    for (const auto& [node, settings] : others) {
      const auto theirs = settings.find(key);
      if (theirs == settings.end()) continue;
      std::string kept = keep_more(setting.applied, theirs->second);
      if (kept != setting.applied)
        setting = {std::string(key), value, std::move(kept), node, theirs->second};
    }
    if (setting.applied != value) all.push_back(std::move(setting));
  }
  return all;
}

std::string setting_in_words(std::string_view key, const std::string& value) {
  const auto number = setting_number(value);
  if (!number || key.starts_with(topic_defaults_key)) return value;  // those name their unit
  const Millis time(*number);
  const bool is_forever = key == offset_retention_key && time == stream::GroupLimits::forever;
  return is_forever ? "forever" : stream::age_in_words(time);
}

stream::DeletionOverrides to_overrides(const std::vector<OverriddenSetting>& settings) {
  stream::DeletionOverrides overrides;
  for (const OverriddenSetting& one : settings) {
    const Millis time(setting_number(one.applied).value_or(0));
    if (one.key.starts_with(topic_defaults_key))
      overrides.topic_defaults[one.key.substr(topic_defaults_key.size())] = one.applied;
    if (one.key == offset_retention_key) overrides.offset_retention = time;
    if (one.key == id_expiration_key) overrides.id_expiration = time;
    if (one.key == producer_expiration_key) overrides.producer_expiration = time;
    if (one.key == when_full_key) overrides.refuses_when_full = true;
  }
  return overrides;
}

}  // namespace varve::inline v0::cluster
