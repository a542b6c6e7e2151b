#include "admin/snapshot.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "maintenance/position_copies.hpp"
#include "maintenance/reader_pins.hpp"
#include "maintenance/value_file.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/file_copy.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/pacer.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_file.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/recovery/survey.hpp"
#include "varve/detail/replay/replayed_view.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_tail.hpp"
#include "varve/detail/state/event_log.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/spare_file.hpp"
#include "varve/file_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// Whether a storage could not share a file for reasons that do not keep anybody from copying it.
bool must_be_copied(const Error& error) {
  for (const std::errc reason : {std::errc::operation_not_supported, std::errc::cross_device_link,
                                 std::errc::operation_not_permitted, std::errc::too_many_links,
                                 std::errc::function_not_supported})
    if (error.code() == reason) return true;
  return false;
}

// Shows a copy as a log before it has a manifest under that name.
class UncommittedCopy final : public ForwardingStorage {
 public:
  explicit UncommittedCopy(StorageBackend& copy)
      : ForwardingStorage({std::shared_ptr<void>(), &copy}) {}

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    return ForwardingStorage::open(name == manifest_name ? manifest_new_name : name, mode);
  }
};

class Snapshotter {
 public:
  Snapshotter(StorageBackend& from, StorageBackend& to, const SnapshotOptions& options,
              const Options& log_options, ReaderPositions readers = {})
      : from_(from),
        to_(to),
        options_(options),
        log_options_(log_options),
        readers_(std::move(readers)),
        pacer_(options.time_percent.value_or(from.has_running_writer() ? time_percent_beside_writer
                                                                       : 100)),
        copies_(!options.share) {}

  Result<SnapshotReport> run() {
    if (const std::uint32_t percent = options_.time_percent.value_or(100);
        percent < 1 || percent > 100)
      return Error(Errc::invalid_argument, "SnapshotOptions::time_percent is " +
                                               std::to_string(percent) + "; it must be 1 to 100");
    VARVE_TRY(check_empty(to_));  // a lock is a file, too: where something else is, none is made
    VARVE_TRY_ASSIGN(const auto lock, to_.lock());
    VARVE_TRY(check_empty(to_));
    Unfinished unfinished{this};
    if (auto taken = take_repeatedly(); !taken) return in_log(from_, taken.error());
    if (options_.verify) VARVE_TRY(verify_copy());
    // The manifest comes last, and only when all that it speaks of is durable.
    VARVE_TRY(to_.sync_names());
    VARVE_TRY(store_manifest(to_, manifest_));
    unfinished.snapshot = nullptr;
    return std::move(report_);
  }

 private:
  // Also if a function of the host's throws.
  struct Unfinished {
    ~Unfinished() {
      // Without memory some of it may stay, but not the manifest, which goes first: so it is no
      // log.
      if (snapshot != nullptr) (void)guarded([&] { snapshot->empty_again(); });
    }
    Snapshotter* snapshot;
  };

  // The lock is held and there was nothing, so all of it is this snapshot's. Without a manifest it
  // is no log.
  void empty_again() { remove_log_files(to_); }

  // What a compaction replaces meanwhile is not there to be taken any more; what is in its place is.
  Result<void> take_repeatedly() {
    auto taken = take();
    for (int attempt = 1; !taken && attempt < attempts_beside_writer && was_replaced(taken.error());
         ++attempt) {
      empty_again();
      report_ = {};
      total_ = 0;
      is_first_shared_ = false;
      taken = take();
    }
    return taken;
  }

  Result<void> verify_copy() {
    VARVE_TRY(write_new_file(to_, manifest_new_name, encode_manifest(manifest_)));
    UncommittedCopy copy(to_);
    const auto paced = [&](std::uint64_t done, std::uint64_t total) {
      if (options_.progress) pacer_.call([&] { options_.progress(done, total); });
      pacer_.rest();
    };
    VARVE_TRY_ASSIGN(const VerifyReport report, verify(copy, paced));
    if (report.intact()) return {};
    return advised(prefixed("the copy of " + from_.describe() + " is damaged: ",
                            without_advice(to_error(report.damage.front()))),
                   "; run `varve verify " + from_.describe() +
                       "`, and if that is intact, check the disk of " + to_.describe());
  }

