#include "varve/reader.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "read/reader_impl.hpp"
#include "varve/detail/base/copied_record.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/kept_batches.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// Who opened the log since it was closed here may have replaced segments, or removed them: takes
// those that hold what was known.
Result<void> follow_successors(LogCore& core) {
  const auto base = core.current.get();
  VARVE_TRY_ASSIGN(const auto manifest, load_manifest(*core.storage));
  if (!manifest || manifest->log != core.log) return {};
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
  auto facts = new_shared<ManifestFacts>(*base->facts);
  facts->start_offset = std::max(facts->start_offset, manifest->start_offset);
  auto list = new_shared<SegmentList>(SegmentList{SegmentTable(now), base->segments->active});
  // If that is refused, another reader has just done the same.
  core.current.publish(base.get(), new_shared<LogVersion>(LogVersion{facts, list}));
  return {};
}

// Looks for newer segments than those that are listed.
Result<void> look_again(LogCore& core) {
  // A writer that is closing still makes its next manifest from the current version.
  if (core.refresher ? core.closed.load() : core.retired.load()) return follow_successors(core);
  return core.refresher ? core.refresher->refresh_structure() : Result<void>();
}

// Moves a reader back if a call throws, because it may have passed damage without reporting it.
struct SeekBackOnThrow {
  Reader& reader;
  Offset to;
  bool returned = false;
  ~SeekBackOnThrow() {
    if (!returned) reader.seek(to);
  }
};

}  // namespace
}  // namespace detail

Reader::Impl::Impl(std::shared_ptr<detail::LogCore> core, Offset from, ReadOptions options,
                   bool ignores_close)
    : core_(std::move(core)),
      options_(options),
      cursor_(core_->options.codecs, core_->options.cipher.get()),
      ignores_close_(ignores_close),
      is_from_closed_log_(!ignores_close && core_->closed.load()),
      caught_up_at_(from.value) {
  cursor_.move_to(from.value);
  cursor_.frame().truncations = &core_->truncations.count();
  if (!core_->here()) return;
  cursor_.frame().truncations_seen = core_->truncations.completed();
  if (core_->refresher) reading_.emplace(core_->truncations, truncations_seen());
  // Opening does not learn which unsynced records are acknowledged, and closing ends all learning.
  if (core_->refresher && !core_->replicated &&
      core_->marks.acknowledged() < core_->marks.end.load())
    (void)core_->refresher->refresh();
  if (!options.newest_first) return;
  backward_ = std::make_unique<detail::BackwardScan>();
  if (options.until) backward_->until = options.until->value;
  backward_->move_to(from.value);
}

// Takes the current list of segments. Returns whether it is a new one.
bool Reader::Impl::update_list() {
  if (core_->current.list_number() == version_) return false;
  version_ = core_->current.list_number();
  list_ = core_->current.list();
  return true;
}

// Callers skip damage and read on. There is nothing after an end that lacks its journal, so that is
// damage only once. A named reader stays before it like before any other.
Error Reader::Impl::error_at_end(const Error& error) {
  if (error != Errc::corrupt || name_ || !core_->refresher->refresh() ||
      !std::exchange(end_reported_, true))
    return error;
  return {Errc::failed, error.context()};
}

// Whether the Log was closed, and what is visible will not change any more.
bool Reader::Impl::is_over() const noexcept {
  return !ignores_close_ && core_->closed.load() &&
         (core_->refresher || core_->failure.happened() ||
          detail::is_over(*core_, options_.visible));
}

// The reader has caught up. Returns whether that ends a scan, which closing the Log does not turn
// into a failure: the reader has just returned the writer's last records, or has outlived its Log.
bool Reader::Impl::note_end_of_scan() noexcept {
  const bool has_moved = std::exchange(caught_up_at_, next()) != next();
  if (core_->outlived.load() && !std::exchange(has_finished_outlived_, true)) return true;
  return has_moved && !core_->refresher;
}

// A scan that ends at `visible_end` must not hide records that its caller knows to exist.
Result<void> Reader::Impl::check_complete(std::uint64_t visible_end) const {
  if (visible_end >= unsynced_end_ || visible_end >= core_->marks.end.load()) return {};
  if (core_->failure.happened()) return core_->failure.answer();
  return detail::unsynced_error({visible_end});
}

