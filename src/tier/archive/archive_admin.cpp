// Verifying and restoring an archive.
#include <algorithm>

#include <fmt/format.h>

#include "tier/archive/archive_state.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"
#include "varve/join.hpp"

namespace varve::inline v0::tier {
namespace {

void add_report(VerifyReport& sum, VerifyReport part, const std::string& key) {
  sum.frames += part.frames;
  sum.records += part.records;
  sum.frames_compressed += part.frames_compressed;
  sum.bytes_before_compression += part.bytes_before_compression;
  sum.bytes_after_compression += part.bytes_after_compression;
  if (!part.stale_indexes.empty()) sum.stale_indexes.push_back(key);
  for (Damage& damage : part.damage) {
    damage.what = fmt::format("{}: {}", damage.file, damage.what);
    damage.file = key;
    sum.damage.push_back(std::move(damage));
  }
}

}  // namespace

Result<VerifyReport> Archive::verify(const Progress& progress) const {
  VARVE_TRY(refresh());
  VerifyReport report{.offsets = offsets()};
  const std::vector<ArchivedSegment> all = segments();
  const std::uint64_t total = bytes();
  for (const ArchivedSegment& segment : all) evict(segment);
  Offset next = report.offsets.begin;
  for (const ArchivedSegment& segment : all) {
    if (next < segment.offsets.begin) {
      report.damage.push_back({.file = state_->describe(),
                               .offsets = {next, segment.offsets.begin},
                               .what = "no object holds these offsets"});
    }
    const OffsetRange wanted{std::max(next, segment.offsets.begin), segment.offsets.end};
    next = wanted.end;
    const auto loaded = load(wanted.begin);
    if (loaded) {
      VARVE_TRY_ASSIGN(VerifyReport part, varve::verify(*(*loaded)->files));
      add_report(report, std::move(part), segment.key);
    } else if (loaded.error() == Errc::corrupt) {
      VARVE_TRY(refresh());  // it may have expired meanwhile
      if (wanted.end > offsets().begin)
        report.damage.push_back(
            {segment.key, {0}, {segment.bytes}, wanted, loaded.error().context()});
    } else if (loaded.error() != Errc::offset_out_of_range) {
      return loaded.error();
    } else if (wanted.end > offsets().end) {
      report.damage.push_back({segment.key, {0}, {segment.bytes}, wanted, "it is missing"});
    }
    ++report.segments;
    report.bytes += segment.bytes;
    if (progress) progress(report.bytes, total);
  }
  return report;
}

Result<SnapshotReport> Archive::restore(const std::filesystem::path& directory,
                                        const ArchiveRestoreOptions& options) const {
  const OffsetRange held = offsets();
  const Offset from = options.from.value_or(held.begin);
  if (from < held.begin || from >= held.end) {
    return detail::range_error(
        fmt::format("{} holds offsets {}; there is nothing to restore from offset {}",
                    state_->describe(), range_text(held), from.value),
        held);
  }
  std::uint64_t total = 0;
  Offset next = from;
  for (const ArchivedSegment& segment : segments()) {
    if (segment.offsets.end <= from) continue;
    if (next < segment.offsets.begin) return state_->gap_error({next, segment.offsets.begin});
    next = segment.offsets.end;
    total += segment.bytes;
  }
  std::uint64_t done = 0;
  Loaded current;
  next = from;
  const SnapshotSource source = [&]() -> Result<std::shared_ptr<StorageBackend>> {
    current.reset();
    if (options.progress) options.progress(done, total);
    if (next >= held.end) return std::shared_ptr<StorageBackend>();
    VARVE_TRY_ASSIGN(current, load(next));
    VARVE_TRY_ASSIGN(const VerifyReport report, varve::verify(*current->files));
    if (!report.intact()) {
      evict(current->info);
      const Damage& first = report.damage.front();
      return detail::with_damage(
          {Errc::corrupt, fmt::format("offsets {} are damaged in {}: {}", range_text(first.offsets),
                                      current->files->describe(), first.what)},
          first.offsets);
    }
    next = current->info.offsets.end;
    done += current->info.bytes;
    return current->files;
  };
  VARVE_TRY_ASSIGN(const auto target, open_restore_target(directory));
  VARVE_TRY_ASSIGN(const SnapshotReport report, join_snapshots(source, *target, from));
  // The log is complete without them: its first writer lists the key of the last record.
  (void)detail::store_key_markers(*target, key_names());
  return report;
}

}  // namespace varve::inline v0::tier
