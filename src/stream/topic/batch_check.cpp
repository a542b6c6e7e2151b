#include "stream/topic/batch_check.hpp"

#include "stream/topic/topic_rules.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

std::size_t batch_bytes_max(const Service& service, const TopicMetadata& topic) {
  const auto settings = resolve_settings(topic.config, service.options(), any_replicas);
  return settings ? settings->rules.bytes_max : BatchRules().bytes_max;
}

ProduceResult check_batch(const Service& service, const TopicMetadata& topic, Bytes batch) {
  const auto settings = resolve_settings(topic.config, service.options(), any_replicas);
  if (!settings) return {to_status(settings.error())};
  ProduceResult result;
  const auto now = service.options().environment->now().time_since_epoch().count();
  const auto accepted = accept_batch(batch, settings->rules, now, result.record_errors);
  if (!accepted) result.status = to_status(accepted.error());
  return result;
}

}  // namespace varve::inline v0::stream