// Updates what is visible, and the list of segments with it. Returns whether next() can be read.
Result<bool> Reader::Impl::see() {
  const bool over = is_over();
  Result<void> refreshed;
  if (core_->refresher)
    refreshed =
        detail::refresh_for(*core_, next(), [&] { return core_->visible_end(options_.visible); });
  const std::uint64_t committed = core_->marks.committed.load(std::memory_order_acquire);
  // The list after the mark: it then holds the segment of every offset below the mark.
  const std::uint64_t end = core_->visible_end(options_.visible);
  // The segment may be sealed now, or a new leader may have truncated it.
  if (update_list() && (cursor_.segment().is_growing() || core_->replicated)) cursor_.leave();
  const bool sees_uncommitted = options_.visible == Visible::appended && core_->replicated;
  cursor_.set_limit(options_.until ? std::min(end, options_.until->value) : end,
                    sees_uncommitted ? committed : ~std::uint64_t{0});
  if (!cursor_.at_limit()) return true;
  // Only now, and not below the end: what is known is readable all the same.
  if (!refreshed && !(options_.until && options_.until->value < end))
    return error_at_end(refreshed.error());
  if (at_until()) return false;
  if (next() > core_->marks.end.load(std::memory_order_acquire)) return out_of_range();
  if (note_end_of_scan() || !over) return false;
  return core_->failure.happened() ? core_->failure.answer() : Error(Errc::closed);
}

Result<bool> Reader::Impl::is_readable() {
  VARVE_TRY(check_truncations());
  // The current segment stays readable after the log has deleted it.
  if (cursor_.positioned() && !cursor_.at_limit()) return true;
  VARVE_TRY_ASSIGN(const bool visible, see());
  if (skips_dropped()) return true;
  if (is_before_start()) return out_of_range();
  return visible;
}

Result<bool> Reader::Impl::await(std::uint64_t offset, std::uint64_t seen,
                                 const detail::Deadline& deadline,
                                 const std::atomic<bool>* given_up) const {
  for (;;) {
    detail::Deadline until = name_ ? name_->position->tend() : std::nullopt;
    if (deadline) detail::be_called_at(until, *deadline);
    auto readable = detail::wait_readable(*core_, offset, options_.visible, seen, until, given_up);
    if (!readable.has_value() || *readable || until == deadline || detail::is_set(given_up))
      return readable;
  }
}

// Discards what is cached about the log after its suffix was truncated. Returns where that was.
std::uint64_t Reader::Impl::acknowledge_truncations() noexcept {
  cursor_.invalidate();
  const std::uint64_t end = core_->truncations.lowest_since(cursor_.frame().truncations_seen);
  if (name_) name_->dropped_below = std::min(name_->dropped_below, end);
  return end;
}

// Fails if the reader is past a truncation, because the next records would not continue those that
// it has returned.
Result<void> Reader::Impl::check_truncations() {
  if (truncated()) {
    const std::uint64_t end = acknowledge_truncations();
    if (end < next()) truncated_at_ = std::min(end, truncated_at_.value_or(end));
    if (reading_ && !truncated_at_) reading_->move_to(truncations_seen());
  }
  if (!truncated_at_) return {};
  return Error(Errc::offset_out_of_range,
               "the log was truncated at offset " + std::to_string(*truncated_at_) +
                   " while the reader was at " + std::to_string(next()) + "; seek to continue");
}

bool Reader::Impl::is_before_start() const noexcept {
  return next() < core_->marks.start.load(std::memory_order_acquire);
}

Error Reader::Impl::out_of_range(std::optional<OffsetRange> deleted) const {
  const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
  const std::uint64_t end = core_->marks.end.load(std::memory_order_acquire);
  const auto text = [](const OffsetRange& range) {
    return "[" + std::to_string(range.begin.value) + ", " + std::to_string(range.end.value) + ")";
  };
  const OffsetRange held{{start}, {end}};
  if (!deleted && next() < start) deleted = OffsetRange{{next()}, {start}};
  return detail::range_error(
      "offset " + std::to_string(next()) + " is not in " + text(held) +
          (deleted ? ", and the offsets " + text(*deleted) + " are gone" : "") +
          "; seek to an offset that the log holds",
      held);
}