  Result<void> take() {
    // First, so that it tells of all that is taken back from here on.
    VARVE_TRY_ASSIGN(const ReplicaState::Shown shown, read_shown());
    cuts_ = shown.cuts;
    VARVE_TRY_ASSIGN(Recovered found, recover_for_reading(from_, Options{}));
    if (!found.report.lost.empty()) return to_error(found.report.lost.front());
    manifest_ = std::move(found.manifest);
    generation_ = manifest_.generation;
    if (!options_.offsets) {
      VARVE_TRY_ASSIGN(first_pins_, read_pins_of(manifest_.epoch()));
    }
    manifest_.dropped.clear();
    auto& segments = manifest_.segments;
    if (!segments.empty() && !segments.back().sealed) segments.pop_back();
    if (found.active) found.sealed_tail.push_back(*std::move(found.active));
    // A truncated segment stays for as long as it is written to, which no copy is.
    const auto spent = [&](const SegmentMeta& meta) {
      return meta.end_offset <= manifest_.start_offset;
    };
    std::erase_if(segments, spent);
    for (const TailSegment& segment : found.sealed_tail)
      if (manifest_.replicated) manifest_.note_epoch(segment.scan.epoch);
    std::erase_if(found.sealed_tail, [&](const TailSegment& one) { return spent(one.meta); });
    if (options_.offsets) VARVE_TRY(keep_only(*options_.offsets, found));
    VARVE_TRY_ASSIGN(const auto checkpoint_to_copy, hold_checkpoint());
    for (const SegmentMeta& meta : segments) total_ += meta.end_position;
    for (const TailSegment& segment : found.sealed_tail) total_ += segment.meta.end_position;

    // A replica writes sealed segments again that end in entries which the others decided against.
    final_below_ = manifest_.replicated ? shown.high_watermark : ~std::uint64_t{0};

    if (copies_) VARVE_TRY(hold_sealed());
    VARVE_TRY(copy_key_markers(from_, to_));  // also of keys that are retired meanwhile
    VARVE_TRY(each_sealed([&](const SegmentMeta& meta) { return put_sealed(meta); }));
    std::vector<SegmentMeta> tail;  // which is open, and can wait
    for (TailSegment& segment : found.sealed_tail) VARVE_TRY(copy_tail(segment, tail));
    segments.insert(segments.end(), tail.begin(), tail.end());
    VARVE_TRY_ASSIGN(const ReplicaState::Shown now, read_shown());
    if (now.cuts != cuts_)
      return overtaken(std::string(replica_name) +
                       ": the log's suffix was truncated during the copy; try again");
    if (manifest_.checkpoint && manifest_.start_offset > manifest_.checkpoint->offset)
      return overtaken("a new checkpoint removed records during the copy; try again");
    if (checkpoint_to_copy) VARVE_TRY(copy_checkpoint(*checkpoint_to_copy));
    if (options_.offsets && manifest_.start_offset != options_.offsets->begin.value)
      return Error(Errc::offset_out_of_range,
                   "SnapshotOptions::offsets were deleted during the snapshot; pin them first");
    return complete(found.end);
  }

  // Nullopt if the suffix was truncated since `epoch`: they would stand for other records.
  Result<std::optional<PinList>> read_pins_of(std::uint32_t epoch) const {
    VARVE_TRY_ASSIGN(PinList pins, read_all_pins(from_, manifest_.log));
    VARVE_TRY_ASSIGN(const auto now, load_manifest(from_));
    const bool fit = !now || now->replicated || now->epoch() == epoch;
    return fit ? std::optional(std::move(pins)) : std::nullopt;
  }

  // The latest pins that fit the copied records. Earlier ones have passed what was deleted since.
  Result<PinList> pins_to_copy(std::uint32_t epoch) const {
    VARVE_TRY_ASSIGN(auto latest, read_pins_of(epoch));
    if (latest) return *std::move(latest);
    if (!first_pins_) return overtaken("the log's suffix was truncated during the copy; try again");
    PinList pins = *first_pins_;
    for (NamedPin& pin : pins) pin.offset = std::max(pin.offset, Offset{manifest_.start_offset});
    return pins;
  }

