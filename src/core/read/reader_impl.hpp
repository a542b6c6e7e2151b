// Reader::Impl: the state of a cursor, and what waiting for a record to become visible takes.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/process.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/state/recent_segments.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/detail/store/frame_records.hpp"
#include "varve/detail/store/growing_frame.hpp"
#include "varve/detail/store/record_cursor.hpp"
#include "varve/reader.hpp"

namespace varve::inline v0 {

namespace detail {
// Takes a reader back unless it comes to answer: where memory runs out on the way, it has passed
// damage that nobody has heard of.
struct WayBack {
  Reader& reader;
  Offset to;
  bool answered = false;
  ~WayBack() {
    if (!answered) reader.seek(to);
  }
};

// What a Reader has only if it has a name.
struct ReaderName {
  std::unique_ptr<StorageLock> lock{};
  std::unique_ptr<ReaderPosition> position{};
  std::uint32_t process = process_generation();
  // The first damage that the Reader has passed and no call has returned, and where it begins.
  std::optional<Error> unreported{};
  std::uint64_t unreported_at = 0;
};
}  // namespace detail

inline bool has_current_batches(const Reader& reader) noexcept;

struct Reader::Impl : detail::RecordCursor {
  Impl(std::shared_ptr<detail::LogCore> core, Offset from, ReadOptions options)
      : core_(std::move(core)), options_(options) {
    next = from.value;
    truncations = &core_->truncations.count();
    truncations_seen = core_->truncations.completed();
    if (core_->refresher) reading_.emplace(core_->truncations, truncations_seen);
  }

  Result<bool> step();  // to the next record; false: there is none yet
  Result<std::optional<BatchView>> step_batch(std::optional<CodecId> verbatim);
  Result<bool> look();
  void keep_batch();
  static bool are_kept_current(const Reader& reader) noexcept;
  // For functions that cannot name this private class.
  friend bool has_current_batches(const Reader& reader) noexcept {
    return are_kept_current(reader);
  }
  bool at_batch_end() const noexcept;
  Result<void> check_truncations();
  std::uint64_t forget_truncated() noexcept;

  // Calls `move`, and calls it again from the same offset if the suffix was truncated meanwhile.
  template <class Move>
  auto without_truncation(Move move) -> decltype(move()) {
    for (const std::uint64_t from = next;; next = from) {
      if (truncated() || truncated_at_) VARVE_TRY(check_truncations());
      auto moved = move();
      if (!truncated()) return moved;
    }
  }

  void leave_segment() noexcept;
  void leave_faulted() noexcept;

  // For a reader with a name.
  void release_segment() noexcept;
  void note_damage(Offset from);
  void note_reported() noexcept;
  Result<void> commit(Offset offset);

  std::shared_ptr<detail::LogCore> core_;
  ReadOptions options_;
  std::unique_ptr<detail::ReaderName> name_{};             // null: it has none
  std::optional<detail::Truncations::Reading> reading_{};  // of a read-only log, for Log::pin
  std::optional<Error> error_{};
  std::optional<std::uint64_t> truncated_at_{};  // below `next`; an error until seek()
  std::optional<CodecId> verbatim_{};  // during next_batch(): frames of this codec stay encoded
  // How many records of a large frame to verify next: one after a seek, then more. 0: all.
  std::uint32_t slice_records_ = 1;

 private:
  Result<bool> see();
  Error out_of_range() const;
  Result<void> enter_segment();
  Result<void> open_segment();
  Result<bool> renew_list(const Error& error);
  void start_of_segment() noexcept;
  void skip_to(std::uint64_t offset) noexcept;
  Result<bool> enter_frame();
  void prefetch_between(const detail::IndexEntry& from,
                        const detail::IndexEntry& until) const noexcept;
  Result<bool> enter_frame_near();
  bool enter_slice(const detail::Frame& frame, std::uint32_t count) noexcept;
  void rewind_frame() noexcept;
  bool is_fleeting() const noexcept;
  bool copy_body(detail::Frame& frame);
  Error taken_back();
  Result<bool> enter_growing_frame(const detail::Frame& frame);
  Result<void> grow();
  Result<void> update_file_size();
  Result<bool> enter_whole_frame(const detail::Frame& frame);
  bool enter_sparse_frame(const detail::Frame& frame, const detail::NativeBody& native);
  template <class Step>
  auto unpack(const detail::Frame& frame, const Step& step) -> decltype(step());
  void take_header(const detail::FrameHeader& header) noexcept;
  Result<void> check_medium() const;
  Result<bool> take_record();
  Result<void> take_records();
  Result<bool> pass_damage(const detail::Frame& frame);
  Error lose(std::string text, std::uint64_t first, std::uint64_t resume_offset);
  Error lose_missing();
  Error lose(Position begin, Position end, std::uint64_t resume_offset, const char* what);
  Error damaged_record(Position frame);

  std::uint64_t visible_ = 0;  // offsets below it can be read, by what list_ says
  std::uint64_t agreed_ = 0;   // by then: what replicas had agreed on
  std::uint64_t version_ = ~std::uint64_t{0};
  std::shared_ptr<const detail::SegmentList> list_{};
  detail::RecentSegments recent_{};

  // The last known size of the active segment in that version of the list.
  Position active_limit_{};
  std::optional<std::uint64_t> sized_version_{};

  // The segment last opened.
  bool in_segment_ = false;                            // position_ is a place in it
  bool in_active_ = false;                             // it is the one that grows
  std::uint64_t entered_version_ = 0;                  // of the list, when it was opened
  std::shared_ptr<const detail::SegmentFile> file_{};  // pins what record points into
  detail::Index index_{};
  std::uint64_t segment_base_ = 0;
  std::uint64_t end_offset_ = 0;
  Position end_position_{};
  std::optional<detail::MappedSource> source_{};
  std::optional<detail::FrameReader> frames_{};

  Position position_{};         // of the next frame
  std::uint64_t expected_ = 0;  // its base offset
  bool from_index_ = false;     // the index led here

  bool in_frame_ = false;
  std::optional<detail::GrowingFrame> growing_{};  // it is one
  // Of a frame that has no record for some of its offsets.
  std::optional<detail::FrameRecords> sparse_{};
  Position frame_position_{};
  std::uint64_t frame_base_ = 0;
  std::int64_t base_time_ms_ = 0;  // what its records' times count from
  std::uint32_t frame_index_ = 0;  // of the next record in it; after that while take() goes on
  std::uint32_t frame_count_ = 0;
  std::uint64_t frame_check_ = 0;  // of its body
  bool sliced_ = false;            // it has records after frame_count_, which are not verified

  // What record points into in a frame that is compressed, or may be taken back.
  std::vector<std::byte> unpacked_{}, decrypted_{}, copied_{};

  // For next_batch().
  std::optional<BatchView> encoded_{};  // the last compressed frame that was entered
  std::vector<RecordView> batch_records_{};
  std::vector<std::shared_ptr<const detail::SegmentFile>> kept_files_{};
  std::vector<std::vector<std::byte>> kept_buffers_{};
};

}  // namespace varve::inline v0
