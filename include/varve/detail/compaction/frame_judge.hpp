// FrameJudge: decides which records of a frame compaction keeps.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/compaction/batch_pass.hpp"
#include "varve/detail/compaction/hashed_records.hpp"
#include "varve/detail/compaction/key_map.hpp"
#include "varve/detail/compaction/key_spill.hpp"
#include "varve/detail/policy/clock_skew.hpp"
#include "varve/detail/segment/frame_merger.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/log_clock.hpp"
#include "varve/detail/store/frame_records.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// For one pass, and one thread. `how`, `codecs` and `cipher` outlive it.
class FrameJudge {
 public:
  FrameJudge(const Compaction& how, Codecs codecs, const Cipher* cipher, LogTime time)
      : how_(how),
        codecs_(codecs),
        cipher_(cipher),
        now_ms_(time.now_ms),
        expiry_ms_(time.expiry_ms),
        batches_(how.batches ? how.batches() : nullptr, codecs) {}

  BatchPass& batches() noexcept { return batches_; }

  // Sets what judge() decides by. `map` has the latest offset of each key below `map_end`, and
  // outlives the judge. `log_time_ms` is the append time of the pass's last segment.
  void use_keys(KeyMap& map, std::uint64_t map_end, std::int64_t log_time_ms) noexcept {
    map_ = &map;
    map_end_ = map_end;
    log_time_ms_ = log_time_ms;
  }
  // The same with a spill that is resolved.
  void use_keys(KeySpill& spill, std::uint64_t map_end, std::int64_t log_time_ms) noexcept {
    spill_ = &spill;
    map_end_ = map_end;
    log_time_ms_ = log_time_ms;
  }

  // Keeps the tombstones from that offset on, also after they have expired.
  void hold_tombstones(std::uint64_t from) noexcept { held_from_ = from; }
  // The first tombstone that judge() has kept only for that reason.
  std::optional<std::uint64_t> first_held() const noexcept { return first_held_; }

  // The members below take this form of a frame. It is valid until the next call. Nullopt: the
  // frame fails its authentication.
  Result<std::optional<Frame>> decrypt(const Frame& frame, const SegmentMeta& meta);

  Result<bool> judge(const Frame& frame, const SegmentMeta& meta, bool tombstones_may_go,
                     JudgedFrame& judged);
  Result<std::optional<FrameRecords>> records_of(const Frame& frame, const SegmentMeta& meta);
  bool is_discarded(const Frame& frame) const;
  bool keeps_codec(const Frame& frame) const;

  // While planning, call it after judge() with each frame whose tombstones may go. It changes the
  // judgement of a batch that has expired.
  void apply_expiry(const Frame& frame, JudgedFrame& judged);
  // When the first tombstone or batch expires that those frames keep.
  std::optional<std::int64_t> next_expiry_ms() const noexcept { return next_expiry_ms_; }

 private:
  enum class Verdict : std::uint8_t { keep, superseded, expired, held };

  Result<Verdict> verdict(const HashedRecord& hashed, std::int64_t horizon_ms,
                          bool tombstones_may_go) const;

  static std::int64_t add_time(std::int64_t time_ms, std::chrono::milliseconds more) noexcept {
    constexpr auto most = std::numeric_limits<std::int64_t>::max();
    return time_ms > most - more.count() ? most : time_ms + more.count();
  }

  const Compaction& how_;
  const Codecs codecs_;
  const Cipher* const cipher_;
  const std::int64_t now_ms_;
  const std::int64_t expiry_ms_;
  BatchPass batches_;
  std::optional<std::int64_t> next_expiry_ms_{};
  std::uint64_t held_from_ = offset_max.value;
  std::optional<std::uint64_t> first_held_{};
  KeyMap* map_ = nullptr;
  KeySpill* spill_ = nullptr;  // instead of the map
  std::uint64_t map_end_ = 0;
  std::int64_t log_time_ms_ = no_time;
  std::vector<std::byte> unpacked_{};  // the records of the last compressed frame
  std::vector<std::byte> decrypted_{};
  HashedRecords hashed_{};
};

inline Result<std::optional<Frame>> FrameJudge::decrypt(const Frame& frame,
                                                        const SegmentMeta& meta) {
  if (!is_encrypted(frame, codecs_)) return std::optional(frame);
  const auto plain = decrypt_frame(frame, meta.name(), codecs_, cipher_, decrypted_);
  if (plain) return std::optional(*plain);
  if (plain.error() == Errc::corrupt) return std::optional<Frame>();
  return plain.error();
}

inline bool FrameJudge::is_discarded(const Frame& frame) const {
  if (batches_.is_spent(frame)) return true;
  if (!how_.discard) return false;
  const auto batch = encoded_batch(frame);
  return batch && how_.discard(*batch);
}

// Whether a changed frame is compressed again with the codec that it has.
inline bool FrameJudge::keeps_codec(const Frame& frame) const {
  if (!frame.header.is_compressed()) return false;
  if (batches_.rewrites(frame)) return true;
  const auto batch = verbatim_batch(frame, codecs_);
  const Codec* codec = batch ? find_codec(codecs_, batch->encoded->codec) : nullptr;
  return codec == nullptr || codec->can_compress();
}