  // Of a replica. Its files can have a position that retention has passed since, or one that is
  // beyond the copied records that are known to be committed.
  Result<PinList> readers_to_copy() const {
    if (readers_) return readers_();
    VARVE_TRY_ASSIGN(PinList readers, read_position_copy(from_, manifest_.log));
    for (NamedPin& reader : readers)
      reader.offset = {
          std::max(std::min(reader.offset.value, final_below_), manifest_.start_offset)};
    return readers;
  }

  // Leaves out the segments that hold none of `wanted`.
  Result<void> keep_only(OffsetRange wanted, Recovered& found) {
    const std::uint64_t begin = wanted.begin.value;
    const std::uint64_t end = wanted.end.value;
    if (begin >= end || begin < manifest_.start_offset || end > found.end.next_offset)
      return range_error("SnapshotOptions::offsets is [" + std::to_string(begin) + ", " +
                             std::to_string(end) + "); pass a non-empty range within [" +
                             std::to_string(manifest_.start_offset) + ", " +
                             std::to_string(found.end.next_offset) + ")",
                         {{manifest_.start_offset}, {found.end.next_offset}});
    const auto outside = [&](const SegmentMeta& meta) {
      return meta.end_offset <= begin || meta.base_offset >= end;
    };
    std::erase_if(manifest_.segments, outside);
    std::erase_if(found.sealed_tail, [&](const TailSegment& one) { return outside(one.meta); });
    manifest_.start_offset = begin;
    manifest_.forget_epochs();
    manifest_.checkpoint.reset();
    return {};
  }

  // Links the checkpoint, or else returns its file, which stays readable if it is replaced.
  Result<std::optional<CheckpointFile>> hold_checkpoint() {
    if (!manifest_.checkpoint) return std::optional<CheckpointFile>();
    const CheckpointMeta& meta = *manifest_.checkpoint;
    VARVE_TRY_ASSIGN(CheckpointFile file, CheckpointFile::open(from_, manifest_.log, meta));
    if (!copies_) {
      const auto shared = from_.share(meta.name(), to_);
      if (shared) return std::optional<CheckpointFile>();
      if (!must_be_copied(shared.error())) return shared.error();
      copies_ = true;
    }
    total_ += file.file_bytes();
    return std::optional(std::move(file));
  }

  Result<void> copy_checkpoint(const CheckpointFile& file) {
    const std::string name = file.meta().name();
    VARVE_TRY_ASSIGN(const auto copy, to_.open(name, OpenMode::create));
    VARVE_TRY_ASSIGN(const std::uint64_t size, copy_paced(file.file(), *copy, file.file_bytes()));
    if (size < file.file_bytes()) return damage_error(name, "the checkpoint became shorter");
    report_.bytes_copied += size;
    if (options_.progress) pacer_.call([&] { options_.progress(total_, total_); });
    return copy->sync();
  }

  // From the newest segment to the oldest: truncation goes the other way, so what is there when it
  // is looked for was not overtaken by it. The snapshot begins where the log does by then.
  Result<void> each_sealed(const std::function<Result<void>(const SegmentMeta&)>& act) {
    auto& segments = manifest_.segments;
    for (std::size_t i = segments.size(); i > 0; --i) {
      const SegmentMeta& meta = segments[i - 1];
      auto done = act(meta);
      if (done) continue;
      if (is_missing(done.error()) && was_truncated(from_, manifest_.log, meta)) {
        manifest_.start_offset = meta.end_offset;
        segments.erase(segments.begin(), segments.begin() + static_cast<std::ptrdiff_t>(i));
        return {};
      }
      if (is_gone(done.error()) && !is_listed(meta))
        return overtaken(meta.name() +
                         ": compaction replaced the segment during the copy; try again");
      return done;
    }
    return {};
  }

