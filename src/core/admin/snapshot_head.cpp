// A copy of a log leaves out the records below its start.
#include "admin/snapshot.hpp"
#include "maintenance/segment_prefix.hpp"

namespace varve::inline v0::detail {

Result<void> leave_out_head(StorageBackend& copy, Manifest& manifest, const Options& log_options,
                            bool was_shared, SnapshotReport& report) {
  if (manifest.segments.empty()) return {};
  SegmentMeta& first = manifest.segments.front();
  const std::uint64_t start = manifest.start_offset;
  if (const auto file = map_listed(copy, first, manifest.log);
      file && (*file)->hole.next_offset > start)
    return Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                 first.name() + ": the segment was trimmed during the copy; try again");
  if (first.base_offset >= start || first.end_offset <= start) return {};
  const auto made =
      copy_without_head(copy, manifest.log, log_options, first, start, copy, manifest.log);
  // The verification reports damage, if it is wanted.
  if (!made.has_value() && made.error() != Errc::corrupt) return made.error();
  if (!made.has_value() || !*made) return {};
  const SegmentMeta& meta = (*made)->meta;
  VARVE_TRY(copy.remove(first.name()));
  (void)copy.remove(index_name({first.base_offset}));
  VARVE_TRY(copy.rename(compact_name({meta.base_offset}), meta.name()));
  (void)store_index(copy, *(*made)->index, {meta.base_offset},
                    {manifest.log, meta.id, meta.end_position});
  report.bytes = report.bytes + meta.end_position - first.end_position;
  report.bytes_copied =
      report.bytes_copied + meta.end_position - (was_shared ? 0 : first.end_position);
  report.shared -= was_shared ? 1 : 0;
  first = meta;
  return {};
}

}  // namespace varve::inline v0::detail
