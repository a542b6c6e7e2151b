// What only a Reader with ReadOptions::newest_first does; see detail::BackwardScan.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "read/reader_impl.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// A call that throws may have passed damage without reporting it.
struct RestartOnThrow {
  BackwardScan& scan;
  std::uint64_t top;
  bool returned = false;
  ~RestartOnThrow() {
    if (!returned) scan.move_to(top);
  }
};

}  // namespace
}  // namespace detail

[[gnu::flatten]] bool Reader::Impl::go_back() {
  detail::BackwardScan& back = *backward_;
  while (back.records.empty() || truncated() || !cursor_.step_back(back.records.back()))
    if (!load_older()) return false;
  // The previous frame, which the processor does not expect to be read next.
  const std::byte* const ahead = back.records.back() - detail::RecordCursor::ahead_bytes;
  __builtin_prefetch(ahead);
  __builtin_prefetch(ahead - 64);
  back.records.pop_back();
  back.top = next();
  return true;
}

std::optional<BatchView> Reader::Impl::go_back_by_batch() {
  std::vector<RecordView>& batch = backward_->batch;
  batch.clear();
  if (!go_back()) return std::nullopt;
  const RecordView& record = cursor_.frame().record;
  batch.push_back(record);
  for (auto& left = backward_->records; !left.empty() && cursor_.step_back(left.back());
       left.pop_back())
    batch.push_back(record);
  std::ranges::reverse(batch);
  backward_->top = batch.front().offset.value;
  const RecordView& last = batch.back();
  return BatchView{
      {batch.front().offset, last.offset + 1}, last.epoch, last.append_time, std::nullopt, batch};
}

bool Reader::Impl::has_older() const noexcept {
  const std::uint64_t start = core_->marks.start.load();
  const std::uint64_t floor =
      backward_->until.value_or(backward_->top < start ? backward_->start : start);
  return std::min(backward_->top, core_->visible_end(options_.visible)) > floor;
}

// Finds the records that come next. Returns false at the end, or after setting error_.
[[gnu::noinline]] bool Reader::Impl::load_older() {
  detail::BackwardScan& back = *backward_;
  if (back.records.empty() && !truncated()) back.top = std::min(back.top, back.passed_from);
  back.passed_from = offset_max.value;
  back.records.clear();
  detail::RestartOnThrow restart{back, back.top};
  // The records that were returned last may have read as zeros.
  Result<void> loaded = cursor_.check_frame();
  while (loaded && back.records.empty()) {
    loaded = see_top();
    if (!loaded) break;
    const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
    const std::uint64_t floor = std::max(start, back.until.value_or(0));
    if (back.top >= start) back.start = start;
    if (back.top <= floor) {
      // It ends at the log's start, unless that has passed it.
      const std::uint64_t wanted = back.until.value_or(back.start);
      if (back.top <= wanted) break;
      cursor_.move_to(back.top - 1);
      loaded = out_of_range(OffsetRange{{wanted}, {back.top}});
      break;
    }
    if (back.file.lock() != cursor_.segment().file()) back.frames.clear();
    while (!back.frames.empty() && back.frames.back().offset >= back.top) back.frames.pop_back();
    const std::uint64_t top = back.top;
    loaded = back.frames.empty() ? list_older_frames(floor) : pass_older_frame(floor);
    // What was found counts only if the log is still the same there.
    const bool was_trimmed = !loaded && loaded.error() == Errc::offset_out_of_range &&
                             core_->marks.start.load(std::memory_order_acquire) != start;
    if (!truncated() && !was_trimmed) continue;
    back.top = top;
    back.passed_from = offset_max.value;
    back.records.clear();
    loaded = {};
  }
  error_.reset();
  if (!loaded) set_error(loaded.error());
  restart.returned = true;
  return !back.records.empty();
}

