// Settings: the one table behind the configuration file, the environment and the flags of `serve`.
// docs/reference/configuration.md describes each entry; a test compares the two.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "../parse.hpp"
#include "varve/result.hpp"

namespace varve::cli::serve {

// A value from any source. With neither `text` nor `items` it is JSON's null, which changes nothing.
struct Value {
  std::optional<std::string> text{};
  std::optional<std::vector<std::string>> items{};  // a JSON array
  std::filesystem::path base{};                     // the directory that relative paths start in
  std::string name{};                               // of the entry, if the setting is a map
  std::string source{};                             // the file or the flag, for errors
};

struct Setting {
  enum class Shape : std::uint8_t { scalar, list, map };

  std::string key{};  // "kafka.listen"; the entries of a map are "KEY.NAME"
  std::function<Result<void>(const Value&)> set{};
  std::function<nlohmann::json()> get{};  // in a form that `set` accepts; null for a secret
  Shape shape = Shape::scalar;
  char name_separator = '_';  // replaces '_' in the name of a map entry from the environment
  bool is_number = false;     // a count, size or duration, which errors may quote
  std::string field{};        // "SECTION.FIELD" of the module's option, if that differs from `key`
  bool has_list_entries = false;  // a map whose `set` also takes arrays

  std::string flag{};       // "--kafka"; empty if there is only --set
  std::string flag_form{};  // "HOST:PORT"; empty for a switch
  std::string flag_help{};
  bool flag_repeats = false;

  void add_flag(std::string name, std::string form, std::string help) {
    flag = std::move(name);
    flag_form = std::move(form);
    flag_help = std::move(help);
  }
  std::string variable() const;  // "VARVE_KAFKA_LISTEN"
};

// Each add function binds a key to a target, whose current value is the default. Targets must
// outlive the table. An option's range is in its module (options/checks.hpp). A bound here is one
// that the command has and the library does not.
class Settings {
 public:
  Setting& add(Setting setting) { return all_.emplace_back(std::move(setting)); }
  Setting& add_bool(std::string key, bool& target);
  Setting& add_bool(std::string key, std::optional<bool>& target);
  Setting& add_text(std::string key, std::string& target);
  Setting& add_list(std::string key, std::vector<std::string>& target);
  Setting& add_path(std::string key, std::filesystem::path& target);
  Setting& add_duration(std::string key, std::chrono::milliseconds& target,
                        std::chrono::milliseconds min = std::chrono::milliseconds(1));
  // HOST:PORT, ":PORT" for all interfaces, "PORT" for loopback, or "off", which empties the target.
  Setting& add_address(std::string key, std::string& target);

  template <class Number>
  Setting& add_count(std::string key, Number& target, std::uint64_t min = 0,
                     std::uint64_t max = std::numeric_limits<Number>::max()) {
    return add_parsed(std::move(key), target, count_between(min, max),
                      [](Number number) { return number; });
  }
  template <class Number>
  Setting& add_size(std::string key, Number& target, std::uint64_t min = 0,
                    std::uint64_t max = std::numeric_limits<Number>::max()) {
    return add_parsed(std::move(key), target, size_between(min, max), size_text);
  }

  // A size of at least `min`, or 0 for a share of the broker's memory.
  Setting& add_budget(std::string key, std::size_t& target, std::uint64_t min) {
    const auto parse = [min](std::string_view text) {
      return parse_size(text, parse_size(text, 0, 0).has_value() ? 0 : min, SIZE_MAX);
    };
    return add_parsed(std::move(key), target, parse, size_text);
  }

  // The first name of each value is the one that is printed.
  template <class Enum>
  Setting& add_choice(std::string key, Enum& target,
                      const std::vector<std::pair<std::string, Enum>>& choices) {
    const auto parse = [choices](std::string_view text) -> Result<Enum> {
      std::string names;
      for (const auto& [name, value] : choices) {
        if (name == normalized(text)) return value;
        names += (names.empty() ? "" : ", ") + name;
      }
      return bad_value(text, "is not one of " + names);
    };
    const auto show = [choices](Enum value) {
      return std::ranges::find(choices, value, &std::pair<std::string, Enum>::second)->first;
    };
    return add_parsed(std::move(key), target, parse, show);
  }

  // Errors are Errc::invalid_argument and name the key. Case and '-' for '_' do not matter in it.
  Result<void> apply(std::string_view key, Value value);

  // Applies the VARVE_* entries of `environment` (NAME=VALUE) that are not empty. An unknown name
  // that looks like a mistyped setting is an error. Returns the other unknown names.
  Result<std::vector<std::string>> apply_variables(const std::vector<std::string>& environment);

  // Whether any source has set the key.
  bool is_given(const std::string& key) const { return typed_.contains(key); }

  // The setting, or an entry of a map, as the user typed it and with its source.
  std::string describe(const std::string& key) const;

  // Rewrites the error of a module's check in terms of the settings of `section`, such as "kafka.".
  Result<void> explain(const std::string& section, const Result<void>& checked) const;

  // Whether keys continue after `key`, as they do after "kafka" and "topics.defaults".
  bool is_section(std::string_view key) const;

  const std::deque<Setting>& all() const noexcept { return all_; }

 private:
  static std::string size_text(std::uint64_t bytes);

  template <class Target, class Parse, class Show>
  Setting& add_parsed(std::string key, Target& target, Parse parse, Show show) {
    const auto set = [&target, parse = std::move(parse)](const Value& value) -> Result<void> {
      const auto parsed = parse(*value.text);
      if (!parsed.has_value()) return parsed.error();
      target = static_cast<Target>(*parsed);
      return {};
    };
    const auto get = [&target, show = std::move(show)] { return nlohmann::json(show(target)); };
    Setting& added = add({std::move(key), set, get});
    added.is_number =
        std::is_integral_v<Target> || std::is_same_v<Target, std::chrono::milliseconds>;
    return added;
  }

  Result<bool> apply_variable(const std::string& name, const std::string& text);
  const Setting* find_field(const std::string& section, std::string word) const;

  std::deque<Setting> all_;
  std::map<std::string, std::pair<std::string, std::string>> typed_;  // name and source, by key
};

// The items of a list: a JSON array, or text separated by semicolons or commas. A part with '=' is a
// certificate subject and keeps its commas.
std::vector<std::string> items_of(const Value& value);

}  // namespace varve::cli::serve
