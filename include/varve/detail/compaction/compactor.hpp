// Compactor: one pass of key compaction over a log's sealed segments. It reads them, decides what
// of them is still needed, and writes that into new ones; what becomes of those is for Cleaner.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/compaction/frame_judge.hpp"
#include "varve/detail/policy/clock_skew.hpp"
#include "varve/detail/policy/compaction.hpp"
#include "varve/detail/segment/frame_merger.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_output.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/state/segment_times.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/detail/version/rewritten.hpp"
#include "varve/observer.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

enum class Pace : std::uint8_t {
  free,
  limited,  // to Compaction::bytes_per_second
  closing,  // free, and goes on although the log is closed
};

inline Error suspended_for_image() {
  return {std::make_error_code(std::errc::device_or_resource_busy),
          "this replica is being replaced by a copy of another; compact again afterwards"};
}

// Memory: the key map, about a megabyte to write with, and twice the largest frame. Gives up with
// Errc::closed when the log is closed.
class Compactor {
 public:
  // Segments to be replaced by one: [first, last) of those given.
  struct Group {
    std::size_t first = 0;
    std::size_t last = 0;
  };

  // What earlier passes have done.
  struct Done {
    std::uint64_t cleaned = 0;  // all records below it were examined,
    // except some from here on: a segment there was damaged, and left alone.
    std::uint64_t left_alone_from = ~std::uint64_t{0};
  };

  // `sealed`: all segments that may be compacted, from the log's first one on. `core` and
  // `progress` outlive it.
  Compactor(LogCore& core, std::vector<SegmentMeta> sealed, const Done& done, const Compaction& how,
            Pace pace, const Progress& progress);

  // The time of this pass.
  LogTime time() const noexcept { return time_; }

  // Keeps the tombstones from that offset on. Call it before plan().
  void hold_tombstones(std::uint64_t from) noexcept { judge_.hold_tombstones(from); }

  // Looks at all segments and decides. Changes nothing. `may_spill`: it may use temporary files.
  Result<void> plan(bool may_spill = false);

  // What is to be replaced, in the order in which it must be: a tombstone goes only when what it
  // superseded is gone.
  const std::vector<Group>& groups() const noexcept { return groups_; }

  const SegmentMeta& segment(std::size_t i) const noexcept { return sealed_[i]; }

  // Whether the log has forgotten all of it since: that needs no compaction, and may be gone.
  bool is_forgotten(const SegmentMeta& meta) const noexcept {
    return meta.end_offset <= core_.marks.start.load(std::memory_order_acquire);
  }

  // What is done when all of them are.
  Done done() const noexcept { return {std::max(cleaned_, map_end_), left_alone_from_}; }

  // What this pass does, as planned.
  const CompactionReport& report() const noexcept { return report_; }

  // The first expired tombstone that stays because it is pinned.
  std::optional<std::uint64_t> first_held() const noexcept { return judge_.first_held(); }

  // Writes what is left of a group. The file stays even if that fails.
  Result<Rewritten> rewrite(const Group& group);

  // When the first of what is kept expires.
  std::optional<std::int64_t> next_expiry_ms() const noexcept { return judge_.next_expiry_ms(); }

  // Call it when all groups are replaced.
  void finish() { judge_.batches().finish(std::min(map_end_, left_alone_from_)); }

 private:
  // What is left of a segment, and whether that differs from what there is.
  struct Plan {
    bool looked_at = true;          // it begins where the map knows the keys
    bool whole = true;              // it can be read from end to end
    bool tombstones_may_go = true;  // all that they superseded is gone, or goes before them
    bool changes = false;
    std::uint64_t bytes = 0;  // about so many are left
    std::uint64_t records_removed = 0;
    std::uint64_t tombstones_removed = 0;
    std::uint64_t tombstones_kept = 0;
    std::uint64_t records = 0;
  };

