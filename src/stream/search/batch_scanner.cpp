#include "stream/search/batch_scanner.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

Error unsearchable_batch() { return {Errc::corrupt_message, "a fetched batch is malformed"}; }

void pass_batch(const BatchHeader& header, SearchCursor& cursor) {
  cursor.next = std::clamp(header.end_offset(), cursor.next, cursor.end);
}

Result<void> copy_fields(RawRecord record, SearchMatch& match) {
  const auto copy = [](const std::optional<Bytes>& field) {
    return field ? std::optional(std::string(text(*field))) : std::nullopt;
  };
  match.key = copy(record.key);
  match.value = copy(record.value);
  for (std::uint32_t i = 0; i < record.header_count; ++i) {
    Header one;
    if (!take_header(record.headers, one)) return unsearchable_batch();
    match.headers.push_back({std::string(one.name), copy(one.value)});
  }
  return {};
}

}  // namespace

BatchScanner::BatchScanner(const SearchRequest& request, SearchReply& reply)
    : request_(request),
      reply_(reply),
      deadline_(std::chrono::steady_clock::now() + request.time_max),
      finder_(request.query.text, request.query.ignore_case) {}

bool BatchScanner::is_full() const {
  return std::ssize(reply_.matches) >= request_.matches_max ||
         match_bytes_ > request_.match_bytes_max;
}

bool BatchScanner::is_spent() const {
  return is_full() || reply_.scanned_bytes >= request_.scan_bytes_max ||
         std::chrono::steady_clock::now() >= deadline_;
}

Result<void> BatchScanner::scan(FetchedPartition fetched, SearchCursor& cursor,
                                const Found& found) {
  reply_.scanned_bytes += fetched.batches.size();
  std::vector<AbortedTransaction>& aborted = fetched.aborted;
  std::ranges::sort(aborted, std::greater(), &AbortedTransaction::first_offset);
  std::set<std::int64_t> aborting;  // producers whose current transaction was aborted
  // A fetch may take the request's whole time, and must not be repeated for each of its batches.
  const auto stop_at =
      std::max(deadline_, std::chrono::steady_clock::now() + request_.time_max / 2);
  tuned_ = false;
  time_passed_.reset();
  for (Bytes rest = fetched.batches; !rest.empty() && cursor.next < cursor.end && !is_full();) {
    const auto header = parse_batch_header(rest);
    if (!header) return unsearchable_batch();
    for (; !aborted.empty() && aborted.back().first_offset < header->end_offset();
         aborted.pop_back())
      aborting.insert(aborted.back().producer_id);
    if (header->control()) aborting.erase(header->producer.id);
    if (header->control() || (header->transactional() && aborting.contains(header->producer.id))) {
      pass_batch(*header, cursor);
    } else {
      VARVE_TRY(scan_batch(rest.first(header->size), *header, cursor, found));
    }
    rest = rest.subspan(header->size);
    // Only decompression can make one fetch expensive.
    if (header->codec() != 0 && std::chrono::steady_clock::now() >= stop_at) break;
  }
  return {};
}

Result<void> BatchScanner::scan_batch(Bytes batch, const BatchHeader& header, SearchCursor& cursor,
                                      const Found& found) {
  Buffer decompressed;
  VARVE_TRY_ASSIGN(Bytes rest, batch_records(batch, header, records_bytes_limit, decompressed));
  if (!std::exchange(tuned_, true)) finder_.tune(text(rest));
  const auto bytes_from_escape = [&] {
    return request_.query.unescape ? rest.size() - finder_.skip_to_escape(text(rest)) : 0;
  };
  // The text can only be in this many bytes at the end of the batch, as it is and with escapes.
  std::size_t escaped_bytes = bytes_from_escape();
  std::size_t suspect_bytes = rest.size() - finder_.skip(text(rest));
  bool is_within = header.base_offset >= cursor.next;
  for (std::int32_t left = header.count; left > 0; --left) {
    if (is_full()) return {};
    if (suspect_bytes == 0 && escaped_bytes == 0 && is_within &&
        header.end_offset() <= cursor.end) {
      reply_.scanned_records += static_cast<std::uint64_t>(left);
      break;
    }
    RawRecord record;
    if (!take_record(rest, record)) return unsearchable_batch();
    const std::int64_t offset = BatchHeader::wrapping_add(header.base_offset, record.offset_delta);
    if (offset >= cursor.end) break;
    is_within = offset >= cursor.next;
    if (!is_within) continue;
    if (std::max(suspect_bytes, escaped_bytes) > rest.size()) {
      const std::int64_t time = header.timestamp(record.timestamp_delta);
      VARVE_TRY_ASSIGN(const bool is_match, matches(record, time));
      if (is_match) {
        SearchMatch match{cursor.partition, offset, std::max(header.leader_epoch, 0), time};
        VARVE_TRY(copy_fields(record, match));
        found(std::move(match));
      }
      if (suspect_bytes > rest.size()) suspect_bytes = rest.size() - finder_.skip(text(rest));
      if (escaped_bytes > rest.size()) escaped_bytes = bytes_from_escape();
    }
    ++reply_.scanned_records;
    cursor.next = offset + 1;
  }
  pass_batch(header, cursor);
  if (header.count > 0) time_passed_ = header.max_timestamp;
  return {};
}

Result<bool> BatchScanner::matches(RawRecord record, std::int64_t timestamp) {
  const SearchQuery& query = request_.query;
  if (timestamp < query.from_ms || (timestamp >= query.until_ms && query.until_ms != INT64_MAX))
    return false;
  const auto has_text = [&](const std::optional<Bytes>& field) {
    return field && contains_text(text(*field));
  };
  if (query.text.empty() || (query.in_key && has_text(record.key)) ||
      (query.in_value && has_text(record.value)))
    return true;
  for (std::uint32_t i = 0; query.in_headers && i < record.header_count; ++i) {
    Header one;
    if (!take_header(record.headers, one)) return unsearchable_batch();
    if (contains_text(one.name) || has_text(one.value)) return true;
  }
  return false;
}

bool BatchScanner::contains_text(std::string_view field) {
  return finder_.is_in(field) || (request_.query.unescape && finder_.is_escaped_in(field));
}

void BatchScanner::add(SearchMatch match) {
  match_bytes_ += match.size_bytes();
  reply_.matches.push_back(std::move(match));
}

}  // namespace varve::inline v0::stream
