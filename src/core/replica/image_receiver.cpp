#include "replica/image_receiver.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/store/encrypted_body.hpp"
#include "varve/detail/version/rewritten.hpp"

namespace varve::inline v0::detail {

Result<void> ImageReceiver::add(const ImageHead& head, Bytes part) {
  if (is_complete()) return bad_image("a part follows the last one");
  if (head.checkpoint) {
    if (head.first) checkpoint_.emplace(core_, *head.checkpoint);
    if (!checkpoint_) return bad_image("the first part of its checkpoint is missing");
    VARVE_TRY(checkpoint_->add(*head.checkpoint, part.subspan(image_head_bytes)));
    follows_checkpoint_ = checkpoint_->is_complete();
    return {};
  }
  if (checkpoint_ && !checkpoint_->is_complete()) return bad_image("its checkpoint is incomplete");
  return add_frames(head, part, std::exchange(follows_checkpoint_, false) || head.first);
}

Result<void> ImageReceiver::add_frames(const ImageHead& head, Bytes part, bool first) {
  MemorySource source;
  source.assign(part);
  const FrameReader frames(source, image_salt);
  for (Position at{image_head_bytes}; at.value < part.size(); at = state_->position) {
    if (!state_) {
      if (!first) return bad_image("its first frame is missing");
      VARVE_TRY_ASSIGN(const Frame frame, frames.read(at));
      state_ = SegmentState{at, frame.header.base_offset, frame.header.sequence};
    }
    state_->position = at;
    state_->newest_ms = no_time;
    SegmentWalk walk(frames, *state_);
    VARVE_TRY_ASSIGN(const Frame frame, walk.read());
    if (frame.state != FrameState::sealed) return bad_image(frame.what);
    walk.accept(frame);
    VARVE_TRY(add_frame(frame, walk.state()));
    state_ = walk.state();
  }
  return head.last ? finish(head, first) : Result<void>();
}

Result<void> ImageReceiver::add_frame(const Frame& frame, const SegmentState& after) {
  const FrameHeader& header = frame.header;
  if (header.is_control() && !header.is_entry()) {
    if (!parse_begin(frame)) return bad_image("it has an unexpected control frame");
    // Segments are named by their first offset, so each must cover one.
    const bool has_offsets = output_ && segments_.back().base_offset < header.base_offset;
    return has_offsets ? end_segment() : Result<void>();
  }
  if (!output_) VARVE_TRY(begin_segment(header));
  epoch_ = std::max(epoch_, header.epoch);
  if (is_encrypted(frame, core_.options.codecs)) {
    has_encrypted_frame_ = true;
    const auto& cipher = core_.options.cipher;
    if (const auto key = cipher ? key_name_of_body(*cipher, frame.body) : std::nullopt)
      add_key_name(key_names_, *key);
  }
  return output_->append(FrameFields::like(header, header.flags), frame.body, frame.count,
                         header.is_compacted() ? header.sync_lag : sync_lag_unknown,
                         after.newest_ms);
}

Result<void> ImageReceiver::begin_segment(const FrameHeader& first) {
  const SegmentHeader header = compacted_header(
      core_.log, core_.options, now_ms(core_.options.environment.get(), Precision::exact));
  SegmentMeta& meta = segments_.emplace_back();
  meta.id = header.id;
  meta.base_offset = first.base_offset;
  meta.base_sequence = first.sequence;
  meta.base_position = end_.next_position;
  meta.sealed = true;
  indexes_.push_back(std::make_unique<GrowingIndex>(core_.options.index_interval_bytes));
  VARVE_TRY_ASSIGN(file_, core_.storage->open(compact_name({meta.base_offset}), OpenMode::create));
  output_.emplace(*file_, header, indexes_.back().get());
  return output_->append(FrameFields::like(first, flag_control),
                         encode(BeginBody{meta.base_position, end_.segment_id, end_.segment_end}),
                         0, sync_lag_unknown, no_time);
}

Result<void> ImageReceiver::end_segment() {
  const SegmentState& at = *state_;
  VARVE_TRY(
      output_->append({at.next_offset, at.next_sequence, at.append_time_ms, epoch_, flag_control},
                      encode_end(), 0, sync_lag_unknown, no_time));
  VARVE_TRY(output_->finish());
  SegmentMeta& meta = segments_.back();
  meta.end_at({output_->position(), at.next_offset, at.next_sequence, at.append_time_ms,
               output_->newest_ms()});
  meta.replaced = Replaced{meta.end_position, meta.id, meta.end_position};
  end_ = {meta.end_offset,   meta.end_sequence, meta.next_position(),
          at.append_time_ms, meta.id,           meta.end_position};
  output_.reset();
  file_.reset();
  return {};
}

Result<void> ImageReceiver::finish(const ImageHead& head, bool first) {
  if (state_ && ReplicaPoint{state_->next_sequence, {state_->next_offset}} != head.end)
    return bad_image("its frames do not reach its end");
  if (!state_ && !first) return bad_image("it has no frames");
  if (output_ && segments_.back().base_offset < head.end.offset.value) {
    VARVE_TRY(end_segment());
  } else if (segments_.size() > 1) {
    return bad_image("its last segment has no records");
  } else {
    remove_segments();  // the log has no records, and starts at the end
  }
  if (checkpoint_) {
    const Offset offset{checkpoint_->meta().offset};
    const Offset stored = segments_.empty() ? head.end.offset : Offset{segments_[0].base_offset};
    if (offset < std::max({stored, Offset{head.start_offset}, head.prefix.offset}) ||
        offset > head.end.offset)
      return bad_image("its records do not continue its checkpoint");
  }
  end_.next_offset = head.end.offset.value;
  end_.next_sequence = head.end.index;
  // The manifest must not list a name that a power loss could remove.
  auto synced = keep_failure([&] { return core_.storage->sync_names(); });
  if (!synced) {
    core_.fail(synced.error());
    return synced;
  }
  head_ = head;
  if (checkpoint_) checkpoint_->keep();  // a failed installation may have listed it
  return {};
}

std::uint64_t ImageReceiver::start_offset() const noexcept {
  if (segments_.empty()) return end_.next_offset;
  return std::max(std::min(head_.start_offset, end_.next_offset), segments_.front().base_offset);
}

Result<void> ImageReceiver::name_files() {
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    const SegmentMeta& meta = segments_[i];
    const std::string name = compact_name({meta.base_offset});
    VARVE_TRY_ASSIGN(const bool named, take_name(*core_.storage, name, core_.log, meta));
    if (!named)
      return damage_error(name, "the received segment was deleted before it could be renamed");
    (void)store_index(*core_.storage, *indexes_[i], {meta.base_offset},
                      {core_.log, meta.id, meta.end_position});  // it can be rebuilt
  }
  return core_.storage->sync_names();
}

void ImageReceiver::remove_files() {
  if (checkpoint_ && is_complete()) (void)core_.storage->remove(checkpoint_->meta().name());
  checkpoint_.reset();
  remove_segments();
}

void ImageReceiver::remove_segments() {
  output_.reset();
  file_.reset();
  for (const SegmentMeta& meta : segments_)
    (void)core_.storage->remove(compact_name({meta.base_offset}));
  segments_.clear();
  indexes_.clear();
}

}  // namespace varve::inline v0::detail