  // Calls visit(frame) with every frame; it returns whether to go on. False: the segment is not
  // what it should be, has something in it that is not to be touched, or is forgotten.
  template <class Visit>
  Result<bool> walk(const SegmentMeta& meta, Visit visit);

  Result<bool> note_keys(const Frame& frame, const SegmentMeta& meta, std::uint64_t from,
                         std::optional<std::uint64_t>& left_out);
  Result<std::uint64_t> note_keys_from(std::uint64_t from);
  std::uint64_t new_records() const noexcept;
  std::uint64_t end_offset() const noexcept {
    return sealed_.empty() ? cleaned_ : sealed_.back().end_offset;
  }
  Result<void> fill_map();
  Result<void> spill_keys();
  Result<void> plan_segment(std::size_t i);
  void form_groups();
  Result<void> spent(std::uint64_t bytes);

  LogCore& core_;
  std::vector<SegmentMeta> sealed_;
  std::uint64_t cleaned_;
  std::uint64_t left_alone_from_;
  const Compaction how_;
  const Pace pace_;
  const Progress& progress_;
  const LogTime time_;
  FrameJudge judge_;

  std::optional<KeySpill> spill_{};  // instead of the map
  std::optional<KeyMap> map_{};
  HashedRecords hashed_{};
  std::uint64_t map_end_ = 0;  // it knows the keys of [cleaned_, map_end_)
  std::vector<Plan> plans_{};
  std::vector<Group> groups_{};
  CompactionReport report_{};

