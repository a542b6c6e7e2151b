// SegmentWriter: the active segment, where offsets are assigned.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_space.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::inline v0::detail {

// Where a segment's records begin.
inline constexpr Position after_begin{segment_header_bytes + begin_frame_bytes};

// How a frame's body reaches the file. Its header is always stored through the mapping, in an order
// that readers and recovery rely on.
enum class BodyPath : std::uint8_t {
  mapping,  // needs SegmentSpace::make_ready()
  write,    // needs SegmentSpace::claim()
};

// One thread at a time appends, under the appender's lock. The atomics and the index may be read,
// and its space made ready, by any thread.
class SegmentWriter {
 public:
  // Makes the file of a segment to come: header block written and durable, room for the first bytes
  // reserved, mapped, populated. Nothing of it counts until it is given its name. If `old` has
  // bytes, the file exists and begins with them.
  static Result<std::shared_ptr<SegmentWriter>> prepare(StorageBackend& storage,
                                                        const SegmentHeader& header,
                                                        std::uint32_t index_interval,
                                                        std::uint32_t reserve_bytes = 0,
                                                        const PageShape& first_pages = {},
                                                        const OldBytes& old = {}) {
    auto file = new_shared<SegmentFile>();
    file->name = spare_name;
    file->header = header;
    VARVE_TRY_ASSIGN(file->file,
                     storage.open(spare_name, old.bytes != 0 ? OpenMode::write : OpenMode::create));
    VARVE_TRY_ASSIGN(const std::uint64_t reserved,
                     SegmentSpace::reserve_first(*file, reserve_bytes));
    std::array<std::byte, segment_header_bytes> block{};
    store_segment_header(block.data(), header);
    VARVE_TRY(file->file->write_at({0}, block));
    VARVE_TRY(file->map(header.capacity, MapMode::read_write));
    auto writer = own_shared(new SegmentWriter(
        file, {segment_header_bytes}, new_shared<GrowingIndex>(index_interval), reserve_bytes));
    VARVE_TRY(writer->space_.make_first_ready(reserved, first_pages, old));
    // With the zeros of the populated pages, so that the first flush of records has only those to
    // write.
    VARVE_TRY(file->file->sync());
    return writer;
  }

  // Goes on with a segment whose file ends properly at `state`.
  static Result<std::shared_ptr<SegmentWriter>> resume(std::shared_ptr<SegmentFile> file,
                                                       const SegmentMeta& meta,
                                                       const SegmentState& state,
                                                       std::shared_ptr<GrowingIndex> index,
                                                       std::uint32_t reserve_bytes = 0) {
    if (!can_go_on(file->header, state.position)) return damage_error(file->name, no_room_to_go_on);
    VARVE_TRY(file->map(file->header.capacity, MapMode::read_write));
    auto writer = own_shared(
        new SegmentWriter(std::move(file), state.position, std::move(index), reserve_bytes));
    writer->continue_at(meta, state);
    return writer;
  }

  // Goes on with the same segment before its end, where all is blank by now. This writer has
  // nothing left to do.
  std::shared_ptr<SegmentWriter> rewind(const SegmentMeta& meta, const SegmentState& state,
                                        std::shared_ptr<GrowingIndex> index) {
    auto writer = own_shared(
        new SegmentWriter(file_, state.position, std::move(index), space_.reserve_bytes()));
    writer->continue_at(meta, state);
    writer->space_.take_over(space_);
    return writer;
  }

  // Goes on in this file, which has nothing yet, where `other` is. Its open frame is empty, and is
  // to be opened anew here. All up to there is durable in this file, too.
  Result<std::shared_ptr<SegmentWriter>> continue_from(const SegmentWriter& other) {
    const Position end = other.position();
    VARVE_TRY(space_.make_ready(end.value + end_frame_bytes));
    const Bytes frames(other.file_->mapping->data() + segment_header_bytes,
                       static_cast<std::size_t>(end - Position{segment_header_bytes}));
    std::memcpy(file_->mapping->data() + segment_header_bytes, frames.data(), frames.size());
    VARVE_TRY(file_->file->sync());
    for (const SegmentFile* file : {other.file_.get(), file_.get()})
      if (file->mapping->faulted()) return not_stored(*file);
    return rewind(other.meta(false),
                  {end, other.next_offset_, other.next_sequence_, no_time, other.newest_ms()},
                  other.index_);
  }

