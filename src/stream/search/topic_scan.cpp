#include "stream/search/topic_scan.hpp"

#include <algorithm>
#include <deque>
#include <utility>

#include "stream/search/scan_steps.hpp"

namespace varve::inline v0::stream {
namespace {

// Reads one partition forwards, a step at a time. A subclass chooses the partition.
class ForwardScan : public ScanSteps {
 public:
  using ScanSteps::ScanSteps;

 protected:
  struct Place {
    SearchCursor cursor{};
    TimeRangePart part{};  // if the query has a time range
  };

  // Runs after each step.
  virtual void proceed() = 0;
  // Takes the matches, and moves the cursor past what it has examined.
  virtual Result<void> scan(FetchedPartition fetched) = 0;
  virtual Place& place() = 0;
  SearchCursor& cursor() { return place().cursor; }

  // The first step in a partition.
  void describe() {
    service_.send(DescribePartitions{{{query_.topic, cursor().partition}}},
                  then(&ForwardScan::on_described));
  }

  // Any later step.
  void read(std::size_t bytes_max) {
    const SearchCursor& at = cursor();
    if (at.next >= place().part.end && has_time_range())
      return find_time_range(at.partition, at.next, then(&ForwardScan::on_part_found));
    fetch(at.partition, at.next,
          std::min<std::size_t>(bytes_max, request_.scan_bytes_max - reply_.scanned_bytes),
          then(&ForwardScan::on_fetched));
  }

 private:
  void on_described(const std::vector<PartitionDescription>& described) {
    const PartitionDescription& now = described.front();
    SearchCursor& at = cursor();
    if (!now.status.ok()) return fail(at.partition, now.status);
    if (at.begin == at.end) at = cover(now);
    if (now.high_watermark < at.end) return fail_as_shortened(at.partition);
    skip_to(now.log_start_offset, SearchGap::deleted);
    move_to(place().part.begin);
    proceed();
  }

  void on_part_found(const TimeRangePart& part) {
    const SearchCursor& at = cursor();
    if (!part.status.ok()) return fail(at.partition, part.status);
    if (part.is_last && part.end < at.end) return fail_as_shortened(at.partition);
    place().part = part;
    // The offsets before the part are outside the time range, unless they have just been deleted.
    if (part.begin > at.next) return describe();
    return part.end > at.next ? proceed() : pause();
  }

  void on_fetched(FetchResult& result) {
    FetchedPartition& fetched = result.front();
    const SearchCursor& at = cursor();
    if (skip_to(fetched.log_start_offset, SearchGap::deleted) ||
        skip_to(end_of_damage(fetched.status), SearchGap::damaged))
      return proceed();
    // Retention may have passed during the fetch. Only the next one reports the new start.
    if (fetched.status.code == Errc::offset_out_of_range && !std::exchange(refetched_, true))
      return proceed();
    if (!fetched.status.ok()) return fail(at.partition, fetched.status);
    if (fetched.batches.empty()) {
      if (at.next < visible_end(fetched)) return pause();  // for a download
      return fail_as_shortened(at.partition);
    }
    const std::int64_t before = at.next;
    const Result<void> scanned = scan(std::move(fetched));
    if (!scanned) return fail(at.partition, to_status(scanned.error()));
    return at.next > before ? proceed() : pause();
  }

  // Returns whether the cursor has moved.
  bool move_to(std::int64_t offset) {
    offset = std::min(offset, cursor().end);
    if (offset <= cursor().next) return false;
    cursor().next = offset;
    advanced_ = true;
    return true;
  }

  // The same for offsets that may have had matches.
  bool skip_to(std::int64_t offset, std::string_view reason) {
    const std::int64_t from = cursor().next;
    if (!move_to(offset)) return false;
    reply_.gaps.push_back({cursor().partition, from, cursor().next, reason});
    return true;
  }

  bool refetched_ = false;
};

// One partition after the other.
class TopicScan final : public ForwardScan {
 public:
  using ForwardScan::ForwardScan;

 private:
  Place& place() override { return place_; }

  void begin() override {
    cursor() = {topic_id_, partitions_.front()};
    if (!request_.cursor.empty()) {
      const auto decoded = decode_search_cursor(request_.cursor, query_);
      if (!decoded) return refuse_cursor();
      cursor() = *decoded;
      topic_id_ = decoded->topic;
    }
    describe();
  }

  void proceed() override {
    if (cursor().next == cursor().end) {
      const auto following = std::ranges::upper_bound(partitions_, cursor().partition);
      if (following == partitions_.end()) return finish();
      place_ = {{topic_id_, *following}};
      advanced_ = true;
      return scanner_.is_spent() ? pause() : describe();
    }
    if (advanced_ && scanner_.is_spent()) return pause();
    read(search_fetch_bytes);
  }

  Result<void> scan(FetchedPartition fetched) override {
    const std::int64_t before = cursor().next;
    Result<void> scanned = scanner_.scan(std::move(fetched), cursor(), [this](SearchMatch match) {
      scanner_.add(std::move(match));
    });
    advanced_ = advanced_ || cursor().next > before;
    return scanned;
  }

