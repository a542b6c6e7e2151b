// Reader::Impl: leads a SegmentCursor through the segments of a log. It owns the reader's view of
// the segment list, what is visible, the handling of truncations, and the reader's name.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/segment/segment_cursor.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/state/recent_segments.hpp"
#include "varve/reader.hpp"

namespace varve::inline v0 {

namespace detail {
inline Error unsynced_error(Offset offset) {
  return {Errc::timed_out, "the append of offset " + std::to_string(offset.value) +
                               " still waits for its sync; read again"};
}

using HeldList = std::weak_ptr<const SegmentList>;  // see Reader::Impl::release_files

// What a Reader has only if it has a name.
struct ReaderName {
  ReaderName() = default;
  ReaderName(const ReaderName&) = delete;
  ReaderName& operator=(const ReaderName&) = delete;
  ~ReaderName() {
    if (position) position->close();
  }

  std::unique_ptr<StorageLock> lock{};
  std::shared_ptr<ReaderPosition> position{};  // a watch refers to it
  std::uint64_t dropped = 0;                   // see Reader::dropped
  std::uint64_t dropped_below = 0;             // a seek back does not count these again
};

// What a Reader has only with ReadOptions::newest_first. It lists the starts of some frames below its
// position. From the last of them on, it passes each frame forwards, and then returns its records
// backwards. So visibility, verification and damage are those of any other Reader.
struct BackwardScan {
  std::optional<std::uint64_t> until{};
  std::uint64_t top = 0;    // the records below it are still to be returned
  bool is_visible = false;  // `top` has been lowered to the visible end
  std::uint64_t span = 1;   // how many offsets to list next
  std::uint64_t start = 0;  // of the log, when it was last seen at or below `top`
  std::vector<FrameStart> frames{};
  std::weak_ptr<const SegmentFile> file{};       // that has them
  std::vector<const std::byte*> records{};       // of the current frame, below `top`
  std::uint64_t passed_from = offset_max.value;  // there are no others from here on
  std::vector<RecordView> batch{};               // of next_batch()

  void move_to(std::uint64_t offset) noexcept {
    top = offset;
    is_visible = false;
    span = 1;
    passed_from = offset_max.value;
    frames.clear();
    records.clear();
  }
};
}  // namespace detail

// Friends of Reader::Impl cannot be in `detail`. The prefix keeps them from an application's names.
inline bool varve_has_current_batches(const Reader& reader) noexcept;
inline Result<void> varve_check_copy_of(Reader& reader);
inline detail::HeldList varve_release_files_of(Reader& reader) noexcept;
inline void varve_resume(Reader& reader, const detail::HeldList& held);

struct Reader::Impl {
  Impl(std::shared_ptr<detail::LogCore> core, Offset from, ReadOptions options, bool ignores_close);

  // False if it was inherited through fork(), or made from a closed Log.
  bool is_usable() const noexcept { return core_->here() && !is_from_closed_log_; }
  Error refusal() const { return core_->here() ? Error(Errc::closed) : detail::inherited_error(); }
  // Whether the last error repeats, however long the reader waits. One without a name has moved
  // past damage.
  bool is_stuck() const noexcept {
    return error_ && *error_ != Errc::timed_out && (name_ || *error_ != Errc::corrupt);
  }

  std::uint64_t next() const noexcept { return cursor_.frame().next; }
  bool at_until() const noexcept { return options_.until && next() >= options_.until->value; }
  bool truncated() const noexcept { return cursor_.frame().truncated(); }
  std::uint64_t truncations_seen() const noexcept { return cursor_.frame().truncations_seen; }

  // Calls `advance`, a step of the cursor, until it yields something or the reader has caught up.
  template <class Advance>
  auto read(Advance advance) -> decltype(advance());
  void set_error(const Error& error);
  Result<bool> is_readable();
  // As wait_readable(), and tends the position meanwhile. It uses nothing that reading changes.
  Result<bool> await(std::uint64_t offset, std::uint64_t seen, const detail::Deadline& deadline,
                     const std::atomic<bool>* given_up = nullptr) const;
  Result<void> check_truncations();
  std::uint64_t acknowledge_truncations() noexcept;

