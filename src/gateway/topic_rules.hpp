// TopicRules: what each topic accepts, resolved once for each distinct set of settings.
#pragma once

#include <map>
#include <mutex>

#include "stream/topic/batch_check.hpp"

namespace varve::inline v0::gateway {

// For one broker. A change of settings needs no notice, since they are the key. Thread-safe.
class TopicRules {
 public:
  // Errors: Errc::invalid_config.
  Result<stream::BatchRules> of(const stream::Service& service, const stream::TopicMetadata& topic);

 private:
  std::mutex mutex_;
  std::map<stream::TopicConfig, stream::BatchRules> resolved_;
};

}  // namespace varve::inline v0::gateway
