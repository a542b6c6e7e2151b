#include "stream/search/search_cursor.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "stream/format/crc.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {
namespace {

std::string seal_cursor(WireWriter fields, const SearchQuery& query) {
  WireWriter all = fields;
  all.string(query.topic).string(query.text).i64(query.from_ms).i64(query.until_ms);
  all.flag(query.in_key).flag(query.in_value).flag(query.in_headers).flag(query.ignore_case);
  all.flag(query.isolation == Isolation::read_committed);
  for (const std::int32_t partition : query.partitions) all.i32(partition);
  if (query.newest_first || query.oldest_first) all.flag(query.newest_first);
  const std::string covered = all.take();
  fields.i32(static_cast<std::int32_t>(crc32c_of(bytes(covered))));

  std::string encoded;
  for (const char one : fields.take())
    encoded += fmt::format("{:02x}", static_cast<std::uint8_t>(one));
  return encoded;
}

// Lenient, because the caller encodes the result again and compares.
std::string cursor_fields(std::string_view encoded) {
  std::string fields;
  for (std::size_t at = 0; at + 2 <= encoded.size(); at += 2) {
    std::uint8_t one = 0;
    std::from_chars(encoded.data() + at, encoded.data() + at + 2, one, 16);
    fields += static_cast<char>(one);
  }
  return fields;
}

}  // namespace

std::string encode_search_cursor(const SearchCursor& cursor, const SearchQuery& query) {
  WireWriter fields = WireWriter::versioned();
  fields.uuid(cursor.topic)
      .i32(cursor.partition)
      .i64(cursor.begin)
      .i64(cursor.next)
      .i64(cursor.end);
  return seal_cursor(std::move(fields), query);
}

std::string encode_merged_cursor(const MergedCursor& cursor, const SearchQuery& query) {
  WireWriter fields = WireWriter::versioned();
  fields.uuid(cursor.topic).i64(cursor.offsets).count(cursor.positions.size());
  for (const MergedCursor::Position& one : cursor.positions)
    fields.i32(one.partition).i64(one.begin).i64(one.next).i64(one.time);
  return seal_cursor(std::move(fields), query);
}

std::optional<SearchCursor> decode_search_cursor(std::string_view encoded,
                                                 const SearchQuery& query) {
  const std::string fields = cursor_fields(encoded);
  WireReader in = WireReader::versioned(fields);
  const SearchCursor cursor{in.uuid(), in.i32(), in.i64(), in.i64(), in.i64()};
  if (encode_search_cursor(cursor, query) != encoded || cursor.begin < 0 ||
      cursor.next < cursor.begin || cursor.end < cursor.next)
    return std::nullopt;
  return cursor;
}

std::optional<MergedCursor> decode_merged_cursor(std::string_view encoded,
                                                 const SearchQuery& query) {
  const std::string fields = cursor_fields(encoded);
  WireReader in = WireReader::versioned(fields);
  MergedCursor cursor{in.uuid(), in.i64()};
  cursor.positions.resize(std::min(in.count(), search_merged_partitions_max));
  for (MergedCursor::Position& one : cursor.positions) {
    one = {in.i32(), in.i64(), in.i64(), in.i64()};
    if (one.begin < 0 || one.next <= one.begin) return std::nullopt;
  }
  if (encode_merged_cursor(cursor, query) != encoded) return std::nullopt;
  return cursor;
}

}  // namespace varve::inline v0::stream