inline void FrameJudge::apply_expiry(const Frame& frame, JudgedFrame& judged) {
  const auto note = [&](std::int64_t time_ms) {
    next_expiry_ms_ = std::min(time_ms, next_expiry_ms_.value_or(time_ms));
  };
  if (judged.horizon_ms != no_time) note(judged.horizon_ms);
  if (judged.changed) return;
  if (const auto expiry_ms = batches_.check_expiry(frame, expiry_ms_)) note(*expiry_ms);
  if (batches_.is_spent(frame))
    judged = {.superseded = frame.count, .sequences = 1, .changed = true};
}

inline Result<FrameJudge::Verdict> FrameJudge::verdict(const HashedRecord& hashed,
                                                       std::int64_t horizon_ms,
                                                       bool tombstones_may_go) const {
  const RecordView& record = hashed.view;
  const std::uint64_t offset = record.offset.value;
  if (!record.key || offset >= map_end_) return Verdict::keep;
  if (spill_ != nullptr) {
    VARVE_TRY_ASSIGN(const bool superseded, spill_->is_superseded(offset));
    if (superseded) return Verdict::superseded;
  } else if (map_->is_superseded(hashed.key, offset)) {
    return Verdict::superseded;
  }
  const bool over = !record.value && horizon_ms != no_time && expiry_ms_ >= horizon_ms;
  if (!over || !tombstones_may_go) return Verdict::keep;
  return offset < held_from_ ? Verdict::expired : Verdict::held;
}

// Nullopt: what is in the frame cannot be known. Not for want of a codec: a later pass, with it,
// would take for granted that this one had compared the keys.
inline Result<std::optional<FrameRecords>> FrameJudge::records_of(const Frame& frame,
                                                                  const SegmentMeta& meta) {
  if (!frame.header.is_compressed()) return FrameRecords::parse(frame);  // without making the name
  const auto native = native_body(frame, meta.name(), codecs_, unpacked_);
  if (native) return FrameRecords::parse(frame, *native);
  if (native.error() == Errc::corrupt) return std::optional<FrameRecords>();
  return native.error();
}

// False: what is in the frame cannot be known. What is kept stays valid until the next frame is
// judged.
inline Result<bool> FrameJudge::judge(const Frame& frame, const SegmentMeta& meta,
                                      bool tombstones_may_go, JudgedFrame& judged) {
  judged.kept.clear();
  judged.bytes = judged.superseded = judged.expired = judged.tombstones = 0;
  judged.newest_ms = judged.horizon_ms = no_time;
  if (is_discarded(frame)) {
    judged.sequences = 1;
    judged.superseded = frame.count;
    judged.changed = true;
    return true;
  }
  VARVE_TRY_ASSIGN(const auto records, records_of(frame, meta));
  if (!records) return false;
  judged.sequences = records->sequences();
  judged.base_time_ms = records->base_time_ms();
  hashed_.start(*records, map_, /*only_unknown=*/true);
  bool all_seen = true;  // tombstones
  const bool needs_keys = how_.remove_keyless && !batches_.is_control(frame);
  for (std::uint32_t i = 0; i < frame.count; ++i) {
    const HashedRecord* const hashed = hashed_.next();
    if (hashed == nullptr) return false;
    const RecordView& record = hashed->view;
    if (needs_keys && !record.key) {
      ++judged.superseded;
      continue;
    }
    VARVE_TRY_ASSIGN(const Verdict found,
                     verdict(*hashed, records->horizon_ms(), tombstones_may_go));
    switch (found) {
      case Verdict::superseded:
        ++judged.superseded;
        continue;
      case Verdict::expired:
        ++judged.expired;
        continue;
      case Verdict::held:
        if (!first_held_) first_held_ = record.offset.value;
        break;
      case Verdict::keep:
        break;
    }
    if (record.key && !record.value) {
      ++judged.tombstones;
      all_seen = all_seen && record.offset.value < map_end_;
    }
    judged.newest_ms =
        std::max<std::int64_t>(judged.newest_ms, record.timestamp.time_since_epoch().count());
    judged.kept.push_back({record.offset.value, hashed->bytes});
    judged.bytes += judged.kept.back().bytes.size();
  }
  if (judged.tombstones > 0) {
    judged.horizon_ms = records->horizon_ms();
    // A horizon that was set while the clock was ahead starts again.
    if (is_future(judged.horizon_ms, add_time(now_ms_, how_.delete_retention)) &&
        is_future(log_time_ms_, now_ms_))
      judged.horizon_ms = no_time;
    // Counted from the first pass that knows the key of each.
    if (judged.horizon_ms == no_time && all_seen)
      judged.horizon_ms = add_time(now_ms_, how_.delete_retention);
  }
  judged.changed = judged.superseded + judged.expired > 0 ||
                   (judged.tombstones > 0 && judged.horizon_ms != records->horizon_ms());
  return true;
}

}  // namespace varve::inline v0::detail