// Makes sure that the records below the top are visible, and precede those that were returned.
Result<void> Reader::Impl::see_top() {
  detail::BackwardScan& back = *backward_;
  if (truncated()) back.frames.clear();
  if (back.is_visible) {
    cursor_.move_to(back.top);
    return check_truncations();
  }
  const bool over = is_over() && !core_->outlived.load();
  const auto visible_end = [&] { return core_->visible_end(options_.visible); };
  Result<void> refreshed;
  if (core_->refresher) {
    refreshed = core_->refresher->refresh_end();
    const std::uint64_t end = std::min(back.top, core_->marks.end.load(std::memory_order_acquire));
    if (end > visible_end()) VARVE_TRY(core_->refresher->sync_if_abandoned());
  }
  acknowledge_truncations();
  const std::uint64_t end = visible_end();
  // The newest records may be missing. After damage, the others are still to be read.
  const bool is_damaged = !refreshed && refreshed.error() == Errc::corrupt;
  if (back.top < end || (back.top == end && !is_damaged)) refreshed = {};
  if (!refreshed && !is_damaged) return refreshed;
  if (over && back.top > end) return Errc::closed;  // the newest records are unknown
  if (back.top > end) VARVE_TRY(check_complete(end));
  back.top = std::min(back.top, std::max(end, core_->marks.start.load(std::memory_order_acquire)));
  back.is_visible = true;
  return refreshed;
}

Result<void> Reader::Impl::list_older_frames(std::uint64_t floor) {
  detail::BackwardScan& back = *backward_;
  const std::uint64_t last = back.top - 1;
  cursor_.move_to(last);
  const auto listed = read_below_top([&]() -> Result<bool> {
    if (!cursor_.positioned()) return false;
    cursor_.list_frames(std::max(floor, (Offset{back.top} - back.span).value), back.frames);
    return true;
  });
  if (!listed.has_value() && listed.error() != Errc::corrupt) return listed.error();
  back.file = cursor_.segment().file();
  // Passing a segment that cannot be opened reports it.
  if (back.frames.empty()) back.frames.push_back({segment_floor(last)});
  // A list of this size takes little time, and lets the disk read ahead.
  constexpr std::uint64_t listed_bytes = 1u << 20;
  const std::uint64_t offsets = back.top - back.frames.front().offset;
  const bool may_grow = back.frames.back().position - back.frames.front().position < listed_bytes;
  back.span = may_grow ? std::min(offsets, offset_max.value / 2) * 2 : offsets / 2 + 1;
  return {};
}

// Passes the last frame below the top. The top moves past it if it has no records.
Result<void> Reader::Impl::pass_older_frame(std::uint64_t floor) {
  detail::BackwardScan& back = *backward_;
  const std::uint64_t from = std::max(floor, back.frames.back().offset);
  cursor_.move_to(from, back.frames.back());
  const auto passed = read_below_top([&]() -> Result<bool> {
    VARVE_TRY_ASSIGN(const bool found, cursor_.pass_frame(back.records));
    return found || at_until();
  });
  if (!passed.has_value()) {
    back.records.clear();
    if (passed.error() != Errc::corrupt || next() == from) return passed.error();
  }
  if (from < next() && next() < back.top) {  // it was not the last, so it is passed again later
    back.records.clear();
    back.frames.push_back({next()});
    return {};
  }
  (back.records.empty() ? back.top : back.passed_from) = from;
  return passed.has_value() ? Result<void>() : passed.error();
}

// The greatest start or end of a segment that is not above `offset`.
std::uint64_t Reader::Impl::segment_floor(std::uint64_t offset) const {
  if (list_->active && offset >= list_->active->segment.meta().base_offset)
    return list_->active->segment.meta().base_offset;
  const std::size_t before = list_->sealed.count_before(
      [&](const detail::SegmentMeta& meta) { return meta.base_offset <= offset; });
  if (before == 0) return 0;
  const detail::SegmentMeta meta = list_->sealed[before - 1];
  return offset < meta.end_offset ? meta.base_offset : meta.end_offset;
}

}  // namespace varve::inline v0
