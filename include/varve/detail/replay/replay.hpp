// Replay: restores the frames of a log that were durable only in its journal. It can be repeated,
// and ordinary recovery follows it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/file_copy.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/survey_result.hpp"
#include "varve/detail/replay/stored_journal.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/memory_storage.hpp"

namespace varve::inline v0::detail {

class FileFlusher;
class FlushSource;
class SharedSync;
class VersionSet;
struct Recovered;

// A Journal, as the opening of a log sees it.
class OpenJournal {
 public:
  // Fails in a forked child.
  virtual Result<void> check_process() const = 0;
  // Visits the frames of the log's lease. Nullopt: another journal may have them.
  virtual std::optional<Result<void>> read(const StorageBackend& log, const JournalMark& mark,
                                           const FramesVisitor& visit) const = 0;
  // Replays and recovers a locked log, and drops the leases that it no longer has.
  virtual Result<Recovered> recover(StorageBackend& log, StorageLock& lock,
                                    const Options& options) = 0;
  // The result keeps `self` until it is closed. All references outlive it.
  virtual std::unique_ptr<SharedSync> join(const std::shared_ptr<OpenJournal>& self,
                                           VersionSet& versions, FlushSource& source,
                                           std::mutex& mutex, FileFlusher& files) = 0;

 protected:
  ~OpenJournal() = default;
};

// What a journal holds for one log.
class JournaledFrames {
 public:
  // Reads `open` (may be null) if it has the log's lease, and otherwise the journal at the path in
  // the manifest. The result is empty if the log has no lease or no readable manifest.
  static Result<JournaledFrames> load(StorageBackend& storage, const OpenJournal* open) {
    for (int attempt = 1;; ++attempt) {
      JournaledFrames frames;
      auto manifest = load_manifest(storage);
      if (!manifest.has_value() && manifest.error() != Errc::corrupt) return manifest.error();
      if (!manifest.has_value() || !*manifest || (*manifest)->journal.lease == 0) return frames;
      frames.manifest_ = **std::move(manifest);
      bool changed = false;
      const auto read = frames.read(storage, open, changed);
      if (read) return frames;
      // Frames reach the log's files first, so these lack none while their writer runs.
      if (storage.has_running_writer()) return JournaledFrames();
      if ((changed || !frames.is_current(storage)) && attempt < attempts_beside_writer) continue;
      VARVE_TRY(frames.note_damage(read.error()));
      return frames;
    }
  }

  // For a log without a manifest.
  static Result<JournaledFrames> of_lease(LogId log, const StoredJournal& journal,
                                          const Lease& found) {
    JournaledFrames frames;
    frames.manifest_.log = log;
    VARVE_TRY(journal.read(found, [&](const auto& one) { return frames.add(one); }));
    return frames;
  }

  std::uint64_t lease() const noexcept { return manifest_.journal.lease; }

  // Set if some frames may be missing.
  const std::optional<Damage>& damage() const noexcept { return damage_; }

  // Whether the log still has this lease. In doubt it has.
  bool is_current(StorageBackend& storage) const {
    const auto now = load_manifest(storage).value_or(std::nullopt);
    return !now || now->journal.lease == lease();
  }

  // Refuses a segment that ends before its journaled frames begin. Replay would make the truncation
  // look like damaged entries, which a replica repairs one at a time.
  Result<void> check_lengths(StorageBackend& storage) const {
    for (const auto& [segment, runs] : segments_) {
      VARVE_TRY_ASSIGN(const auto file, open_segment(storage, segment, OpenMode::read));
      if (!file) continue;
      VARVE_TRY_ASSIGN(std::uint64_t size, file->file->size());
      std::set<std::pair<std::uint64_t, std::uint64_t>> ranges;
      for (const Run& run : runs) ranges.emplace(run.position, run.end());
      for (const auto& [begin, end] : ranges) {
        if (begin > size)
          return damage_error(file->name, too_short(size, begin), "; run `varve salvage`");
        size = std::max(size, end);
      }
    }
    return {};
  }

