// The image of a log that is not replicated. Each frame becomes one entry, except that frames which
// lack records, and all before them, form the compacted prefix.
#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "replica/image_checkpoint.hpp"
#include "replica/image_format.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/replay/replay.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {
namespace {

class PlainImage final : public ReplicaImage {
 public:
  PlainImage(std::shared_ptr<StorageBackend> storage, std::unique_ptr<StorageLock> lock,
             const Recovered& log)
      : storage_(std::move(storage)), lock_(std::move(lock)), log_(log.manifest.log) {
    for (const SegmentMeta& meta : log.manifest.segments)
      if (meta.sealed) segments_.push_back(meta);
    for (const TailSegment& segment : log.sealed_tail) segments_.push_back(segment.meta);
    if (log.active) segments_.push_back(log.active->meta);
    std::erase_if(segments_, [&](const SegmentMeta& meta) {
      return meta.end_offset <= std::max(meta.base_offset, log.manifest.start_offset);
    });
    head_.first = !log.manifest.checkpoint;
    head_.start_offset = log.manifest.start_offset;
    head_.end = {1, {log.end.next_offset}};
  }

  Result<std::vector<std::byte>> next(std::size_t bytes_max) override {
    ImagePartBuilder part;
    while (!head_.last && !part.is_full(bytes_max))
      if (const auto copied = copy_frame(part); !copied) return in_log(*storage_, copied.error());
    auto bytes = std::move(part).finish(head_);
    head_.first = false;
    return bytes;
  }

  bool done() const noexcept override { return head_.last; }

 private:
  Result<void> copy_frame(ImagePartBuilder& part) {
    if (!cursor_) {
      head_.last = segments_.empty();
      if (head_.last) return {};
      VARVE_TRY_ASSIGN(Segment segment,
                       Segment::open_without_index(*storage_, segments_.front(), log_));
      segments_.pop_front();
      cursor_.emplace(std::move(segment));
    }
    VARVE_TRY_ASSIGN(const auto frame, cursor_->next());
    if (!frame) {
      cursor_.reset();
      return {};
    }
    const std::uint64_t end_offset = cursor_->state().next_offset;
    if (end_offset <= std::max(frame->header.base_offset, head_.start_offset)) return {};
    epoch_ = std::max(epoch_, frame->header.epoch);
    Result<void> added;
    if (frame->count == 0)
      add_empty(part, *frame, end_offset);
    else
      added = add_records(part, *frame);
    VARVE_TRY(cursor_->check_disk());
    return added;
  }

  // For offsets that compaction has emptied or salvage has skipped.
  void add_empty(ImagePartBuilder& part, const Frame& frame, std::uint64_t end_offset) {
    body_.assign(compacted_prefix_bytes, std::byte{0});
    store_le(body_.data(), std::uint64_t{1});
    store_le(body_.data() + 8, no_time);
    if (time_ms_ == no_time) time_ms_ = frame.header.append_time_ms;
    for (std::uint64_t offset = frame.header.base_offset; offset < end_offset;) {
      const std::uint64_t span = std::min(end_offset - offset, compacted_span_max);
      part.add({offset, head_.end.index++, time_ms_, epoch_, flag_compacted}, body_, 0,
               static_cast<std::uint32_t>(span), cursor_->begins_segment(frame));
      offset += span;
    }
    head_.prefix = {head_.end.index, {end_offset}};
  }

  Result<void> add_records(ImagePartBuilder& part, const Frame& frame) {
    const FrameHeader& header = frame.header;
    const Bytes body = header.is_compressed() ? frame.body : with_base_time(frame);
    const auto prefix = parse_compressed_prefix(body, frame.count);
    if (!prefix)
      return advised({Errc::corrupt, "the frame at offset " + std::to_string(header.base_offset) +
                                         " changed while it was read"},
                     "; run `varve verify`");
    // Replicas never store an entry before its base time; see EntryFrame.
    time_ms_ = std::max({time_ms_, header.append_time_ms, prefix->base_time_ms});
    const auto flags = static_cast<std::uint8_t>(header.flags | flag_compressed);
    part.add({header.base_offset, head_.end.index++, time_ms_, epoch_, flags}, body, frame.count,
             header.sync_lag, cursor_->begins_segment(frame));
    if (header.is_compacted()) head_.prefix = {head_.end.index, {frame.end_offset()}};
    return {};
  }

  // Returns the body in the layout of an entry, whose timestamps do not depend on its append time.
  Bytes with_base_time(const Frame& frame) {
    body_.assign(compressed_prefix_bytes, std::byte{0});
    body_.insert(body_.end(), frame.body.begin(), frame.body.end());
    if (frame.header.is_compacted())  // it takes one sequence number from now on
      store_le(body_.data() + compressed_prefix_bytes, std::uint64_t{1});
    if (frame.state == FrameState::open) add_table(frame.body);
    store_compressed_prefix(
        body_.data(),
        {std::nullopt, static_cast<std::uint32_t>(body_.size() - compressed_prefix_bytes),
         frame.header.append_time_ms, cursor_->state().newest_ms});
    return body_;
  }

  // A frame that a crash left open has no table of record ends.
  void add_table(Bytes records) {
    std::vector<std::uint32_t> ends;
    for (Bytes left = records; !left.empty() && skip_record(left, 0);)
      ends.push_back(static_cast<std::uint32_t>(records.size() - left.size()));
    body_.resize(compressed_prefix_bytes + body_size(records.size(), ends.size()));
    put_ends(body_.data() + compressed_prefix_bytes + records.size(), ends);
  }

  const std::shared_ptr<StorageBackend> storage_;
  const std::unique_ptr<StorageLock> lock_;
  const LogId log_;
  std::deque<SegmentMeta> segments_{};
  std::optional<ContentCursor> cursor_{};
  ImageHead head_{};
  std::int64_t time_ms_ = no_time;
  std::uint32_t epoch_ = 1;
  std::vector<std::byte> body_{};
};

Result<std::unique_ptr<ReplicaImage>> open_plain_image(std::shared_ptr<StorageBackend> storage) {
  Options options;
  options.create = false;
  VARVE_TRY(check_place(*storage, options));
  VARVE_TRY_ASSIGN(auto lock, storage->lock());
  VARVE_TRY(replay_journal(*storage, nullptr));
  VARVE_TRY_ASSIGN(const Recovered log, recover_for_reading(*storage, options));
  if (log.manifest.replicated) return Error(Errc::invalid_argument, "the log is already a replica");
  if (!log.report.lost.empty())
    return advised(to_error(log.report.lost.front()), "; run `varve salvage` first",
                   Advice::restore);
  const auto core = detail::new_shared<LogCore>(storage, log.manifest.log, options);
  core->current.publish(nullptr, detail::new_shared<LogVersion>(LogVersion::of(log.manifest, {})));
  VARVE_TRY_ASSIGN(auto checkpoint, CheckpointCursor::open(core));
  std::unique_ptr<ReplicaImage> records =
      std::make_unique<PlainImage>(std::move(storage), std::move(lock), log);
  if (!checkpoint) return records;
  return image_with_checkpoint(std::move(checkpoint), std::move(records));
}

}  // namespace
}  // namespace varve::inline v0::detail

namespace varve::inline v0 {

Result<std::unique_ptr<ReplicaImage>> image_of_plain_log(
    const std::shared_ptr<StorageBackend>& storage) {
  if (!storage) return Error(Errc::invalid_argument, "image_of_plain_log: the storage is null");
  auto image = detail::open_plain_image(storage);
  if (!image) return detail::in_log(*storage, image.error());
  return image;
}

}  // namespace varve::inline v0
