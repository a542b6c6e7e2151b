// BatchScanner: finds the matches of one search request in fetched batches.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>

#include "stream/api/partitions.hpp"
#include "stream/format/batch.hpp"
#include "stream/search/search_cursor.hpp"
#include "stream/search/text_finder.hpp"

namespace varve::inline v0::stream {

// It looks for the text in a whole batch first, and parses only the batches that may contain it.
class BatchScanner {
 public:
  using Found = std::function<void(SearchMatch)>;

  // Both must outlive it. The request's time begins now.
  BatchScanner(const SearchRequest& request, SearchReply& reply);

  // Counts in the reply what it examines, and moves `cursor.next` past that, also if it fails. It
  // passes a match to `found` before it counts the record.
  Result<void> scan(FetchedPartition fetched, SearchCursor& cursor, const Found& found);

  // The greatest timestamp of the last batch whose records scan() has all examined.
  std::optional<std::int64_t> time_passed() const { return time_passed_; }

  // Adds a match to the reply.
  void add(SearchMatch match);
  bool is_full() const;

  // Whether the request has reached one of its limits.
  bool is_spent() const;

 private:
  Result<void> scan_batch(Bytes batch, const BatchHeader& header, SearchCursor& cursor,
                          const Found& found);
  Result<bool> matches(RawRecord record, std::int64_t timestamp);
  bool contains_text(std::string_view field);

  const SearchRequest& request_;
  SearchReply& reply_;
  const std::chrono::steady_clock::time_point deadline_;
  TextFinder finder_;
  bool tuned_ = false;
  std::optional<std::int64_t> time_passed_;  // in the last call of scan()
  std::size_t match_bytes_ = 0;
};

}  // namespace varve::inline v0::stream