  // Its name, once it has one of its own.
  void set_name(std::string name) { file_->name = std::move(name); }
  const std::shared_ptr<SegmentFile>& shared_file() const noexcept { return file_; }
  std::uint64_t id() const noexcept { return file_->header.id; }
  std::uint64_t base_offset() const noexcept { return base_offset_; }
  std::uint64_t base_position() const noexcept { return base_position_; }
  std::uint64_t capacity() const noexcept { return file_->header.capacity; }
  std::uint64_t next_offset() const noexcept { return next_offset_; }
  std::uint64_t next_sequence() const noexcept { return next_sequence_; }
  bool has_records() const noexcept { return next_offset_ != base_offset_; }
  bool is_blank() const noexcept { return !has_records() && next_sequence_ == base_sequence_; }
  Position position() const noexcept { return store_.position(); }
  bool open_frame_empty() const noexcept { return store_.open_count() == 0; }
  std::int64_t newest_ms() const noexcept { return newest_ms_.load(std::memory_order_relaxed); }
  const std::shared_ptr<GrowingIndex>& index() const noexcept { return index_; }

  // The same segment for readers.
  Segment segment() const noexcept { return Segment::growing(file_, Index(index_), base_offset_); }

  // Where the last frame ended when another was opened: position(), for those without the lock.
  std::uint64_t frames_end() const noexcept { return frames_end_.load(std::memory_order_relaxed); }

  // The room ahead of its end, whose members any thread may call.
  SegmentSpace& space() noexcept { return space_; }

  // Whether the end of the segment is in a large page.
  bool ends_in_large_page() const noexcept { return space_.is_large(position()); }

  // Erases what a reused file has after the log's end. `is_final`: no more appends will come.
  Result<void> erase_old(bool is_final) {
    const std::uint64_t open_bytes = is_ended_ ? 0 : frame_header_bytes + store_.open_bytes();
    return space_.erase_after(position() + open_bytes, is_final);
  }

  // Gives back what was made ready and is not needed: there is a successor by now.
  void release_rest() {
    (void)erase_old(/*is_final=*/true);  // nothing reads them
    space_.release_after({whole_pages(position().value + frame_header_bytes)});
  }

  // Starts the segment: its first frame says what it continues.
  void begin(const FrameFields& fields, const BeginBody& begin, std::uint32_t sync_lag) noexcept {
    base_offset_ = next_offset_ = fields.base_offset;
    base_sequence_ = next_sequence_ = fields.sequence;
    base_position_ = begin.base_position;
    write_control(fields, encode(begin), sync_lag);
  }

  // Ends it: the last frame. The open frame must be empty.
  void end(const FrameFields& fields, std::uint32_t sync_lag) noexcept {
    write_control(fields, encode_end(), sync_lag);
    is_ended_ = true;
  }

  // With a `limit`, the segment counts as full at that size, even if its capacity is greater.
  static constexpr std::uint64_t no_limit = ~std::uint64_t{0};

  // Opens the next frame, as every other member here wants it.
  void open_frame(const FrameFields& fields, std::uint32_t sync_lag,
                  std::uint64_t limit = no_limit) noexcept {
    store_.open(fields, sync_lag);
    frames_end_.store(store_.position().value, std::memory_order_relaxed);
    // After this frame there must be room for the header of the next and for the segment's last.
    constexpr std::uint64_t after = 2 * frame_header_bytes + end_frame_bytes + frame_alignment;
    const std::uint64_t room = std::min({space_.ready(), capacity(), limit});
    const std::uint64_t begin = store_.position().value + frame_header_bytes + after;
    takes_bytes_ = begin < room ? std::min<std::uint64_t>(room - begin, frame_body_target) : 0;
  }