  void pause() override {
    const SearchCursor& at = cursor();
    const auto whole = std::ranges::lower_bound(partitions_, at.partition) - partitions_.begin();
    const double part = static_cast<double>(at.next - at.begin) /
                        static_cast<double>(std::max<std::int64_t>(at.end - at.begin, 1));
    reply_.progress = (static_cast<double>(whole) + part) / static_cast<double>(partitions_.size());
    reply_.cursor = encode_search_cursor(at, query_);
    respond();
  }

  Place place_;
};

// Always continues in the partition that has got least far in time.
class OldestFirstScan final : public ForwardScan {
 public:
  using ForwardScan::ForwardScan;

 private:
  struct Waiting {
    SearchMatch match{};
    std::uint64_t records = 0;  // itself, and those up to the next match or the lane's cursor
  };

  struct Lane : Place {
    // Where a later request continues, which is before the matches that wait.
    MergedCursor::Position position() const {
      if (waiting.empty()) return {cursor.partition, cursor.next, cursor.end, time};
      const SearchMatch& first = waiting.front().match;
      return {cursor.partition, first.offset, cursor.end, first.timestamp};
    }

    std::int64_t time = 0;  // at the cursor
    std::size_t fetch_bytes = search_first_fetch_bytes;
    bool is_described = false;
    std::deque<Waiting> waiting{};
  };

  Place& place() override { return *lane_; }

  void begin() override {
    open_merge([this](const Positions& positions) {
      for (const MergedCursor::Position& one : positions)
        lanes_.push_back({{{topic_id_, one.partition, one.begin, one.begin, one.next}}, one.time});
      proceed();
    });
  }

  void proceed() override {
    const auto turn = [](const Lane& one) {
      const MergedCursor::Position left = one.position();
      return std::pair(left.begin == left.next, left.time);
    };
    for (;;) {
      lane_ = std::ranges::min_element(lanes_, {}, turn);
      if (lane_ == lanes_.end() || turn(*lane_).first) return finish();
      if (scanner_.is_full()) return pause();
      if (lane_->waiting.empty()) break;
      deliver();
    }
    if (is_merge_spent(waiting_bytes_)) return pause();
    if (!std::exchange(lane_->is_described, true)) return describe();
    read(lane_->fetch_bytes);
  }

  Result<void> scan(FetchedPartition fetched) override {
    Lane& lane = *lane_;
    const MergedCursor::Position before = lane.position();
    std::optional<SearchMatch> left_out;  // the first match that no reply can hold
    std::size_t bytes = 0;
    // Records count once the position has passed them, because a later request may read them again.
    std::uint64_t counted = std::exchange(reply_.scanned_records, 0);
    const auto count = [&] {
      const std::uint64_t records = std::exchange(reply_.scanned_records, 0);
      if (!left_out) (lane.waiting.empty() ? counted : lane.waiting.back().records) += records;
    };
    Result<void> scanned = scanner_.scan(std::move(fetched), lane.cursor, [&](SearchMatch match) {
      count();
      if (left_out) return;
      if (std::ssize(lane.waiting) == request_.matches_max || bytes > request_.match_bytes_max) {
        left_out = std::move(match);
        return;
      }
      bytes += match.size_bytes();
      lane.waiting.push_back({std::move(match)});
    });
    count();
    reply_.scanned_records = counted;
    if (left_out) lane.cursor.next = left_out->offset;
    lane.time = left_out ? left_out->timestamp : scanner_.time_passed().value_or(lane.time);
    lane.fetch_bytes = std::min(2 * lane.fetch_bytes, search_fetch_bytes);
    waiting_bytes_ += bytes;
    advanced_ = advanced_ || lane.position() != before;
    return scanned;
  }

  void deliver() {
    Waiting& first = lane_->waiting.front();
    waiting_bytes_ -= first.match.size_bytes();
    reply_.scanned_records += first.records;
    scanner_.add(std::move(first.match));
    lane_->waiting.pop_front();
    advanced_ = true;
  }

  void pause() override {
    Positions positions;
    for (const Lane& one : lanes_) positions.push_back(one.position());
    pause_merge(std::move(positions));
  }

  std::vector<Lane> lanes_;
  std::vector<Lane>::iterator lane_;  // the one that is being read
  std::size_t waiting_bytes_ = 0;
};

}  // namespace

void start_forward_scan(Service& service, std::shared_ptr<SearchThread> thread,
                        SearchRequest request, Done<SearchReply> done) {
  if (request.query.oldest_first) {
    return std::make_shared<OldestFirstScan>(service, std::move(thread), std::move(request),
                                             std::move(done))
        ->start();
  }
  std::make_shared<TopicScan>(service, std::move(thread), std::move(request), std::move(done))
      ->start();
}

}  // namespace varve::inline v0::stream
