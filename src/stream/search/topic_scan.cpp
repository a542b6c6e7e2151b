#include "stream/search/topic_scan.hpp"

#include <algorithm>
#include <utility>

#include "stream/search/scan_steps.hpp"

namespace varve::inline v0::stream {
namespace {

class TopicScan final : public ScanSteps {
 public:
  using ScanSteps::ScanSteps;

 private:
  void begin() override {
    cursor_ = {topic_id_, partitions_.front()};
    if (!request_.cursor.empty()) {
      const auto decoded = decode_search_cursor(request_.cursor, query_);
      if (!decoded) return refuse_cursor();
      cursor_ = *decoded;
      topic_id_ = cursor_.topic;
    }
    describe();
  }

  void describe() {
    service_.send(DescribePartitions{{{query_.topic, cursor_.partition}}},
                  then(&TopicScan::on_described));
  }

  void on_described(const std::vector<PartitionDescription>& described) {
    const PartitionDescription& now = described.front();
    if (!now.status.ok()) return fail(cursor_.partition, now.status);
    if (cursor_.begin == cursor_.end) cursor_ = cover(now);
    if (now.high_watermark < cursor_.end) return fail_as_shortened(cursor_.partition);
    skip_to(now.log_start_offset, SearchGap::deleted);
    move_to(part_.begin);
    proceed();
  }

  void on_part_found(const TimeRangePart& part) {
    if (!part.status.ok()) return fail(cursor_.partition, part.status);
    if (part.is_last && part.end < cursor_.end) return fail_as_shortened(cursor_.partition);
    part_ = part;
    // The offsets before the part are outside the time range, unless they have just been deleted.
    if (part.begin > cursor_.next) return describe();
    return part.end > cursor_.next ? proceed() : pause();
  }

  void proceed() {
    if (cursor_.next == cursor_.end) {
      const auto following = std::ranges::upper_bound(partitions_, cursor_.partition);
      if (following == partitions_.end()) return finish();
      cursor_ = {cursor_.topic, *following};
      part_ = {};
      advanced_ = true;
      return scanner_.is_spent() ? pause() : describe();
    }
    if (advanced_ && scanner_.is_spent()) return pause();
    if (cursor_.next >= part_.end && has_time_range())
      return find_time_range(cursor_.partition, cursor_.next, then(&TopicScan::on_part_found));
    fetch(cursor_.partition, cursor_.next,
          std::min<std::size_t>(search_fetch_bytes, request_.scan_bytes_max - reply_.scanned_bytes),
          then(&TopicScan::on_fetched));
  }

  void on_fetched(FetchResult& result) {
    FetchedPartition& fetched = result.front();
    if (skip_to(fetched.log_start_offset, SearchGap::deleted) ||
        skip_to(end_of_damage(fetched.status), SearchGap::damaged))
      return proceed();
    // Retention may have passed during the fetch. Only the next one reports the new start.
    if (fetched.status.code == Errc::offset_out_of_range && !std::exchange(refetched_, true))
      return proceed();
    if (!fetched.status.ok()) return fail(cursor_.partition, fetched.status);
    if (fetched.batches.empty()) {
      if (cursor_.next < visible_end(fetched)) return pause();  // for a download
      return fail_as_shortened(cursor_.partition);
    }
    const std::int64_t before = cursor_.next;
    const Result<void> scanned = scanner_.scan(
        std::move(fetched), cursor_, [this](SearchMatch match) { scanner_.add(std::move(match)); });
    advanced_ = advanced_ || cursor_.next > before;
    if (!scanned) return fail(cursor_.partition, to_status(scanned.error()));
    return cursor_.next > before ? proceed() : pause();
  }

  // Returns whether the cursor has moved.
  bool move_to(std::int64_t offset) {
    offset = std::min(offset, cursor_.end);
    if (offset <= cursor_.next) return false;
    cursor_.next = offset;
    advanced_ = true;
    return true;
  }

  // The same for offsets that may have had matches.
  bool skip_to(std::int64_t offset, std::string_view reason) {
    const std::int64_t from = cursor_.next;
    if (!move_to(offset)) return false;
    reply_.gaps.push_back({cursor_.partition, from, cursor_.next, reason});
    return true;
  }

  void pause() override {
    const auto whole =
        std::ranges::lower_bound(partitions_, cursor_.partition) - partitions_.begin();
    const double part = static_cast<double>(cursor_.next - cursor_.begin) /
                        static_cast<double>(std::max<std::int64_t>(cursor_.end - cursor_.begin, 1));
    reply_.progress = (static_cast<double>(whole) + part) / static_cast<double>(partitions_.size());
    reply_.cursor = encode_search_cursor(cursor_, query_);
    respond();
  }

  SearchCursor cursor_;
  TimeRangePart part_;  // of the current partition, if the query has a time range
  bool refetched_ = false;
};

}  // namespace

void start_topic_scan(Service& service, std::shared_ptr<SearchThread> thread, SearchRequest request,
                      Done<SearchReply> done) {
  std::make_shared<TopicScan>(service, std::move(thread), std::move(request), std::move(done))
      ->start();
}

}  // namespace varve::inline v0::stream
