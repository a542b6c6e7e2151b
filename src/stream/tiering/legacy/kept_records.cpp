#include "stream/tiering/legacy/kept_records.hpp"

#include "stream/tiering/log_comparison.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<void> keep_records(const Context& broker, const Partition& partition,
                          const PartitionView& view, Offset end, const OpenArchive& open) {
  Log& log = view.log->core();
  OffsetRange kept{log.start_offset(), end};
  if (kept.begin >= end) return {};
  for (const SegmentInfo& segment : log.segments())
    if (segment.offsets.begin < end) kept.end = segment.offsets.end;
  const AbortedList aborted = partition.aborted(as_number(kept.begin), as_number(kept.end));
  const PartitionView after = partition.replica_view();
  if (after.log != view.log || after.aborted_revision != view.aborted_revision)
    return varve::Errc::closed;

  VARVE_TRY_ASSIGN(const std::uint64_t digest, digest_of(log, kept, aborted));
  const std::string name = kept_folder(partition.folder(), kept.begin, digest);
  VARVE_TRY_ASSIGN(tier::Archive archive, open(name));
  tier::PushOptions options{.until = kept.end, .pin = "", .compare = false};
  options.attach = [&](OffsetRange offsets) { return encode_aborted(aborted, offsets); };
  VARVE_TRY(archive.push(log, options));
  if (archive.offsets().end < kept.end) return varve::Errc::closed;

  broker.log(LogLevel::warn, "tier_records_kept",
             {{"folder", partition.folder()},
              {"begin", as_number(kept.begin)},
              {"end", as_number(end)},
              {"prefix", archive_prefix(name)}});
  return {};
}

}  // namespace varve::inline v0::stream