  // Returns once the frames were read from the disk: after a failed sync, only the cache has them.
  Result<void> write_to(StorageBackend& storage) const {
    for (const auto& [segment, runs] : segments_) {
      VARVE_TRY_ASSIGN(const auto file, open_segment(storage, segment, OpenMode::write));
      if (!file) continue;
      VARVE_TRY(write_runs(runs, *file, *file->file));
    }
    return {};
  }

  Replayed replayed() const {
    Replayed all{lease()};
    for (const auto& [segment, runs] : segments_) all.ends[segment.second] = end_of(runs);
    return all;
  }

  // Returns complete copies in memory of the segments that lack frames, or null if none does.
  Result<std::shared_ptr<StorageBackend>> complete_in_memory(StorageBackend& storage) const {
    std::shared_ptr<StorageBackend> copies;
    for (const auto& [segment, runs] : segments_) {
      VARVE_TRY_ASSIGN(const auto file, open_segment(storage, segment, OpenMode::read));
      if (!file || has_runs(runs, *file->file)) continue;
      if (!copies) copies = make_memory_storage();
      VARVE_TRY_ASSIGN(const auto copy, copies->open(file->name, OpenMode::create));
      VARVE_TRY(copy_bytes(*file->file, *copy, file->header.capacity));
      VARVE_TRY(write_runs(runs, *file, *copy));
    }
    return copies;
  }

 private:
  using SegmentKey = std::pair<std::uint64_t, std::uint64_t>;  // base offset and id
  struct Run {
    std::uint64_t position = 0;
    std::vector<std::byte> data{};
    std::uint64_t end() const noexcept { return position + data.size(); }
  };

  // Sets `changed` if it fails and another process has written the journal meanwhile.
  Result<void> read(const StorageBackend& storage, const OpenJournal* open, bool& changed) {
    const auto visit = [this](const JournalRecord& record) { return add(record); };
    if (auto read = open != nullptr ? open->read(storage, manifest_.journal, visit) : std::nullopt)
      return *std::move(read);
    VARVE_TRY_ASSIGN(const auto directory, open_path(storage, manifest_.journal.path));
    const auto stamp = journal_stamp(*directory);
    auto all = read_stored(directory, visit);
    changed = !all && journal_stamp(*directory) != stamp;
    return all;
  }

  Result<void> read_stored(const std::shared_ptr<StorageBackend>& directory,
                           const FramesVisitor& visit) const {
    VARVE_TRY_ASSIGN(const StoredJournal journal, StoredJournal::open(directory));
    const auto found = journal.leases().find(lease());
    const bool is_known =
        found != journal.leases().end() && found->second.renewals >= manifest_.journal.renewals;
    auto all = is_known ? journal.read(found->second, visit) : unknown_lease();
    return journal.intact() ? all : journal.intact();
  }

  Result<void> add(const JournalRecord& record) {
    const SegmentMeta* const listed = manifest_.segment_up_to(record.base_offset);
    if (listed != nullptr && listed->id == record.segment_id && listed->sealed) return {};
    // Its file may be left, and shorter than these frames after a suffix truncation.
    if (std::ranges::count(manifest_.dropped, record.segment_id, &DroppedSegment::id) != 0)
      return {};
    std::vector<Run>& runs = segments_[{record.base_offset, record.segment_id}];
    if (runs.empty() || runs.back().end() != record.position) runs.push_back({record.position});
    runs.back().data.insert(runs.back().data.end(), record.data.begin(), record.data.end());
    return {};
  }

  // Returns errors that say nothing about the journal's contents, such as a missing permission.
  Result<void> note_damage(const Error& error) {
    const std::string what =
        "the log was not closed, and needs its journal " + manifest_.journal.path + ": ";
    const bool missing = is_missing(error) || error == Errc::not_a_log;
    if (!missing && error != Errc::corrupt && error.code() != std::errc::not_supported)
      return advised(prefixed(what, error),
                     "; start the log's writer, or make the journal readable");
    damage_ = file_damage(manifest_name,
                          what + (missing ? "it is missing" : without_advice(error).context()));
    const Offset known{manifest_.segments.empty() ? manifest_.next_offset
                                                  : manifest_.segments.back().end_offset};
    damage_->offsets = {known, known};
    return {};
  }