Result<void> Reader::Impl::enter_segment() {
  if (is_before_start()) return out_of_range();
  if (!cursor_.can_seek(version_)) VARVE_TRY(open_segment());
  cursor_.seek();
  return {};
}

void Reader::Impl::leave_segment() {
  const detail::SegmentMeta left = cursor_.segment().meta();
  const bool has_scanned = cursor_.segment().file() &&
                           (backward_ ? next() + 1 == left.base_offset : next() == left.end_offset);
  cursor_.close();
  if (has_scanned) core_->segments.finish_scan(left, scanned_bytes_ += left.end_position);
}

Result<void> Reader::Impl::open_segment() {
  if (!list_) update_list();  // after resume()
  // The list may now end below the limit, where a writer is at work. read() retries.
  if (truncated()) return Errc::offset_out_of_range;
  leave_segment();
  if (list_->active && next() >= list_->active->segment.meta().base_offset)
    return cursor_.open(detail::Segment(list_->active->segment), version_);
  const std::optional<detail::SegmentMeta> meta = recent_.find(*list_, version_, next());
  if (!meta) return lose_missing();
  auto opened = core_->segments.open(*meta, next());
  if (opened) return cursor_.open(*std::move(opened), version_);

  // The segment may have been replaced or deleted since the list was taken.
  const Error error = detail::missing_is_damage(opened.error(), meta->name());
  if (error == Errc::corrupt) VARVE_TRY(detail::look_again(*core_));
  const bool renewed = error == Errc::corrupt && update_list();
  if (is_before_start()) return out_of_range();
  if (renewed) return open_segment();
  return error == Errc::corrupt ? lose(error.context(), {{next()}, {meta->end_offset}}) : error;
}

// Adds to a description of damage what it means for this log, and moves past the offsets.
Error Reader::Impl::lose(const std::string& text, OffsetRange offsets) {
  const std::string consequence =
      "; offsets [" + std::to_string(offsets.begin.value) + ", " +
      std::to_string(offsets.end.value) +
      (core_->replicated ? ") are unreadable on this replica until another one supplies them"
                         : ") are lost");
  const Error lost = detail::make_error(Errc::corrupt, text + consequence,
                                        {.consequence_bytes = consequence.size()});
  core_->damaged_end.store(offsets.begin.value + 1, std::memory_order_relaxed);
  cursor_.frame().next = std::max(next(), offsets.end.value);
  return detail::advised(detail::with_damage(lost, offsets),
                         core_->replicated ? "" : "; restore a backup or run `varve salvage`",
                         detail::Advice::restore);
}

// No segment holds next().
Error Reader::Impl::lose_missing() {
  const detail::SegmentTable& sealed = list_->sealed;
  const std::size_t before = sealed.count_before(
      [&](const detail::SegmentMeta& meta) { return meta.base_offset <= next(); });
  if (before < sealed.size() || list_->active) {
    const detail::SegmentMeta after =
        before < sealed.size() ? sealed[before] : list_->active->segment.meta();
    return lose(after.name() + ": records before it are missing", {{next()}, {after.base_offset}});
  }
  const std::uint64_t start = core_->marks.start.load(std::memory_order_acquire);
  if (next() < start || cursor_.at_limit()) return out_of_range();
  const Offset base{sealed.empty() ? start : sealed.back().end_offset};
  return lose(detail::segment_name(base) + ": it is missing, or cannot be read",
              {{next()}, {cursor_.limit()}});
}

template <class Advance>
auto Reader::Impl::read_once(Advance advance) -> decltype(advance()) {
  for (;;) {
    auto moved = advance();
    if (!moved.has_value()) {
      const auto& lost = detail::facts_of(moved.error()).damaged;
      // Another writer's recovery may have dropped these records, because they were never durable.
      // The callers report that as a truncation.
      if (lost && core_->refresher && lost->end.value > core_->marks.durable.load())
        (void)core_->refresher->refresh_structure();
      if (lost) return lose(moved.error().context(), *lost);
      // A segment's hole may tell of a trim before the manifest is read again.
      const auto& file = cursor_.segment().file();
      if (file && next() < file->hole.next_offset) {
        VARVE_TRY(detail::look_again(*core_));
        if (is_before_start()) return out_of_range();
      }
      return moved.error();
    }
    if (*moved) return moved;
    if (cursor_.at_limit()) {
      VARVE_TRY(cursor_.check_frame());
      VARVE_TRY_ASSIGN(const bool more, see());
      if (!more && !backward_) VARVE_TRY(check_complete(next()));
      if (!more) return moved;
    }
    if (!cursor_.positioned()) VARVE_TRY(enter_segment());
  }
}

