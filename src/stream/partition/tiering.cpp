#include "stream/partition/tiering.hpp"

#include "stream/topic/metadata_format.hpp"

namespace varve::inline v0::stream {

KeyValue tier_erasure(const TopicMetadata& topic) {
  return {std::string(erasure_prefix) + to_text(topic.id), encode_topic(topic)};
}

}  // namespace varve::inline v0::stream
