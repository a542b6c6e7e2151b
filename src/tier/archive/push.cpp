// Archive::push. The order is: verify a copy, upload it, see it listed, move the pin.
#include <algorithm>

#include <fmt/format.h>

#include "tier/archive/archive_state.hpp"
#include "tier/archive/packed_segment.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/log_file.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

bool same_record(const RecordView& a, const RecordView& b) {
  const auto same = [](std::optional<Bytes> x, std::optional<Bytes> y) {
    return x && y ? text(*x) == text(*y) : x.has_value() == y.has_value();
  };
  return a.offset == b.offset && a.timestamp == b.timestamp && same(a.key, b.key) &&
         same(a.value, b.value);
}

class Pusher {
 public:
  Pusher(const Archive& archive, ArchiveState& state, Log& log, const PushOptions& options)
      : archive_(archive),
        state_(state),
        log_(log),
        options_(options),
        pins_(!options.pin.empty()) {}

  Result<PushReport> run() {
    VARVE_TRY_ASSIGN(const bool pin_is_new, hold_log());
    const Offset start = log_.start_offset();
    const std::vector<SegmentInfo> local = log_.segments();
    if (auto checked = check_continuation(start, local); !checked) {
      if (pin_is_new && checked.error() == Errc::invalid_argument) (void)log_.unpin(options_.pin);
      return checked.error();
    }
    const OffsetRange held = archive_.offsets();
    VARVE_TRY(state_.mark_start(is_blank() ? start : held.begin));
    const Offset begin = std::max(held.end, start);
    VARVE_TRY(move_pin(begin));

    // Records that power loss can still take back must not reach the archive.
    if (!local.empty() && local.back().offsets.begin > log_.durable_offset()) {
      if (auto synced = log_.sync(); !synced && synced.error() != Errc::read_only)
        return synced.error();
    }
    const Offset until = std::min(
        {options_.until.value_or(offset_max), log_.high_watermark(), log_.durable_offset()});
    std::vector<SegmentInfo> due;
    for (const SegmentInfo& segment : local) {
      if (segment.sealed && segment.offsets.end > begin && segment.offsets.end <= until &&
          !segment.offsets.empty())
        due.push_back(segment);
    }
    if (!due.empty()) VARVE_TRY(admit_keys(archive_, state_, log_));
    return upload_all(due, begin);
  }

 private:
  bool is_blank() const {
    return state_.with_catalog(
        [](const Catalog& catalog) { return !catalog.is_marked() && catalog.segments().empty(); });
  }

  // Returns whether it created the pin.
  Result<bool> hold_log() {
    if (!pins_) return false;
    VARVE_TRY_ASSIGN(const auto existing, log_.find_pin(options_.pin));
    if (existing) {
      pinned_ = existing->offset;
      return false;
    }
    VARVE_TRY(move_pin({}));
    return true;
  }

  Result<void> move_pin(Offset wanted) {
    while (pins_) {
      const Offset start = log_.start_offset();
      const Offset offset = std::max(std::min(wanted, log_.high_watermark()), start);
      if (pinned_ == offset) break;
      const auto pin = set_pin(offset);
      if (pin) {
        pinned_ = offset;
        break;
      }
      if (log_.start_offset() == start) return pin.error();  // otherwise retention was faster
    }
    return {};
  }

  Result<NamedPin> set_pin(Offset offset) {
    auto pin = log_.pin(options_.pin, offset, {.this_replica_only = true});
    if (!pin && pin.error() == Errc::read_only) {
      const auto allowed = detail::allow_reader_pins(log_);
      pin = allowed ? log_.pin(options_.pin, offset) : allowed.error();
    }
    if (pin || (pin.error().code() != std::errc::permission_denied &&
                pin.error().code() != std::errc::read_only_file_system))
      return pin;
    return Error(
        pin.error().code(),
        fmt::format("cannot set the pin '{}', which keeps records until they are archived: "
                    "{}; push with write access to the log, or with an empty pin name",
                    options_.pin, pin.error().message()));
  }

  // The pin releases everything below the archive's end, so the archive must hold those records.
  Result<void> check_continuation(Offset start, const std::vector<SegmentInfo>& local) const {
    if (options_.compare && start > archive_.offsets().end && !is_blank())
      VARVE_TRY(archive_.refresh());
    if (is_blank()) return {};
    const Offset end = archive_.offsets().end;
    if (start > end && !options_.allow_gap) {
      return Error(Errc::offset_out_of_range,
                   fmt::format("offsets {} are neither in the log nor in {}; check the URL, or "
                               "allow a gap to continue without them",
                               range_text({end, start}), state_.describe()));
    }
    if (end > log_.end_offset()) {
      return foreign(fmt::format("it ends at offset {}, and the log at {}", end.value,
                                 log_.end_offset().value));
    }
    const auto last = state_.with_catalog([](const Catalog& catalog) {
      return catalog.segments().empty() ? std::nullopt : std::optional(catalog.segments().back());
    });
    const auto matches = [&](const SegmentInfo& segment) {
      return segment.sealed && segment.offsets.end == end && segment.newest == last->newest;
    };
    if (start >= end || !last || !options_.compare) return {};
    // Two logs can agree in offsets and timestamps, so that alone does not show they are the same.
    const bool similar = std::any_of(local.begin(), local.end(), matches);
    if (similar && (pinned_ == end || changes_nothing(local, end))) return {};
    auto same =
        compare_records({std::max({start, last->offsets.begin, archive_.offsets().begin}), end});
    // One unreadable object must not stop all later uploads.
    if (!same && similar && !detail::is_key_error(same.error()) &&
        (same.error() == Errc::corrupt || same.error() == Errc::unsupported_format ||
         same.error() == Errc::offset_out_of_range))
      return {};
    return same;
  }