  // Copying takes long, and what another process compacts meanwhile would be gone when its turn
  // comes. But what is mapped can still be read.
  Result<void> hold_sealed() {
    auto before = std::exchange(held_, {});
    auto all = each_sealed([&](const SegmentMeta& meta) -> Result<void> {
      if (held_.size() == held_max) return {};
      if (auto held = before.extract(meta.id); !held.empty()) {
        held_.insert(std::move(held));
        return {};
      }
      VARVE_TRY_ASSIGN(held_[meta.id], open_mapped(meta));
      return {};
    });
    if (!all) held_.merge(before);  // the next attempt has fewer to open, and is faster
    return all;
  }

  Result<std::shared_ptr<SegmentFile>> open_mapped(const SegmentMeta& meta) const {
    VARVE_TRY_ASSIGN(auto file, map_listed(from_, meta, manifest_.log));
    file->file.reset();  // descriptors are scarce
    return file;
  }

  Result<ReplicaState::Shown> read_shown() const {
    const auto replica = from_.open(replica_name, OpenMode::read);
    if (!replica && is_missing(replica.error()) && !manifest_.replicated)
      return ReplicaState::Shown();
    if (!replica) return replica.error();
    VARVE_TRY_ASSIGN(const auto shown, ReplicaState::read_shown(**replica));
    return shown.value_or(ReplicaState::Shown());
  }

  // The log is intact, but not what it was when it was looked at.
  Error overtaken(const std::string& what) const {
    return {std::make_error_code(std::errc::resource_unavailable_try_again),
            from_.describe() + ": " + what};
  }

  // Whether a file is not there, or another than expected.
  static bool is_gone(const Error& error) noexcept {
    return error == Errc::corrupt || is_missing(error);
  }

  bool is_listed(const SegmentMeta& meta) const {
    const auto now = load_manifest(from_).value_or(std::nullopt);
    const SegmentMeta* const there = now ? now->segment_up_to(meta.base_offset) : &meta;
    return there != nullptr && there->id == meta.id;
  }

  // Whether it failed because the writer has changed since what the log consists of, or may have.
  bool was_replaced(const Error& error) const {
    if (error.code() == std::errc::resource_unavailable_try_again) return true;
    // A replica cuts its files in place, also those that are mapped here.
    if (const auto shown = read_shown(); shown && shown->cuts != cuts_) return true;
    if (!is_gone(error)) return false;
    const auto now = load_manifest(from_).value_or(std::nullopt);
    return now && now->generation != generation_;
  }

  Result<void> put_sealed(const SegmentMeta& meta) {
    const std::string name = meta.name();
    VARVE_TRY_ASSIGN(const bool shared, share_sealed(meta));
    is_first_shared_ = shared;
    if (shared) {
      ++report_.shared;
    } else {
      const auto held = held_.extract(meta.id);
      VARVE_TRY_ASSIGN(const auto file, held.empty() ? open_mapped(meta) : held.mapped());
      VARVE_TRY_ASSIGN(const auto copy, to_.open(name, OpenMode::create));
      VARVE_TRY(copy_mapped(*file, *copy, meta.end_position));
      report_.bytes_copied += meta.end_position;
    }
    VARVE_TRY_ASSIGN(const auto put,
                     SegmentFile::open(to_, name, OpenMode::read, manifest_.log, meta.id));
    VARVE_TRY_ASSIGN(const std::uint64_t size, put->file->size());
    if (size < meta.end_position) return damage_error(name, too_short(size, meta.end_position));
    put_index(meta, shared);
    count(meta);
    return {};
  }

  // False: it must be copied.
  Result<bool> share_sealed(const SegmentMeta& meta) {
    if (copies_ || meta.end_offset >= final_below_ ||
        has_tail(from_, meta, manifest_.log).value_or(false))
      return false;
    // A compacted one may still stand under the name that it was written with.
    std::string name = meta.name();
    if (meta.is_compacted()) {
      VARVE_TRY_ASSIGN(const auto file, open_listed(from_, meta, manifest_.log));
      name = file->name;
    }
    auto shared = from_.share(name, to_);
    if (!shared && is_missing(shared.error()) && name != meta.name()) {
      name = meta.name();  // which it has been given since
      shared = from_.share(name, to_);
    }
    if (!shared) {
      if (!must_be_copied(shared.error())) return shared.error();
      // So must the others, and these are to be held: to begin anew costs little now.
      copies_ = true;
      return overtaken(name + ": cannot be hard-linked; try again with SnapshotOptions::share off");
    }
    if (name != meta.name()) VARVE_TRY(to_.rename(name, meta.name()));
    return true;
  }

