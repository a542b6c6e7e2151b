#include "varve/reader.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "read/reader_impl.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/encrypted_body.hpp"

namespace varve::inline v0 {

using namespace detail;

namespace {

// Who opened the log since it was closed here may have replaced segments, or removed them: takes
// those that hold what was known.
Result<void> follow_successors(LogCore& core) {
  VARVE_TRY_ASSIGN(const auto manifest, load_manifest(*core.storage));
  if (!manifest || manifest->log != core.log) return {};
  const auto base = core.current.get();
  const std::vector<SegmentMeta> before = base->segments->sealed.all();
  const std::uint64_t end = before.empty() ? 0 : before.back().end_offset;
  std::vector<SegmentMeta> now;
  for (const SegmentMeta& meta : manifest->segments)
    if ((meta.sealed || manifest->clean) && meta.base_offset < end) now.push_back(meta);
  // Of a log that was not closed the manifest knows only the first ones as sealed.
  const std::uint64_t known_end = now.empty() ? 0 : now.back().end_offset;
  for (const SegmentMeta& meta : before)
    if (meta.base_offset >= known_end && meta.end_offset > manifest->start_offset)
      now.push_back(meta);
  const auto same = [](const SegmentMeta& a, const SegmentMeta& b) {
    return a.id == b.id && a.end_position == b.end_position;  // replicas take entries back
  };
  if (std::equal(now.begin(), now.end(), before.begin(), before.end(), same)) return {};
  auto facts = std::make_shared<ManifestFacts>(*base->facts);
  facts->start_offset = std::max(facts->start_offset, manifest->start_offset);
  auto list = std::make_shared<SegmentList>(SegmentList{SegmentTable(now), base->segments->active});
  // If that is refused, another reader has just done the same.
  core.current.publish(base.get(), std::make_shared<LogVersion>(LogVersion{facts, list}));
  return {};
}

// Looks for newer segments than those that are listed.
Result<void> look_again(LogCore& core) {
  if (core.closed.load()) return follow_successors(core);
  return core.refresher ? core.refresher->refresh_structure() : Result<void>();
}

}  // namespace

// ---- where to read -----------------------------------------------------------------------------

// Updates what is visible, and the list of segments with it. Returns whether `next` can be read.
Result<bool> Reader::Impl::see() {
  Result<void> refreshed;
  if (core_->refresher) refreshed = core_->refresher->refresh();
  agreed_ = core_->marks.committed.load(std::memory_order_acquire);
  // The list after the mark: it then holds the segment of every offset below the mark.
  const std::uint64_t end = core_->visible_end(options_.visible);
  if (core_->current.list_number() != version_) {
    version_ = core_->current.list_number();
    list_ = core_->current.list();
    // It may be sealed now, or end elsewhere, for replicas take entries back: look again.
    if (in_segment_ && (in_active_ || core_->replicated)) leave_segment();
  }
  visible_ = options_.until ? std::min(end, options_.until->value) : end;
  if (next < visible_) return true;
  if (!refreshed) return refreshed.error();  // only now: what is known is readable all the same
  const std::uint64_t log_end = core_->marks.end.load(std::memory_order_acquire);
  if (next > log_end && (!options_.until || next < options_.until->value)) return out_of_range();
  return false;
}

// Whether there is something to read. An error: it is not what was asked for.
Result<bool> Reader::Impl::look() {
  VARVE_TRY(check_truncations());
  // What is in the segment that it holds can be read, whatever the log has forgotten since.
  if (in_segment_ && next < visible_) return true;
  VARVE_TRY_ASSIGN(const bool there, see());
  if (next < core_->marks.start.load(std::memory_order_acquire)) return out_of_range();
  return there;
}

// Discards what is cached about the log after its suffix was truncated. Returns where that was.
std::uint64_t Reader::Impl::forget_truncated() noexcept {
  leave_segment();
  stop = visible_ = 0;
  return core_->truncations.lowest_since(truncations_seen);
}

// Fails if the reader is past a truncation, because the records that follow would not continue those that it returned.
Result<void> Reader::Impl::check_truncations() {
  if (truncated()) {
    const std::uint64_t end = forget_truncated();
    if (end < next) truncated_at_ = std::min(end, truncated_at_.value_or(end));
    if (reading_ && !truncated_at_) reading_->move_to(truncations_seen);
  }
  if (!truncated_at_) return {};
  return Error(Errc::offset_out_of_range,
               "the log was truncated at offset " + std::to_string(*truncated_at_) +
                   " while the reader was at " + std::to_string(next) + "; seek to continue");
}

Error Reader::Impl::out_of_range() const {
  const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
  const std::uint64_t end = core_->marks.end.load(std::memory_order_acquire);
  return detail::range_error("offset " + std::to_string(next) + " is not in [" +
                                 std::to_string(start) + ", " + std::to_string(end) +
                                 "); seek to an offset that the log holds",
                             {{start}, {end}});
}

void Reader::Impl::leave_segment() noexcept { in_frame_ = in_segment_ = false; }

// What faulted stays unreadable in that mapping, but its medium may be well again by the next call.
// That one looks for the segment anew.
void Reader::Impl::leave_faulted() noexcept {
  if (!file_ || !file_->mapping->faulted()) return;
  leave_segment();
  visible_ = 0;
}

// Enters the segment that holds next, near it.
Result<void> Reader::Impl::enter_segment() {
  if (next < core_->marks.start.load(std::memory_order_acquire)) return out_of_range();
  // Whoever seeks about often stays in the segment.
  if (!frames_ || next < segment_base_ || next >= end_offset_ || entered_version_ != version_ ||
      file_->mapping->faulted())
    VARVE_TRY(open_segment());
  const auto [entry, after] = index_.around(Offset{next});
  if (entry && entry->position >= segment_header_bytes && entry->position < end_position_.value &&
      entry->position % frame_alignment == 0) {
    position_ = {entry->position};
    expected_ = entry->offset;
    from_index_ = true;
    if (after) prefetch_between(*entry, *after);
  } else {
    start_of_segment();
  }
  in_segment_ = true;
  in_frame_ = false;
  return {};
}

// What the list names may have been replaced since it was made. Whether there is another by now;
// then it is taken.
Result<bool> Reader::Impl::renew_list(const Error& error) {
  if (error != Errc::corrupt && !is_missing(error)) return false;
  VARVE_TRY(look_again(*core_));
  if (core_->current.list_number() == version_) return false;
  version_ = core_->current.list_number();
  list_ = core_->current.list();
  return true;
}

Result<void> Reader::Impl::open_segment() {
  // The list may now end below visible_, where a writer is at work. without_truncation() retries.
  if (truncated()) return Errc::offset_out_of_range;
  frames_.reset();  // until all else is there: memory may run out on the way
  file_.reset();
  index_ = {};
  if (list_->active && next >= list_->active->base_offset) {
    const ActiveView& active = *list_->active;
    file_ = active.file;
    end_position_ = {file_->mapping->size()};
    end_offset_ = offset_max.value;
    index_ = Index(active.index);
    segment_base_ = active.base_offset;
    in_active_ = true;
  } else {
    const std::optional<SegmentMeta> meta = recent_.find(*list_, version_, next);
    if (!meta) return lose_missing();
    auto opened = core_->segments.open(*meta);
    if (!opened) {
      VARVE_TRY_ASSIGN(const bool renewed, renew_list(opened.error()));
      if (next < core_->marks.start.load(std::memory_order_acquire)) return out_of_range();
      if (renewed) return open_segment();
      const Error error = missing_is_damage(opened.error(), meta->name());
      if (error != Errc::corrupt) return error;
      return lose(error.context(), next, meta->end_offset);
    }
    std::tie(file_, index_) = std::move(*opened).take_parts();
    end_position_ = {meta->end_position};
    end_offset_ = meta->end_offset;
    segment_base_ = meta->base_offset;
    in_active_ = false;
  }
  std::string name = source_ ? std::move(*source_).take_name() : std::string();
  name = file_->name;
  source_.emplace(*file_->mapping, end_position_, in_active_ ? nullptr : file_->populated.get(),
                  std::move(name));
  if (in_active_ && sized_version_ != version_) VARVE_TRY(update_file_size());
  if (in_active_) source_->set_limit(active_limit_);
  frames_.emplace(*source_, file_->header.salt);
  entered_version_ = version_;
  return {};
}

// Moves over offsets without records, as far as they are visible. Where a log was closed here its
// segments may since have been compacted into one that reaches further than it did.
void Reader::Impl::skip_to(std::uint64_t offset) noexcept {
  next = std::max(next, std::min(offset, visible_));
}

void Reader::Impl::start_of_segment() noexcept {
  position_ = {segment_header_bytes};
  expected_ = segment_base_;
  from_index_ = false;
}

// ---- frames ------------------------------------------------------------------------------------

// Enters the frame at position_. False: there was nothing to read in it, and the caller goes on
// from where the reader stands now.
Result<bool> Reader::Impl::enter_frame() {
  if (position_ >= end_position_) {
    // The list of segments is no older than visible_: no other segment has what is missing here.
    const std::uint64_t known_end = in_active_ ? visible_ : end_offset_;
    leave_segment();
    if (expected_ < known_end)
      return lose(position_, position_, known_end, "records are missing at its end");
    if (!in_active_) skip_to(end_offset_);  // its last offsets may have no records
    return false;
  }
  VARVE_TRY_ASSIGN(Frame frame, frames_->read(position_));
  if (!frame.good() && in_active_) {  // its file may have grown since it was last looked at
    VARVE_TRY(update_file_size());
    VARVE_TRY_ASSIGN(frame, frames_->read(position_));
  }
  const bool fleeting = is_fleeting();
  if (frame.good() && frame.header.base_offset == expected_ && (!fleeting || copy_body(frame))) {
    if (next < expected_) {  // what is before it has no records any more
      skip_to(expected_);
      if (next >= visible_) return false;
    }
    if (!in_active_ || frame.state == FrameState::sealed) return enter_whole_frame(frame);
    if (next < expected_ + frame.count) return enter_growing_frame(frame);
    frame.what = "records are missing from an open frame";
  } else if (frame.good()) {
    frame.what = "its offsets do not continue those of the frame before it";
  }
  // The zeros that stand for what a medium does not give are no damage.
  VARVE_TRY(check_medium());
  if (from_index_) {  // the index is only a hint: look for yourself
    start_of_segment();
    return false;
  }
  return fleeting ? taken_back() : pass_damage(frame);
}

// Whether the replicas had not agreed on what comes next when it was looked up. By now they may
// have taken it back, and agreed on what they wrote over it.
bool Reader::Impl::is_fleeting() const noexcept {
  return core_->replicated && options_.visible == Visible::appended && expected_ >= agreed_;
}

// Whoever reads what may be written over gets a copy. False: it was already.
bool Reader::Impl::copy_body(Frame& frame) {
  copied_.assign(frame.body.begin(), frame.body.end());
  frame.body = copied_;
  return frame.state == FrameState::sealed && checksum(copied_) == frame.header.body_check;
}

// Where to go on is known when the log ends where it should.
Error Reader::Impl::taken_back() {
  leave_segment();
  visible_ = 0;
  return {Errc::offset_out_of_range,
          "offset " + std::to_string(next) +
              " was overwritten by a new leader; continue from high_watermark()"};
}

// A frame that its writer may still be filling. What it holds now is verified, and stays.
Result<bool> Reader::Impl::enter_growing_frame(const Frame& frame) {
  from_index_ = false;
  take_header(frame.header);
  rest = frame.body;
  frame_count_ = frame.count;
  growing_.emplace(frame);
  in_frame_ = true;
  return true;
}

// Takes in what a growing frame has got since it was last looked at. There is more to see: if not
// in this frame, then it was sealed, and others follow.
Result<void> Reader::Impl::grow() {
  VARVE_TRY_ASSIGN(const auto growth, growing_->grow(*source_));
  if (growth && growth->count > 0) {
    rest = growth->records;
    frame_count_ += growth->count;
    return {};
  }
  rewind_frame();
  return {};
}

// The file of the active segment grows; a mapping of it is longer than that.
Result<void> Reader::Impl::update_file_size() {
  VARVE_TRY_ASSIGN(const std::uint64_t size, file_->file->size());
  active_limit_ = std::min(end_position_, Position{size});
  sized_version_ = version_;
  source_->set_limit(active_limit_);
  return {};
}

// Decrypts or decompresses a frame. What is wrong with its bytes is lost like other damage; what
// only fails now, for want of the key, the codec or memory, still comes next.
template <class Step>
auto Reader::Impl::unpack(const Frame& frame, const Step& step) -> decltype(step()) {
  position_ = frame.position;
  expected_ = frame_base_;
  auto unpacked = step();
  if (!unpacked && unpacked.error() != Errc::corrupt) return unpacked;
  position_ = frame.end();
  expected_ = frame.end_offset();
  if (unpacked) return unpacked;
  VARVE_TRY(check_medium());
  return lose(unpacked.error().context(), std::max(next, frame_base_), expected_);
}

Result<bool> Reader::Impl::enter_whole_frame(const Frame& frame) {
  from_index_ = false;
  position_ = frame.end();
  expected_ = frame.end_offset();
  if (frame.header.is_control()) {
    if (const auto gap = parse_gap(frame)) {
      expected_ = gap->next_offset;
      skip_to(expected_);
    } else if (control_kind(frame) == ControlKind::segment_end) {
      position_ = end_position_;  // nothing comes after it
    }
    return false;
  }
  take_header(frame.header);
  frame_count_ = frame.count;
  growing_.reset();
  if (next >= expected_) return false;  // all before what is wanted
  NativeBody native{frame.body, frame.header.append_time_ms};
  if (frame.header.is_compressed()) [[unlikely]] {
    const Options& options = core_->options;
    const auto decrypt = [&] {
      return decrypt_frame(frame, file_->name, options.codecs, options.cipher.get(), decrypted_);
    };
    VARVE_TRY_ASSIGN(const Frame plain, unpack(frame, decrypt));
    encoded_ = verbatim_batch(plain, options.codecs);
    if (encoded_ && encoded_->encoded->codec == verbatim_) return false;
    const auto decompress = [&] {
      return native_body(plain, file_->name, options.codecs, unpacked_);
    };
    VARVE_TRY_ASSIGN(native, unpack(frame, decompress));
    base_time_ms_ = native.base_time_ms;
  }
  rest = native.bytes;
  if (frame.state == FrameState::sealed) {
    const auto body = FrameRecords::parse(frame, native);
    if (!body) return damaged_record(frame.position);
    if (!body->dense() && !enter_sparse_frame(frame, native)) return damaged_record(frame.position);
    rest = body->records();
    if (next > frame_base_) {
      frame_index_ = body->first_from(next);
      if (frame_index_ == frame_count_) return false;  // none is left from there on
      const auto from = body->from(frame_index_);
      if (!from) return damaged_record(frame.position);
      rest = *from;
    }
  }
  frame_position_ = frame.position;
  in_frame_ = true;
  return true;
}

// Enters a frame that lacks records for some of its offsets; false if it is damaged. It is parsed a
// second time here, so that for all other frames what was parsed need not be stored in the Reader,
// but stays in registers.
bool Reader::Impl::enter_sparse_frame(const Frame& frame, const NativeBody& native) {
  const auto records = FrameRecords::parse(frame, native);
  if (!records) return false;  // the mapped bytes have changed
  if (frame.count > 0 && records->offset_of(frame.count - 1) >= expected_) return false;
  sparse_ = records;
  return true;
}

void Reader::Impl::take_header(const FrameHeader& header) noexcept {
  frame_base_ = header.base_offset;
  frame_index_ = 0;
  frame_check_ = header.body_check;
  sliced_ = false;
  sparse_.reset();
  frame_position_ = position_;
  record.epoch = {header.epoch};
  record.append_time = Timestamp(std::chrono::milliseconds(header.append_time_ms));
  base_time_ms_ = header.append_time_ms;
}

// The frame was good when it was begun; since then its medium may have failed, or the file been cut
// short.
Result<void> Reader::Impl::check_medium() const {
  if (!file_->mapping->faulted()) return {};
  return Error(
      std::make_error_code(std::errc::io_error),
      file_->name + ": the file could not be read; check the disk, then run `varve verify`");
}

// Takes the next record of the frame. False if there is none left in it.
Result<bool> Reader::Impl::take_record() {
  if (frame_index_ == frame_count_) {
    VARVE_TRY(check_medium());
    if (growing_) {
      VARVE_TRY(grow());
    } else if (sliced_) {
      rewind_frame();
    } else {
      in_frame_ = false;
    }
    return false;
  }
  const std::uint64_t offset =
      sparse_ ? sparse_->offset_of(frame_index_) : frame_base_ + frame_index_;
  if (offset >= visible_) {  // it comes after offsets without records: is it to be seen, too?
    next = std::max(next, visible_);
    return false;
  }
  if (!decode_record(rest, base_time_ms_, record)) {
    in_frame_ = false;
    return damaged_record(frame_position_);
  }
  VARVE_TRY(check_medium());
  record.offset = {offset};
  ++frame_index_;
  return true;
}

// ---- damage ------------------------------------------------------------------------------------

// Tells of lost offsets and moves after them.
Error Reader::Impl::lose(std::string text, std::uint64_t first, std::uint64_t resume_offset) {
  const std::string consequence =
      "; offsets [" + std::to_string(first) + ", " + std::to_string(resume_offset) +
      (core_->replicated ? ") are unreadable on this replica until another one supplies them"
                         : ") are lost");
  const Error lost = detail::make_error(Errc::corrupt, std::move(text) + consequence,
                                        {.consequence_bytes = consequence.size()});
  Error error =
      detail::advised(detail::with_damage(lost, {{first}, {resume_offset}}),
                      core_->replicated ? "" : "; restore a backup or run `varve salvage`",
                      detail::Advice::restore);
  core_->damaged_end.store(first + 1, std::memory_order_relaxed);
  next = std::max(next, resume_offset);
  return error;
}

Error Reader::Impl::lose(Position begin, Position end, std::uint64_t resume_offset,
                         const char* what) {
  std::string text = file_->name + " at " + std::to_string(begin.value) + ": " + what;
  if (end > begin) text += ", " + std::to_string(end - begin) + " bytes unreadable";
  return lose(std::move(text), std::max(next, expected_), resume_offset);
}

// next is in the log, but in none of its segments.
Error Reader::Impl::lose_missing() {
  const SegmentTable& sealed = list_->sealed;
  const std::size_t before =
      sealed.count_before([&](const SegmentMeta& meta) { return meta.base_offset <= next; });
  if (before < sealed.size()) {
    const SegmentMeta after = sealed[before];
    return lose(after.name() + ": records before it are missing", next, after.base_offset);
  }
  if (list_->active && list_->active->base_offset > next)
    return lose(list_->active->file->name + ": records before it are missing", next,
                list_->active->base_offset);
  const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
  if (next >= start && next < visible_) {
    const Offset base{sealed.empty() ? start : sealed[sealed.size() - 1].end_offset};
    return lose(segment_name(base) + ": it is missing, or cannot be read", next, visible_);
  }
  return out_of_range();
}

Error Reader::Impl::damaged_record(Position frame) {
  if (auto medium = check_medium(); !medium) return medium.error();
  const std::uint64_t first = sparse_ && frame_index_ < frame_count_
                                  ? sparse_->offset_of(frame_index_)
                                  : frame_base_ + frame_index_;
  return lose(
      file_->name + " at " + std::to_string(frame.value) + ": a record in the frame is malformed",
      first, expected_);
}

// Finds what comes after a frame that is not what it should be.
Result<bool> Reader::Impl::pass_damage(const Frame& frame) {
  const std::uint64_t known_end = in_active_ ? visible_ : end_offset_;
  Position resume = end_position_;
  std::uint64_t resume_offset = known_end;
  if (frame.header_valid && frame.header.base_offset == expected_) {  // the body alone is damaged
    resume = frame.end();
    resume_offset = frame.end_offset();
  } else {
    // A good frame that begins later is itself what comes next.
    const bool later = frame.good() && frame.header.base_offset > expected_;
    const Position from = later ? position_ : position_ + frame_alignment;
    VARVE_TRY_ASSIGN(const auto found, frames_->probe(from, end_position_));
    if (found && found->header.base_offset >= expected_ && found->header.base_offset <= known_end) {
      resume = found->position;
      resume_offset = found->header.base_offset;
    }
  }
  const Position begin = position_;
  const bool wanted = resume_offset > next;
  std::optional<Error> loss;
  const char* what =
      frame.state == FrameState::blank ? "zeros where a frame should be" : frame.what;
  if (wanted) loss = lose(begin, resume, resume_offset, what);
  position_ = resume;
  expected_ = resume_offset;
  if (resume == end_position_) leave_segment();
  if (loss) return *std::move(loss);
  return false;
}

// ---- the cursor --------------------------------------------------------------------------------

Result<bool> Reader::Impl::step() {
  if (stop != 0) {  // take() has gone on since
    frame_index_ = static_cast<std::uint32_t>(next - frame_base_);
    stop = 0;
  }
  for (;;) {
    if (next >= visible_) {
      if (in_frame_) VARVE_TRY(check_medium());  // under the records that were handed out last
      VARVE_TRY_ASSIGN(const bool more, see());
      if (!more) return false;
    }
    if (in_frame_) {
      VARVE_TRY_ASSIGN(const bool taken, take_record());
      if (!taken) continue;
      if (record.offset.value < next) continue;  // before what was asked for
      next = record.offset.value + 1;
      // take() counts offsets, so that it serves frames with a record for each only, and leaves all
      // but key and value as they are.
      const bool plain =
          record.headers.empty() && record.timestamp.time_since_epoch().count() == base_time_ms_;
      stop = sparse_ || !plain ? 0 : std::min(frame_base_ + frame_count_, visible_);
      return true;
    }
    if (!in_segment_) VARVE_TRY(enter_segment());
    VARVE_TRY(slice_records_ != 0 ? enter_frame_near() : enter_frame());
  }
}

Reader::Reader(std::unique_ptr<Impl> impl) noexcept
    : impl_(std::move(impl)), cursor_(impl_.get()) {}
Reader::Reader(Reader&& other) noexcept
    : impl_(std::move(other.impl_)), cursor_(std::exchange(other.cursor_, nullptr)) {}
Reader& Reader::operator=(Reader&& other) noexcept {
  impl_ = std::move(other.impl_);
  cursor_ = std::exchange(other.cursor_, nullptr);
  return *this;
}
Reader::~Reader() = default;

bool Reader::go_on() {
  WayBack back{*this, next_offset()};
  auto moved = impl_->without_truncation([&] { return impl_->step(); });
  if (moved.has_value()) {
    impl_->error_.reset();
    if (!*moved && impl_->name_) impl_->release_segment();
  } else {
    impl_->error_ = in_log(*impl_->core_->storage, moved.error());
    if (impl_->name_) impl_->note_damage(back.to);
    impl_->leave_faulted();
  }
  back.answered = true;
  return moved.has_value() && *moved;
}

Result<std::optional<RecordView>> Reader::next() & {
  const Offset from = next_offset();
  if (advance()) return std::optional<RecordView>(impl_->record);
  if (!impl_->error_) return std::optional<RecordView>();
  WayBack back{*this, from};
  Result<std::optional<RecordView>> lost = *impl_->error_;
  impl_->note_reported();
  back.answered = true;
  return lost;
}

Result<void> Reader::status() const {
  if (!impl_->error_) return {};
  impl_->note_reported();
  return *impl_->error_;
}

void Reader::seek(Offset offset) noexcept {
  if (impl_->truncated()) impl_->forget_truncated();
  impl_->truncated_at_.reset();
  if (impl_->reading_) impl_->reading_->move_to(impl_->truncations_seen);
  impl_->next = offset.value;
  impl_->stop = 0;
  impl_->slice_records_ = 1;
  impl_->verbatim_.reset();  // if next_batch() threw
  if (impl_->error_) impl_->error_.reset();
  impl_->leave_segment();
}

Offset Reader::next_offset() const noexcept { return {impl_->next}; }

Result<bool> Reader::wait(std::chrono::milliseconds timeout) {
  Impl& reader = *impl_;
  // After damage there may be more. All else still comes next.
  if (reader.error_ && *reader.error_ != Errc::corrupt) return *reader.error_;
  if (reader.options_.until && reader.next >= reader.options_.until->value) return false;
  const auto there = reader.look();
  if (!there.has_value()) return in_log(*reader.core_->storage, there.error());
  if (*there) return true;
  if (reader.name_) reader.release_segment();
  const Deadline deadline = deadline_after(timeout);
  for (;;) {
    auto readable = wait_readable(*reader.core_, reader.next, reader.options_.visible,
                                  reader.truncations_seen, deadline);
    if (!reader.truncated()) return readable;
    VARVE_TRY(reader.check_truncations());
  }
}

}  // namespace varve::inline v0