// Starts again from the same offset if the suffix was truncated meanwhile, or from the log's start
// after Options::drop_oldest. A named reader stays before damage, so that no commit can pass it.
template <class Advance>
auto Reader::Impl::read(Advance advance) -> decltype(advance()) {
  for (std::uint64_t from = next();;) {
    if (truncated() || truncated_at_) VARVE_TRY(check_truncations());
    auto moved = read_once(advance);
    if (truncated()) {
      cursor_.frame().next = from;
    } else if (!moved.has_value() && moved.error() == Errc::offset_out_of_range &&
               skips_dropped()) {
      skip_dropped();
      from = next();
    } else {
      if (name_ && !moved.has_value() && moved.error() == Errc::corrupt) cursor_.move_to(from);
      return moved;
    }
  }
}

// Reads forwards, up to the position of a reader that goes backwards.
Result<bool> Reader::Impl::read_below_top(const std::function<Result<bool>()>& advance) {
  options_.until = Offset{backward_->top};
  cursor_.lower_limit(backward_->top);
  return read_once(std::cref(advance));
}

void Reader::Impl::set_error(const Error& error) {
  error_ = detail::in_log(*core_->storage, error);
  // A mapping that has faulted stays unreadable, but the next call may succeed with a new one.
  if (cursor_.segment().file() && cursor_.segment().faulted()) cursor_.invalidate();
}

bool Reader::Impl::are_kept_current(const Reader& reader) noexcept {
  const Impl& self = *reader.impl_;
  return !self.core_->closed.load() && std::ranges::none_of(self.kept_files_, [](const auto& file) {
    return file->mapping->faulted();
  });
}

bool detail::are_kept_batches_current(const Reader& reader) noexcept {
  return varve_has_current_batches(reader);
}

Result<void> Reader::Impl::check_copy(Reader& reader) {
  Impl& self = *reader.impl_;
  const auto disk = self.cursor_.check_frame();
  if (disk) return {};
  self.set_error(disk.error());
  return *self.error_;
}

// A seek in the active segment reads its open frame again. So the reader keeps its place there, which
// is valid for as long as somebody else has the list, and with it the mapping.
detail::HeldList Reader::Impl::release_files(Reader& reader) noexcept {
  Impl& self = *reader.impl_;
  const auto list = std::move(self.list_);
  const bool keeps_place = list && list->active && self.cursor_.can_seek(self.version_) &&
                           self.cursor_.segment().file() == list->active->segment.file();
  self.cursor_.suspend();
  return keeps_place ? detail::HeldList(list) : detail::HeldList();
}

// Unlike release_segment() it keeps the limit, so that reading below it needs no look at the log's end.
void Reader::Impl::resume(Reader& reader, const detail::HeldList& held) {
  Impl& self = *reader.impl_;
  self.list_ = held.lock();
  if (self.list_) return self.cursor_.resume(detail::Segment(self.list_->active->segment));
  self.cursor_.move_to(self.next());
  self.cursor_.close();
  self.version_ = no_version;
}

Result<void> detail::check_copied_record(Reader& reader) { return varve_check_copy_of(reader); }

Reader::Reader(std::unique_ptr<Impl> impl) noexcept
    : impl_(std::move(impl)), cursor_(&impl_->cursor_.frame()) {}
Reader::Reader(Reader&& other) noexcept
    : impl_(std::move(other.impl_)), cursor_(std::exchange(other.cursor_, nullptr)) {}
Reader& Reader::operator=(Reader&& other) noexcept {
  Reader replaced(std::move(other));
  impl_.swap(replaced.impl_);
  std::swap(cursor_, replaced.cursor_);
  return *this;
}

Reader::~Reader() {
  // In a forked child, freeing its parts would take locks and store its position.
  if (impl_ && !impl_->core_->here()) [[maybe_unused]]
    const Impl* const leaked = impl_.release();
}

