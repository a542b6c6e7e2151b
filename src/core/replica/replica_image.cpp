#include "replica/replica_image.hpp"

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "replica/image_checkpoint.hpp"
#include "replica/image_format.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"

namespace varve::inline v0::detail {
namespace {

// Keeps every segment mapped until it is read, so it sees one state of the log.
class MappedImage final : public ReplicaImage {
 public:
  MappedImage(std::deque<Segment> segments, const ImageHead& head)
      : segments_(std::move(segments)), head_(head) {}

  Result<std::vector<std::byte>> next(std::size_t bytes_max) override {
    ImagePartBuilder part;
    while (!head_.last && !part.is_full(bytes_max)) VARVE_TRY(copy_frame(part));
    auto bytes = std::move(part).finish(head_);
    head_.first = false;
    return bytes;
  }

  bool done() const noexcept override { return head_.last; }

 private:
  Result<void> copy_frame(ImagePartBuilder& part) {
    if (!cursor_ && !segments_.empty()) {
      cursor_.emplace(std::move(segments_.front()));
      segments_.pop_front();
    }
    if (!cursor_ || cursor_->state().next_sequence >= head_.end.index) {
      cursor_.reset();
      head_.last = true;
      return {};
    }
    VARVE_TRY_ASSIGN(const auto frame, cursor_->next());
    if (!frame) {
      cursor_.reset();
      return {};
    }
    part.add(FrameFields::like(frame->header, frame->header.flags), frame->body, frame->count,
             frame->header.sync_lag, cursor_->begins_segment(*frame));
    return cursor_->check_disk();
  }

  std::deque<Segment> segments_;
  std::optional<ContentCursor> cursor_{};
  ImageHead head_;
};

// Maps the segments of `list` that hold entries up to `end`. Nullopt: the log has changed them.
Result<std::optional<std::deque<Segment>>> map_segments(LogCore& core, const ReplicaReader& reader,
                                                        const SegmentList& list,
                                                        std::uint64_t end) {
  using Segments = std::optional<std::deque<Segment>>;
  Segments segments(std::in_place);
  for (const SegmentMeta& meta : list.sealed) {
    if (meta.base_sequence >= end) return segments;
    auto opened = Segment::open_without_index(*core.storage, meta, core.log);
    if (!opened && core.current.list()->find(meta.base_offset) != meta) return Segments();
    if (!opened) return missing_is_damage(opened.error(), meta.name());
    segments->push_back(*std::move(opened));
  }
  if (!list.active || (!segments->empty() && segments->back().meta().end_sequence >= end))
    return segments;
  auto last = reader.find({end - 1, {}});
  if (!last && last.error() != Errc::offset_out_of_range) return last.error();
  // Without sealed segments, the entry before `end` may precede the log's start.
  if (!last) return segments->empty() && reader.prefix_end().index < end ? segments : Segments();
  if (last->meta().id != list.active->segment.meta().id) return Segments();
  segments->push_back(*std::move(last));
  return segments;
}

}  // namespace

Result<std::unique_ptr<ReplicaImage>> make_replica_image(const std::shared_ptr<LogCore>& core,
                                                         const ReplicaReader& reader,
                                                         const ReplicaPoint& end) {
  const Error unavailable(Errc::offset_out_of_range,
                          "this replica has no image up to entry " + std::to_string(end.index));
  if (end.index == 0 || end.index > reader.end().index) return unavailable;
  for (int attempt = 0; attempt < attempts_beside_writer; ++attempt) {
    const auto list = core->current.list();
    VARVE_TRY_ASSIGN(auto segments, map_segments(*core, reader, *list, end.index));
    ImageHead head{true, false, core->marks.start.load(), reader.prefix_end(), end};
    // Last, so that it includes every record that was missing above.
    VARVE_TRY_ASSIGN(auto checkpoint, CheckpointCursor::open(core));
    if (checkpoint && checkpoint->meta().offset > end.offset.value) return unavailable;
    // Compaction may have deleted records because of later ones that the image would not have.
    if (core->needed_entry.load() > end.index || head.prefix.index > end.index) return unavailable;
    if (!segments) continue;
    head.first = !checkpoint;
    std::unique_ptr<ReplicaImage> records =
        std::make_unique<MappedImage>(*std::move(segments), head);
    if (!checkpoint) return records;
    return image_with_checkpoint(std::move(checkpoint), std::move(records));
  }
  return Error(std::make_error_code(std::errc::device_or_resource_busy),
               "the segments keep changing; try again");
}

}  // namespace varve::inline v0::detail