  Result<void> copy_mapped(const SegmentFile& from, StorageFile& to, std::uint64_t size) {
    constexpr std::uint64_t piece_bytes = 1u << 20;
    StorageMapping& mapping = *from.mapping;
    for (std::uint64_t begin = 0; begin < size; begin += piece_bytes) {
      const std::uint64_t end = std::min(begin + piece_bytes, size);
      // On tmpfs, mapping a hole would fill it.
      if (begin != 0 && end + frame_alignment <= from.hole.end.value) continue;
      VARVE_TRY(mapping.populate({begin}, {end}));
      VARVE_TRY(to.write_at({begin}, Bytes(mapping.data() + begin, end - begin)));
      VARVE_TRY(pace(to));
    }
    if (mapping.faulted())
      return Error(std::make_error_code(std::errc::io_error),
                   from.name + ": the disk returned a read error");
    return to.sync();
  }

  // In pieces, each durable before the next where time is shared: a flush of all of it would be in
  // the way of others'.
  Result<std::uint64_t> copy_paced(const StorageFile& from, StorageFile& to, std::uint64_t size) {
    return copy_bytes(from, to, size, [&] { return pace(to); });
  }
  Result<void> pace(StorageFile& to) {
    if (!pacer_.rests()) return {};
    VARVE_TRY(to.sync());
    pacer_.rest();
    return {};
  }

  // Only a convenience: a missing one is rebuilt.
  void put_index(const SegmentMeta& meta, bool share) {
    const std::string name = index_name({meta.base_offset});
    if (share && from_.share(name, to_)) return;
    const auto file = from_.open(name, OpenMode::read);
    if (!file) return;
    const auto size = (*file)->size();
    if (!size) return;
    const auto copy = to_.open(name, OpenMode::create);
    if (!copy || !copy_bytes(**file, **copy, *size) ||
        !SealedIndex::load(to_, name, {manifest_.log, meta.id, meta.end_position}))
      (void)to_.remove(name);
  }

  // A segment that may be growing. What the copy holds is what a reader of the copy would say: a
  // frame that was being written while it was copied may look torn, and is whole the next time.
  Result<void> copy_tail(const TailSegment& segment, std::vector<SegmentMeta>& tail) {
    const std::string name = segment.meta.name();
    VARVE_TRY_ASSIGN(const auto copy, to_.open(name, OpenMode::create));
    SegmentScan scan;
    std::unique_ptr<GrowingIndex> index;
    for (std::optional<std::uint64_t> before;; before = scan.end.next_offset) {
      VARVE_TRY_ASSIGN(const std::uint64_t size, segment.file->file->size());
      VARVE_TRY(copy_paced(*segment.file->file, *copy, size));
      index = std::make_unique<GrowingIndex>(Options{}.index_interval_bytes);
      VARVE_TRY_ASSIGN(scan, scan_copy(segment, *index));
      if (scan.end.next_offset >= segment.meta.end_offset) break;
      if (before == scan.end.next_offset)
        return damage_error(name, "the copy ends at offset " +
                                      std::to_string(scan.end.next_offset) + ", not " +
                                      std::to_string(segment.meta.end_offset));
    }
    if (scan.end.next_offset == segment.meta.base_offset) return to_.remove(name);
    if (manifest_.replicated) manifest_.note_epoch(scan.epoch);
    SegmentMeta meta = segment.meta;
    meta.end_at(scan.end);
    meta.sealed = true;
    VARVE_TRY(copy->resize(meta.end_position));
    VARVE_TRY(copy->sync());
    (void)store_index(to_, *index, {meta.base_offset}, {manifest_.log, meta.id, meta.end_position});
    manifest_.append_time_ms = std::max(manifest_.append_time_ms, scan.end.append_time_ms);
    // The last frame tells when its first record came. A log that was closed knows more.
    if (!scan.ended && !manifest_.clean)
      manifest_.append_time_ms = std::max(manifest_.append_time_ms,
                                          now_ms(log_options_.environment.get(), Precision::exact));
    report_.bytes_copied += meta.end_position;
    count(meta);
    tail.push_back(meta);
    return {};
  }

