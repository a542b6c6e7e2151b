// The share group that reads a queue's dead-letter topic. Its finished records have been resent.
#pragma once

#include <string>
#include <string_view>

namespace varve::inline v0::stream {

inline constexpr std::string_view resend_group_prefix = "__resend.";

inline std::string resend_group_of(const std::string& queue) {
  return std::string(resend_group_prefix) + queue;
}

}  // namespace varve::inline v0::stream