bool Reader::go_on() {
  Impl& reader = *impl_;
  if (!reader.is_usable()) [[unlikely]] {
    reader.error_ = reader.refusal();
    return false;
  }
  if (reader.backward_) return reader.go_back();
  if (!reader.error_ && reader.cursor_.advance_in_frame()) return true;
  detail::SeekBackOnThrow back{*this, next_offset()};
  const auto moved = reader.read([&] { return reader.cursor_.advance(); });
  if (moved.has_value()) {
    reader.error_.reset();
    if (!*moved && reader.name_) reader.note_caught_up();
  } else {
    reader.set_error(moved.error());
  }
  back.returned = true;
  return moved.has_value() && *moved;
}

Result<std::optional<RecordView>> Reader::next() & {
  const Offset from = next_offset();
  if (advance()) return std::optional<RecordView>(record());
  if (!impl_->error_) return std::optional<RecordView>();
  detail::SeekBackOnThrow back{*this, from};
  Result<std::optional<RecordView>> lost = *impl_->error_;
  back.returned = true;
  return lost;
}

Result<std::optional<BatchView>> Reader::next_batch(std::optional<CodecId> verbatim) & {
  Impl& reader = *impl_;
  if (!reader.is_usable()) return *(reader.error_ = reader.refusal());
  detail::SeekBackOnThrow back{*this, next_offset()};
  if (reader.backward_) {
    Result<std::optional<BatchView>> older = reader.go_back_by_batch();
    if (reader.error_) older = *reader.error_;
    back.returned = true;
    return older;
  }
  auto batch = reader.read([&] { return reader.cursor_.advance_batch(verbatim); });
  if (batch.has_value()) {
    reader.error_.reset();
    if (!*batch && reader.name_) reader.note_caught_up();
  } else {
    reader.set_error(batch.error());
    batch = *reader.error_;
  }
  back.returned = true;
  return batch;
}

// The batch is in the mapping or in a buffer of the cursor.
void Reader::keep_batch() {
  const auto& file = impl_->cursor_.segment().file();
  auto& kept = impl_->kept_files_;
  if (kept.empty() || kept.back() != file) kept.push_back(file);
  impl_->cursor_.frame().keep_encoded();
}

// An append never spans two frames, and becomes visible as a whole.
bool Reader::at_batch_end() const noexcept {
  if (impl_->backward_) return impl_->backward_->records.empty();
  const detail::SegmentCursor& cursor = impl_->cursor_;
  return (impl_->next() == cursor.limit() && !impl_->at_until()) || cursor.frame().at_end();
}

Result<void> Reader::status() const {
  if (!impl_->error_) return {};
  return *impl_->error_;
}

bool Reader::at_end() const noexcept {
  const Impl& reader = *impl_;
  if (!reader.is_usable() || reader.error_) return false;
  return reader.backward_ ? !reader.has_older() : reader.at_until();
}

void Reader::seek(Offset offset) noexcept {
  Impl& reader = *impl_;
  if (!reader.core_->here()) return;
  if (reader.truncated()) reader.acknowledge_truncations();
  reader.truncated_at_.reset();
  if (reader.reading_) reader.reading_->move_to(reader.truncations_seen());
  reader.error_.reset();
  reader.cursor_.move_to(offset.value);
  if (reader.backward_) reader.backward_->move_to(offset.value);
}

Offset Reader::next_offset() const noexcept {
  return {impl_->backward_ ? impl_->backward_->top : impl_->next()};
}

Result<bool> Reader::wait(std::chrono::milliseconds timeout) {
  Impl& reader = *impl_;
  VARVE_TRY(reader.core_->check_here());
  if (reader.is_stuck()) return *reader.error_;
  if (reader.backward_) return reader.has_older();
  if (reader.at_until()) return false;
  const auto ready = reader.is_readable();
  if (!ready.has_value()) return detail::in_log(*reader.core_->storage, ready.error());
  if (*ready) return true;
  if (reader.name_) reader.release_segment();
  const detail::Deadline deadline = detail::deadline_after(timeout);
  for (;;) {
    auto readable = reader.await(reader.next(), reader.truncations_seen(), deadline);
    if (!reader.truncated()) return readable;
    VARVE_TRY(reader.check_truncations());
  }
}

}  // namespace varve::inline v0