  static bool are_kept_current(const Reader& reader) noexcept;
  static Result<void> check_copy(Reader& reader);  // see detail::check_copied_record
  // For functions that cannot name this private class.
  friend bool varve_has_current_batches(const Reader& reader) noexcept {
    return are_kept_current(reader);
  }
  friend Result<void> varve_check_copy_of(Reader& reader) { return check_copy(reader); }
  friend detail::HeldList varve_release_files_of(Reader& reader) noexcept {
    return release_files(reader);
  }
  friend void varve_resume(Reader& reader, const detail::HeldList& held) { resume(reader, held); }
  // After release_files(), the reader can only be destroyed or passed to resume() with the result.
  static detail::HeldList release_files(Reader& reader) noexcept;
  static void resume(Reader& reader, const detail::HeldList& held);

  // For a reader with a name.
  void note_caught_up() noexcept;
  void release_segment() noexcept;
  struct Commit {
    Offset offset{};
    Epoch epoch{};
  };
  Result<Commit> prepare_commit(Offset offset);
  Result<void> store(const Commit& commit) const;  // uses nothing that reading changes
  Result<void> commit(Offset offset);

  // With ReadOptions::newest_first. The first two set error_.
  bool go_back();
  std::optional<BatchView> go_back_by_batch();
  bool has_older() const noexcept;

  std::shared_ptr<detail::LogCore> core_;
  ReadOptions options_;
  detail::SegmentCursor cursor_;
  std::unique_ptr<detail::ReaderName> name_{};             // null: it has none
  std::unique_ptr<detail::BackwardScan> backward_{};       // null: it reads forwards
  std::optional<detail::Truncations::Reading> reading_{};  // of a read-only log, for Log::pin
  std::optional<Error> error_{};
  std::optional<std::uint64_t> truncated_at_{};  // below next(); an error until seek()
  bool end_reported_ = false;                    // see error_at_end()
  std::uint64_t unsynced_end_ = 0;  // that its caller knows, and Log::reader has awaited in vain
  std::vector<std::shared_ptr<const detail::SegmentFile>> kept_files_{};  // by keep_batch()

 private:
  static constexpr std::uint64_t no_version = ~std::uint64_t{0};

  template <class Advance>
  auto read_once(Advance advance) -> decltype(advance());
  bool update_list();
  Result<bool> see();
  bool is_over() const noexcept;
  bool note_end_of_scan() noexcept;
  Result<void> check_complete(std::uint64_t visible_end) const;
  Error error_at_end(const Error& error);
  Result<void> enter_segment();
  Result<void> open_segment();
  void leave_segment();
  bool is_before_start() const noexcept;
  bool skips_dropped() const noexcept;
  void skip_dropped() noexcept;
  Error out_of_range(std::optional<OffsetRange> deleted = {}) const;
  Error lose(const std::string& text, OffsetRange offsets);
  Error lose_missing();

  bool load_older();
  Result<void> see_top();
  Result<void> list_older_frames(std::uint64_t floor);
  Result<void> pass_older_frame(std::uint64_t floor);
  Result<bool> read_below_top(const std::function<Result<bool>()>& advance);
  std::uint64_t segment_floor(std::uint64_t offset) const;

  const bool ignores_close_;  // see detail::reader_ignoring_close
  const bool is_from_closed_log_;
  std::uint64_t caught_up_at_;
  bool has_finished_outlived_ = false;  // it has caught up since its Log was destroyed
  std::uint64_t scanned_bytes_ = 0;     // of the segments that it has read through
  std::uint64_t version_ = no_version;
  std::shared_ptr<const detail::SegmentList>
      list_{};  // covers the offsets below the cursor's limit
  detail::RecentSegments recent_{};
};

}  // namespace varve::inline v0