  // The fast path of an append: whether the open frame has records and takes `count` more, of
  // `bytes` in total, without starting a frame or segment, preparing pages, or allocating memory.
  bool takes(std::uint64_t bytes, std::uint64_t count) const noexcept {
    return store_.open_count() > 0 && store_.open_count() + count <= store_.open_count_max() &&
           store_.open_bytes() + bytes + 2 * (store_.open_count() + count) <= takes_bytes_;
  }

  // Whether `bytes` more of `count` records fit before the segment's last frame.
  bool fits(std::uint64_t bytes, std::uint64_t count,
            std::uint64_t limit = no_limit) const noexcept {
    const bool fresh = starts_frame(bytes, count);
    const Position end =
        fresh ? store_.end_if_sealed() + frame_header_bytes + align_frame(body_size(bytes, count))
              : store_.end_with(bytes, count);
    return end.value + frame_header_bytes + end_frame_bytes <= std::min(capacity(), limit);
  }

  // Up to where an append of that size may store.
  std::uint64_t reach(std::uint64_t bytes, std::uint64_t count) const noexcept {
    return store_.end_if_sealed().value + 2 * frame_header_bytes +
           align_frame(body_size(bytes + store_.open_bytes(), count + store_.open_count())) +
           end_frame_bytes;
  }

  // Whether an append of that size starts a frame of its own rather than joining the open one.
  bool starts_frame(std::uint64_t bytes, std::uint64_t count) const noexcept {
    return store_.open_count() > 0 &&
           body_size(store_.open_bytes() + bytes, store_.open_count() + count) > frame_body_target;
  }

  // The same for a frame of its own with a body of `body_bytes`, while the open frame is empty.
  bool fits_frame(std::uint64_t body_bytes, std::uint64_t limit = no_limit) const noexcept {
    return reach_frame(body_bytes) <= std::min(capacity(), limit);
  }
  std::uint64_t reach_frame(std::uint64_t body_bytes) const noexcept {
    return store_.position().value + 2 * frame_header_bytes + align_frame(body_bytes) +
           end_frame_bytes;
  }

  void reserve(std::size_t count) { store_.reserve(count); }

  // Adds records to the open frame and shows them. They fit, and there is memory reserved for them.
  // An append as large as a frame is to be sealed at once: returns whether that is so, and the
  // caller sees to it.
  bool append(std::span<const Record> records, std::span<const RecordSize> sizes,
              std::uint64_t bytes, std::int64_t now_ms) noexcept {
    const bool alone =
        store_.open_count() == 0 && body_size(bytes, records.size()) >= frame_body_target;
    std::int64_t newest = newest_ms();
    for (std::size_t i = 0; i < records.size(); ++i) {
      const Record& record = records[i];
      store_.add(encode_record(store_.tail(), record, sizes[i], store_.open_time_ms(), now_ms),
                 !alone);
      newest = std::max<std::int64_t>(
          newest, record.timestamp ? record.timestamp->time_since_epoch().count() : now_ms);
    }
    next_offset_ += records.size();
    newest_ms_.store(newest, std::memory_order_relaxed);
    if (!alone) store_.publish();
    return alone;
  }

