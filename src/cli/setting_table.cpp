#include "setting_table.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <type_traits>
#include <variant>

#include <fmt/format.h>

#include "common_flags.hpp"
#include "parse.hpp"
#include "words.hpp"

namespace varve::cli {
namespace {

struct NamedSetting {
  using Value = std::variant<std::uint32_t*, std::uint64_t*, std::chrono::milliseconds*, bool*,
                             std::optional<bool>*, double*>;

  std::string name;
  Value value;
  const char* help;

  bool is_of_compaction() const { return name.starts_with("compaction-"); }
};

// The settings with a place for each value, also while compaction is off.
struct SettingValues {
  explicit SettingValues(const StoredSettings& stored)
      : all(stored),
        compacts(stored.compaction.has_value()),
        compaction(stored.compaction.value_or(detail::values_of(Compaction{}))) {}

  // The entries point into this object.
  std::vector<NamedSetting> table() {
    return {
        {"retention-bytes", &all.retention_bytes,
         "Delete the oldest segments, but keep at least this much data; 0: no limit"},
        {"retention-age", &all.retention_age,
         "Delete a segment when its last append is this old; 0: never"},
        {"retention-by-timestamp", &all.retention_by_timestamp,
         "Count that age from the records' timestamps"},
        {"delete-consumed", &all.delete_consumed,
         "Delete the segments that all named readers and pins have passed"},
        {"log-bytes-max", &all.log_bytes_max, "Refuse appends at this size; 0: no limit"},
        {"drop-oldest", &all.drop_oldest,
         "At that size, delete the oldest segment instead, even if it is pinned"},
        {"compaction", &compacts, "Keep only the latest record of each key; records need keys"},
        {"compaction-min-dirty-ratio", &compaction.min_dirty_ratio,
         "Compact when this share of the sealed bytes is new"},
        {"compaction-min-lag", &compaction.min_lag, "Leave records alone until they are this old"},
        {"compaction-max-lag", &compaction.max_lag,
         "Compact in any case when a new record is this old; 0: no limit"},
        {"compaction-delete-retention", &compaction.delete_retention,
         "How long to keep a tombstone after the first compaction that sees it"},
        {"compaction-expire-when-idle", &compaction.expire_when_idle,
         "Also compact when a tombstone has expired"},
        {"compaction-remove-keyless", &compaction.remove_keyless, "Delete records without a key"},
        {"compaction-join-segments", &compaction.join_segments, "Merge small adjacent segments"},
        {"compaction-key-map-bytes", &compaction.key_map_bytes, "Memory for keys"},
        {"compaction-bytes-per-second", &compaction.bytes_per_second,
         "How fast background compaction reads; 0: no limit"},
        {"segment-bytes", &all.segment_bytes,
         "Size of a segment file, 16KiB to 1GiB, rounded up to a multiple of 4KiB"},
        {"segment-age", &all.segment_age,
         "Seal a segment when its first append is this old; 0: when it is full"},
        {"batch-bytes-max", &all.batch_bytes_max, "Largest append; 0: the default"},
        {"index-interval-bytes", &all.index_interval_bytes, "Distance between index entries"},
        {"reserve-bytes", &all.reserve_bytes,
         "Disk space that a new segment starts with; 0: the default"},
        {"checkpoint-reserve-bytes", &all.checkpoint_reserve_bytes,
         "Disk space kept for the growth of the checkpoint; 0: the default"},
        {"reuse-segments", &all.reuse_segments,
         "Reuse the files of deleted records; off erases the records at once"}};
  }

