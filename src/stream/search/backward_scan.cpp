// A search that begins with the newest records. A fetch only reads forwards, so each partition is
// read in windows: a window ends where the previous one began, and must fit into one fetch.
#include <algorithm>
#include <deque>
#include <utility>

#include "stream/search/scan_steps.hpp"
#include "stream/search/topic_scan.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::int64_t window_growth = 16;

// The batches of a fetch that begin before `end`.
struct WindowShape {
  std::int64_t begin = INT64_MAX;
  std::size_t bytes = 0;
  std::size_t largest_batch = 0;
  std::optional<std::int64_t> time{};  // the greatest timestamp of the first batch with records
};

WindowShape measure_window(Bytes batches, std::int64_t end) {
  WindowShape shape;
  while (const auto header = parse_batch_header(batches)) {
    if (header->base_offset >= end) break;
    shape.begin = std::min(shape.begin, header->base_offset);
    shape.bytes += header->size;
    shape.largest_batch = std::max(shape.largest_batch, header->size);
    if (!shape.time && header->count > 0 && !header->control()) shape.time = header->max_timestamp;
    batches = batches.subspan(header->size);
  }
  return shape;
}

// A partition that has offsets left.
struct BackwardLane : MergedCursor::Position {
  struct Waiting {
    SearchMatch match{};
    std::uint64_t records_before = 0;  // in its window
  };

  std::int64_t window_begin() const { return next - std::min(stride, next - begin); }

  // The window was too long. What begins at `reached` is left of it.
  void shorten(std::int64_t reached) {
    stride = std::max<std::int64_t>(std::min(next - reached, (next - window_begin()) / 2), 1);
  }

  void lengthen() { stride = std::min(stride, INT64_MAX / window_growth) * window_growth; }

  // Expects the next window to be as dense as this one, and to begin within a batch.
  void adapt(const WindowShape& shape, std::int64_t offsets) {
    fetch_bytes = std::min(2 * fetch_bytes, search_fetch_bytes);
    const double room =
        0.875 * static_cast<double>(fetch_bytes) - static_cast<double>(shape.largest_batch);
    const double growth =
        std::min(room / static_cast<double>(shape.bytes + 1), static_cast<double>(window_growth));
    stride = static_cast<std::int64_t>(
        std::clamp(growth * static_cast<double>(offsets), 1.0, static_cast<double>(INT32_MAX)));
  }

  std::int64_t stride = 1;  // the offsets of the next window
  std::size_t fetch_bytes = search_first_fetch_bytes;
  // Of the last window: the matches that wait for their turn, ascending, and the position after them.
  std::deque<Waiting> waiting{};
  std::uint64_t uncounted_records = 0;
  std::int64_t next_after = 0;
  std::int64_t time_after = 0;
};

class BackwardScan final : public ScanSteps {
 public:
  using ScanSteps::ScanSteps;

 private:
  void begin() override {
    open_merge([this](const Positions& positions) {
      for (const MergedCursor::Position& one : positions) lanes_.push_back({one});
      proceed();
    });
  }

  // Always continues in the partition that has got least far back in time.
  void proceed() {
    const auto latest = [](const BackwardLane& one) {
      return std::pair(one.next > one.begin, one.time);
    };
    for (;;) {
      lane_ = std::ranges::max_element(lanes_, {}, latest);
      if (lane_ == lanes_.end() || lane_->next == lane_->begin) return finish();
      if (scanner_.is_full()) return pause();
      if (lane_->waiting.empty()) break;
      deliver();
    }
    if (is_merge_spent(waiting_bytes_)) return pause();
    if (!has_time_range()) return fetch_window();
    find_time_range(lane_->partition, lane_->window_begin(), then(&BackwardScan::on_part_found));
  }

  void on_part_found(const TimeRangePart& part) {
    if (!part.status.ok()) return fail(lane_->partition, part.status);
    if (part.begin >= lane_->next) {
      return service_.send(DescribePartitions{{{query_.topic, lane_->partition}}},
                           then(&BackwardScan::skip_window));
    }
    if (part.end >= lane_->next) {
      lane_->stride = std::min(lane_->stride, lane_->next - part.begin);
      return fetch_window();
    }
    if (part.is_last) return fail_as_shortened(lane_->partition);
    if (part.end <= lane_->window_begin()) return pause();  // for a download
    lane_->shorten(part.end);
    proceed();
  }

  // The window is outside the time range, unless it has just been deleted.
  void skip_window(const std::vector<PartitionDescription>& described) {
    const PartitionDescription& now = described.front();
    if (!now.status.ok()) return fail(lane_->partition, now.status);
    drop_deleted(now.log_start_offset);
    pass_window();
  }

  void pass_window() {
    lane_->next = lane_->window_begin();
    lane_->lengthen();
    advanced_ = true;
    proceed();
  }

  void fetch_window() {
    fetch(lane_->partition, lane_->window_begin(), lane_->fetch_bytes,
          then(&BackwardScan::on_fetched));
  }

