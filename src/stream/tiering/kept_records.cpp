#include "stream/tiering/kept_records.hpp"

#include <fmt/format.h>

#include "stream/tiering/continuation.hpp"
#include "stream/tiering/log_comparison.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<void> keep_records(const TierContext& context, const std::string& folder,
                          const Partition& partition, Log& log, Offset end,
                          std::shared_ptr<tier::Cache> cache, std::stop_token stop) {
  OffsetRange kept{log.start_offset(), end};
  if (kept.begin >= end) return {};
  for (const SegmentInfo& segment : log.segments())
    if (segment.offsets.begin < end) kept.end = segment.offsets.end;
  const AbortedList aborted = partition.aborted(as_number(kept.begin), as_number(kept.end));

  // The content names the folder, so only replicas and attempts with the same records share one.
  VARVE_TRY_ASSIGN(const std::uint64_t digest, digest_of(log, kept, aborted));
  const std::string name = fmt::format("{}/kept_{:020}_{:016x}", folder, kept.begin.value, digest);
  VARVE_TRY_ASSIGN(tier::Archive archive,
                   open_archive(context, name, std::move(cache), std::move(stop)));
  tier::PushOptions options{.until = kept.end, .pin = "", .compare = false};
  options.attach = [&](OffsetRange offsets) { return encode_aborted(aborted, offsets); };
  VARVE_TRY(archive.push(log, options));
  if (archive.offsets().end < kept.end) return varve::Errc::closed;  // the log was replaced

  context.broker.log(LogLevel::warn, "tier_records_kept",
                     {{"folder", folder},
                      {"begin", as_number(kept.begin)},
                      {"end", as_number(end)},
                      {"prefix", archive_prefix(name)}});
  return {};
}

}  // namespace varve::inline v0::stream
