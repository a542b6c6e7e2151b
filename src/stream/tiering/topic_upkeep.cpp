#include "stream/tiering/topic_upkeep.hpp"

#include <algorithm>

#include "stream/tiering/deletion_delay.hpp"
#include "stream/topic/metadata_format.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<void> TopicUpkeep::update(const std::function<std::vector<TopicPtr>()>& topics) {
  VARVE_TRY(load_erasures());
  Result<void> outcome;
  // First, because a full store refuses the descriptions.
  for (const auto& [key, erasure] : erasures_)
    if (auto advanced = advance(key, erasure); !advanced) outcome = std::move(advanced);
  VARVE_TRY(bucket_.describe_topics(topics()));
  return outcome;
}

void TopicUpkeep::reset() {
  bucket_.reset_descriptions();
  const std::lock_guard lock(mutex_);
  erasures_.clear();
}

Result<void> TopicUpkeep::load_erasures() {
  Erasures current;
  for (const KeyValue& entry : context_.metadata->scan(erasure_prefix)) {
    auto topic = decode_topic(*entry.value);
    if (!topic) return context_.metadata->undecodable();
    const auto old = erasures_.find(entry.key);
    current[entry.key] = old != erasures_.end()
                             ? old->second
                             : std::make_shared<Erasure>(context_, *std::move(topic));
  }
  const std::lock_guard lock(mutex_);
  erasures_.swap(current);
  return {};
}

Result<void> TopicUpkeep::advance(const std::string& key, const std::shared_ptr<Erasure>& erasure) {
  if (++erasure->updates < delay_updates_ || !release_(erasure->topic)) return {};
  if (!erasure->withdrawn) VARVE_TRY(bucket_.withdraw_topic(erasure->topic));
  erasure->withdrawn = true;
  if (!erasure->task.claim()) return {};
  context_.upkeep.post_flush(
      [this, key, erasure] { erasure->task.finish([&] { return erase(key, *erasure); }); });
  return {};
}

Result<void> TopicUpkeep::erase(const std::string& key, Erasure& erasure) {
  const std::string subject = to_text(erasure.topic.id);
  if (due_deletion(context_, subject, 0, 1) == 0) return {};
  if (!erasure.listed) VARVE_TRY(bucket_.discard_partitions(erasure.topic, erasure.deleter));
  erasure.listed = true;
  VARVE_TRY(erasure.deleter.run());
  if (!erasure.deleter.empty()) return {};
  return context_.metadata->write({{key}, {delayed_deletion_key(subject)}});
}

bool TopicUpkeep::is_failing() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(erasures_,
                             [](const auto& one) { return one.second->task.is_failing(); });
}

std::uint64_t TopicUpkeep::undeleted_objects() const {
  const std::lock_guard lock(mutex_);
  std::uint64_t count = 0;
  for (const auto& [key, erasure] : erasures_) count += erasure->deleter.refused();
  return count;
}

}  // namespace varve::inline v0::stream