  // Whether there is nothing to upload, and the caller cannot delete anything from the log.
  bool changes_nothing(const std::vector<SegmentInfo>& local, Offset end) const {
    if (pins_) return false;
    for (const SegmentInfo& segment : local)
      if (segment.sealed && segment.offsets.end > end) return false;
    const auto synced = log_.sync();
    return !synced && synced.error() == Errc::read_only;
  }

  // The log's segments may differ from the archive's, as in replicas and compacted logs.
  Result<void> compare_records(OffsetRange offsets) const {
    VARVE_TRY_ASSIGN(const auto loaded, archive_.load(offsets.begin));
    Reader ours = log_.reader(offsets.begin, {offsets.end, Visible::committed});
    Reader theirs = loaded->log.reader(offsets.begin);
    for (const RecordView& record : ours) {
      if (theirs.next_offset() != record.offset) theirs.seek(record.offset);
      VARVE_TRY_ASSIGN(const auto archived, theirs.next());
      if (!archived || !same_record(record, *archived))
        return foreign(fmt::format("the records at offset {} differ", record.offset.value));
    }
    return ours.status();
  }

  Error foreign(const std::string& evidence) const {
    return {Errc::invalid_argument,
            fmt::format("{} is not the archive of this log: {}; use another URL for this log",
                        state_.describe(), evidence)};
  }

  Result<PackedSegment> prepare(const SegmentInfo& segment, Offset from) const {
    const Offset begin = std::max(from, segment.offsets.begin);
    std::string attachment = options_.attach ? options_.attach({begin, segment.offsets.end}) : "";
    auto packed = pack_segment(log_, segment, begin, std::move(attachment));
    if (packed && state_.store->needs_md5()) VARVE_TRY(packed->body.md5());
    return packed;
  }

  // Uploads are sequential, so that no failure leaves a gap. The next one is prepared meanwhile.
  Result<PushReport> upload_all(const std::vector<SegmentInfo>& due, Offset begin) {
    PushReport report{{begin, begin}};
    std::uint64_t total = 0;
    std::uint64_t done = 0;
    for (const SegmentInfo& segment : due) total += segment.bytes;
    std::optional<Result<PackedSegment>> next;
    for (std::size_t i = 0; i < due.size(); ++i) {
      auto packed = next ? *std::exchange(next, std::nullopt) : prepare(due[i], begin);
      if (!packed) return packed.error();
      std::unique_ptr<detail::ServiceThread> helper;
      if (i + 1 < due.size()) {
        const auto work = [&] {
          (void)detail::guarded([&] { next = prepare(due[i + 1], begin); });
        };
        helper = detail::ServiceThread::start("varve-archive", work).value_or(nullptr);
      }
      VARVE_TRY(upload(*packed));
      report.offsets.end = packed->info.offsets.end;
      ++report.segments;
      report.bytes += packed->info.bytes;
      done += due[i].bytes;
      if (options_.progress) options_.progress(done, total);
    }
    return report;
  }

  Result<void> upload(const PackedSegment& packed) {
    ArchivedSegment info = packed.info;
    info.key.insert(0, state_.with_catalog([](const Catalog& all) { return all.folder(); }));
    VARVE_TRY(state_.store->put(info.key, packed.body, state_.options.stop));
    VARVE_TRY_ASSIGN(const auto listed, state_.store->list(info.key, state_.options.stop));
    if (listed.empty() || listed.front() != ObjectInfo{info.key, info.bytes}) {
      if (!listed.empty()) (void)state_.store->remove(info.key, state_.options.stop);
      return failure(std::errc::io_error,
                     fmt::format("{} accepted {} but does not list it with {} bytes",
                                 state_.store->describe(), info.key, info.bytes));
    }
    {
      const std::scoped_lock lock(state_.writer_mutex, state_.mutex);
      if (info.offsets.end > state_.catalog.offsets().end) state_.catalog.append(info);
    }
    if (options_.uploaded) VARVE_TRY(options_.uploaded(info));
    return move_pin(info.offsets.end);
  }

  const Archive& archive_;
  ArchiveState& state_;
  Log& log_;
  const PushOptions& options_;
  const bool pins_;
  std::optional<Offset> pinned_;
};

}  // namespace

Result<PushReport> Archive::push(Log& log, const PushOptions& options) {
  const std::lock_guard one_at_a_time(state_->push_mutex);
  return Pusher(*this, *state_, log, options).run();
}

}  // namespace varve::inline v0::tier
