// The request and the reply of a search. The server keeps nothing between requests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/common.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

inline constexpr std::size_t search_text_bytes_max = 1024;
inline constexpr std::int32_t search_matches_max = 10'000;
// A cursor has a position in each, and must fit into a string of Kafka's protocol.
inline constexpr std::size_t search_merged_partitions_max = 500;

// The same in all requests of a search.
struct SearchQuery {
  std::string topic{};
  std::string text{};  // any bytes; empty matches every record
  bool in_key = true;
  bool in_value = true;
  bool in_headers = true;  // names and values
  bool ignore_case = false;
  std::vector<std::int32_t> partitions{};  // none: all
  std::int64_t from_ms = INT64_MIN;
  std::int64_t until_ms = INT64_MAX;  // exclusive, but INT64_MAX is no limit
  Isolation isolation = Isolation::read_committed;
  // Each partition by descending offset, and all merged by timestamp.
  bool newest_first = false;
  // A field also matches if it has the text once the escapes of JSON strings are replaced.
  bool unescape = true;
  // Each partition by ascending offset, and all merged by timestamp. Not with `newest_first`.
  bool oldest_first = false;
};

// A request ends at the first limit that it reaches. It may exceed one by a batch or a match.
struct SearchRequest {
  SearchQuery query{};
  std::string cursor{};  // of the previous reply; empty to begin
  std::int32_t matches_max = 100;
  std::size_t match_bytes_max = 512 << 10;
  std::size_t scan_bytes_max = 64 << 20;
  Millis time_max{250};
};

struct SearchMatch {
  struct OwnedHeader {
    std::string name{};
    std::optional<std::string> value{};
  };

  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int32_t epoch = 0;
  std::int64_t timestamp = 0;
  std::optional<std::string> key{};
  std::optional<std::string> value{};
  std::vector<OwnedHeader> headers{};

  // About what it takes in memory.
  std::size_t size_bytes() const {
    const auto size_of = [](const std::optional<std::string>& field) {
      return field ? field->size() : 0;
    };
    std::size_t size = sizeof(SearchMatch) + size_of(key) + size_of(value);
    for (const OwnedHeader& one : headers)
      size += sizeof one + one.name.size() + size_of(one.value);
    return size;
  }
};

// Offsets that could not be searched.
struct SearchGap {
  static constexpr std::string_view deleted = "deleted";
  static constexpr std::string_view damaged = "damaged";
  static constexpr std::string_view open_transaction = "open_transaction";

  std::int32_t partition = 0;
  std::int64_t begin = 0;
  std::int64_t end = 0;
  std::string_view reason{};  // one of the above

  friend bool operator==(const SearchGap&, const SearchGap&) = default;
};

struct SearchReply {
  Status status{};                     // after an error, the request's cursor is still valid
  std::vector<SearchMatch> matches{};  // by partition and offset, unless they are merged
  std::vector<SearchGap> gaps{};
  std::uint64_t scanned_records = 0;
  std::uint64_t scanned_bytes = 0;      // as they were fetched, before decompression
  double progress = 0;                  // from 0 to 1
  std::optional<std::string> cursor{};  // nullopt: the search is complete
};

}  // namespace varve::inline v0::stream
