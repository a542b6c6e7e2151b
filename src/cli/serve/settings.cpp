#include "settings.hpp"

#include <array>
#include <numeric>
#include <sstream>

#include <fmt/format.h>

#include "common/text.hpp"

namespace varve::cli::serve {
namespace {

constexpr std::string_view variable_prefix = "VARVE_";

std::string canonical_key(std::string_view key) {
  std::string canonical = normalized(key);
  std::ranges::replace(canonical, '-', '_');
  return canonical;
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (const char letter : a) {
    std::size_t diagonal = row[0]++;
    for (std::size_t i = 1; i < row.size(); ++i) {
      const std::size_t replace = diagonal + (letter == b[i - 1] ? 0 : 1);
      diagonal = std::exchange(row[i], std::min({replace, row[i] + 1, row[i - 1] + 1}));
    }
  }
  return row.back();
}

// The known name that was probably meant: one with few differences, or else one that differs by its
// section or its suffix only. Empty if there is none.
std::string closest_name(const std::string& given, const std::vector<std::string>& names) {
  std::string best;
  std::size_t best_distance = std::min<std::size_t>(4, given.size() / 3 + 1);
  for (const std::string& name : names) {
    const std::size_t distance = edit_distance(given.substr(0, 100), name);
    if (distance >= best_distance) continue;
    best = name;
    best_distance = distance;
  }
  if (!best.empty()) return best;
  const std::string leaf = "." + given.substr(given.rfind('.') + 1);
  for (const std::string& name : names)
    if (name.ends_with(leaf) || (given.size() > 2 && name.starts_with(given))) return name;
  return {};
}

Error unknown_name(std::string_view what, std::string_view given, const std::string& closest) {
  return {Errc::invalid_argument,
          fmt::format("unknown {} '{}'; {}", what, given.substr(0, 200),
                      closest.empty() ? "'varve serve DIR --print-config' lists all settings"
                                      : "did you mean '" + closest + "'?")};
}

// Variables of varve's client commands, and those that Kubernetes sets for a service named varve.
bool is_foreign_variable(const std::string& name) {
  constexpr std::array others{"BROKER",         "USER",   "PASSWORD",          "NEW_PASSWORD",
                              "PROFILE",        "CONFIG", "ADMIN_CERTIFICATE", "ADMIN_KEY",
                              "ADMIN_AUTHORITY"};
  const auto contains = [&](const char* part) { return name.find(part) != std::string::npos; };
  return std::ranges::find(others, name.substr(variable_prefix.size())) != others.end() ||
         contains("_SERVICE_HOST") || contains("_SERVICE_PORT") || contains("_PORT_");
}

std::string duration_text(std::chrono::milliseconds duration) {
  constexpr std::array<std::pair<std::int64_t, const char*>, 4> units{
      {{86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1000, "s"}}};
  for (const auto& [length, unit] : units)
    if (duration.count() > 0 && duration.count() % length == 0)
      return fmt::format("{}{}", duration.count() / length, unit);
  return fmt::format("{}ms", duration.count());
}

Result<std::string> parse_listen_address(std::string_view given) {
  std::string text = normalized(given);
  if (text == "off") return std::string();
  if (text.find(':') == std::string::npos) text = "127.0.0.1:" + text;
  if (text.front() == ':' && text.rfind(':') == 0) text = "0.0.0.0" + text;
  const std::string port = text.substr(text.rfind(':') + 1);
  if (port.find_first_not_of("0123456789") != std::string::npos || !parse_count(port, 0, 65535) ||
      text.find('/') != std::string::npos)
    return bad_value(given, "is not HOST:PORT with a port from 0 to 65535");
  return text;
}

Result<void> naming(std::string_view name, const Result<void>& result) {
  if (result) return result;
  return Error(Errc::invalid_argument, fmt::format("{}: {}", name, result.error().context()));
}

Result<void> set_checked(const Setting& setting, const Value& value) {
  if (value.items && setting.shape != Setting::Shape::list && !setting.has_list_entries)
    return Error(Errc::invalid_argument, "takes one value, not an array");
  return value.text || value.items ? setting.set(value) : Result<void>();
}

}  // namespace

std::string Setting::variable() const {
  std::string name(variable_prefix);
  for (const char c : key)
    name += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c == '.' ? '_' : c;
  return name;
}

std::string Settings::size_text(std::uint64_t bytes) {
  for (const auto& [shift, unit] : {std::pair(30, "GiB"), {20, "MiB"}, {10, "KiB"}})
    if (bytes > 0 && (bytes >> shift << shift) == bytes)
      return fmt::format("{}{}", bytes >> shift, unit);
  return std::to_string(bytes);
}

Setting& Settings::add_bool(std::string key, bool& target) {
  return add_parsed(std::move(key), target, parse_bool, [](bool value) { return value; });
}

Setting& Settings::add_bool(std::string key, std::optional<bool>& target) {
  return add_parsed(std::move(key), target, parse_bool, [](std::optional<bool> value) {
    return value ? nlohmann::json(*value) : nlohmann::json();
  });
}

Setting& Settings::add_text(std::string key, std::string& target) {
  const auto parse = [](std::string_view text) -> Result<std::string> {
    return std::string(common::trimmed(text));
  };
  return add_parsed(std::move(key), target, parse, [](const std::string& text) { return text; });
}

Setting& Settings::add_list(std::string key, std::vector<std::string>& target) {
  const auto set = [&target](const Value& value) {
    target = items_of(value);
    return Result<void>();
  };
  return add(
      {std::move(key), set, [&target] { return nlohmann::json(target); }, Setting::Shape::list});
}

Setting& Settings::add_path(std::string key, std::filesystem::path& target) {
  const auto set = [&target](const Value& value) -> Result<void> {
    const std::string text(common::trimmed(*value.text));
    target = text.empty() ? std::filesystem::path() : value.base / text;
    return {};
  };
  return add({std::move(key), set, [&target] { return nlohmann::json(target.string()); }});
}

Setting& Settings::add_duration(std::string key, std::chrono::milliseconds& target,
                                std::chrono::milliseconds min) {
  // Kafka's settings count milliseconds and varve's flags seconds, so a bare number is ambiguous.
  const auto parse = [min](std::string_view text) -> Result<std::chrono::milliseconds> {
    auto duration = parse_duration_with_unit(text);
    if (!duration || (*duration >= min && *duration <= std::chrono::hours(24 * 3650)))
      return duration;
    return bad_value(text, "is not between " + duration_text(min) + " and 3650d");
  };
  return add_parsed(std::move(key), target, parse, duration_text);
}

Setting& Settings::add_address(std::string key, std::string& target) {
  return add_parsed(std::move(key), target, parse_listen_address,
                    [](const std::string& text) { return text.empty() ? "off" : text; });
}

bool Settings::is_section(std::string_view key) const {
  const std::string canonical = canonical_key(key);
  return std::ranges::any_of(all_, [&](const Setting& setting) {
    return setting.key.starts_with(canonical + ".") ||
           (setting.shape == Setting::Shape::map && setting.key == canonical);
  });
}

Result<void> Settings::apply(std::string_view key, Value value) {
  const std::string given(common::trimmed(key));
  const std::string canonical = canonical_key(given);
  std::vector<std::string> keys;
  for (const Setting& setting : all_) {
    const bool is_map = setting.shape == Setting::Shape::map;
    keys.push_back(is_map ? setting.key + ".NAME" : setting.key);
    const std::string own = canonical_key(setting.key);  // a listener's name may have hyphens
    if (is_map ? !canonical.starts_with(own + ".") : canonical != own) continue;
    if (is_map) value.name = given.substr(setting.key.size() + 1);
    if (value.text || value.items)
      typed_[is_map ? setting.key + "." + value.name : setting.key] = {given, value.source};
    return naming(given, set_checked(setting, value));
  }
  if (!is_section(canonical)) return unknown_name("setting", given, closest_name(canonical, keys));
  if (!value.text && !value.items) return {};
  const auto first = std::ranges::find_if(
      keys, [&](const std::string& one) { return one.starts_with(canonical + "."); });
  return Error(Errc::invalid_argument,
               fmt::format("'{}' is a section, not a setting; did you mean '{}'?", given, *first));
}

// Returns whether the variable is known.
Result<bool> Settings::apply_variable(const std::string& name, const std::string& text) {
  std::vector<std::string> names;
  bool in_a_section = false;
  for (const Setting& setting : all_) {
    const bool is_map = setting.shape == Setting::Shape::map;
    const std::string variable = setting.variable();
    names.push_back(is_map ? variable + "_NAME" : variable);
    const std::size_t section = std::min(setting.key.find('.'), setting.key.size());
    const std::string section_name = variable.substr(0, variable_prefix.size() + section);
    in_a_section |= name == section_name || name.starts_with(section_name + "_");
    if (is_map ? !name.starts_with(variable + "_") : name != variable) continue;
    Value value{.text = text, .source = "the environment"};
    if (is_map) value.name = normalized(name.substr(variable.size() + 1));
    std::ranges::replace(value.name, '_', setting.name_separator);
    typed_[is_map ? setting.key + "." + value.name : setting.key] = {name, value.source};
    if (auto set = naming(name, set_checked(setting, value)); !set) return set.error();
    return true;
  }
  if (is_foreign_variable(name) || (name.ends_with("_PORT") && text.starts_with("tcp://")))
    return true;
  const std::string closest = closest_name(name, names);
  if (!in_a_section && closest.empty()) return false;
  return unknown_name("variable", name, closest);
}

Result<std::vector<std::string>> Settings::apply_variables(
    const std::vector<std::string>& environment) {
  std::vector<std::string> unknown;
  for (const std::string& entry : environment) {
    const std::size_t equals = entry.find('=');
    if (!entry.starts_with(variable_prefix) || equals >= entry.size() - 1) continue;
    const std::string name = entry.substr(0, equals);
    const Result<bool> known = apply_variable(name, entry.substr(equals + 1));
    if (!known.has_value()) return known.error();
    if (!*known) unknown.push_back(name);
  }
  return unknown;
}

std::string Settings::describe(const std::string& key) const {
  const auto setting = std::ranges::find(all_, key, &Setting::key);
  std::string value;
  if (setting != all_.end() && setting->is_number) {
    const nlohmann::json now = setting->get();
    value = fmt::format("'{}' ", now.is_string() ? now.get<std::string>() : now.dump());
  }
  const auto typed = typed_.find(key);
  if (typed == typed_.end()) return value.empty() ? key : key + " (" + value + "by default)";
  return fmt::format("{} ({}from {})", typed->second.first, value, typed->second.second);
}

const Setting* Settings::find_field(const std::string& section, std::string word) const {
  if (const std::size_t scope = word.rfind("::"); scope != std::string::npos)
    word.erase(0, scope + 2);
  const auto found = std::ranges::find_if(all_, [&](const Setting& one) {
    return one.field == section + word || one.key == section + word || one.key == word;
  });
  return found == all_.end() ? nullptr : &*found;
}

Result<void> Settings::explain(const std::string& section, const Result<void>& checked) const {
  if (checked) return checked;
  std::string text = checked.error().context();
  const std::size_t last = text.rfind(' ') + 1;
  if (const Setting* other = find_field(section, text.substr(last)); other && other->is_number)
    text = text.substr(0, last) + describe(other->key);
  const std::size_t end = std::min(text.find(' '), text.find(": "));
  if (const Setting* setting = find_field(section, text.substr(0, end))) {
    // Of a map, the entry with the longest name that the message has.
    std::string key = setting->key;
    for (const auto& [entry, typed] : typed_) {
      if (entry.starts_with(setting->key + ".") && entry.size() > key.size() &&
          normalized(text).find(normalized(entry.substr(setting->key.size() + 1))) !=
              std::string::npos)
        key = entry;
    }
    text.replace(0, end, describe(key));
  }
  return Error(Errc::invalid_argument, text);
}

std::vector<std::string> items_of(const Value& value) {
  if (value.items) return *value.items;
  const auto array = nlohmann::json::parse(*value.text, nullptr, false);
  if (array.is_array() && std::all_of(array.begin(), array.end(),
                                      [](const nlohmann::json& item) { return item.is_string(); }))
    return array.get<std::vector<std::string>>();
  std::vector<std::string> items;
  std::istringstream parts(*value.text);
  for (std::string part; std::getline(parts, part, ';');) {
    const char separator = part.find('=') == std::string::npos ? ',' : ';';
    std::istringstream words(part);
    for (std::string word; std::getline(words, word, separator);)
      if (!common::trimmed(word).empty()) items.emplace_back(common::trimmed(word));
  }
  return items;
}

}  // namespace varve::cli::serve
