// The only code that parses error texts from other nodes. Nodes send or store these facts as text
// alone, so the phrases below are frozen, whatever the current messages say.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "varve/types.hpp"

namespace varve::inline v0::legacy {

// The range in "offsets [1, 2) are damaged", as in each line of the message of a successful
// DescribeProducers.
inline std::optional<OffsetRange> damaged_offsets(std::string_view message) {
  const std::size_t close = message.find(") are damaged");
  const std::size_t open = message.rfind('[', close);
  if (close == std::string_view::npos || open == std::string_view::npos) return std::nullopt;
  const char* const last = message.data() + close;
  OffsetRange range;
  const char* const comma = std::from_chars(message.data() + open + 1, last, range.begin.value).ptr;
  if (last - comma <= 2 || std::from_chars(comma + 2, last, range.end.value).ptr != last ||
      range.begin >= range.end)
    return std::nullopt;
  return range;
}

// LossNotes store an old copy as this part of the reason. A node that is rolled back must find it.
inline constexpr const char* old_copy_mark =
    "its directory is an old copy, or its disk has lost synced data";
inline bool is_old_copy(std::string_view reason) {
  return reason.find(old_copy_mark) != std::string_view::npos;
}

// The protocol has one string for the two parts of each text below, in every release. They are
// split for display only.

// "record INDEX WHY" without its first two words. The space before WHY stays.
inline std::string without_record_index(const std::string& message, std::int32_t index) {
  return message.substr(std::min(message.size(), ("record " + std::to_string(index)).size()));
}

// "PROBLEM; REMEDY". The remedy is empty if there is none.
inline std::pair<std::string, std::string> split_remedy(const std::string& message) {
  const std::size_t end = message.find("; ");
  if (end == std::string::npos) return {message, {}};
  return {message.substr(0, end), message.substr(end + 2)};
}

}  // namespace varve::inline v0::legacy