  // Adds a frame of `count` records whose body was made elsewhere, with its checksum. It fits,
  // there is room ready or claimed, and the open frame is empty; the caller opens the next. On an
  // error there is no such frame. If there is a `head`, it precedes `body`.
  Result<void> append_frame(const FrameFields& fields, Bytes body, std::uint64_t body_check,
                            std::uint32_t count, std::int64_t batch_newest_ms,
                            std::uint32_t sync_lag, Bytes head = {},
                            BodyPath path = BodyPath::mapping) {
    const IndexEntry entry{next_offset_, store_.position().value, newest_before_frame_};
    // With its flags first, so that whoever finds it half written does not take the body for
    // records.
    const bool control = (fields.flags & flag_control) != 0;
    store_.open(fields, sync_lag);
    if (path == BodyPath::write)
      VARVE_TRY(write_body(store_.position() + frame_header_bytes + head.size(), body));
    else
      put_bytes(store_.tail() + head.size(), body);
    put_bytes(store_.tail(), head);
    store_.finish_placed(fields,
                         {static_cast<std::uint32_t>(head.size() + body.size()), body_check}, count,
                         sync_lag);
    if (!control) index_->add(entry);
    next_offset_ += count;
    ++next_sequence_;
    newest_before_frame_ = std::max(newest_ms(), batch_newest_ms);
    newest_ms_.store(newest_before_frame_, std::memory_order_relaxed);
    return {};
  }

  // Seals the open frame if it holds anything; the caller opens the next.
  void seal_frame(std::uint32_t sync_lag) noexcept {
    if (store_.open_count() == 0) return;
    const IndexEntry entry{next_offset_ - store_.open_count(), store_.position().value,
                           newest_before_frame_};
    store_.seal(sync_lag);
    index_->add(entry);
    ++next_sequence_;
    newest_before_frame_ = newest_ms();
  }

  std::int64_t open_time_ms() const noexcept { return store_.open_time_ms(); }
  Position end_if_sealed() const noexcept { return store_.end_if_sealed(); }
  const std::byte* word1() const noexcept { return store_.word1(); }
  void certify(std::uint32_t sync_lag) noexcept { store_.certify(sync_lag); }
  void mark_held(std::uint32_t mark) noexcept { store_.mark_held(mark); }

  // As the manifest is to remember it.
  SegmentMeta meta(bool sealed) const {
    return {id(),           base_offset_,
            next_offset_,   base_sequence_,
            next_sequence_, base_position_,
            newest_ms(),    static_cast<std::uint32_t>(store_.position().value),
            sealed};
  }

 private:
  SegmentWriter(std::shared_ptr<SegmentFile> file, Position end,
                std::shared_ptr<GrowingIndex> index, std::uint32_t reserve_bytes)
      : file_(std::move(file)),
        store_(file_->mapping->data(), file_->header.salt, end),
        index_(std::move(index)),
        frames_end_(end.value),
        space_(*file_, end, reserve_bytes) {}

  void continue_at(const SegmentMeta& meta, const SegmentState& state) noexcept {
    base_offset_ = meta.base_offset;
    base_position_ = meta.base_position;
    base_sequence_ = meta.base_sequence;
    next_offset_ = state.next_offset;
    next_sequence_ = state.next_sequence;
    newest_ms_ = newest_before_frame_ = state.newest_ms;
  }

  Result<void> write_body(Position at, Bytes body) {
    Result<void> written = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)guarded([&] { written = file_->file->write_at(at, body); });
    if (written) return {};
    // A part of it may be there, where nothing but zeros may stand after the log's end.
    std::fill_n(file_->mapping->data() + at.value, body.size(), std::byte{0});
    return file_->named(written.error());
  }

  void write_control(FrameFields fields, Bytes body, std::uint32_t sync_lag) noexcept {
    fields.flags = flag_control;
    store_.write(fields, body, 0, sync_lag);
  }

  std::shared_ptr<SegmentFile> file_;
  Store store_;
  std::shared_ptr<GrowingIndex> index_;
  std::uint64_t base_offset_ = 0;
  std::uint64_t base_position_ = 0;
  std::uint64_t base_sequence_ = 0;
  std::uint64_t next_offset_ = 0;
  std::uint64_t next_sequence_ = 0;
  std::uint64_t takes_bytes_ = 0;  // the greatest body that the open frame may get without any ado
  bool is_ended_ = false;
  std::int64_t newest_before_frame_ = no_time;
  std::atomic<std::int64_t> newest_ms_{no_time};
  std::atomic<std::uint64_t> frames_end_;
  SegmentSpace space_;
};

}  // namespace varve::inline v0::detail
