#include "topic_declarations.hpp"

#include <sstream>

#include <fmt/format.h>

namespace varve::cli::serve {
namespace {

std::string without_blanks(std::string text) {
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  return text.erase(0, text.find_first_not_of(" \t\r\n"));
}

Result<void> set_declared(stream::DeclaredTopic& topic, const std::string& name,
                          const std::string& given) {
  if (name == "partitions" || name == "replicas") {
    const auto count = parse_count(given, 1, name == "replicas" ? INT16_MAX : INT32_MAX);
    if (!count.has_value()) return count.error();
    (name == "replicas" ? topic.replicas : topic.partitions) = static_cast<std::int32_t>(*count);
    return {};
  }
  auto text = topic_setting_text(name, given);
  if (!text) return text.error();
  topic.settings[name] = *std::move(text);
  return {};
}

Result<void> add_declaration(stream::DeclaredTopics& topics, const std::string& declaration) {
  const auto refuse = [&](const std::string& why) {
    return bad_value(declaration, "is not NAME[:PARTITIONS[:REPLICAS]][:SETTING=VALUE]...: " + why +
                                      "; topics are separated by ';'");
  };
  std::istringstream parts(declaration);
  std::string name;
  std::getline(parts, name, ':');
  stream::DeclaredTopic& topic = topics[without_blanks(name)];
  std::string part;
  bool has_setting = false;
  for (int place = 0; std::getline(parts, part, ':'); ++place) {
    if (part.find('=') != std::string::npos)
      has_setting = true;
    else if (has_setting || place > 1)
      return refuse("a setting has no '=', or a count comes after a setting");
    else
      part.insert(0, place == 0 ? "partitions=" : "replicas=");
    const std::size_t equals = part.find('=');
    const auto set = set_declared(topic, normalized(part.substr(0, equals)),
                                  without_blanks(part.substr(equals + 1)));
    if (!set) return refuse(set.error().context());
  }
  return {};
}

std::string declaration_text(std::string text, const stream::DeclaredTopic& topic) {
  if (topic.partitions > 0) text += fmt::format(":{}", topic.partitions);
  if (topic.replicas > 0) text += fmt::format(":replicas={}", topic.replicas);
  for (const auto& [name, value] : topic.settings) text += fmt::format(":{}={}", name, value);
  return text;
}

}  // namespace

Result<std::string> topic_setting_text(const std::string& name, const std::string& given) {
  std::string text = normalized(given);
  if (text.find_first_not_of("-0123456789") == std::string::npos) return text;
  if (name.ends_with(".ms"))
    return parse_duration(given, std::chrono::milliseconds(1)).transform([](auto duration) {
      return std::to_string(duration.count());
    });
  if (name.ends_with(".bytes"))
    return parse_size(text).transform([](auto bytes) { return std::to_string(bytes); });
  return given;
}

void add_topic_declarations(Settings& settings, stream::DeclaredTopics& topics) {
  const auto set = [&topics](const Value& value) -> Result<void> {
    for (const std::string& item : items_of(value))
      if (auto added = add_declaration(topics, item); !added) return added;
    return {};
  };
  const auto get = [&topics] {
    auto all = nlohmann::json::array();
    for (const auto& [name, topic] : topics) all.push_back(declaration_text(name, topic));
    return all;
  };
  Setting& declared = settings.add({"topics.declared", set, get, Setting::Shape::list});
  declared.add_flag("--topic", "NAME[:N]", "Create this topic with N partitions; may be repeated");
  declared.flag_repeats = true;
}

}  // namespace varve::cli::serve
