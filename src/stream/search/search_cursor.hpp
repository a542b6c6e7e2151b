// SearchCursor: where a search continues. Clients keep it as text, and any node accepts it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/search/search.hpp"

namespace varve::inline v0::stream {

struct SearchCursor {
  Uuid topic{};
  std::int32_t partition = 0;
  // The partition's offsets when the search reached it, and the position between them. Until then
  // they are equal.
  std::int64_t begin = 0;
  std::int64_t next = 0;
  std::int64_t end = 0;

  friend bool operator==(const SearchCursor&, const SearchCursor&) = default;
};

// The same with SearchQuery::newest_first or oldest_first.
struct MergedCursor {
  struct Position {
    std::int32_t partition = 0;
    std::int64_t begin = 0;  // [begin, next) is left to search
    std::int64_t next = 0;
    std::int64_t time = INT64_MAX;  // the timestamp that the search has reached in this partition

    friend bool operator==(const Position&, const Position&) = default;
  };

  Uuid topic{};
  std::int64_t offsets = 0;  // of all partitions, when the search began
  std::vector<Position> positions{};

  friend bool operator==(const MergedCursor&, const MergedCursor&) = default;
};

// In hexadecimal: a version, the fields, and a checksum that also covers the query. A cursor grants
// no access, so it needs no signature.
VARVE_EXPORT std::string encode_search_cursor(const SearchCursor& cursor, const SearchQuery& query);
VARVE_EXPORT std::string encode_merged_cursor(const MergedCursor& cursor, const SearchQuery& query);

// Nullopt if it is malformed or belongs to another query.
VARVE_EXPORT std::optional<SearchCursor> decode_search_cursor(std::string_view encoded,
                                                              const SearchQuery& query);
VARVE_EXPORT std::optional<MergedCursor> decode_merged_cursor(std::string_view encoded,
                                                              const SearchQuery& query);

}  // namespace varve::inline v0::stream