  // Null if the segment was deleted or replaced. Recovery reports it if the log still needs it.
  Result<std::shared_ptr<SegmentFile>> open_segment(StorageBackend& storage,
                                                    const SegmentKey& segment,
                                                    OpenMode mode) const {
    auto file = SegmentFile::open(storage, segment_name({segment.first}), mode, manifest_.log,
                                  segment.second);
    if (file || (!is_missing(file.error()) && file.error() != Errc::corrupt)) return file;
    return std::shared_ptr<SegmentFile>();
  }

  static bool has_runs(const std::vector<Run>& runs, const StorageFile& file) {
    std::vector<std::byte> stored;
    return std::all_of(runs.begin(), runs.end(), [&](const Run& run) {
      stored.resize(run.data.size());
      const auto read = file.read_at({run.position}, stored);
      return read.has_value() && *read == stored.size() && stored == run.data;
    });
  }

  // A segment has at least one run.
  static Position end_of(const std::vector<Run>& runs) {
    return {std::ranges::max_element(runs, {}, &Run::end)->end()};
  }

  static Result<void> write_runs(const std::vector<Run>& runs, const SegmentFile& segment,
                                 StorageFile& to) {
    const Position end = end_of(runs);
    if (std::ranges::min_element(runs, {}, &Run::position)->position < segment_header_bytes ||
        !can_go_on(segment.header, end))
      return damage_error(segment.name, "the journal has frames outside the segment");
    // The file's size may not have been durable either, and readers look at the next header.
    VARVE_TRY(to.allocate(whole_pages(end.value + frame_header_bytes + end_frame_bytes)));
    VARVE_TRY(to.sync());
    for (const Run& run : runs) VARVE_TRY(restore_range(to, {run.position}, run.data));
    return segment.header.is_reused() ? blank_old_header(segment, to, end) : Result<void>();
  }

  // The journal lacks the open frame after its last one. Old bytes there would look like a torn tail.
  static Result<void> blank_old_header(const SegmentFile& segment, StorageFile& to, Position at) {
    VARVE_TRY_ASSIGN(const std::uint64_t size, to.size());
    MediumSource disk(to, segment.name, size, direct_io_alignment);
    VARVE_TRY_ASSIGN(const Bytes stored, disk.at(at, frame_header_bytes));
    if (stored.size() < frame_header_bytes)
      return damage_error(segment.name, too_short(size, at.value + frame_header_bytes));
    const FrameHeader header = load_frame_header(stored.data());
    const FrameReader frames(disk, segment.header.salt);
    if (frames.valid_header(header, at) || frames.valid_open_header(header, at)) return {};
    return restore_range(to, at, std::array<std::byte, frame_header_bytes>{});
  }

  Manifest manifest_{};
  std::map<SegmentKey, std::vector<Run>> segments_{};
  std::optional<Damage> damage_{};
};

inline Error journal_refusal(const Damage& damage) {
  return advised(damage_error(damage.file, damage.what),
                 "; if it is only out of reach, mount it or start the log's writer. "
                 "Otherwise restore that journal, but not from an older backup, or "
                 "run `varve salvage` to continue without it");
}

// For the holder of the log's lock.
inline Result<Replayed> replay_journal(StorageBackend& storage, const OpenJournal* open) {
  VARVE_TRY_ASSIGN(const auto frames, JournaledFrames::load(storage, open));
  if (frames.damage()) return journal_refusal(*frames.damage());
  VARVE_TRY(frames.check_lengths(storage));
  VARVE_TRY(frames.write_to(storage));
  return frames.replayed();
}

}  // namespace varve::inline v0::detail
