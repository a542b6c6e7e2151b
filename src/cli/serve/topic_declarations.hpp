// The setting topics.declared, and the values of topic settings.
#pragma once

#include <string>

#include "options/declared_topics.hpp"
#include "settings.hpp"

namespace varve::cli::serve {

// Topic settings have Kafka's names and values. Sizes and times may also have units.
Result<std::string> topic_setting_text(const std::string& name, const std::string& given);

// Each source adds to `topics`. A later declaration of a topic changes only what it names.
void add_topic_declarations(Settings& settings, stream::DeclaredTopics& topics);

}  // namespace varve::cli::serve
