// The place in a list of groups or queues.
#pragma once

#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "http/failure.hpp"
#include "stream/api/groups.hpp"

namespace varve::inline v0::http {

// A cursor is hexadecimal, because a name need not be UTF-8.
inline std::string group_cursor(const stream::ListGroupPage& page) {
  std::string cursor;
  for (const char byte : page.from)
    cursor += fmt::format("{:02x}", static_cast<std::uint8_t>(byte));
  return cursor;
}

inline stream::ListGroupPage parse_group_cursor(const std::string& cursor) {
  if (cursor.size() % 2 != 0 || cursor.find_first_not_of("0123456789abcdef") != std::string::npos)
    throw invalid_field("cursor", "must be the next_cursor of an earlier reply");
  stream::ListGroupPage page;
  for (std::size_t i = 0; i < cursor.size(); i += 2)
    page.from += static_cast<char>(std::stoi(cursor.substr(i, 2), nullptr, 16));
  return page;
}

}  // namespace varve::inline v0::http
