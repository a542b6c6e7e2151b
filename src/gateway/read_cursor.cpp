#include "gateway/read_cursor.hpp"

#include <charconv>
#include <vector>

#include <fmt/format.h>

#include "common/text.hpp"
#include "varve/detail/base/checksum.hpp"

namespace varve::inline v0::gateway {

std::int64_t tag_of(const stream::TopicMetadata& topic) {
  const std::string id = stream::to_text(topic.id);
  return static_cast<std::int64_t>(detail::checksum(bytes(id)) >> 11);  // exact in JavaScript
}

std::optional<ReadCursor> ReadCursor::parse(std::string_view text) {
  std::vector<std::int64_t> numbers;
  for (const std::string_view part : common::split_at(text, ':')) {
    const char* const end = part.data() + part.size();
    const auto parsed = std::from_chars(part.data(), end, numbers.emplace_back());
    if (parsed.ec != std::errc() || parsed.ptr != end || numbers.back() < 0) return std::nullopt;
  }
  if (numbers.size() < 2 || numbers.size() > 4) return std::nullopt;
  if (numbers.size() == 4 && numbers[3] > INT32_MAX) return std::nullopt;
  ReadCursor cursor{numbers[0], numbers[1]};
  if (numbers.size() > 2) cursor.tag = numbers[2];
  if (numbers.size() > 3) cursor.epoch = static_cast<std::int32_t>(numbers[3]);
  return cursor;
}

std::string ReadCursor::to_text() const {
  if (!tag) return fmt::format("{}:{}", partition, offset);
  if (epoch < 0) return fmt::format("{}:{}:{}", partition, offset, *tag);
  return fmt::format("{}:{}:{}:{}", partition, offset, *tag, epoch);
}

}  // namespace varve::inline v0::gateway
