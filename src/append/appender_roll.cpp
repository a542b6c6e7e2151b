// Appender: which file the next records go to. When a segment is full the next one is there: a
// spare, made in advance.
#include <algorithm>
#include <string>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::inline v0::detail {

namespace {

// What a segment must have room for, so that a frame of `body_bytes` fits after `end`. Options may
// ask for less: entries of a replicated log come from where segments were larger when they were
// appended.
Result<std::uint32_t> capacity_for(const Options& options, std::uint64_t body_bytes,
                                   std::uint64_t end = segment_header_bytes) {
  const std::uint64_t least =
      whole_pages(end - segment_header_bytes + align_frame(body_bytes) + around_body_bytes);
  if (least <= segment_bytes_limit)
    return std::max(options.segment_bytes, static_cast<std::uint32_t>(least));
  return Error(Errc::batch_too_large,
               "no segment has room for an entry of " + std::to_string(body_bytes) + " bytes");
}

}  // namespace

// Makes the spare the active segment, with room for a frame of `body_bytes`. On a transient error
// everything stays as it was.
Result<void> Appender::roll(std::uint64_t body_bytes) {
  const std::lock_guard lock(spare_mutex_);
  if (active_ && !active_->has_records()) return enlarge(body_bytes);
  VARVE_TRY(ensure_spare(body_bytes));
  const std::uint64_t base = active_ ? active_->next_offset() : end_.next_offset;
  std::string name = segment_name({base});
  if (auto taken = core_->storage->stat(name); taken)
    return damage_error(name, "a file that is not the log's stands where its next segment belongs");
  else if (!is_missing(taken.error()))
    return taken.error();

  // All memory first: after the rename nothing may fail.
  rolled_.reserve(rolled_.size() + 1);
  unsynced_.reserve(unsynced_.size() + 1);
  auto view = std::make_shared<ActiveView>();
  auto draft = core_->segments.draft();
  if (auto renamed = core_->storage->rename(spare_name, name); !renamed) {
    if (!is_transient(renamed.error())) core_->fail(renamed.error());
    return renamed.error();
  }
  spare_->set_name(std::move(name));
  install(std::move(spare_), *draft.list);
  *view = {active_->shared_file(), active_->index(), active_->id(), active_->base_offset(),
           active_};
  draft.list->active = std::move(view);
  core_->segments.publish(std::move(draft));
  if (call_chores_) call_chores_();
  return {};
}

// A segment is named after its first offset, which entries without records do not move: the next
// one would have the same name. Where they fill a segment it gets a larger file instead, with the
// same in it.
Result<void> Appender::enlarge(std::uint64_t body_bytes) {
  const SegmentFile& full = *active_->shared_file();
  SegmentHeader header = full.header;
  const std::uint64_t doubled = std::min<std::uint64_t>(2 * header.capacity, segment_bytes_limit);
  VARVE_TRY_ASSIGN(const std::uint32_t least,
                   capacity_for(core_->options, body_bytes, active_->position().value));
  header.capacity = std::max(static_cast<std::uint32_t>(doubled), least);
  spare_.reset();  // whose file this one takes
  spare_noticed_ = false;
  VARVE_TRY_ASSIGN(const auto file, SegmentWriter::prepare(*core_->storage, header,
                                                           core_->options.index_interval_bytes,
                                                           core_->options.reserve_bytes));
  auto copied = file->continue_from(*active_);
  if (!copied && is_transient(copied.error())) return copied.error();
  if (!copied) {
    core_->fail(copied.error());
    return core_->failure.answer();
  }
  auto larger = *std::move(copied);
  auto view = std::make_shared<ActiveView>(ActiveView{larger->shared_file(), larger->index(),
                                                      larger->id(), larger->base_offset(), larger});
  auto draft = core_->segments.draft();
  draft.list->active = std::move(view);
  std::string name = full.name;
  if (auto renamed = core_->storage->rename(spare_name, name); !renamed) {
    if (!is_transient(renamed.error())) core_->fail(renamed.error());
    return renamed.error();
  }
  larger->set_name(std::move(name));
  active_ = std::move(larger);
  open_frame();
  names_unsynced_ = true;
  list_active_ = true;  // readers in other processes look at the file anew when the manifest is
  core_->segments.publish(std::move(draft));
  return {};
}

Result<void> Appender::roll_if_active(const SegmentWriter& segment) {
  const std::lock_guard lock(mutex_);
  VARVE_TRY(check_open());
  if (active_.get() != &segment) return {};
  if (!writing_) VARVE_TRY(begin_writing());
  return roll();
}

Result<void> Appender::ensure_spare(std::uint64_t body_bytes) {
  VARVE_TRY_ASSIGN(const std::uint32_t capacity, capacity_for(core_->options, body_bytes));
  if (spare_ && spare_->capacity() >= capacity) return {};
  spare_.reset();
  SegmentHeader header;
  header.log = core_->log;
  header.id = next_segment_id_;
  header.salt = random_bits(core_->options.environment.get());
  header.created_ms = now_ms(core_->options.environment.get(), Precision::exact);
  header.capacity = capacity;
  auto spare = SegmentWriter::prepare(*core_->storage, header, core_->options.index_interval_bytes,
                                      core_->options.reserve_bytes);
  if (!spare) return spare.error();
  spare_ = *std::move(spare);
  ++next_segment_id_;
  return {};
}

void Appender::install(std::shared_ptr<SegmentWriter> next, SegmentList& list) noexcept {
  BeginBody begin{end_.next_position, end_.segment_id, end_.segment_end};
  FrameFields first{end_.next_offset, end_.next_sequence, now_ms_, epoch().value, 0};
  if (active_) {
    active_->seal_frame(sync_lag());
    active_->end(fields(), sync_lag());
    begin = {end_position(), active_->id(), active_->position().value};
    first = fields();
    const SegmentMeta sealed = active_->meta(true);
    list.sealed.push_back(sealed);
    unsynced_.push_back(active_->shared_file());
    rolled_.push_back({sealed, std::move(active_)});
    rolled_count_.store(rolled_.size(), std::memory_order_relaxed);
    core_->counters.rolled.add(1);
  } else {
    list_active_ = true;
  }
  next->begin(first, begin, lag_to(begin.base_position + segment_header_bytes));
  active_ = std::move(next);
  open_frame();
  names_unsynced_ = true;
  spare_noticed_ = false;
  noticed_at_ = 0;
  flushes_in_large_page_ = 0;
  first_append_ms_.reset();
}

Result<void> Appender::prepare_spare() {
  {
    const std::lock_guard lock(mutex_);
    if (!active_) return {};
    const bool soon = active_->end_if_sealed().value > active_->capacity() / 2;
    if (!soon && flushes_in_large_page_ == 0) return {};
  }
  const std::lock_guard lock(spare_mutex_);
  return ensure_spare();
}

void Appender::discard_spare() {
  const std::lock_guard lock(spare_mutex_);
  if (!spare_) return;
  spare_.reset();
  (void)core_->storage->remove(spare_name);  // scratch: the next open would overwrite it
}

}  // namespace varve::inline v0::detail
