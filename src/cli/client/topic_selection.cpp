#include "topic_selection.hpp"

#include <re2/re2.h>

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kafka/wire/pattern_syntax.hpp"
#include "positions.hpp"
#include "report.hpp"

namespace varve::cli {

Flag TopicSelection::add_to(Command& command) {
  command.flag("-r,--regex", regex,
               "Each TOPIC is a regular expression for whole names, such as 'orders-.*'");
  return command.argument("TOPIC", append_to(words), "Names of the topics").repeatable();
}

Result<TopicFilter> TopicSelection::filter() const {
  std::vector<std::shared_ptr<const RE2>> patterns;
  for (const std::string& word : words) {
    patterns.push_back(std::make_shared<RE2>(
        regex ? kafka::wire::to_re2_syntax(word) : RE2::QuoteMeta(word), RE2::Quiet));
    if (!patterns.back()->ok())
      return bad_value(word, fmt::format("is not a regular expression: {}; '.*' matches any text",
                                         patterns.back()->error()));
  }
  return TopicFilter([patterns](const std::string& name) {
    return std::ranges::any_of(patterns,
                               [&](const auto& one) { return RE2::FullMatch(name, *one); });
  });
}

Result<std::vector<std::string>> TopicSelection::resolve(const Client& client,
                                                         bool may_be_empty) const {
  if (!regex) return words;
  const Result<TopicFilter> matches = filter();
  if (!matches.has_value()) return matches.error();
  const Result<KafkaMetadata> metadata = client.all_topics();
  if (!metadata.has_value()) return metadata.error();
  std::vector<std::string> names;
  for (const auto& topic : span_of((*metadata)->topics, (*metadata)->topic_cnt))
    if ((*matches)(topic.topic)) names.emplace_back(topic.topic);
  if (names.empty() && !may_be_empty) return no_match();
  std::ranges::sort(names);
  return names;
}

Error TopicSelection::no_match() const {
  return broker_error(fmt::format("no topic's whole name matches '{}'; see 'varve topic list'",
                                  fmt::join(words, "' or '")));
}

}  // namespace varve::cli
