#include "gateway/topic_rules.hpp"

#include <cstddef>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::gateway {

Result<stream::BatchRules> TopicRules::of(const stream::Service& service,
                                          const stream::TopicMetadata& topic) {
  constexpr std::size_t resolved_max = 1024;
  const std::lock_guard lock(mutex_);
  if (const auto found = resolved_.find(topic.config); found != resolved_.end())
    return found->second;
  VARVE_TRY_ASSIGN(const stream::BatchRules rules, stream::batch_rules(service, topic.config));
  if (resolved_.size() == resolved_max) resolved_.clear();
  resolved_.emplace(topic.config, rules);
  return rules;
}

}  // namespace varve::inline v0::gateway
