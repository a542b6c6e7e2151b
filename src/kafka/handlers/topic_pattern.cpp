#include "kafka/handlers/topic_pattern.hpp"

#include <re2/re2.h>
#include <time.h>

#include <chrono>

#include "kafka/wire/pattern_syntax.hpp"

namespace varve::inline v0::kafka {
namespace {

std::chrono::nanoseconds matcher_cpu_time() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

}  // namespace

MatchedTopics match_topics(const std::string& expression, const stream::Catalog& catalog) {
  constexpr auto invalid = stream::Errc::invalid_regular_expression;
  constexpr std::size_t topics_per_check = 8;
  const auto limit = matcher_cpu_time() + std::chrono::seconds(1);
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(1 << 20);
  const RE2 pattern(wire::to_re2_syntax(expression), options);
  if (!pattern.ok()) return {{invalid, "the pattern is not valid in RE2: " + pattern.error()}};
  MatchedTopics matched;
  std::size_t count = 0;
  for (const stream::TopicPtr& topic : catalog.topics()) {
    if (RE2::FullMatch(topic->name, pattern)) matched.names.push_back(topic->name);
    if (++count % topics_per_check == 0 && matcher_cpu_time() > limit)
      return {{invalid, "matching the pattern takes over a second; simplify it"}};
  }
  return matched;
}

}  // namespace varve::inline v0::kafka
