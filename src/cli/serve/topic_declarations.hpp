// The setting topics.declared, and the values of topic settings.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "options/declared_topics.hpp"
#include "settings.hpp"

namespace varve::cli::serve {

// Topic settings have Kafka's names and values. Sizes and times may also have units.
Result<std::string> topic_setting_text(const std::string& name, const std::string& given);

// Topics, each with a NAME=VALUE that an earlier declaration has and a later one lacks.
using DroppedDeclarations = std::vector<std::pair<std::string, std::string>>;
inline constexpr std::string_view dropped_declaration_advice =
    "a later declaration replaces the whole earlier one; repeat the setting in it";

// Each source adds to `topics`. A later declaration of a name replaces the earlier one.
void add_topic_declarations(Settings& settings, stream::DeclaredTopics& topics,
                            DroppedDeclarations& dropped);

}  // namespace varve::cli::serve