  Result<SegmentScan> scan_copy(const TailSegment& segment, GrowingIndex& index) {
    VARVE_TRY_ASSIGN(const auto file, SegmentFile::open(to_, segment.meta.name(), OpenMode::read,
                                                        manifest_.log, segment.meta.id));
    VARVE_TRY_ASSIGN(const std::uint64_t size, file->file->size());
    VARVE_TRY(file->map(size, MapMode::read));
    MappedSource source = file->source({size});
    return scan_segment(source, *file, size, segment.meta.start(), {.index = &index});
  }

  void count(const SegmentMeta& meta) {
    ++report_.segments;
    report_.bytes += meta.end_position;
    if (options_.progress)
      pacer_.call([&] { options_.progress(std::min(report_.bytes, total_), total_); });
    pacer_.rest();
  }

  // Completes the copy's manifest, and copies the small files.
  Result<void> complete(const LogEnd& end) {
    manifest_.clean = true;
    manifest_.journal = {};
    manifest_.next_offset = end.next_offset;
    manifest_.next_sequence = end.next_sequence;
    manifest_.next_position = end.next_position;
    manifest_.append_time_ms = std::max(manifest_.append_time_ms, end.append_time_ms);
    manifest_.end_after_last();
    if (!manifest_.segments.empty())
      manifest_.next_segment_id =
          next_id_after(manifest_.next_segment_id, manifest_.segments.back().id);
    // What the copy goes on with is not what the log does.
    const std::uint32_t epoch = manifest_.epoch() + 1;
    // With SnapshotOptions::offsets, the log may have gone further than the copy.
    std::erase_if(manifest_.epochs,
                  [&](const EpochStart& one) { return one.offset > manifest_.next_offset; });
    manifest_.cleaned_offset = std::min(manifest_.cleaned_offset, manifest_.next_offset);
    manifest_.begin_epoch(epoch, manifest_.next_offset);
    manifest_.is_copy = options_.epoch == CopyEpoch::unique;
    manifest_.stamp = 0;
    const bool is_replica = std::exchange(manifest_.replicated, false);
    manifest_.truncating = manifest_.has_values = manifest_.has_pins = false;
    report_.offsets = {{manifest_.start_offset}, {manifest_.next_offset}};
    if (!options_.offsets) {
      VARVE_TRY(leave_out_head(to_, manifest_, log_options_, is_first_shared_, report_));
      VARVE_TRY_ASSIGN(PinList pins, pins_to_copy(epoch - 1));
      VARVE_TRY_ASSIGN(manifest_.has_pins, copy_pins(std::move(pins), from_, to_, manifest_));
      if (is_replica) {
        VARVE_TRY_ASSIGN(PinList readers, readers_to_copy());
        VARVE_TRY(copy_readers(std::move(readers), to_, manifest_));
      }
      // After the records, so that a stored term or vote is not older than they are.
      VARVE_TRY_ASSIGN(manifest_.has_values, copy_values(from_, to_, manifest_.log));
    }
    return copy_key_markers(from_, to_);
  }

  // A process may have some 65,000 mappings.
  static constexpr std::size_t held_max = 10'000;

  StorageBackend& from_;
  StorageBackend& to_;
  const SnapshotOptions& options_;
  const Options& log_options_;
  const ReaderPositions readers_;
  Pacer pacer_;
  Manifest manifest_{};
  std::uint64_t generation_ = 0;  // of the log's, when it was looked at last
  std::uint64_t cuts_ = 0;        // of a replica, by then
  bool copies_;                   // as nothing can be shared, or is to be
  std::map<std::uint64_t, std::shared_ptr<SegmentFile>> held_{};  // by id: what is to be copied
  std::optional<PinList> first_pins_{};
  SnapshotReport report_{};
  bool is_first_shared_ = false;
  std::uint64_t total_ = 0;        // bytes of all segments, as they were found
  std::uint64_t final_below_ = 0;  // segments that end before this offset are never written again
};

