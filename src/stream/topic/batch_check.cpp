#include "stream/topic/batch_check.hpp"

#include "stream/topic/topic_rules.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

Result<BatchRules> batch_rules(const Service& service, const TopicConfig& config) {
  const auto settings = resolve_settings(config, service.options(), any_replicas);
  if (!settings) return settings.error();
  return settings->rules;
}

ProduceResult check_batch(const Service& service, const BatchRules& rules, Bytes batch) {
  ProduceResult result;
  const auto now = service.options().environment->now().time_since_epoch().count();
  const auto accepted = accept_batch(batch, rules, now, result.record_errors);
  if (!accepted) result.status = to_status(accepted.error());
  return result;
}

}  // namespace varve::inline v0::stream