  void on_fetched(FetchResult& result) {
    FetchedPartition& fetched = result.front();
    const std::int64_t from = lane_->window_begin();
    drop_deleted(fetched.log_start_offset);
    if (from < lane_->begin) return proceed();
    if (const std::int64_t end = end_of_damage(fetched.status); end > from) {
      if (end < lane_->next) {
        lane_->shorten(end);
        return proceed();
      }
      add_gap(from, lane_->next, SearchGap::damaged);
      return pass_window();
    }
    // Retention may have passed during the fetch. Only the next one reports the new start.
    if (fetched.status.code == Errc::offset_out_of_range && !std::exchange(refetched_, true))
      return proceed();
    if (!fetched.status.ok() && fetched.status.code != Errc::offset_out_of_range)
      return fail(lane_->partition, fetched.status);
    if (!fetched.status.ok() || visible_end(fetched) < lane_->next)
      return fail_as_shortened(lane_->partition);
    if (fetched.batches.empty()) return pause();  // for a download
    scan_window(std::move(fetched), from);
  }

  void scan_window(FetchedPartition fetched, std::int64_t from) {
    BackwardLane& lane = *lane_;
    const WindowShape shape = measure_window(fetched.batches, lane.next);
    // A batch is fetched whole, so the window includes all of the first.
    const std::int64_t first = std::clamp(shape.begin, lane.begin, from);
    SearchCursor window{topic_id_, lane.partition, first, first, lane.next};
    lane.next_after = first;
    lane.time_after = shape.time.value_or(lane.time);

    // Records count once the cursor has passed them, because a later request may read them again.
    const std::uint64_t counted = std::exchange(reply_.scanned_records, 0);
    std::size_t bytes = 0;
    std::uint64_t left_out = 0;
    const Result<void> scanned = scanner_.scan(std::move(fetched), window, [&](SearchMatch match) {
      bytes += match.size_bytes();
      lane.waiting.push_back({std::move(match), reply_.scanned_records});
      // The older matches that no reply can hold are left to a later window.
      while (std::ssize(lane.waiting) > request_.matches_max ||
             (lane.waiting.size() > 1 && bytes > request_.match_bytes_max)) {
        const BackwardLane::Waiting& oldest = lane.waiting.front();
        bytes -= oldest.match.size_bytes();
        lane.next_after = oldest.match.offset + 1;
        lane.time_after = oldest.match.timestamp;
        left_out = oldest.records_before + 1;
        lane.waiting.pop_front();
      }
    });
    lane.uncounted_records = std::exchange(reply_.scanned_records, counted) - left_out;
    if (!scanned) return fail(lane.partition, to_status(scanned.error()));
    if (window.next <= from) return pause();
    if (window.next < window.end) {
      lane.waiting.clear();
      lane.shorten(window.next);
      return proceed();
    }
    for (BackwardLane::Waiting& one : lane.waiting) one.records_before -= left_out;
    waiting_bytes_ += bytes;
    lane.adapt(shape, lane.next - first);
    move_to_next_match();
    proceed();
  }

  void deliver() {
    SearchMatch& match = lane_->waiting.back().match;
    waiting_bytes_ -= match.size_bytes();
    scanner_.add(std::move(match));
    lane_->waiting.pop_back();
    move_to_next_match();
  }

  void move_to_next_match() {
    BackwardLane& lane = *lane_;
    std::uint64_t ahead = 0;
    lane.next = lane.next_after;
    lane.time = lane.time_after;
    if (!lane.waiting.empty()) {
      const BackwardLane::Waiting& newest = lane.waiting.back();
      lane.next = newest.match.offset + 1;
      lane.time = newest.match.timestamp;
      ahead = newest.records_before + 1;
    }
    reply_.scanned_records += std::exchange(lane.uncounted_records, ahead) - ahead;
    advanced_ = true;
  }

  void drop_deleted(std::int64_t start) {
    start = std::min(start, lane_->next);
    if (start <= lane_->begin) return;
    add_gap(lane_->begin, start, SearchGap::deleted);
    lane_->begin = start;
    advanced_ = true;
  }

  // Joins it to an adjacent one, since a range is found in several windows.
  void add_gap(std::int64_t from, std::int64_t until, std::string_view reason) {
    const auto adjacent = std::ranges::find_if(reply_.gaps, [&](const SearchGap& gap) {
      return gap.partition == lane_->partition && gap.reason == reason &&
             (gap.begin == until || gap.end == from);
    });
    if (adjacent == reply_.gaps.end())
      return reply_.gaps.push_back({lane_->partition, from, until, reason});
    adjacent->begin = std::min(adjacent->begin, from);
    adjacent->end = std::max(adjacent->end, until);
  }

  void pause() override { pause_merge(Positions(lanes_.begin(), lanes_.end())); }

  std::vector<BackwardLane> lanes_;
  std::vector<BackwardLane>::iterator lane_;  // the one that is being read
  std::size_t waiting_bytes_ = 0;
  bool refetched_ = false;
};

}  // namespace

void start_backward_scan(Service& service, std::shared_ptr<SearchThread> thread,
                         SearchRequest request, Done<SearchReply> done) {
  std::make_shared<BackwardScan>(service, std::move(thread), std::move(request), std::move(done))
      ->start();
}

}  // namespace varve::inline v0::stream