  StoredSettings all;
  bool compacts;
  detail::StoredCompaction compaction;
};

template <class Target, class Parsed>
Result<void> take_parsed(Target* target, const Result<Parsed>& parsed) {
  if (!parsed.has_value()) return parsed.error();
  *target = static_cast<Target>(*parsed);
  return {};
}

Result<void> parse_setting(std::uint32_t* target, std::string_view text) {
  return take_parsed(target, parse_size(text, 0, UINT32_MAX));
}
Result<void> parse_setting(std::uint64_t* target, std::string_view text) {
  return take_parsed(target, parse_size(text));
}
Result<void> parse_setting(std::chrono::milliseconds* target, std::string_view text) {
  return take_parsed(target, parse_duration_with_unit(text));
}
Result<void> parse_setting(bool* target, std::string_view text) {
  return take_parsed(target, parse_bool(text));
}
Result<void> parse_setting(std::optional<bool>* target, std::string_view text) {
  if (normalized(text) != "auto") return take_parsed(target, parse_bool(text));
  target->reset();
  return {};
}
Result<void> parse_setting(double* target, std::string_view text) {
  const std::string number = normalized(text);
  char* end = nullptr;
  *target = std::strtod(number.c_str(), &end);
  if (!number.empty() && *end == '\0' && *target >= 0 && *target <= 1) return {};
  return bad_value(text, "is not a number from 0 to 1");
}

Result<void> assign_setting(const NamedSetting& setting, std::string_view text) {
  if (setting.name == "segment-bytes")
    return take_parsed(std::get<std::uint32_t*>(setting.value), parse_segment_bytes(text));
  return std::visit([&](auto* target) { return parse_setting(target, text); }, setting.value);
}

// In the order of NamedSetting::Value.
const char* form_of(const NamedSetting& setting) {
  constexpr const char* forms[] = {"SIZE", "SIZE", "DURATION", "on|off", "on|off|auto", "RATIO"};
  return forms[setting.value.index()];
}

Json setting_json(const NamedSetting& setting) {
  return std::visit(
      []<class T>(const T* value) -> Json {
        if constexpr (std::is_same_v<T, std::chrono::milliseconds>)
          return value->count();
        else if constexpr (std::is_same_v<T, std::optional<bool>>)
          return value->has_value() ? Json(**value) : Json();
        else
          return *value;
      },
      setting.value);
}

std::string setting_text(const NamedSetting& setting) {
  if (const auto* const time = std::get_if<std::chrono::milliseconds*>(&setting.value))
    return in_words(**time);
  const Json json = setting_json(setting);
  if (json.is_boolean()) return json.get<bool>() ? "on" : "off";
  return json.is_null() ? "auto" : json.dump();
}

}  // namespace

void add_setting_flags(Command& command, SettingChanges& changes) {
  SettingValues defaults({});
  const std::vector<NamedSetting> table = defaults.table();
  for (std::size_t i = 0; i < table.size(); ++i) {
    const auto set = [&changes, i](const std::string& text) {
      SettingValues trial({});
      const NamedSetting setting = trial.table()[i];
      changes[setting.name] = text;
      return assign_setting(setting, text);
    };
    command.option("--" + table[i].name, form_of(table[i]), set, table[i].help);
  }
}

Result<StoredSettings> changed(const StoredSettings& settings, const SettingChanges& changes) {
  SettingValues values(settings);
  for (const NamedSetting& setting : values.table()) {
    const auto change = changes.find(setting.name);
    if (change == changes.end()) continue;
    if (setting.is_of_compaction() && !values.compacts)
      return Error(Errc::invalid_argument, fmt::format("--{} needs --compaction on", setting.name));
    if (const auto set = assign_setting(setting, change->second); !set) return set.error();
  }
  values.all.compaction = values.compacts ? std::optional(values.compaction) : std::nullopt;
  return values.all;
}

Json json_of(const StoredSettings& settings) {
  SettingValues values(settings);
  Json json = Json::object();
  for (const NamedSetting& setting : values.table()) {
    std::string key = setting.name;
    std::ranges::replace(key, '-', '_');
    if (std::holds_alternative<std::chrono::milliseconds*>(setting.value)) key += "_ms";
    json[key] = setting.is_of_compaction() && !values.compacts ? Json() : setting_json(setting);
  }
  json["has_callbacks"] = values.compaction.has_callbacks;
  json["has_own_clock"] = settings.has_own_clock;
  return json;
}

std::vector<std::string> lines_of(const StoredSettings& settings) {
  SettingValues values(settings);
  SettingValues defaults({});
  const std::vector<NamedSetting> table = values.table();
  const std::vector<NamedSetting> usual = defaults.table();
  std::vector<std::string> lines;
  for (std::size_t i = 0; i < table.size(); ++i)
    if (const std::string text = setting_text(table[i]); text != setting_text(usual[i]))
      lines.push_back(table[i].name + " " + text);
  if (values.compaction.has_callbacks)
    lines.emplace_back("the program compacts with callbacks, so the command does not compact");
  if (settings.has_own_clock)
    lines.emplace_back(
        "the program has its own clock, so the command neither compacts nor deletes by age");
  return lines;
}

}  // namespace varve::cli
