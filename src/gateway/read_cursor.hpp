// ReadCursor: where a client continues a read. Offsets repeat in a topic that is created again, and
// in a partition that has lost its end, so it also says which records the offset belongs to.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "stream/client/checked_fetch.hpp"

namespace varve::inline v0::gateway {

// A hash of the topic's id.
std::int64_t tag_of(const stream::TopicMetadata& topic);

// Its text is PARTITION:OFFSET[:TAG[:EPOCH]]. That of a node of release 0.6 has no tag.
struct ReadCursor {
  std::int64_t partition = 0;
  std::int64_t offset = 0;
  std::optional<std::int64_t> tag{};
  std::int32_t epoch = stream::unknown_epoch;

  static std::optional<ReadCursor> parse(std::string_view text);
  std::string to_text() const;

  bool is_of(const stream::TopicMetadata& topic) const { return !tag || *tag == tag_of(topic); }
};

// The message for a cursor that is not of its topic.
inline constexpr const char* cursor_of_deleted_topic =
    "the topic was deleted and created again; read the new one without a cursor";

}  // namespace varve::inline v0::gateway
