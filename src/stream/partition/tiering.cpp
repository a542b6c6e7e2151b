#include "stream/partition/tiering.hpp"

#include "stream/format/wire.hpp"
#include "stream/topic/metadata_format.hpp"

namespace varve::inline v0::stream {

std::string restore_token_key() { return value_key(restore_token_space, restore_token_name); }

std::string new_restore_token(const Context& context) {
  return WireWriter::versioned()
      .i64(static_cast<std::int64_t>(context.options.environment->random()))
      .take();
}

KeyValue tier_erasure(const TopicMetadata& topic) {
  return {std::string(erasure_prefix) + to_text(topic.id), encode_topic(topic)};
}

}  // namespace varve::inline v0::stream