  std::uint64_t done_bytes_ = 0;
  std::uint64_t total_bytes_ = 0;
  std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

inline Compactor::Compactor(LogCore& core, std::vector<SegmentMeta> sealed, const Done& done,
                            const Compaction& how, Pace pace, const Progress& progress)
    : core_(core),
      sealed_(std::move(sealed)),
      cleaned_(done.cleaned),
      left_alone_from_(done.left_alone_from),
      how_(how),
      pace_(pace),
      progress_(progress),
      time_(core.clock.read()),
      judge_(how_, core.options.codecs, core.options.cipher.get(), time_) {
  if (!sealed_.empty() && sealed_.front().base_offset > left_alone_from_) {
    // The log has forgotten it. Whether others after it were left alone, too, nobody remembers.
    cleaned_ = 0;
    left_alone_from_ = Done{}.left_alone_from;
  }
  for (const SegmentMeta& meta : sealed_) {
    total_bytes_ += meta.end_position;
    if (meta.end_offset > cleaned_) total_bytes_ += meta.end_position;
  }
}

// ---- reading -----------------------------------------------------------------------------------

// Where a pass may be given up, and where it waits so as not to be in anybody's way.
inline Result<void> Compactor::spent(std::uint64_t bytes) {
  constexpr std::chrono::milliseconds nap{20};
  done_bytes_ += bytes;
  if (progress_) progress_(std::min(done_bytes_, total_bytes_), total_bytes_);
  for (;;) {
    if (core_.closed.load() && pace_ != Pace::closing)
      return Error(Errc::closed, "compaction stopped because the log was closed");
    if (core_.failure.happened()) return core_.failure.answer();
    if (core_.compaction_suspended.load()) return suspended_for_image();
    if (pace_ != Pace::limited || how_.bytes_per_second == 0 ||
        core_.compactions_waiting.load() > 0)
      return {};
    const std::chrono::duration<double> least(static_cast<double>(done_bytes_) /
                                              static_cast<double>(how_.bytes_per_second));
    const auto left = least - (std::chrono::steady_clock::now() - begin_);
    if (left <= left.zero()) return {};
    std::this_thread::sleep_for(std::min<std::chrono::duration<double>>(left, nap));
  }
}

template <class Visit>
Result<bool> Compactor::walk(const SegmentMeta& meta, Visit visit) {
  constexpr std::uint64_t step_bytes = 256u << 10;
  const auto opened = Segment::open_without_index(*core_.storage, meta, core_.log);
  if (is_forgotten(meta)) return false;
  if (!opened && (opened.error() == Errc::corrupt || opened.error() == Errc::unsupported_format))
    return false;
  if (!opened) return opened.error();
  const SegmentFile& file = *opened->file();
  const SegmentFrames frames = opened->frames();
  SegmentWalk walk = frames.walk();
  const Position end{meta.end_position};
  Position told{};
  while (walk.state().position < end) {
    const auto frame = walk.read();
    if (!frame && frame.error() == Errc::unsupported_format) return false;
    if (!frame) return frame.error();
    if (!frame->good()) return false;
    // A gap stands for lost records, unless they are trimmed anyway.
    if (const auto gap = parse_gap(*frame);
        gap && (core_.replicated || gap->next_offset > core_.marks.start.load()))
      return false;
    VARVE_TRY_ASSIGN(const bool more, visit(*frame));
    if (!more) return true;
    walk.accept(*frame);
    if (walk.state().position - told >= step_bytes || walk.state().position >= end) {
      VARVE_TRY(spent(walk.state().position - told));
      told = walk.state().position;
    }
  }
  if (file.mapping->faulted())
    return Error(
        std::make_error_code(std::errc::io_error),
        file.name + ": the file could not be read; check the disk, then run `varve verify`");
  return walk.state().position == end && walk.state().next_offset == meta.end_offset &&
         walk.state().next_sequence == meta.end_sequence;
}

// Notes the keys of a frame's records. False: what is in it cannot be known, or the map is full,
// and `left_out` is the first record that found no room.
inline Result<bool> Compactor::note_keys(const Frame& frame, const SegmentMeta& meta,
                                         std::uint64_t from,
                                         std::optional<std::uint64_t>& left_out) {
  if (frame.header.is_control() || frame.end_offset() <= from) return true;
  VARVE_TRY_ASSIGN(const auto plain, judge_.decrypt(frame, meta));
  if (!plain) return false;
  if (judge_.is_discarded(*plain)) return true;
  VARVE_TRY_ASSIGN(const auto held, judge_.records_of(*plain, meta));
  if (!held) return false;
  hashed_.start(*held, map_ ? &*map_ : nullptr);
  for (std::uint32_t i = 0; i < frame.count; ++i) {
    const HashedRecord* const record = hashed_.next();
    if (record == nullptr) return false;
    const std::uint64_t offset = record->view.offset.value;
    if (offset < from || !record->view.key) continue;
    if (spill_ ? spill_->put(*record->view.key, offset) : map_->put(record->key, offset)) continue;
    left_out = offset;
    return false;
  }
  return true;
}

// Notes the keys from that offset on, while there is room. Returns where it ended.
inline Result<std::uint64_t> Compactor::note_keys_from(std::uint64_t from) {
  for (const SegmentMeta& meta : sealed_) {
    if (meta.end_offset <= from) continue;
    std::optional<std::uint64_t> left_out;
    VARVE_TRY_ASSIGN(const bool whole, walk(meta, [&](const Frame& frame) {
                       return note_keys(frame, meta, from, left_out);
                     }));
    // The map lacks its keys, even if all of it can be read when it is looked at next.
    if (!whole && !is_forgotten(meta))
      left_alone_from_ = std::min(left_alone_from_, meta.base_offset);
    if (left_out) return *left_out;
  }
  return end_offset();
}

inline std::uint64_t Compactor::new_records() const noexcept {
  std::uint64_t records = 0;
  for (const SegmentMeta& meta : sealed_)
    if (meta.end_offset > cleaned_)
      records += meta.end_offset - std::max(cleaned_, meta.base_offset);
  return records;
}

// Notes the keys of what was not looked at yet, until all of it is noted or the map is full.
inline Result<void> Compactor::fill_map() {
  VARVE_TRY_ASSIGN(map_, KeyMap::make(how_.key_map_bytes, new_records(),
                                      random_bits(core_.options.environment.get())));
  // From the memory that the slots leave, and at most a sixteenth of what they take.
  const std::uint64_t slots = map_->bytes();
  const std::uint64_t spare = std::max(how_.key_map_bytes, slots) - slots;
  map_->remember(end_offset(), std::min(spare, slots / 16));
  report_.key_map_bytes = map_->bytes();
  VARVE_TRY_ASSIGN(map_end_, note_keys_from(cleaned_));
  report_.keys = map_->size();
  return {};
}

// Replaces a full map by a spill, unless that fails or does not get as far.
inline Result<void> Compactor::spill_keys() {
  // The hashes would reveal something about encrypted keys.
  if (core_.options.cipher || how_.key_map_bytes < KeySpill::memory_bytes_min) return {};
  map_.reset();
  spill_.emplace(*core_.storage, KeySpill::Setup{how_.key_map_bytes, cleaned_, new_records(),
                                                 random_bits(core_.options.environment.get())});
  total_bytes_ = done_bytes_;
  for (const SegmentMeta& meta : sealed_) total_bytes_ += std::uint64_t{2} * meta.end_position;
  VARVE_TRY_ASSIGN(const std::uint64_t end, note_keys_from(0));
  const auto keys = spill_->resolve([this] { return spent(0); });
  if (!keys.has_value() || end < map_end_) {
    spill_.reset();
    return fill_map();
  }
  map_end_ = end;
  report_.keys = *keys;
  return {};
}

// ---- deciding ----------------------------------------------------------------------------------

inline Result<void> Compactor::plan(bool may_spill) {
  std::int64_t log_time_ms = no_time;
  if (!sealed_.empty())
    log_time_ms =
        last_append_ms(core_.segments, sealed_, nullptr, sealed_.size() - 1).value_or(no_time);
  VARVE_TRY(fill_map());
  if (may_spill && map_end_ < end_offset()) VARVE_TRY(spill_keys());
  report_.cleaned_offset = {map_end_};
  if (spill_)
    judge_.use_keys(*spill_, map_end_, log_time_ms);
  else
    judge_.use_keys(*map_, map_end_, log_time_ms);
  plans_.resize(sealed_.size());
  for (std::size_t i = 0; i < sealed_.size(); ++i) VARVE_TRY(plan_segment(i));
  const auto left = std::find_if_not(sealed_.begin(), sealed_.end(),
                                     [&](const SegmentMeta& meta) { return is_forgotten(meta); });
  plans_.erase(plans_.begin(), plans_.begin() + (left - sealed_.begin()));
  sealed_.erase(sealed_.begin(), left);
  form_groups();
  ++report_.passes;
  report_.segments_before = report_.segments_after = sealed_.size();
  for (std::size_t i = 0; i < sealed_.size(); ++i) {
    report_.bytes_before += sealed_[i].end_position;
    report_.records_before += plans_[i].records;
    if (plans_[i].looked_at && !plans_[i].whole) ++report_.segments_left_alone;
    report_.records_removed += plans_[i].records_removed;
    report_.tombstones_removed += plans_[i].tombstones_removed;
    report_.tombstones_kept += plans_[i].tombstones_kept;
  }
  report_.bytes_after = report_.bytes_before;
  for (const Group& group : groups_) {
    report_.segments_after -= group.last - group.first - 1;
    report_.bytes_after -= (group.last - group.first - 1) * segment_header_bytes;
    for (std::size_t i = group.first; i < group.last; ++i) {
      total_bytes_ += sealed_[i].end_position;
      report_.bytes_after -= sealed_[i].end_position;
      report_.bytes_after += plans_[i].bytes;
    }
  }
  return {};
}

inline Result<void> Compactor::plan_segment(std::size_t i) {
  Plan plan;
  // What was left alone, now or before, has not been compared with them.
  plan.tombstones_may_go = sealed_[i].end_offset <= left_alone_from_;
  if (sealed_[i].base_offset >= map_end_) {
    plans_[i] = Plan{.looked_at = false, .whole = false, .bytes = sealed_[i].end_position};
    return {};
  }
  JudgedFrame judged;
  bool known = true;
  VARVE_TRY_ASSIGN(
      plan.whole, walk(sealed_[i], [&](const Frame& frame) -> Result<bool> {
        if (frame.header.is_control()) {
          plan.bytes += frame.header.frame_bytes();
          return true;
        }
        VARVE_TRY_ASSIGN(const auto plain, judge_.decrypt(frame, sealed_[i]));
        if (!plain) return known = false;
        VARVE_TRY_ASSIGN(known, judge_.judge(*plain, sealed_[i], plan.tombstones_may_go, judged));
        if (!known) return false;
        if (plan.tombstones_may_go) judge_.apply_expiry(*plain, judged);
        plan.records += frame.count;
        plan.records_removed += judged.superseded;
        plan.tombstones_removed += judged.expired;
        plan.tombstones_kept += judged.tombstones;
        plan.changes = plan.changes || judged.changed;
        if (!judged.changed) {
          plan.bytes += frame.header.frame_bytes();
        } else if (judge_.keeps_codec(*plain) && !judged.kept.empty()) {
          // About: its records hardly get larger, but the table of their offsets compresses badly.
          plan.bytes += frame.header.frame_bytes() + compacted_delta_bytes * judged.kept.size();
        } else if (!judged.kept.empty()) {
          constexpr std::uint64_t table_bytes = compacted_delta_bytes + 2;
          plan.bytes += frame_header_bytes + align_frame(compacted_prefix_bytes + judged.bytes +
                                                         table_bytes * judged.kept.size());
        }
        return true;
      }));
  plan.bytes += segment_header_bytes;
  plan.whole = plan.whole && known;
  if (!plan.whole && !is_forgotten(sealed_[i])) {
    // What it supersedes stays superseded, but what may be superseded in it is still there.
    left_alone_from_ = std::min(left_alone_from_, sealed_[i].base_offset);
    plan = Plan{.whole = false, .bytes = sealed_[i].end_position};
  }
  plans_[i] = plan;
  return {};
}

// Neighbours whose rests fit one segment become one.
inline void Compactor::form_groups() {
  const std::uint64_t most = core_.options.segment_bytes;
  for (std::size_t first = 0; first < sealed_.size();) {
    std::size_t last = first + 1;
    bool changes = plans_[first].changes;
    std::uint64_t bytes = plans_[first].bytes;
    // Retention forgets whole segments: none may keep records much longer than they were to live.
    const std::int64_t age_ms = core_.policies.retention().age.count();
    std::optional<std::int64_t> first_ms;
    const auto too_young = [&](std::size_t i) {
      if (age_ms == 0) return false;
      if (!first_ms) first_ms = first_append_ms(core_.segments, sealed_[first]);
      const auto last_ms = last_append_ms(core_.segments, sealed_, nullptr, i);
      return !first_ms || !last_ms || is_future(*last_ms, time_.now_ms) ||
             *last_ms - *first_ms > age_ms;
    };
    const auto joins = [&](std::size_t i) {
      const SegmentMeta& before = sealed_[i - 1];
      const SegmentMeta& meta = sealed_[i];
      return how_.join_segments && plans_[i - 1].whole && plans_[i].whole &&
             bytes + plans_[i].bytes - segment_header_bytes <= most &&
             before.end_offset == meta.base_offset && before.end_sequence == meta.base_sequence &&
             before.next_position() == meta.base_position && !too_young(i);
    };
    for (; last < sealed_.size() && joins(last); ++last) {
      bytes += plans_[last].bytes - segment_header_bytes;
      changes = changes || plans_[last].changes;
    }
    if (changes || last - first > 1) groups_.push_back({first, last});
    first = last;
  }
}

// ---- writing -----------------------------------------------------------------------------------

inline Result<Rewritten> Compactor::rewrite(const Group& group) {
  const SegmentMeta& first = sealed_[group.first];
  const SegmentMeta& last = sealed_[group.last - 1];
  const SegmentHeader header = compacted_header(core_.log, core_.options, time_.now_ms);

  Rewritten made;
  made.index = std::make_unique<GrowingIndex>(core_.options.index_interval_bytes);
  VARVE_TRY_ASSIGN(const auto file,
                   core_.storage->open(compact_name({first.base_offset}), OpenMode::create));
  SegmentOutput output(*file, header, made.index.get());
  FrameMerger merger(output, core_.options.codecs, core_.options.compression,
                     core_.options.cipher.get());
  JudgedFrame judged;
  bool known = true;
  for (std::size_t i = group.first; i < group.last; ++i) {
    made.replaced.push_back(sealed_[i]);
    VARVE_TRY_ASSIGN(
        const bool whole, walk(sealed_[i], [&](const Frame& frame) -> Result<bool> {
          const FrameHeader& from = frame.header;
          const bool ends = i + 1 == group.last && control_kind(frame) == ControlKind::segment_end;
          if (!from.is_control()) {
            VARVE_TRY_ASSIGN(const auto plain, judge_.decrypt(frame, sealed_[i]));
            if (!plain) return known = false;
            VARVE_TRY_ASSIGN(known,
                             judge_.judge(*plain, sealed_[i], plans_[i].tombstones_may_go, judged));
            if (!known) return false;
            VARVE_TRY(judge_.batches().write(merger, frame, *plain, judged));
          } else if (from.is_entry() || ends || parse_gap(frame)) {
            // An entry of a log that was replicated has a number of its own. The end says when the
            // last record came; where there was none, nothing here does.
            VARVE_TRY(merger.flush());
            VARVE_TRY(output.append(FrameFields::like(from, from.flags), frame.body, 0,
                                    sync_lag_unknown, no_time));
          } else if (i == group.first && parse_begin(frame)) {
            // It stands where it stood, so what it proves is as true as it was.
            VARVE_TRY(output.append(FrameFields::like(from, flag_control), frame.body, 0,
                                    from.sync_lag, no_time));
          }
          return true;
        }));
    if (!whole || !known)
      return advised(
          damage_error(sealed_[i].name(), "the segment became unreadable during compaction"),
          "; run `varve verify`");
  }
  VARVE_TRY(merger.flush());
  VARVE_TRY(output.finish());

  made.compared_offset = map_end_;
  made.meta = first;
  made.meta.id = header.id;
  made.meta.end_offset = last.end_offset;
  made.meta.end_sequence = last.end_sequence;
  made.meta.newest_ms = output.newest_ms();
  made.meta.end_position = static_cast<std::uint32_t>(output.position().value);
  made.meta.replaced =
      Replaced{last.next_position() - first.base_position, last.named_id(), last.named_end()};
  return made;
}

// What a pass over these segments would do, as far as one key map reaches.
inline Result<CompactionReport> preview_compaction(LogCore& core,
                                                   const std::vector<SegmentMeta>& sealed,
                                                   std::uint64_t pinned, const Progress& progress) {
  const auto begin = std::chrono::steady_clock::now();
  const Compaction how = core.policies.compaction_or_defaults();
  const auto allowed = below_limit(how, sealed);
  Compactor compactor(core, {allowed.begin(), allowed.end()}, {.cleaned = core.cleaned.load()}, how,
                      Pace::free, progress);
  compactor.hold_tombstones(pinned);
  VARVE_TRY(compactor.plan());
  CompactionReport report = compactor.report();
  report.dry_run = true;
  report.took = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now() - begin);
  return report;
}

}  // namespace varve::inline v0::detail