Result<SnapshotReport> restore_quietly(StorageBackend& backup, StorageBackend& to,
                                       const RestoreOptions& options) {
  VARVE_TRY(check_empty(to));
  VARVE_TRY_ASSIGN(const VerifyReport report, verify(backup, options.progress));
  if (!report.intact()) return prefixed(backup.describe() + ": ", to_error(report.damage.front()));
  const SnapshotOptions how{
      .time_percent = 100, .progress = options.progress, .epoch = options.epoch};
  VARVE_TRY_ASSIGN(const ReplayedView view, ReplayedView::of(backup));
  return Snapshotter(*view.storage, to, how, Options()).run();
}

}  // namespace
}  // namespace detail

Result<void> detail::check_empty(StorageBackend& to) {
  VARVE_TRY_ASSIGN(const auto entries, to.list());
  for (const FileEntry& entry : entries) {
    if (entry.name == lock_name || is_ignored_name(entry.name)) continue;
    return Error(std::make_error_code(std::errc::directory_not_empty),
                 to.describe() + ": the target must be an empty directory, but it contains '" +
                     entry.name + "'");
  }
  return {};
}

void detail::remove_log_files(StorageBackend& to) {
  for (const auto name : manifest_names) (void)to.remove(name);
  const auto entries = to.list();
  if (!entries) return;
  for (const FileEntry& entry : *entries)
    if (is_varve_name(entry.name) && entry.name != lock_name) (void)to.remove(entry.name);
}

Result<SnapshotReport> detail::snapshot(StorageBackend& from, StorageBackend& to,
                                        const SnapshotOptions& options, const Options& log_options,
                                        const ReaderPositions& readers) {
  const auto begin = std::chrono::steady_clock::now();
  auto report = Snapshotter(from, to, options, log_options, readers).run();
  if (options.logger == nullptr) return report;
  const EventLog log(options.logger, from.describe());
  if (report)
    log.write(events::snapshot_taken, to.describe(), report->offsets.begin, report->offsets.end,
              report->segments, report->shared, report->bytes, report->bytes_copied,
              std::chrono::steady_clock::now() - begin);
  else
    log.write_error(events::snapshot_failed, report.error(), to.describe());
  return report;
}

Result<SnapshotReport> snapshot(StorageBackend& from, StorageBackend& to,
                                const SnapshotOptions& options) {
  const auto view = detail::ReplayedView::of(from);
  if (view && !view->damage) return detail::snapshot(*view->storage, to, options, Options());
  const Error error =
      view ? detail::in_log(from, detail::journal_refusal(*view->damage)) : view.error();
  detail::EventLog(options.logger, from.describe())
      .write_error(detail::events::snapshot_failed, error, to.describe());
  return error;
}

Result<SnapshotReport> snapshot(const std::filesystem::path& from, const std::filesystem::path& to,
                                const SnapshotOptions& options) {
  const auto source = open_file_storage(from, false);
  const auto target = source ? open_file_storage(to, true, options.file_mode) : source;
  if (target) return snapshot(**source, **target, options);
  detail::EventLog(options.logger, from.string())
      .write_error(detail::events::snapshot_failed, target.error(), to.string());
  return target.error();
}

Result<SnapshotReport> restore(StorageBackend& backup, StorageBackend& to,
                               const RestoreOptions& options) {
  const auto begin = std::chrono::steady_clock::now();
  auto report = detail::restore_quietly(backup, to, options);
  if (options.logger == nullptr) return report;
  const detail::EventLog log(options.logger, to.describe());
  if (report)
    log.write(detail::events::restored, backup.describe(), report->offsets.begin,
              report->offsets.end, report->segments, report->bytes,
              std::chrono::steady_clock::now() - begin);
  else
    log.write_error(detail::events::restore_failed, report.error(), backup.describe());
  return report;
}

Result<SnapshotReport> restore(const std::filesystem::path& backup, const std::filesystem::path& to,
                               const RestoreOptions& options) {
  const auto source = open_file_storage(backup, false);
  const auto target = source ? open_restore_target(to, options.file_mode) : source;
  if (target) return restore(**source, **target, options);
  detail::EventLog(options.logger, to.string())
      .write_error(detail::events::restore_failed, target.error(), backup.string());
  return target.error();
}

}  // namespace varve::inline v0
